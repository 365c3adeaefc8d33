/**
 * Says how many actors a causal context has room for, and makes it long when it needs more
 * (`long-contexts.ts`). Only the engine asks that, so a page's first script does not have this file.
 */
import { contextActorsMax, longContextActorsMax } from '../limits.ts'
import type { CausalContext } from './causal-context.ts'
import { isLong, markerDot } from './long-contexts.ts'
import { joinVectors, vectorOf } from './version-vector.ts'

const markerVector = vectorOf([[markerDot.actor, { counter: markerDot.counter, stamp: 0 }]])

/** How many actors the context remembers, besides those of current siblings. */
export function actorsMaxOf(context: CausalContext): number {
  return isLong(context) ? longContextActorsMax : contextActorsMax
}

/** Marks a received record as long, if a merge with the `held` context would forget an actor. */
export function lengthened<Holder extends { readonly context: CausalContext }>(
  received: Holder,
  held: CausalContext
): Holder {
  const { vector, loose } = received.context
  if (isLong(held) || joinVectors(held.vector, vector).size <= contextActorsMax) return received
  return { ...received, context: { vector: joinVectors(vector, markerVector), loose } }
}

/**
 * True if a merge would drop an actor of this stamp from the context. Then the context no longer
 * tells whether it has seen that actor's events.
 */
export function isTooOldFor(context: CausalContext, stamp: number): boolean {
  const actorsMax = actorsMaxOf(context)
  if (context.vector.size < actorsMax) return false
  return [...context.vector.values()].filter(entry => entry.stamp > stamp).length >= actorsMax
}
