/**
 * Computes the next dot (`dot.ts`) from causal contexts, for programs that keep records of their
 * own. A peer does not use this, because it stores a write counter with each key.
 */
import { StoreError } from '../errors.ts'
import type { Actor } from '../identifiers.ts'
import { counterMax } from '../limits.ts'
import { counterOf, type CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'

/**
 * The next event of `actor`: past all that any of the contexts covers of it.
 *
 * @throws `ERR_CONTEXT_TOO_LARGE` when the actor has no counter left, which only a forged context
 * brings about
 * @deprecated Count the writes of each actor yourself. A record with more than 65 actors forgets
 * some, and their dots would be given twice.
 */
export function nextDot(actor: Actor, ...contexts: readonly CausalContext[]): Dot {
  let counter = 0
  for (const context of contexts) {
    counter = Math.max(counter, counterOf(context, actor))
    for (const dot of context.loose)
      if (dot.actor === actor) counter = Math.max(counter, dot.counter)
  }
  if (counter >= counterMax)
    throw new StoreError(
      'ERR_CONTEXT_TOO_LARGE',
      `A counter of this context has reached ${counterMax}, so no further write can be numbered.`
    )
  return { actor, counter: counter + 1 }
}
