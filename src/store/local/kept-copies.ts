/**
 * An on-disk cache of keys that were read or written through this peer and are not in its replica.
 * It serves reads while the owners are unreachable.
 *
 * A kept copy is not a replica. It serves only local callers and takes no part in anti-entropy or
 * handoff, so it cannot resurrect deleted values. The absence of a key is cached too. The least
 * recently used copies are evicted at the byte limit and when the storage is full.
 *
 * A list can have *span marks*, each of which says that no item of one span of the list is missing
 * here, and a cursor of its feed. When any item of the list is lost, the span marks and the cursor
 * are deleted. Otherwise an offline user would see a list with a hole as `isWhole`, and the feed
 * would never send the lost item again.
 */
import { equalBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { keptRowBytesMin } from '../../core/limits.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import {
  emptyRecord,
  isDeleted,
  maximalSiblings,
  mergeRecords,
  type WholeRecord
} from '../../core/versions/record.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Storage, StorageOperation } from '../../ports/storage.ts'
import { keptKey, keyOfRow, prefixes } from '../../protocol/machine/storage-layout.ts'
import { intactRows } from '../disk/intact-rows.ts'
import { TimeSlice } from '../runtime/time-slice.ts'
import {
  cursorKey,
  decodeKept,
  encodeKept,
  wasDeletedBy,
  markedSpans,
  spanMarkKey,
  SPAN_MARKS,
  spanMarksOf,
  type KeptRow
} from './kept-rows.ts'
import { bytesOf, KeptWrites, operationOf } from './kept-writes.ts'
import { boundsOf, withSpan, type Span } from './spans.ts'

/**
 * A use rewrites the row only if it is older than this: the LRU order on disk need not be exact.
 */
const usedEveryMs = 24 * 3_600_000
/** How many separate spans of one list are marked. Beyond that, the oldest is forgotten. */
const spanMarksMax = 32
/** Lists whose latest loss is remembered; past it all count as having just lost an item. */
const lossesMax = 1024

/** What is in memory of one kept copy. Its record is only on the disk. */
interface IndexedCopy {
  readonly key: Uint8Array
  readonly bytes: number
  readonly usedMs: number
  /** Hash of the record, to detect changes. */
  readonly hash: string
  /** The name of the list that it is found under, as an item or as a span mark. */
  readonly list: string | undefined
}

export class KeptCopies {
  /**
   * Is called when a write fails. A device that owns nothing writes little else, so this is how it
   * learns that its storage is gone.
   */
  onFailure: ((error: unknown) => void) | undefined
  readonly #storage: Storage
  readonly #clock: Clock
  readonly #bytesMax: number
  /** Least recently used first. */
  #index = new Map<string, IndexedCopy>()
  /**
   * For each list, the keys of its items, except those cached as absent. The span marks of a list
   * count as a list of their own.
   */
  readonly #lists = new Map<string, Map<string, Uint8Array>>()
  #bytes = 0
  /** The cursors of the lists that are kept whole. Each of these has a span mark over all of it. */
  readonly #cursors = new Map<string, Uint8Array>()
  readonly #writes: KeptWrites
  /** The latest change of each row among the batches that may be retried once there is room. */
  readonly #latestOperations = new InFlightMap<string, StorageOperation>()
  #loading: Promise<void> | undefined
  #isLoaded = false
  /** How often any list has lost an item. See {@link guard}. */
  #losses = 0
  /** For each list, the count of losses after its latest one. */
  readonly #lastLosses = new Map<string, { readonly list: Uint8Array; readonly losses: number }>()
  #forgottenLosses = 0

