/** When the owners delete a record (`store/engine/driver/expiry.ts`). */
import { afterCuts } from './expiry-origins.ts'
import { emptyRecord, maximalSiblings, type StoredRecord } from './record.ts'

/**
 * The time at which the record expires, which is the latest expiry of its shown values. It is
 * `undefined` if one of them never expires. Siblings expire together because readers merge them,
 * and would see an edit undone if one sibling went before the others.
 */
export function recordExpiryMs(record: StoredRecord = emptyRecord): number | undefined {
  const { siblings } = record
  let lastMs: number | undefined
  for (const sibling of maximalSiblings(record)) {
    if (sibling.value === undefined) continue
    const { expiresAtMs } = siblings.length > 1 ? afterCuts(sibling, siblings) : sibling
    if (expiresAtMs === undefined) return undefined
    lastMs = Math.max(lastMs ?? 0, expiresAtMs)
  }
  return lastMs
}
