/**
 * An on-disk cache of keys that were read or written through this peer and are not in its replica.
 * It serves reads while the owners are unreachable. Public and stored names call it `kept`, as in
 * `from: 'kept'` and `keptBytesMax`.
 *
 * A cached copy is not a replica. It serves only local callers and takes no part in anti-entropy or
 * handoff, so it cannot resurrect deleted values. The absence of a key is cached too. Copies are
 * evicted at the byte limit and when the storage is full, in the order of `cache-index.ts`.
 *
 * For a list, the cache must also know whether items are missing. Two things tell that:
 * - A *span mark* says that one *span*, an interval of the list's keys, is complete: the cache has
 *   every item that the span had at some moment.
 * - The list's *cursor* says up to where the cache has the changes of the list's feed.
 *
 * Together they are the list's *claims*. When the cache loses any item of a list, as by eviction,
 * it deletes the list's claims. Otherwise Ada, offline, would be told that a list with a hole is
 * whole. And once she is online, the feed would go on from her cursor, and never send the lost item
 * again.
 *
 * A span mark is stored as an empty record under a special key, so it is indexed and evicted like a
 * cached copy. A cursor has a row of its own, and also a *cursor mark*: a span mark with an empty
 * span. If the mark is missing at a start, the cursor may be stale (see `#restoreCursor`).
 *
 * A *name* is a key as a string, for use in maps.
 */