  /** `bytesMax` 0 keeps nothing. */
  constructor(storage: Storage, clock: Clock, bytesMax: number) {
    this.#storage = storage
    this.#clock = clock
    this.#bytesMax = bytesMax
    this.#writes = new KeptWrites(storage, (error, rows, bytes) =>
      this.#commitFailed(error, rows, bytes)
    )
  }

  get size(): number {
    return this.#index.size
  }

  /** Changes of copies that are on their way to the disk, by the name of their key. */
  get unwritten(): ReadonlyMap<string, KeptRow> {
    return this.#writes.rows
  }

  /** Indexes the copies kept by the last run. Copies can be read and kept meanwhile. */
  load(): Promise<void> {
    this.#loading ??= this.#load().catch(() => undefined)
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
      return value === undefined ? undefined : decodeKept(value)?.record
    } catch {
      return undefined
    }
  }

  /**
   * Keys of the items of a list that are kept here, by name. Complete once {@link load} has ended.
   */
  items(list: Uint8Array): ReadonlyMap<string, Uint8Array> {
    return this.#lists.get(toMapKey(list)) ?? noItems
  }

  /** The spans of a list in which no item is missing. */
  spans(list: Uint8Array): readonly Span[] {
    return markedSpans(list, this.items(spanMarksOf(list)).values())
  }

  /** Where the feed of a list that is kept whole goes on. */
  cursor(list: Uint8Array): Uint8Array | undefined {
    return this.#cursors.get(toMapKey(list))
  }

  /**
   * Returns a function that says whether the list has lost no item since this call. A reader takes
   * one before it reads a range, and marks the range as complete only if it is still true
   * afterwards. The first items of a large page may be evicted to make room for the last ones.
   */
  guard(list: Uint8Array): () => boolean {
    const [name, before] = [toMapKey(list), this.#losses]
    return () => (this.#lastLosses.get(name)?.losses ?? this.#forgottenLosses) <= before
  }

  /** Records that no item of a span is missing. */
  markComplete(list: Uint8Array, span: Span): void {
    const spanMarks = withSpan(this.spans(list), span)
      .slice(-spanMarksMax)
      .map(each => spanMarkKey(boundsOf(list, each)))
    for (const spanMark of [...this.items(spanMarksOf(list)).values()])
      if (!spanMarks.some(other => equalBytes(other, spanMark))) this.forget(spanMark)
    const isIntact = this.guard(list)
    for (const spanMark of spanMarks) if (isIntact()) this.keep(spanMark, emptyRecord)
  }

  /**
   * Stores the cursor of a list that is marked as whole, in one commit with the copies kept just
   * before. `undefined` deletes it.
   */
  keepCursor(list: Uint8Array, cursor: Uint8Array | undefined): void {
    const [name, key] = [toMapKey(list), cursorKey(list)]
    if (cursor === undefined || !this.has(spanMarkKey({ list }))) {
      if (this.#cursors.delete(name)) this.#writes.writeClaim({ type: 'delete', key })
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

  /** The list of this key may lack an item, so its span marks and its cursor are deleted. */
  invalidateListOf(key: Uint8Array): void {
    const list = partsOf(key)?.[0]
    if (list === undefined || isSpanMark(key)) return
    if (this.#lastLosses.size >= lossesMax) {
      this.#lastLosses.clear()
      this.#forgottenLosses = this.#losses
    }
    this.#lastLosses.set(toMapKey(list), { list, losses: ++this.#losses })
    this.#dropClaims(list)
  }

  /** Replaces the key's kept copy with `record`. */
  keep(key: Uint8Array, record: WholeRecord): void {
    const mapKey = toMapKey(key)
    const known = this.#index.get(mapKey)
    const usedMs = this.#clock.wallMs()
    const hash = hashOf(record)
    if (known?.hash === hash && Math.abs(usedMs - known.usedMs) < usedEveryMs) {
      this.#index.delete(mapKey)
      this.#index.set(mapKey, known)
      return
    }
    const value = encodeKept(usedMs, record)
    if (value === undefined || chargedBytes(key, value) > this.#bytesMax) {
      this.#noteLoss({ key, hash })
      return this.forget(key)
    }
    this.#remove(mapKey)
    this.#add(mapKey, {
      key,
      bytes: chargedBytes(key, value),
      usedMs,
      hash,
      list: listOf({ key, hash })
    })
    this.#write(mapKey, { key, value })
    this.#evict(this.#bytes - this.#bytesMax)
  }

  /** True when there is a copy of the key, as far as {@link load} has found out. */
  has(key: Uint8Array): boolean {
    return this.#index.size > 0 && this.#index.has(toMapKey(key))
  }

  /** True if the copy of the key says that it was absent. */
  isAbsent(key: Uint8Array): boolean {
    return this.#index.size > 0 && this.#index.get(toMapKey(key))?.hash === absentHash
  }

  /** Merges `record` into the key's kept copy. */
  async add(key: Uint8Array, record: WholeRecord): Promise<void> {
    const mapKey = toMapKey(key)
    let indexed: IndexedCopy | undefined
    let before: WholeRecord | undefined
    do {
      indexed = this.#index.get(mapKey)
      before = this.mayHave(key) ? await this.find(key) : undefined
      // Retry if the copy changed during the read.
    } while (this.#index.get(mapKey) !== indexed)
    this.keep(key, before === undefined ? record : mergeRecords(before, record))
  }

  /**
   * Keeps a copy that the replica drops, unless the cache is full or the owners have since answered
   * that the key is absent. A tombstone only updates a key that is already kept.
   */
  async keepDropped(key: Uint8Array, record: WholeRecord): Promise<void> {
    const known = this.#index.get(toMapKey(key))
    if (known?.hash === absentHash && wasDeletedBy(record, known.usedMs)) return
    const isWorthKeeping = !isDeleted(record) && this.hasRoom(keptRowBytesMin)
    if (isWorthKeeping || this.has(key)) await this.add(key, record)
    else if (!isDeleted(record)) this.invalidateListOf(key)
  }

  /** True if `bytes` fit without evicting a copy. */
  hasRoom(bytes: number): boolean {
    return this.#bytes + bytes <= this.#bytesMax
  }

  /** Removes a copy, because the replica now holds the key or its state is unknown. */
  forget(key: Uint8Array): void {
    if (!this.mayHave(key)) return
    const mapKey = toMapKey(key)
    this.#remove(mapKey)
    this.#write(mapKey, { key, value: undefined })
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
   * Wraps the storage for all other writers: when it is full, kept copies are evicted to make room.
   */
  makingRoom(): Storage {
    const storage = this.#storage
    return {
      open: () => storage.open(),
      close: () => storage.close(),
      read: keys => storage.read(keys),
      scan: range => storage.scan(range),
      status: () => storage.status(),
      write: batch =>
        this.#isLoaded &&
        this.#index.size + this.#latestOperations.size === 0 &&
        this.#writes.writing === undefined
          ? storage.write(batch)
          : this.#writeWithRoom(batch)
    }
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

  async #writeWithRoom(batch: readonly StorageOperation[]): Promise<void> {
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
        // Another write may have made room already.
        if (this.#index.size === 0 && this.#writes.writing === undefined) throw error
        this.#evict(bytes)
        await this.#writes.writing
        if (isOvertaken()) throw error
      }
    }
    return this.#storage.write(batch)
  }

  async #load(): Promise<void> {
    const found: (readonly [mapKey: string, entry: IndexedCopy])[] = []
    const damaged: Uint8Array[] = []
    const slice = new TimeSlice(this.#clock)
    for await (const row of intactRows(this.#storage, { prefix: prefixes.kept }, row =>
      damaged.push(keyOfRow(row))
    )) {
      const key = keyOfRow(row.key).slice()
      const kept = decodeKept(row.value)
      if (kept === undefined) damaged.push(key)
      else {
        const hash = hashOf(kept.record)
        found.push([
          toMapKey(key),
          {
            key,
            bytes: chargedBytes(key, row.value),
            usedMs: kept.usedMs,
            hash,
            list: listOf({ key, hash })
          }
        ])
      }
      await slice.pauseIfOver()
    }
    const cursors: (readonly [list: Uint8Array, cursor: Uint8Array])[] = []
    for await (const { key, value } of intactRows(this.#storage, { prefix: prefixes.cursor }, key =>
      this.#writes.writeClaim({ type: 'delete', key })
    ))
      cursors.push([keyOfRow(key).slice(), value.slice()])
    const newer = this.#index
    this.#index = new Map()
    this.#bytes = 0
    // Changes made since the scan began take precedence.
    const older = found.filter(([mapKey]) => !newer.has(mapKey) && !this.#writes.rows.has(mapKey))
    for (const [mapKey, copy] of older.sort(([, a], [, b]) => a.usedMs - b.usedMs))
      this.#add(mapKey, copy)
    for (const [mapKey, copy] of newer) this.#add(mapKey, copy)
    for (const [list, cursor] of cursors) {
      this.#cursors.set(toMapKey(list), cursor)
      // The user may have gone back to a release that knows no cursors. If that evicted items, it
      // deleted the span mark but left the cursor, from which the feed would never send them.
      if (!this.has(spanMarkKey({ list }))) this.keepCursor(list, undefined)
    }
    for (const key of damaged) if (!this.has(key)) this.forgetDamaged(key)
    for (const { list } of this.#lastLosses.values()) this.#dropClaims(list)
    this.#isLoaded = true
    this.#evict(this.#bytes - this.#bytesMax)
  }

  /** False when there is certainly no copy of the key. */
  mayHave(key: Uint8Array): boolean {
    return this.#bytesMax > 0 && (!this.#isLoaded || this.has(key))
  }

  #add(mapKey: string, copy: IndexedCopy): void {
    this.#index.set(mapKey, copy)
    this.#bytes += copy.bytes
    const { list } = copy
    if (list !== undefined)
      this.#lists.set(
        list,
        (this.#lists.get(list) ?? new Map<string, Uint8Array>()).set(mapKey, copy.key)
      )
  }

  #remove(mapKey: string): void {
    const copy = this.#index.get(mapKey)
    if (copy === undefined) return
    this.#bytes -= copy.bytes
    this.#index.delete(mapKey)
    const list = copy.list ?? ''
    const items = this.#lists.get(list)
    items?.delete(mapKey)
    if (items?.size === 0) this.#lists.delete(list)
  }

  /**
   * A list that has lost an item may wrongly look complete. The loss of a key that was absent does
   * no harm.
   */
  #noteLoss(copy: Pick<IndexedCopy, 'key' | 'hash'>): void {
    if (listOfItem(copy) !== undefined) this.invalidateListOf(copy.key)
  }

  #dropClaims(list: Uint8Array): void {
    this.keepCursor(list, undefined)
    for (const mark of this.items(spanMarksOf(list)).values()) this.forget(mark)
  }

  /**
   * Evicts at least `bytes` bytes, or everything if there is less.
   *
   * A list with a cursor is evicted as a whole, when its span mark is the oldest copy. Its watch
   * renews the span mark with every page, but never touches an item that does not change. By their
   * own age, the items of a list that is on the screen would be the first to go.
   */
  #evict(bytes: number): void {
    const bytesLeft = this.#bytes - bytes
    for (const [mapKey, copy] of this.#index) {
      if (this.#bytes <= bytesLeft) return
      const list = listOfItem(copy)
      if (list !== undefined && this.cursor(list) !== undefined) {
        this.#index.delete(mapKey)
        this.#index.set(mapKey, copy)
      } else this.#evictOne(copy)
    }
  }

  #evictOne(copy: IndexedCopy): void {
    const list = isSpanMark(copy.key)
      ? partsOf(copy.key)?.[0].subarray(SPAN_MARKS.length)
      : undefined
    const items = list === undefined || this.cursor(list) === undefined ? noItems : this.items(list)
    const [anyItem] = items.values()
    if (anyItem !== undefined) this.invalidateListOf(anyItem)
    for (const key of items.values()) this.forget(key)
    if (list !== undefined) this.keepCursor(list, undefined)
    this.#noteLoss(copy)
    this.#remove(toMapKey(copy.key))
    this.#write(toMapKey(copy.key), { key: copy.key, value: undefined })
  }

  #write(mapKey: string, row: KeptRow): void {
    if (isSpanMark(row.key)) this.#writes.writeClaim(operationOf(row))
    else this.#writes.write(mapKey, row)
  }

  /**
   * Forgets the copies that were not written. If the storage is full, older ones are evicted to
   * make room for the next write.
   */
  #commitFailed(
    error: unknown,
    rows: readonly (readonly [mapKey: string, row: KeptRow])[],
    bytes: number
  ): void {
    this.onFailure?.(error)
    for (const [mapKey, { key, value }] of rows) {
      if (value !== undefined) this.invalidateListOf(key)
      this.#remove(mapKey)
    }
    if (isFull(error)) this.#evict(bytes)
  }
}

