/**
 * Computes the rows that two indexes on the disk have for one *replica row*, the stored record of a
 * key. The *key index* has the hash of each key's record, for the Merkle tree. The *tombstone
 * index* lists the deleted keys, for their garbage collection. `stored-index.ts` rebuilds the
 * indexes with this.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { StorageOperation, StorageRow } from '../../../dynamo/ports/storage.ts'
import { indexRowOf } from '../../../dynamo/protocol/partition/index-rows.ts'
import { tombstoneRowsOf } from '../../../dynamo/protocol/replica/tombstone-index.ts'

/** A replica row that cannot be decoded counts as lost: it gets no index row. */
export function derivedRowsOf(row: StorageRow): readonly StorageOperation[] {
  try {
    return [indexRowOf(row), ...tombstoneRowsOf(row)]
  } catch (error) {
    if (isStoreError(error)) return []
    throw error
  }
}
