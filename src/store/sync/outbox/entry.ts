/**
 * An entry of the *outbox*, which is a device's queue of its own writes. An entry is one put or
 * delete with its final value, its causal context (`seen`), and its delivery state
 * (`entry-state.ts`). It is `waiting` until a peer acknowledges it, and is then `delivered`. If the
 * cluster has a server, and so far only other devices have acknowledged the write, the entry is
 * `held` in between.
 *
 * A write gets its *dot*, its event in the vector clock, only with the coordinator's
 * acknowledgement, the *receipt*. Until then no vector clock can cover it. So a later write
 * supersedes it by *naming* it, which means listing its request id, and the device shows it under a
 * *provisional* dot.
 *
 * An *echo* is the write's dot as a read or a feed has shown it before the receipt came. A *series*
 * is a run of offline edits of one key that were coalesced into one write. A *rebase* applies the
 * user's change again to the owners' present value. `README.md` defines the other terms, under
 * "Words".
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { writerOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { seenWritesMax, seriesMax } from '../../../dynamo/core/limits.ts'
import { beginningFirst } from '../../../dynamo/core/versions/put-beginning.ts'
import { covers, joinContexts } from '../../../dynamo/core/versions/causal-context.ts'
import { unknownDot, type Dot } from '../../../dynamo/core/versions/dot.ts'
import { isTooOldFor } from '../../../dynamo/core/versions/context-capacity.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import {
  expiring,
  mergeRecords,
  type Seen,
  type StoredRecord,
  type SupersededWrite,
  type ValueSize,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { writeOf } from '../../../dynamo/core/versions/order.ts'
import {
  formerDotAmong,
  isUnderWatermark,
  nameOfFormerDot,
  writesOfOthers
} from '../../../dynamo/core/versions/lost-dots.ts'
import { deltaOf, afterPut } from '../../../dynamo/core/versions/puts.ts'
import { nextInSeries, seriesOf } from '../../../dynamo/core/versions/series.ts'
import { isExpiryMarker, withExpiryMarkers } from '../../../dynamo/core/versions/expiry-origins.ts'
import {
  markersOf,
  withOpenCuts,
  withoutUnreadOrigin
} from '../../../dynamo/core/versions/put-expiry.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { OwnChange } from '../../crdt/own-change.ts'
import { asNew, type EntryState, type Receipt, type Stage, type Version } from './entry-state.ts'
import { provisionalDot } from './provisional.ts'
import { isProvisional } from './provisional-actor.ts'
import type { CallRecord } from './taken-calls.ts'

/**
 * What the outbox needs of a write that the servers validate (`recovery.md`, "Under a model"), or
 * that a history records.
 */
export interface Provenance {
  /** The values that the edit was applied to. */
  readonly base?: readonly Pick<SiblingInfo, 'value' | 'expiresAt'>[] | undefined
  /**
   * True if the app's rules allow this write only once the servers have seen the earlier writes of
   * its key, so that it must not be coalesced with them.
   */
  readonly isStep?: boolean | undefined
  /** Asks for a change event of the write (`change-events.ts`). */
  readonly eventTag?: string | undefined
}

/** A put or delete whose value and context are final. */
export interface Write extends Provenance {
  readonly key: Uint8Array
  readonly seen: Seen
  /** `undefined` deletes. */
  readonly value: Uint8Array | undefined
  readonly request: RequestId
  readonly isUpdate: boolean
  readonly expiresAtMs: number
}

/** The most writes of other writers that an entry keeps naming. See `nameOthersSeenBy`. */
const namedOthersMax = 3
const noRequests: readonly RequestId[] = []
const noCallRecords: readonly CallRecord[] = []

export class OutboxEntry implements Write {
  /** The entries of one key are sent in the order of their numbers. */
  readonly number: number
  readonly key: Uint8Array
  /** The map key: `key` as a string ({@link toMapKey}). The write itself is known by `request`. */
  readonly name: string
  /**
   * Only a rebase or a redirect changes the value, the request id and the expiry. The value of an
   * unsent dependent write may also get a mark (`dependent-writes.ts`).
   */
  value: Uint8Array | undefined
  request: RequestId
  readonly isUpdate: boolean
  expiresAtMs: number
  /** Wall time of the call. */
  readonly madeAtMs: number
  /** True if the caller chose the request id, so this may be a retry of a write of any age. */
  readonly hasCallersRequestId: boolean
  readonly eventTag: string | undefined

