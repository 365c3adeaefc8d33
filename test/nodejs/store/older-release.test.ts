/**
 * Today's code meets 0.8.0, the last release that shares no wire version with it, and 0.9.0, the
 * first that does. Their own sources run in this process. `npm run upgrade` tries 0.10.0.
 */
import { expect, onTestFinished, test } from 'vitest'
import * as today from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { addressOf, errorOf, nextEvent, temporaryFolder } from '../../setup/peers.ts'
import { entryOfRelease } from '../../setup/release-sources.ts'
import { until } from '../../setup/until.ts'

const release080 = await entryOfRelease<typeof today>('a9ec7d02', 'nodejs')
const release090 = await entryOfRelease<typeof today>('717d55c1', 'nodejs')

const key = today.createKey()
const authority = today.authorityOf(key)
const asServer: Partial<PeerOptions> = {
  authority,
  weight: 4,
  durable: true,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  ticket: ({ peerId }) => today.issueTicket(key, { cluster: 'test', peerId, role: 'operator' })
}
const grants = [{ prefix: 'cart', read: true, write: true }]
const asClient: Partial<PeerOptions> = {
  authority,
  ticket: ({ peerId }) => today.issueTicket(key, { cluster: 'test', peerId, grants })
}
const toldToUpgrade = {
  code: 'ERR_WIRE_UNSUPPORTED',
  message: expect.stringMatching(
    /too old.*Upgrade dynamesh.*reload.*writes are kept.*upgrading\.md/
  )
}

async function start({ createPeer }: typeof today, options: Partial<PeerOptions>): Promise<Peer> {
  const peer = await createPeer({ cluster: 'test', storage: 'memory', listen: [], ...options })
  onTestFinished(() => peer.stop())
  return peer
}

const textOf = async (peer: Peer, key: string): Promise<string> =>
  (await peer.get(key)).texts.join()

async function newGroup(): Promise<today.Invite> {
  const relay = await startRelay({ port: 0 })
  onTestFinished(() => relay.stop())
  // An older release gets an invite by a link, which has none of today's private options.
  return structuredClone(today.createInvite({ relays: relay.url }))
}

test('a client of 0.8.0 is told to upgrade, and its unsent writes arrive once it has', async () => {
  const [serverFolder, storage] = [await temporaryFolder(), await temporaryFolder()]
  const oldServer = await start(release080, { ...asServer, storage: serverFolder })
  const offline = await start(release080, { ...asClient, storage, join: [addressOf(oldServer)] })
  await offline.put('cart/sent', null, 'bread')
  await oldServer.stop()
  await offline.put('cart/offline', null, 'milk', { until: 'saved here' })
  await offline.stop()

  const server = await start(today, { ...asServer, storage: serverFolder })
  const options = { ...asClient, storage, join: [addressOf(server)] }
  const refused = nextEvent(server, 'peer:refused')
  const old = await start(release080, options)
  expect(await refused).toEqual({ ...toldToUpgrade, peer: old.peerId })
  expect(await until(() => old.status().refusal)).toMatchObject(toldToUpgrade)
  await old.put('cart/refused', null, 'tea', { until: 'saved here' })
  expect(await old.outbox()).toHaveLength(2)
  expect(await textOf(server, 'cart/sent')).toBe('bread')
  expect(await textOf(server, 'cart/offline')).toBe('')
  await old.stop()

  await start(today, options)
  await until(async () => (await textOf(server, 'cart/offline')) === 'milk')
  await until(async () => (await textOf(server, 'cart/refused')) === 'tea')
})

test.each([
  ['of today that joins a server of 0.8.0', today, release080],
  ['of 0.8.0 that joins a server of today', release080, today]
])('a new peer %s fails with the advice to upgrade', async (_title, ofPeer, ofServer) => {
  const join = [addressOf(await start(ofServer, asServer))]
  expect(await errorOf(() => start(ofPeer, { ...asServer, join }))).toMatchObject(toldToUpgrade)
})

test("a group's member of 0.8.0 is told to upgrade, and his edit arrives once he has", async () => {
  const [invite, storage] = [await newGroup(), await temporaryFolder()]
  const ada = await start(today, { ...invite, listen: ['/ip4/127.0.0.1/tcp/0'] })
  const oldBen = await start(release080, { ...invite, storage })
  await oldBen.put('cart', null, 'tea')
  // At a relay, one of two members dials at once, and the other only after some seconds.
  oldBen.join([addressOf(ada)])
  expect(await until(() => oldBen.status().refusal)).toMatchObject(toldToUpgrade)
  await oldBen.stop()

  await start(today, { ...invite, storage })
  await until(async () => (await textOf(ada, 'cart')) === 'tea')
})

test('a server and a client of 0.9.0 work beside a server and a client of today', async () => {
  const old = await start(release090, asServer)
  const server = await start(today, { ...asServer, join: [addressOf(old)] })
  await until(() => server.status().state === 'up')
  const oldClient = await start(release090, { ...asClient, join: [addressOf(server)] })
  const client = await start(today, { ...asClient, join: [addressOf(old)] })
  await oldClient.put(['cart', 'a'], null, 'bread', { w: 2 })
  await client.put(['cart', 'b'], null, 'milk', { w: 2 })
  for (const peer of [old, server, oldClient, client]) {
    const { entries } = await peer.range('cart', { r: 2 })
    expect(entries.flatMap(({ texts }) => texts)).toEqual(['bread', 'milk'])
    expect(peer.metrics()['wire.malformed']).toBeUndefined()
  }
})

test("a group's members of 0.9.0 and of today exchange their edits", async () => {
  const invite = await newGroup()
  const [ada, oldBen] = [await start(today, invite), await start(release090, invite)]
  await ada.put('ada', null, 'tea')
  await oldBen.put('ben', null, 'jam')
  await until(async () => (await textOf(oldBen, 'ada')) === 'tea')
  await until(async () => (await textOf(ada, 'ben')) === 'jam')
})

test('a stored ticket whose signature covers the retired field 9 is still admitted', async () => {
  const labelled = [{ prefix: 'cart', read: true, label: 'editor' }]
  const ticket: PeerOptions['ticket'] = ({ peerId }) =>
    release090.issueTicket(key, { cluster: 'test', peerId, grants: labelled })
  const server = await start(today, asServer)
  await server.put('cart', null, 'milk')
  const client = await start(today, { ...asClient, ticket, join: [addressOf(server)] })
  expect(await textOf(client, 'cart')).toBe('milk')
})
