/**
 * A device hides an expired value by its own clock, but deletes it only once another peer's clock
 * agrees (`expiry.ts`). Say that Ada shares door codes with Ben, who never comes online again. Her
 * expired codes then stay on her disk. They must not show up in `keys()` or in her backups.
 */
import { withoutOverdue } from '../../../dynamo/core/versions/overdue.ts'
import { isDeleted, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { Run } from './run.ts'

/**
 * True at a device for a record whose values have all expired.
 *
 * A clock that is set too far ahead would leave valid values out of a backup, so two kinds of peer
 * hide nothing. One is a server, whose backups run unattended. The other is *frozen*: its group is
 * moving to a new link, and `moveGroup` exports its data and then deletes its storage, so a value
 * that the export left out would be lost.
 */
export function isHidden(
  { options, isFrozen, clock, protocol }: Run,
  record: StoredRecord
): boolean {
  if (options.durable || isFrozen || isDeleted(record)) return false
  return isDeleted(withoutOverdue(record, clock.wallMs() - protocol.clockLeadMs))
}
