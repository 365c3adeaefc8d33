/**
 * Transfers counts from an earlier CRDT counter to a new one, after a move or an undo
 * (`known-counts.ts`). A counter stores one *count* for each actor that has edited it
 * (`actors.ts`), and its value is their total. A count is the tuple `[actor, counter, time,
 * amount]`. In that tuple, `counter` is the sequence number of the actor's edit, and `amount` is
 * the actor's share of the total, as JSON.
 *
 * Transferred counts are stored under actor names that are derived from the original names. Every
 * device derives the same names. So if Ada and Ben both move the same counter, the merge has each
 * count once.
 *
 * An actor's name consists of its device, its start time and three random bytes. Old actors are
 * garbage-collected by device and start time (`retirement.ts`). A derived name differs only in the
 * random bytes, so it is collected together with the original name.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { utf8 } from '../support/text.ts'
import type { Dotted } from '../api/data-types.ts'
import { originOf } from './actors.ts'

/**
 * Returns the inverse of a count: the negated amount under a derived actor. The two add up to zero,
 * so storing the inverse takes the count out of the total, even if a merge brings the count itself
 * back. The inverse of the inverse is the original count.
 */
export function cancelling([actor, counter, time, amount]: Dotted): Dotted {
  return [derived(actor, 0xffffff), counter, time, JSON.stringify(-Number(amount) || 0)]
}

/**
 * Like {@link cancelling}, for a count that is exchanged for others of the same total. Ada exchanges
 * her 3 for a moved 3, while Ben removes her 3 and counts 3 anew. Under one name their two inverses
 * would merge into one, and leave 6. Under a name of its own, her exchange adds nothing to any total.
 */
export function exchanging([actor, ...rest]: Dotted): Dotted {
  return cancelling([derived(actor, 0x555555), ...rest])
}

/**
 * Renames the actors of the counts that move from the counter `from` to the counter `to`. An actor
 * has only one count in a counter. If Ada's actor also counted in `to`, that count and her moved
 * one would replace each other. Moving the counts back restores the original names.
 */
export function moved(counts: readonly Dotted[], from: string, to: string): readonly Dotted[] {
  const mask = crc32(utf8(from)) ^ crc32(utf8(to))
  return counts.map(([actor, ...rest]) => [derived(actor, mask), ...rest])
}

/**
 * Adds the actors of `counts` to the version vector `seen`. A device looks in `seen` for the actors
 * that it can garbage-collect. It goes by their start times, so one name for each start time is
 * enough.
 *
 * An added actor gets the sequence number 0. A higher one would claim that this value has seen the
 * actor's edits. If the actor had added an element to a set, a merge would find that edit seen and
 * the element missing, and would conclude that the element was removed.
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
 * Derives an actor's name from another, by XOR of `mask` with the three random bytes that end the
 * name (four characters of base64). Applying the same mask again gives the first name back.
 *
 * Some names have neither a start time nor those bytes, such as that of the actor which upgrades a
 * value to a new schema version. Such names first get the suffix `~AAAA`, which is three zero
 * bytes. The suffix is dropped whenever its bytes are zero again.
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
