/**
 * Checks that messages stay small, however large their records are. A large record travels in
 * *parts*. The values in one part may have at most `partBytesMax` bytes together. Only a part with
 * a single value may be larger.
 */
import type { StoredRecord } from '../../dynamo/core/versions/record.ts'
import { bytesAtHand } from '../../dynamo/core/versions/record-excerpts.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import { copiesIn } from '../../dynamo/protocol/wire/pages.ts'

/** Describes the violation if the message carries too large a part, or returns `undefined`. */
export function oversized(message: Message, partBytesMax: number): string | undefined {
  const most = Math.max(...recordsOf(message).map(bytesIn), 0)
  return most <= partBytesMax
    ? undefined
    : `${message.type} has ${most} bytes of a record, and a part has ${partBytesMax}`
}

function recordsOf(message: Message): readonly StoredRecord[] {
  if (message.type === 'handoff') return message.entries.map(({ record }) => record)
  if (message.type === 'replicate') return copiesIn(message).map(({ record }) => record)
  return 'record' in message && message.record !== undefined ? [message.record] : []
}

/** A single value cannot be split, so a record with fewer than two values counts as empty. */
function bytesIn(record: StoredRecord): number {
  return record.siblings.filter(({ value }) => value instanceof Uint8Array).length < 2
    ? 0
    : bytesAtHand(record)
}
