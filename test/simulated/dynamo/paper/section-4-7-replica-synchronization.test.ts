/**
 * Dynamo (SOSP 2007), section 4.7 Handling permanent failures: Replica synchronization: one test
 * per claim.
 */
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { sha256 } from '../../../../src/dynamo/core/bytes/hash.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { MerkleTrie } from '../../../../src/dynamo/core/merkle/merkle-trie.ts'
import { position } from '../../../../src/dynamo/core/ring/position.ts'
import { isWhole } from '../../../../src/dynamo/core/versions/record-values.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { partitionOfKey } from '../../../../src/dynamo/protocol/partition/routing.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { ada, ben, clusterOf, cyd, dee, keyOwnedBy } from '../../../setup/dynamo/cast.ts'
import { long } from '../../../setup/sample.ts'

function keysOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `key${index}`)
}

/** A cluster whose owners hold all `keys`, and have found that nothing differs. */
async function equalCluster(peers: number, keys: readonly string[]): Promise<Cluster> {
  const cluster = await clusterOf(peers)
  for (const key of keys) await cluster.put(ada, key, `value of ${key}`, { quorum: 3 })
  await cluster.run(60_000)
  expect(divergences(cluster, keys)).toEqual([])
  return cluster
}

/** Messages of anti-entropy from now on, and whom they go to. */
function exchanged(
  cluster: Cluster
): { readonly from: PeerId; readonly to: PeerId; readonly message: Message }[] {
  const found: { from: PeerId; to: PeerId; message: Message }[] = []
  cluster.observer = {
    sent: (from, to, message) => {
      if (message.type === 'compare' || message.type === 'compared' || message.type === 'handoff')
        found.push({ from, to, message })
    }
  }
  return found
}

/** A node misses one write for good: the fallback that held it for the node loses its disk. */
async function loseHintedWrite(cluster: Cluster, key: string): Promise<void> {
  cluster.crash(cyd)
  await cluster.run(10_000)
  expect(
    (
      await cluster.put(ada, key, 'new', {
        quorum: 3,
        context: (await cluster.get(ada, key)).context
      })
    ).hinted
  ).toEqual([dee])
  cluster.crash(dee)
  cluster.peer(dee).storage.wipe()
  for (const peer of [cyd, dee]) cluster.start(peer)
  await cluster.settle()
}

function trieOf(
  keys: readonly string[],
  hashOf: (key: string) => Uint8Array = key => sha256(encodeUtf8(key))
): MerkleTrie {
  const trie = new MerkleTrie(16)
  for (const key of keys) trie.set(position(encodeUtf8(key)), hashOf(key))
  return trie
}

