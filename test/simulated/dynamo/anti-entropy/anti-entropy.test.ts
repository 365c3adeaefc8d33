/**
 * Replicas that nobody reads are repaired by comparing Merkle tries (the paper, section 4.7). No
 * test here reads or writes while it waits.
 */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { isWhole } from '../../../../src/dynamo/core/versions/record-values.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { antiEntropyMs } from '../../../../src/dynamo/protocol/anti-entropy/anti-entropy.ts'
import { indexOperation } from '../../../../src/dynamo/protocol/partition/index-rows.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { indexedKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import { prefixes, rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { long } from '../../../setup/sample.ts'
import { ada, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'

function keysOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `key-${index}`)
}

/** Messages and events of interest from now on. */
function watch(cluster: Cluster): {
  readonly messages: Message[]
  /** Peers found to be missing a copy. */
  readonly lacking: PeerId[]
  readonly counted: string[]
  /** The recipient of each copy that was sent with its values. */
  readonly given: PeerId[]
} {
  const seen = {
    messages: [] as Message[],
    lacking: [] as PeerId[],
    counted: [] as string[],
    given: [] as PeerId[]
  }
  cluster.observer = {
    sent: (_from, to, message) => {
      if (message.type === 'compare' || message.type === 'compared') seen.messages.push(message)
      if (message.type === 'handoff')
        for (const { record } of message.entries) if (isWhole(record)) seen.given.push(to)
    },
    reported: (_peer, event) => {
      if (event.type === 'difference-found') seen.lacking.push(event.peer)
      if (event.type === 'counted') seen.counted.push(event.name)
    }
  }
  return seen
}

/** Lets time pass until all owners are equal, for five minutes at most. */
async function converged(cluster: Cluster, keys: readonly string[]): Promise<boolean> {
  for (let second = 0; second < 300 && divergences(cluster, keys).length > 0; second++)
    await cluster.run(1000)
  return divergences(cluster, keys).length === 0
}

/** A write is at one owner long before it is at the others. */
const slow = { network: { delayMinMs: 50, delayMaxMs: 300 }, disks: { writeMs: 40, readMs: 5 } }

const hot = Array.from({ length: 50 }, (_, index) => `hot-${index}`)

/** Writes to one key after the other, so that some write is in flight at any time. */
async function writeWhile(cluster: Cluster, isToGoOn: () => boolean): Promise<void> {
  for (let write = 0; isToGoOn(); write++) {
    cluster.startPut(
      cluster.peers[write % 3] ?? ada,
      hot[write % hot.length] ?? 'hot',
      `${write}`,
      { quorum: 1 },
      () => undefined
    )
    await cluster.run(40)
  }
}

