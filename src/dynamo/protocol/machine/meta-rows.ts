/**
 * The keys of the *meta rows*, in which a storage keeps its peer's own state. Only the engine reads
 * the rows that are named here. A starting page reads a few others before the engine has loaded,
 * and their keys are in `storage-layout.ts`.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { BatchOperation } from './effect.ts'
import { metaKey } from './storage-layout.ts'

/**
 * Some meta rows are stored twice, because no other peer could restore them after damage. This is
 * the key of the second copy.
 */
export function spareKey(name: string): Uint8Array {
  return encodeUtf8(`z${name}`)
}

/** Where the first format had such a second copy. */
export function firstFormatSpareKey(name: string): Uint8Array {
  return metaKey(`${name}-again`)
}

/** Meta row with the number of the rows' format, from format 3 on. */
export const formatKey: Uint8Array = metaKey('format')

/** Meta row with the digest of the last ring in which this peer had no copies left to move. */
export const settledRingKey: Uint8Array = metaKey('settled-ring')

/** Meta row with the partitions that this peer has not received (`serverless/lineage.ts`). */
export const unreceivedKey: Uint8Array = metaKey('unreceived/1')

/**
 * Meta row that is there when every record has its *index row*, which holds the record's hash for
 * the Merkle trie.
 */
export const indexedKey: Uint8Array = metaKey('indexed')
export const indexedRow: BatchOperation = { type: 'put', key: indexedKey, value: Uint8Array.of(1) }

/**
 * Meta row that is there when every partition with records has a row with its Merkle hash. A
 * partition without such a row is then known to be empty. This meta row is absent in a new storage
 * and after an index rebuild.
 */
export const summedKey: Uint8Array = metaKey('summed')

/**
 * Meta row with the lowest epoch that this peer has never reserved (`replica/epoch-lease.ts`). An
 * *epoch* is a number that each new copy of a key gets, which makes that copy a new actor in the
 * key's vector clock. A peer reserves (*leases*) epochs in blocks, so it seldom writes this row.
 */
export const epochLeaseKey: Uint8Array = metaKey('epoch-lease')
