/**
 * Partition sums on disk across restarts, crashes and disk failures, and comparisons between peers
 * that have loaded only these sums.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { quietMs, hashOfRow } from '../../../../src/dynamo/protocol/partition/partition-sums.ts'
import { summedKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { wrongHashes } from '../../../../src/simulation/checks/stored-hashes.ts'
import { ada, ben, clusterOf } from '../../../setup/dynamo/cast.ts'

const keys = Array.from({ length: 12 }, (_, index) => `key-${index}`)

/** Scans of index rows that a peer's disk is asked for from now on. */
function indexScans(cluster: Cluster, peer: PeerId): { count: number } {
  const { storage } = cluster.peer(peer)
  const scans = { count: 0 }
  const scan = storage.scan.bind(storage)
  storage.scan = range => {
    if (range.prefix[0] === prefixes.index[0]) scans.count += 1
    return scan(range)
  }
  return scans
}

/** Rows of sums, and of marks, on a peer's disk. */
function rowsOf(cluster: Cluster, peer: PeerId): { readonly sums: number; readonly marks: number } {
  const values = cluster.peer(peer).storage.rows(prefixes.sum)
  const sums = values.filter(({ value }) => hashOfRow(value) !== undefined).length
  return { sums, marks: values.length - sums }
}

async function converged(cluster: Cluster): Promise<boolean> {
  for (let second = 0; second < 120 && divergences(cluster, keys).length > 0; second++)
    await cluster.run(1000)
  return divergences(cluster, keys).length === 0
}

describe('the sums on disk', () => {
  test('are marked by the first write, stay marked while writes follow, and are written once all is quiet', async () => {
    const cluster = await clusterOf(3)
    await cluster.run(10_000)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    expect(rowsOf(cluster, ben).sums).toBe(0)
    expect(rowsOf(cluster, ben).marks).toBeGreaterThan(0)
    await cluster.run(quietMs + 1000)
    expect(rowsOf(cluster, ben).marks).toBe(0)
    expect(rowsOf(cluster, ben).sums).toBeGreaterThan(0)
    expect(wrongHashes(cluster)).toEqual([])
  })

  test('let a peer that stopped cleanly start without reading the rows of keys', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.run(1000)
    await cluster.stop(ben)
    expect(rowsOf(cluster, ben).marks).toBe(0)
    const scans = indexScans(cluster, ben)
    cluster.start(ben)
    await cluster.run(100)
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(keys.length)
    expect(scans.count).toBe(0)
  })

  test('are recounted after a crash for the partitions that were being written, and for no others', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.run(quietMs + 1000)
    await cluster.put(ada, 'key-0', 'again', {
      quorum: 3,
      context: (await cluster.get(ada, 'key-0')).context
    })
    expect(rowsOf(cluster, ben).marks).toBe(1)
    cluster.crash(ben)
    const scans = indexScans(cluster, ben)
    cluster.start(ben)
    await cluster.run(100)
    expect(scans.count).toBe(1)
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(keys.length)
  })

  test('of a storage that an earlier version wrote are made from its index rows', async () => {
    const cluster = await clusterOf(3)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.stop(ben)
    const { storage } = cluster.peer(ben)
    for (const { key } of storage.rows(prefixes.sum)) storage.tamper({ type: 'delete', key })
    storage.tamper({ type: 'delete', key: summedKey })
    cluster.start(ben)
    await cluster.run(quietMs * 2)
    expect(storage.get(summedKey)).toBeDefined()
    expect(rowsOf(cluster, ben).sums).toBeGreaterThan(0)
    expect(wrongHashes(cluster)).toEqual([])
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(keys.length)
  })

  test('that are corrupt are rebuilt, while the peer runs and at its start', async () => {
    for (const isRunning of [true, false]) {
      const cluster = await clusterOf(3)
      for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
      await cluster.run(quietMs + 1000)
      const { storage } = cluster.peer(ben)
      const [row] = storage.rows(prefixes.sum)
      expect(storage.flip(row?.key ?? new Uint8Array(0))).toBe(true)
      if (!isRunning) {
        cluster.crash(ben)
        cluster.start(ben)
      }
      expect(
        await cluster.runUntil(() => storage.damagedKeys(prefixes.sum).length === 0, 600_000)
      ).toBe(true)
      expect(wrongHashes(cluster)).toEqual([])
      expect(rowsOf(cluster, ben).marks).toBe(0)
    }
  })
})

