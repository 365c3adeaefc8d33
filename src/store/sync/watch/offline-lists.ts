/**
 * Manages the *offline lists*: those that the application has named in `keepOffline`, so that all
 * their items are on the device when it has no network. Their names are stored in one row on the
 * disk, so they stay offline lists after a restart. This class runs in the tab that runs the peer.
 *
 * Each list has a `FetchedList`, which downloads it into the cache and keeps it current. A list is
 * *ready* once the disk has all of it. If the lists do not fit, some are *given up*: they stay
 * named, but are no longer fetched (`isFollowed` is false). `#review` decides that after each
 * change, and tells the tabs how far the lists are.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { documentOf, isLogName } from '../../../dynamo/core/document-log.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { offlineListsMax } from '../../../dynamo/core/limits.ts'
import { itemKey, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { Mutex } from '../../support/mutex.ts'
import { isSameData } from '../../support/same-data.ts'
import { reasonOf, textOf } from '../../support/text.ts'
import { readOfflineLists, writeOfflineLists } from '../local/offline-row.ts'
import type { WatchedPeer } from './watched-peer.ts'
import type { Watches } from './watches.ts'
import { FetchedList, type FetchedListDependencies } from './fetched-list.ts'
import type { OfflineUpdate } from './patches.ts'

/** How long changes are collected before the lists are looked at. */
const reviewMs = 50

export class OfflineLists {
  readonly #peer: WatchedPeer
  readonly #dependencies: FetchedListDependencies
  /** By name, in the order in which they were asked for. */
  readonly #lists = new Map<string, FetchedList>()
  readonly #listeners = new Set<(update: OfflineUpdate) => void>()
  readonly #mutex = new Mutex()
  /** True once `#lists` includes the names from the stored row. A reopened storage resets it. */
  #hasReadRow = false
  #lastUpdate: OfflineUpdate | undefined
  #cancelReview: (() => void) | undefined

