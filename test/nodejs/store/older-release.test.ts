/**
 * A release talks only to the one before it. Here today's code meets 0.1.0 (817c4ac), 0.2.0
 * (71fb5254) and 0.4.0 (a7f23a86), whose own sources run in this process.
 */
import { expect, onTestFinished, test } from 'vitest'
import { actionGrants } from '../../../src/entry/actions.ts'
import { authorityOf, createKey, issueTicket } from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { addressOf, errorOf, nextEvent, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { entryOfRelease } from '../../setup/release-sources.ts'
import { until } from '../../setup/until.ts'

const key = createKey()
const authority = authorityOf(key)
const asServer: Partial<PeerOptions> = {
  authority,
  ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'operator' })
}
const grants = [{ prefix: 'cart', read: true, write: true }]
const asClient: Partial<PeerOptions> = {
  authority,
  listen: [],
  ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'client', grants })
}
const named = expect.stringMatching(/release 0\.1\.0.*Upgrade it.*docs\/upgrading\.md/)
const namedRefusal = { code: 'ERR_WIRE_UNSUPPORTED', message: named }

async function startRelease(commit: string, options: Partial<PeerOptions>): Promise<Peer> {
  const { createPeer } = await entryOfRelease<{
    createPeer: (options: PeerOptions) => Promise<Peer>
  }>(commit, 'nodejs')
  const peer = await createPeer({ cluster: 'test', storage: 'memory', ...options })
  onTestFinished(() => peer.stop())
  return peer
}

test('a client of 0.1.0 is told to upgrade, and its unsent write arrives once it has', async () => {
  const [serverFolder, storage] = [await temporaryFolder(), await temporaryFolder()]
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const oldServer = await startRelease('817c4ac', { ...asServer, storage: serverFolder, listen })
  const offline = await startRelease('817c4ac', {
    ...asClient,
    storage,
    join: [addressOf(oldServer)]
  })
  await offline.put('cart/sent', null, 'bread')
  await oldServer.stop()
  await offline.put('cart/unsent', null, 'milk', { w: 1 })
  await offline.stop()

  const server = await startPeer({ ...asServer, storage: serverFolder })
  const options = { ...asClient, storage, join: [addressOf(server)] }
  const refused = nextEvent(server, 'peer:refused')
  const old = await startRelease('817c4ac', options)
  expect(await refused).toEqual({ ...namedRefusal, peer: old.peerId })
  await until(() => old.status().refusal !== undefined)
  expect(old.status()).toMatchObject({ refusal: namedRefusal, connections: [] })
  expect((await server.get('cart/sent')).texts).toEqual(['bread'])
  expect((await server.get('cart/unsent')).texts).toEqual([])
  await old.stop()

  await startPeer(options)
  await until(async () => (await server.get('cart/unsent')).texts.join() === 'milk')
})

test('a new peer that joins a server of 0.1.0 fails with the name of that release', async () => {
  const old = await startRelease('817c4ac', { ...asServer, listen: ['/ip4/127.0.0.1/tcp/0'] })
  const error = await errorOf(() => startPeer({ ...asServer, join: [addressOf(old)] }))
  expect(error).toMatchObject(namedRefusal)
})

test('a device whose exact grant a server of 0.2.0 cannot read names that cause', async () => {
  const old = await startRelease('71fb5254', { ...asServer, listen: ['/ip4/127.0.0.1/tcp/0'] })
  const ticket: PeerOptions['ticket'] = ({ peerId }) =>
    issueTicket(key, { cluster: 'test', peerId, grants: actionGrants('ada', peerId) })
  const error = await errorOf(() => startPeer({ ...asClient, ticket, join: [addressOf(old)] }))
  expect(error).toMatchObject({
    code: 'ERR_WIRE_UNSUPPORTED',
    message: expect.stringMatching(/0\.2\.0.*exact grant.*actionGrants/)
  })
})

test('a server of 0.4.0 refuses a grant with an author, and the device names that cause', async () => {
  const old = await startRelease('a7f23a86', { ...asServer, listen: ['/ip4/127.0.0.1/tcp/0'] })
  const own = [{ prefix: 'cart', read: true, write: true, author: 'ada' }]
  const ticket: PeerOptions['ticket'] = ({ peerId }) =>
    issueTicket(key, { cluster: 'test', peerId, grants: own })
  const error = await errorOf(() => startPeer({ ...asClient, ticket, join: [addressOf(old)] }))
  expect(error).toMatchObject({
    code: 'ERR_WIRE_UNSUPPORTED',
    message: expect.stringMatching(/0\.4\.0.*author.*'own'.*Upgrade/)
  })
})

test('a server and a client of 0.2.0 work beside a new server and a new client', async () => {
  const old = await startRelease('71fb5254', {
    ...asServer,
    weight: 4,
    durable: true,
    listen: ['/ip4/127.0.0.1/tcp/0']
  })
  const server = await startPeer({ ...asServer, join: [addressOf(old)] })
  await until(() => server.status().state === 'up')
  const oldClient = await startRelease('71fb5254', { ...asClient, join: [addressOf(server)] })
  const client = await startPeer({ ...asClient, join: [addressOf(old)] })
  await oldClient.put(['cart', 'a'], null, 'bread', { w: 2 })
  await client.put(['cart', 'b'], null, 'milk', { w: 2 })
  for (const peer of [old, server, oldClient, client]) {
    const { entries } = await peer.range('cart', { r: 2 })
    expect(entries.flatMap(({ texts }) => texts)).toEqual(['bread', 'milk'])
    expect(peer.metrics()['wire.malformed']).toBeUndefined()
  }
})
