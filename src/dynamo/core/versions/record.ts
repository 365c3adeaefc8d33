/**
 * What a replica stores for a key: the values that nobody has superseded yet, and the set of all
 * write events it knows of (dotted version vector sets: Preguiça et al. 2012, Almeida et al. 2014;
 * the paper, section 4.4).
 *
 * The whole conflict logic is two rules. A **put** with a context drops the siblings that the
 * context covers and adds one sibling under a new dot. A **merge** keeps a sibling that both sides
 * have, or that the other side has never heard of: an event that a side knows but no longer holds
 * was superseded there. So a put is a merge, too: with the write alone and what its writer had
 * seen.
 *
 * After each merge the context forgets its least recently active actors (`truncated`). That drops
 * no current value, and replicas converge in any order of exchange. But if a replica has missed
 * more than 64 writes, each by a different actor, the others have forgotten that its value was
 * superseded, and it comes back as a sibling. Message loss alone practically never causes that:
 * with half of all messages lost, it happens once in 2^64 writes. It happens only to a replica that
 * was cut off (`truncation.test.ts`). Browsers are cut off most of the time, so full replication
 * remembers more actors (`long-contexts.ts`).
 *
 * **Retries.** Ada's put times out at one coordinator, and she retries it at another. The request
 * may now have two dots, which no context relates. Three rules keep her write from showing twice:
 *
 * - Each sibling lists the latest requests that it superseded ({@link Sibling.superseded}). The
 *   coordinator of a retry looks there first ({@link writeOf}).
 * - Two coordinators that cannot reach each other still write it twice. Callers then see it once,
 *   or not at all if a value superseded it ({@link maximalSiblings}). The record has both dots
 *   until the next put drops them. If that put has dropped only one, a replica drops the other once
 *   it finds it hidden (`duplicates.ts`).
 * - A writer lists the requests that it has seen ({@link Seen}), and not only their dots. Ben may
 *   have read Ada's write under one dot, while his coordinator holds the other dot, or neither. Her
 *   request id lets his put supersede her write all the same.
 */
import { compareBytes } from '../bytes/bytes.ts'
import {
  covers,
  emptyContext,
  equalContexts,
  joinContexts,
  truncated,
  type CausalContext
} from './causal-context.ts'
import { compareDots, type Dot } from './dot.ts'
import type { RequestId } from '../identifiers.ts'
import { contextActorsMax, seenWritesMax, supersededWritesMax } from '../limits.ts'
import { isLong, shortContextOf, truncatedLong } from './long-contexts.ts'

/**
 * The size of a value that is not in memory: it has a row of its own on the disk, or another peer
 * has it.
 */
export interface ValueSize {
  readonly length: number
}

/** One of the concurrent values of a key. */
export interface Sibling<Value extends ValueSize = ValueSize> {
  /** The event that wrote it. */
  readonly dot: Dot
  /** The request that wrote it, the same over all retries. */
  readonly request: RequestId
  /** Hybrid time of the write (`hybrid-clock.ts`); it does not affect causality. */
  readonly wallTime: number
  /**
   * Cluster time of the write in milliseconds (`dynamo/protocol/membership/cluster-time.ts`). It
   * tells when a tombstone is old enough to be reaped. It is 0 if the coordinator was cut off.
   */
  readonly clusterMs: number
  /**
   * Wall time at which an owner deletes the value (`store/engine/driver/expiry.ts`). The tombstone
   * that the owner then writes has this field too.
   */
  readonly expiresAtMs?: number
  /** The value, or `undefined` for a tombstone: a delete. */
  readonly value: Value | undefined
  /**
   * The writes that this sibling has superseded, directly or transitively, latest first. The list
   * is bounded, and `remembered-writes.ts` chooses which writes stay in it. It is made with the
   * sibling, and never changed.
   */
  readonly superseded: readonly SupersededWrite[]
}

