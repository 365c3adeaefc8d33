/**
 * Deletes: they replicate and are repaired like values, are forgotten by all owners together, and
 * stay deleted.
 */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { PutAnswer } from '../../../../src/simulation/cluster/client-call.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { long, sample, sweep } from '../../../setup/sample.ts'
import { ada, ben, clusterOf, cyd, dee, holders, keyOwnedBy } from '../../../setup/dynamo/cast.ts'

const graceMs = 60_000
/** The reaper checks 24 times per grace period, and a round takes a few messages. */
const reapedWithinMs = graceMs + 10_000

/** A settled cluster that forgets deletes after a minute. */
function forgetful(peers: number, options: Parameters<typeof clusterOf>[1] = {}): Promise<Cluster> {
  return clusterOf(peers, { tombstoneGraceMs: graceMs, ...options })
}

async function deleteAll(
  cluster: Cluster,
  key: string,
  peer: PeerId = ada,
  quorum = 3
): Promise<PutAnswer> {
  return cluster.delete(peer, key, (await cluster.get(peer, key)).context, { quorum })
}

/**
 * Everything on a peer's disk that has to do with a key: replica row, index row, tombstone row,
 * hints. Kept copies do not count.
 */
function traces(cluster: Cluster, peer: PeerId, key: string): readonly string[] {
  const suffix = encodeUtf8(key).join()
  return Object.entries(prefixes)
    .filter(([kind]) => kind !== 'kept')
    .flatMap(([kind, prefix]) =>
      cluster
        .peer(peer)
        .storage.rows(prefix)
        .flatMap(row => (row.key.join().endsWith(suffix) ? [kind] : []))
    )
}

function tombstoneRows(cluster: Cluster, peer: PeerId): number {
  return cluster.peer(peer).storage.rows(prefixes.tombstone).length
}

/** First owner of a key, then the others. */
function ownersOf(cluster: Cluster, key: string): readonly [PeerId, PeerId, PeerId] {
  const [first, second, third] = cluster.owners(key)
  if (first === undefined || second === undefined || third === undefined)
    throw new Error('three owners are expected')
  return [first, second, third]
}

describe('a tombstone', () => {
  test('has a row of its own, in order of time, while the record is nothing but deletes', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    expect(tombstoneRows(cluster, ben)).toBe(0)
    const { context } = await deleteAll(cluster, 'k')
    expect(tombstoneRows(cluster, ben)).toBe(1)
    await cluster.run(1000)
    await cluster.delete(ada, 'k', context, { quorum: 3 })
    expect(tombstoneRows(cluster, ben)).toBe(1)
    await cluster.put(ada, 'k', 'again', { quorum: 3 })
    expect(tombstoneRows(cluster, ben)).toBe(0)
  })

  test('that is missing at one owner is repaired by a read, like a value', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const old = cluster.peer(cyd).storage.snapshot()
    await deleteAll(cluster, 'k')
    await cluster.stop(cyd)
    cluster.peer(cyd).storage.restore(old)
    cluster.start(cyd)
    await cluster.settle()
    expect(cluster.copyValues(cyd, 'k')).toEqual(['v'])
    expect((await cluster.get(ben, 'k', { quorum: 3 })).values).toEqual([])
    await cluster.run(200)
    expect(cluster.copyValues(cyd, 'k')).toEqual([])
    expect(tombstoneRows(cluster, cyd)).toBe(1)
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('that is missing at one owner is repaired by the comparison in the background, without a read', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const old = cluster.peer(cyd).storage.snapshot()
    await deleteAll(cluster, 'k')
    await cluster.stop(cyd)
    cluster.peer(cyd).storage.restore(old)
    cluster.start(cyd)
    expect(await cluster.runUntil(() => tombstoneRows(cluster, cyd) === 1, 40_000)).toBe(true)
  })

  test('is kept for the grace period, and then nothing is left of it on any disk', async () => {
    const cluster = await forgetful(5)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await deleteAll(cluster, 'k')
    await cluster.run(graceMs - 5000)
    expect(holders(cluster, 'k')).toHaveLength(3)
    await cluster.run(15_000)
    for (const peer of cluster.peers) expect(traces(cluster, peer, 'k')).toEqual([])
    expect(await cluster.get(ben, 'k', { quorum: 3 })).toMatchObject({ status: 'ok', values: [] })
    expect(cluster.peer(ada).ringPeer?.member?.index.keys).toBe(0)
  })

  test('is reaped in a cluster of one peer too', async () => {
    const cluster = await forgetful(1)
    await cluster.put(ada, 'k', 'v')
    await deleteAll(cluster, 'k')
    await cluster.run(reapedWithinMs)
    expect(traces(cluster, ada, 'k')).toEqual([])
  })

  test('is reaped even if there are more tombstones than fit in one round', long, async () => {
    const cluster = await forgetful(3)
    const keys = Array.from({ length: 600 }, (_, index) => `key-${index}`)
    let open = keys.length * 2
    for (const key of keys) {
      cluster.startPut(ada, key, 'v', { quorum: 3 }, written =>
        cluster.startPut(
          ada,
          key,
          undefined,
          { quorum: 3, context: written.context },
          () => (open -= 2)
        )
      )
    }
    await cluster.runUntil(() => open === 0)
    await cluster.run(reapedWithinMs + 5000)
    expect(cluster.peers.map(peer => tombstoneRows(cluster, peer))).toEqual([0, 0, 0])
    expect(cluster.peers.map(peer => cluster.keys(peer).length)).toEqual([0, 0, 0])
  })

  test('leaves no repairs behind: without traffic nothing is sent for it again', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await deleteAll(cluster, 'k')
    await cluster.run(reapedWithinMs)
    let repairs = 0
    cluster.observer = {
      sent: (_from, _to, { type }) => {
        if (type === 'handoff') repairs += 1
      }
    }
    await cluster.run(120_000)
    expect(repairs).toBe(0)
    for (const peer of cluster.peers) expect(traces(cluster, peer, 'k')).toEqual([])
  })

  test('whose record was lost has its tombstone row removed too', async () => {
    const cluster = await forgetful(1)
    await cluster.put(ada, 'k', 'v')
    await deleteAll(cluster, 'k')
    await cluster.stop(ada)
    const { storage } = cluster.peer(ada)
    for (const prefix of [prefixes.row, prefixes.index])
      for (const { key } of storage.rows(prefix)) storage.tamper({ type: 'delete', key })
    cluster.start(ada)
    await cluster.run(reapedWithinMs)
    expect(tombstoneRows(cluster, ada)).toBe(0)
  })
})

