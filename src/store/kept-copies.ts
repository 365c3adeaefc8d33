/**
 * What callers have read or written through this peer and its replica does not hold: kept on its disk, so that it can be shown while the
 * owners cannot be reached.
 *
 * A kept copy is no replica. It answers this peer's own callers only, is compared with nobody and given to nobody, so it cannot bring back what
 * others have deleted. That a key was not there is kept, too. The copies used longest ago go first, when there are too many bytes of them and whenever
 * the storage is full.
 */
import { concatBytes, equalBytes, toMapKey } from '../core/bytes.ts'
import { encodeUtf8, Reader, Writer } from '../core/codec.ts'
import { isStoreError } from '../core/errors.ts'
import { commitBytesMax, keptRowBytesMin } from '../core/limits.ts'
import { itemKey, listPrefix, partsOf } from '../core/ring/two-part-key.ts'
import { emptyRecord, isDeleted, mergeRecords, recordHash, type WholeRecord } from '../core/versions/record.ts'
import { readWholeRecord, writeRecord } from '../core/versions/record-codec.ts'
import type { Clock } from '../ports/clock.ts'
import type { Storage, StorageOperation } from '../ports/storage.ts'
import { keptKey, keyOfRow, prefixes } from '../protocol/machine/storage-layout.ts'
import { intactRows } from './intact-rows.ts'
import type { CheckedRange } from './options.ts'

/** A copy that is used again is written again when its row is older than this: the order on the disk need not be exact. */
const usedEveryMs = 24 * 3_600_000

interface Entry {
  readonly key: Uint8Array
  readonly bytes: number
  readonly usedMs: number
  /** Name of the record, to tell whether it is another one. */
  readonly hash: string
}

/** A row on its way to the disk; without a value, its deletion. */
interface Unwritten {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
}

export class KeptCopies {
  readonly #storage: Storage
  readonly #clock: Clock
  readonly #bytesMax: number
  /** The copy used longest ago first. */
  #entries = new Map<string, Entry>()
  /** Keys of the items of each list, but for those that were not there, and of the marks of each. */
  readonly #lists = new Map<string, Map<string, Uint8Array>>()
  #bytes = 0
  readonly #unwritten = new Map<string, Unwritten>()
  #writing: Promise<void> | undefined
  #loading: Promise<void> | undefined
  #isLoaded = false
  /** Items of lists that were evicted or could not be kept. */
  itemsLost = 0

  /** `bytesMax` 0 keeps nothing. */
  constructor(storage: Storage, clock: Clock, bytesMax: number) {
    this.#storage = storage
    this.#clock = clock
    this.#bytesMax = bytesMax
  }

  /** Finds out what the last run has kept. Copies can be read and kept meanwhile. */
  load(): Promise<void> {
    this.#loading ??= this.#load().catch(() => undefined)
    return this.#loading
  }