describe('anti-entropy', () => {
  test('refills a replica that lost its disk, though nobody reads', async () => {
    const cluster = await clusterOf(3)
    const keys = keysOf(60)
    for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
    cluster.crash(ben)
    cluster.peer(ben).storage.wipe()
    cluster.start(ben)
    expect(await cluster.settle()).toBe(true)
    expect(await converged(cluster, keys)).toBe(true)
    for (const key of keys) expect(cluster.copyValues(ben, key)).toEqual([`value of ${key}`])
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(keys.length)
  })

  test('brings a stale replica up to date, and sends values only to peers that lack them', async () => {
    const cluster = await clusterOf(3)
    const keys = keysOf(20)
    for (const key of keys) await cluster.put(ada, key, 'old', { quorum: 3 })
    const stale = cluster.peer(ben).storage.snapshot()
    for (const key of keys.slice(0, 5))
      await cluster.put(ada, key, 'new', {
        quorum: 3,
        context: (await cluster.get(ada, key)).context
      })
    await cluster.stop(ben)
    for (const [, { key, value }] of stale)
      if (key[0] === prefixes.row[0] || key[0] === prefixes.index[0])
        cluster.peer(ben).storage.tamper({ type: 'put', key, value })
    cluster.start(ben)
    expect(await cluster.settle()).toBe(true)
    const seen = watch(cluster)
    expect(await converged(cluster, keys)).toBe(true)
    for (const key of keys.slice(0, 5)) expect(cluster.copyValues(ben, key)).toEqual(['new'])
    expect(seen.lacking.length).toBeGreaterThan(0)
    expect(seen.given.filter(peer => peer === ben).length).toBeGreaterThanOrEqual(5)
    expect(seen.given.length).toBeLessThanOrEqual(10)
  })

  test(
    'takes no longer among ten peers than among three: every pair of owners is compared about every ten seconds',
    long,
    async () => {
      for (let seed = 1; seed <= 5; seed++) {
        const cluster = await clusterOf(10, { seed })
        const keys = keysOf(100)
        for (const key of keys) await cluster.put(ada, key, 'old', { quorum: 3 })
        const stale = cluster.peer(ben).storage.snapshot()
        for (const key of keys)
          await cluster.put(ada, key, 'new', {
            quorum: 3,
            context: (await cluster.get(ada, key)).context
          })
        await cluster.stop(ben)
        for (const [, { key, value }] of stale)
          if (key[0] === prefixes.row[0] || key[0] === prefixes.index[0])
            cluster.peer(ben).storage.tamper({ type: 'put', key, value })
        cluster.start(ben)
        await cluster.run(20_000)
        expect(divergences(cluster, keys), `seed ${seed}`).toEqual([])
      }
    }
  )

  test('merges concurrent versions on both sides, and repairs deletes like values', async () => {
    const cluster = await clusterOf(2, { replicas: 2 })
    await cluster.put(ada, 'deleted', 'here', { quorum: 2 })
    await cluster.put(ada, 'both', 'first', { quorum: 2 })
    await cluster.stop(ben)
    const before = cluster.peer(ben).storage.snapshot()
    cluster.start(ben)
    await cluster.settle()
    await cluster.delete(ada, 'deleted', (await cluster.get(ada, 'deleted')).context, { quorum: 2 })
    await cluster.put(ada, 'both', 'of ada', { quorum: 2 })
    await cluster.stop(ben)
    cluster.peer(ben).storage.restore(before)
    cluster.start(ben)
    await cluster.settle()
    await cluster.stop(ada)
    await cluster.put(ben, 'both', 'of ben', { quorum: 1 })
    for (const { key } of cluster.peer(ben).storage.rows(prefixes.hint))
      cluster.peer(ben).storage.tamper({ type: 'delete', key })
    cluster.crash(ben, 'kept')
    cluster.start(ben)
    cluster.start(ada)
    await cluster.settle()
    expect(await converged(cluster, ['deleted', 'both'])).toBe(true)
    for (const peer of [ada, ben]) {
      expect(cluster.copyValues(peer, 'deleted')).toEqual([])
      expect(cluster.copy(peer, 'deleted')?.siblings).toHaveLength(1)
      expect(cluster.copyValues(peer, 'both')).toEqual(['first', 'of ada', 'of ben'])
    }
  })

  test('finds a copy whose row vanished or was damaged, once the row is accessed', async () => {
    const cluster = await clusterOf(3)
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    await cluster.stop(ben)
    cluster.peer(ben).storage.tamper({ type: 'delete', key: rowKey(encodeUtf8('k')) })
    cluster.start(ben)
    await cluster.settle()
    await cluster.get(ben, 'k', { quorum: 1 })
    expect(await converged(cluster, ['k'])).toBe(true)
  })

  test('indexes rows that were written without an index, at the next start', async () => {
    const cluster = await clusterOf(3)
    const keys = keysOf(30)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.stop(ben)
    const { storage } = cluster.peer(ben)
    for (const { key } of storage.rows(prefixes.index)) storage.tamper({ type: 'delete', key })
    storage.tamper({ type: 'delete', key: indexedKey })
    cluster.start(ben)
    await cluster.settle()
    expect(storage.rows(prefixes.index)).toHaveLength(30)
    expect(cluster.peer(ben).ringPeer?.member?.index.keys).toBe(30)
    const seen = watch(cluster)
    await cluster.run(60_000)
    expect(seen.given).toEqual([])
  })

  test('costs one small request and reply per round when nothing differs, and sends no copies', async () => {
    const cluster = await clusterOf(3)
    for (const key of keysOf(200)) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.run(60_000)
    const seen = watch(cluster)
    await cluster.run(120_000)
    expect(seen.given).toEqual([])
    expect(seen.counted.filter(name => name === 'comparison.equal').length).toBeGreaterThan(10)
    expect(seen.messages.length).toBeLessThan(2 * (3 * 12 * 2 + 3))
    for (const message of seen.messages) expect(bytesOf(message).length).toBeLessThan(64)
  })

  test('does not send a write that is still in flight', async () => {
    const cluster = await clusterOf(3, slow)
    const seen = watch(cluster)
    await writeWhile(cluster, () => cluster.time.nowMs < 100_000)
    expect(seen.counted.filter(name => name === 'comparison.different').length).toBeGreaterThan(0)
    expect(seen.lacking).toEqual([])
    await cluster.run(30_000)
    expect(divergences(cluster, hot)).toEqual([])
  })

  test('goes on under writes: a replica is refilled while clients keep writing', async () => {
    const cluster = await clusterOf(3)
    const keys = keysOf(40)
    for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
    cluster.crash(cyd)
    cluster.peer(cyd).storage.wipe()
    cluster.start(cyd)
    for (let write = 0; write < 200 && divergences(cluster, keys).length > 0; write++) {
      await cluster.put(ada, 'other', `${write}`, {
        context: (await cluster.get(ada, 'other')).context,
        quorum: 2
      })
      await cluster.run(400)
    }
    expect(divergences(cluster, keys)).toEqual([])
  })

  test('sends no more copies once all replicas are equal', async () => {
    const cluster = await clusterOf(5)
    const keys = keysOf(50)
    for (const [index, key] of keys.entries())
      await cluster.put(cluster.peers[index % 5] ?? ada, key, key, { quorum: 3 })
    cluster.crash(ben)
    cluster.peer(ben).storage.wipe()
    cluster.start(ben)
    await cluster.settle()
    expect(await converged(cluster, keys)).toBe(true)
    await cluster.run(20_000)
    const seen = watch(cluster)
    await cluster.run(120_000)
    expect(seen.given).toEqual([])
    expect(seen.lacking).toEqual([])
  })
})