/** A write as its coordinator makes it. What it supersedes follows from the record. */
export type NewWrite<Value extends ValueSize = ValueSize> = Omit<Sibling<Value>, 'superseded'>

/** A write that a later one has seen. */
export interface SupersededWrite {
  readonly request: RequestId
  readonly dot: Dot
}

/** What a caller has seen of a key. */
export interface Seen {
  /** All events. */
  readonly context: CausalContext
  /**
   * The latest writes, by request id: a retried write may have a second dot, which the context does
   * not cover.
   */
  readonly writes: readonly SupersededWrite[]
}

/**
 * Everything known about a key. Never changed in place. Some values may be present only as sizes
 * (`record-values.ts`): merging and comparing need no values.
 */
export interface StoredRecord<Value extends ValueSize = ValueSize> {
  /** All events known: covers the dot of every sibling. */
  readonly context: CausalContext
  /** In ascending order of dots. */
  readonly siblings: readonly Sibling<Value>[]
}

/** A record with all its values. */
export type WholeRecord = StoredRecord<Uint8Array>

/** The list of a write that superseded nothing. */
export const nothingSuperseded: readonly SupersededWrite[] = []

/** The record of a key that nobody has written. */
export const emptyRecord: WholeRecord = { context: emptyContext, siblings: [] }

export const nothingSeen: Seen = { context: emptyContext, writes: nothingSuperseded }

/** Adds a whole record to what a caller had seen `earlier`. */
export function seenOf(record: StoredRecord, earlier: Seen = nothingSeen): Seen {
  return {
    context: joinContexts(shortContextOf(record), earlier.context),
    writes: namesOf(record.siblings, earlier.writes, seenWritesMax).slice(0, seenWritesMax)
  }
}

/**
 * Merges two records and truncates the context. Returns `a` or `b` itself if it equals the result.
 */
export function mergeRecords<Value extends ValueSize>(
  a: StoredRecord<Value>,
  b: StoredRecord<Value>
): StoredRecord<Value> {
  return mergeWithin(a, b, contextActorsMax)
}

/**
 * Like {@link mergeRecords}, but truncates the context to `actorsMax` actors. A *long* context, as
 * full replication uses, keeps its own higher limit (`long-contexts.ts`).
 */
export function mergeWithin<Value extends ValueSize>(
  a: StoredRecord<Value>,
  b: StoredRecord<Value>,
  actorsMax: number
): StoredRecord<Value> {
  if (equalRecords(a, b)) return a
  if (a.context === emptyContext && isCompact(b, actorsMax)) return b
  if (b.context === emptyContext && isCompact(a, actorsMax)) return a
  const siblings = mergeSiblings(a, b)
  const dots = siblings.map(({ dot }) => dot)
  const joined = joinContexts(a.context, b.context)
  const merged = {
    context: isLong(joined) ? truncatedLong(joined, dots) : truncated(joined, dots, actorsMax),
    siblings
  }
  if (equalRecords(merged, a)) return a
  return equalRecords(merged, b) ? b : merged
}

/**
 * True if a merge would find nothing to truncate in this record's context: it has few enough
 * actors, and no *loose* dots, which are events that follow a gap in their actor's counters.
 */
function isCompact({ context }: StoredRecord, actorsMax: number): boolean {
  return context.vector.size <= actorsMax && context.loose.length === 0
}

/**
 * The siblings of a record that callers see: one per request (the lowest dot), and none that another
 * sibling's writer had seen.
 *
 * @example const dots = maximalSiblings(stored).map(({ dot }) => formatDot(dot))
 */
