/**
 * Provisional dots: local placeholders for the dots of writes that are still in the outbox. A *dot*
 * is a write's event in the key's version vector, and only a coordinator mints a real one. But a
 * read on this device shows an unsent write as a sibling, and every sibling needs a dot.
 *
 * A provisional dot is computed from the write's request id. It belongs to the replica 0, which is
 * no peer, so it is easy to recognise.
 *
 * Say that Ada writes "milk" offline, and reads the key. The context that she gets has the
 * provisional dot of "milk". She passes that context to her put of "tea". The key's owners would
 * not understand the dot, so the outbox takes it out of the context. Instead it lists "milk" among
 * the writes that "tea" supersedes, where the request id identifies it (`entry-maker.ts`). The code
 * calls a write that is named in this way *undotted*.
 */
import { fromHex } from '../../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../../dynamo/core/bytes/crc32.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { actorOf } from '../../../dynamo/core/actor-names.ts'
import type { CausalContext } from '../../../dynamo/core/versions/causal-context.ts'
import type { Dot } from '../../../dynamo/core/versions/dot.ts'
import { isAboutExpiry } from '../../../dynamo/core/versions/overdue.ts'
import type { Seen, SupersededWrite } from '../../../dynamo/core/versions/record.ts'
import { isProvisional, replicaOfNoPeer } from './provisional-actor.ts'

export function provisionalDot(request: RequestId): Dot {
  const actor = actorOf(replicaOfNoPeer, crc32(fromHex(request) ?? new Uint8Array(0)))
  return { actor, counter: 1 }
}

/**
 * Makes a new write supersede the undotted writes with these request ids, by adding them to what
 * its writer has `seen`. Each item of `writes` must have a dot, so these get their provisional
 * ones, by which `isUndotted` recognises them. The context gets no provisional dot.
 */
export function withUndotted(seen: Seen, requests: readonly RequestId[]): Seen {
  if (requests.length === 0) return seen
  const writes = requests.map(request => ({ dot: provisionalDot(request), request }))
  return { context: seen.context, writes: [...writes, ...seen.writes] }
}

export function hasProvisionalDots({ vector }: CausalContext): boolean {
  // Actors are in ascending order, so provisional ones come first.
  const first = vector.keys().next().value
  return first !== undefined && isProvisional({ actor: first })
}

/** True if a reference to a superseded write was made while that write had no real dot. */
export function isUndotted(write: SupersededWrite): boolean {
  // The list of superseded writes can also hold a marker with the value's creation time
  // (`isAboutExpiry`), which is no write.
  return isProvisional(write.dot) && !isAboutExpiry(write)
}

/**
 * Returns what a caller has seen, without provisional dots. That is the same object if it has none.
 */
export function withoutProvisional(seen: Seen): Seen {
  const { context, writes } = seen
  if (!hasProvisionalDots(context) && !writes.some(isUndotted)) return seen
  const vector = new Map([...context.vector].filter(([actor]) => !isProvisional({ actor })))
  const loose = context.loose.filter(dot => !isProvisional(dot))
  return { context: { vector, loose }, writes: writes.filter(write => !isUndotted(write)) }
}
