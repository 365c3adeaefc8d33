/**
 * Tells a renewed value from a new one. Both may be written after the time of a concurrent value, but only the renewed one keeps it alive
 * (`overdue.ts`).
 *
 * So whoever changes a value that expires passes on when that value was begun, and whoever finds no value puts the present time there. The
 * time travels as a name among the superseded writes, which peers of every release store and pass on. Those lists are cut short, so each
 * writer puts the name first again. Keys that never had an expiry have no such name.
 *
 * A page does not need this before its engine has loaded.
 */
import type { Actor, RequestId } from '../identifiers.ts'
import { seenWritesMax } from '../limits.ts'
import type { Dot } from './dot.ts'
import { beginningPrefix, begunMs } from './overdue.ts'
import { maximalSiblings, seenOf, type Seen, type StoredRecord, type SupersededWrite } from './record.ts'

/** The dot of a name that no context covers. A feed leaves out all other names of a lone sibling. No replica has the id 0. */
export const unconfirmedDot: Dot = { actor: '2'.padStart(24, '0') as Actor, counter: 1 }

/** True for a name that stands for a beginning, and not for a write. */
export function isBeginning({ request }: SupersededWrite): boolean {
  return request.startsWith(beginningPrefix)
}

/** What a caller has seen who may write next. `shown` is a record without overdue values, and `wallMs` the time by the servers' clocks. */
export function seenByWriter(shown: StoredRecord, wallMs: number): Seen {
  const seen = seenOf(shown)
  const values = maximalSiblings(shown).filter(({ value }) => value !== undefined)
  const isNamed = shown.siblings.some(({ superseded }) => superseded.some(isBeginning))
  if (!isNamed && values.every(({ expiresAtMs }) => expiresAtMs === undefined)) return seen
  // Whatever the clocks say, a value was begun before its own time, and a new one after the time of the one that has expired.
  const times =
    values.length > 0
      ? values.map(sibling => Math.min(begunMs(sibling), (sibling.expiresAtMs ?? Infinity) - 1))
      : [wallMs, ...shown.siblings.map(({ expiresAtMs = 0 }) => expiresAtMs)]
  const digits = Math.floor(Math.max(0, ...times)).toString(16)
  const beginning = { request: (beginningPrefix + digits.padStart(16, '0')) as RequestId, dot: unconfirmedDot }
  return { context: seen.context, writes: [beginning, ...seen.writes.filter(write => !isBeginning(write))].slice(0, seenWritesMax) }
}

/** Moves the latest beginning to the front of a list that is about to be cut short, and drops the earlier ones. */
export function beginningFirst(writes: readonly SupersededWrite[]): readonly SupersededWrite[] {
  if (!writes.some(isBeginning)) return writes
  const latest = writes.filter(isBeginning).reduce((one, other) => (other.request > one.request ? other : one))
  return [latest, ...writes.filter(write => !isBeginning(write))]
}