  /** Only `Entries.move` changes it, once the entry has been made or loaded. */
  state: EntryState = asNew
  /**
   * True once an attempt may have left the write on another peer. If the entry has a row, that row
   * says so before the write is sent. A new edit never replaces such an entry, because the edit
   * needs the entry's dot to supersede it.
   */
  mayBeStoredElsewhere = false
  /**
   * True if the entry's rows say `mayBeStoredElsewhere` although it has not been sent yet. A batch
   * that is about to be sent sets this, or each of its rows would be written a second time.
   */
  isMarkedEarly = false
  /**
   * One record for each call of a tab that this entry carries out (`taken-calls.ts`). They are
   * stored with the entry's row, so that a call which a tab repeats is recognised.
   */
  callRecords = noCallRecords

  /** True if the write waits for all earlier work, such as an upload (`dependent-writes.ts`). */
  isDependent = false
  /**
   * The positions of the last actions that were made before this write, and before its refusal
   * (`OutboxPolicy.positionOf`). The actions between the two were made in reliance on the write.
   */
  madeAfter = 0
  refusedAfter = 0
  /** The entry is sent when no entry of a lower rank waits (`send-order.ts`). */
  rank = 0
  /**
   * If one call of `peer.batch` makes both puts and deletes, the deletes are sent only after all
   * the puts have succeeded. To that end the deletes get a later `rank` than the puts. All entries
   * of such a batch have that later rank here, as the id of their batch. Any other entry has 0.
   */
  batch = 0

  /** The entry that has taken its place. Whoever waits for this write waits for that one. */
  replacement: OutboxEntry | undefined

  // `change`, `endsStep` and `wasBuiltOnLost` are used only where the servers validate writes by an
  // app's model (`recovery.md`, "Under a model").

  /** What its user has changed in a data type, also in the entries that it has replaced. */
  change: OwnChange | undefined
  /**
   * True if the servers must validate this write by itself, before the next write of its key. That
   * next write therefore cannot replace this entry.
   */
  endsStep = false
  /** True if a rebase has taken writes out of its context which the owners had lost. */
  wasBuiltOnLost = false

  // What the write supersedes. It grows as the writes before it get their dots.

  /** What its writer had seen, with real dots only. */
  seen: Seen
  /** The request ids of the writes that its writer had seen before they had a dot, latest first. */
  follows = noRequests
  /**
   * The markers by which the owners recognise the unsent edits that this entry has replaced
   * (`continueSeries` explains them). The first marker is that of the entry's own series, in which
   * it is the latest edit. The others are taken over from the replaced entries, and stand for
   * earlier series. The list is empty if the entry has replaced no other.
   */
  series = noRequests

  constructor(
    number: number,
    { key, seen, value, request, isUpdate, expiresAtMs, eventTag }: Write,
    madeAtMs: number,
    hasCallersRequestId = false
  ) {
    this.number = number
    this.key = key
    this.name = toMapKey(key)
    this.seen = seen
    this.value = value
    this.request = request
    this.isUpdate = isUpdate
    this.expiresAtMs = expiresAtMs
    this.madeAtMs = madeAtMs
    this.hasCallersRequestId = hasCallersRequestId
    this.eventTag = eventTag
  }

  get stage(): Stage {
    return this.state.stage
  }

  /** `undefined` unless the entry is held or delivered. */
  get receipt(): Receipt | undefined {
    const { state } = this
    return state.stage === 'held' || state.stage === 'delivered' ? state.receipt : undefined
  }

  /** The dot under which the owners have shown a write that they have not acknowledged. */
  get echo(): Dot | undefined {
    const { state } = this
    if (state.stage === 'refused') return state.before.echo
    return state.stage === 'waiting' ? state.echo : undefined
  }

  /** True if the write has missed a move, and this device is taking it to the entry's new key. */
  get isRedirected(): boolean {
    return this.state.stage === 'refused' && this.state.isRedirected
  }

  /** Bytes of its key and value. */
  get bytes(): number {
    return this.key.length + (this.value?.length ?? 0)
  }