describe('a crash before any effect', () => {
  test('leaves no wrong sum, and the peer comes back with all its keys', async () => {
    let crashes = 0
    for (let effect = 0; effect < 80; effect += 2) {
      const cluster = await clusterOf(3)
      await cluster.run(quietMs + 1000)
      cluster.peer(ben).crashBeforeEffect(effect, () => (crashes += 1))
      for (const [index, key] of keys.entries()) {
        if (!cluster.peer(ben).isRunning) cluster.start(ben)
        await cluster.put(ada, key, key, { quorum: 2 })
        if (index % 4 === 3) await cluster.run(quietMs)
        expect(wrongHashes(cluster)).toEqual([])
      }
      cluster.peer(ben).crashBeforeEffect(Number.POSITIVE_INFINITY)
      if (!cluster.peer(ben).isRunning) cluster.start(ben)
      await cluster.settle()
      expect(await converged(cluster)).toBe(true)
      await cluster.run(quietMs * 2)
      expect(wrongHashes(cluster)).toEqual([])
      expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(keys.length)
    }
    expect(crashes).toBeGreaterThan(30)
  }, 60_000)
})

describe('a disk that fails', () => {
  test('leaves no wrong sum, whichever of its writes and reads it fails', async () => {
    for (let failing = 0; failing < 24; failing++) {
      const cluster = await clusterOf(3)
      for (const [index, key] of keys.entries()) {
        if (index === failing % keys.length)
          cluster.peer(ben).storage.failuresLeft = 1 + Math.floor(failing / keys.length) * 4
        await cluster.put(ada, key, key, { quorum: 2 })
        expect(wrongHashes(cluster)).toEqual([])
      }
      await cluster.settle()
      expect(await converged(cluster)).toBe(true)
      await cluster.run(quietMs * 3)
      expect(wrongHashes(cluster)).toEqual([])
      expect(rowsOf(cluster, ben).marks).toBe(0)
    }
  }, 60_000)
})

describe('an exchange', () => {
  /**
   * A cluster in which ben has restarted, is missing earlier writes, and has loaded only its sums.
   */
  async function behind(): Promise<{
    readonly cluster: Cluster
    readonly scans: { count: number }
  }> {
    const cluster = await clusterOf(3)
    for (const key of keys.slice(0, 6)) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.run(quietMs + 1000)
    const before = cluster.peer(ben).storage.snapshot()
    for (const key of keys.slice(6)) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.run(quietMs + 1000)
    await cluster.stop(ben)
    cluster.peer(ben).storage.restore(before)
    return { cluster, scans: indexScans(cluster, ben) }
  }

  test('loads the partitions that it descends into, and repairs them', async () => {
    const { cluster, scans } = await behind()
    cluster.start(ben)
    await cluster.settle()
    expect(await converged(cluster)).toBe(true)
    expect(scans.count).toBeGreaterThan(0)
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(keys.length)
    await cluster.run(quietMs * 2)
    expect(wrongHashes(cluster)).toEqual([])
  })

  test('waits for a slow disk without blocking writes', async () => {
    const { cluster } = await behind()
    cluster.start(ben)
    await cluster.settle()
    cluster.peer(ben).storage.slowness = 100
    for (let write = 0; write < 50; write++) {
      const startedAtMs = cluster.time.nowMs
      expect(
        (
          await cluster.put(ada, 'other', `${write}`, {
            context: (await cluster.get(ada, 'other')).context,
            quorum: 2
          })
        ).status
      ).toBe('ok')
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(100)
      await cluster.run(1000)
    }
    expect(await converged(cluster)).toBe(true)
  })

  test('that cannot load a partition from disk leaves it to a later exchange', async () => {
    const { cluster } = await behind()
    cluster.start(ben)
    await cluster.settle()
    cluster.peer(ben).storage.failuresLeft = 40
    expect(await converged(cluster)).toBe(true)
    await cluster.run(quietMs * 2)
    expect(wrongHashes(cluster)).toEqual([])
  })
})
