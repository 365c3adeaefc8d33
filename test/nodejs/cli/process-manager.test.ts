/** PM2 and its like keep a message channel to their children, and stop them by a signal. */
import { fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFinished, test } from 'vitest'
import { createSecret } from '../../../src/entry/nodejs.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { programWords } from '../../setup/processes/program-process.ts'

test('a peer that was forked stops cleanly on SIGINT', async () => {
  const data = await temporaryFolder()
  const words = ['start', '--cluster', 'shop', '--data', data, '--port', '0', '--ws-port', '0']
  const peer = fork(programWords[1] ?? '', words, { silent: true, execArgv: [] })
  onTestFinished(() => void peer.kill('SIGKILL'))
  await once(peer, 'message')
  peer.kill('SIGINT')
  expect(await once(peer, 'exit')).toEqual([0, null])
})

/** Runs a line of the shell that ends in `dynamesh start`, until the server is ready. */
async function started(before: string, flags: string) {
  const cwd = await temporaryFolder()
  await writeFile(join(cwd, 'secret'), createSecret(), { mode: 0o600 })
  const start = `exec "$0" "$1" start --cluster shop --data data --port 0 --ws-port 0 --json`
  const peer = spawn('bash', ['-c', `${before}\n${start} ${flags}`, ...programWords], {
    cwd,
    env: { ...process.env, NODE_OPTIONS: '' }
  })
  onTestFinished(() => void peer.kill('SIGKILL'))
  const ended = once(peer, 'exit')
  for await (const line of createInterface(peer.stdout)) if (line.includes('"ready"')) break
  peer.stdout.resume()
  const stop = (): Promise<unknown> => {
    peer.kill('SIGTERM')
    return ended
  }
  return { cwd, words: await readFile(`/proc/${peer.pid}/cmdline`, 'utf8'), stop }
}

test.runIf(process.platform === 'linux').each([
  ['a file', '', '--secret-file secret', true],
  ['a file, and a lock of bash,', 'exec {lock}>lock', '--secret-file secret', false],
  ['a file, and a lock on a folder,', 'exec 9<.', '--secret-file secret', false],
  ['a file, and a pipe to its script,', 'mkfifo up; exec 12<>up', '--secret-file secret', false],
  [
    'a file descriptor, which a new process would lack,',
    '',
    '--secret-file /dev/fd/3 3<secret',
    false
  ],
  [
    'a file descriptor that only its configuration names',
    `echo '{ "secretFile": "/dev/fd/3" }' >config.json`,
    '--config config.json 3<secret',
    false
  ]
])(
  'a server with its secret in %s starts, and keeps its process id',
  async (_, before, flags, isSmall) => {
    const { words, stop } = await started(before, flags)
    expect(words.includes('--max-semi-space-size')).toBe(isSmall)
    expect(await stop()).toEqual([0, null])
  }
)

test.runIf(process.platform === 'linux')(
  'a script that NODE_OPTIONS preloads runs once',
  async () => {
    const script = `if (require('worker_threads').isMainThread) require('fs').appendFileSync('runs', 'x')`
    const { cwd, stop } = await started(
      `echo "${script}" >agent.cjs; export NODE_OPTIONS='--require ./agent.cjs'`,
      '--secret-file secret'
    )
    expect(await readFile(join(cwd, 'runs'), 'utf8')).toBe('x')
    expect(await stop()).toEqual([0, null])
  }
)
