/**
 * Makes and merges records of which some values are left out. `record-values.ts` has what a reader
 * of such a record needs.
 */
import { compareDots, type Dot } from './dot.ts'
import { mergeRecords, valueBytes, type Sibling, type StoredRecord } from './record.ts'
import { siblingsAlone, siblingsFrom, withValues } from './record-values.ts'

/** The sibling without its value. An empty value takes no room. */
export function sizeOnly(sibling: Sibling): Sibling {
  const { value } = sibling
  return value instanceof Uint8Array && value.length > 0
    ? { ...sibling, value: { length: value.length } }
    : sibling
}

/** The record without values. */
export function sizesOnly({ context, siblings }: StoredRecord): StoredRecord {
  return { context, siblings: siblings.map(sizeOnly) }
}

/** A large record with no more than the values at {@link siblingsFrom}; a small one as it is. */
export function excerpt(
  record: StoredRecord,
  from: Dot | undefined,
  bytesMax: number
): StoredRecord {
  return valueBytes(record) <= bytesMax
    ? record
    : withValues(sizesOnly(record), siblingsFrom(record, from, bytesMax))
}

/**
 * Merges two records and keeps the values of both. A plain merge may pick the copy of a sibling
 * that has only a size.
 */
export function mergeWithValues(a: StoredRecord, b: StoredRecord): StoredRecord {
  return withValues(withValues(mergeRecords(a, b), a.siblings), b.siblings)
}

/**
 * `record` after one sibling's value was lost locally. The values that it superseded must be able
 * to return, so the context shrinks to the other siblings.
 */
export function withoutEvent(record: StoredRecord, lost: Dot): StoredRecord {
  return siblingsAlone(record.siblings.filter(({ dot }) => compareDots(dot, lost) !== 0))
}
