/** The rows of kept copies (`kept-copies.ts`). */
import { concatBytes } from '../../core/bytes.ts'
import { encodeUtf8, Reader, Writer } from '../../core/codec.ts'
import { isStoreError } from '../../core/errors.ts'
import { itemKey, listPrefix } from '../../core/ring/two-part-key.ts'
import type { WholeRecord } from '../../core/versions/record.ts'
import { readWholeRecord, writeRecord } from '../../core/versions/record-codec.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import { spanOf, withSpan, type Bounds, type Span } from './spans.ts'

/** A change of the kept copy of a key; a deletion if it has no value. */
export interface KeptRow {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
}

/** Key of a mark: an empty copy that records that no item of a stretch of a list is missing. */
export function markOf({ list, from, to }: Bounds): Uint8Array {
  return itemKey(marksOf(list), concatBytes(...[from, to].map(bound => listPrefix(bound ?? new Uint8Array(0)))))
}

/** The stretch that a mark of `list` stands for. Each of its two bounds follows three bytes, of which the last two are its length. */
export function spanOfMark(list: Uint8Array, mark: Uint8Array): Span {
  const bounds = mark.subarray(listPrefix(marksOf(list)).length)
  const fromEnd = 3 + ((bounds[1] ?? 0) << 8) + (bounds[2] ?? 0)
  const to = bounds.subarray(fromEnd + 3)
  return spanOf({ list, from: bounds.subarray(3, fromEnd), to: to.length === 0 ? undefined : to })
}

/** The stretches that these marks of a list cover together. */
export function markedSpans(list: Uint8Array, marks: Iterable<Uint8Array>): readonly Span[] {
  let spans: readonly Span[] = []
  for (const mark of marks) spans = withSpan(spans, spanOfMark(list, mark))
  return spans
}

/** The row with the cursor of a list that is kept whole. */
export function cursorKey(list: Uint8Array): Uint8Array {
  return concatBytes(prefixes.cursor, list)
}

/** The marks of a list are a list of their own. No text begins with 0xff. */
export function marksOf(list: Uint8Array): Uint8Array {
  return concatBytes(MARKS, list)
}

export const MARKS = Uint8Array.of(0xff, ...encodeUtf8('marks'))

/** `undefined` if the record exceeds the storage limits. */
export function encodeKept(usedMs: number, record: WholeRecord): Uint8Array | undefined {
  const out = new Writer()
  try {
    out.uint(1, Math.max(Math.floor(usedMs), 0))
    out.message(2, body => writeRecord(body, record))
    return out.finish()
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}

/** `undefined` for malformed bytes: the copy counts as lost. */
export function decodeKept(value: Uint8Array): { readonly usedMs: number; readonly record: WholeRecord } | undefined {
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
