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
