/**
 * Makes the rows of kept copies. A page only reads them before the engine has loaded
 * (`kept-rows.ts`).
 */
import { concatBytes } from '../../core/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { itemKey, listPrefix } from '../../core/ring/two-part-key.ts'
import { borrowWriter, finishBorrowed } from '../../core/scratch.ts'
import type { WholeRecord } from '../../core/versions/record.ts'
import { writeRecord } from '../../core/versions/record-writing.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import type { Bounds } from './spans.ts'
import { marksOf } from './kept-rows.ts'

/** `undefined` if the record exceeds the storage limits. */
export function encodeKept(usedMs: number, record: WholeRecord): Uint8Array | undefined {
  const out = borrowWriter()
  try {
    out.uint(1, Math.max(Math.floor(usedMs), 0))
    out.message(2, body => writeRecord(body, record))
    return finishBorrowed(out)
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}

/** Key of a mark: an empty copy that records that no item of a stretch of a list is missing. */
export function markOf({ list, from, to }: Bounds): Uint8Array {
  return itemKey(
    marksOf(list),
    concatBytes(...[from, to].map(bound => listPrefix(bound ?? new Uint8Array(0))))
  )
}

/** The row with the cursor of a list that is kept whole. */
export function cursorKey(list: Uint8Array): Uint8Array {
  return concatBytes(prefixes.cursor, list)
}
