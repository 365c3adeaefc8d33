/**
 * The capacity of a causal context: how many *actors*, which are the entries of its vector clock,
 * it can remember. Each actor has a *stamp*, a logical time that says when it was last active. A
 * full context forgets the actors with the lowest stamps. A *long* context has a far higher
 * capacity, and is marked as long by a reserved dot. Groups of browsers need that capacity, because
 * each page load that writes a key is a new actor (`long-contexts.ts`).
 *
 * Only the engine calls these functions. They have a file of their own so that a page need not load
 * them before its first draw.
 */
import { contextActorsMax, longContextActorsMax } from '../limits.ts'
import type { CausalContext } from './causal-context.ts'
import { isLong, markerDot } from './long-contexts.ts'
import { joinVectors, vectorOf } from './version-vector.ts'

const markerVector = vectorOf([[markerDot.actor, { counter: markerDot.counter, stamp: 0 }]])

/**
 * How many actors the context can remember. The actors that wrote the key's current siblings are
 * kept in addition to this number.
 */
export function actorsMaxOf(context: CausalContext): number {
  return isLong(context) ? longContextActorsMax : contextActorsMax
}

/**
 * Returns the received record, marked as long if its merge with the context `held` would otherwise
 * exceed the capacity, and so forget an actor.
 */
export function lengthened<Holder extends { readonly context: CausalContext }>(
  received: Holder,
  held: CausalContext
): Holder {
  const { vector, loose } = received.context
  if (isLong(held) || joinVectors(held.vector, vector).size <= contextActorsMax) return received
  return { ...received, context: { vector: joinVectors(vector, markerVector), loose } }
}

/**
 * True if the context is full of actors that are more recent than `stamp`. A merge would drop an
 * actor with that stamp, so the context cannot tell whether it has seen that actor's writes.
 */
export function isTooOldFor(context: CausalContext, stamp: number): boolean {
  const actorsMax = actorsMaxOf(context)
  if (context.vector.size < actorsMax) return false
  return [...context.vector.values()].filter(entry => entry.stamp > stamp).length >= actorsMax
}
