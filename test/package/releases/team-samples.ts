/**
 * Writes the cluster `team` of a new release. As in `samples.ts`, what is expected is never read
 * back.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import * as library from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { poll } from '../../setup/poll.ts'
import type { TicketRoute } from '../../setup/releases/device-script.ts'
import type { Device } from '../../setup/releases/device.ts'
import { keysOf, untilMet } from '../../setup/releases/servers.ts'
import {
  collectionOf,
  described,
  type StoredCollection,
  type StoredData,
  type StoredEntry
} from '../../setup/releases/stored-data.ts'
import type { Draft } from './draft.ts'
import { fill } from './samples.ts'
import {
  clientInProcess,
  clientOptions,
  everyGrant,
  grantsWithoutPrices,
  startServer,
  ticketOf
} from './team.ts'
import type { Client, StoredClient, Team, Terms } from './team.ts'

/** A running server, and the address that it does not publish. */
interface Hub {
  readonly peer: Peer
  readonly address: string
}

type Entries = StoredCollection['entries']

const key = library.createKey()
const alone = { w: 1 }
const expiresAt = Date.UTC(2200, 0, 1)
const large = 'A write with a row of its own. '.repeat(10_000)

const tasks = (entries: Entries): StoredCollection => ({ name: 'tasks', type: 'text', entries })
const prices = (entries: Entries): StoredCollection => ({ name: 'prices', type: 'text', entries })
const likes = (post: number): StoredCollection => ({
  name: 'likes',
  type: 'counter',
  entries: { post }
})
const oldCosts = (euros: number): StoredCollection => ({
  name: 'costs',
  type: 'cost, version 1',
  entries: { tea: { euros } }
})
const costs = (euros: number, cents: number): StoredCollection => ({
  name: 'costs',
  type: 'cost, version 2',
  entries: { tea: { euros, cents } }
})

const titles = Object.fromEntries(Array.from({ length: 30 }, (_, at) => [`t${at}`, `Task ${at}`]))
const clientEdits = { t1: 'Edited on the client', t2: null, client: 'New on the client' }
const serverEdits = { t3: 'Edited on the server', t4: null, server: 'New on the server' }
const firstKeys = ['board/motto', 'board/old']
const first: Required<Pick<StoredData, 'keys' | 'collections'>> = {
  keys: firstKeys.map(name => ({ key: name, values: ['first'] })),
  collections: [tasks(titles), prices({ tea: '3.00' }), likes(5), oldCosts(3)]
}
const counted = { counters: likes(0), id: 'post', requestId: 'c3'.repeat(16) }
const refused = {
  reasons: ['prices/tea ERR_FORBIDDEN'],
  data: { keys: [], collections: [prices({ tea: '0.30' })] }
}

/** Like the peers of `add-release.ts`, a server publishes no address. */
async function startHub(folder: string, more: Partial<PeerOptions> = {}): Promise<Hub> {
  const address = `/ip4/127.0.0.1/tcp/${(await freePorts('127.0.0.1', 1)).join()}/ws`
  const peer = await startServer(key, folder, { listen: [address], announce: ['/webrtc'], ...more })
  return { peer, address: `${address}/p2p/${peer.peerId}` }
}

/** Deletes two values while a server that has them is away, and waits a minute for their graves. */
async function writeGraves(scratch: string): Promise<Pick<Team, 'buried' | 'undelivered'>> {
  const shortestGrace = { tombstoneGraceMs: 60_000 }
  const hub = await startHub(join(scratch, 'hub'), shortestGrace)
  const { peer: second } = await startHub(join(scratch, 'evicted'), {
    ...shortestGrace,
    join: [hub.address]
  })
  await untilMet([hub.peer, second])
  const buried = ['a1', 'b2'].map(digits => ({
    key: `buried/${digits}`,
    value: 'deleted long ago',
    requestId: digits.repeat(16)
  }))
  for (const { key: name, value, requestId } of buried)
    await hub.peer.put(name, null, value, { requestId, w: 2 })
  await second.stop()
  const { peer: apart } = await startHub(join(scratch, 'evicted'), shortestGrace)
  await apart.put('undelivered', null, 'the only copy', alone)
  await apart.stop()
  await hub.peer.evict(apart.peerId, { force: true })
  for (const { key: name } of buried)
    await hub.peer.delete(name, (await hub.peer.get(name)).context)
  await poll(
    'the tombstones are reaped',
    async () => (await keysOf(hub.peer)).length === 0,
    600_000
  )
  await hub.peer.stop()
  return { buried, undelivered: { keys: [{ key: 'undelivered', values: ['the only copy'] }] } }
}

/**
 * The client follows a list, has one write delivered and one refused, and stops with many unsent.
 */
