/**
 * A write that the owners had, and deleted, stays deleted after its tombstone was reaped. A write
 * that they never had still arrives.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { contactKey } from '../../../../src/dynamo/protocol/membership/contact-checkpoint.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster, ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import {
  ada,
  aRequest,
  ben,
  clusterOf,
  cyd,
  dee,
  eve,
  hintsLeft,
  holders
} from '../../../setup/dynamo/cast.ts'
import { long } from '../../../setup/sample.ts'

const graceMs = 60_000
const keys = Array.from({ length: 20 }, (_, index) => `key ${index}`)

function forgetful(peers: number, options: ClusterOptions = {}): Promise<Cluster> {
  return clusterOf(peers, { tombstoneGraceMs: graceMs, partitions: 8, ...options })
}

async function writeAll(cluster: Cluster, names = keys): Promise<void> {
  for (const key of names) expect((await cluster.put(ada, key, 'old')).status).toBe('ok')
  await cluster.run(1000)
}

/**
 * Evicts the peers that are away, deletes the keys, and waits until the others have reaped the
 * tombstones.
 */
async function deleteWithout(
  cluster: Cluster,
  away: readonly PeerId[],
  names = keys
): Promise<void> {
  for (const peer of away) cluster.peer(ada).evict(peer)
  await cluster.run(8000)
  for (const key of names)
    expect((await cluster.delete(ada, key, (await cluster.get(ada, key)).context)).status).toBe(
      'ok'
    )
  await cluster.run(graceMs * 1.5)
  expect(names.flatMap(key => holders(cluster, key)).filter(peer => !away.includes(peer))).toEqual(
    []
  )
}

async function valuesAtRest(cluster: Cluster, names = keys): Promise<readonly string[]> {
  expect(await cluster.settle()).toBe(true)
  await cluster.run(25_000)
  expect(divergences(cluster, names)).toEqual([])
  const reader = cluster.running().at(-1)?.peer ?? ada
  const values: string[] = []
  for (const key of names) values.push(...(await cluster.get(reader, key)).values)
  return values
}

function gravesAt(cluster: Cluster, peer: PeerId): number {
  return cluster.peer(peer).storage.rows(prefixes.grave).length
}

/**
 * The tab dee takes the writes for the tab cyd. Both are closed when the keys are deleted and
 * reaped.
 */
async function deletedWithoutStandIn(): Promise<Cluster> {
  const profile = (index: number): PeerProfile =>
    index < 2 ? { weight: 4 } : { durable: false, settleMs: 5000 }
  const cluster = await forgetful(4, { profile, partitions: 64 })
  await cluster.settle()
  await cluster.stop(cyd)
  await cluster.run(10_000)
  await writeAll(cluster)
  expect(cluster.hintCount(dee)).toBeGreaterThan(0)
  await cluster.stop(dee)
  await deleteWithout(cluster, [cyd, dee])
  return cluster
}