describe('the index', () => {
  test('has a row per key that is written with its record, in one batch', async () => {
    const cluster = await clusterOf(3)
    const batches: (readonly string[])[] = []
    cluster.observer = {
      becameDurable: (_peer, batch) =>
        batches.push(batch.map(({ key }) => String.fromCharCode(key[0] ?? 0)))
    }
    await cluster.put(ada, 'k', 'v', { quorum: 3 })
    for (const batch of batches) expect(batch.includes('t')).toBe(batch.includes('r'))
    expect(batches.filter(batch => batch.includes('t')).length).toBeGreaterThanOrEqual(3)
    for (const peer of cluster.peers) {
      const rows = cluster.peer(peer).storage.rows(prefixes.index)
      expect(rows.map(({ key }) => key)).toEqual([indexOperation(encodeUtf8('k'), undefined).key])
    }
  })
})

describe('a difference that was seen once', () => {
  test('is discarded after a member joins and leaves: the ring is the same again, but copies have moved', async () => {
    const cluster = await clusterOf(3, slow)
    const seen = watch(cluster)
    await writeWhile(
      cluster,
      () => cluster.time.nowMs < 200_000 && !seen.counted.includes('comparison.different')
    )
    expect(seen.counted).toContain('comparison.different')
    const ring = cluster.peer(ada).ringPeer?.ring().digest
    const visitor = cluster.add({ durable: false })
    await cluster.runUntil(() => cluster.peer(visitor).ringPeer?.status === 'up')
    cluster.peer(visitor).leave()
    await cluster.runUntil(() => !cluster.peer(visitor).isRunning)
    expect(cluster.peer(ada).ringPeer?.ring().digest).toBe(ring)
    const found = seen.lacking.length
    await cluster.run(antiEntropyMs.again / 4)
    expect(seen.lacking).toHaveLength(found)
    expect(await converged(cluster, hot)).toBe(true)
  })
})

describe('a copy that is handed off', () => {
  test('is dropped together with its index row', async () => {
    const cluster = await clusterOf(5)
    const key = cluster.keyWhere(owners => !owners.includes(ada))
    const [owner = ben] = cluster.owners(key)
    const dropped: PeerId[] = []
    cluster.crash(owner)
    await cluster.run(20_000)
    await cluster.put(ada, key, 'v', { quorum: 3 })
    cluster.observer = {
      reported: (peer, event) => event.type === 'key-dropped' && dropped.push(peer)
    }
    cluster.start(owner)
    await cluster.settle()
    await cluster.run(1000)
    expect(dropped.length).toBeGreaterThan(0)
    for (const peer of cluster.peers) {
      const { storage } = cluster.peer(peer)
      expect(storage.rows(prefixes.index).length).toBe(storage.rows(prefixes.row).length)
      expect(cluster.peer(peer).ringPeer?.member?.index.keys).toBe(
        storage.rows(prefixes.row).length
      )
    }
  })
})

describe('a peer that lies in a comparison', () => {
  /** Replaces ben's replies to ada's comparison requests. */
  async function lied(
    cluster: Cluster,
    answer: (id: number) => Message
  ): Promise<ReturnType<typeof watch>> {
    for (const key of keysOf(20)) await cluster.put(ada, key, key, { quorum: 3 })
    await cluster.run(10_000)
    cluster.withholds = ({ to, message }) =>
      to === ada && message.type === 'compared' && message.nodes.length === 0
    const seen = watch(cluster)
    const { observer } = cluster
    cluster.observer = {
      ...observer,
      sent: (from, to, message, lane) => {
        observer.sent?.(from, to, message, lane)
        if (from === ada && to === ben && message.type === 'compare')
          cluster.time.after(5, () => cluster.peer(ada).frame(ben, bytesOf(answer(message.id))))
      }
    }
    await cluster.run(60_000)
    return seen
  }

  test('about a node that no trie has: the comparison ends and is counted, and nothing is sent or lost', async () => {
    const cluster = await clusterOf(3)
    const node = { number: 0, digests: new Uint8Array(24), entries: new Uint8Array(0) }
    const seen = await lied(cluster, id => ({
      type: 'compared',
      id,
      isOwner: true,
      later: [],
      nodes: [node]
    }))
    expect(seen.counted).toContain('refused.ERR_AE_INVALID')
    expect(seen.given).toEqual([])
    expect(divergences(cluster, keysOf(20))).toEqual([])
  })

  test('by claiming to hold nothing is sent the copies that it owns in bounded batches, and nothing is lost', async () => {
    const cluster = await clusterOf(3)
    const node = { number: 0, digests: new Uint8Array(0), entries: new Uint8Array(0) }
    const seen = await lied(cluster, id => ({
      type: 'compared',
      id,
      isOwner: true,
      later: [],
      nodes: [node]
    }))
    expect(new Set(seen.given)).toEqual(new Set([ben]))
    expect(divergences(cluster, keysOf(20))).toEqual([])
  })
})
