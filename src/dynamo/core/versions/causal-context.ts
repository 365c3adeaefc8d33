/**
 * A causal context: the set of write events that someone has seen, kept small.
 *
 * Nearly always it is a version vector. A caller who wrote without having read everything has seen
 * one event without the events before it; such events are *loose dots*. They are folded into the
 * vector as soon as the gap closes, so a set has exactly one form.
 *
 * A context does not say which value an event carried; that is what a record is for (`record.ts`).
 *
 * **What is forgotten.** A key may be written by any number of actors, so a context keeps only the
 * most recently active ({@link truncated}; the paper truncates by wall time, section 4.4). The
 * event of a current sibling is never forgotten. Forgetting another event turns "seen" into "not
 * seen". That loses no write, but a replica that still holds the superseded value may bring it back
 * as a sibling. A context may also have forgotten a replica's own last write. So a replica never
 * takes its next counter from a context, or it could give two writes the same dot.
 *
 * An event is named by a *dot*: its actor and a counter (`dot.ts`). An actor's *stamp* is the
 * logical time of its last activity, and decides only which actors are forgotten first.
 */
import { compareDots, type Dot } from './dot.ts'
import type { Actor } from '../identifiers.ts'
import { contextActorsMax, contextDotsMax, counterMax } from '../limits.ts'
import type { VectorEntry, VersionVector } from './version-vector.ts'
import { emptyVector, joinVectors, vectorOf } from './version-vector.ts'

/** A set of write events in its canonical form. */
export interface CausalContext {
  /**
   * Every actor's events from 1 up to a counter, in ascending order of actors. The actor of a loose
   * dot always has an entry here, with the counter 0 if its first event is missing.
   */
  readonly vector: VersionVector
  /**
   * Events after a gap, in ascending order: each is at least two past its actor's entry in
   * `vector`.
   */
  readonly loose: readonly Dot[]
}

const NO_DOTS: readonly Dot[] = []
const NOTHING: VectorEntry = { counter: 0, stamp: 0 }

/** The context of someone who has seen nothing. */
export const emptyContext: CausalContext = { vector: emptyVector, loose: NO_DOTS }

/** How many events of an actor are in the context, counted from its first and without a gap. */
export function counterOf(context: CausalContext, actor: Actor): number {
  return context.vector.get(actor)?.counter ?? 0
}

/**
 * The stamp of an actor: the higher, the more recently it was active. 0 for one that the context
 * does not know.
 */
export function stampOf(context: CausalContext, actor: Actor): number {
  return context.vector.get(actor)?.stamp ?? 0
}

/**
 * True if the context includes the write that `dot` names.
 *
 * @example const hasSeen = covers(clock, dot)
 */
export function covers(context: CausalContext, dot: Dot): boolean {
  return (
    counterOf(context, dot.actor) >= dot.counter ||
    (context.loose.length > 0 && hasDot(context.loose, dot))
  )
}

/** True when both are the same: the same events, and the same stamps. */
export function equalContexts(a: CausalContext, b: CausalContext): boolean {
  if (a === b) return true
  if (a.vector.size !== b.vector.size || a.loose.length !== b.loose.length) return false
  if (!a.loose.every((dot, index) => compareDots(dot, b.loose[index] as Dot) === 0)) return false
  for (const [actor, { counter, stamp }] of a.vector) {
    const other = b.vector.get(actor)
    if (other?.counter !== counter || other.stamp !== stamp) return false
  }
  return true
}

/** The union of two contexts. Returns `a` or `b` itself if it equals the union. */
export function joinContexts(a: CausalContext, b: CausalContext): CausalContext {
  const vector = joinVectors(a.vector, b.vector)
  const hasLoose = a.loose.length > 0 || b.loose.length > 0
  const joined = hasLoose
    ? normalised(vector, [...a.loose, ...b.loose].sort(compareDots))
    : { vector, loose: NO_DOTS }
  if (equalContexts(joined, a)) return a
  return equalContexts(joined, b) ? b : joined
}

/**
 * The stamp for a write that follows these contexts. It saturates at the end of the range, which
 * only a forged stamp can reach.
 */
export function nextStamp(...contexts: readonly CausalContext[]): number {
  let highest = 0
  for (const context of contexts) highest = Math.max(highest, highestStamp(context))
  return Math.min(highest + 1, counterMax)
}

export function highestStamp({ vector }: CausalContext): number {
  let highest = 0
  for (const { stamp } of vector.values()) highest = Math.max(highest, stamp)
  return highest
}

/**
 * Returns `context` with these dots added, in any order. Their actors get the `stamp`, a logical time
 * by which a context that is too large drops its oldest actors. The default is that of the next write.
 *
 * @example const later = withDots(clock, [dot])
 */
