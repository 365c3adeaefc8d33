/**
 * Keeps one secondary index of a list up to date on this device. Its `IndexFamily` starts it, and
 * `queries.ts` reads it. The index is a sorted set of *rows*, each an index key with its entry's
 * id. They come from three places:
 * - The *stored index* follows the list's change *feed*, and is committed with the feed's cursor.
 * - The *overlay*, in memory, has the entries whose value on this device differs from the feed's,
 *   as after the device's own edit.
 * - A *scan* of the cached copies replaces the stored index on a client that reaches no server.
 *
 * The overlay remembers which writes the feed has brought (its *reports*), so that it knows when
 * the stored index has caught up with an entry. Those reports describe the present stored rows. So
 * whenever the rows are replaced, `forgetReports` drops the reports, and has the overlay's entries
 * read again.
 *
 * The work goes in *rounds* (`#run`). A round follows the feed (`#follow`), and meanwhile finds out
 * when the index can answer (`#settle`). Three flags tell how far it is:
 * - *whole*: the index has been through the entire list, now or in an earlier visit. An earlier
 *   visit does not count for an open function (`identity/closed-source.ts`).
 * - *current*: the feed has caught up with the list's owners.
 * - *settled*: the index has all that the device can know. Online, that needs a current feed. On a
 *   train, Ada's index is settled once it has her unsent edits and her cached copies.
 */
import { isStoreError, type StoreError } from '../dynamo/core/errors.ts'
import { toHex } from '../dynamo/core/bytes/bytes.ts'
import type { ListChanges } from '../store/api/changes.ts'
import { TimeSlice } from '../store/engine/runtime/time-slice.ts'
import type { IndexRecords } from '../store/extension/index-records.ts'
import { Mutex } from '../store/support/mutex.ts'
import { pause } from '../store/support/pause.ts'
import { untilAborted } from '../store/support/wait.ts'
import { storageErrorOf, type DeviceIndexes, type ListListener } from './device-indexes.ts'
import { indexAll, type EntryRows, type Indexer } from './entry-rows.ts'
import { scanList, unlessUnknown } from './list-scan.ts'
import { memoryRecords } from './memory-records.ts'
import { Overlay } from './overlay.ts'
import { Superseded, type MaybeYield } from './sorted-rows.ts'
import { StoredIndex } from './stored-index.ts'

/** Changes are committed in batches. What a crash loses before that comes again from the feed. */
const commitDelayMs = 1000
/**
 * If the feed has brought this many entries while catching up, they are committed at once. The user
 * may close the page before `commitDelayMs` is over.
 */
const urgentEntriesMin = 32
/**
 * Each write of this tab marks its entry as *stale*, so that the next query reads that entry
 * separately. After a bulk write, that would take thousands of reads.
 *
 * A full replica has a cheaper way. Its feed comes from the device's own storage, and so has the
 * device's writes at once. Beyond this many stale entries, an index on a full replica therefore
 * marks no more of them. It restarts the feed, and queries wait until the feed has caught up.
 */
const staleEntriesMax = 512
const retryMs = 500

export interface IndexSource<Value> {
  readonly list: string
  /** Where the rows are stored. Without it they are in memory. */
  readonly place: string | undefined
  /** True if the rows at that place may be those of another function with the same source. */
  readonly isOpen: boolean
  /** Resolves when the index that had the place before has made its last commit. */
  readonly vacated: Promise<void> | undefined
  readonly index: Indexer<Value>
}