export function maximalSiblings<Value extends ValueSize>(
  record: StoredRecord<Value>
): readonly Sibling<Value>[] {
  const { siblings } = record
  if (siblings.length < 2) return siblings
  const held = byRequest(siblings)
  const supersededRequests = supersededByOtherRequests(siblings)
  const hasNothingToHide =
    held.size === siblings.length &&
    !siblings.some(({ request }) => supersededRequests.has(request))
  if (hasNothingToHide) return siblings
  const latest = siblings.filter(({ request }) => !supersededRequests.has(request))
  // Requests can supersede each other in a cycle. Say that Ben overwrites Ada's write, and Ada
  // retries it with a context that includes Ben's. Each then lists the other, and hiding all listed
  // requests would show no value at all. So the search starts at the siblings that nobody lists
  // (`latest`), and hides only the requests that those have superseded, directly or through others.
  const seen = requestsUpTo(latest, held)
  return [...held].flatMap(([request, dots]) =>
    supersededRequests.has(request) && seen.has(request) ? [] : [withEarliestTime(dots)]
  )
}

/** The requests that some sibling of another request lists as superseded. */
function supersededByOtherRequests(siblings: readonly Sibling[]): ReadonlySet<RequestId> {
  const requests = new Set<RequestId>()
  for (const { request, superseded } of siblings)
    for (const earlier of superseded) if (earlier.request !== request) requests.add(earlier.request)
  return requests
}

/**
 * Of the siblings that one retried request has written, returns the first, with the earliest time
 * of them all. Say that Ada's put of "a" hangs at one coordinator, succeeds at another, and she
 * then puts "b". The slow coordinator may date its "a" after the "b", and last-write-wins must not
 * pick "a" for that.
 */
function withEarliestTime<Value extends ValueSize>(
  dots: readonly Sibling<Value>[]
): Sibling<Value> {
  const shown = dots[0] as Sibling<Value>
  const wallTime = Math.min(...dots.map(each => each.wallTime))
  return wallTime < shown.wallTime ? { ...shown, wallTime } : shown
}

/** True when something was written and everything that is current is a delete. */
export function isDeleted(record: StoredRecord): boolean {
  return (
    record.siblings.length > 0 &&
    maximalSiblings(record).every(sibling => sibling.value === undefined)
  )
}

/** A sibling's expiry as a property. 0 means none. */
export function expiring(expiresAtMs: number): Pick<Sibling, 'expiresAtMs'> | undefined {
  return expiresAtMs > 0 ? { expiresAtMs } : undefined
}

/**
 * Returns the requests of `siblings`, and all requests that those have superseded, directly or
 * transitively. `held` has all siblings of the record by request, and the search follows their
 * lists.
 */
export function requestsUpTo(
  siblings: readonly Sibling[],
  held: ReadonlyMap<RequestId, readonly Sibling[]>
): ReadonlySet<RequestId> {
  const seen = new Set(siblings.map(({ request }) => request))
  // The loop also visits the requests that it adds to the set.
  for (const request of seen) {
    for (const { superseded } of held.get(request) ?? [])
      for (const earlier of superseded) seen.add(earlier.request)
  }
  return seen
}

/** Groups siblings by their request. A retried request may have several, each under its own dot. */
export function byRequest<Value extends ValueSize>(
  siblings: readonly Sibling<Value>[]
): ReadonlyMap<RequestId, readonly Sibling<Value>[]> {
  const held = new Map<RequestId, Sibling<Value>[]>()
  for (const sibling of siblings) {
    const others = held.get(sibling.request)
    if (others === undefined) held.set(sibling.request, [sibling])
    else others.push(sibling)
  }
  return held
}

/**
 * Lists the request ids and dots of these siblings, then of the writes that they superseded and of
 * `others`, each latest first. It may stop once it has `enough`.
 */
export function namesOf(
  siblings: readonly Sibling[],
  others: readonly SupersededWrite[],
  enough: number
): readonly SupersededWrite[] {
  if (siblings.length === 0) return others
  const latestFirst =
    siblings.length === 1 ? siblings : siblings.toSorted((a, b) => b.wallTime - a.wallTime)
  const names = new Map<RequestId, SupersededWrite>()
  for (const { request, dot } of latestFirst) names.set(request, { request, dot })
  const inherited = names.size < enough ? supersededByAll(latestFirst) : nothingSuperseded
  // The two lists are interleaved, so that both contribute their latest writes first.
  const lists = [others.slice(0, supersededWritesMax), inherited]
  const longest = Math.max(inherited.length, Math.min(others.length, supersededWritesMax))
  for (let age = 0; age < longest && names.size < enough; age++) {
    for (const list of lists) {
      const earlier = list[age]
      if (earlier !== undefined && !names.has(earlier.request)) names.set(earlier.request, earlier)
    }
  }
  return [...names.values()]
}

