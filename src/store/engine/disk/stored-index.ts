/**
 * Makes sure, when a storage is opened (`storage-state.ts`), that its key index is complete. The
 * index has one small row for each *replica row*, which is the stored record of a key. It is
 * derived data, so this file rebuilds it by one pass over the replica rows if the storage is new or
 * has lost data.
 *
 * A crash may interrupt that pass. So a marker row says that the index is complete: it is deleted
 * first and written last, and a start that does not find it begins again. This file also loads the
 * stored Merkle hashes, which have a marker of their own.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { scanPageRows } from '../../../dynamo/core/limits.ts'
import type { Storage, StorageOperation, StorageRow } from '../../../dynamo/ports/storage.ts'
import type { StoredHashes } from '../../../dynamo/protocol/partition/partition-sums.ts'
import { indexedKey, indexedRow, summedKey } from '../../../dynamo/protocol/machine/meta-rows.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows, readOrDamaged } from './intact-rows.ts'
import type { derivedRowsOf } from './derived-rows.ts'

/**
 * Deletes the markers of the index and of the Merkle hashes. Put these operations into the batch
 * that records a loss of data. If they came in a later batch, a crash between the two batches would
 * leave a stale index that counts as complete.
 */
export const distrustIndex: readonly StorageOperation[] = [indexedKey, summedKey].map(key => ({
  type: 'delete',
  key
}))

/**
 * Lazily loads `derivedRowsOf`, which computes the index rows of one replica row. It is part of a
 * member's code, which a storage without copies does not need.
 */
export type LoadDerivedRows = () => Promise<typeof derivedRowsOf>

/** Makes sure that every replica row has its index row. */
export async function ensureIndexed(storage: Storage, load: LoadDerivedRows): Promise<void> {
  // The row `indexedKey` marks a complete index. It is deleted first, and written again last.
  const isMarkedComplete = (await readOrDamaged(storage, indexedKey)) instanceof Uint8Array
  if (isMarkedComplete && storage.status().recovered === 0) return
  const writer = new PagedWriter(storage)
  for (const operation of distrustIndex) await writer.add(operation)
  for await (const { key } of intactRows(storage, { prefix: prefixes.index }, ignore))
    await writer.add({ type: 'delete', key: key.slice() })
  await writer.flush()
  let rowsOf: typeof derivedRowsOf | undefined
  for await (const row of intactRows(storage, { prefix: prefixes.row }, ignore)) {
    rowsOf ??= await load()
    for (const operation of rowsOf(row)) await writer.add(operation)
  }
  await writer.add(indexedRow)
  await writer.flush()
}

/** Loads the stored Merkle hashes of the partitions. */
export async function storedHashes(storage: Storage): Promise<StoredHashes> {
  const damaged: Uint8Array[] = []
  const rows: StorageRow[] = []
  for await (const { key, value } of intactRows(storage, { prefix: prefixes.sum }, key =>
    damaged.push(key)
  ))
    rows.push({ key: key.slice(), value: value.slice() })
  return {
    isComplete: (await readOrDamaged(storage, summedKey)) instanceof Uint8Array,
    rows,
    damaged
  }
}

/**
 * Writes many operations, a page at a time. On a disk that is full it writes no more: the index is
 * built again at the next start.
 */
class PagedWriter {
  readonly #storage: Storage
  #operations: StorageOperation[] = []
  #isFull = false

  constructor(storage: Storage) {
    this.#storage = storage
  }

  async add(operation: StorageOperation): Promise<void> {
    if (this.#isFull) return
    this.#operations.push(operation)
    if (this.#operations.length >= scanPageRows) await this.flush()
  }

  async flush(): Promise<void> {
    const operations = this.#operations
    this.#operations = []
    try {
      if (operations.length > 0 && !this.#isFull) await this.#storage.write(operations)
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_QUOTA') throw error
      this.#isFull = true
    }
  }
}

function ignore(): void {
  // A damaged row counts as lost; the read that needs it reports it.
}