export class RunningIndex<Value> implements ListListener {
  readonly device: DeviceIndexes
  readonly list: string
  readonly index: Indexer<Value>
  readonly overlay = new Overlay()
  /**
   * Each is called after a change, with the ids of the entries whose values may differ. The list is
   * empty if only the index's state has changed, such as `isSettled`.
   */
  readonly watchers = new Set<(changed: readonly string[] | 'all') => void>()
  /** True while the feed has caught up. */
  isCurrent = false
  /** True once the index has all that the device can know now. Until then it may be outdated. */
  isSettled = false
  /** True from the loss of the stored rows, as after an erasure, until the index has settled again. */
  isRecovering = false
  /**
   * Rises at each restart, and when the feed begins anew. A query that has run across that may have
   * seen outdated rows.
   */
  generation = 0
  /** Why the feed has failed. The feed is tried again. */
  error: StoreError | undefined
  /** Why the index is kept in memory only. */
  storageError: StoreError | undefined
  readonly #mutex = new Mutex()
  readonly prefix: string
  readonly #isOpen: boolean
  readonly #ending = new AbortController()
  readonly #unsubscribe: () => void
  #records: IndexRecords
  #stored: StoredIndex | undefined
  /** The rows of a scan, which stand in for the stored ones until the feed has caught up. */
  #scanned: StoredIndex | undefined
  /**
   * True while a new member of a group still downloads the list. Her feed comes from her own
   * replica, so it is current although entries are missing.
   */
  #isListPartial = false
  #round = new AbortController()
  /** Is set while a commit is scheduled. */
  #cancelCommit: (() => void) | undefined

