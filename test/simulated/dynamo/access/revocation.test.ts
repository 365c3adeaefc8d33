import { Operator } from '../../../../src/dynamo/protocol/access/operator.ts'
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { clientTicketMsMax } from '../../../../src/dynamo/core/limits.ts'
import {
  evictionOf,
  signMember,
  type MemberRecord
} from '../../../../src/dynamo/core/members/member-record.ts'
import { revocationBytes, Revocations } from '../../../../src/dynamo/protocol/access/revocations.ts'
import { ticketsOf } from '../../../../src/dynamo/protocol/wire/messages.ts'
import {
  simulatedSigner,
  simulatedVerifier
} from '../../../../src/simulation/cluster/simulated-identity.ts'
import { guardedCluster, idOf, own } from '../../authority.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'

test('a revoked replica is cut off within 10 s, its partitions are taken over, and what it acknowledged stays', async () => {
  for (const seed of [1, 2, 3]) {
    const cluster = await guardedCluster(5, { seed })
    await cluster.client(own('k'))
    const keys = Array.from({ length: 20 }, (_, index) => `k:${index}`)
    for (const key of keys) await cluster.ask(dee, peer => peer.put(key, null, key))
    cluster.network.quality = { ...cluster.network.quality, lossPerMille: 100 }
    const revoked = cluster.peer(ada).call(peer => peer.revoke(dee, { onlyClient: false }))
    await cluster.run(10_000)
    expect(await revoked).toEqual({ peerId: dee, changed: true, confirmed: true, warnings: [] })
    expect(cluster.network.connectionsOf(dee)).toEqual([])
    await cluster.restart(dee)
    await cluster.run(60_000)
    for (const peer of cluster.peers)
      expect(cluster.inside(peer).ring().isMember(dee)).toBe(peer === dee)
    for (const key of keys)
      expect(cluster.owners(key).flatMap(owner => cluster.copyValues(owner, key))).toEqual([
        key,
        key,
        key
      ])
  }
})

test('a revoked client stays out after restarts, with a new ticket, and at members that were away or are new', async () => {
  const cluster = await guardedCluster()
  const [client, other] = [await cluster.client(own('k')), await cluster.client(own('k'))]
  await cluster.ask(client, peer => peer.put('k', null, 'before'))
  cluster.crash(cyd)
  await cluster.ask(ada, peer => peer.revoke(client))
  for (const peer of [ada, ben, client]) cluster.crash(peer)
  for (const peer of [ben, cyd]) cluster.start(peer)
  cluster.admit(() => ({ role: 'replica' }))
  await cluster.run(5000)
  cluster.start(client)
  await cluster.run(5000)
  expect(await cluster.ask(client, peer => peer.put('k', null, 'after'))).toMatchObject({
    durable: false
  })
  await cluster.run(60_000)
  for (const { peer } of cluster.running())
    expect(cluster.peer(peer).admit(client, cluster.peer(client).hello())).toBe(false)
  expect(await cluster.texts(other, 'k')).toEqual(['before'])
  expect(cluster.inside(other).revocations.has(client)).toBe(false)
})

test('a revocation by an operator that is cut off is not confirmed, and spreads when it is back', async () => {
  const cluster = await guardedCluster()
  cluster.partition([ada], [ben, cyd])
  expect(await cluster.ask(ada, peer => peer.revoke(cyd, { onlyClient: false }))).toMatchObject({
    confirmed: false
  })
  cluster.heal()
  await cluster.run(10_000)
  expect(cluster.inside(ben).view.present).toEqual([ada, ben])
  const record = cluster.inside(cyd).membership.record as MemberRecord
  const comeback = {
    ...signMember({ ...record, incarnation: 9 }, 'simulation', simulatedSigner(cyd)),
    ticket: record.ticket
  }
  await cluster.raw(ben, ada, { type: 'view-records', records: [comeback], wanted: [] })
  expect(cluster.inside(ada).view.present).toEqual([ada, ben])
})

