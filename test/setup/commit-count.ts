/** What rotates with each commit, the long tests and the planted bugs, goes by this number. */
import { spawnSync } from 'node:child_process'

/** 0 outside a clone, or without git. */
export function commitCount(): number {
  const { status, stdout } = spawnSync('git', ['rev-list', '--count', 'HEAD'], { encoding: 'utf8' })
  return status === 0 ? Number(stdout) : 0
}
