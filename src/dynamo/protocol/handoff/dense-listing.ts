/**
 * Lists the keys of many small ranges of the key index with a single scan, which also reads and
 * skips the rows between the ranges (a merge join). When a transfer goes on after a break, the
 * receiving peer (the *target*) may lack every second key, and a scan for each such key would cost
 * far more than the rows that are passed over.
 *
 * `sender.ts` is the caller. Its ranges are the parts of the key index in which a Merkle exchange
 * has found that the target differs.
 */
import { compareBytes } from '../../core/bytes/bytes.ts'
import { indexPageRows } from '../../core/limits.ts'
import type { Io } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import { indexedKeys, type IndexRange } from '../partition/index-rows.ts'
import type { Missing } from './delivery.ts'

/**
 * A range of index rows whose copies the target needs. `isVersion` is true if the target holds them
 * in another version, and false if it lacks them.
 */
export type MissingRange = IndexRange & Pick<Missing, 'isVersion'>

/**
 * Reads one page, from the start of the first range. Takes the ranges that the page has covered out
 * of `ranges`, and returns their keys. `undefined` if the storage has failed.
 */
export function* listDensely(io: Io, ranges: MissingRange[]): Task<readonly Missing[] | undefined> {
  const [first] = ranges
  if (first === undefined) return []
  const rows = yield* io.scan({ prefix: first.prefix, after: first.after, limit: indexPageRows })
  if (rows === undefined) return undefined
  // This is `undefined` if the page is not full, which means that no rows follow it.
  const pageEnd = rows[indexPageRows - 1]?.key
  const found: Missing[] = []
  let reached: Uint8Array | undefined = first.after
  let nextRow = 0
  let covered = 0
  for (const range of ranges) {
    // The ranges from one Merkle exchange are in ascending order, but those from the next exchange
    // start over. So the loop stops at a range that begins before the position reached, and also at
    // one that begins after the end of this page.
    if (isBefore(range.after, reached) || !isBefore(range.after, pageEnd)) break
    for (let row = rows[nextRow]; row && isBefore(row.key, range.before); row = rows[++nextRow]) {
      const isInRange = isBefore(range.after, row.key)
      if (isInRange)
        for (const key of indexedKeys([row])) found.push({ key, isVersion: range.isVersion })
    }
    // The page ends within this range, so the rest of the range stays for the next call.
    if (pageEnd !== undefined && isBefore(pageEnd, range.before)) {
      ranges[covered] = { ...range, after: pageEnd }
      break
    }
    reached = range.before
    covered += 1
  }
  ranges.splice(0, covered)
  return found
}

/** A bound that is `undefined` lies after all keys. */
function isBefore(key: Uint8Array, bound: Uint8Array | undefined): boolean {
  return bound === undefined || compareBytes(key, bound) < 0
}