describe('nothing is reaped', () => {
  test('while an owner is away, however long', async () => {
    const cluster = await forgetful(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    cluster.crash(cyd)
    await cluster.run(5000)
    await deleteAll(cluster, key, ada, 2)
    await cluster.run(graceMs * 5)
    expect(holders(cluster, key)).toEqual(expect.arrayContaining([ada, ben]))
    expect(cluster.copyValues(cyd, key)).toEqual(['v'])
  })

  test('while a live owner has not answered the reaper', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await deleteAll(cluster, 'k')
    const [first, second, third] = ownersOf(cluster, 'k')
    cluster.withholds = ({ to, message }) =>
      to === third && message.type === 'reap' && !message.isOrder
    await cluster.run(3 * reapedWithinMs)
    expect(holders(cluster, 'k')).toEqual(expect.arrayContaining([first, second]))
  })

  test('while one owner has a different record', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await deleteAll(cluster, 'k')
    await cluster.run(graceMs - 3000)
    const [first, second, third] = ownersOf(cluster, 'k')
    for (const other of [first, second]) cluster.network.block(third, other)
    const other = await cluster.put(third, 'k', 'kept apart', { quorum: 1 })
    expect(other.status).toBe('ok')
    await cluster.run(reapedWithinMs)
    cluster.heal()
    await cluster.settle()
    await cluster.run(30_000)
    expect((await cluster.get(first, 'k', { quorum: 3 })).values).toEqual(['kept apart'])
  })

  test('while an owner holds a hint for the key', async () => {
    const cluster = await forgetful(3)
    const { context } = await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const [first, second, third] = ownersOf(cluster, 'k')
    cluster.network.block(first, third)
    await cluster.run(5000)
    expect(
      (await cluster.delete(first, 'k', context, { quorum: 2 })).acknowledged.toSorted()
    ).toEqual([first, second].toSorted())
    await cluster.run(graceMs * 2)
    expect(cluster.hintCount(first)).toBe(1)
    expect(holders(cluster, 'k')).toEqual([ada, ben, cyd])
    expect(cluster.copyValues(third, 'k')).toEqual([])
    cluster.heal()
    await cluster.settle()
    await cluster.run(10_000)
    expect(holders(cluster, 'k')).toEqual([])
  })
})

