/** What rotates with each commit, the long tests and the planted bugs, goes by this number. */
import { spawnSync } from 'node:child_process'

/** 0 outside a clone. */
export function commitCount(): number {
  return Number(spawnSync('git', ['rev-list', '--count', 'HEAD'], { encoding: 'utf8' }).stdout)
}
