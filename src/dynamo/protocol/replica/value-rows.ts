/**
 * The layout of large records on disk. A key's record, with all its concurrent values (*siblings*),
 * is normally one storage row. If it is too large for that, its large values get rows of their own,
 * the *value rows*, and the record keeps only their sizes ({@link StoredRecord}). So a write to a
 * key with many siblings writes only the new value, and the record takes little memory. A sibling
 * is *at hand* if its value is in the record itself.
 *
 * A value row is written in the batch that first makes the record refer to it, and deleted in the
 * batch that removes that reference. It never changes. If it is missing or damaged, the record
 * forgets that write, and gets it back from the other owners.
 */
import type { StoredRecord, WholeRecord } from '../../core/versions/record.ts'
import { isAtHand, toldWhole, withValues } from '../../core/versions/record-values.ts'
import { valueKey } from '../machine/storage-layout.ts'

/**
 * The storage keys of a record's value rows, in the order of its siblings. This is for code that
 * reads the storage directly, and then passes the values to {@link withStoredValues}.
 */
export function valueRowsOf(key: Uint8Array, record: StoredRecord): readonly Uint8Array[] {
  return record.siblings.flatMap(sibling => (isAtHand(sibling) ? [] : [valueKey(key, sibling.dot)]))
}

/**
 * Fills in the values that were read from {@link valueRowsOf}. If a value is missing, `toldWhole`
 * leaves its sibling out, and shrinks the record's context to the siblings that remain. So the
 * result does not claim to have seen the missing write.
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