export function withDots(
  context: CausalContext,
  dots: readonly Dot[],
  stamp: number = nextStamp(context)
): CausalContext {
  const first = dots[0]
  // The first write of a key.
  if (context === emptyContext && dots.length === 1 && first?.counter === 1)
    return {
      vector: new Map<Actor, VectorEntry>().set(first.actor, { counter: 1, stamp }),
      loose: NO_DOTS
    }
  // An entry with the counter 0 adds no event, and only raises the stamp of its actor.
  const toStamp = dots.filter(({ actor }) => stampOf(context, actor) < stamp)
  const unseen = dots.filter(dot => !covers(context, dot))
  if (toStamp.length === 0 && unseen.length === 0) return context
  const vector = joinVectors(
    context.vector,
    vectorOf(toStamp.map(({ actor }) => [actor, { counter: 0, stamp }]))
  )
  return normalised(
    vector,
    unseen.length === 0 ? context.loose : [...context.loose, ...unseen].sort(compareDots)
  )
}

/**
 * Truncates `context` to the `actorsMax` actors with the highest stamps and to `dotsMax` loose
 * dots. Events in `current` always stay, because a record's context must cover its siblings.
 *
 * The result does not depend on the order of joins and truncations, so replicas converge.
 */
export function truncated(
  context: CausalContext,
  current: readonly Dot[],
  actorsMax: number = contextActorsMax,
  dotsMax: number = contextDotsMax
): CausalContext {
  const { vector, loose } = context
  if (vector.size <= actorsMax && loose.length <= dotsMax) return context
  const kept = new Map(vector)
  if (vector.size > actorsMax)
    for (const [actor] of [...vector].sort(byStamp).slice(actorsMax)) kept.delete(actor)
  // Of the loose dots whose actors stay, those with the highest counters are kept.
  const keptLoose = loose
    .filter(({ actor }) => kept.has(actor))
    .sort((a, b) => b.counter - a.counter)
  // A dropped actor may have written a current sibling. That actor comes back with the counter 0,
  // and `normalised` adds only its current dots, so all its other events are forgotten.
  const currentOfDropped = current.filter(({ actor }) => !kept.has(actor))
  const emptyEntries = vectorOf(
    currentOfDropped.map(({ actor }) => [actor, { counter: 0, stamp: stampOf(context, actor) }])
  )
  return normalised(
    joinVectors(kept, emptyEntries),
    [...keptLoose.slice(0, dotsMax), ...current].sort(compareDots)
  )
}

/** Highest stamp first; all peers break ties the same way. */
function byStamp(a: readonly [Actor, VectorEntry], b: readonly [Actor, VectorEntry]): number {
  return b[1].stamp - a[1].stamp || (a[0] < b[0] ? 1 : -1)
}

/**
 * Folds loose dots (sorted, duplicates allowed) into the vector where they close a gap. The vector
 * must contain all their actors.
 */
function normalised(vector: VersionVector, sorted: readonly Dot[]): CausalContext {
  let folded: Map<Actor, VectorEntry> | undefined
  const loose: Dot[] = []
  for (const dot of sorted) {
    const { counter, stamp } = (folded ?? vector).get(dot.actor) ?? NOTHING
    if (dot.counter === counter + 1)
      folded = (folded ?? new Map(vector)).set(dot.actor, { counter: dot.counter, stamp })
    else if (dot.counter > counter + 1 && !isLast(loose, dot)) loose.push(dot)
  }
  return { vector: folded ?? vector, loose: loose.length === 0 ? NO_DOTS : loose }
}

function isLast(dots: readonly Dot[], dot: Dot): boolean {
  const last = dots[dots.length - 1]
  return last !== undefined && compareDots(last, dot) === 0
}

function hasDot(sorted: readonly Dot[], dot: Dot): boolean {
  let low = 0
  let high = sorted.length - 1
  while (low <= high) {
    const middle = (low + high) >>> 1
    const order = compareDots(sorted[middle] as Dot, dot)
    if (order === 0) return true
    if (order < 0) low = middle + 1
    else high = middle - 1
  }
  return false
}

/** The context of somebody who has seen all of `context` but these events. */
export function withoutDots(context: CausalContext, dots: readonly Dot[]): CausalContext {
  const vector = new Map(context.vector)
  const loose = [...context.loose]
  for (const { actor, counter } of dots) {
    const entry = vector.get(actor)
    if (entry === undefined || counterOf({ vector, loose }, actor) < counter) continue
    // The vector must end before the removed event, so the events after it become loose dots.
    for (let later = counter + 1; later <= entry.counter; later++)
      loose.push({ actor, counter: later })
    vector.set(actor, { ...entry, counter: counter - 1 })
  }
  const kept = loose.filter(dot => !dots.some(other => compareDots(dot, other) === 0))
  for (const [actor, { counter }] of vector)
    if (counter === 0 && !kept.some(dot => dot.actor === actor)) vector.delete(actor)
  // Adding the loose dots again restores the canonical form. The stamp 0 raises no actor's stamp.
  return withDots({ vector, loose: [] }, kept, 0)
}