  /** The copy of a key; `undefined` when nothing is known of it, an empty record when it was not there. A storage that fails has none. */
  async find(key: Uint8Array): Promise<WholeRecord | undefined> {
    const unwritten = this.#unwritten.get(toMapKey(key))
    try {
      const value = unwritten === undefined ? (await this.#storage.read([keptKey(key)]))[0] : unwritten.value
      return value === undefined ? undefined : decodeKept(value)?.record
    } catch {
      return undefined
    }
  }

  /** Keys of the items of a list that are kept here. Complete once {@link load} has ended. */
  items(list: Uint8Array): Iterable<Uint8Array> {
    return this.#lists.get(toMapKey(list))?.values() ?? []
  }

  /** Keeps `record` in the place of what was kept of the key. */
  keep(key: Uint8Array, record: WholeRecord): void {
    const mapKey = toMapKey(key)
    const known = this.#entries.get(mapKey)
    const usedMs = this.#clock.wallMs()
    const hash = recordHash(record)
    if (known?.hash === hash && Math.abs(usedMs - known.usedMs) < usedEveryMs) {
      this.#entries.delete(mapKey)
      this.#entries.set(mapKey, known)
      return
    }
    const value = encodeKept(usedMs, record)
    if (value === undefined || accounted(key, value) > this.#bytesMax) {
      this.#lost({ key, hash })
      return this.forget(key)
    }
    this.#remove(mapKey)
    this.#add(mapKey, { key, bytes: accounted(key, value), usedMs, hash })
    this.#write(mapKey, { key, value })
    this.#evict(this.#bytes - this.#bytesMax)
  }

  /** True when there is a copy of the key, as far as {@link load} has found out. */
  has(key: Uint8Array): boolean {
    return this.#entries.size > 0 && this.#entries.has(toMapKey(key))
  }

  /** Adds what `record` tells to what is kept of the key. */
  async add(key: Uint8Array, record: WholeRecord): Promise<void> {
    const mapKey = toMapKey(key)
    let entry: Entry | undefined
    let before: WholeRecord | undefined
    do {
      entry = this.#entries.get(mapKey)
      before = this.mayHave(key) ? await this.find(key) : undefined
      // What was kept meanwhile is to be added to.
    } while (this.#entries.get(mapKey) !== entry)
    this.keep(key, before === undefined ? record : mergeRecords(before, record))
  }

  /** The replica gave up its copy: it becomes a kept one, where that takes the place of no other. A delete is news only of a key that is kept. */
  dropped(key: Uint8Array, record: WholeRecord): void {
    const isNews = !isDeleted(record) && this.hasRoom(keptRowBytesMin)
    if (isNews || this.has(key)) void this.add(key, record)
  }

  /** True when so many bytes take the place of no other copy. */
  hasRoom(bytes: number): boolean {
    return this.#bytes + bytes <= this.#bytesMax
  }

  /** The replica holds the key from now on, or nothing is to be said of it. */
  forget(key: Uint8Array): void {
    if (!this.mayHave(key)) return
    const mapKey = toMapKey(key)
    this.#remove(mapKey)
    this.#write(mapKey, { key, value: undefined })
  }

  /** The storage as all others write to it: where it is full, kept copies make room. */
  makingRoom(): Storage {
    const storage = this.#storage
    return {
      open: () => storage.open(),
      close: () => storage.close(),
      read: keys => storage.read(keys),
      scan: range => storage.scan(range),
      status: () => storage.status(),
      write: batch =>
        this.#isLoaded && this.#entries.size === 0 && this.#writing === undefined ? storage.write(batch) : this.#writeWithRoom(batch)
    }
  }

  /** Resolves when all is on the disk. */
  async stop(): Promise<void> {
    await this.#loading
    await this.#writing
  }

  async #writeWithRoom(batch: readonly StorageOperation[]): Promise<void> {
    // First as much as the batch needs, then everything.
    for (const bytes of [bytesOf(batch), Number.POSITIVE_INFINITY]) {
      try {
        return await this.#storage.write(batch)
      } catch (error) {
        if (!isFull(error)) throw error
        await this.#loading
        // Another write may have made room already.
        if (this.#entries.size === 0 && this.#writing === undefined) throw error
        this.#evict(bytes)
        await this.#writing
      }
    }
    return this.#storage.write(batch)
  }

  async #load(): Promise<void> {
    const found: (readonly [mapKey: string, entry: Entry])[] = []
    const damaged = (storageKey: Uint8Array): void =>
      this.#write(toMapKey(keyOfRow(storageKey)), { key: keyOfRow(storageKey), value: undefined })
    for await (const row of intactRows(this.#storage, { prefix: prefixes.kept }, damaged)) {
      const key = keyOfRow(row.key).slice()
      const kept = decodeKept(row.value)
      if (kept === undefined) damaged(row.key.slice())
      else found.push([toMapKey(key), { key, bytes: accounted(key, row.value), usedMs: kept.usedMs, hash: recordHash(kept.record) }])
    }
    const newer = this.#entries
    this.#entries = new Map()
    this.#bytes = 0
    // What was kept or forgotten since is known better.
    const older = found.filter(([mapKey]) => !newer.has(mapKey) && !this.#unwritten.has(mapKey))
    for (const [mapKey, entry] of older.sort(([, a], [, b]) => a.usedMs - b.usedMs)) this.#add(mapKey, entry)
    for (const [mapKey, entry] of newer) this.#add(mapKey, entry)
    this.#isLoaded = true
    this.#evict(this.#bytes - this.#bytesMax)
  }

  /** False when there is certainly no copy of the key. */
  mayHave(key: Uint8Array): boolean {
    return this.#bytesMax > 0 && (!this.#isLoaded || this.has(key))
  }

  #add(mapKey: string, entry: Entry): void {
    this.#entries.set(mapKey, entry)
    this.#bytes += entry.bytes
    const list = listOf(entry)
    if (list !== undefined) this.#lists.set(list, (this.#lists.get(list) ?? new Map<string, Uint8Array>()).set(mapKey, entry.key))
  }

  #remove(mapKey: string): void {
    const entry = this.#entries.get(mapKey)
    if (entry === undefined) return
    this.#bytes -= entry.bytes
    this.#entries.delete(mapKey)
    const list = listOf(entry) ?? ''
    const items = this.#lists.get(list)
    items?.delete(mapKey)
    if (items?.size === 0) this.#lists.delete(list)
  }

  /** A list that has lost an item may look empty and not be: its marks go. */
  #lost(entry: Pick<Entry, 'key' | 'hash'> | undefined): void {
    const list = entry && listOfItem(entry)
    if (list === undefined) return
    this.itemsLost += 1
    for (const mark of this.items(marksOf(list))) this.forget(mark)
  }

