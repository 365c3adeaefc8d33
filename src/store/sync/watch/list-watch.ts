/**
 * Keeps the live queries of one list up to date. Ada may show the newest 20 messages of a chat in
 * one tab, and all of them in another. Each such range has a *window*, which is its live result
 * (`range-window.ts`). All windows of the list share one `ListWatch`, in the tab that runs the
 * peer.
 *
 * The watch has in memory the items that the windows need. It reads them from the disk first, and
 * then gets their changes from its *source* (`list-source.ts`). The source is the owners' change
 * feed (`ListFollower`), or at a full replica the peer's own copies (`ReplicaSource`).
 *
 * A *span* is an interval of keys. It is *loaded* once the disk's items in it are in memory, and
 * *followed* while the source brings its changes. A *name* is a key as a string.
 *
 * The methods from `confirmed` to `replicaStored` implement `ViewWatch`, which documents them. The
 * local view calls them to look up a key in this watch, and to tell the watch of this peer's reads
 * and writes.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import {
  emptyRecord,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import type { ViewWatch } from '../local/local-view.ts'
import { isIn, spanOf, type Span } from '../local/spans.ts'
import { inSlices } from '../../engine/runtime/in-slices.ts'
import { Mismatches } from './mismatches.ts'
import { WatchedList, type MissingSpan } from './watched-list.ts'
import { ListFollower, smallListMax, type FollowerDependencies } from './list-follower.ts'
import type { ListSource } from './list-source.ts'
import { ReplicaSource } from './replica-source.ts'
import { RangeWindow } from './range-window.ts'
import type { WatchedPeer } from './watched-peer.ts'

export class ListWatch implements ViewWatch {
  readonly watched: WatchedList
  /**
   * A watch of a single key can take its value from this list. Each such watch has a callback here,
   * under the item's name, by which it learns of changes.
   */
  readonly itemListeners = new Map<string, () => void>()
  readonly #peer: WatchedPeer
  #source: ListSource
  readonly #windows = new Set<RangeWindow>()
  readonly #signal: AbortSignal
  readonly #failed: (error: unknown) => void
  #loading: Promise<void> | undefined
  #isFillDue = false

  /** It runs until the signal aborts. `failed` is called with an error that ends it. */
  constructor(
    peer: WatchedPeer,
    list: Uint8Array,
    signal: AbortSignal,
    failed: (error: unknown) => void
  ) {
    this.#peer = peer
    this.#signal = signal
    this.#failed = failed
    // This device's own reads and writes change the items too. If an item then keeps differing from
    // what the source has sent, `Mismatches` reads it again from the owners.
    const mismatches = new Mismatches({
      peer,
      signal,
      failed,
      items: () => this.watched.items,
      isCurrent: name => this.#source.isCurrent(name)
    })
    this.watched = new WatchedList(list, {
      peer,
      mismatchChanged: mismatches.track,
      changed: (name, shown) => this.#onItemChanged(name, shown)
    })
    const dependencies: FollowerDependencies = {
      peer,
      watched: this.watched,
      mismatches,
      signal,
      failed,
      loaded: () => this.#load(),
      wantsAll: () => this.#wantsAll(),
      missingSpan: () => this.#missingSpan('followed'),
      belongsInMemory: name => this.#belongsInMemory(name),
      // An app may show an item both in the list and by itself, through a watch of that one key.
      // That watch may not be copying from this list yet, so it gets the record too. If it lagged,
      // the user could edit its older value, and the newer write would briefly vanish from the
      // list.
      //
      // An *unproven* record is from a replica that may be stale. So its writes are merged in, but
      // it does not count as the owners' full answer.
      itemReceived: (key, record, isUnproven) => {
        for (const watch of peer.view.watchesOf(key)) {
          if (watch === this) continue
          if (isUnproven) watch.mergeWrites(key, record)
          else watch.applyAnswer(key, record)
        }
      },
      changed: () => {
        this.#notifyReaders()
        for (const listener of peer.view.onCurrent) listener()
      }
    }
    this.#source = peer.run.protocol.isFullReplica
      ? new ReplicaSource(dependencies, () => this.#setSource(new ListFollower(dependencies)))
      : new ListFollower(dependencies)
    signal.addEventListener('abort', () => {
      this.watched.items.close()
      this.#notifyReaders()
    })
  }

  /** True while items of the whole list are followed, or will be again once an owner answers. */
  get followsWholeList(): boolean {
    return this.#source.followsWholeList
  }

  get currentSpans(): readonly Span[] {
    return this.#source.isLive ? this.watched.followed : []
  }

  /** True while the feed has caught up. */
  get isLive(): boolean {
    return this.#source.isLive
  }

  /** True if the disk lacks an item that the feed has brought. */
  get hasLostCopies(): boolean {
    return this.#source.hasLostCopies
  }

  /** Reads the whole list again, so that the disk gets what it has lost. */
  beginAgain(): void {
    this.#source.beginAgain()
  }

  open(range: CheckedRange): RangeWindow {
    const window = new RangeWindow(this.#peer, this.#source, range)
    this.#windows.add(window)
    window.review()
    this.fillWindows()
    return window
  }

  close(window: RangeWindow): void {
    window.close()
    this.#windows.delete(window)
    this.fillWindows()
  }

  /** Soon loads what the windows lack, and drops what they no longer need. */
  fillWindows(): void {
    if (this.#isFillDue) return
    this.#isFillDue = true
    void Promise.resolve().then(() => {
      this.#isFillDue = false
      if (this.#signal.aborted) return
      this.#trim()
      void this.#load()
      this.#source.fillWindows()
    })
  }

  /** Call when the peer has gone online or offline, or its first download has begun or ended. */
  connectionChanged(): void {
    this.#source.connectionChanged()
    this.#notifyReaders()
  }

  /** Call when the peer runs on a storage that was lost and opened again. */
  async reopened(): Promise<void> {
    this.#source.beginAgain()
    await inSlices(this.#peer.run.clock, this.#refreshAll(), this.#signal)
  }

  confirmed(key: Uint8Array): WholeRecord | undefined {
    const name = toMapKey(key)
    const item = this.watched.items.all.get(name)
    // The key's state is known if the source or the disk has given its whole record. It is also
    // known if the source is up to date for this key: an item that is missing then does not exist.
    return item?.sourceRecord !== undefined || this.#source.isCurrent(name)
      ? (item?.record ?? emptyRecord)
      : undefined
  }

  isCurrent(key: Uint8Array): boolean {
    return this.#source.isCurrent(toMapKey(key))
  }

  recordArrival(name: string, current: readonly Span[]): void {
    this.watched.recordArrival(name, current)
  }

  applyAnswer(key: Uint8Array, record: WholeRecord): WholeRecord | undefined {
    const name = toMapKey(key)
    return this.#belongsInMemory(name)
      ? this.watched.items.applyAnswer(key, record, this.#source.isFilledBy(name))
      : undefined
  }

  mergeWrites(key: Uint8Array, record: WholeRecord): void {
    if (this.#belongsInMemory(toMapKey(key))) this.watched.items.mergeWrites(key, record)
  }

  dropLost(key: Uint8Array): void {
    if (this.#belongsInMemory(toMapKey(key))) this.watched.items.replace(key, emptyRecord)
  }

  ownWritesChanged(key: Uint8Array): void {
    if (this.#belongsInMemory(toMapKey(key))) this.watched.items.refresh(key)
  }

  markDropped(key: Uint8Array, record: StoredRecord): void {
    this.watched.items.markDropped(key, record)
  }

  replicaStored(key: Uint8Array, stored: StoredRecord): void {
    if (this.#source instanceof ReplicaSource) return this.#source.committed(key, stored)
    // While the feed is down, the replica is the only source of other writers' changes.
    if (this.#source.isLive || stored === emptyRecord || !this.#belongsInMemory(toMapKey(key)))
      return
    const { view } = this.#peer
    // The watch of the item's key gets the record too, as with `itemReceived` above.
    const add = (record: WholeRecord | undefined): void => {
      if (record !== undefined)
        for (const watch of view.watchesOf(key)) watch.mergeWrites(key, record)
    }
    view.stored.replica(key).then(add).catch(this.#failed)
  }

  #setSource(source: ListSource): void {
    this.#source = source
    for (const window of this.#windows) window.setFeed(source)
    this.#notifyReaders()
  }

  *#refreshAll(): Generator<undefined> {
    for (const key of this.#peer.view.overlay.keys(this.watched.list)) this.ownWritesChanged(key)
    for (const { key } of this.watched.items.all.values()) {
      this.watched.items.refresh(key)
      yield
    }
  }

  /**
   * True if changes of this item are applied in memory. While a span is being read, it is not known
   * yet where that span ends, so this is true for every item.
   */
  #belongsInMemory(name: string): boolean {
    const { items, loaded } = this.watched
    return (
      this.#loading !== undefined ||
      this.#source.isDownloading ||
      items.all.has(name) ||
      loaded.some(span => isIn(span, name))
    )
  }

  #onItemChanged(name: string, shown: WholeRecord): void {
    for (const window of this.#windows) window.changed(name, shown)
    this.itemListeners.get(name)?.()
    this.fillWindows()
  }

  #notifyReaders(): void {
    for (const window of this.#windows) window.review()
    for (const listener of this.itemListeners.values()) listener()
  }

  #wantsAll(): boolean {
    const all = spanOf({ list: this.watched.list })
    return [...this.#windows].some(
      ({ limit, span }) =>
        limit === Infinity && span.from === all.from && span.before === all.before
    )
  }

  #missingSpan(spans: 'loaded' | 'followed'): MissingSpan | undefined {
    for (const window of this.#windows) {
      const missing = window.missingSpan(this.watched[spans])
      if (missing !== undefined) return missing
    }
    return undefined
  }

  /** Resolves when the windows have all that the disk can give them. */
  #load(): Promise<void> {
    if (this.#loading === undefined && this.#missingSpan('loaded') === undefined)
      return Promise.resolve()
    return (this.#loading ??= this.#loadAll().catch(this.#failed))
  }

  async #loadAll(): Promise<void> {
    for (
      let missing = this.#missingSpan('loaded');
      missing !== undefined && !this.#signal.aborted;
      missing = this.#missingSpan('loaded')
    ) {
      await this.watched.load(missing, this.#signal)
      this.#notifyReaders()
    }
    this.#loading = undefined
  }

  /**
   * Drops the items that no window needs from memory. In a chat, each new message pushes an old one
   * out of the window. Trimming after each message would be expensive, so nothing is dropped until
   * the list has twice the needed items, plus `smallListMax`.
   */
  #trim(): void {
    const { visibleCount } = this.watched
    if (
      visibleCount <= smallListMax ||
      this.#loading !== undefined ||
      this.#source.isFilling ||
      this.#wantsAll()
    )
      return
    const needed = [...this.#windows].map(window => window.needed)
    const neededCount = needed.reduce((count, span) => count + this.watched.countIn(span), 0)
    if (visibleCount <= smallListMax + 2 * neededCount) return
    for (const window of this.#windows) window.dropBeyondLimit()
    this.watched.dropOutside(needed)
    this.#source.trimmed()
  }
}
