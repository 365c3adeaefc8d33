/**
 * Encodes the rows of the offline cache, and makes their keys. The cache has three kinds of rows:
 * - A *copy* is the last known record of a key.
 * - A *span mark* says that an interval of a list is cached without a gap. It is stored like a copy
 *   with an empty record, under a reserved key by which `markedList` recognises it.
 * - A *cursor* is a position in a list's change feed.
 *
 * `cache-rows.ts` decodes the rows. The decoder is a file of its own, because a page reads the
 * cache before its engine has loaded, and does not need the encoder then.
 */
import { concatBytes, equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { itemKey, listNameOf, listPrefix, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { writeRecord } from '../../../dynamo/core/versions/record-writing.ts'
import type { Bounds } from './spans.ts'
import { borrowWriter, finishBorrowed } from '../../../dynamo/core/bytes/scratch.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { SPAN_MARKS, SPAN_MARKS_NAME, spanMarksOf } from './cache-rows.ts'

/**
 * Encodes a copy. `usedMs` is the wall time of its last use, which orders the copies for eviction.
 * Returns `undefined` if the record exceeds the storage limits.
 */
export function encodeCached(usedMs: number, record: WholeRecord): Uint8Array | undefined {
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

/** The key of the span mark which says that no item between these bounds is missing. */
export function spanMarkKey({ list, from, to }: Bounds): Uint8Array {
  return itemKey(
    spanMarksOf(list),
    concatBytes(...[from, to].map(bound => listPrefix(bound ?? new Uint8Array(0))))
  )
}

/**
 * Returns the key of a special span mark, with an empty span, that must be stored beside a list's
 * cursor. A cursor without this mark is ignored.
 *
 * That matters if release 0.1.0 opens the cache after this release has stored a cursor. Release
 * 0.1.0 knows span marks but no cursors. When it evicts an item, it deletes all marks of the list,
 * including this one, and leaves the cursor. A feed that resumed from that cursor would never send
 * the evicted item again.
 */
export function cursorMarkKey(list: Uint8Array): Uint8Array {
  return spanMarkKey({ list, from: Uint8Array.of(0), to: Uint8Array.of(0) })
}

/** The row with the cursor of a list's feed. */
export function cursorKey(list: Uint8Array): Uint8Array {
  return concatBytes(prefixes.cursor, list)
}

/** The list that a key is a span mark of; `undefined` for any other key. */
export function markedList(key: Uint8Array): Uint8Array | undefined {
  const list = partsOf(key)?.[0]
  return list !== undefined && equalBytes(list.subarray(0, SPAN_MARKS.length), SPAN_MARKS)
    ? list.subarray(SPAN_MARKS.length)
    : undefined
}

/** Like {@link markedList}, but the key and the list are given as strings (`toMapKey`). */
export function markedListName(name: string): string | undefined {
  const list = listNameOf(name)
  return list?.startsWith(SPAN_MARKS_NAME) === true ? list.slice(SPAN_MARKS_NAME.length) : undefined
}
