/**
 * A *grave* is the record that stays when a tombstone is garbage-collected, or *reaped*. It
 * prevents resurrection. It is the owners' proof that they had some writes and deleted them, so a
 * copy that turns up weeks later is recognised as deleted, or *buried* (`buried-writes.ts`).
 * Without such proof no write is dropped.
 *
 * Say that Ada deletes "red" while Ben is offline for a month. When he returns with "red", the
 * tombstone is long gone, but the grave shows that this very write was deleted.
 *
 * This class stores this peer's graves, one row each, under the ring position (`place`) of the key.
 * A grave does not count as a stored key: it is in no index, list or feed, and is read only when a
 * write of its key arrives. When a partition gets new owners, its graves move to them
 * (`absence/grave-exchange.ts`). Once they take too much space, the oldest are forgotten.
 */
import { concatBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { graveBatchMax, gravesBytesMaxDefault } from '../../core/limits.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { Position } from '../../core/ring/position.ts'
import { none } from '../../core/containers/short-list.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { BatchOperation, Page, ScannedRow, StorageFailure } from '../machine/effect.ts'
import { Machine, storageRetryMs, type Io } from '../machine/io.ts'
import { prefixes } from '../machine/storage-layout.ts'
import { Semaphore, spawn, wait, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { positionOf, type Routing } from '../partition/routing.ts'
import type { Grave } from '../wire/messages.ts'
import { graveRow, gravesIn, placeOf } from './grave-rows.ts'
import {
  graveRange,
  graveTimesKey,
  graveTimesRow,
  partitionOfGrave,
  rowOfGrave,
  updatedGraveHash
} from './grave-keys.ts'
import type { Replica } from './replica.ts'

/** Keys whose graves stay in memory after they were read. */
const cachedKeysMax = 1024

export interface GravesDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly replica: Pick<Replica, 'resume'>
  readonly admission: AdmissionControl
  readonly time: ClusterTime
  /** Is called when graves were added, and once the stored graves are counted after a start. */
  gravesChanged(): void
}

export class Graves extends Machine<GravesDependencies> {
  /**
   * For each partition that has graves, the sum of their *fingerprints*, which are short hashes.
   * Peers with equal sums have the same graves.
   */
  readonly hashes: Map<number, number> = new Map()
  /** True once the rows were counted after the start. Until then any key may have a grave. */
  isCounted = false
  /** The most space that graves may take. The simulator lowers it. */
  bytesMax: number
  /** Is called when a new grave is durable. */
  onAdded: ((place: Position) => void) | undefined
  #bytes = 0
  /**
   * Two cluster times: graves have been kept here since `beganMs`, and those from before
   * `forgottenMs` were forgotten for lack of space.
   */
  #times = { beganMs: this.dependencies.time.latestMs, forgottenMs: 0 }
  /**
   * A counting filter: the number of graves by the last 30 bits of their position on the ring. So a
   * write of a key without graves reads nothing.
   */
  readonly #positionFilter = new Map<number, number>()
  /** Caches the tombstones in the graves of a key, by its position. */
  readonly #cache = new RecentMap<string, readonly StoredRecord[]>(cachedKeysMax)
  /**
   * The reads under way. A new grave deletes the entry of its key, so that an outdated result is
   * not cached.
   */
  readonly #reading = new Map<string, object>()
  /**
   * The graves from other peers that are not stored yet. Each running `receive` has one map here,
   * which has its graves by position.
   */
  readonly #arriving = new Set<ReadonlyMap<string, readonly Grave[]>>()
  /** A mutex, so that the hashes match the rows. */
  readonly #mutex = new Semaphore(1)

  constructor(dependencies: GravesDependencies, bytesMax: number = gravesBytesMaxDefault) {
    super(dependencies)
    this.bytesMax = bytesMax
  }

  /**
   * The cluster time from which on no grave is missing: this storage already kept graves then, and
   * has forgotten none of a later reaping.
   */
  get sinceMs(): number {
    return Math.max(this.#times.beganMs, this.#times.forgottenMs)
  }

  start(): void {
    spawn(this.#mutex.run(this.#countAll()))
  }

  /** Returns the write that stores `#times`, so that those times survive a restart. */
  timesRow(): BatchOperation {
    return { type: 'put', key: graveTimesKey, value: graveTimesRow.encode(this.#times) }
  }

  /**
   * Returns the tombstones in the graves of a key, or `'wait'` if they must be read first. The
   * replica's operations are resumed after that read.
   */
  of(key: Uint8Array): readonly StoredRecord[] | 'wait' {
    const stored = this.#storedOf(key)
    if (stored === 'wait' || this.#arriving.size === 0) return stored
    const name = toMapKey(positionOf(key))
    return [
      ...stored,
      ...[...this.#arriving].flatMap(byPlace => byPlace.get(name) ?? []).map(({ record }) => record)
    ]
  }

  /**
   * Takes graves from other peers, and returns false if the storage failed. From the start of this
   * task, `of` includes them, so an arriving write that they cover is dropped.
   *
   * `dropBuried` is the caller's task that removes this peer's own copies of the deleted writes.
   * The graves are stored only after it. Say that Ben's peer stored the grave of "red" first, and
   * crashed before it had removed its copy of "red". A peer never fetches a grave that it has
   * stored. So that grave would not arrive again, and nothing would remove the copy any more.
   */
  *receive(graves: readonly Grave[], dropBuried: Task<boolean>): Task<boolean> {
    const byPlace = new Map<string, readonly Grave[]>()
    for (const grave of graves)
      byPlace.set(toMapKey(grave.place), [...(byPlace.get(toMapKey(grave.place)) ?? []), grave])
    this.#arriving.add(byPlace)
    const isStored = (yield* dropBuried) && (yield* this.add(graves)) === 'stored'
    this.#arriving.delete(byPlace)
    return isStored
  }

  /** Stores those graves that are new here, and not older than those that were forgotten. */
  add(graves: readonly Grave[]): Task<'stored' | StorageFailure> {
    return this.#mutex.run(this.#add(graves))
  }

  /**
   * Deletes the graves of a partition, but only if their entry in `hashes` still equals `sum`. So a
   * grave that has been added since the caller looked at that hash is not lost.
   */
  drop(partition: number, sum: number): Task {
    return this.#mutex.run(this.#drop(partition, sum))
  }

  /** False if no grave has this position. It reads nothing. */
  mayHave(place: Position): boolean {
    return !this.isCounted || this.#positionFilter.has(filterKeyOf(place))
  }

  #storedOf(key: Uint8Array): readonly StoredRecord[] | 'wait' {
    if (this.isCounted && this.#positionFilter.size === 0) return none
    const place = positionOf(key)
    if (!this.mayHave(place)) return none
    const name = toMapKey(place)
    const found = this.#cache.get(name)
    if (found === undefined && !this.#reading.has(name)) spawn(this.#read(place, name))
    return found ?? 'wait'
  }

  *#read(place: Position, name: string): Task {
    // This object only identifies the read in `#reading`.
    const reading = {}
    this.#reading.set(name, reading)
    const prefix = concatBytes(prefixes.grave, place)
    const rows = yield* this.io.scan({ prefix, limit: graveBatchMax })
    const all = [...(rows ?? [])]
    let page = rows
    while (page?.length === graveBatchMax) {
      page = yield* this.io.scan({ prefix, after: all.at(-1)?.key, limit: graveBatchMax })
      all.push(...(page ?? []))
    }
    if (this.#reading.get(name) === reading) {
      this.#reading.delete(name)
      const records = gravesIn(all).map(({ record }) => record)
      if (page !== undefined) this.#cache.set(name, records)
    }
    this.dependencies.replica.resume(page === undefined ? 'failed' : undefined)
  }

  /** Restores `#times` from the disk. A storage that has no such row yet gets one. */
  *#loadTimes(): Task {
    let stored = yield* this.io.read([graveTimesKey])
    while (stored === undefined) {
      yield* this.io.sleep(storageRetryMs)
      stored = yield* this.io.read([graveTimesKey])
    }
    const times = graveTimesRow.decode(stored[0])
    if (times === undefined) this.io.emit({ kind: 'write', batch: [this.timesRow()] })
    else this.#times = times
  }

  /** Reads all graves after a start, to compute their hashes, their size and the filter. */
  *#countAll(): Task {
    yield* this.#loadTimes()
    for (let after: Uint8Array | undefined; !this.isCounted;) {
      const rows: readonly ScannedRow[] | undefined = yield* this.io.scan({
        prefix: prefixes.grave,
        after,
        limit: graveBatchMax
      })
      for (const row of rows ?? []) this.#count(row, 1)
      after = rows?.at(-1)?.key ?? after
      if (rows === undefined) yield* this.io.sleep(storageRetryMs)
      else if (rows.length < graveBatchMax) this.isCounted = true
      else yield* this.#throttle()
    }
    this.dependencies.gravesChanged()
  }

  *#add(graves: readonly Grave[]): Task<'stored' | StorageFailure> {
    const unexpired = graves.filter(({ dugMs }) => dugMs >= this.#times.forgottenMs).map(rowOfGrave)
    const rows = [...new Map(unexpired.map(row => [toMapKey(row.key), row])).values()]
    const held = rows.length === 0 ? [] : yield* this.io.read(rows.map(({ key }) => key))
    if (held === undefined) return 'failed'
    const newRows = rows.filter((_, index) => held[index] === undefined)
    if (newRows.length === 0) return 'stored'
    const batch = newRows.map((row): BatchOperation => ({ type: 'put', ...row }))
    const result = yield* wait<'stored' | StorageFailure>(done =>
      this.io.emit({ kind: 'write', batch, done: () => done('stored'), fail: done })
    )
    if (result !== 'stored') return result
    for (const row of newRows) {
      this.#count(row, 1)
      this.onAdded?.(placeOf(row.key))
    }
    if (this.#bytes > this.bytesMax) spawn(this.#mutex.run(this.#forgetOldest()))
    this.dependencies.gravesChanged()
    return result
  }

  *#drop(partition: number, sum: number): Task {
    if (this.hashes.get(partition) !== sum) return
    // The hash is deleted outright, because damaged rows may have left a remainder in it.
    const range = graveRange(partition, this.dependencies.routing.ring().partitions)
    const isDeleted = yield* this.#deleteWhere(range, () => true)
    if (isDeleted) this.hashes.delete(partition)
  }

  /**
   * Deletes the oldest graves, until the rest take three quarters of `bytesMax`. That takes two
   * walks over all graves, and freeing so much at once keeps those rare. If the storage fails, this
   * runs again when the next grave is added.
   */
  *#forgetOldest(): Task {
    if (this.#bytes <= this.bytesMax) return
    const range = { prefix: prefixes.grave }
    const bytesByTime = new Map<number, number>()
    // The first walk deletes nothing. It only adds up the bytes by the time of reaping.
    const isRead = yield* this.#deleteWhere(range, row => {
      bytesByTime.set(reapedMsOf(row), (bytesByTime.get(reapedMsOf(row)) ?? 0) + bytesOf(row))
      return false
    })
    if (!isRead) return
    const lastMs = latestTimeToForget(bytesByTime, (this.bytesMax * 3) / 4)
    this.#times = { ...this.#times, forgottenMs: Math.max(this.#times.forgottenMs, lastMs + 1) }
    this.io.count('graves.forgotten')
    if (yield* this.io.write([this.timesRow()]))
      yield* this.#deleteWhere(range, row => reapedMsOf(row) <= lastMs)
  }

  /** Walks a range page by page, and deletes the chosen graves. False if the storage failed. */
  *#deleteWhere(
    range: Omit<Page, 'limit'>,
    shouldDelete: (row: ScannedRow) => boolean
  ): Task<boolean> {
    let { after } = range
    for (;;) {
      const rows = yield* this.io.scan({ ...range, after, limit: graveBatchMax })
      if (rows === undefined) return false
      const gone = rows.filter(shouldDelete)
      const deletes = gone.map(({ key }): BatchOperation => ({ type: 'delete', key }))
      if (deletes.length > 0 && !(yield* this.io.write(deletes))) return false
      for (const row of gone) this.#count(row, -1)
      if (rows.length < graveBatchMax) return true
      after = rows.at(-1)?.key
      yield* this.#throttle()
    }
  }

  /**
   * Charges one page of graves to the rate limiter of background work, and waits for its turn. The
   * limiter counts in records, and 16 graves are charged as one record.
   */
  *#throttle(): Task {
    this.dependencies.admission.spend(graveBatchMax / 16)
    yield* this.dependencies.admission.acquire()
  }

  /**
   * Adds a grave to the totals, or with the sign -1 takes it out. Both outdate the cache of its
   * key.
   */
  #count(row: ScannedRow, sign: 1 | -1): void {
    const place = placeOf(row.key)
    const partition = partitionOfGrave(row.key, this.dependencies.routing.ring().partitions)
    setOrDelete(
      this.hashes,
      partition,
      updatedGraveHash(this.hashes.get(partition) ?? 0, row.key, sign)
    )
    setOrDelete(
      this.#positionFilter,
      filterKeyOf(place),
      (this.#positionFilter.get(filterKeyOf(place)) ?? 0) + sign
    )
    this.#bytes += sign * bytesOf(row)
    this.#cache.take(toMapKey(place))
    this.#reading.delete(toMapKey(place))
  }
}

/**
 * Returns a position's entry in the filter. It takes the last bytes, because the first are the same
 * for all items of a list.
 */
function filterKeyOf(place: Position): number {
  return (
    ((place[12] ?? 0) << 22) |
    ((place[13] ?? 0) << 14) |
    ((place[14] ?? 0) << 6) |
    ((place[15] ?? 0) >> 2)
  )
}

/**
 * Finds the cutoff at which the newest graves fit into `bytesMax`. Graves that were reaped at the
 * returned time or earlier must go. Returns -1 if all fit.
 */
function latestTimeToForget(bytesByTime: ReadonlyMap<number, number>, bytesMax: number): number {
  let bytes = 0
  for (const [atMs, more] of [...bytesByTime].sort(([one], [other]) => other - one)) {
    bytes += more
    if (bytes > bytesMax) return atMs
  }
  return -1
}

function bytesOf({ key, value }: ScannedRow): number {
  return key.length + value.length
}

function reapedMsOf({ value }: ScannedRow): number {
  return graveRow.decode(value)?.dugMs ?? 0
}

function setOrDelete(map: Map<number, number>, key: number, value: number): void {
  if (value === 0) map.delete(key)
  else map.set(key, value)
}
