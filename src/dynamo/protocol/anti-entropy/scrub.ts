/**
 * Scrubbing: a slow walk over the whole storage, to find a damaged row while other owners still
 * have an intact copy. If all owners lose a row before any of their walks has reached it, no copy
 * is left to repair it from.
 *
 * The storage checks each row that it reads, so reading is enough, and `damaged-rows.ts` repairs
 * what is found. The walk reads about three rows a second, or about two million in a week.
 */
import { scrubPageBytes, scrubPageRows } from '../../core/limits.ts'
import type { ScannedRow } from '../machine/effect.ts'
import type { Io } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import type { DamagedRows } from './damaged-rows.ts'
import type { DamagedCopies } from './damaged-copies.ts'

const pageEveryMs = 10_000

/**
 * Scrubs for ever. If `copies` is given, it also looks for keys that the index lists, but whose
 * record is gone. A client leaves `copies` out, because it stores no replicas.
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