describe('a write that races with reaping', () => {
  /** Runs until the first owner orders the others to drop the tombstone. */
  async function untilOrder(cluster: Cluster): Promise<void> {
    let ordered = false
    cluster.observer = {
      sent: (_from, _to, message) => {
        if (message.type === 'reap' && message.isOrder) ordered = true
      }
    }
    expect(await cluster.runUntil(() => ordered, graceMs * 2)).toBe(true)
  }

  test.each([0, 1, 2, 3, 5, 8, 13])(
    'survives when made at any owner %i ms after the reap order',
    async afterMs => {
      for (const writer of [0, 1, 2]) {
        const cluster = await forgetful(3)
        await cluster.put(ada, 'k', 'v', { quorum: 3 })
        await deleteAll(cluster, 'k')
        await untilOrder(cluster)
        await cluster.run(afterMs)
        const peer = ownersOf(cluster, 'k')[writer] ?? ada
        expect((await cluster.put(peer, 'k', 'new', { quorum: 1 })).status).toBe('ok')
        await cluster.run(60_000)
        expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['new'])
        expect(divergences(cluster, ['k'])).toEqual([])
      }
    }
  )

  test('and that was on its way since before the delete does not bring the value back', async () => {
    const cluster = await forgetful(3)
    const { context } = await cluster.put(ada, 'k', 'v', { quorum: 3 })
    const stale = cluster.copy(ada, 'k')
    await cluster.delete(ada, 'k', context, { quorum: 3 })
    await cluster.run(reapedWithinMs)
    expect(holders(cluster, 'k')).toEqual([])
    if (stale === undefined) throw new Error('ada held the value')
    for (const peer of cluster.peers)
      cluster.peer(peer).frame(
        ada,
        bytesOf({
          type: 'handoff',
          source: undefined,
          id: 1,
          entries: [{ key: encodeUtf8('k'), record: stale }]
        })
      )
    await cluster.run(30_000)
    expect(holders(cluster, 'k')).toEqual([])
  })
})

describe('a crash in the middle of reaping', () => {
  test.each([0, 1, 2])(
    'at every effect, of owner number %i, loses and resurrects nothing',
    async number => {
      let crashes = 0
      for (const effect of sweep(40)) {
        const cluster = await forgetful(3)
        await cluster.put(ada, 'k', 'v', { quorum: 3 })
        await deleteAll(cluster, 'k')
        await cluster.put(ada, 'other', 'stays', { quorum: 3 })
        const victim = ownersOf(cluster, 'k')[number] ?? ada
        let isArmed = false
        cluster.observer = {
          sent: (_from, _to, { type }) => {
            if (type !== 'reap' || isArmed) return
            isArmed = true
            cluster.peer(victim).crashBeforeEffect(effect, () => {
              crashes += 1
              cluster.time.after(2000, () => cluster.start(victim))
            })
          }
        }
        await cluster.run(reapedWithinMs)
        cluster.observer = {}
        cluster.peer(victim).crashBeforeEffect(Number.POSITIVE_INFINITY)
        cluster.start(victim)
        await cluster.settle()
        await cluster.run(graceMs)
        for (const peer of cluster.peers) expect(traces(cluster, peer, 'k')).toEqual([])
        expect((await cluster.get(ben, 'other', { quorum: 3 })).values).toEqual(['stays'])
      }
      expect(crashes).toBeGreaterThan(sample(10))
    }
  )
})

describe('a key that is created again', () => {
  test('wins over a tombstone left on a fallback', async () => {
    const cluster = await forgetful(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    cluster.crash(cyd)
    await cluster.run(10_000)
    await deleteAll(cluster, key, ada)
    expect(cluster.hintCount(dee)).toBe(1)
    // The fallback falls silent with its tombstone, and the owners forget theirs.
    cluster.crash(dee)
    cluster.start(cyd)
    await cluster.run(graceMs * 2)
    expect(holders(cluster, key)).toEqual([dee])
    await cluster.put(ada, key, 'again', { quorum: 3 })
    cluster.start(dee)
    await cluster.settle()
    await cluster.run(1000)
    expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual(['again'])
    expect(divergences(cluster, [key])).toEqual([])
  })

  test('wins over a tombstone left on an owner that crashed before it was told to drop it', async () => {
    const cluster = await forgetful(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await deleteAll(cluster, 'k')
    const [first, , third] = ownersOf(cluster, 'k')
    const grave = cluster.peer(third).storage.snapshot()
    await cluster.run(reapedWithinMs)
    expect(holders(cluster, 'k')).toEqual([])
    await cluster.stop(third)
    cluster.peer(third).storage.restore(grave)
    await cluster.put(first, 'k', 'again', { quorum: 2 })
    cluster.start(third)
    await cluster.settle()
    await cluster.run(30_000)
    for (const peer of cluster.peers) expect(cluster.copyValues(peer, 'k')).toEqual(['again'])
    expect(
      new Set(
        cluster.peers.map(peer =>
          recordHash(
            cluster.copy(peer, 'k') ?? { context: { vector: new Map(), loose: [] }, siblings: [] }
          )
        )
      ).size
    ).toBe(1)
  })
})

describe('a delete with a stale context', () => {
  test('deletes only what it saw', async () => {
    const cluster = await forgetful(3)
    const seen = await cluster.put(ada, 'k', 'seen', { quorum: 3 })
    await cluster.put(ben, 'k', 'unseen', { quorum: 3 })
    await cluster.delete(cyd, 'k', seen.context, { quorum: 3 })
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['unseen'])
    await cluster.run(graceMs * 2)
    expect((await cluster.get(ada, 'k', { quorum: 3 })).values).toEqual(['unseen'])
  })
})
