/**
 * The app's server changes a device's grants, and ends the tickets that it has issued to that
 * device.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { cutoffGraceMs } from '../../../../src/dynamo/core/limits.ts'
import { text } from '../../../../src/entry/public.ts'
import { cutoffBytes } from '../../../../src/dynamo/protocol/access/cutoffs.ts'
import { ticketsOf } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { simulatedSigner } from '../../../../src/simulation/cluster/simulated-identity.ts'
import { parseTicketText } from '../../../../src/store/engine/access/ticket-text.ts'
import { ada, ben, cyd } from '../../../setup/dynamo/cast.ts'
import {
  authority,
  guardedCluster,
  idOf,
  own,
  type GuardedCluster,
  type Terms
} from '../../authority.ts'

function boards(...names: readonly string[]): Terms {
  return { grants: names.map(prefix => ({ prefix, read: true, write: true })) }
}

/** A device that keeps its first ticket, whatever it is told. */
async function stubborn(cluster: GuardedCluster): Promise<PeerId> {
  const peerId = idOf('stubborn')
  cluster.add(
    { durable: false, entry: { authority, ticket: cluster.ticket({ peerId, ...own('k') }) } },
    undefined,
    peerId
  )
  await cluster.run(2000)
  return peerId
}

function admitting(cluster: GuardedCluster, client: PeerId): readonly PeerId[] {
  const members = cluster.peers.filter(peer => peer !== client)
  return members.filter(member => cluster.peer(member).admit(client, cluster.peer(client).hello()))
}

test('the list, entry and room of a grant that is taken back say so, and come back with it; the other grant is not disturbed', async () => {
  const cluster = await guardedCluster(5)
  let terms = boards('a', 'b')
  const client = await cluster.client(() => terms)
  await cluster.ask(ada, peer =>
    Promise.all(['a', 'b'].map(name => peer.collection(name, { of: text() }).put('1', 'card')))
  )
  const [list, entry, room, kept] = await cluster.ask(client, async peer => {
    const [a, b] = [peer.collection('a', { of: text() }), peer.collection('b', { of: text() })]
    return [a.live(), a.liveEntry('1'), peer.presence('a'), b.live()] as const
  })
  const plain = await cluster.ask(client, async peer =>
    peer.collection('a', { of: text() }).in('x').liveEntry('1')
  )
  const troubles: unknown[] = []
  for (const each of [list, entry, room, plain]) each.subscribe(() => undefined)
  kept.subscribe(({ error }) => error && troubles.push(error.code))
  const errors = (): readonly unknown[] =>
    [list, entry, room, plain].map(each => each.snapshot().error?.code)
  await cluster.run(2000)
  const connections = cluster.network.connectionsOf(client)

  terms = boards('b')
  expect(await cluster.ask(ada, peer => peer.expireTickets(client))).toEqual({
    peerId: client,
    confirmed: true,
    warnings: []
  })
  await cluster.run(cutoffGraceMs + 500)
  expect(errors()).toEqual(['ERR_FORBIDDEN', 'ERR_FORBIDDEN', 'ERR_FORBIDDEN', 'ERR_FORBIDDEN'])
  expect(list.snapshot().entries).toEqual([])

  terms = boards('a', 'b')
  await cluster.ask(ada, peer => peer.expireTickets(client))
  await cluster.run(5000)
  expect(errors()).toEqual([undefined, undefined, undefined, undefined])
  expect([list.snapshot().entries.length, kept.snapshot().entries.length, troubles]).toEqual([
    1,
    1,
    []
  ])
  expect(cluster.network.connectionsOf(client)).toEqual(connections)
})

test('of the unsent edits of a device, those under the lost grant are refused, and the others are delivered', async () => {
  const cluster = await guardedCluster()
  let terms = boards('a', 'b')
  const client = await cluster.client(() => ({ ...terms, lifetimeMs: 100_000 }))
  cluster.partition([client], [ada, ben, cyd])
  await cluster.run(30_000)
  for (const key of ['a/1', 'b/1'])
    await cluster.ask(client, peer => peer.put(key, null, 'offline'))
  terms = boards('b')
  await cluster.ask(ada, peer => peer.expireTickets(client))
  cluster.heal()
  await cluster.run(60_000)
  expect([await cluster.texts(ada, 'a/1'), await cluster.texts(ada, 'b/1')]).toEqual([
    [],
    ['offline']
  ])
  expect(await cluster.ask(client, peer => peer.outbox())).toMatchObject([
    { item: 'a/1', state: 'refused' }
  ])
})