/**
 * Merges the siblings' lists of superseded writes, latest first. A write's age is its position in a
 * list, and if it is in several, the highest position counts. Say that during a network partition
 * one side has written five times, and the other once. The last write from before the partition is
 * first in one list, but fifth in the other. If it counted as new, it and its predecessors would
 * push the four newer writes down, and perhaps out of the bounded list.
 */
function supersededByAll(siblings: readonly Sibling[]): readonly SupersededWrite[] {
  if (siblings.length === 1) return (siblings[0] as Sibling).superseded
  const aged = new Map<RequestId, { readonly write: SupersededWrite; readonly age: number }>()
  for (const { superseded } of siblings)
    for (const [age, write] of superseded.entries())
      if (age > (aged.get(write.request)?.age ?? -1)) aged.set(write.request, { write, age })
  return [...aged.values()].sort((one, other) => one.age - other.age).map(({ write }) => write)
}

function mergeSiblings<Value extends ValueSize>(
  a: StoredRecord<Value>,
  b: StoredRecord<Value>
): readonly Sibling<Value>[] {
  const merged: Sibling<Value>[] = []
  let left = 0
  let right = 0
  while (left < a.siblings.length || right < b.siblings.length) {
    const mine = a.siblings[left]
    const theirs = b.siblings[right]
    const order = mergeOrder(mine, theirs)
    if (order <= 0) left++
    if (order >= 0) right++
    // A sibling stays if both sides have it, or if the other side has never heard of its dot.
    if (mine !== undefined && order < 0) {
      if (!covers(b.context, mine.dot)) merged.push(mine)
    } else if (theirs !== undefined && order > 0) {
      if (!covers(a.context, theirs.dot)) merged.push(theirs)
    } else if (mine !== undefined && theirs !== undefined)
      merged.push(compareValues(mine, theirs) < 0 ? theirs : mine)
  }
  return merged
}

/** Orders the heads of two sorted lists of siblings. A list that is exhausted sorts last. */
function mergeOrder(mine: Sibling | undefined, theirs: Sibling | undefined): number {
  if (mine === undefined) return 1
  return theirs === undefined ? -1 : compareDots(mine.dot, theirs.dot)
}

export function equalRecords(a: StoredRecord, b: StoredRecord): boolean {
  if (a === b) return true
  if (a.siblings.length !== b.siblings.length || !equalContexts(a.context, b.context)) return false
  return a.siblings.every((sibling, index) => isSameWrite(sibling, b.siblings[index] as Sibling))
}

export function isSameWrite(a: Sibling, b: Sibling): boolean {
  return compareDots(a.dot, b.dot) === 0 && compareValues(a, b) === 0
}

/**
 * Orders two siblings that have the same dot. They differ only if a faulty or malicious member has
 * sent different writes under one dot. All peers then keep the highest, and so still converge.
 */
export function compareValues(a: Sibling, b: Sibling): number {
  if (a.request !== b.request) return a.request < b.request ? -1 : 1
  if (a.value === b.value) return 0
  const lengthDifference = (a.value?.length ?? -1) - (b.value?.length ?? -1)
  return lengthDifference === 0 && a.value instanceof Uint8Array && b.value instanceof Uint8Array
    ? compareBytes(a.value, b.value)
    : lengthDifference
}

/** Bytes of all values of a record. */
export function valueBytes(record: StoredRecord): number {
  let bytes = 0
  for (const { value } of record.siblings) bytes += value?.length ?? 0
  return bytes
}
