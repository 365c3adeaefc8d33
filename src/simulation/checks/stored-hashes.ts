/**
 * Checks the Merkle hashes on each simulated disk. A peer stores the hash of each partition, and
 * updates it as keys change. If that hash were wrong, anti-entropy could take two different
 * replicas for equal. So this computes each hash anew from the partition's *index rows*, each of
 * which has one key and the hash of its record. Partitions whose hash is marked as outdated, or
 * that have an unreadable row, are skipped.
 *
 * A peer also saves a *tally* of a list, with its hashes and its item counts, which must match the
 * list's rows too. These hashes are additive, so stored names call them `sum`.
 */
import { MerkleTrie } from '../../dynamo/core/merkle/merkle-trie.ts'
import { positionBytes } from '../../dynamo/core/ring/position.ts'
import { equalHashes, emptyHash } from '../../dynamo/core/merkle/trie-sum.ts'
import { isDeleted } from '../../dynamo/core/versions/record.ts'
import { checksumOf, addHash, stateHashOf } from '../../dynamo/protocol/feed/list-sums.ts'
import { copiesIn } from '../../dynamo/protocol/feed/list-tally.ts'
import { savedTalliesIn, type SavedTally } from '../../dynamo/protocol/feed/saved-tallies.ts'
import { partitionOfHashRow, hashOfRow } from '../../dynamo/protocol/partition/partition-sums.ts'
import { summedKey } from '../../dynamo/protocol/machine/meta-rows.ts'
import { prefixes, rowKey } from '../../dynamo/protocol/machine/storage-layout.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { SimulatedStorage } from '../cluster/simulated-storage.ts'

/** A sentence for each peer and partition whose hash on disk is wrong. */
export function wrongHashes(cluster: Cluster): readonly string[] {
  const { partitions } = cluster.configuration
  return cluster.peers.flatMap(peer => {
    const { storage } = cluster.peer(peer)
    const problems = wrongPartitions(storage, partitions).map(
      partition => `${peer} keeps a wrong sum of partition ${partition}`
    )
    const isStale = savedTalliesOf(storage).some(tally => isWrongTally(storage, tally))
    return isStale ? [...problems, `${peer} keeps a wrong sum of a list`] : problems
  })
}

export function savedTalliesOf(storage: SimulatedStorage): readonly SavedTally[] {
  const isComplete = storage.get(summedKey) !== undefined
  return savedTalliesIn({ isComplete, rows: storage.rows(prefixes.sum) })
}

function isWrongTally(storage: SimulatedStorage, tally: SavedTally): boolean {
  if (storage.damagedKeys(rowKey(tally.prefix)).length > 0) return false
  const copies = copiesIn(storage.rows(rowKey(tally.prefix)))
  const total = (hashOf: typeof stateHashOf): number =>
    copies.reduce((sum, { key, record }) => addHash(sum, hashOf(key, record)), 0)
  return (
    tally.sum !== total(stateHashOf) ||
    tally.check !== total(checksumOf) ||
    tally.items !== copies.length ||
    tally.itemsWithValue !== copies.filter(({ record }) => !isDeleted(record)).length
  )
}

function wrongPartitions(storage: SimulatedStorage, partitions: number): readonly number[] {
  // The row `summedKey` says that the storage has the hashes of all partitions. Without it, there
  // is nothing to check.
  if (storage.get(summedKey) === undefined) return []
  const trie = new MerkleTrie(partitions)
  const positionOf = (key: Uint8Array): Uint8Array => key.subarray(1, 1 + positionBytes)
  for (const { key, value } of storage.rows(prefixes.index)) trie.set(positionOf(key), value)
  const stored = new Map(
    storage.rows(prefixes.sum).map(({ key, value }) => [partitionOfHashRow(key), hashOfRow(value)])
  )
  const unreadable = new Set(storage.damagedKeys(prefixes.sum).map(partitionOfHashRow))
  for (const key of storage.damagedKeys(prefixes.index))
    unreadable.add(trie.partitionOf(positionOf(key)))
  return Array.from({ length: partitions }, (_, partition) => partition).filter(partition => {
    // A partition without a row must be empty. A row that marks the hash as outdated gives
    // `undefined`.
    const sum = stored.has(partition) ? stored.get(partition) : emptyHash
    return (
      !unreadable.has(partition) &&
      sum !== undefined &&
      !equalHashes(sum, trie.sum(trie.partitionBits, partition))
    )
  })
}
