/**
 * A dot names one write event: the `counter`-th write of an actor (Preguiça et al. 2012).
 *
 * An actor is one replica's copy of one key (`identifiers.ts`), so no other replica can mint the
 * same dot. If Ada loses her copy, and with it her counter, her next copy is a new actor. So she
 * cannot mint a dot twice either. A dot says nothing about what its writer had seen: that is what a
 * causal context is for.
 */
import type { Actor } from '../identifiers.ts'

/** One write event. */
export interface Dot {
  readonly actor: Actor
  /** 1 for the actor's first write, at most `counterMax`. */
  readonly counter: number
}

/**
 * Orders dots by actor, then by counter; negative, zero or positive like a sort callback. The order
 * means nothing causally.
 */
export function compareDots(a: Dot, b: Dot): number {
  if (a.actor === b.actor) return a.counter - b.counter
  return a.actor < b.actor ? -1 : 1
}

/**
 * The text of a dot, for people and traces: `actor:counter`.
 *
 * @example console.log(formatDot(dot))
 */
export function formatDot(dot: Dot): string {
  return `${dot.actor}:${dot.counter}`
}

/** The dot of a text that {@link formatDot} made. */
export function parseDot(text: string): Dot {
  const [actor = '', counter] = text.split(':')
  return { actor: actor as Actor, counter: Number(counter) }
}

/**
 * A placeholder for a write that is known only by its request id. An actor consists of a replica id
 * of 16 digits and an epoch of 8. Here the replica id is all zeros, which no replica has, so this
 * is the dot of no real write.
 */
export const unknownDot: Dot = { actor: '1'.padStart(24, '0') as Actor, counter: 1 }