  constructor(peer: WatchedPeer, watches: Watches) {
    this.#peer = peer
    this.#dependencies = { peer, watches, changed: this.#reviewSoon }
    peer.run.events.add('storage:reopened', () => this.#attach(), undefined)
    peer.stopped.addEventListener('abort', () => {
      this.#cancelReview?.()
      for (const list of this.#lists.values()) list.stop()
    })
    this.#attach()
  }

  /** Resolves when the change is on the disk. */
  change(added: readonly Uint8Array[], removed: readonly Uint8Array[]): Promise<void> {
    return this.#mutex.run(() => this.#change(added, removed))
  }

  /** Tells the state as soon as it is known, and after each change. Returns the way to stop. */
  follow(listener: (update: OfflineUpdate) => void): () => void {
    this.#listeners.add(listener)
    if (this.#lastUpdate !== undefined) listener(this.#lastUpdate)
    return () => void this.#listeners.delete(listener)
  }

  /**
   * Hooks into the current cache, and loads the names from the disk. It runs again when the storage
   * is reopened, and then writes back the names that a wiped storage has lost.
   */
  #attach(): void {
    const { view, run } = this.#peer
    view.cache.onLoss = () => (this.#lists.size > 0 ? this.#reviewSoon() : undefined)
    view.cache.onListDropped = list => {
      run.options.logger.warn('a list is not kept, for lack of room', { list: textOf(list) })
      run.events.emit('list:dropped', { list: textOf(list) })
    }
    this.#hasReadRow = false
    const known = [...this.#lists.values()].map(({ list }) => list)
    this.change(known, []).catch((error: unknown) => {
      if (!this.#peer.isStopped)
        run.options.logger.warn('the offline lists cannot be loaded', { reason: reasonOf(error) })
    })
  }

  async #change(added: readonly Uint8Array[], removed: readonly Uint8Array[]): Promise<void> {
    const { view, run } = this.#peer
    await view.cache.load()
    const before = this.#hasReadRow
      ? [...this.#lists.values()].map(({ list }) => list)
      : await readOfflineLists(run.storage)
    const wanted = new Map([...before, ...added].map(list => [toMapKey(list), list]))
    for (const list of removed) wanted.delete(toMapKey(list))
    if (wanted.size > offlineListsMax)
      throw new StoreError(
        'ERR_OVERLOADED',
        `A device keeps at most ${offlineListsMax} lists offline. Take some back first.`
      )
    // A call either adds or removes, so the number tells whether anything has changed.
    if (wanted.size !== before.length)
      await writeOfflineLists(view.cache.freeingSpace(), [...wanted.values()])
    if (this.#peer.isStopped) return
    // If the storage was reopened during the awaits above, the peer has a new `view`, and the row
    // of that storage has yet to be read.
    this.#hasReadRow = view === this.#peer.view
    this.#setLists(wanted)
  }

  /**
   * Makes these the offline lists. Those that did not fit are tried again, because there may be
   * room now.
   */
  #setLists(wanted: ReadonlyMap<string, Uint8Array>): void {
    const { cache } = this.#peer.view
    for (const [name, list] of this.#lists) {
      if (wanted.has(name)) continue
      list.stop()
      this.#lists.delete(name)
      list.release()
    }
    for (const [name, list] of wanted) {
      const fetched = this.#lists.get(name) ?? new FetchedList(this.#dependencies, list)
      this.#lists.set(name, fetched)
      fetched.start()
    }
    // This keeps the cache from evicting the items of these lists. `cache.release` undoes that.
    const has = (name: string): boolean =>
      (this.#lists.get(name) ?? this.#listWithLog(name))?.isFollowed === true
    cache.need({ offlineLists: { has } })
    this.#review()
  }

  /** Goes by the name alone, so that a log is safe after a reload, before its list is loaded. */
  #listWithLog(name: string): FetchedList | undefined {
    const key = isLogName(name)
      ? documentOf(itemKey(fromMapKey(name), Uint8Array.of(0)))
      : undefined
    const list = key && partsOf(key)?.[0]
    return list && this.#lists.get(toMapKey(list))
  }

  readonly #reviewSoon = (): void => {
    if (this.#peer.isStopped) return
    this.#cancelReview ??= this.#peer.run.clock.schedule(reviewMs, () => {
      this.#cancelReview = undefined
      this.#review()
    })
  }

  /**
   * Checks the lists against the disk: gives up those that do not fit, fetches again what was lost,
   * frees space for that, and tells the listeners if the state has changed.
   */
  #review(): void {
    const { view, run } = this.#peer
    const { cache } = view
    const bytesMax = cache.offlineBytesMax
    // A browser's quota may shrink. Lists are given up only while the device is online, so that a
    // user never loses them just when she needs them.
    if (run.connectivity.isConnected) this.#makeFit(bytesMax)
    const lists = [...this.#lists.values()]
    // Each list checks itself against the disk. `review` is true if it must fetch lost items again.
    const hasLost = lists.filter(list => list.review()).length > 0
    const bytes = this.#bytes()
    // A list may have lost items because other cached copies had filled the storage. The offline
    // lists may still grow by `bytesMax - bytes`. Whatever the storage's free space lacks of that
    // is made up by evicting those other copies.
    const storage = run.storage.status()
    if (hasLost && storage.bytesMax !== undefined)
      cache.evict(bytesMax - bytes - (storage.bytesMax - storage.bytes))
    for (const list of lists) if (!list.isFollowed) list.release()
    cache.evictOverLimit()
    // No first update is sent while the cache is still writing a complete list to the disk. That
    // list is not ready yet, so the page would show "ready for offline" as off for a moment after a
    // reload.
    if (this.#lastUpdate === undefined && lists.some(({ isBeingWritten }) => isBeingWritten)) return
    const update = { lists: lists.map(list => list.status), bytes, bytesMax }
    if (isSameData(update, this.#lastUpdate)) return
    this.#lastUpdate = update
    for (const listener of [...this.#listeners]) listener(update)
  }

  /**
   * Gives up the largest lists until the others fit. Lists that are on the disk already are given
   * up last, so that asking for a new list does not cost the user one that she has.
   */
  #makeFit(bytesMax: number): void {
    let bytes = this.#bytes()
    if (bytes <= bytesMax) return
    const lists = this.#followed().sort(
      (a, b) => Number(a.isReady) - Number(b.isReady) || b.bytes - a.bytes
    )
    for (const each of lists) {
      if (bytes <= bytesMax) return
      bytes -= each.bytes
      each.giveUp(`the offline lists need more than the ${bytesMax} bytes that they may take`)
    }
  }

  #followed(): FetchedList[] {
    return [...this.#lists.values()].filter(({ isFollowed }) => isFollowed)
  }

  #bytes(): number {
    return this.#followed().reduce((bytes, list) => bytes + list.bytes, 0)
  }
}
