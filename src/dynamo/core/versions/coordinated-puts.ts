/**
 * The checks that the coordinator of a put makes on causal contexts (vector clocks), called by
 * `dynamo/protocol/replica/replica-operation.ts`. `puts.ts` has the operations that the peer which
 * issues a put needs as well.
 *
 * The coordinator gives each write a *dot*: its own actor id and that actor's next counter
 * (`dot.ts`). Contexts come from other peers, and may be forged. So it makes sure that no context
 * claims the new dot already, and that no context has an impossibly high *stamp*, which is the
 * logical time of an actor's last activity.
 */
import { counterOf, covers, highestStamp, withDots, type CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'

/**
 * Returns true if `dot` can be its actor's next write. `held` is the context of the coordinator's
 * copy of the key, and `seen` is the context that the writer sent.
 *
 * Say that Ada has coordinated two writes of the key, so her next dot is Ada:3. Her copy must say
 * Ada:2 exactly, and the writer must not claim to have seen Ada:3. If a forged context says Ada:9,
 * a replica that has it would drop her new write as already overwritten. The result is also false
 * if her copy's context has forgotten Ada:2, because it was truncated. In either case she must
 * write under another actor id.
 */
export function mayFollow(dot: Dot, held: CausalContext, seen: CausalContext): boolean {
  return counterOf(held, dot.actor) === dot.counter - 1 && !covers(seen, dot)
}

/**
 * Resets each stamp above `ceiling` to 1, because such a stamp is forged. A context that grows too
 * large forgets the actors with the lowest stamps. An actor with a forged stamp would otherwise
 * stay for ever, and honest ones would be forgotten in its place.
 */
export function withStampsUpTo<Holder extends { readonly context: CausalContext }>(
  holder: Holder,
  ceiling: number
): Holder {
  const { context } = holder
  if (highestStamp(context) <= ceiling) return holder
  const vector = new Map(
    [...context.vector].map(([actor, entry]) => [
      actor,
      entry.stamp > ceiling ? { ...entry, stamp: 1 } : entry
    ])
  )
  return { ...holder, context: { vector, loose: context.loose } }
}

/** Returns `context` with one more write, `dot`, added to it. */
export function withDot(context: CausalContext, dot: Dot, stamp?: number): CausalContext {
  return withDots(context, [dot], stamp)
}
