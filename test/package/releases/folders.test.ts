/** Folders that each have one earlier form of stored data. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { derive } from '../../../src/entry/derive.ts'
import { authorityOf, issueTicket, json, text, type Peer } from '../../../src/entry/nodejs.ts'
import { addressOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { Release } from '../../setup/releases/fixtures.ts'

/** Starts the server of a fixture of 0.1.0, and then its client, which has a write that is unsent. */
async function serverAfterDelivery(fixture: string): Promise<Peer> {
  const release = new Release('817c4ac')
  const { key } = release.json<{ readonly key: string }>(`${fixture}.json`)
  const folder = release.unpack(`${fixture}.tar.gz`, await temporaryFolder())
  const [cluster, authority] = ['test', authorityOf(key)]
  const server = await startPeer({
    authority,
    storage: join(folder, 'server'),
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
  })
  expect(await server.get('cart/sent')).toMatchObject({ texts: ['bread'] })
  expect(await server.get('cart/unsent')).toMatchObject({ texts: [] })

  const grants = [{ prefix: [] as const, read: true, write: true }]
  const client = await startPeer({
    authority,
    storage: join(folder, 'client'),
    listen: [],
    join: [addressOf(server)],
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'client', grants })
  })
  await expect.poll(async () => (await server.get('cart/unsent')).texts).toEqual(['milk'])
  await client.sent()
  return server
}

test('the unsent write of a client of 0.1.0, which it stored as a hint, arrives', async () => {
  const server = await serverAfterDelivery('client')
  expect((await server.get('cart/unsent')).texts).toEqual(['milk'])
})

test("a visitor's heartbeat, which 0.1.0 stored as a hint too, is not sent", async () => {
  const server = await serverAfterDelivery('heartbeat')
  expect((await server.get(':presence:kitchen')).texts).toEqual([])
})

test('an update and a delete that 0.1.0 has stored are not made again when they are retried', async () => {
  const release = new Release('817c4ac')
  const ids = release.json<Record<'update' | 'delete', string>>('requests.json')
  const folder = release.unpack('requests.tar.gz', await temporaryFolder())
  const peer = await startPeer({ storage: join(folder, 'server') })
  const counts = peer.collection('counts', { codec: json<number>(), merge: 'last-write-wins' })

  // That release has counted one payment. It has also freed a seat, which was then taken again.
  await counts.update('paid', (count = 0) => count + 1, { requestId: ids.update })
  await counts.delete('seat', null, { force: true, requestId: ids.delete })
  expect((await counts.get('paid')).value).toBe(1)
  expect((await counts.get('seat')).value).toBe(2)
})

test('derived rows of 0.6.0, which have no reverse index, are kept and move on', async () => {
  const folder = new Release('5009066').unpack('derived.tar.gz', await temporaryFolder())
  const peer = await startPeer({ storage: join(folder, 'server') })
  const from = peer.collection('visits', { of: text() })
  const into = peer.collection('rota', { of: text() })
  const intoGroups = ['ada', 'ben', 'eve']
  const rowsOfGroups = () => Promise.all(intoGroups.map(group => into.in(group).keys()))
  expect(await rowsOfGroups()).toEqual([['1'], [], ['2']])

  // One source moves before today's code has seen its row, and the other afterwards.
  await from.put('2', 'ben')
  const rows = (group: string) => [{ group, value: 'Tea' }]
  const derivation = derive(peer, { from, into, intoGroups, rows })
  onTestFinished(() => derivation.stop())
  await derivation.settled()
  expect(await rowsOfGroups()).toEqual([['1'], ['2'], []])
  expect(derivation.metrics()['derive.writes']).toBe(2)
  await from.put('1', 'eve')
  await expect.poll(rowsOfGroups).toEqual([[], ['2'], ['1']])
})
