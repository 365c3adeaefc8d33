/**
 * The creation marker, or *beginning*, of a value that expires. It tells a renewed value from a new
 * value under the same key.
 *
 * Say that a cart expires at noon, and Ben adds milk to it offline. If Ada renews that cart, his
 * milk must stay. If she begins a new cart after noon, his milk must expire with the old one
 * (`overdue.ts`). So a writer who changes a value passes its marker on, and a writer who finds no
 * value makes a new marker.
 *
 * The marker is a creation time that is disguised as a request id. A stored record has no field for
 * it, but each sibling lists the request ids of the writes that it has superseded, and every
 * peer stores and forwards that list. So the marker is a fake entry of the list:
 *
 * | part of the "request id" | holds |
 * | --- | --- |
 * | `beginningPrefix` | nothing: it tells a marker from a real request id |
 * | 5 hexadecimal digits | the generation: how many earlier values of the key have ended |
 * | 11 hexadecimal digits | the creation time, in milliseconds since 1970 |
 *
 * When that list grows too long, the entries at its end are cut off. So each writer moves the
 * marker to the front of the list again. A key that never had an expiry has no marker.
 */
import type { Actor, RequestId } from '../identifiers.ts'
import { seenWritesMax } from '../limits.ts'
import type { Dot } from './dot.ts'
import { beginningOf, beginningPrefix, isBeginning, type Beginning } from './overdue.ts'
import { maximalSiblings, seenOf, type Seen, type StoredRecord } from './record.ts'

/**
 * A placeholder for an entry of a sibling's superseded writes that has no real dot. A creation
 * marker is such an entry. So is a write that a client claims to supersede, and that the owner
 * cannot confirm (`client-dots.ts`).
 *
 * No context covers this dot. An actor is a replica's id (16 hexadecimal digits) and a number (8
 * digits), and this actor has the id 0, which no replica has. Its number, 2, only tells it from the
 * other reserved dots, such as `unknownDot`.
 *
 * A collection's change feed saves space by leaving out superseded writes that the record's context
 * covers anyway. It always sends the entries with this dot, so the marker reaches the devices.
 */
export const unconfirmedDot: Dot = { actor: '2'.padStart(24, '0') as Actor, counter: 1 }

/**
 * The context for a caller who may write next, with its creation marker. `shown` is a record
 * without expired values, and `wallMs` the time by the servers' clocks.
 */
export function seenByWriter(shown: StoredRecord, wallMs: number, earlier?: Seen): Seen {
  const seen = seenOf(shown, earlier)
  const { siblings } = shown
  const usesExpiry = siblings.some(
    ({ superseded, expiresAtMs }) => expiresAtMs !== undefined || superseded.some(isBeginning)
  )
  if (!usesExpiry) return seen
  // A merged value continues all its siblings, so it is as old as the oldest.
  const [oldest] = maximalSiblings(shown)
    .filter(({ value }) => value !== undefined)
    .map(sibling => encodeMarker(beginningOf(sibling), sibling.expiresAtMs))
    .toSorted()
  if (oldest !== undefined) return withMarker(seen, oldest)
  // Whatever the clocks say, a new value is created after its predecessor has expired.
  const createdMs = Math.max(wallMs, ...siblings.map(({ expiresAtMs = 0 }) => expiresAtMs))
  const lastGeneration = Math.max(...siblings.map(sibling => beginningOf(sibling).generation))
  return withMarker(seen, encodeMarker({ generation: lastGeneration + 1, createdMs }))
}

/**
 * Encodes a marker as a request id. A creation time that is not earlier than `expiresAtMs` is
 * lowered to one millisecond before it. The generation wraps around after five hexadecimal digits.
 */
export function encodeMarker(
  { generation, createdMs }: Beginning,
  expiresAtMs: number = Infinity
): string {
  const digits = (number: number, count: number): string =>
    Math.floor(number).toString(16).padStart(count, '0').slice(-count)
  return beginningPrefix + digits(generation, 5) + digits(Math.min(createdMs, expiresAtMs - 1), 11)
}

export function withMarker({ context, writes }: Seen, marker: string): Seen {
  const beginning = { request: marker as RequestId, dot: unconfirmedDot }
  return {
    context,
    writes: [beginning, ...writes.filter(write => !isBeginning(write))].slice(0, seenWritesMax)
  }
}