import { equalBytes, fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import { cachedRowExtraBytes, cachedRowsMax } from '../../../dynamo/core/limits.ts'
import { itemKey, listNameOf, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import {
  emptyRecord,
  isDeleted,
  maximalSiblings,
  mergeRecords,
  valueBytes,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { recordHashBytes } from '../../../dynamo/core/versions/record-hash.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { keptKey, keyOfRow, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactPages, intactRows } from '../../engine/disk/intact-rows.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { FirstScan } from './first-scan.ts'
import { CacheIndex, type IndexedCopy, type Needs } from './cache-index.ts'
import {
  cursorKey,
  cursorMarkKey,
  encodeCached,
  markedList,
  markedListName,
  spanMarkKey
} from './cache-row-writing.ts'
import { decodeCached, wasDeletedBy, spanMarksOf, type CacheRow } from './cache-rows.ts'
import { bytesOf, CacheWrites, operationOf } from './cache-writes.ts'
import { readOfflineLists } from './offline-row.ts'
import { boundsOf, endedBefore, withComplete } from './span-sets.ts'
import { isIn, type Span } from './spans.ts'

/**
 * A copy's row has the time of its last use. A further use rewrites the row only if that time is
 * older than this, because the LRU order on disk need not be exact.
 */
const usedEveryMs = 24 * 3_600_000
/**
 * The most lists whose latest loss of an item is remembered. Beyond it, all lists count as having
 * just lost one.
 */
const lossesMax = 1024

export class CachedCopies {
  /**
   * Is called when a write of the cache fails. A device that owns no partition stores no replicas,
   * so most of its disk writes are the cache's. Without this call it might not notice that its
   * storage is gone.
   */
  onFailure: ((error: unknown) => void) | undefined
  /** Is called when a list has lost an item, for whatever reason. */
  onLoss: (() => void) | undefined
  /**
   * Is called when a list that was cached whole loses an item for lack of space. It is also called
   * for a watched list that was not whole, but only at that list's first such loss.
   */
  onListDropped: ((list: Uint8Array) => void) | undefined
  /**
   * The rows that {@link load} has scanned. They stay in memory for a few seconds, so that the
   * lists which an app shows at its start are not read from the disk a second time.
   */
  readonly firstScan = new FirstScan(list => this.#index.needs.watchedLists.has(list))
  readonly #storage: Storage
  readonly #clock: Clock
  /** The byte limit as it was given. While it is a promise, `#bytesMax` is `Infinity`. */
  readonly #limit: number | Promise<number>
  #bytesMax: number
  /**
   * The feed cursor of each list that has one, by the list's name.
   */
  readonly #cursors = new Map<string, Uint8Array>()
  readonly #index = new CacheIndex(this.#cursors)
  readonly #writes: CacheWrites
  /**
   * The rest of the peer writes to the storage through {@link freeingSpace}, which retries a batch
   * if the disk is full. For each row in such a batch that is under way, this map has the latest
   * operation. It tells whether a later batch has changed the row before the retry
   * (`#writeEvicting`).
   */
  readonly #latestOperations = new InFlightMap<string, StorageOperation>()
  #loading: Promise<void> | undefined
  #isLoaded = false
  /** False until {@link load} has ended, and so has found out which lists are needed offline. */
  #isLimitEnforced = false
  /** The names of the keys that have changed before {@link load} has ended. */
  readonly #changedDuringLoad = new Set<string>()
  /**
   * How often any list has lost an item. It serves as a logical clock: {@link guard} notes the
   * count, and later checks whether its list's latest loss has a higher one.
   */
  #lossCount = 0
  /** For each list, the value that `#lossCount` got when that list last lost an item. */
  readonly #lastLosses = new Map<string, { readonly list: Uint8Array; readonly losses: number }>()
  /**
   * The count of losses when `#lastLosses` was last cleared. It stands in for each list that is not
   * in that map.
   */
  #lossCountAtLastClear = 0
  /** The watched lists for which {@link onListDropped} has been called. */
  readonly #droppedWhileWatched = new Set<string>()

  /**
   * `bytesMax` limits the cache's size, and with 0 nothing is cached. No copy is evicted to meet
   * the limit until {@link load} has found out which lists are needed offline.
   */
  constructor(storage: Storage, clock: Clock, bytesMax: number | Promise<number>) {
    this.#storage = storage
    this.#clock = clock
    this.#limit = bytesMax
    this.#bytesMax = typeof bytesMax === 'number' ? bytesMax : Infinity
    this.#writes = new CacheWrites(storage, (error, rows, bytes) =>
      this.#commitFailed(error, rows, bytes)
    )
  }

  get size(): number {
    return this.#index.size
  }

  /**
   * The bytes that the *offline lists*, which the app has named in `keepOffline`, may take. They
   * are never evicted, so they must leave space in the storage for writes.
   */
  get offlineBytesMax(): number {
    return Math.min(this.#bytesMax, Math.floor((this.#storage.status().bytesMax ?? Infinity) / 2))
  }

  /**
   * Tells the cache which copies to spare in an eviction. `needs` has three sets of names: the
   * watched keys, the watched lists and the offline lists. The cache keeps the sets themselves, so
   * it sees the caller's later changes to them.
   */
  need(needs: Partial<Needs>): void {
    this.#index.needs = { ...this.#index.needs, ...needs }
  }

  /**
   * Call when the key or list with this name is no longer watched or kept offline, and so has left
   * one of the sets of {@link need}.
   */
  release(name: string): void {
    this.#droppedWhileWatched.delete(name)
    this.#index.release(name)
  }

  /** The bytes that the values of a list count against the limit. */
  bytesOf(list: Uint8Array): number {
    return this.#index.bytesOf(toMapKey(list))
  }

  /** Changes of copies that are on their way to the disk, by the name of their key. */
  get unwritten(): ReadonlyMap<string, CacheRow> {
    return this.#writes.rows
  }

  /** Indexes the copies kept by the last run. Copies can be read and kept meanwhile. */
  load(): Promise<void> {
    this.#loading ??= this.#load()
      .catch(() => this.firstScan.release())
      .then(async () => {
        this.#bytesMax = await this.#limit
        this.#isLimitEnforced = true
        this.#changedDuringLoad.clear()
        this.evictOverLimit()
      })
    return this.#loading
  }

  /**
   * The copy of a key: an empty record if the key was absent, `undefined` if it is unknown or the
   * storage fails.
   */
  async find(key: Uint8Array): Promise<WholeRecord | undefined> {
    const unwritten = this.#writes.rows.get(toMapKey(key))
    try {
      const value =
        unwritten === undefined ? (await this.#storage.read([keptKey(key)]))[0] : unwritten.value
      return value === undefined ? undefined : decodeCached(value)?.record
    } catch {
      return undefined
    }
  }

  /**
   * The names of the items of a list that are kept here. Complete once {@link load} has ended.
   */
  items(list: Uint8Array): ReadonlySet<string> {
    return this.#index.items(toMapKey(list))
  }

  /** Those of {@link items} that lie in a span, in ascending order. */
  itemsIn(list: Uint8Array, span: Span): readonly string[] {
    return this.#index.itemsIn(toMapKey(list), span)
  }

  /** The complete spans of a list. Each is as of a moment of its own. */
  spans(list: Uint8Array): readonly Span[] {
    return this.#index.spans(toMapKey(list))
  }

  /** True if one span mark covers the whole list. */
  isWhole(list: Uint8Array): boolean {
    return this.has(spanMarkKey({ list }))
  }

  /**
   * True for an item in a complete span of its list. If no copy of the item is kept, it was absent
   * then.
   */
  isInCompleteSpan(key: Uint8Array): boolean {
    const [list] = partsOf(key) ?? []
    return list !== undefined && this.spans(list).some(span => isIn(span, toMapKey(key)))
  }

  /** Where the feed of a list goes on, so that all its items get here. */
  cursor(list: Uint8Array): Uint8Array | undefined {
    return this.#cursors.get(toMapKey(list))
  }

  /**
   * Returns a function that says whether the list has lost no item since this call. A reader takes
   * one before it reads a range, and marks the range as complete only if it is still true
   * afterwards. The first items of a large page may be evicted to make space for the last ones.
   */
  guard(list: Uint8Array): () => boolean {
    const name = toMapKey(list)
    const before = this.#lossCount
    return () => (this.#lastLosses.get(name)?.losses ?? this.#lossCountAtLastClear) <= before
  }

  /** Records that no item of a span is missing now. */
  markComplete(list: Uint8Array, span: Span): void {
    this.#setSpanMarks(list, withComplete(this.spans(list), span))
  }

  /**
   * Call before caching a value that somebody else has written. If the item is new here, the
   * complete span around it is shortened to end just before it.
   *
   * Say that Ada has cached a whole chat, which ends at message 99, and later reads message 199
   * alone. If her span still covered the whole list, she would be shown 199 right after 99, as if
   * nothing lay between. The shortened span still covers the places of 100 to 198, but what it says
   * is true: at some moment the chat ended at 99. A range that includes 199 no longer counts as
   * complete.
   *
   * Nothing is shortened within the `current` spans, where a live feed brings every new item.
   */
  recordArrival(key: Uint8Array, current: readonly Span[]): void {
    const name = toMapKey(key)
    const list = listNameOf(name)
    if (list === undefined || this.#index.get(name)?.content === 'value') return
    const outdate = (): void => {
      const before = this.#index.spans(list)
      const spans = endedBefore(before, name, current)
      if (spans !== before) this.#setSpanMarks(fromMapKey(list), spans)
    }
    // Until the index is loaded, only the disk can say whether the item is new here.
    if (this.#isLoaded || !this.mayHave(key)) return outdate()
    void Promise.all([this.find(key), this.load()]).then(([copy = emptyRecord]) =>
      contentOf(copy) === 'value' ? undefined : outdate()
    )
  }

  /**
   * Stores the cursor of a list, in one commit with the copies kept just before. `undefined`
   * deletes it.
   */
  keepCursor(list: Uint8Array, cursor: Uint8Array | undefined): void {
    const name = toMapKey(list)
    const key = cursorKey(list)
    const mark = cursorMarkKey(list)
    const isIntact = this.guard(list)
    // The mark takes space like any copy. If the cache is full, storing it may evict an item of the
    // list, or even the new mark. The cursor is then deleted too.
    if (cursor !== undefined) this.keep(mark, emptyRecord)
    if (cursor === undefined || !isIntact() || !this.has(mark)) {
      if (this.has(mark)) this.forget(mark)
      if (!this.#cursors.delete(name)) return
      this.#writes.writeClaim({ type: 'delete', key })
      this.#index.release(name)
    } else if (!equalBytes(cursor, this.#cursors.get(name) ?? new Uint8Array(0))) {
      this.#cursors.set(name, cursor)
      this.#writes.writeClaim({ type: 'put', key, value: cursor })
    }
  }

  /**
   * Removes a copy that is damaged. Its list is then no longer whole, so the next reader fetches it
   * again.
   */
  forgetDamaged(key: Uint8Array): void {
    this.invalidateListOf(key)
    this.forget(key)
  }

  /** Call when the list of this key may lack an item. Its span marks and its cursor are deleted. */
  invalidateListOf(key: Uint8Array): void {
    const list = partsOf(key)?.[0]
    if (list === undefined || markedList(key) !== undefined) return
    if (this.#lastLosses.size >= lossesMax) {
      this.#lastLosses.clear()
      this.#lossCountAtLastClear = this.#lossCount
    }
    this.#lastLosses.set(toMapKey(list), { list, losses: ++this.#lossCount })
    this.#dropClaims(list)
    this.onLoss?.()
  }

  /**
   * Replaces the key's cached copy with `record`. A copy that `isUnread` is an own write that
   * nobody has read here, and is evicted first.
   */
  keep(key: Uint8Array, record: WholeRecord, isUnread = false): void {
    const mapKey = toMapKey(key)
    const known = this.#index.get(mapKey)
    const usedMs = this.#clock.wallMs()
    const hash = hashOf(record)
    // An unchanged copy only counts as used in the index, and its row is not rewritten.
    const isRowUpToDate = known?.hash === hash && Math.abs(usedMs - known.usedMs) < usedEveryMs
    if (isRowUpToDate) return this.#index.set(known, isUnread)
    const value = encodeCached(usedMs, record)
    const content = contentOf(record)
    if (value === undefined || chargedBytes(key, value) > this.#bytesMax) {
      if (content === 'value') this.#listLosesItem(key)
      return this.forget(key)
    }
    const bytes = chargedBytes(key, value)
    this.#index.set({ name: mapKey, bytes, usedMs, hash, content }, isUnread)
    this.#write(mapKey, { key, value })
    this.evictOverLimit()
  }

  /** Evicts what is too much, as far as offline lists allow. */
  evictOverLimit(): void {
    const isOver = this.#index.bytes > this.#bytesMax || this.#index.size > cachedRowsMax
    if (isOver && this.#isLimitEnforced) this.evict(this.#index.bytes - this.#bytesMax)
  }

  /** True when there is a copy of the key, as far as {@link load} has found out. */
  has(key: Uint8Array): boolean {
    return this.#index.size > 0 && this.#index.get(toMapKey(key)) !== undefined
  }

  /** True if the copy of the key says that it was absent. */
  isAbsent(key: Uint8Array): boolean {
    return this.#index.size > 0 && this.#index.get(toMapKey(key))?.content === 'absence'
  }

  /**
   * Merges `record` into the key's cached copy. The copy of an own write is among the first to be
   * evicted, unless its key has been read.
   */
  async add(key: Uint8Array, record: WholeRecord, isOwnWrite = false): Promise<void> {
    const mapKey = toMapKey(key)
    let indexed: IndexedCopy | undefined
    let before: WholeRecord | undefined
    do {
      indexed = this.#index.get(mapKey)
      // A put of a new entry has just cached its absence, which need not be read back.
      before =
        this.mayHave(key) && indexed?.content !== 'absence' ? await this.find(key) : undefined
      // Retry if the copy changed during the read.
    } while (this.#index.get(mapKey) !== indexed)
    const isUnread = isOwnWrite && !this.#index.isRead(mapKey)
    this.keep(key, before === undefined ? record : mergeRecords(before, record), isUnread)
  }

  /**
   * Call when this peer's replica drops its record of a key, so that the key can still be read
   * offline. The record is cached, unless the cache is full, or the owners have since answered that
   * the key is absent. A tombstone is cached only if the key has a cached copy already.
   */
  async keepDropped(key: Uint8Array, record: WholeRecord): Promise<void> {
    const known = this.#index.get(toMapKey(key))
    if (known?.content === 'absence' && wasDeletedBy(record, known.usedMs)) return
    const isWorthKeeping = !isDeleted(record) && this.hasSpace(key, valueBytes(record))
    if (isWorthKeeping || this.has(key)) await this.add(key, record)
    else if (!isDeleted(record)) this.invalidateListOf(key)
  }

  /** True if `bytes` fit without evicting a copy. For an offline list, room is made. */
  hasSpace(key: Uint8Array, bytes: number): boolean {
    if (this.isInOfflineList(key)) return true
    return this.#index.bytes + bytes + cachedRowExtraBytes <= this.#bytesMax
  }

  isInOfflineList(key: Uint8Array): boolean {
    const [list] = partsOf(key) ?? []
    return list !== undefined && this.#index.needs.offlineLists.has(toMapKey(list))
  }

  /** Removes a copy, because the replica now holds the key or its state is unknown. */
  forget(key: Uint8Array): void {
    if (!this.mayHave(key)) return
    const mapKey = toMapKey(key)
    this.#index.delete(mapKey)
    this.#write(mapKey, { key, value: undefined })
  }

  /** Removes all copies and absences. A list keeps its span marks unless it loses a value. */
  forgetCopies(): void {
    for (const { name, content } of this.#index.all()) {
      if (markedListName(name) !== undefined) continue
      const key = fromMapKey(name)
      if (content === 'value') this.invalidateListOf(key)
      this.forget(key)
    }
  }

  /** Removes a copy that `isRedundant`, unless it changes during that check. */
  async forgetIf(
    key: Uint8Array,
    isRedundant: (copy: WholeRecord) => Promise<boolean>
  ): Promise<void> {
    const indexed = this.#index.get(toMapKey(key))
    const copy = await this.find(key)
    if (
      copy !== undefined &&
      (await isRedundant(copy)) &&
      this.#index.get(toMapKey(key)) === indexed
    )
      this.forget(key)
  }

  /**
   * Wraps the storage for all other writers: when it is full, cached copies are evicted to make
   * room.
   */
  freeingSpace(): Storage {
    const storage = this.#storage
    return {
      open: () => storage.open(),
      close: () => storage.close(),
      read: keys => storage.read(keys),
      scan: range => storage.scan(range),
      status: () => storage.status(),
      write: batch => (this.#isEmptyAndIdle ? storage.write(batch) : this.#writeFreeingSpace(batch))
    }
  }

  /** True if the cache has no space to give, and no batch waits for space. */
  get #isEmptyAndIdle(): boolean {
    return (
      this.#isLoaded &&
      this.#index.size + this.#latestOperations.size === 0 &&
      this.#writes.writing === undefined
    )
  }

  /**
   * Resolves when the latest change of this key, and all deletions of span marks and cursors so
   * far, are on the disk. It also resolves if their commit fails.
   */
  committed(key: Uint8Array): Promise<void> | undefined {
    return this.#writes.committed(toMapKey(key))
  }

  /** Resolves when all pending writes are on disk. */
  async written(): Promise<void> {
    await this.#loading
    await this.#writes.writing
  }

  /**
   * Writes a batch of another writer, and tracks its rows so that a later change of one of them is
   * noticed.
   */
  async #writeFreeingSpace(batch: readonly StorageOperation[]): Promise<void> {
    const changes = new Map(batch.map(operation => [toMapKey(operation.key), operation]))
    for (const [name, operation] of changes) this.#latestOperations.set(name, operation)
    try {
      await this.#writeEvicting(batch, () =>
        [...changes].some(
          ([name, operation]) => !isSameChange(operation, this.#latestOperations.get(name))
        )
      )
    } finally {
      for (const [name, operation] of changes)
        if (this.#latestOperations.get(name) === operation) this.#latestOperations.delete(name)
    }
  }

  /**
   * Writes a batch, and evicts copies if the storage is full. While it evicts, a later batch may
   * change one of the same rows. A retry would then overwrite the newer row with the older one, so
   * a batch that `isOvertaken` fails instead.
   */
  async #writeEvicting(
    batch: readonly StorageOperation[],
    isOvertaken: () => boolean
  ): Promise<void> {
    // First as much as the batch needs, then everything.
    for (const bytes of [bytesOf(batch), Number.POSITIVE_INFINITY]) {
      try {
        return await this.#storage.write(batch)
      } catch (error) {
        if (!isFull(error)) throw error
        await this.#loading
        // Another write may have made space already.
        if (this.#index.size === 0 && this.#writes.writing === undefined) throw error
        this.evict(bytes)
        await this.#writes.writing
        if (isOvertaken()) throw error
      }
    }
    return this.#storage.write(batch)
  }

  /** Scans the stored copies and cursors into the index, and removes those that are damaged. */
  async #load(): Promise<void> {
    const found: IndexedCopy[] = []
    const damaged: Uint8Array[] = []
    const slice = new TimeSlice(this.#clock)
    const pages = intactPages(this.#storage, { prefix: prefixes.kept }, row =>
      damaged.push(keyOfRow(row))
    )
    for await (const rows of pages) {
      for (const { key, value } of rows) {
        const copied = key.slice(prefixes.kept.length)
        const copy = indexedCopyOf(copied, value)
        if (copy === undefined) damaged.push(copied)
        else {
          found.push(copy)
          this.firstScan.add({ name: copy.name, key: copied, value })
        }
      }
      await slice.pauseIfOver()
    }
    for (const key of damaged) this.firstScan.outdate(toMapKey(key))
    const cursors: (readonly [list: Uint8Array, cursor: Uint8Array])[] = []
    const deleteDamagedCursor = (key: Uint8Array): void =>
      this.#writes.writeClaim({ type: 'delete', key })
    const cursorRows = intactRows(this.#storage, { prefix: prefixes.cursor }, deleteDamagedCursor)
    for await (const { key, value } of cursorRows)
      cursors.push([keyOfRow(key).slice(), value.slice()])
    const offlineLists = await readOfflineLists(this.#storage)
    this.need({ offlineLists: new Set(offlineLists.map(list => toMapKey(list))) })
    await this.#index.addOlder(async () => {
      for (const copy of found.sort((a, b) => a.usedMs - b.usedMs)) {
        // Changes made since the scan began take precedence.
        if (!this.#changedDuringLoad.has(copy.name)) this.#index.set(copy)
        const paused = slice.pauseAfterRow()
        if (paused !== undefined) await paused
      }
    })
    for (const [list, cursor] of cursors) this.#restoreCursor(list, cursor)
    for (const key of damaged) if (!this.has(key)) this.forgetDamaged(key)
    // A list may have lost an item during the scan, when its stored span marks were not known yet.
    for (const { list } of this.#lastLosses.values()) this.#dropClaims(list)
    this.#isLoaded = true
    this.firstScan.ended(this.#clock)
  }

  /**
   * Takes over a cursor from the disk, if it can be trusted. Release 0.1.0, which knows span marks
   * but no cursors, may have opened this storage in between. When it evicts an item, it deletes all
   * marks of the list, including the cursor mark, but leaves the cursor. A feed that resumed there
   * would never send the evicted item. So a cursor whose mark is missing is kept only if the list
   * is marked as whole.
   */
  #restoreCursor(list: Uint8Array, cursor: Uint8Array): void {
    this.#cursors.set(toMapKey(list), cursor)
    if (!this.has(cursorMarkKey(list)))
      this.keepCursor(list, this.isWhole(list) ? cursor : undefined)
  }

  /** False when there is certainly no copy of the key. */
  mayHave(key: Uint8Array): boolean {
    return this.#bytesMax > 0 && (!this.#isLoaded || this.has(key))
  }

  /** Gives a list these span marks, and counts the list as just used. */
  #setSpanMarks(list: Uint8Array, spans: readonly Span[]): void {
    const marks = spans.map(span => spanMarkKey(boundsOf(list, span)))
    if (this.cursor(list) !== undefined) marks.push(cursorMarkKey(list))
    for (const mark of this.#spanMarkKeys(list))
      if (!marks.some(other => equalBytes(other, mark))) this.forget(mark)
    const isIntact = this.guard(list)
    for (const mark of marks) if (isIntact()) this.keep(mark, emptyRecord)
  }

  #spanMarkKeys(list: Uint8Array): readonly Uint8Array[] {
    return Array.from(this.items(spanMarksOf(list)), fromMapKey)
  }

  /**
   * Deletes a list's *claims*: its span marks and its cursor, which claim that no item is missing.
   */
  #dropClaims(list: Uint8Array): void {
    this.keepCursor(list, undefined)
    for (const mark of this.#spanMarkKeys(list)) this.forget(mark)
  }

  /** Call when there is no space for the value of this key. Its list is no longer whole. */
  #listLosesItem(key: Uint8Array): void {
    const [list] = partsOf(key) ?? []
    if (list === undefined) return
    const name = toMapKey(list)
    const isWatched = this.#index.needs.watchedLists.has(name)
    const shouldReport = this.isWhole(list) || (isWatched && !this.#droppedWhileWatched.has(name))
    if (isWatched) this.#droppedWhileWatched.add(name)
    this.invalidateListOf(key)
    if (shouldReport) this.onListDropped?.(list)
  }

  /** Evicts at least `bytes` bytes, or everything but the offline lists if there is less. */
  evict(bytes: number): void {
    const bytesLeft = this.#index.bytes - bytes
    const victims = this.#index.victims(key => this.isInCompleteSpan(key))
    while (this.#index.bytes > bytesLeft || this.#index.size > cachedRowsMax) {
      const victim = victims.next()
      if (victim.done === true) return
      this.#evictOne(victim.value)
    }
  }

  /**
   * Evicts one copy. If its list has a cursor, all items of that list are evicted with it. Losing
   * one item deletes the cursor, and the feed must then send the whole list again anyway. Evicting
   * a cached delete or absence leaves its list complete, because the list loses no value.
   */
  #evictOne({ name, content }: IndexedCopy): void {
    const key = fromMapKey(name)
    const listOfMark = markedList(key)
    const listOfValue = content === 'value' ? partsOf(key)?.[0] : undefined
    const list = listOfMark ?? listOfValue
    if (list !== undefined && this.cursor(list) !== undefined) {
      this.#listLosesItem(anyItemOf(list))
      for (const item of this.items(list)) this.forget(fromMapKey(item))
    } else if (content === 'value') this.#listLosesItem(key)
    // Without the mark that says that it is whole, a list is as incomplete as without an item.
    else if (listOfMark !== undefined && equalBytes(key, spanMarkKey({ list: listOfMark })))
      this.#listLosesItem(anyItemOf(listOfMark))
    this.#index.delete(name)
    this.#write(name, { key, value: undefined })
  }

  #write(mapKey: string, row: CacheRow): void {
    if (!this.#isLimitEnforced) this.#changedDuringLoad.add(mapKey)
    this.firstScan.outdate(mapKey)
    if (markedListName(mapKey) !== undefined) this.#writes.writeClaim(operationOf(row))
    else this.#writes.write(mapKey, row)
  }

  /**
   * Forgets the copies that were not written. If the storage is full, older ones are evicted to
   * make space for the next write.
   */
  #commitFailed(
    error: unknown,
    rows: readonly (readonly [mapKey: string, row: CacheRow])[],
    bytes: number
  ): void {
    this.onFailure?.(error)
    for (const [mapKey, { key, value }] of rows) {
      if (value !== undefined) this.invalidateListOf(key)
      this.#index.delete(mapKey)
    }
    if (isFull(error)) this.evict(bytes)
  }
}

/** A made-up key in the list, for a call that takes an item's key and uses only its list. */
function anyItemOf(list: Uint8Array): Uint8Array {
  return itemKey(list, Uint8Array.of(0))
}

/** `undefined` for a row that cannot be read. */
function indexedCopyOf(key: Uint8Array, row: Uint8Array): IndexedCopy | undefined {
  const kept = decodeCached(row)
  if (kept === undefined) return undefined
  const { usedMs, record } = kept
  const name = toMapKey(key)
  const bytes = chargedBytes(key, row)
  return { name, bytes, usedMs, hash: hashOf(record), content: contentOf(record) }
}

/**
 * Returns a hash by which to detect changes. Two copies may have the same writes, while only one of
 * them knows that some are superseded, and hides those. So the number of visible siblings is part
 * of the hash.
 */
function hashOf(record: WholeRecord): string {
  return `${toMapKey(recordHashBytes(record))}${maximalSiblings(record).length}`
}

function contentOf(record: WholeRecord): IndexedCopy['content'] {
  if (record.siblings.length === 0) return 'absence'
  return isDeleted(record) ? 'delete' : 'value'
}

function isSameChange(a: StorageOperation, b: StorageOperation | undefined): boolean {
  return a.type === 'put' && b?.type === 'put' ? equalBytes(a.value, b.value) : a.type === b?.type
}

/** The size charged against the limit. */
function chargedBytes(key: Uint8Array, value: Uint8Array): number {
  return key.length + value.length + cachedRowExtraBytes
}

function isFull(error: unknown): boolean {
  return isStoreError(error) && error.code === 'ERR_QUOTA'
}