test('a replica can neither revoke nor evict a durable member', async () => {
  const cluster = await guardedCluster(4)
  cluster.crash(dee)
  expect(await cluster.code(ben, peer => peer.revoke(dee, { onlyClient: false }))).toBe(
    'ERR_FORBIDDEN'
  )
  expect(await cluster.code(ben, peer => peer.evict(dee, { force: true }))).toBe('ERR_FORBIDDEN')
  const { view, revocations } = cluster.inside(cyd)
  const ticketOf = (peer: PeerId): Uint8Array => view.get(peer)?.ticket as Uint8Array
  const signer = { ...simulatedSigner(ben), ticket: ticketOf(ben) }
  const said = { peer: dee, atMs: 1, wasMember: true }
  const signature = signer.sign(revocationBytes('simulation', said))
  const forged = [ada, ben].flatMap(issuer =>
    [ada, ben].map(holder => ({ ...said, signature, issuer, ticket: ticketOf(holder) }))
  )
  const records = [true, false].map(durable =>
    signMember({ ...evictionOf(view.get(dee) as MemberRecord, 1), durable }, 'simulation', signer)
  )
  await cluster.raw(ben, cyd, ticketsOf({ revocations: forged }), {
    type: 'view-records',
    records,
    wanted: []
  })
  expect([revocations.has(dee), cluster.inside(cyd).view.get(dee)?.status]).toEqual([false, 'up'])
  await cluster.ask(ada, peer => peer.evict(dee, { force: true }))
  await cluster.run(100)
  expect(cluster.inside(cyd).view.get(dee)?.status).toBe('evicted')
})

test('a new member learns hundreds of revocations', async () => {
  const cluster = await guardedCluster(1)
  const visitors = Array.from({ length: 600 }, (_, index) => idOf(`v${index}`))
  await cluster.ask(ada, peer => Promise.all(visitors.map(visitor => peer.revoke(visitor))))
  cluster.admit(() => ({ role: 'replica' }))
  await cluster.run(5000)
  expect(visitors.filter(visitor => !cluster.inside(ben).revocations.has(visitor))).toEqual([])
})

test('a full list makes room once its oldest revocation of a client has outlived every ticket', async () => {
  const cluster = await guardedCluster(2)
  const peer = cluster.inside(ada)
  const { configuration } = cluster
  const list = new Revocations(peer, {
    configuration,
    signer: simulatedSigner(ada),
    verifier: simulatedVerifier,
    revocationsMax: 3
  })
  const { io, self, gate, membership, cutoffs } = peer
  const operator = new Operator({
    io,
    self,
    gate,
    membership,
    cutoffs,
    member: peer.member,
    revocations: list
  })
  const revoked = [ben, idOf('c'), idOf('b'), idOf('a')]
  for (const [index, name] of revoked.entries()) {
    peer.io.begin({ ...peer.io.now, wallMs: 10 + index })
    operator.revoke(name, 1, () => undefined)
  }
  expect(revoked.map(name => list.has(name))).toEqual([true, false, true, true])
  expect([
    operator.hasCapacityToRevoke(clientTicketMsMax),
    operator.hasCapacityToRevoke(clientTicketMsMax + 100_000)
  ]).toEqual([false, true])
})

test('with a secret any member revokes, and is told to replace the secret; an open cluster refuses', async () => {
  const cluster = await clusterOf(3, {
    profile: () => ({ entry: { secret: 'k7m2p-x9qwe-4tzr8-bn3vd-h6jsa' } })
  })
  expect((await cluster.ask(ben, peer => peer.revoke(cyd))).warnings.join()).toMatch(
    /Replace the secret/
  )
  await cluster.run(10_000)
  expect(cluster.network.connectionsOf(cyd)).toEqual([])
  await expect((await clusterOf(2)).ask(ada, peer => peer.revoke(ben))).rejects.toMatchObject({
    code: 'ERR_SECRET_REQUIRED'
  })
})

test('revokes no member by default', async () => {
  const cluster = await guardedCluster()
  await expect(cluster.ask(ada, peer => peer.revoke(ben))).rejects.toMatchObject({
    code: 'ERR_FORBIDDEN'
  })
  expect(cluster.inside(ada).revocations.has(ben)).toBe(false)
})

test('clients drop a device that was revoked while it settled, and became an owner behind a partition', async () => {
  const cluster = await guardedCluster()
  const device = cluster.admit(
    () => ({ role: 'replica' }),
    { durable: false, settleMs: 10_000 },
    idOf('device')
  )
  const client = await cluster.client(own('k'))
  cluster.partition([ada, ben], [cyd, device, client])
  await cluster.ask(ada, peer => peer.revoke(device, { onlyClient: false }))
  expect(await cluster.runUntil(() => cluster.inside(client).ring().isMember(device))).toBe(true)
  await cluster.connect(client, device)
  expect(cluster.network.isConnected(client, device)).toBe(true)
  cluster.heal()
  await cluster.run(20_000)
  expect(cluster.network.connectionsOf(device)).toEqual([])
})