  /** True if the write has yet to be acknowledged, and the application relies on it being sent. */
  get isAcceptedAndWaiting(): boolean {
    return this.state.stage === 'waiting' && this.state.isAccepted
  }

  /**
   * True if the device has nothing but this stored entry to show the acknowledged write from.
   * Usually an acknowledgement puts a copy of the key into the cache. But if the owners knew the
   * write already (a *repetition*), their answer does not say what the key has now, and nothing is
   * cached. The entry then stands in for the cached copy until the key has been read.
   */
  get standsInForCachedCopy(): boolean {
    const { receipt } = this
    return receipt !== undefined && receipt.isRetained && receipt.isUnreadRepetition
  }

  /**
   * False for an entry that no later edit may replace. That is so if the servers must validate it
   * by itself, if its batch is not stored yet, or if its batch has deletes that depend on its
   * outcome.
   */
  get isReplaceable(): boolean {
    if (this.endsStep) return false
    return this.batch === 0 && !(this.state.stage === 'waiting' && this.state.awaitsCommit)
  }

  /**
   * The markers that are sent with the write. An entry that has replaced no other is the first edit
   * of a new series, and has only the marker of that series.
   */
  get seriesToSend(): readonly RequestId[] {
    return this.series.length > 0 ? this.series : [seriesOf(this.request)]
  }

  /**
   * Records that the application relies on the write from now on. That matters only while it is
   * waiting.
   */
  accept(): void {
    if (this.state.stage === 'waiting') this.state.isAccepted = true
  }

  /**
   * Call when this new entry takes the place of entries that were never sent. It sets the entry's
   * `series`.
   *
   * Ada is offline, and sets a key to 1, 2 and 3, so only 3 is sent. If a backup of her device's
   * folder later sends 2, the owners must not store it beside 3. So the edits of a series are
   * numbered, and the write carries a *marker*: the series' id with its own number. The owners
   * ignore an edit of that series with the same or a lower number.
   *
   * The entry continues the series of the last replaced entry only if that entry was made in this
   * run, and no other entry has continued it (`isEndOfSeries`). Otherwise it begins a new series.
   * Suppose that Ada copies the device's folder, and edits the key in both copies. If both
   * continued the stored series, the owners could ignore one of the two edits for its lower number,
   * and it would be lost.
   */
  continueSeries(replaced: readonly OutboxEntry[]): void {
    const last = replaced.at(-1)
    if (last?.state.stage !== 'waiting') return
    const earlier = replaced.toReversed().flatMap(entry => entry.seriesToSend)
    const next = last.state.isEndOfSeries
      ? nextInSeries(earlier[0] as RequestId, this.madeAtMs - last.madeAtMs)
      : undefined
    last.state.isEndOfSeries = false
    const series = next === undefined ? [seriesOf(this.request), ...earlier] : earlier.with(0, next)
    this.series = series.slice(0, seriesMax)
  }

  /** Call when this entry contains an earlier edit. The actions since that edit rely on this one. */
  takePositionOf({ madeAfter }: OutboxEntry): void {
    this.madeAfter = Math.min(this.madeAfter, madeAfter)
  }

  /** True if its writer had seen the other write, so that it supersedes it. */
  hasSeen({ request, receipt }: OutboxEntry): boolean {
    if (this.follows.includes(request) || this.seen.writes.some(write => write.request === request))
      return true
    return receipt !== undefined && covers(this.seen.context, receipt)
  }

  /** True if this is an unsent edit that was made to the value of `earlier`, and so contains it. */
  isBuiltOn(earlier: OutboxEntry): boolean {
    return this.stage === 'waiting' && this.number > earlier.number && this.hasSeen(earlier)
  }

