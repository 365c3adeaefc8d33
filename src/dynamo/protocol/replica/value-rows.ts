/**
 * A copy that is too large for one row stores its large values in separate rows. So a write to a
 * key with many siblings writes only one value, and the cached copy holds only their sizes
 * ({@link StoredRecord}).
 *
 * A value row is written with the first copy that names it, never changed, and deleted with the
 * first copy that does not. If it is missing or damaged, the copy forgets that write and gets it
 * back from the other owners.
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
