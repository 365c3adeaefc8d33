/** What a command prints into a file by `>` is closed to the machine's other users. */
import { execFile } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../setup/peers.ts'
import { programWords } from '../../setup/processes/program-process.ts'
import { addOne, backEnd } from '../app/server/app.ts'

/** Returns the mode of the file into which the shell has redirected the command. */
async function modeAfter(umask: string, ...words: readonly string[]): Promise<string> {
  const cwd = await temporaryFolder()
  const line = `umask ${umask}; "$@" > output`
  const env = { ...process.env, DYNAMESH_BACKUP_SECRET: 'a secret that is only for tests' }
  await promisify(execFile)('sh', ['-c', line, 'sh', ...programWords, ...words], { cwd, env })
  return (statSync(join(cwd, 'output')).mode & 0o777).toString(8)
}

test.skipIf(process.platform === 'win32')('secrets and data get a private file', async () => {
  const { mesh, data } = await backEnd()
  await addOne(mesh.peer)
  const ticket = ['ticket', mesh.peer.peerId, '--cluster', 'shop', '--role', 'replica']
  for (const words of [
    ['secret'],
    [...ticket, '--key-file', join(data, 'key')],
    ['export', '--list', 'counts', '--data', data],
    ['backup', '-', '--data', data]
  ])
    expect.soft(await modeAfter('022', ...words), words[0]).toBe('600')
  // The operator has chosen to share this one with her group.
  expect(await modeAfter('027', 'secret')).toBe('640')
})
