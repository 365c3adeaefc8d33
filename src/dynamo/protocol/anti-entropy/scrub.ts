/**
 * Scrubbing: a slow walk over the whole storage, which finds a damaged row while other owners still
 * have it.
 *
 * The storage checks each row that it reads, so reading is enough; `damaged-rows.ts` repairs what
 * is found. About three rows a second cover a million keys in a week. If all owners lose a row
 * before any of their walks has reached it, no copy is left to repair it from.
 */
import { scrubPageBytes, scrubPageRows } from '../../core/limits.ts'
import type { ScannedRow } from '../machine/effect.ts'
import type { Io } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import type { DamagedRows } from './damaged-rows.ts'
import type { DamagedCopies } from './damaged-copies.ts'

const pageEveryMs = 10_000

/**
 * Scrubs for ever. `copies` also looks for keys that the index lists, but whose record is gone. A
 * client stores no replicas, and passes none.
 */
export function* scrub(io: Io, damaged: DamagedRows, copies?: DamagedCopies): Task {
  let after: Uint8Array | undefined
  for (;;) {
    yield* io.sleep(pageEveryMs)
    const rows: readonly ScannedRow[] | undefined = yield* io.scan({
      prefix: new Uint8Array(0),
      after,
      limit: scrubPageRows,
      bytesMax: scrubPageBytes
    })
    if (rows === undefined) continue
    after = rows.at(-1)?.key
    if (copies !== undefined) yield* copies.findLost(rows, damaged)
  }
}
