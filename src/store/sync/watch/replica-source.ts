/**
 * Keeps a watched list up to date from this peer's own full replica. `list-watch.ts` uses it in
 * place of an owner's change feed (`list-follower.ts`), and both implement `ListSource`. Each item
 * is read from the disk once, and later changes come from the replica's commits. So it needs no
 * lease, cursor or checksum.
 *
 * The invariant: within the followed spans, each item in memory has the replica's record, unless a
 * commit of it is queued here. This class repairs nothing. When the invariant is in doubt, as after
 * a failed read or a lost storage, this source ends, and the watch goes on with the change feed.
 *
 * A *span* is an interval of the list's keys, and is *followed* once it is loaded and kept current.
 * In this file, a list is *orphaned* during the replica's first download, when it may lack any
 * item. The *overlay* has this device's own writes, which are shown on top.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import {
  valueBytes,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { isCovered, isIn, spanOf, type Span } from '../local/spans.ts'
import type { ListSource, SourceDependencies } from './list-source.ts'
import { OutboxReport } from './outbox-report.ts'
import type { WatchedList } from './watched-list.ts'

interface Commit {
  readonly key: Uint8Array
  readonly record: StoredRecord
}

export class ReplicaSource implements ListSource {
  readonly watched: WatchedList
  // Other sources read from the owners to *fill* a live query that lacks items. This source never
  // does, so `isFilling` and `isFilledBy` are always false.
  readonly isFilling = false
  readonly downloaded: readonly Span[] = []
  /** True during a first download, and until its last commit is applied. */
  isOrphaned: boolean
  readonly #dependencies: SourceDependencies
  readonly #useFeed: () => void
  readonly #isDiskIntact: () => boolean
  readonly #outboxReport: OutboxReport
  readonly #ended = new AbortController()
  /**
   * The commits that wait to be applied. They are applied in order, even if one of them has to wait
   * for the disk. Moving an item is a put of its new key and then a delete of its old key. If the
   * delete overtook the put, the item would vanish from the screen for a moment.
   */
  readonly #queue = new Set<Commit>()
  #state: 'loading' | 'live' | 'ended' = 'loading'

  constructor(dependencies: SourceDependencies, useFeed: () => void) {
    const { peer, watched, signal } = dependencies
    this.watched = watched
    this.isOrphaned = peer.run.protocol.isPartlySynced
    this.#dependencies = dependencies
    this.#useFeed = useFeed
    this.#isDiskIntact = peer.view.cache.guard(watched.list)
    this.#outboxReport = new OutboxReport(dependencies, this)
    peer.run.events.add('storage:lost', () => this.beginAgain(), { signal: this.#ended.signal })
    signal.addEventListener('abort', () => this.#end())
  }

  get isLive(): boolean {
    return this.#state === 'live'
  }

  get isDownloading(): boolean {
    return this.#dependencies.missingSpan() !== undefined
  }

  get followsWholeList(): boolean {
    return isCovered(this.watched.followed, spanOf({ list: this.watched.list }))
  }

  get hasLostCopies(): boolean {
    return !this.#isDiskIntact()
  }

  isCurrent(name: string): boolean {
    return this.isLive && this.watched.followed.some(span => isIn(span, name))
  }

  isFilledBy(): boolean {
    return false
  }

  /**
   * Called when the *windows*, the results of the list's live queries, have changed. A window may
   * then need items that are not in memory. This waits until the watch has loaded those from the
   * disk, and then marks the loaded spans as followed.
   */
  fillWindows(): void {
    const { loaded, failed } = this.#dependencies
    if (this.isLive && !this.isDownloading) return
    loaded()
      .then(() => this.#followLoaded())
      .catch(failed)
  }

  trimmed(): void {
    this.#dependencies.changed()
  }

  /**
   * Call when the peer has gone online or offline, and when the replica's first download begins or
   * ends. The list stays orphaned until the last commit of that download has been applied here.
   */
  connectionChanged(): void {
    const { protocol } = this.#dependencies.peer.run
    if (!protocol.isFullReplica) return this.beginAgain()
    const isOrphaned = protocol.isPartlySynced || (this.isOrphaned && this.#queue.size > 0)
    if (isOrphaned === this.isOrphaned) return
    this.isOrphaned = isOrphaned
    this.#markComplete()
    this.#dependencies.changed()
  }

  /** Ends this source, and has the watch go on with the change feed. */
  beginAgain(): void {
    if (this.#state === 'ended') return
    this.#end()
    this.#useFeed()
  }

  /**
   * Call when the replica has committed this record. An empty one stands for a copy that it has
   * dropped.
   */
  committed(key: Uint8Array, record: StoredRecord): void {
    // The commit is applied in a microtask. This call comes from within a step of the protocol, and
    // applying it tells the outbox, which may begin steps of its own.
    if (this.#queue.add({ key, record }).size === 1)
      Promise.resolve()
        .then(() => this.#drain())
        .catch(this.#dependencies.failed)
  }

  #followLoaded(): void {
    const { watched, changed } = this.#dependencies
    if (this.#state === 'ended') return
    if (watched.hasFailedToLoad || this.hasLostCopies) return this.beginAgain()
    for (const span of watched.loaded) watched.follow(span)
    this.#state = 'live'
    this.#markComplete()
    this.#outboxReport.restart()
    changed()
  }

  /**
   * Marks the followed spans as complete on the disk. After a reload, the page then knows that the
   * list is whole before its engine runs.
   */
  #markComplete(): void {
    if (this.isOrphaned || this.hasLostCopies) return
    const { list, followed } = this.watched
    for (const span of followed) this.#dependencies.peer.view.cache.markComplete(list, span)
  }

  async #drain(): Promise<void> {
    const { peer, belongsInMemory } = this.#dependencies
    const slice = new TimeSlice(peer.run.clock)
    for (const commit of this.#queue) {
      const { key, record } = commit
      if (belongsInMemory(toMapKey(key)) || peer.view.overlay.has(key)) {
        // A large value is stored in a row of its own, so the committed record may lack its bytes.
        // The whole record is then read from the disk.
        const whole = isWhole(record) ? record : await peer.view.stored.replica(key)
        if (whole === undefined || this.#state === 'ended') return this.beginAgain()
        this.#apply(key, whole)
      }
      const paused = slice.pauseAfterRow(valueBytes(record))
      if (paused !== undefined) await paused
      this.#queue.delete(commit)
    }
    if (this.#state !== 'ended') this.connectionChanged()
  }

  #apply(key: Uint8Array, record: WholeRecord): void {
    const { peer, watched, itemReceived } = this.#dependencies
    // `true` says that the record comes from the list's own source, and not from some other read.
    watched.items.applyAnswer(key, record, true)
    // The other watches of this key get the record too. The last argument is `isUnproven`, which
    // marks a record from a replica that may lag. It is false, because a full replica answers its
    // own reads, so its record counts as the owners' answer.
    itemReceived(key, record, false)
    peer.view.overlay.confirmed(key, record)
  }

  #end(): void {
    this.#state = 'ended'
    this.#ended.abort()
    this.#queue.clear()
    this.watched.followed = []
    this.#outboxReport.restart()
  }
}
