/**
 * Transfers counts from an earlier CRDT counter to a new one, after a move or an undo
 * (`known-counts.ts`). A counter stores one *count* for each actor that has edited it
 * (`actors.ts`), and its value is their total.
 *
 * Transferred counts are stored under actor ids that are derived from the original ids. Every
 * device derives the same ids. So if two devices move the same counter, the merge has each count
 * once. A derived actor keeps the start time of its source,
 * so the two are garbage-collected together (`retirement.ts`).
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { utf8 } from '../support/text.ts'
import type { Dotted } from '../api/data-types.ts'
import { originOf } from './actors.ts'

/**
 * Returns the inverse of a count: the negated amount under a derived actor. The inverse of that is
 * the count again.
 */
export function cancelling([actor, counter, time, amount]: Dotted): Dotted {
  return [derived(actor, 0xffffff), counter, time, JSON.stringify(-Number(amount) || 0)]
}

/**
 * Re-keys the counts of one counter for another counter. The original actors may also count in the
 * target, and would overwrite the moved counts. Moving them back restores the original actors.
 */
export function moved(counts: readonly Dotted[], from: string, to: string): readonly Dotted[] {
  const mask = crc32(utf8(from)) ^ crc32(utf8(to))
  return counts.map(([actor, ...rest]) => [derived(actor, mask), ...rest])
}

/**
 * Adds the actors of `counts` to the version vector `seen`, because only a listed start time can be
 * retired. They get the counter 0, which covers no edit, and so removes no element that such an
 * actor has added.
 */
export function withActorsListed(
  seen: ReadonlyMap<string, number>,
  counts: readonly Dotted[]
): ReadonlyMap<string, number> {
  const listed = new Map(seen)
  const starts = new Set([...seen.keys()].map(startOf))
  for (const [actor] of counts) {
    if (originOf(actor) === undefined || starts.has(startOf(actor))) continue
    starts.add(startOf(actor))
    listed.set(actor, 0)
  }
  return listed
}

/**
 * Flips bits in the three random bytes that end an actor's name, so the same mask gives the name
 * back. A name without a start time has such bytes only behind a `~`.
 */
function derived(actor: string, mask: number): string {
  const zeros = '~AAAA'
  const name = originOf(actor) !== undefined || /~[\w-]{4}$/.test(actor) ? actor : actor + zeros
  const bytes = fromBase64Url(name.slice(-4)) as Uint8Array
  const flipped = startOf(name) + toBase64Url(bytes.map((byte, at) => byte ^ (mask >> (8 * at))))
  return flipped.endsWith(zeros) ? flipped.slice(0, -zeros.length) : flipped
}

function startOf(actor: string): string {
  return actor.slice(0, -4)
}
