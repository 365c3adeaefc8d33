/** Takes events out of a context: provisional ones (`provisional.ts`), or any that are named. */
import { isBeginning } from '../../core/versions/overdue.ts'
import { counterOf, withDots, type CausalContext } from '../../core/versions/causal-context.ts'
import { compareDots, type Dot } from '../../core/versions/dot.ts'
import type { Seen, SupersededWrite } from '../../core/versions/record.ts'
import { isProvisional } from './nobody.ts'

/** What a caller has seen, less all provisional dots. It is `seen` itself if there are none. */
export function withoutProvisional(seen: Seen): Seen {
  const { context, writes } = seen
  // Actors are in ascending order, so provisional ones come first.
  const first = context.vector.keys().next().value
  if ((first === undefined || !isProvisional({ actor: first })) && !writes.some(isUndotted))
    return seen
  const vector = new Map([...context.vector].filter(([actor]) => !isProvisional({ actor })))
  const loose = context.loose.filter(dot => !isProvisional(dot))
  return { context: { vector, loose }, writes: writes.filter(write => !isUndotted(write)) }
}

/** True for the name of a write that had no real dot when it was seen. */
export function isUndotted(write: SupersededWrite): boolean {
  return isProvisional(write.dot) && !isBeginning(write)
}

/** The context of somebody who has seen all of `context` but these events. */
export function withoutDots(context: CausalContext, dots: readonly Dot[]): CausalContext {
  const vector = new Map(context.vector)
  const loose = [...context.loose]
  for (const { actor, counter } of dots) {
    const entry = vector.get(actor)
    if (entry === undefined || counterOf({ vector, loose }, actor) < counter) continue
    for (let later = counter + 1; later <= entry.counter; later++)
      loose.push({ actor, counter: later })
    vector.set(actor, { ...entry, counter: counter - 1 })
  }
  const kept = loose.filter(dot => !dots.some(other => compareDots(dot, other) === 0))
  for (const [actor, { counter }] of vector)
    if (counter === 0 && !kept.some(dot => dot.actor === actor)) vector.delete(actor)
  return withDots({ vector, loose: [] }, kept, 0)
}
