/**
 * Decides which expired records a device leaves out of `keys()` and of its backups.
 *
 * A device deletes an expired value only once another peer's clock agrees that it has expired
 * (`expiry.ts`). Say that Ada shares door codes with Ben, who never comes online again. Her expired
 * codes then stay on her disk, but they must not show up. So her device hides them by its own
 * clock.
 */
import { withoutOverdue } from '../../../dynamo/core/versions/overdue.ts'
import { isDeleted, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { Run } from './run.ts'

/**
 * True if the record has values, all of them have expired, and this peer may hide them.
 *
 * If the peer's clock is set too far ahead, hiding leaves valid values out of a backup. Two kinds
 * of peer cannot take that risk, and never hide a record:
 *
 * A server does not, because its backups run unattended. Nor does a *frozen* device, whose group is
 * moving to a new link. `moveGroup` exports its data and then deletes its storage, so a value that
 * the export left out would be lost.
 */
export function isHidden(
  { options, isFrozen, clock, protocol }: Run,
  record: StoredRecord
): boolean {
  if (options.durable || isFrozen || isDeleted(record)) return false
  // `clockLeadMs` is how far this peer's clock is known to be ahead of the servers' clocks.
  return isDeleted(withoutOverdue(record, clock.wallMs() - protocol.clockLeadMs))
}
