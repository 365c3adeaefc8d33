/**
 * Prefetches one list that must be available offline. It is a watch of the whole list that no
 * screen reads, so it is fetched, checked and kept current as every live list is.
 *
 * `offline-lists.ts` has one `FetchedList` for each list that the app has named in `keepOffline`,
 * and calls `review` after each change. A list is *ready* once the disk has all of it, and the
 * device's ticket has the *grant* (the permission) to read it. A list that does not fit on the disk
 * is *given up*.
 *
 * The text of a Yjs document is not in its entry, but in a further list, its *log*. So a list of
 * documents has a `FetchedList` for each log, and is ready only when those are.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { logOf } from '../../../dynamo/core/log-name.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { offlineListsMax } from '../../../dynamo/core/limits.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import { textOf } from '../../support/text.ts'
import { ChangeFlag } from './change-flag.ts'
import type { ListWatch } from './list-watch.ts'
import type { WatchedPeer } from './watched-peer.ts'
import type { Watches } from './watches.ts'
import type { OfflineListStatus } from './patches.ts'

/** The pause before a failed watch begins again. A renewed ticket may bring a missing grant. */
const retryMs = 1000
/** How often in a row a list is fetched again because the disk has lost some of it. */
const refetchesMax = 2

export interface FetchedListDependencies {
  readonly peer: WatchedPeer
  readonly watches: Watches
  /** Called when the list, or what the disk has of it, may have changed. */
  readonly changed: () => void
}

export class FetchedList {
  readonly list: Uint8Array
  readonly #dependencies: FetchedListDependencies
  /** Is set from {@link start} until the list is given up. */
  #following: AbortController | undefined
  #watch: ListWatch | undefined
  #error: StoreError | undefined
  #refetches = 0
  /** By the names of their documents. */
  readonly #logs = new Map<string, FetchedList>()
  /**
   * Once the cache has the whole list, it stores a row that says so. This field tells whether that
   * row has reached the disk.
   */
  #completenessRow: 'nowhere' | 'being written' | 'on the disk' = 'nowhere'

  constructor(dependencies: FetchedListDependencies, list: Uint8Array) {
    this.#dependencies = dependencies
    this.list = list
  }

  /** False before {@link start}, and once the list has been given up. */
  get isFollowed(): boolean {
    return this.#following !== undefined
  }

