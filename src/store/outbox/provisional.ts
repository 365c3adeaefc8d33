/**
 * The dots of writes that no owner has yet. Only a coordinator mints real dots, but the local view shows such a write as a sibling, and a
 * sibling needs one.
 *
 * A provisional dot follows from the write's request id, and belongs to the replica 0, which no peer is. It travels in the contexts that
 * callers get. When one of them comes back, the outbox takes these dots out, and names the writes by their request ids instead.
 */
import { fromHex } from '../../core/bytes.ts'
import { crc32 } from '../../core/crc32.ts'
import { actorOf, type Actor, type ReplicaId, type RequestId } from '../../core/identifiers.ts'
import { counterOf, withDots, type CausalContext } from '../../core/versions/causal-context.ts'
import { compareDots, type Dot } from '../../core/versions/dot.ts'
import type { Seen } from '../../core/versions/record.ts'

const nobody = '0'.repeat(16) as ReplicaId

/** What owners get for a write that is known only by its request id. They use the same dot for what they cannot confirm of a client. */
export const unknownDot: Dot = { actor: actorOf(nobody, 1), counter: 1 }

export function provisionalDot(request: RequestId): Dot {
  return { actor: actorOf(nobody, crc32(fromHex(request) ?? new Uint8Array(0))), counter: 1 }
}

export function isProvisional({ actor }: { readonly actor: Actor }): boolean {
  return actor.startsWith(nobody)
}

/** What a caller has seen, less all provisional dots. It is `seen` itself if there are none. */
export function withoutProvisional(seen: Seen): Seen {
  const { context, writes } = seen
  // Actors are in ascending order, so provisional ones come first.
  const first = context.vector.keys().next().value
  if ((first === undefined || !isProvisional({ actor: first })) && !writes.some(({ dot }) => isProvisional(dot))) return seen
  const vector = new Map([...context.vector].filter(([actor]) => !isProvisional({ actor })))
  const loose = context.loose.filter(dot => !isProvisional(dot))
  return { context: { vector, loose }, writes: writes.filter(({ dot }) => !isProvisional(dot)) }
}

/** The context of somebody who has seen all of `context` but these events. */
export function withoutDots(context: CausalContext, dots: readonly Dot[]): CausalContext {
  const vector = new Map(context.vector)
  const loose = [...context.loose]
  for (const { actor, counter } of dots) {
    const entry = vector.get(actor)
    if (entry === undefined || counterOf({ vector, loose }, actor) < counter) continue
    for (let later = counter + 1; later <= entry.counter; later++) loose.push({ actor, counter: later })
    vector.set(actor, { ...entry, counter: counter - 1 })
  }
  const kept = loose.filter(dot => !dots.some(other => compareDots(dot, other) === 0))
  for (const [actor, { counter }] of vector) if (counter === 0 && !kept.some(dot => dot.actor === actor)) vector.delete(actor)
  return withDots({ vector, loose: [] }, kept, 0)
}
