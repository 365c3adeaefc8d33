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
import type { RequestId } from '../identifiers.ts'
import { seenWritesMax } from '../limits.ts'
import { unconfirmedDot } from './dot.ts'
import { withOrigins } from './expiry-origins.ts'
import { beginningOf, beginningPrefix, isBeginning, type Beginning } from './overdue.ts'
import { maximalSiblings, seenOf, type Seen, type StoredRecord } from './record.ts'

/**
 * The context for a caller who may write next, with its creation marker and the origins of its
 * expiry (`expiry-origins.ts`). `shown` is a record without expired values, and `wallMs` the time
 * by the servers' clocks.
 */
export function seenByWriter(shown: StoredRecord, wallMs: number, earlier?: Seen): Seen {
  return withOrigins(withBeginning(seenOf(shown, earlier), shown, wallMs), maximalSiblings(shown))
}

function withBeginning(seen: Seen, shown: StoredRecord, wallMs: number): Seen {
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
