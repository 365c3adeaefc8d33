/**
 * Decodes the rows of the offline cache (`cached-copies.ts`). A *cached copy* is the last known
 * record of a key. A *span mark* is a row whose key says that an interval of a list is cached
 * without a gap. A *name* is a key as a string (`toMapKey`).
 */
import { concatBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8, Reader } from '../../../dynamo/core/bytes/codec.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { tombstoneGraceMsMin } from '../../../dynamo/core/limits.ts'
import { prefixName } from '../../../dynamo/core/ring/two-part-key.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { readWholeRecord } from '../../../dynamo/core/versions/record-codec.ts'
import type { Span } from './spans.ts'
import { forwards } from '../../engine/runtime/sorted-rows.ts'

/** A change of the cached copy of a key; a deletion if it has no value. */
export interface CacheRow {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
}

/**
 * The owners have answered at `absentMs` that a key is absent, but this peer's own replica still
 * has a record of it. Returns true if that record must have been deleted. A read may learn of a
 * delete long before the replica does, and without this check a reload would show the deleted item
 * again.
 *
 * The record counts as deleted only if all its writes are older than the answer by half of the
 * shortest grace period of tombstones. A younger write may just not have reached the owners yet.
 */
export function wasDeletedBy({ siblings }: WholeRecord, absentMs: number): boolean {
  return siblings.every(({ wallTime }) => wallTimeMs(wallTime) < absentMs - tombstoneGraceMsMin / 2)
}

/**
 * The span that the span mark with this name stands for. After the prefix of the marks' list, the
 * name has the bounds `from` and `to`. Each has a header of three bytes, of which the last two are
 * its length. An empty `to` means the end of the list.
 */
function spanOfMark(list: string, mark: string): Span {
  const bounds = mark.slice(prefixName(spanMarksName(list)).length)
  const fromEnd = 3 + (bounds.charCodeAt(1) << 8) + bounds.charCodeAt(2)
  const prefix = prefixName(list)
  const to = bounds.slice(fromEnd + 3)
  return {
    from: prefix + bounds.slice(3, fromEnd),
    before: prefix + (to === '' ? forwards.end : to)
  }
}

/** The spans that these span marks of a list stand for. All are given by name. */
export function markedSpans(list: string, marks: Iterable<string>): readonly Span[] {
  return [...marks].map(mark => spanOfMark(list, mark)).filter(({ from, before }) => from < before)
}

/** Works like {@link spanMarksOf}, but takes and returns strings in place of bytes. */
export function spanMarksName(list: string): string {
  return SPAN_MARKS_NAME + list
}

/**
 * Span marks are stored as the items of a hidden list. This returns the name of the hidden list for
 * `list`. It begins with the byte 0xff, which no UTF-8 text has, so it clashes with no list that is
 * named by a text.
 */
export function spanMarksOf(list: Uint8Array): Uint8Array {
  return concatBytes(SPAN_MARKS, list)
}

export const SPAN_MARKS: Uint8Array = Uint8Array.of(0xff, ...encodeUtf8('marks'))
export const SPAN_MARKS_NAME: string = toMapKey(SPAN_MARKS)

/**
 * Decodes a cached copy: its record, and the wall time at which it was last used. Returns
 * `undefined` for malformed bytes, and the copy then counts as lost.
 */
export function decodeCached(
  value: Uint8Array
): { readonly usedMs: number; readonly record: WholeRecord } | undefined {
  try {
    const reader = new Reader(value)
    let usedMs = 0
    let record: WholeRecord | undefined
    for (let field = reader.field(); field !== 0; field = reader.field()) {
      if (field === 1) usedMs = reader.uint()
      else if (field === 2) record = readWholeRecord(reader.message(value.length))
      else reader.unknown(field)
    }
    return record === undefined ? undefined : { usedMs, record }
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}