  /** Gives up at least `bytes` bytes, as far as there are any. */
  #evict(bytes: number): void {
    let left = bytes
    for (const [mapKey, entry] of this.#entries) {
      if (left <= 0) return
      left -= entry.bytes
      this.#lost(entry)
      this.#remove(mapKey)
      this.#write(mapKey, { key: entry.key, value: undefined })
    }
  }

  #write(mapKey: string, unwritten: Unwritten): void {
    this.#unwritten.set(mapKey, unwritten)
    this.#writing ??= this.#writeAll().finally(() => {
      this.#writing = undefined
    })
  }

  /** Writes all that waits, one batch after the other: what changes several times meanwhile is written once. */
  async #writeAll(): Promise<void> {
    // All that one step of the peer leaves goes into one batch.
    await Promise.resolve()
    while (this.#unwritten.size > 0) {
      const batch = this.#nextBatch()
      const isCurrent = ([mapKey, unwritten]: readonly [string, Unwritten]): boolean => this.#unwritten.get(mapKey) === unwritten
      try {
        await this.#storage.write(batch.map(([, unwritten]) => operationOf(unwritten)))
      } catch (error) {
        // Then there is no such copy. Where the storage is full, older ones make room for the next.
        for (const [mapKey] of batch.filter(isCurrent)) {
          this.#lost(this.#entries.get(mapKey))
          this.#remove(mapKey)
        }
        if (isFull(error)) this.#evict(bytesOf(batch.map(([, unwritten]) => operationOf(unwritten))))
      }
      for (const row of batch) if (isCurrent(row)) this.#unwritten.delete(row[0])
    }
  }

  #nextBatch(): readonly (readonly [mapKey: string, unwritten: Unwritten])[] {
    const batch: [string, Unwritten][] = []
    let bytes = 0
    for (const row of this.#unwritten) {
      bytes += rowBytes(row[1])
      if (batch.length > 0 && bytes > commitBytesMax) break
      batch.push(row)
    }
    return batch
  }
}

/** Key of the empty copy which says that a range of a list was read to its end. */
export function markOf({ list, from, to }: Pick<CheckedRange, 'list'> & Partial<CheckedRange>): Uint8Array {
  return itemKey(marksOf(list), concatBytes(...[from, to].map(bound => listPrefix(bound ?? new Uint8Array(0)))))
}

/** The marks of a list are a list of their own. No text begins with 0xff. */
function marksOf(list: Uint8Array): Uint8Array {
  return concatBytes(MARKS, list)
}

const MARKS = Uint8Array.of(0xff, ...encodeUtf8('marks'))

/** The list of an item that is there, or was deleted lately. */
function listOfItem({ key, hash }: Pick<Entry, 'key' | 'hash'>): Uint8Array | undefined {
  const list = partsOf(key)?.[0]
  return list !== undefined && hash !== recordHash(emptyRecord) ? list : undefined
}

/** Name of the list that an item or a mark is found under. */
function listOf(entry: Entry): string | undefined {
  const list = partsOf(entry.key)?.[0]
  if (list === undefined) return undefined
  return listOfItem(entry) !== undefined || equalBytes(list.subarray(0, MARKS.length), MARKS) ? toMapKey(list) : undefined
}

function operationOf({ key, value }: Unwritten): StorageOperation {
  return value === undefined ? { type: 'delete', key: keptKey(key) } : { type: 'put', key: keptKey(key), value }
}

function bytesOf(batch: readonly StorageOperation[]): number {
  return batch.reduce((bytes, operation) => bytes + operation.key.length + (operation.type === 'put' ? operation.value.length : 0), 0)
}

function rowBytes({ key, value }: Unwritten): number {
  return key.length + (value?.length ?? 0)
}

/** What a copy counts for the bound: small ones more than their bytes, because each is known in memory, too. */
function accounted(key: Uint8Array, value: Uint8Array): number {
  return Math.max(rowBytes({ key, value }), keptRowBytesMin)
}

function isFull(error: unknown): boolean {
  return isStoreError(error) && error.code === 'ERR_QUOTA'
}

/** `undefined` for a record that is past the limits of what can be stored. */
function encodeKept(usedMs: number, record: WholeRecord): Uint8Array | undefined {
  const out = new Writer()
  try {
    out.uint(1, Math.max(Math.floor(usedMs), 0))
    out.message(2, body => writeRecord(body, record))
    return out.finish()
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}

/** `undefined` for bytes that are no kept copy: it counts as lost. */
function decodeKept(value: Uint8Array): { readonly usedMs: number; readonly record: WholeRecord } | undefined {
  try {
    const reader = new Reader(value)
    let usedMs = 0
    let record: WholeRecord | undefined
    for (let field = reader.field(); field !== 0; field = reader.field()) {
      if (field === 1) usedMs = reader.uint()
      else if (field === 2) record = readWholeRecord(reader.message(value.length))
      else reader.unknown(field)
    }
    return record === undefined ? undefined : { usedMs, record }
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}
