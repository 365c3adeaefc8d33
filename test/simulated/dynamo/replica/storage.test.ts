import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId, ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf, replicaOf } from '../../../../src/dynamo/core/actor-names.ts'
import { emptyContext, withDots } from '../../../../src/dynamo/core/versions/causal-context.ts'
import type { Sibling } from '../../../../src/dynamo/core/versions/record.ts'
import { decodeRow, rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../../src/dynamo/protocol/replica/value-row-writes.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { ada, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'

function replicaId(cluster: Cluster, peer: PeerId): string | undefined {
  return cluster.peer(peer).ringPeer?.membership.record?.replica
}

describe('a peer that restarts', () => {
  test('has its data, its replica id and its place in the ring again, and says so in a later record', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const before = {
      replica: replicaId(cluster, ben),
      ring: cluster.peer(ben).ringPeer?.ring().digest
    }
    const said = cluster.peer(ben).ringPeer?.membership.record
    await cluster.restart(ben)
    await cluster.settle()
    expect(replicaId(cluster, ben)).toBe(before.replica)
    expect(cluster.peer(ben).ringPeer?.ring().digest).toBe(before.ring)
    const now = cluster.peer(ben).ringPeer?.membership.record
    expect(now?.incarnation).toBe(said?.incarnation)
    expect(now?.sequence).toBeGreaterThan(said?.sequence ?? 0)
    expect(cluster.copyValues(ben, 'k')).toEqual(['v'])
  })

  test('all peers at once lose nothing that was acknowledged', async () => {
    const cluster = await clusterOf(3)
    const keys = Array.from({ length: 10 }, (_, index) => `key-${index}`)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 2 })
    for (const peer of cluster.peers) cluster.crash(peer, 'lost')
    for (const peer of cluster.peers) cluster.start(peer)
    await cluster.settle()
    for (const key of keys)
      expect((await cluster.get(cyd, key, { quorum: 3 })).values).toEqual([key])
  })
})

describe('the epoch rule', () => {
  test('a replica whose copy is silently deleted loses nothing when it coordinates the key again', async () => {
    const cluster = await clusterOf(3)
    const [first = ada] = cluster.owners('k')
    for (let write = 0; write < 5; write++)
      await cluster.put(first, 'k', `old ${write}`, { quorum: 3 })
    await cluster.stop(first)
    cluster.peer(first).storage.tamper({ type: 'delete', key: rowKey(encodeUtf8('k')) })
    cluster.start(first)
    await cluster.settle()
    for (let write = 0; write < 5; write++)
      expect((await cluster.put(first, 'k', `new ${write}`, { quorum: 1 })).coordinator).toBe(first)
    const all = [
      'new 0',
      'new 1',
      'new 2',
      'new 3',
      'new 4',
      'old 0',
      'old 1',
      'old 2',
      'old 3',
      'old 4'
    ]
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual(all)
    await cluster.run(1000)
    for (const peer of cluster.peers) expect(cluster.copyValues(peer, 'k')).toEqual(all)
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('a fallback that handed off its copy and gets a new one mints dots as a new actor', async () => {
    const cluster = await clusterOf(1)
    const first = (await cluster.put(ada, 'k', 'v1')).dot
    await cluster.stop(ada)
    cluster.peer(ada).storage.tamper({ type: 'delete', key: rowKey(encodeUtf8('k')) })
    cluster.start(ada)
    await cluster.run(100)
    const second = (await cluster.put(ada, 'k', 'v2')).dot
    expect(second?.actor).not.toBe(first?.actor)
    expect(second === undefined || first === undefined ? '' : replicaOf(second.actor)).toBe(
      first === undefined ? '?' : replicaOf(first.actor)
    )
  })
})

describe('a copy whose key was written by too many others since', () => {
  test('is forgotten as a writer, and does not count its writes from the start again', async () => {
    const cluster = await clusterOf(1)
    const first = (await cluster.put(ada, 'k', 'v1')).dot
    const { storage } = cluster.peer(ada)
    const key = rowKey(encodeUtf8('k'))
    const row = decodeRow(storage.get(key) ?? new Uint8Array(0))
    await cluster.stop(ada)
    const [latest] = row.record.siblings
    const byAnother = {
      ...latest,
      dot: { actor: actorOf('0123456789abcdef' as ReplicaId, 1), counter: 1 }
    } as Sibling
    const record = { context: withDots(emptyContext, [byAnother.dot]), siblings: [byAnother] }
    storage.tamper({ type: 'put', key, value: encodeRow({ ...row, record }) })
    cluster.start(ada)
    const second = (await cluster.put(ada, 'k', 'v2')).dot
    expect(second?.actor).toBeDefined()
    expect(second?.actor).not.toBe(first?.actor)
  })
})

describe('a storage that was rolled back to an older state', () => {
  test('gets a new replica id as soon as others contradict it, and what they know is not lost', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v1', { quorum: 3 })
    const old = cluster.peer(ada).storage.snapshot()
    const replica = replicaId(cluster, ada)
    for (let life = 0; life < 2; life++) {
      await cluster.restart(ada)
      await cluster.settle()
    }
    await cluster.put(ada, 'k', 'v2', { quorum: 3 })
    await cluster.put(ada, 'k', 'v3', { quorum: 3 })
    await cluster.stop(ada)
    cluster.peer(ada).storage.restore(old)
    cluster.start(ada)
    await cluster.settle()
    expect(replicaId(cluster, ada)).not.toBe(replica)
    await cluster.put(ada, 'k', 'v4', { quorum: 3 })
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual(['v1', 'v2', 'v3', 'v4'])
    await cluster.settle()
    await cluster.run(1000)
    expect(divergences(cluster, ['k'])).toEqual([])
  })
})

describe('a peer that lost its disk', () => {
  test('is refilled by reads, and writes acknowledged by two survive', async () => {
    const cluster = await clusterOf(3)
    const keys = Array.from({ length: 10 }, (_, index) => `key-${index}`)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 2 })
    cluster.crash(ada)
    cluster.peer(ada).storage.wipe()
    cluster.start(ada)
    await cluster.settle()
    for (const key of keys)
      expect((await cluster.get(ada, key, { quorum: 3 })).values).toEqual([key])
    await cluster.run(1000)
    expect(divergences(cluster, keys)).toEqual([])
  })
})
