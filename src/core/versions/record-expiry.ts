/** When the owners delete a record. A page does not need this before its engine has loaded. */
import { emptyRecord, maximalSiblings, type StoredRecord } from './record.ts'

/**
 * When all shown values have expired, if ever. Siblings expire together: readers merge them, and
 * would see an edit undone.
 */
export function recordExpiryMs(record: StoredRecord | undefined): number | undefined {
  let lastMs: number | undefined
  for (const { value, expiresAtMs } of maximalSiblings(record ?? emptyRecord)) {
    if (value === undefined) continue
    if (expiresAtMs === undefined) return undefined
    lastMs = Math.max(lastMs ?? 0, expiresAtMs)
  }
  return lastMs
}
