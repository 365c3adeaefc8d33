/** Puts that are made at once share writes to sockets and commits, as those of a batch do. */
import { Socket } from 'node:net'
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { authorityOf, createKey, issueTicket, record, text } from '../../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions, TicketOptions } from '../../../../src/entry/nodejs.ts'
import { addressOf, startPeer, temporaryFolder } from '../../../setup/peers.ts'

const key = createKey()
const ids = Array.from({ length: 128 }, (_, number) => `id-${number}`)
const title = 'x'.repeat(100)

async function start(terms: Partial<TicketOptions>, options: Partial<PeerOptions>): Promise<Peer> {
  return startPeer({
    authority: authorityOf(key),
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, ...terms }),
    storage: await temporaryFolder(),
    timeoutMs: 60_000,
    ...options
  })
}

test.each<[string, Partial<TicketOptions>, Partial<PeerOptions>]>([
  ['with', { grants: [{ prefix: [], read: true, write: true }] }, { durable: false }],
  ['without', { role: 'replica' }, { weight: 0 }]
])('128 puts at once share socket writes and commits, %s an outbox', async (_, terms, options) => {
  const server = await start({ role: 'replica' }, {})
  const peer = await start(terms, { ...options, join: [addressOf(server)] })
  const port = Number(/tcp\/(\d+)/.exec(addressOf(server))?.[1])
  const of = record({ title: text() })
  const [single, batched] = [peer.collection('single', { of }), peer.collection('batched', { of })]
  await peer.put('first', undefined, title)
  const writes = vi.spyOn(Socket.prototype, 'write')
  const commits = vi.spyOn(ClassicLevel.prototype, 'batch')
  onTestFinished(() => [writes, commits].forEach(spy => spy.mockRestore()))

  for (const [way, put] of Object.entries({
    bytes: () => Promise.all(ids.map(id => peer.put(id, undefined, title))),
    entries: () => Promise.all(ids.map(id => single.put(id, { title }))),
    batch: () => peer.batch(batch => ids.forEach(id => batch.put(batched, id, { title })))
  })) {
    writes.mockClear()
    commits.mockClear()
    await put()
    const sockets = writes.mock.contexts as Socket[]
    const counts = {
      'writes to the server': sockets.filter(({ remotePort }) => remotePort === port).length,
      'writes of the server': sockets.filter(({ localPort }) => localPort === port).length,
      'commits of both disks': commits.mock.calls.length
    }
    // Each is about ten. Puts that are made one by one need 128 or more.
    for (const [what, count] of Object.entries(counts)) {
      expect(count, `${way}: ${what}`).toBeGreaterThan(0)
      expect(count, `${way}: ${what}`).toBeLessThan(ids.length / 3)
    }
  }
  expect((await server.get(ids.at(-1) ?? '')).texts).toEqual([title])
})
