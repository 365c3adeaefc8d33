/**
 * Read repair (the paper, section 5). Only owners are repaired: a fallback would have to hand the
 * copy back.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { repairBytesMax } from '../../core/limits.ts'
import { emptyRecord, type StoredRecord } from '../../core/versions/record.ts'
import { compareRecords } from '../../core/versions/order.ts'
import { missingParts } from '../../core/versions/record-parts.ts'
import { isWhole } from '../../core/versions/record-values.ts'

/** The records to send to each owner whose reply was stale. */
export function readRepairs(
  merged: StoredRecord,
  replies: ReadonlyMap<PeerId, StoredRecord | undefined>,
  owners: readonly PeerId[],
  partBytesMax: number
): readonly { readonly target: PeerId; readonly records: readonly StoredRecord[] }[] {
  if (merged === emptyRecord) return []
  const stale = owners.filter(
    owner =>
      replies.has(owner) && compareRecords(replies.get(owner) ?? emptyRecord, merged) !== 'equal'
  )
  return stale.map(target => {
    const known = replies.get(target) ?? emptyRecord
    const parts = missingParts(merged, known, partBytesMax, repairBytesMax)
    // Anti-entropy brings what is left of a large record.
    const ready = parts.filter(({ record, hasValues }) => !hasValues || isWhole(record))
    return { target, records: ready.map(({ record }) => record) }
  })
}