  constructor(device: DeviceIndexes, { list, place, isOpen, vacated, index }: IndexSource<Value>) {
    this.device = device
    this.list = list
    this.index = index
    this.prefix = device.prefixOf(place ?? '')
    this.#isOpen = isOpen
    this.#records = (place === undefined ? undefined : device.records) ?? memoryRecords()
    if (vacated !== undefined) void this.#mutex.run(() => vacated)
    device.listeners.add(this)
    this.#unsubscribe = device.peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      this.#cancelCommit?.()
      this.restart()
    })
    void this.#run()
  }

  get isWhole(): boolean {
    const rows = this.#scanned ?? this.#stored
    return !this.#isListPartial && rows?.state.isWhole === true && !rows.isBeingChecked
  }

  /** True while the stored rows may be those of another function. */
  get isBeingChecked(): boolean {
    return (this.#scanned ?? this.#stored)?.isBeingChecked === true
  }

  get entries(): number {
    return (this.#scanned ?? this.#stored)?.state.entries ?? 0
  }

  /**
   * Begins a new round. The index is unsettled until the owners answer, or are found to be away.
   */
  restart(): void {
    this.#round.abort()
    this.generation++
    this.isCurrent = this.isSettled = false
    this.#notify([])
  }

  /** Stops following the list, and resolves after the last commit. */
  end(): Promise<void> {
    this.#ending.abort()
    this.#round.abort()
    this.#unsubscribe()
    this.device.listeners.delete(this)
    return this.flush()
  }

  /** Called when this tab has written an entry. `dot` is the id of that write, if it is known. */
  written(id: string, dot: string | undefined): void {
    const isBulk = this.overlay.stale.size >= staleEntriesMax && !this.overlay.has(id)
    if (!isBulk || !this.device.isFullReplica) this.#markStale(id, dot)
    else if (!this.#round.signal.aborted) this.restart()
  }

  /** Called when the peer reports a change of its own copy of an entry, or of its outbox. */
  changed(id: string): void {
    // A feed that works brings this change by itself.
    const isWithoutFeed = this.isSettled && !this.isCurrent
    if (this.overlay.has(id) || isWithoutFeed) this.#markStale(id)
  }

  /** Called when this tab has cleared the whole list. */
  cleared(): void {
    this.overlay.forgetReports()
    this.restart()
  }

  async flush(): Promise<void> {
    if (this.#cancelCommit !== undefined) await this.#commit().catch(() => undefined)
    await this.#mutex.settled()
  }

  /** Runs `read` on the rows, while nothing changes them. */
  reading<Result>(
    read: (rows: StoredIndex, maybeYield: MaybeYield) => Promise<Result>
  ): Promise<Result> {
    return this.#withStored((stored, maybeYield) => read(this.#scanned ?? stored, maybeYield))
  }

  #markStale(id: string, dot?: string): void {
    this.overlay.markStale(id, dot)
    this.#notify([id])
  }

  #notify(changed: readonly string[] | 'all'): void {
    for (const watcher of this.watchers) watcher(changed)
  }

  timeSlice(): MaybeYield {
    const slice = new TimeSlice(this.device.engineLink.clock)
    return () => slice.pauseIfOver()
  }

  /**
   * Runs `work` on the stored index, under the mutex. If another tab has committed first, or an
   * erasure has deleted the stored index, that is loaded again. If the disk fails, it is replaced
   * by one in memory. In both cases a new round begins, and `work` runs again.
   *
   * The other tab's open function may differ from this one. So an index of an open function leaves
   * the disk to that tab, and goes on in memory.
   */
  #withStored<Result>(
    work: (stored: StoredIndex, maybeYield: MaybeYield) => Promise<Result>
  ): Promise<Result> {
    return this.#mutex.run(async () => {
      for (;;) {
        this.device.stopped.throwIfAborted()
        try {
          const stored = (this.#stored ??= await this.#load())
          const result = await work(stored, this.timeSlice())
          if (stored.state.isWhole) stored.trim()
          return result
        } catch (error) {
          this.device.stopped.throwIfAborted()
          if (!(error instanceof Superseded)) this.#fallBackToMemory(error)
          else if (this.#isOpen) this.#records = memoryRecords()
          this.#stored = undefined
          this.isRecovering = true
          this.overlay.forgetReports()
          this.restart()
          this.#notify('all')
        }
      }
    })
  }

  async #load(): Promise<StoredIndex> {
    const stored = new StoredIndex(this.#records, this.prefix)
    await stored.load()
    if (this.#isOpen) stored.distrust()
    // Entries that are unreadable, or that an expiry will change, have no stored rows. Marking them
    // makes the next query read them into the overlay.
    for (const id of await stored.idsToReread()) this.overlay.markStale(id)
    return stored
  }

  /**
   * Keeps the index in memory from now on, because the disk has failed. The stored index is
   * deleted, because it may be damaged, or its space may be needed.
   */
  #fallBackToMemory(cause: unknown): void {
    if (this.#records !== this.device.records) throw cause
    this.storageError = storageErrorOf(cause)
    this.#records.write({ clearedPrefix: this.prefix, records: [] }).catch(() => undefined)
    this.#records = memoryRecords()
  }

  /** Each *round* follows the feed from the stored cursor, until `restart` or an error ends it. */
  async #run(): Promise<void> {
    const { stopped, engineLink } = this.device
    while (!stopped.aborted && !this.#ending.signal.aborted) {
      this.#round = new AbortController()
      const { signal } = this.#round
      try {
        const cursor = await this.#withStored(async ({ state }) => state.cursor)
        await untilAborted([signal], () =>
          Promise.all([this.#follow(cursor, signal), this.#settle(signal)])
        )
      } catch (error) {
        if (isStoreError(error)) this.error = error
        this.restart()
        await pause(engineLink.clock, retryMs, stopped)
      }
    }
  }

  /** Applies each page of the feed to the stored index, and schedules its commit. */
  async #follow(cursor: string | undefined, signal: AbortSignal): Promise<void> {
    let catchUpEntries = 0
    for await (const page of this.device.peer.changes(this.list, { cursor, signal })) {
      const entries = await indexAll(this.index, page.changes, this.timeSlice())
      const [wasCurrent, wasBeingChecked] = [this.isCurrent, this.isBeingChecked]
      await this.#withStored(async (stored, maybeYield) => {
        if (!signal.aborted) await this.#apply(stored, page, entries, maybeYield)
        if (!signal.aborted) this.isCurrent = page.isCurrent
      })
      if (signal.aborted) return
      this.error = undefined
      // The feed has just lost the list's owners. Another tab may have made an edit a moment ago,
      // which `changed` has ignored, because it expected the feed to bring it. That edit is now
      // stuck in the outbox, so the outbox is read.
      if (wasCurrent && !page.isCurrent) await this.#readOutbox()
      if (this.#ending.signal.aborted) return
      this.#cancelCommit ??= this.device.engineLink.clock.schedule(
        commitDelayMs,
        () => void this.flush()
      )
      catchUpEntries = wasCurrent ? 0 : catchUpEntries + entries.length
      if (page.isCurrent && catchUpEntries >= urgentEntriesMin) void this.flush()
      this.#notify(
        page.reset || wasBeingChecked !== this.isBeingChecked ? 'all' : entries.map(({ id }) => id)
      )
    }
    // A feed ends by itself only when its peer stops.
    await pause(this.device.engineLink.clock, retryMs, signal)
    if (!signal.aborted) this.restart()
  }

  async #apply(
    stored: StoredIndex,
    page: ListChanges,
    entries: readonly EntryRows[],
    maybeYield: MaybeYield
  ): Promise<void> {
    await stored.apply(page, entries, maybeYield)
    if (page.reset) {
      this.generation++
      this.overlay.forgetReports()
    }
    if (this.#scanned === undefined) for (const entry of entries) this.overlay.setReported(entry)
    else if (page.isCurrent) {
      // The feed has caught up, so the stored index takes over from the scan.
      for (const id of await stored.idsToReread()) this.overlay.markStale(id)
      this.#scanned = undefined
      this.overlay.forgetReports()
      this.#notify('all')
    }
  }

  #commit(): Promise<void> {
    const { random } = this.device.engineLink
    const committed = this.#stored
    this.#cancelCommit?.()
    return this.#withStored(async (stored, maybeYield) => {
      this.#cancelCommit = undefined
      // The stored index was replaced meanwhile, and the changes to commit have gone with it.
      if (stored !== committed) return
      await this.device.recordUse(this.#records, this)
      await stored.commit(toHex(random.bytes(8)), maybeYield)
    })
  }

  /**
   * Sets `isSettled` once the feed has caught up, or the device is known to reach no owner. A read
   * of the list's first entry tells which is the case: it says who has answered, and whether the
   * list is whole.
   */
  async #settle(signal: AbortSignal): Promise<void> {
    const { peer, engineLink } = this.device
    await this.#readOutbox()
    while (!signal.aborted) {
      const first = await peer.range(this.list, { limit: 1, signal }).catch(unlessUnknown)
      const { isFullReplica } = this.device
      const wasPartial = this.#isListPartial
      this.#isListPartial = isFullReplica && first?.isWhole !== true
      // The download has ended, but the feed may not have brought its last entries yet.
      if (wasPartial && !this.#isListPartial) return this.restart()
      // The branches below are these four cases, in order:
      // - A full replica is still downloading the list. The loop pauses, and reads again.
      // - The feed has caught up. The index is settled.
      // - The feed can catch up, because it is local or the owners answer. The loop waits for that.
      // - No owner answers. The index settles with what the device has.
      if (this.#isListPartial) await pause(engineLink.clock, retryMs, signal)
      else if (this.isCurrent) break
      else if (isFullReplica || first?.from === 'owners') {
        if (await this.#becomesCurrent(signal)) break
      } else {
        // No owner has answered. If the read was answered from the device's cached copies, they are
        // scanned. Otherwise the stored index is all that the device has.
        if (first !== undefined) await this.#scan(signal)
        break
      }
    }
    if (signal.aborted) return
    this.isSettled = true
    this.isRecovering = false
    this.error = undefined
    this.#notify([])
  }

  /** Waits for the feed, but not for long, because the owners may be lost meanwhile. */
  async #becomesCurrent(signal: AbortSignal): Promise<boolean> {
    const over = new AbortController()
    const watcher = (): void => (this.isCurrent || signal.aborted ? over.abort() : undefined)
    this.watchers.add(watcher)
    await pause(this.device.engineLink.clock, retryMs, over.signal)
    this.watchers.delete(watcher)
    return this.isCurrent
  }

  /** Marks the entries with unsent edits, which no feed has, for the overlay. */
  async #readOutbox(): Promise<void> {
    for (const { list, item } of await this.device.peer.outbox())
      if (list === this.list && item !== undefined) this.#markStale(item)
  }

  /**
   * Indexes the device's cached copies in memory, while no owner answers. They may be newer than
   * the stored index, which follows the feed only while the app uses that index. But if the cache
   * lacks a part of the list, the stored index is the better guess, and stays in use.
   */
  async #scan(signal: AbortSignal): Promise<void> {
    const scanned = await scanList(this, signal, this.timeSlice())
    if (scanned === undefined) return
    await this.#withStored(async () => {
      if (signal.aborted || this.isCurrent) return
      for (const id of await scanned.idsToReread()) this.overlay.markStale(id)
      this.#scanned = scanned
      this.overlay.forgetReports()
    })
    await this.#readOutbox()
    this.#notify('all')
  }
}
