/**
 * Reads the value rows of a large copy (`value-rows.ts`) straight from a storage. A page loads this
 * file before the engine.
 */
import type { StoredRecord, WholeRecord } from '../../core/versions/record.ts'
import { isAtHand, toldWhole, withValues } from '../../core/versions/record-values.ts'
import { valueKey } from '../machine/storage-layout.ts'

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