  /** Takes over what an earlier write had seen, and its dot if it has one. */
  inherit({ seen, request, receipt }: OutboxEntry): void {
    const joined = joinContexts(this.seen.context, seen.context)
    // A repeated update can compute other bytes than its first attempt did. The owners keep the
    // first attempt, and answer with its dot. If this entry covered that dot, it would replace
    // bytes that its user has never seen. So such a write is only named, and the context does not
    // cover its dot.
    const reliable = receipt?.mayBeOfOtherAttempt === true ? undefined : receipt
    const earlierWrite =
      receipt === undefined ? [] : [{ request, dot: reliable?.dot ?? unknownDot }]
    const names = new Map(
      [...earlierWrite, ...this.seen.writes, ...seen.writes].map(write => [write.request, write])
    )
    const context =
      reliable === undefined ? joined : afterPut(joined, reliable.dot, reliable.stamp, Infinity)
    // The list is cut at its end. For a value that expires, one item of the list is no write, but a
    // marker that says when the value was created. `beginningFirst` moves that marker to the front,
    // so that it is not cut off.
    this.#setSeen(context, beginningFirst([...names.values()]))
  }

  /** Shortens `writes` to their limit. The entry keeps its own expiry markers, and takes no others. */
  #setSeen(context: Seen['context'], writes: readonly SupersededWrite[]): void {
    const markers = this.seen.writes.filter(isExpiryMarker)
    this.seen = { context, writes: withExpiryMarkers(writes, markers) }
  }

  /**
   * Copies from `earlier` the request id of each other writer's latest write. The list of
   * superseded writes is bounded, so a user's own edits would soon push those ids out. Say that Ada
   * sets a price, and Ben types twenty letters into the same item. His last write still names hers,
   * so that a restored server can tell that his value contains her edit too.
   */
  nameOthersSeenBy(earlier: OutboxEntry): void {
    const all = [this, earlier].flatMap(({ seen }) => writesOfOthers(seen, this.request))
    const writers = new Set<string>()
    // A writer's first write in the list is that writer's latest.
    const latestPerWriter = all.filter(({ request }) => {
      const writer = writerOf(request)
      const isFirst = !writers.has(writer)
      writers.add(writer)
      return isFirst
    })
    if (latestPerWriter.length > 0) this.#addSuperseded(latestPerWriter.slice(0, namedOthersMax))
  }

  /**
   * The dot that the write had before the owners lost it, as in a restore from a backup
   * (`dynamo/core/versions/lost-dots.ts`).
   */
  get formerDot(): Dot | undefined {
    return formerDotAmong(this.seen.writes, this.request)?.dot
  }

  nameFormerDot(dot: Dot): void {
    const earlier = formerDotAmong(this.seen.writes, this.request)
    this.seen = { ...this.seen, writes: this.seen.writes.filter(write => write !== earlier) }
    this.#addSuperseded([{ request: nameOfFormerDot(this.request, dot), dot }])
  }

  /**
   * Lists these writes as superseded. The list has the latest writes first, and loses its end when
   * it grows too long. So that these writes are not cut off, they go near the front. Only the
   * list's first item keeps its place before them.
   */
  #addSuperseded(names: readonly SupersededWrite[]): void {
    const { context, writes } = this.seen
    const all = [...writes.slice(0, 1), ...names, ...writes.slice(1)]
    const distinct = new Map(all.map(write => [write.request, write]))
    this.#setSeen(context, [...distinct.values()])
  }

  /**
   * Returns `seen` with `follows` added to it, which is the form that a put carries to the owners.
   * A put has space for `seenWritesMax` request ids, which the two lists must share. If both are
   * long, each gets half of that space. If one needs less, the other may use the rest. The
   * expiry markers (`put-expiry.ts`) take their space first.
   */
  get seenToSend(): Seen {
    const { context } = this.seen
    if (this.follows.length === 0 && !this.seen.writes.some(isExpiryMarker)) return this.seen
    const markers = this.#expiryMarkers
    if (this.follows.length === 0)
      return { context, writes: withExpiryMarkers(this.seen.writes, markers) }
    const writes = withExpiryMarkers(this.seen.writes, [])
    const space = seenWritesMax - markers.length
    const unnamed = this.follows.filter(request => !writes.some(write => write.request === request))
    const named = unnamed.slice(0, Math.max(Math.ceil(space / 2), space - writes.length))
    return {
      context,
      writes: [
        ...writes.slice(0, space - named.length),
        ...named.map(request => ({ request, dot: unknownDot })),
        ...markers
      ]
    }
  }

  get #expiryMarkers(): readonly SupersededWrite[] {
    const { seen, value, request, expiresAtMs } = this
    // The tombstone of a move has an `expiresAtMs`. Its entry has not ended, but lives elsewhere.
    const isDelete = value === undefined && expiresAtMs === 0
    return markersOf(isDelete ? withOpenCuts(seen.writes) : seen.writes, request, expiresAtMs)
  }

  /** Remembers the dot under which the owners' record has this write, if it is still waiting. */
  recordEcho(record: StoredRecord): void {
    if (this.state.stage !== 'waiting') return
    const dot = writeOf(record, this.request)?.dot
    if (dot !== undefined && !isProvisional(dot)) this.state.echo = dot
  }

  /**
   * True if the write still waits for its acknowledgement, and the context covers its echo.
   */
  isEchoedIn(context: Seen['context']): boolean {
    return this.stage === 'waiting' && this.echo !== undefined && covers(context, this.echo)
  }

  /** True if the record has this write, or one that superseded it. */
  isIn(record: StoredRecord): boolean {
    // A context has space for only so many actors, and drops the oldest. Say that a server writes a
    // key, a hundred others overwrite it, and the server reads it again. The record's context no
    // longer covers the server's dot, so its old value would show as a sibling. A write that is
    // older than what the context remembers therefore counts as superseded.
    if (this.receipt !== undefined && isTooOldFor(record.context, this.receipt.stamp)) return true
    // The record has the write if it covers its dot, or lists its request id. There is a third case
    // after a restore of the servers, which has lost the write's dot. A later write that was built
    // on this one, and was sent again, carries a *watermark*: a note that its writer had seen all
    // dots of that actor up to some counter. If that includes this dot, the write is superseded.
    const dot = this.receipt ?? this.echo
    return (
      (dot !== undefined && covers(record.context, dot)) ||
      writeOf(record, this.request) !== undefined ||
      (dot !== undefined && isUnderWatermark(record, dot))
    )
  }

  /**
   * True if the record has a delete that an expiry has made, and this write was due to expire no
   * later than that.
   */
  hasExpiredIn({ siblings }: StoredRecord): boolean {
    return (
      this.expiresAtMs > 0 &&
      siblings.some(
        ({ value, expiresAtMs = 0 }) => value === undefined && expiresAtMs >= this.expiresAtMs
      )
    )
  }

  /** The write and what its writer had seen, as owners hold it. */
  recordWith({ dot, stamp, wallTime }: Version): WholeRecord {
    const { request, value, expiresAtMs, seenToSend } = this
    const sibling = {
      dot,
      request,
      wallTime,
      clusterMs: 0,
      value,
      superseded: withoutUnreadOrigin(seenToSend).writes,
      ...expiring(expiresAtMs)
    }
    return { context: afterPut(seenToSend.context, dot, stamp), siblings: [sibling] }
  }

  /**
   * Returns the record with this write applied, for the device's local view. It uses the best
   * version that is known: the record that was read back from the owners, or else the dot of the
   * receipt, or else a provisional dot.
   */
  onTopOf<Value extends ValueSize>(
    record: StoredRecord<Value | Uint8Array>
  ): StoredRecord<Value | Uint8Array> {
    const { request, value, expiresAtMs, seen, receipt } = this
    const readBack = receipt?.readBack
    // If the owners have answered that they knew the write already, the key is read again, and
    // `readBack` is the record from that read. It is shown in place of the write. Until the read
    // has succeeded, `readBack` is an empty record, so `record` is shown as it is. Only if both are
    // empty is the write itself shown, so that the key does not look absent.
    if (readBack !== undefined && readBack.siblings.length + record.siblings.length > 0)
      return mergeRecords(record, readBack)
    if (receipt !== undefined && !receipt.mayBeOfOtherAttempt)
      return mergeRecords(record, this.recordWith(receipt))
    const dot = provisionalDot(request)
    if (covers(record.context, dot)) return record
    const writes = [
      ...this.follows.map(earlier => ({ request: earlier, dot: provisionalDot(earlier) })),
      ...withExpiryMarkers(seen.writes, []),
      ...this.#expiryMarkers
    ]
    const write = {
      dot,
      request,
      wallTime: hybridTime(this.madeAtMs, []),
      clusterMs: 0,
      value,
      expiresAtMs
    }
    return mergeRecords(
      record,
      deltaOf(record, { context: seen.context, writes: beginningFirst(writes) }, write)
    )
  }
}
