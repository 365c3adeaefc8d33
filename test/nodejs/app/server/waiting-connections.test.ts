/** The storage of an app that has just started lets waiting connections go first. */
import { execFileSync } from 'node:child_process'
import { channel } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { afterWaitingConnections } from '../../../../src/adapters/filesystem/waiting-connections.ts'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { backEnd, listening } from './app.ts'

const count = 100

/** How many connections of a full queue are accepted when the call ends. */
async function acceptedDuring(call: (peer: Peer) => Promise<unknown>) {
  const { mesh } = await backEnd()
  const { server, url } = await listening(createServer())
  let accepted = 0
  server.on('connection', () => (accepted += 1))
  // This process stands still meanwhile, so they all wait in the system's queue.
  const script = `for (let left = ${count}; left--; )
    net.connect(${new URL(url).port}, '127.0.0.1', function () { this.destroy() })`
  execFileSync(process.execPath, ['-e', script])
  // On a busy machine, the longest wait could be over first.
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  await once(server, 'connection')
  await call(mesh.peer).finally(() => now.mockRestore())
  return accepted
}

test.each([
  ['a commit', (peer: Peer) => peer.put('key', null, 'value')],
  ['a scan', (peer: Peer) => peer.range('list')]
])('%s waits until the queue is empty', async (_, call) => {
  expect(await acceptedDuring(call)).toBe(count)
})

test('connections that never stop coming hold the storage up only at first', async () => {
  const { mesh } = await backEnd()
  const accept = (): void => {
    channel('net.server.socket').publish({ socket: new Socket() })
    next = setImmediate(accept)
  }
  let next = setImmediate(accept)
  onTestFinished(() => clearImmediate(next))
  await new Promise(resolve => setImmediate(resolve))
  expect(afterWaitingConnections()).toBeDefined()
  for (let item = 0; item < 10; item++) await mesh.peer.put(['list', `${item}`], null, 'value')
  expect(afterWaitingConnections()).toBeUndefined()
})
