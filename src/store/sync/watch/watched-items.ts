/**
 * The state of a watch's keys in memory: what the owners have confirmed of each, and what callers
 * see. `key-watch.ts` uses it for one key, and the watch of a list for all its items.
 *
 * A watch has one *source*: the change feed of its list, or the reads of its key. Normally a record
 * from the source replaces the one here. The exception is a record that lacks a write which is on
 * the screen. Say that Ada's "milk" was acknowledged, and the source then sends the key without it.
 * There are three explanations:
 *
 * - The owner that sent the record lags behind.
 * - The write was lost.
 * - Ben has deleted it, and the owners have garbage-collected (*reaped*) his tombstone.
 *
 * So a recent write stays on the screen for now, and the key is a *mismatch* until `mismatches.ts`
 * has asked the other owners.
 *
 * Each item therefore has three records. `sourceRecord` is what the source sent last. `record` is
 * the *confirmed state* that results. `shown` is what callers see: that state, with this device's
 * own writes on top.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { DeadlineQueue } from '../../../dynamo/core/containers/deadline-queue.ts'
import {
  emptyRecord,
  isSameWrite,
  maximalSiblings,
  mergeRecords,
  type Sibling,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { compareRecords } from '../../../dynamo/core/versions/order.ts'
import { checksumOf, subtractHash, addHash } from '../../../dynamo/protocol/feed/list-sums.ts'
import { hasAll } from '../../../dynamo/protocol/requests/quorum-read.ts'
import { withHiddenWritesNamed } from '../local/hidden-writes.ts'
import { hasValue, type Confirmed } from '../local/stored-view.ts'
import type { WatchedPeer } from './watched-peer.ts'
import { reportContestedMove } from '../requests/departures.ts'

/** The longest timer for an expiry. Expiries are in wall time, which may jump. */
const reviewEveryMs = 30_000

export interface WatchedItem extends Confirmed {
  readonly name: string
  /**
   * The record that the source sent last, or that the disk had. It is `undefined` if all that is
   * known of the key are single writes, such as this device's own.
   */
  readonly sourceRecord: WholeRecord | undefined
  /** What callers see. It stays the same object until they could tell the difference. */
  readonly shown: WholeRecord
}

class MutableItem implements WatchedItem {
  readonly name: string
  record: WholeRecord = emptyRecord
  learnedMs = 0
  sourceRecord: WholeRecord | undefined
  shown: WholeRecord = emptyRecord
  /** The last record of this key that a full replica has dropped. */
  dropped: StoredRecord | undefined
  /** What `sourceRecord` adds to the checksum. */
  checksum = 0
  /** The wall time at which `#show` is to run for it again, as when its value expires. */
  reviewAtMs = Infinity

  constructor(name: string) {
    this.name = name
  }

  /** The key is computed on demand, because bytes take several times the memory of a string. */
  get key(): Uint8Array {
    return fromMapKey(this.name)
  }
}

export interface WatchedItemsDependencies {
  readonly peer: WatchedPeer
  /**
   * If true, keys leave memory when they are absent, or were deleted so long ago that no owner can
   * have their values. The watch of a list sets this, or it would keep every item that it ever had.
   */
  readonly dropsAbsentKeys: boolean
  /** Called when what is shown of a key has changed. */
  readonly changed: (name: string, shown: WholeRecord) => void
  /** Called when a key has become a mismatch, or has ceased to be one. */
  readonly mismatchChanged: (name: string, isMismatched: boolean) => void
}

export class WatchedItems {
  /**
   * The sum of a hash of each item's visible values, as the source has sent them. Comparing it with
   * an owner's sum shows whether this device has the same list.
   */
  checksum = 0
  readonly #dependencies: WatchedItemsDependencies
  readonly #items = new Map<string, MutableItem>()
  readonly #reviews = new DeadlineQueue<MutableItem>()
  #cancelReview: (() => void) | undefined
  #isClosed = false
  #keepsChecksum = false
  /**
   * The protocol's count of long absences, as it was last seen here. A change shows that this peer
   * is back from one.
   */
  #absences: number
  /** The wall time at which this peer was last found to be back from a long absence. */
  #returnedMs = -Infinity

  constructor(dependencies: WatchedItemsDependencies) {
    this.#dependencies = dependencies
    this.#absences = dependencies.peer.run.protocol.absences
  }

  get all(): ReadonlyMap<string, WatchedItem> {
    return this.#items
  }