test('a device that keeps its ticket is locked out at all members: also at one that was away, at a new one, and after restarts', async () => {
  const cluster = await guardedCluster()
  const client = await stubborn(cluster)
  await cluster.ask(client, peer => peer.get('k', { r: 3 }))
  cluster.crash(cyd)
  await cluster.ask(ada, peer => peer.expireTickets(client))
  await cluster.run(cutoffGraceMs + 500)
  expect([ada, ben].filter(member => cluster.inside(member).gate.clients.has(client))).toEqual([])
  for (const member of [ada, ben]) cluster.crash(member)
  for (const member of [ben, cyd]) cluster.start(member)
  cluster.admit(() => ({ role: 'replica' }))
  await cluster.run(10_000)
  cluster.start(ada)
  await cluster.run(1000)
  expect(admitting(cluster, client)).toEqual([])
  expect(await cluster.ask(client, peer => peer.put('k', null, 'late'))).toMatchObject({
    durable: false
  })
  expect(cluster.inside(ben).revocations.has(client)).toBe(false)
})

test('a device cannot go back to its earlier ticket', async () => {
  const cluster = await guardedCluster(1)
  let terms = boards('a')
  const client = await cluster.client(() => terms)
  const earlier = parseTicketText(cluster.ticket({ peerId: client, ...terms })).ticket
  terms = boards('b')
  await cluster.ask(ada, peer => peer.expireTickets(client))
  await cluster.run(15_000)
  await cluster.raw(client, ada, ticketsOf({ ticket: earlier }))
  expect(
    ['a', 'b'].map(key =>
      cluster.inside(ada).member?.rights.mayRead(client, new TextEncoder().encode(key))
    )
  ).toEqual([false, true])
})

test('a device whose ticket route fails meanwhile keeps its edits, and goes on by itself', async () => {
  const cluster = await guardedCluster()
  let isDown = false
  const client = await cluster.client(() => {
    if (isDown) throw new Error('the route is down')
    return own('k')
  })
  isDown = true
  await cluster.ask(ada, peer => peer.expireTickets(client))
  await cluster.run(8000)
  expect(await cluster.ask(client, peer => peer.put('k', null, 'kept'))).toMatchObject({
    durable: false
  })
  isDown = false
  await cluster.run(40_000)
  expect(await cluster.texts(ada, 'k')).toEqual(['kept'])
})

test('only an operator ends tickets, and only those of clients', async () => {
  const cluster = await guardedCluster()
  const client = await stubborn(cluster)
  const server = cluster.admit(() => ({ role: 'replica' }), {}, idOf('server'))
  await cluster.run(2000)
  expect(await cluster.code(ben, peer => peer.expireTickets(client))).toBe('ERR_FORBIDDEN')
  expect(await cluster.code(ada, peer => peer.expireTickets('nobody'))).toBe('ERR_OPTIONS')
  const said = { peer: client, atMs: cluster.inside(ben).io.now.wallMs, untilMs: 2 ** 50 }
  const signature = simulatedSigner(ben).sign(cutoffBytes('simulation', said))
  const notes = [ada, ben].map(issuer => ({
    ...said,
    issuer,
    signature,
    ticket: cluster.inside(cyd).view.get(issuer)?.ticket as Uint8Array
  }))
  await cluster.raw(ben, cyd, {
    type: 'cutoffs',
    notes,
    digests: new Uint8Array(),
    isAnswer: false
  })
  await cluster.ask(ada, peer => peer.expireTickets(server))
  // A restart would give the server a new ticket. A new connection shows the one that it has.
  cluster.partition([server], [ada, ben, cyd, client])
  await cluster.run(30_000)
  cluster.heal()
  await cluster.run(10_000)
  expect(admitting(cluster, client)).toEqual([ada, ben, cyd, server])
  expect(cluster.inside(cyd).gate.members.has(server)).toBe(true)
})

test('a cutoff is forgotten once the tickets that it ends have expired', async () => {
  const cluster = await guardedCluster(1)
  const visitor = idOf('visitor')
  const isKnown = (): boolean =>
    cluster
      .inside(ada)
      .cutoffs.ends(visitor, { role: 'client', grants: [], issuedMs: 1, expiresMs: 2 })
  await cluster.ask(ada, peer => peer.expireTickets(visitor, { lifetimeMs: 3_600_000 }))
  await cluster.run(3_600_000)
  expect(isKnown()).toBe(true)
  await cluster.run(3_700_000)
  expect(isKnown()).toBe(false)
})

test('a server that starts with a wrong date forgets no cutoff', async () => {
  const cluster = await guardedCluster(1)
  const visitor = idOf('visitor')
  await cluster.ask(ada, peer => peer.expireTickets(visitor, { lifetimeMs: 3_600_000 }))
  for (const skewMs of [10 * 3_600_000, 0]) {
    cluster.peer(ada).clock.wallSkewMs = skewMs
    await cluster.restart(ada)
    await cluster.run(5000)
  }
  const ticket = { role: 'client', grants: [], issuedMs: 1, expiresMs: 2 } as const
  expect(cluster.inside(ada).cutoffs.ends(visitor, ticket)).toBe(true)
})
