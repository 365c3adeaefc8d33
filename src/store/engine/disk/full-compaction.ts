/**
 * A full compaction of a peer's LevelDB, which removes the bytes of deleted values from its files.
 */
import { reclaimStretchRows } from '../../../dynamo/core/limits.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'

/** No row has this key. */
const noRow = Uint8Array.of(0, 0)

export async function compact(storage: Storage, signal: AbortSignal): Promise<void> {
  const rewriteAll = async (): Promise<void> => {
    let after: Uint8Array | undefined
    do {
      signal.throwIfAborted()
      after = await storage.reclaim?.(after, reclaimStretchRows)
    } while (after !== undefined)
  }
  await rewriteAll()
  // One pass is not enough. It turns LevelDB's write-ahead log into a table file, which still has
  // each deleted value beside its delete marker. If that table lies in the lowest level, LevelDB
  // rewrites it only in order to merge it with another table whose keys overlap.
  //
  // The commit below produces that other table. It deletes no data, but every commit updates the
  // row with the storage's byte count, and the first table has that row too. So the two tables
  // overlap, and the second pass merges them, which drops the deleted values.
  await storage.write([{ type: 'delete', key: noRow }])
  await rewriteAll()
}
