/**
 * The long causal contexts of full replication.
 *
 * A causal context is a key's vector clock. An *actor* is an entry of it, and a *dot* is one event
 * of an actor. Each entry also has a *stamp*, which ranks the actor by recency. A context that has
 * too many actors forgets those with the lowest stamps.
 *
 * A context normally remembers 65 actors. That is plenty among servers, where a key has few. Among
 * browsers each page load that writes the key is a new actor. Suppose that Ben has a copy of
 * "milk", and stays away while Ada ticks it in 70 visits and then deletes it. Her tombstone must
 * still cover the dot of his copy, or the milk is back when he returns. So a full replica lets a
 * context grow to 4,096 actors.
 *
 * One actor for each device would keep contexts smaller. But a browser cannot tell that its profile
 * was copied or restored. Both copies would count on from the same number, and give one dot to two
 * writes.
 *
 * Such a context is called *long*, and is marked as long by a reserved dot that it contains. So
 * whoever merges it keeps it long, without knowing the cluster's options: a watch, a backup, or a
 * program that uses `dynamesh/core`.
 */
import type { Actor } from '../identifiers.ts'
import { contextActorsMax, longContextActorsMax } from '../limits.ts'
import { truncated, type CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'

/**
 * The reserved dot that marks a context as long. An actor is a replica id and an epoch number. This
 * one has the replica id 0, which no replica has, and the epoch 3.
 *
 * `context-capacity.ts` adds it to a context with the stamp 0, the lowest. So a context that is cut
 * down to the normal size loses the marker first, and is then no longer long.
 */
export const markerDot: Dot = { actor: '3'.padStart(24, '0') as Actor, counter: 1 }

/** True if the context has the marker, and has also outgrown the normal number of actors. */
export function isLong({ vector }: CausalContext): boolean {
  return vector.size > contextActorsMax && vector.has(markerDot.actor)
}

/** Truncates a long context to its limit. The events in `current` stay. */
export function truncatedLong(context: CausalContext, current: readonly Dot[]): CausalContext {
  return truncated(context, [markerDot, ...current], longContextActorsMax)
}

/**
 * Caches the short context of each record. One write hashes its record several times, and a
 * truncation sorts all actors.
 */
const shortContexts = new WeakMap<object, CausalContext>()

/**
 * Returns a record's context, cut down to the normal number of actors. That is enough for a caller,
 * whose next write only has to cover the siblings: the replica remembers the rest.
 */
export function shortContextOf(record: {
  readonly context: CausalContext
  readonly siblings: readonly { readonly dot: Dot }[]
}): CausalContext {
  if (!isLong(record.context)) return record.context
  const current = record.siblings.map(({ dot }) => dot)
  const short = shortContexts.get(record) ?? truncated(record.context, current)
  shortContexts.set(record, short)
  return short
}
