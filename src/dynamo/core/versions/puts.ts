/**
 * The update operation of dotted version vectors: applies a put to a record (`record.ts`), and
 * advances its caller's context.
 *
 * A *dot* names one write, a *context* is the set of dots that a writer has seen, and *siblings*
 * are the concurrent values of a key.
 *
 * A write also has a *request id*, which its retries keep, so one request may have several dots.
 * Each sibling lists the requests that it has superseded. A context has a *stamp* for each actor,
 * the logical time of its last write. A context that is too large forgets the actors with the
 * lowest stamps.
 */
import { assert } from '../errors.ts'
import { contextActorsMax, supersededWritesMax } from '../limits.ts'
import { appended, filtered, mapped } from '../containers/short-list.ts'
import { shortened } from './put-beginning.ts'
import { covers, nextStamp, truncated, withDots, type CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'
import {
  byRequest,
  expiring,
  mergeRecords,
  namesOf,
  nothingSuperseded,
  requestsUpTo,
  type NewWrite,
  type Seen,
  type Sibling,
  type StoredRecord,
  type SupersededWrite,
  type ValueSize
} from './record.ts'
import { candidatesMax, remembered } from './remembered-writes.ts'
import { isExpiryMarker } from './expiry-origins.ts'

/**
 * Returns the record after a write by someone who had seen `context`. It merges the write's delta
 * ({@link deltaOf}) into the record.
 */
export function putSibling<Value extends ValueSize>(
  record: StoredRecord<Value>,
  context: CausalContext,
  write: Omit<NewWrite<Value>, 'clusterMs'> & { readonly clusterMs?: number }
): StoredRecord<Value> {
  return mergeRecords(
    record,
    deltaOf(
      record,
      { context, writes: nothingSuperseded },
      { ...write, clusterMs: write.clusterMs ?? 0 }
    )
  )
}

/**
 * One write as a delta record: the new sibling, and a context with its dot and the dots of all that
 * its writer had seen. When it is merged into any copy of the key, it drops the siblings that its
 * writer had seen. Say that Ada's put was retried, so that it is stored under two dots, and Ben
 * overwrites the key after reading only one of them. His delta drops both. If the record still has
 * a sibling that Ada's put lists as superseded, his delta drops that too.
 *
 * The new sibling lists the request ids of the dropped writes, and of those that its writer saw at
 * other replicas. The new sibling's dot must be new to the record and to the context.
 */
export function deltaOf<Value extends ValueSize>(
  record: StoredRecord,
  { context, writes }: Seen,
  write: NewWrite<Value>
): StoredRecord<Value> {
  const { dot, request, wallTime, clusterMs, value, expiresAtMs = 0 } = write
  assert(!covers(record.context, dot) && !covers(context, dot), 'a write event was minted twice')
  const dropped = supersededBy(record.siblings, context, writes)
  const seen = appended(
    mapped(dropped, held => held.dot),
    dot
  )
  // The new sibling lists the earlier requests that it supersedes, shortened to what it can hold.
  // Only its own expiry markers follow them, and not those of the earlier writes.
  const markers = filtered(writes, isExpiryMarker)
  const names = remembered(
    filtered(
      namesOf(dropped, writes, candidatesMax),
      earlier => earlier.request !== request && !isExpiryMarker(earlier)
    ),
    supersededWritesMax - markers.length
  )
  const superseded = markers.length === 0 ? names : [...names, ...markers]
  const sibling = { dot, request, wallTime, clusterMs, value, superseded, ...expiring(expiresAtMs) }
  return {
    context: withDots(context, seen, nextStamp(record.context, context)),
    siblings: [sibling]
  }
}

/** The siblings that a write supersedes, if its writer has seen this context and these writes. */
export function supersededBy<Value extends ValueSize>(
  siblings: readonly Sibling<Value>[],
  context: CausalContext,
  writes: readonly SupersededWrite[]
): readonly Sibling<Value>[] {
  const seen = filtered(
    siblings,
    held => covers(context, held.dot) || writes.some(({ request }) => request === held.request)
  )
  if (seen.length === 0 || seen.length === siblings.length) return seen
  // The write also supersedes other dots of the requests that it has seen, and their predecessors.
  const requests = requestsUpTo(seen, byRequest(siblings))
  return siblings.filter(held => requests.has(held.request))
}

/** Adds a caller's own write to what it had seen. */
export function seenAfterPut(
  { context, writes }: Seen,
  { request, dot }: SupersededWrite,
  stamp: number
): Seen {
  const others = writes.filter(write => write.request !== request)
  return {
    context: afterPut(context, dot, stamp),
    writes: shortened([{ request, dot }, ...others])
  }
}

/**
 * A caller's context after its own put. The coordinator supplies `stamp`, because the caller's
 * `context` may be stale. A stamp that only followed that context could be lower than those in the
 * record, and the new write's actor would then be among the first to be forgotten.
 */
export function afterPut(
  context: CausalContext,
  dot: Dot,
  stamp: number,
  actorsMax: number = contextActorsMax
): CausalContext {
  return truncated(withDots(context, [dot], stamp), [dot], actorsMax)
}
