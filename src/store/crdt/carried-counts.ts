/**
 * Transfers counts from an earlier counter to a new one, after a move or an undo
 * (`known-counts.ts`). They become ordinary counts under derived actors. Every device derives the
 * same actors, so a merge counts them once, also in a page of an earlier release. A derived actor
 * has the start time of the actor that it is derived from, so the two are retired together.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { utf8 } from '../support/text.ts'
import type { Dotted } from '../api/data-types.ts'
import { originOf } from './actors.ts'

/** The count that cancels this one, and that this one cancels. */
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
 * An actor is retired only if its start time is listed in `seen`. With 0 the value has seen none of
 * its edits, so it removes no element that this actor has added.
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