  /** Only a change feed needs {@link checksum}, which costs a hash for each item. */
  keepChecksum(): void {
    this.#keepsChecksum = true
    for (const item of this.#items.values())
      if (item.sourceRecord !== undefined) this.#setSourceRecord(item, item.sourceRecord)
  }

  /** Adds an item as it is cached on the disk, unless the source has sent that item meanwhile. */
  load({ key, record, learnedMs }: Confirmed): WatchedItem {
    const item = this.#itemOf(key)
    if (item.sourceRecord !== undefined) return item
    item.record = mergeRecords(item.record, record)
    item.learnedMs = Math.max(item.learnedMs, learnedMs)
    this.#setSourceRecord(item, record)
    this.#show(item)
    return item
  }

  /**
   * Applies a record from owners, and returns the confirmed state. `isFromSource` is false if the
   * record does not come from this watch's source, as when the app calls `get` for an item of a
   * watched list.
   *
   * - A newer record replaces the one here.
   * - An earlier state of the same history is ignored: that owner lags.
   * - A concurrent or empty record is merged if the one here is recent. Otherwise it replaces it.
   *   The key may have been deleted and reaped since, and a merge would bring the deleted value
   *   back.
   */
  applyAnswer(key: Uint8Array, record: WholeRecord, isFromSource: boolean): WholeRecord {
    const item = this.#itemOf(key)
    // `order` describes the record in memory, not the answer. So `'older'` is the usual case, in
    // which the answer brings news, and `'newer'` means that the answer is behind.
    const order = compareRecords(item.record, record)
    // After a reap, a key begins a fresh history. So an earlier state of the same history cannot
    // come from a reap, and is ignored however old the record here is.
    const isEarlier = order === 'equal' || (order === 'newer' && record.siblings.length > 0)
    const isConcurrentOrEmpty = order !== 'older' && !isEarlier
    if (isConcurrentOrEmpty && this.#cannotHaveBeenReaped(item))
      item.record = mergeRecords(item.record, withHiddenWritesNamed(record, item.record))
    else if (!isEarlier) this.#setConfirmed(item, record)
    // Both records have the same writes, but the one here may be from a feed, which can leave out
    // each sibling's list of the writes that it has superseded. Those lists matter if a retried
    // write was stored twice: its second copy stays among the siblings, and is hidden only because
    // such a list names it (`local/hidden-writes.ts`). So with several siblings, the new record is
    // preferred.
    else if (order === 'equal' && record.siblings.length > 1) item.record = record
    // Of two equal records only one stays in memory.
    if (isFromSource) this.#setSourceRecord(item, order === 'equal' ? item.record : record)
    this.#show(item)
    return item.record
  }

  /**
   * Adds writes that are known to be stored: one that was acknowledged, or what the replica here
   * has got.
   */
  mergeWrites(key: Uint8Array, record: WholeRecord): void {
    const item = this.#itemOf(key)
    const merged = mergeRecords(item.record, record)
    if (merged !== item.record) this.#setConfirmed(item, merged)
    this.#show(item)
  }

  /**
   * Replaces the item's record without comparing the two. Use it for a record that settles the
   * matter: the answer of all owners, or the record that the watch of the key's list has.
   */
  replace(key: Uint8Array, record: WholeRecord): void {
    const item = this.#itemOf(key)
    if (!isSameState(item.record, record)) this.#setConfirmed(item, record)
    this.#setSourceRecord(item, record)
    this.#show(item)
  }

  /**
   * Call when the replica here has dropped this record. A full replica does so only after a delete.
   */
  markDropped(key: Uint8Array, record: StoredRecord): void {
    const item = this.#items.get(toMapKey(key))
    if (item !== undefined && this.#dependencies.peer.run.protocol.isFullReplica)
      item.dropped = record
  }

  /** Call when the own writes of a key have changed. */
  refresh(key: Uint8Array): void {
    this.#show(this.#itemOf(key))
  }

  /** Removes a key from memory, without reporting a change. */
  drop(name: string): void {
    this.checksum = subtractHash(this.checksum, this.#items.get(name)?.checksum ?? 0)
    this.#items.delete(name)
    this.#dependencies.mismatchChanged(name, false)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelReview?.()
  }

  #itemOf(key: Uint8Array): MutableItem {
    const name = toMapKey(key)
    const known = this.#items.get(name)
    if (known !== undefined) return known
    const item = new MutableItem(name)
    this.#items.set(name, item)
    return item
  }

  #setConfirmed(item: MutableItem, record: WholeRecord): void {
    // A return from a long absence must be noticed before `learnedMs` is set. If it were noticed
    // later, this new record would count as one from before the absence.
    this.#detectReturn()
    item.record = record
    item.learnedMs = this.#dependencies.peer.run.clock.wallMs()
  }

  #detectReturn(): void {
    const { protocol, clock } = this.#dependencies.peer.run
    if (protocol.absences !== this.#absences) this.#returnedMs = clock.wallMs()
    this.#absences = protocol.absences
  }

  #setSourceRecord(item: MutableItem, record: WholeRecord): void {
    const checksum = this.#keepsChecksum ? checksumOf(item.key, record) : 0
    this.checksum = addHash(subtractHash(this.checksum, item.checksum), checksum)
    item.checksum = checksum
    item.sourceRecord = record
  }

  /**
   * True if the record should stay on the screen although an owner has answered without it. The
   * record must go only if the key may have been deleted, and its tombstone garbage-collected
   * (*reaped*). Otherwise the owner merely lags, or has lost the record. So the record stays in
   * three cases:
   *
   * - The device has learned the record recently, and has not been away for long since.
   * - The device still has to hand the record to an owner.
   * - The record may be the last copy, because its owners are gone. It then stays until
   *   `mismatches.ts` has asked the new owners whether it was deleted.
   *
   * A full replica need not judge by time. It is its own source, and reports each record that it
   * drops.
   */
  #cannotHaveBeenReaped({ key, learnedMs, record, dropped }: MutableItem): boolean {
    const { protocol, clock } = this.#dependencies.peer.run
    if (protocol.isFullReplica) return !hasAll(dropped, record)
    this.#detectReturn()
    const isRecent =
      learnedMs >= this.#returnedMs &&
      Math.abs(clock.wallMs() - learnedMs) <= protocol.tombstoneGraceMs / 2
    return isRecent || protocol.hasHint(key) || protocol.mayHaveLastCopy(key)
  }

