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
  // LevelDB has turned its log into a table that has each value beside its delete, and rewrites its
  // lowest tables only to merge others in. Each commit writes the row of the byte count, so the table
  // of one more commit overlaps that one.
  await storage.write([{ type: 'delete', key: noRow }])
  await rewriteAll()
}
