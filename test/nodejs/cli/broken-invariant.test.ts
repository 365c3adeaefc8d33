/** A server that finds an invariant broken ends with a failure, so that it is started again. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { exitCode } from '../../../src/cli/shell/outcome/exit-code.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { projectFolder } from '../../setup/project.ts'

const source = (file: string): string => join(projectFolder, 'src', file)

/** The start and the timers of the protocol fail an assertion once `condition` holds. */
function planted(condition: string): string {
  return `
    import { assert } from '${pathToFileURL(source('dynamo/core/errors.ts')).href}'
    import { MemberPeer } from '${pathToFileURL(source('dynamo/protocol/roles/member-peer.ts')).href}'
    let isReady = false
    const write = process.stdout.write.bind(process.stdout)
    process.stdout.write = (...text) => (isReady = true) && write(...text)
    for (const name of ['start', 'wake']) {
      const step = MemberPeer.prototype[name]
      MemberPeer.prototype[name] = function () {
        assert(!(${condition}), 'planted')
        step.call(this)
      }
    }`
}

test.each([
  ['while it starts', 'true'],
  ['after it is ready', 'isReady']
])('a broken invariant %s ends `dynamesh start` with its words', async (_when, condition) => {
  const preload = `data:text/javascript,${encodeURIComponent(planted(condition))}`
  const flags = ['--cluster', 'test', '--port', '0', '--ws-port', '0', '--json']
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    [
      '--import',
      preload,
      source('cli/main.ts'),
      'start',
      ...flags,
      '--data',
      await temporaryFolder()
    ],
    { encoding: 'utf8', timeout: 60_000 }
  )
  expect(status).toBe(exitCode.internal)
  expect(stdout + stderr).toContain('An invariant of dynamesh is broken: planted')
})