  /**
   * True if the app can read the whole list offline. The disk must have all of it, and the ticket
   * must have its grant, which is missing while nobody is signed in.
   */
  get isReady(): boolean {
    const isGranted =
      this.#dependencies.peer.run.tickets?.grants('list', listPrefix(this.list)) !== false
    const hasLogs = [...this.#logs.values()].every(log => log.isReady)
    return this.#completenessRow === 'on the disk' && isGranted && hasLogs
  }

  /** What the list and its logs take in the cache. */
  get bytes(): number {
    const own = this.#dependencies.peer.view.cache.bytesOf(this.list)
    return [...this.#logs.values()].reduce((bytes, log) => bytes + log.bytes, own)
  }

  /** True while the cache has the whole list, but has not finished writing it to the disk. */
  get isBeingWritten(): boolean {
    return this.#completenessRow === 'being written'
  }

  get status(): OfflineListStatus {
    const kept = this.#dependencies.peer.view.cache.items(this.list).size
    const watched = this.#watch?.followsWholeList === true ? this.#watch.watched : undefined
    const logs = [...this.#logs.values()]
    const error = this.#error ?? logs.find(log => log.#error)?.status.error
    const isLive = [this, ...logs].every(each => each.#watch?.isLive === true)
    return {
      list: textOf(this.list),
      isReady: this.isReady,
      isCurrent: isLive && watched !== undefined,
      entries: watched?.visibleCount ?? kept,
      error: error && { code: error.code, message: error.message }
    }
  }

  start(): void {
    for (const log of this.#logs.values()) log.start()
    if (this.#following !== undefined) return
    this.#following = new AbortController()
    this.#error = undefined
    this.#refetches = 0
    void this.#follow(this.#following.signal)
  }

  /**
   * Stops fetching, but leaves `isFollowed` true on purpose, because that flag keeps the cache from
   * evicting this list. While the peer stops, its last reads still add copies to the cache. Without
   * the flag, those copies could push this list out.
   */
  stop(): void {
    this.#following?.abort()
    this.#watch = undefined
    for (const log of this.#logs.values()) log.stop()
  }

  /** Lets the cache evict a list that is no longer fetched, and its logs. */
  release(): void {
    this.#dependencies.peer.view.cache.release(toMapKey(this.list))
    for (const log of this.#logs.values()) log.release()
    this.#logs.clear()
  }

  /** Stops fetching a list that does not fit, and tells the application. */
  giveUp(why: string): void {
    const { options, events } = this.#dependencies.peer.run
    const message =
      `The list ${JSON.stringify(textOf(this.list) ?? '')} cannot be kept offline: ${why}. ` +
      'Keep fewer lists offline, free some space, or raise keptBytesMax and storageBytesMax.'
    this.stop()
    this.#following = undefined
    this.#error = new StoreError('ERR_QUOTA', message)
    options.logger.warn('a list cannot be kept offline', { message })
    events.emit('error', { code: 'ERR_QUOTA', message, outcome: 'none' })
  }

  /**
   * Checks what the disk has of the list. Returns true if the disk has lost some items, and the
   * list is now fetched again. After `refetchesMax` such losses in a row, it is given up instead.
   */
  review(): boolean {
    this.#followLogs()
    return [this, ...this.#logs.values()].filter(each => each.#reviewItems()).length > 0
  }

  #followLogs(): void {
    const documents = this.#watch?.watched.documents
    if (documents === undefined) return
    if (documents.size > offlineListsMax)
      return this.giveUp(`it has more than ${offlineListsMax} documents`)
    for (const [name, log] of this.#logs) {
      if (documents.has(name)) continue
      log.stop()
      log.release()
      this.#logs.delete(name)
    }
    for (const name of documents) {
      if (this.#logs.has(name)) continue
      const log = new FetchedList(this.#dependencies, logOf(fromMapKey(name)))
      // After a reload the disk has the log already, and the list must not look unready for a moment.
      if (log.#isWhole) log.#completenessRow = 'on the disk'
      this.#logs.set(name, log)
      log.start()
    }
  }

  #reviewItems(): boolean {
    if (!this.isFollowed || !this.#isWhole) this.#completenessRow = 'nowhere'
    else if (this.#completenessRow === 'nowhere') void this.#awaitCompletenessRow()
    if (this.#watch?.hasLostCopies !== true) return false
    if (this.#refetches++ < refetchesMax) this.#watch.beginAgain()
    else this.giveUp('the storage does not take all of its entries')
    return this.isFollowed
  }

  /** A full replica's list does not count as whole while its first download is under way. */
  get #isWhole(): boolean {
    const { view, run } = this.#dependencies.peer
    return view.cache.isWhole(this.list) && !run.protocol.isPartlySynced
  }

  async #awaitCompletenessRow(): Promise<void> {
    const { peer, changed } = this.#dependencies
    this.#completenessRow = 'being written'
    await peer.view.cache.written()
    this.#completenessRow = this.#isWhole ? 'on the disk' : 'nowhere'
    if (this.isReady) this.#refetches = 0
    changed()
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { peer, watches, changed } = this.#dependencies
    while (!signal.aborted && !peer.isStopped) {
      try {
        await watches.holdList(this.list, signal, watch => {
          this.#watch = watch
          if (watch.isLive) this.#error = undefined
          changed()
        })
      } catch (error) {
        if (signal.aborted) return
        this.#watch = undefined
        this.#error = isStoreError(error)
          ? error
          : new StoreError('ERR_INTERNAL', 'An offline list has failed.', { cause: error })
        changed()
        const ended = new ChangeFlag()
        signal.addEventListener('abort', ended.set)
        await ended.waitAtMost(peer.run.clock, retryMs)
        signal.removeEventListener('abort', ended.set)
      }
    }
  }
}
