/**
 * Format 2 kept a row for every counter, set and map that a device had ever edited. Nothing reads
 * these rows any more.
 */
import type { Storage, StorageOperation } from '../../../../dynamo/ports/storage.ts'
import { prefixes } from '../../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../intact-rows.ts'

const batchRows = 1000

/** Deletes those rows. */
export async function dropEditRows(storage: Storage): Promise<void> {
  for (;;) {
    const batch: StorageOperation[] = []
    for await (const { key } of intactRows(
      storage,
      { prefix: prefixes.edit, limit: batchRows },
      () => undefined
    ))
      batch.push({ type: 'delete', key: key.slice() })
    if (batch.length === 0) return
    await storage.write(batch)
  }
}