  /**
   * Works out what callers see of an item, and reports a change. It also drops an item that is gone
   * for good, or else schedules its next *review*, which is a further call of this method.
   */
  #show(item: MutableItem): void {
    const { peer, dropsAbsentKeys, changed, mismatchChanged } = this.#dependencies
    const { name, key, record, sourceRecord = emptyRecord } = item
    const shown = peer.view.stored.shown(key, record)
    reportContestedMove(peer.run, key, record)
    const isMismatched =
      (hasValue(record) || hasValue(sourceRecord)) && !isSameState(record, sourceRecord)
    mismatchChanged(name, isMismatched)
    const isGone =
      dropsAbsentKeys && !isMismatched && !hasValue(record) && !peer.view.overlay.has(key)
    // A deleted item keeps its tombstone in memory for the grace period, so that a stale answer
    // cannot show the value again.
    const forgetAtMs =
      record.siblings.length === 0 ? 0 : item.learnedMs + peer.run.protocol.tombstoneGraceMs
    if (isGone && forgetAtMs <= peer.run.clock.wallMs()) {
      this.drop(name)
      if (record.siblings.length > 0) peer.view.forgetDelete(key)
    } else this.#reviewAt(item, isGone ? forgetAtMs : this.#expiryMs(record, shown))
    if (looksTheSame(item.shown, shown)) return
    item.shown = shown
    changed(name, shown)
  }

  /**
   * Returns the wall time at which to check again whether a value has expired. A value that is
   * hidden as expired is checked regularly too, since it comes back if this device's clock proves
   * wrong.
   */
  #expiryMs(record: WholeRecord, shown: WholeRecord): number {
    const { clock, protocol } = this.#dependencies.peer.run
    let nextMs = Infinity
    for (const { value, expiresAtMs } of [...record.siblings, ...shown.siblings]) {
      if (value === undefined || expiresAtMs === undefined) continue
      const dueMs = expiresAtMs + protocol.clockLeadMs
      nextMs = Math.min(nextMs, dueMs > clock.wallMs() ? dueMs : clock.wallMs() + reviewEveryMs)
    }
    return nextMs
  }

  #reviewAt(item: MutableItem, atMs: number): void {
    if (atMs >= item.reviewAtMs) return
    const isFirst = atMs < this.#reviews.next()
    item.reviewAtMs = atMs
    this.#reviews.add(atMs, item)
    if (isFirst) this.#scheduleReview()
  }

  #scheduleReview(): void {
    const { clock } = this.#dependencies.peer.run
    this.#cancelReview?.()
    if (this.#isClosed || this.#reviews.next() === Infinity) return
    const delayMs = Math.min(Math.max(this.#reviews.next() - clock.wallMs(), 0), reviewEveryMs)
    this.#cancelReview = clock.schedule(delayMs, () => {
      for (let left = reviewsAtOnce; left > 0; left--) {
        const item = this.#reviews.takeDue(clock.wallMs())
        if (item === undefined) break
        item.reviewAtMs = Infinity
        if (this.#items.get(item.name) === item) this.#show(item)
      }
      this.#scheduleReview()
    })
  }
}

/** The most items that are reviewed in one task. Many may expire together. */
const reviewsAtOnce = 512

/**
 * True if callers see the same in both records. Having the same writes is not enough. One record
 * may know that a sibling is superseded, and hide it, while the other still shows it.
 */
function looksTheSame(a: WholeRecord, b: WholeRecord): boolean {
  return isSameState(a, b) && maximalSiblings(a).length === maximalSiblings(b).length
}

function isSameState({ siblings }: WholeRecord, { siblings: others }: WholeRecord): boolean {
  return (
    siblings === others ||
    (siblings.length === others.length &&
      siblings.every((one, index) => isSameWrite(one, others[index] as Sibling)))
  )
}
