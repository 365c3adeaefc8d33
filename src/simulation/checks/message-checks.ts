/**
 * Checks that messages stay small, however large their records are. A large record travels in
 * *parts*, each with at most `partBytesMax` bytes of values, unless it has a single value.
 */
import { bytesAtHand, type StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'

/** What is wrong with a message that has more values of one record than a part may have. */
export function oversized(message: Message, partBytesMax: number): string | undefined {
  const most = Math.max(...recordsOf(message).map(bytesIn), 0)
  return most <= partBytesMax
    ? undefined
    : `${message.type} has ${most} bytes of a record, and a part has ${partBytesMax}`
}

function recordsOf(message: Message): readonly StoredRecord[] {
  if (message.type === 'handoff') return message.entries.map(({ record }) => record)
  return 'record' in message && message.record !== undefined ? [message.record] : []
}

/** A single value cannot be split, so a record with fewer than two values counts as empty. */
function bytesIn(record: StoredRecord): number {
  return record.siblings.filter(({ value }) => value instanceof Uint8Array).length < 2
    ? 0
    : bytesAtHand(record)
}
