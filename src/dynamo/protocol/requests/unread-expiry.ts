/**
 * Refuses a client's put over an expiring value that the client had not read. Ada stores a door
 * code until Sunday, while Ben, who is offline, puts a booking under the same id and names no
 * expiry. Online, his put would have failed at once. Stored, it would make the entry permanent. So
 * it is refused now, and his device keeps it in `peer.refused()`.
 */
import { beginningOf, withoutOverdue } from '../../core/versions/overdue.ts'
import { isUnreadPut } from '../../core/versions/put-expiry.ts'
import {
  maximalSiblings,
  mergeRecords,
  type Seen,
  type StoredRecord
} from '../../core/versions/record.ts'
import { recordExpiryMs } from '../../core/versions/record-expiry.ts'
import type { Verdict } from '../../core/write-check.ts'

export const unreadExpiryVerdict: Verdict = {
  status: 'rejected',
  reason: 'Somebody else has stored this entry, and it expires. A put over it must name expiresAt.'
}

/** True if the put in `delta` must be refused. `seen` is its context, as its client has sent it. */
export function meetsUnreadExpiry(
  before: StoredRecord,
  delta: StoredRecord,
  seen: Seen,
  wallMs: number
): boolean {
  const [written] = delta.siblings
  if (written?.value === undefined || !isUnreadPut(seen)) return false
  const after = withoutOverdue(mergeRecords(before, delta), wallMs)
  // If Ben has seen a value end, a late edit of that value is no reason to refuse his new one.
  const { generation } = beginningOf(written)
  const siblings = maximalSiblings(after).filter(
    other => other.request !== written.request && beginningOf(other).generation >= generation
  )
  return (recordExpiryMs({ context: after.context, siblings }) ?? 0) > wallMs
}