describe('a deleted value does not come back', () => {
  test('in the first reads of a tab that returns with hints for it', async () => {
    const cluster = await deletedWithoutStandIn()
    await cluster.restart(dee)
    await cluster.runUntil(() => cluster.peer(dee).ringPeer?.isClosed() === true)
    const results = await cluster.ask(dee, peer => Promise.all(keys.map(key => peer.get(key))))
    expect(results.map(({ from }) => from)).toContain('owners')
    expect(results.flatMap(({ from, texts }) => (from === 'owners' ? texts : []))).toEqual([])
  })

  test('from a tab that stood in for another, and was then closed for longer than the grace period', async () => {
    const cluster = await deletedWithoutStandIn()
    cluster.start(dee)
    await cluster.settle()
    cluster.start(cyd)
    expect(await valuesAtRest(cluster)).toEqual([])
    expect(hintsLeft(cluster)).toBe(0)
  })

  test('under the second dot that a server gave it while it was cut off', async () => {
    const cluster = await forgetful(3)
    const request = aRequest(1)
    cluster.partition([ada, ben], [cyd])
    await cluster.run(6000)
    for (const peer of [ada, cyd])
      expect((await cluster.put(peer, 'k', 'old', { request, quorum: 1 })).status).toBe('ok')
    await deleteWithout(cluster, [cyd], ['k'])
    cluster.heal()
    expect(await valuesAtRest(cluster, ['k'])).toEqual([])
  })

  test('from servers that were cut off together, whichever side deleted it', async () => {
    const cluster = await forgetful(5, { replicas: 4 })
    await writeAll(cluster, [...keys, 'theirs'])
    cluster.partition([ada, ben, cyd], [dee, eve])
    await cluster.run(6000)
    for (const peer of [ada, ben, cyd]) cluster.peer(dee).evict(peer)
    await cluster.run(6000)
    expect(
      (await cluster.delete(dee, 'theirs', (await cluster.get(dee, 'theirs')).context)).status
    ).toBe('ok')
    await deleteWithout(cluster, [dee, eve])
    expect(gravesAt(cluster, dee)).toBe(1)
    cluster.heal()
    expect(await valuesAtRest(cluster, [...keys, 'theirs'])).toEqual([])
  })

  test.each(['handoff', 'fetch-graves'])(
    'beside an offline write of the same key, which arrives alone, also with a late %s',
    async late => {
      const cluster = await forgetful(3)
      await writeAll(cluster, ['k'])
      cluster.partition([ada, ben], [cyd])
      await cluster.run(6000)
      expect((await cluster.put(cyd, 'k', 'offline', { quorum: 1 })).status).toBe('ok')
      expect(cluster.copyValues(cyd, 'k')).toEqual(['offline', 'old'])
      await deleteWithout(cluster, [cyd], ['k'])
      // Only the graves outlast a restart.
      for (const peer of [ada, ben]) await cluster.restart(peer)
      const untilMs = cluster.time.nowMs + 15_000
      cluster.withholds = ({ message }) => message.type === late && cluster.time.nowMs < untilMs
      cluster.heal()
      expect(await valuesAtRest(cluster, ['k'])).toEqual(['offline'])
      expect(cluster.copy(ada, 'k')?.siblings).toHaveLength(1)
    }
  )

  test('beside a value that the key got after the delete was reaped', async () => {
    const cluster = await forgetful(3)
    await writeAll(cluster, ['k'])
    cluster.crash(cyd)
    await deleteWithout(cluster, [cyd], ['k'])
    await cluster.restart(ada)
    await cluster.restart(ben)
    await cluster.run(3000)
    expect((await cluster.put(ada, 'k', 'new')).status).toBe('ok')
    cluster.start(cyd)
    expect(await valuesAtRest(cluster, ['k'])).toEqual(['new'])
  })

  test('from a peer that does not know that it was away, as after the migration of its storage', async () => {
    const cluster = await forgetful(3)
    await writeAll(cluster)
    await cluster.stop(cyd)
    cluster.peer(cyd).storage.tamper({ type: 'delete', key: contactKey })
    await deleteWithout(cluster, [cyd])
    cluster.start(cyd)
    expect(await cluster.runUntil(() => cluster.network.isConnected(ada, cyd))).toBe(true)
    for (const key of keys) expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual([])
    expect(await valuesAtRest(cluster)).toEqual([])
  })

  test.each([1, 3])(
    'after all servers that deleted it were replaced, with N = %i',
    async replicas => {
      const cluster = await forgetful(3, { replicas })
      await writeAll(cluster)
      const late = cluster.add()
      await cluster.settle()
      const before = cluster.peer(late).storage.snapshot()
      const held = keys.filter(key => cluster.copy(late, key) !== undefined)
      expect(held.length).toBeGreaterThan(0)
      cluster.peer(late).leave()
      await cluster.runUntil(() => cluster.departed.has(late))
      await deleteWithout(cluster, [])
      for (const peer of [ada, ben, cyd]) {
        cluster.add()
        await cluster.settle()
        cluster.peer(peer).leave()
        expect(await cluster.runUntil(() => cluster.departed.has(peer))).toBe(true)
      }
      cluster.peer(late).storage.restore(before)
      cluster.departed.delete(late)
      cluster.start(late)
      expect(await valuesAtRest(cluster, held)).toEqual([])
    }
  )

  test.each([false, true])(
    'by a retry of its put, with the key written again: %s',
    async isWrittenAgain => {
      const cluster = await forgetful(3)
      const first = await cluster.put(ada, 'k', 'old', { request: aRequest(1) })
      await deleteWithout(cluster, [], ['k'])
      for (const peer of cluster.peers) await cluster.restart(peer)
      await cluster.settle()
      if (isWrittenAgain) await cluster.put(ada, 'k', 'new')
      expect(await cluster.put(ben, 'k', 'old', { request: aRequest(1) })).toMatchObject({
        status: 'ok',
        dot: first.dot
      })
      expect(await valuesAtRest(cluster, ['k'])).toEqual(isWrittenAgain ? ['new'] : [])
    }
  )
})

