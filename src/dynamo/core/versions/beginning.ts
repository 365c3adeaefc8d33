/**
 * Tells a renewed value from a new one. Both may outlast a concurrent value, but only the renewed
 * one keeps it alive (`overdue.ts`).
 *
 * So whoever changes a value that expires passes on its {@link Beginning}, and whoever finds no
 * value makes a new one. It travels as a name among the superseded writes, which peers of every
 * release store and pass on. Those lists are cut short, so each writer puts the name first again.
 * Keys that never had an expiry have no such name.
 */
import type { Actor, RequestId } from '../identifiers.ts'
import { seenWritesMax } from '../limits.ts'
import type { Dot } from './dot.ts'
import { beginningOf, beginningPrefix, isBeginning, type Beginning } from './overdue.ts'
import {
  maximalSiblings,
  seenOf,
  type Seen,
  type StoredRecord,
  type SupersededWrite
} from './record.ts'

/**
 * The dot of a name that no context covers. A feed leaves out all other names of a lone sibling. No
 * replica has the id 0.
 */
export const unconfirmedDot: Dot = { actor: '2'.padStart(24, '0') as Actor, counter: 1 }

/**
 * What a caller has seen who may write next. `shown` is a record without overdue values, and
 * `wallMs` the time by the servers' clocks.
 */
export function seenByWriter(shown: StoredRecord, wallMs: number, earlier?: Seen): Seen {
  const seen = seenOf(shown, earlier)
  const { siblings } = shown
  if (
    !siblings.some(
      ({ superseded, expiresAtMs }) => expiresAtMs !== undefined || superseded.some(isBeginning)
    )
  )
    return seen
  // A merged value goes on with all its parts, so it is as old as the oldest.
  const [oldest] = maximalSiblings(shown)
    .filter(({ value }) => value !== undefined)
    .map(sibling => nameOf(beginningOf(sibling), sibling.expiresAtMs))
    .toSorted()
  if (oldest !== undefined) return named(seen, oldest)
  // Whatever the clocks say, a new value is begun after the time of the one that has expired.
  const begunMs = Math.max(wallMs, ...siblings.map(({ expiresAtMs = 0 }) => expiresAtMs))
  return named(
    seen,
    nameOf([Math.max(...siblings.map(sibling => beginningOf(sibling)[0])) + 1, begunMs])
  )
}

/**
 * Completes the context of a put. One that gives a key its first expiry has read no beginning, and
 * makes it. A page that is still starting cannot make one: where it shows no value, its context
 * names the old beginning and no write (`store/peer/tabs/early-reads.ts`).
 */
export function seenByPut(seen: Seen, wallMs: number, expiresAtMs: number): Seen {
  if (seen.writes.some(isBeginning))
    return seen.writes.every(isBeginning) ? afterEnd(seen, wallMs) : seen
  return expiresAtMs > 0 ? named(seen, nameOf([0, wallMs], expiresAtMs)) : seen
}

/**
 * The context of somebody who knows that the value is gone, so that a put with it begins a new one.
 */
export function afterEnd(seen: Seen, wallMs: number): Seen {
  if (!seen.writes.some(isBeginning)) return seen
  const [generation] = beginningOf({ superseded: seen.writes, wallTime: 0 })
  return named(seen, nameOf([generation + 1, wallMs]))
}

/**
 * Moves the writer's own beginning to the front of a list that is about to be cut short, and drops
 * those of earlier writers.
 */
export function beginningFirst(writes: readonly SupersededWrite[]): readonly SupersededWrite[] {
  const own = writes.find(isBeginning)
  return own === undefined ? writes : [own, ...writes.filter(write => !isBeginning(write))]
}

/**
 * Whatever the clocks say, a value was begun before its own time. The generation starts again when
 * its five digits are used up.
 */
function nameOf([generation, wallMs]: Beginning, expiresAtMs = Infinity): string {
  const digits = (number: number, count: number): string =>
    Math.floor(number).toString(16).padStart(count, '0').slice(-count)
  return beginningPrefix + digits(generation, 5) + digits(Math.min(wallMs, expiresAtMs - 1), 11)
}

function named({ context, writes }: Seen, name: string): Seen {
  const beginning = { request: name as RequestId, dot: unconfirmedDot }
  return {
    context,
    writes: [beginning, ...writes.filter(write => !isBeginning(write))].slice(0, seenWritesMax)
  }
}
