/**
 * Makes and merges *partial* records. A record holds the concurrent values of a key, its
 * *siblings*. In a partial record, a sibling may have `{ length }` in place of the bytes of its
 * value.
 *
 * Merging and comparing records needs only their dots and contexts, so it also works on partial
 * records. Peers use those to keep large values out of messages, and out of a key's main storage
 * row. `record-values.ts` has what a reader of such a record needs.
 */
import { mergeRecords, type Sibling, type StoredRecord } from './record.ts'
import { withValues } from './record-values.ts'

/**
 * Returns the sibling with its value replaced by the value's size. An empty value is kept, because
 * there is nothing to save.
 */
export function sizeOnly(sibling: Sibling): Sibling {
  const { value } = sibling
  return value instanceof Uint8Array && value.length > 0
    ? { ...sibling, value: { length: value.length } }
    : sibling
}

/** Returns the record with the value of every sibling replaced by its size. */
export function sizesOnly({ context, siblings }: StoredRecord): StoredRecord {
  return { context, siblings: siblings.map(sizeOnly) }
}

/**
 * Merges two records, and keeps every value that either has for a surviving sibling. If Ada's reply
 * has a sibling's value and Ben's has only its size, a plain `mergeRecords` may pick Ben's.
 */
export function mergeWithValues(a: StoredRecord, b: StoredRecord): StoredRecord {
  return withValues(withValues(mergeRecords(a, b), a.siblings), b.siblings)
}

/** Bytes of the values in memory. */
export function bytesAtHand({ siblings }: StoredRecord): number {
  return siblings.reduce(
    (bytes, { value }) => bytes + (value instanceof Uint8Array ? value.length : 0),
    0
  )
}