describe('4.7 Handling permanent failures: Replica synchronization', () => {
  test('a hinted replica that becomes unavailable before it was returned costs nothing: anti-entropy restores the original replica', async () => {
    const cluster = await clusterOf(4)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    await cluster.put(ada, key, 'old', { quorum: 3 })
    await loseHintedWrite(cluster, key)
    expect(cluster.copyValues(cyd, key)).toEqual(['old'])
    expect(await cluster.runUntil(() => cluster.copyValues(cyd, key).join() === 'new')).toBe(true)
  })

  test('a parent stands for its children: where one key differs, so do the nodes above it, and no other branch', () => {
    const keys = keysOf(1000)
    const changed = 'key500'
    const [a, b] = [
      trieOf(keys),
      trieOf(keys, key => sha256(encodeUtf8(key === changed ? 'something else' : key)))
    ]
    for (const depth of [4, 8, 12]) {
      const differing = Array.from({ length: 2 ** depth }, (_, prefix) => prefix).filter(
        prefix =>
          a.sum(depth, prefix).high !== b.sum(depth, prefix).high ||
          a.sum(depth, prefix).low !== b.sum(depth, prefix).low
      )
      const [first = 0, second = 0] = position(encodeUtf8(changed))
      expect(differing).toEqual([((first << 8) | second) >>> (16 - depth)])
    }
  })

  test('if the hash values of the roots are equal, so are those of the leaves: the tree depends on the keys and values alone', () => {
    const keys = keysOf(1000)
    const [a, b] = [trieOf(keys), trieOf(keys.toReversed())]
    const roots = (trie: MerkleTrie): string[] =>
      Array.from({ length: 16 }, (_, partition) => trie.sum(4, partition)).map(
        ({ high, low, count }) => `${high} ${low} ${count}`
      )
    expect(roots(a)).toEqual(roots(b))
    const entries = (trie: MerkleTrie): string[] => {
      const found: string[] = []
      for (let partition = 0; partition < 16; partition++)
        trie.visit(4, partition, (...entry) => found.push(entry.join()) > 0)
      return found.toSorted()
    }
    expect(entries(a)).toEqual(entries(b))
    expect(entries(a)).toHaveLength(1000)
  })

  test('where the roots are equal the nodes require no synchronization: nothing is sent but the root and the reply that it matches', async () => {
    const cluster = await equalCluster(3, keysOf(200))
    const sent = exchanged(cluster)
    await cluster.run(120_000)
    expect(sent.length).toBeGreaterThan(10)
    expect(new Set(sent.map(({ message }) => message.type))).toEqual(
      new Set(['compare', 'compared'])
    )
    for (const { message } of sent) expect(bytesOf(message).length).toBeLessThan(64)
  })

  test(
    'little is transferred to find a difference: for one key of two thousand a small part of the tree, and one record',
    long,
    async () => {
      const keys = keysOf(2000)
      const cluster = await equalCluster(4, keys)
      const key = keyOwnedBy(cluster, ada, ben, cyd)
      await loseHintedWrite(cluster, key)
      // Only what ada and cyd share is looked at here: dee refills its disk at the same time.
      const sent = exchanged(cluster).values()
      await cluster.runUntil(() => cluster.copyValues(cyd, key).join() === 'new')
      const messages = [...sent]
        .filter(({ from, to }) => from !== dee && to !== dee)
        .map(({ message }) => message)
      const bytes = messages.reduce((sum, message) => sum + bytesOf(message).length, 0)
      const records = messages
        .flatMap(message => (message.type === 'handoff' ? message.entries : []))
        .filter(({ record }) => isWhole(record))
      expect(records.length).toBeLessThanOrEqual(2)
      expect(bytes).toBeLessThan(6000)
    }
  )

  test(
    'few disk reads are needed: none while nothing differs, and then about one for a key that does',
    long,
    async () => {
      const keys = keysOf(500)
      const cluster = await equalCluster(4, keys)
      const key = keyOwnedBy(cluster, ada, ben, cyd)
      const reads = new Map<PeerId, number>()
      for (const peer of cluster.peers) {
        const { storage } = cluster.peer(peer)
        const count = (): void => void reads.set(peer, (reads.get(peer) ?? 0) + 1)
        const [read, scan] = [storage.read.bind(storage), storage.scan.bind(storage)]
        // The scrub reads all rows whether or not replicas differ. It reads copies together with
        // their index rows.
        storage.read = keys => (
          keys.some(row => row[0] === prefixes.index[0]) ? undefined : count(),
          read(keys)
        )
        storage.scan = range => (range.prefix.length > 1 ? count() : undefined, scan(range))
      }
      await cluster.run(120_000)
      expect([...reads]).toEqual([])
      await loseHintedWrite(cluster, key)
      reads.clear()
      await cluster.runUntil(() => cluster.copyValues(cyd, key).join() === 'new')
      expect(reads.get(cyd) ?? 0).toBeLessThan(10)
      expect(reads.get(ada) ?? 0).toBeLessThan(10)
    }
  )

  test('two nodes compare the key ranges that they host in common, and no others', async () => {
    const keys = keysOf(400)
    const cluster = await equalCluster(5, keys)
    const key = keyOwnedBy(cluster, ada, ben, cyd)
    const sent = exchanged(cluster)
    await loseHintedWrite(cluster, key)
    for (let second = 0; second < 300 && divergences(cluster, keys).length > 0; second++)
      await cluster.run(1000)
    const ring = cluster.peer(ada).ringPeer?.ring()
    if (ring === undefined) throw new Error('ada runs')
    const below = sent.flatMap(({ from, to, message }) =>
      message.type === 'compare'
        ? message.prefixes
            .filter(({ depth }) => depth >= 4)
            .map(({ depth, prefix }) => ({
              from,
              to,
              partition: Math.floor(prefix / 2 ** (depth - 4))
            }))
        : []
    )
    expect(below.length).toBeGreaterThan(0)
    for (const { from, to, partition } of below) {
      expect(ring.isOwner(from, partition)).toBe(true)
      expect(ring.isOwner(to, partition)).toBe(true)
    }
    for (const { from, to, message } of sent) {
      if (message.type !== 'handoff') continue
      for (const { key: given } of message.entries)
        for (const peer of [from, to])
          expect(ring.isOwner(peer, partitionOfKey(ring, given))).toBe(true)
    }
  })

  test('each key range has a tree of its own, so that nothing is calculated again when nodes join or leave (with the partitions of section 6.2)', async () => {
    const keys = keysOf(200)
    const cluster = await equalCluster(3, keys)
    cluster.add()
    await cluster.settle()
    const sent = exchanged(cluster)
    await cluster.run(120_000)
    expect(divergences(cluster, keys)).toEqual([])
    expect(
      sent.flatMap(({ message }) => (message.type === 'compared' ? message.nodes : []))
    ).toEqual([])
  })
})
