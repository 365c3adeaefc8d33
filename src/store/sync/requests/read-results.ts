/**
 * Turns a stored record into the result of a read, as callers see it: its values, their texts, and
 * a context.
 */
import { codecMoveMissedBy, isMoveTombstone } from '../../../dynamo/core/move-traces.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { writerOf, type ReplicaId } from '../../../dynamo/core/identifiers.ts'
import {
  isDeleted,
  maximalSiblings,
  seenOf,
  type Seen,
  type NewWrite,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { isBeginning } from '../../../dynamo/core/versions/overdue.ts'
import { originOf, withOrigins } from '../../../dynamo/core/versions/expiry-origins.ts'
import type { Context } from '../../api/keys.ts'
import type { GetResult, SiblingInfo } from '../../api/requests.ts'
import type { Reading } from './reads.ts'
import { textOf } from '../../support/text.ts'

/** Finds a writer's peer id by the replica id that its request ids contain. */
export interface Writers {
  ofReplica(replica: ReplicaId): { readonly peerId: string } | undefined
}

/** The siblings that callers see, deletes included. Values are copies. */
export function siblingInfos(
  record: WholeRecord,
  view: Writers,
  toText = textOf
): readonly SiblingInfo[] {
  const siblings = maximalSiblings(record)
  return siblings.map(sibling => {
    let info = siblingInfo(sibling, view, toText)
    if (sibling.superseded.some(isBeginning)) info = { ...info, expiryOrigin: originOf(sibling) }
    const hasMissedMove = siblings.length > 1 && codecMoveMissedBy(sibling, siblings) !== undefined
    return hasMissedMove ? { ...info, hasMissedMove } : info
  })
}

export function siblingInfo(
  { dot, request, value, wallTime, expiresAtMs }: NewWrite<Uint8Array>,
  view: Writers,
  toText: typeof textOf
): SiblingInfo {
  const writerReplica = writerOf(request)
  const bytes = value?.slice()
  const info = {
    value: bytes,
    text: bytes === undefined ? undefined : toText(bytes),
    writer: view.ofReplica(writerReplica)?.peerId,
    writerReplica,
    wallTimeMs: wallTimeMs(wallTime),
    hybridTime: wallTime,
    expiresAt: expiresAtMs,
    requestId: request,
    dot: formatDot(dot)
  }
  // The delete that a move leaves at its old key is marked by a special value of `expiresAtMs`.
  // That value is no real expiry, so callers get `isMove` in its place.
  return isMoveTombstone({ value, expiresAtMs })
    ? { ...info, expiresAt: undefined, isMove: true }
    : info
}

/**
 * Makes the opaque token of a context, which is called *sealing* it. That is put off until a caller
 * reads `result.context`: most reads are never written back, and a seal costs more than the rest of
 * the result.
 */
export type SealedContext = () => Uint8Array

const seal = Symbol('seal')

/**
 * The property `context`, whose getter all results share. With a separate getter for each result,
 * the results would stay in memory until the next full garbage collection.
 */
const contextProperty = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [seal]: SealedContext }): Uint8Array {
    return this[seal]()
  }
}

export function withContext<Result>(
  result: Result,
  context: SealedContext
): Result & { readonly context: Context } {
  let sealed: Uint8Array | undefined
  Object.defineProperty(result, seal, { value: () => (sealed ??= context()) })
  return Object.defineProperty(result, 'context', contextProperty) as Result & {
    readonly context: Context
  }
}

/**
 * Returns the causal context for a record that a page has read straight from the database, before
 * the peer ran. It has the record's vector clock, and the writes that the caller has seen.
 *
 * A value that expires has a creation marker among its writes, its *beginning*, which tells a
 * renewed value from a new one under the same key (`beginning.ts`). If such a value is gone, the
 * result lists only that marker. The peer then knows that a put with this context creates a new
 * value.
 */
export function seenEarly(record: WholeRecord): Seen {
  const { context, writes } = seenOf(record)
  const isGone = isDeleted(record) && writes.some(isBeginning)
  return withOrigins(
    { context, writes: isGone ? writes.filter(isBeginning) : writes },
    maximalSiblings(record)
  )
}

/** What callers see of a key. */
export type Shown = Pick<Reading, 'record' | 'from'>

export function getResult(
  outcome: Shown & Pick<Reading, 'replied' | 'r' | 'n'>,
  view: Writers,
  context: SealedContext,
  toText = textOf
): GetResult {
  const { values, texts, siblings, from } = contents(outcome, view, toText)
  return withContext(
    { values, texts, siblings, from, replied: outcome.replied, r: outcome.r, n: outcome.n },
    context
  )
}

export function contents(
  { record, from }: Shown,
  view: Writers,
  toText: typeof textOf
): Pick<GetResult, 'values' | 'texts' | 'siblings' | 'from'> {
  const siblings = siblingInfos(record, view, toText)
  const live = siblings.filter(({ value }) => value !== undefined)
  return {
    values: live.map(({ value }) => value as Uint8Array),
    texts: live.map(({ text }) => text),
    siblings,
    from
  }
}
