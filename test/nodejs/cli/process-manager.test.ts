/** PM2 and its like keep a message channel to their children, and stop them by a signal. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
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
