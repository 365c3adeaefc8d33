/**
 * Prevents the resurrection of deleted values. A *grave* is the record that stays when a tombstone
 * is garbage-collected, or *reaped* (`graves.ts`). A write is *buried* if that tombstone had
 * superseded it. A replica checks the records and puts that it receives against the key's graves.
 *
 * Say that Ada and Ben each have a replica of a key. Ada deletes "red" while Ben is offline, and
 * her tombstone is reaped. Ben has meanwhile got a concurrent write, "blue", and returns with both
 * values. "Red" is buried, so Ada drops it, whichever peer sends it. But she accepts "blue", which
 * her delete never saw, because Ben may have the only copy.
 */
import { toHex } from '../../core/bytes/bytes.ts'
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import { sha256 } from '../../core/bytes/hash.ts'
import { writerOf, type ReplicaId, type RequestId } from '../../core/identifiers.ts'
import { actorOf } from '../../core/actor-names.ts'
import { covers, joinContexts } from '../../core/versions/causal-context.ts'
import { formatDot } from '../../core/versions/dot.ts'
import { isAtHand, siblingsAlone } from '../../core/versions/record-values.ts'
import {
  maximalSiblings,
  mergeRecords,
  nothingSuperseded,
  type Seen,
  type Sibling,
  type StoredRecord
} from '../../core/versions/record.ts'
import { writeOf } from '../../core/versions/order.ts'
import { afterSeries } from '../../core/versions/series-in-records.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import type { PutCall } from '../wire/messages.ts'

/**
 * Returns the record without its buried values, or the record itself if it has none. Its causal
 * context still covers them, so other copies that merge the result lose them too.
 */
export function withoutBuried(record: StoredRecord, graves: readonly StoredRecord[]): StoredRecord {
  if (!record.siblings.some(sibling => isBuried(sibling, graves))) return record
  return {
    context: record.context,
    siblings: record.siblings.filter(sibling => !isBuried(sibling, graves))
  }
}

/**
 * Returns the part of a received record that a replica stores, which is the record without its
 * buried values. If nothing is left then, the result is the tombstone from the grave. That
 * tombstone reaches the sender like any delete, even a sender that keeps no graves, and is later
 * reaped again.
 *
 * The buried values are never stored beside the tombstone. Say that Ada's put of "red" was retried,
 * and so got a second dot, which the tombstone's context does not cover. A merge would keep that
 * "red", and the tombstone would only hide it, by its request id. If both went on to Ben, who has
 * just reaped the tombstone, he would drop the tombstone again and keep "red", which would then be
 * visible.
 */
export function storablePartOf(
  record: StoredRecord,
  graves: readonly StoredRecord[]
): StoredRecord {
  const rest = withoutBuried(record, graves)
  return rest === record || rest.siblings.length > 0 ? rest : graves.reduce(mergeRecords, rest)
}

/**
 * Detects the retry of a put whose write has since been deleted and buried. For such a retry, this
 * returns the key's copy merged with the grave. The coordinator finds the put's first attempt in
 * that record, and so writes nothing new. For any other put, this returns `undefined`.
 */
export function recordForRetry(
  row: LocalRow | undefined,
  { request, series }: PutCall,
  graves: readonly StoredRecord[]
): StoredRecord | undefined {
  // A grave knows the put by its request id, or by a later edit of its *series*, which is the
  // numbered edits of one key on one device (`dynamo/core/versions/series.ts`).
  const grave = graves.find(
    tombstone => (writeOf(tombstone, request) ?? afterSeries(tombstone, series)) !== undefined
  )
  return grave === undefined || row === undefined ? grave : mergeRecords(row.record, grave)
}

/**
 * Returns the dots that the writer has seen, joined with those in the graves. The dot of a new
 * write must not be among them, or the write would count as deleted from the start. That can happen
 * only if a forged context has named a dot before it was given out.
 */
export function usedDots({ context }: Seen, graves: readonly StoredRecord[]): Seen['context'] {
  return graves.reduce((all, grave) => joinContexts(all, grave.context), context)
}

/**
 * For a caller who wants deleted values back: the record without its buried values, and each of
 * these as a new write. The new dots and request ids are derived from the old dots, so a value that
 * is restored twice is stored once.
 */
export function withBuriedAsNewWrites(
  record: StoredRecord,
  graves: readonly StoredRecord[]
): readonly StoredRecord[] {
  const rest = withoutBuried(record, graves)
  if (rest === record) return [record]
  // A value that was restored and deleted again is buried under its new dot too, so the renaming
  // repeats until no grave covers it.
  const renamed = (sibling: Sibling): Sibling =>
    isBuried(sibling, graves) ? renamed(underNewName(sibling)) : sibling
  const buried = maximalSiblings(record).filter(
    sibling => isAtHand(sibling) && isBuried(sibling, graves)
  )
  return [
    ...(rest.siblings.length === 0 ? [] : [rest]),
    ...buried.map(sibling => siblingsAlone([renamed(sibling)]))
  ]
}

/**
 * Gives a buried sibling a new dot and request id. The id keeps its writer and the checksum of its
 * value.
 */
function underNewName(sibling: Sibling): Sibling {
  const hash = toHex(sha256(encodeUtf8(`dynamesh renewed ${formatDot(sibling.dot)}`)))
  // The id has 16 digits for the writer, 8 that are replaced here, and then the checksum.
  const request = (writerOf(sibling.request) +
    hash.slice(16, 24) +
    sibling.request.slice(24)) as RequestId
  return {
    ...sibling,
    dot: { actor: actorOf(hash.slice(0, 16) as ReplicaId, 1), counter: 1 },
    request,
    superseded: nothingSuperseded
  }
}

/**
 * Returns true if a grave covers the sibling's dot or its request. The request counts too, because
 * a retried write may have a second dot, which no context covers.
 */
function isBuried({ dot, request, value }: Sibling, graves: readonly StoredRecord[]): boolean {
  return (
    value !== undefined &&
    graves.some(grave => covers(grave.context, dot) || writeOf(grave, request) !== undefined)
  )
}