const absentHash = hashOf(emptyRecord)
const noItems: ReadonlyMap<string, Uint8Array> = new Map()

/** Two copies with the same writes differ if only one knows which of them are hidden. */
function hashOf(record: WholeRecord): string {
  return `${recordHash(record)} ${maximalSiblings(record).length}`
}

function isSpanMark(key: Uint8Array): boolean {
  const list = partsOf(key)?.[0]
  return list !== undefined && equalBytes(list.subarray(0, SPAN_MARKS.length), SPAN_MARKS)
}

/** The list of an item that exists or was recently deleted. */
function listOfItem({ key, hash }: Pick<IndexedCopy, 'key' | 'hash'>): Uint8Array | undefined {
  const list = partsOf(key)?.[0]
  return list !== undefined && hash !== absentHash ? list : undefined
}

/** The name of the list that an item or a span mark is found under. */
function listOf(copy: Pick<IndexedCopy, 'key' | 'hash'>): string | undefined {
  const list = partsOf(copy.key)?.[0]
  if (list === undefined) return undefined
  return listOfItem(copy) !== undefined || isSpanMark(copy.key) ? toMapKey(list) : undefined
}

function isSameChange(a: StorageOperation, b: StorageOperation | undefined): boolean {
  return a.type === 'put' && b?.type === 'put' ? equalBytes(a.value, b.value) : a.type === b?.type
}

/** The size charged against the limit. Small copies are charged extra for their in-memory entry. */
function chargedBytes(key: Uint8Array, value: Uint8Array): number {
  return Math.max(key.length + value.length, keptRowBytesMin)
}

function isFull(error: unknown): boolean {
  return isStoreError(error) && error.code === 'ERR_QUOTA'
}
