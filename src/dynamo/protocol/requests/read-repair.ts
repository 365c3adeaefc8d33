/**
 * Read repair (the Dynamo paper, section 5). A read collects a key's record from several peers and
 * merges the replies. Its coordinator then sends the merged record to each owner whose reply was
 * stale: if Ada replied with a new value and Ben with the one that it overwrote, Ben gets the new
 * one.
 *
 * Only owners are repaired. A *fallback*, which stands in for an unreachable owner, would only have
 * to hand the copy back. A repair is sent once, as a `handoff` message, and nobody waits for its
 * answer.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { repairBytesMax } from '../../core/limits.ts'
import { emptyRecord, type StoredRecord } from '../../core/versions/record.ts'
import { compareRecords } from '../../core/versions/order.ts'
import { missingParts } from '../../core/versions/record-parts.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import { Machine } from '../machine/io.ts'
import type { Routing } from '../partition/routing.ts'

type Replies = ReadonlyMap<PeerId, StoredRecord | undefined>

export class ReadRepair extends Machine<{
  readonly routing: Routing
  readonly partBytesMax: number
}> {
  send(key: Uint8Array, partition: number, merged: StoredRecord, replies: Replies): void {
    const { routing, partBytesMax } = this.dependencies
    // Only the present owners are repaired. If the ring has changed since a peer replied, and that
    // peer no longer owns the key, it would refuse the repair.
    const owners = routing.ring().owners(partition)
    for (const { target, records } of readRepairs(merged, replies, owners, partBytesMax)) {
      // A large record is sent in several parts. Those take the stream for bulk traffic, so that
      // they delay no requests.
      const lane = records.length === 1 ? 'request' : 'bulk'
      for (const record of records)
        this.io.send(
          target,
          { type: 'handoff', id: this.io.nextId(), entries: [{ key, record }], source: undefined },
          lane
        )
      this.io.report({ type: 'repair-sent', target, key })
    }
  }
}

/** The records to send to each owner whose reply was stale. */
function readRepairs(
  merged: StoredRecord,
  replies: Replies,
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
    // Large values are sent between peers a few at a time, so the coordinator may have only the
    // size of a value, and not its bytes. It leaves out the parts that need such a value, and
    // anti-entropy delivers them later.
    const ready = parts.filter(({ record, hasValues }) => !hasValues || isWhole(record))
    return { target, records: ready.map(({ record }) => record) }
  })
}