async function useClient<Kind extends Client>(
  open: (ticketFor: TicketRoute) => Kind | Promise<Kind>,
  options: PeerOptions
): Promise<StoredClient & { readonly client: Kind }> {
  let terms = everyGrant
  const client = await open(peerId => ticketOf(key, peerId, terms))
  const peerId = await client.call('start', options)
  await client.call('show', tasks({}))
  await poll(
    'the client follows its list',
    async () => (await client.call('shown')).from === 'owners'
  )
  assert.deepEqual(await client.call('losses', first), [])
  await client.call('put', `board/${peerId}`, 'delivered')
  await poll('the write is delivered', async () => (await client.call('outbox')).length === 0)

  await client.call('cutNetwork', true)
  for (const stored of refused.data.collections) await client.call('edit', stored)
  terms = grantsWithoutPrices
  await client.call('renewTicket')
  await client.call('cutNetwork', false)
  assert.deepEqual(await client.call('refusals'), refused.reasons)

  await client.call('cutNetwork', true)
  await client.call('put', 'board/large', large)
  await client.call('put', 'board/expiring', 'until 2200', { expiresAt })
  await client.call('replace', 'board/motto', 'second')
  await client.call('replace', 'board/old', null)
  await client.call('edit', tasks(clientEdits))
  await client.call('edit', oldCosts(4))
  await client.call('count', counted.counters, counted.id, 50)
  await client.call('count', counted.counters, counted.id, 1, { requestId: counted.requestId })
  const outbox = await client.call('outbox')
  await client.call('stop')
  return { client, peerId, outbox }
}

/**
 * The server goes on meanwhile. Its app is upgraded, so the clients' edit of the cost comes late.
 */
async function editOnServer(
  peer: Peer
): Promise<Pick<Team, 'served' | 'offline' | 'merged' | 'kept'>> {
  const { t4: _deleted, ...written } = serverEdits
  for (const stored of [tasks(written), likes(1005), costs(3, 350)]) await fill(peer, stored, alone)
  await collectionOf({ library, peer }, tasks({})).delete('t4')
  const keys: readonly StoredEntry[] = [
    { key: 'board/large', values: [await described(large)] },
    { key: 'board/expiring', values: ['until 2200'], expiresAt },
    { key: 'board/motto', values: ['second'] },
    { key: 'board/old', values: [] }
  ]
  const kept = {
    offline: tasks({ ...titles, ...clientEdits }),
    merged: tasks({ ...titles, ...clientEdits, ...serverEdits })
  }
  const price = prices({ tea: '3.00' })
  return {
    kept,
    served: {
      keys: first.keys,
      collections: [tasks({ ...titles, ...serverEdits }), price, likes(1005), costs(3, 350)]
    },
    offline: { keys, collections: [kept.offline, price, likes(56), oldCosts(4)] },
    merged: { keys, collections: [kept.merged, price, likes(1056), costs(4, 450)] }
  }
}

/**
 * One client has a thousand grants and limits, one has had its tickets ended, and one is revoked.
 */
async function writeTickets(scratch: string, hub: Hub): Promise<Team['tickets']> {
  const visit = async (
    folder: string,
    terms: Terms,
    afterwards?: (peerId: string) => Promise<unknown>
  ): Promise<string> => {
    let ticket = ''
    const options = clientOptions(key, join(scratch, folder), [hub.address])
    const peer = await library.createPeer({
      ...options,
      ticket: ({ peerId }) => (ticket = ticketOf(key, peerId, terms))
    })
    await peer.get('room:0')
    await peer.stop()
    await afterwards?.(peer.peerId)
    return ticket
  }
  const rooms = Array.from({ length: 1000 }, (_, at) => ({
    prefix: `room:${at}`,
    read: true,
    write: true
  }))
  const others = [
    { prefix: 'prices', read: true },
    { prefix: ['tasks', 't7'], read: true, write: true },
    { prefix: 'votes', read: true, write: true, itemsMax: 1 }
  ]
  return {
    guest: await visit('guest', {
      grants: [...rooms, ...others],
      limits: { requestsPerSecond: 500, watches: 1 }
    }),
    ended: await visit('ended', everyGrant, peerId => hub.peer.expireTickets(peerId)),
    revoked: await visit('revoked', everyGrant, peerId =>
      hub.peer.revoke(peerId, { onlyClient: true })
    )
  }
}

export async function saveTeam(
  draft: Draft,
  openPage: (ticketFor: TicketRoute) => Promise<Device>
): Promise<void> {
  const { scratch } = draft
  const graves = await writeGraves(scratch)
  const hub = await startHub(join(scratch, 'hub'))
  for (const name of firstKeys) await hub.peer.put(name, null, 'first')
  for (const stored of first.collections) await fill(hub.peer, stored, alone)

  const { client: _stopped, ...folder } = await useClient(
    clientInProcess,
    clientOptions(key, join(scratch, 'client'), [hub.address])
  )
  const { client: page, ...database } = await useClient(
    openPage,
    clientOptions(key, 'team-data', [hub.address])
  )
  draft.save('team-client.json.gz', await page.call('dumpDatabases'))

  const data = await editOnServer(hub.peer)
  const tickets = await writeTickets(scratch, hub)
  await draft.saveBackup('team-backup.gz', hub.peer)
  await hub.peer.stop()
  draft.pack('team.tar.gz', ['hub', 'evicted', 'client', ...Object.keys(tickets)])
  const clients = { folder, database }
  draft.save('team.json', {
    key,
    issuedAt: Date.now(),
    ...graves,
    ...data,
    counted,
    refused,
    clients,
    tickets
  } satisfies Team)
}
