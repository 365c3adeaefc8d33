/** PM2 and its like keep a message channel to their children, and stop them by a signal. */
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFinished, test } from 'vitest'
import { createSecret } from '../../../src/entry/nodejs.ts'
import { programWords } from '../../setup/program-process.ts'

test('a peer that was forked stops cleanly on SIGINT', async () => {
  const data = await mkdtemp(join(tmpdir(), 'managed-'))
  onTestFinished(() => rm(data, { recursive: true, force: true }))
  const words = ['start', '--cluster', 'shop', '--data', data, '--port', '0', '--ws-port', '0']
  const peer = fork(programWords[1] ?? '', words, { silent: true, execArgv: [] })
  onTestFinished(() => void peer.kill('SIGKILL'))
  await once(peer, 'message')
  peer.kill('SIGINT')
  expect(await once(peer, 'exit')).toEqual([0, null])
})

test.runIf(process.platform === 'linux').each([
  ['a file', 'secret', true],
  ['a file descriptor, which a new process would lack,', '/dev/fd/3 3<secret', false]
])('a server with its secret in %s starts, and keeps its process id', async (_, file, isSmall) => {
  const cwd = await mkdtemp(join(tmpdir(), 'managed-'))
  onTestFinished(() => rm(cwd, { recursive: true, force: true }))
  await writeFile(join(cwd, 'secret'), createSecret(), { mode: 0o600 })
  const flags = `--cluster shop --data data --port 0 --ws-port 0 --json --secret-file ${file}`
  const peer = spawn('sh', ['-c', `exec "$0" "$1" start ${flags}`, ...programWords], { cwd })
  onTestFinished(() => void peer.kill('SIGKILL'))
  const ended = once(peer, 'exit')
  for await (const line of createInterface(peer.stdout)) if (line.includes('"ready"')) break
  const words = await readFile(`/proc/${peer.pid}/cmdline`, 'utf8')
  expect(words.includes('--max-semi-space-size')).toBe(isSmall)
  peer.stdout.resume()
  peer.kill('SIGTERM')
  expect(await ended).toEqual([0, null])
})
