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
  // each deleted value beside its delete marker. LevelDB rewrites a table of its lowest level only
  // in order to merge an overlapping table into it. So one more commit is made, which deletes
  // nothing, only to produce a second table. Like any commit, it updates the row that holds the
  // storage's byte count. That row is in the first table too, so the two tables overlap. The second
  // pass merges them, and drops the deleted values.
  await storage.write([{ type: 'delete', key: noRow }])
  await rewriteAll()
}
