/**
 * A copy that is too large for one row stores its large values in separate rows. So a write to a
 * key with many siblings writes only one value, and the cached copy holds only their sizes
 * ({@link StoredRecord}).
 *
 * A value row is written with the first copy that names it, never changed, and deleted with the
 * first copy that does not. If it is missing or damaged, the copy forgets that write and gets it
 * back from the other owners.
 */
import { formatDot } from '../../core/versions/dot.ts'
import { valueBytes, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isAtHand, isWhole, toldWhole, withValues } from '../../core/versions/record-values.ts'
import { sizeOnly } from '../../core/versions/record-excerpts.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { valueKey, type LocalRow } from '../machine/storage-layout.ts'

/** A value below this fraction of the row limit always stays in the row. */
const valuesOfRow = 1024

/** Splits `after` into the row to store and the changes of its value rows. */
export function withValueRows(
  key: Uint8Array,
  before: LocalRow | undefined,
  after: LocalRow | undefined,
  bytesMax: number
): { readonly row: LocalRow | undefined; readonly operations: readonly BatchOperation[] } {
  const isSmall =
    after === undefined || (valueBytes(after.record) <= bytesMax && isWhole(after.record))
  if (isSmall && (before === undefined || isWhole(before.record)))
    return { row: after, operations: [] }
  const operations: BatchOperation[] = []
  let bytes = 0
  const siblings = (after?.record.siblings ?? []).map(sibling => {
    const { dot, value } = sibling
    if (!(value instanceof Uint8Array) || value.length < bytesMax / valuesOfRow) return sibling
    bytes += value.length
    if (bytes <= bytesMax) return sibling
    operations.push({ type: 'put', key: valueKey(key, dot), value })
    return sizeOnly(sibling)
  })
  const named = new Set(
    siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [formatDot(sibling.dot)]))
  )
  for (const sibling of before?.record.siblings ?? [])
    if (!isAtHand(sibling) && !named.has(formatDot(sibling.dot)))
      operations.push({ type: 'delete', key: valueKey(key, sibling.dot) })
  return {
    row:
      after === undefined
        ? undefined
        : { ...after, record: { context: after.record.context, siblings } },
    operations
  }
}

/** Keys of a copy's value rows, in order. For code that reads the storage directly. */
export function valueRowsOf(key: Uint8Array, record: StoredRecord): readonly Uint8Array[] {
  return record.siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [valueKey(key, sibling.dot)]))
}

/**
 * Fills in the values that were read from {@link valueRowsOf}. A write whose value is missing is
 * left out.
 */
export function withStoredValues(
  record: StoredRecord,
  values: readonly (Uint8Array | undefined)[]
): WholeRecord {
  const elsewhere = record.siblings.filter(sibling => !isAtHand(sibling))
  const found = elsewhere.flatMap((sibling, index) => {
    const value = values[index]
    return value === undefined ? [] : [{ ...sibling, value }]
  })
  return toldWhole(withValues(record, found))
}