describe('graves', () => {
  test('are no keys, move with their partitions, and cost no message at rest', async () => {
    const cluster = await forgetful(3, { replicas: 2 })
    await writeAll(cluster)
    await deleteWithout(cluster, [])
    expect(cluster.running().map(({ ringPeer }) => ringPeer?.member?.index.keys)).toEqual([0, 0, 0])
    const joined = cluster.add()
    await cluster.settle()
    const ownedBy = (peer: PeerId): number =>
      keys.filter(key => cluster.owners(key).includes(peer)).length
    expect(gravesAt(cluster, joined)).toBe(ownedBy(joined))
    await cluster.run(20_000)
    expect(cluster.peers.map(peer => gravesAt(cluster, peer))).toEqual(cluster.peers.map(ownedBy))
    const sent: string[] = []
    cluster.observer = { sent: (_from, _to, { type }) => void sent.push(type) }
    await cluster.run(20_000)
    expect(sent.filter(type => type.includes('graves'))).toEqual([])
  })

  test('of a partition travel in pages, and only those that are missing', long, async () => {
    const cluster = await forgetful(2)
    const many = Array.from({ length: 600 }, (_, index) => `list/${index}`)
    await writeAll(cluster, many)
    await deleteWithout(cluster, [], many)
    await cluster.stop(ben)
    const { storage } = cluster.peer(ben)
    for (const { key } of storage.rows(prefixes.grave).slice(100, 400))
      storage.tamper({ type: 'delete', key })
    let given = 0
    cluster.observer = {
      sent: (_from, _to, message) =>
        void (given += message.type === 'fetched-graves' ? message.graves.length : 0)
    }
    cluster.start(ben)
    await cluster.run(20_000)
    expect([gravesAt(cluster, ben), given]).toEqual([600, 300])
  })

  test('are bounded: the oldest are forgotten, and are not fetched again from a peer with more room', async () => {
    const gravesBytesMax = 4000
    const cluster = await forgetful(2, {
      profile: index => (index === 0 ? { gravesBytesMax } : {})
    })
    const later = keys.map(key => `later ${key}`)
    for (const names of [keys, later]) {
      await writeAll(cluster, names)
      await deleteWithout(cluster, [], names)
    }
    let stored = 0
    cluster.observer = {
      becameDurable: (_peer, batch) =>
        void (stored += batch.filter(({ key }) => key[0] === prefixes.grave[0]).length)
    }
    await cluster.restart(ada)
    await cluster.run(20_000)
    expect(stored).toBe(0)
    const rows = cluster.peer(ada).storage.rows(prefixes.grave)
    expect(
      rows.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0)
    ).toBeLessThanOrEqual(gravesBytesMax)
    expect([rows.length, gravesAt(cluster, ben)]).toEqual([
      later.length,
      keys.length + later.length
    ])
  })
})
