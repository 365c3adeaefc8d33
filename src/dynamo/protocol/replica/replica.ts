/**
 * The local store of this peer's replicas. Every read and change of a key's *row*, which holds its
 * record, goes through here. It is an LRU cache of rows, with a queue of operations for each key.
 * An *operation* is a function from the old row to the new one (`row-operation.ts`).
 *
 * Operations that arrive while a row is read or written wait, and are then applied together. So a
 * hot key costs one row write per commit, however many writes it gets. Reads return the last
 * durable row, and wait only for the first load.
 *
 * A key's `Slot` goes through these steps:
 *
 * 1. `#load` reads its row from the disk, unless it is cached.
 * 2. `#applyWaiting` runs the queued operations on that row, in memory.
 * 3. `#write` stores the result in one batch with the key's entry in the Merkle index and, for an
 *    item of a list, with an entry in that list's change log.
 * 4. `#onWritten` makes it the cached row, answers the operations, and goes on with step 2.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { assert, isStoreError } from '../../core/errors.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import {
  keyQueueMax,
  partBytesMaxDefault,
  replicaWorkMax,
  rowCacheBytesMax,
  rowCacheMax
} from '../../core/limits.ts'
import type { Position } from '../../core/ring/position.ts'
import { appended, none } from '../../core/containers/short-list.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import type { BatchOperation, Drop, Effect, StorageFailure } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { wait, type Task } from '../machine/task.ts'
import type { IndexChange, KeyIndex } from '../partition/key-index.ts'
import { decodeRow, rowKey, type LocalRow } from '../machine/storage-layout.ts'
import { bytesOfBatch, DiskWait } from './disk-wait.ts'
import { encodeRow, withValueRows } from './value-row-writes.ts'
import { positionOf } from '../partition/routing.ts'
import { tombstoneOperations } from './tombstone-index.ts'
import type { RowChange, RowOperation, RowReading, RowWrite } from './row-operation.ts'

/** Row and operations of a write under way, and what it changes in the index. */
interface Writing {
  readonly row: LocalRow | undefined
  readonly operations: readonly RowOperation[]
  readonly change: IndexChange | undefined
  /** For an item of a list, the number of this change in that list's change log. */
  readonly logNumber: number | undefined
}

/**
 * One key's entry in the cache: its last durable row, and the reads and changes that wait for it.
 */
class Slot {
  readonly key: Uint8Array
  readonly mapKey: string
  readonly place: Position
  row: LocalRow | undefined
  loaded = false
  loading = false
  writing: Writing | undefined
  /** True when the key's row in the Merkle index, on disk, does not match its record. */
  isMisindexed = false
  isEvictable = false
  /**
   * True while the queued operations run. If one of them queues a further operation, that one must
   * wait, so that it is applied to their result.
   */
  isApplying = false
  /**
   * Before a copy is dropped, `#drop` lets the store layer save it, and may then run the dropping
   * operations a second time. This is true during that second run, so that the copy is not saved
   * again.
   */
  isSavedByStore = false
  readings: readonly RowReading[] = none
  waiting: readonly RowOperation[] = none
  valueBytes = 0

  constructor(key: Uint8Array, mapKey: string) {
    this.key = key
    this.mapKey = mapKey
    this.place = positionOf(key)
  }

  takeReadings(): readonly RowReading[] {
    const { readings } = this
    this.readings = none
    return readings
  }

  takeWaiting(): readonly RowOperation[] {
    const { waiting } = this
    this.waiting = none
    return waiting
  }
}

/** One in this many rows that are loaded for a peer's read counts as worth caching. */
const cachedLoadInterval = 8
/** Up to this many rows, the cache keeps every row. */
const allCachedRowsMax = 32

type WorkRequest = Pick<RowOperation, 'from' | 'bytes'>

/**
 * The combined result of several operations: the new row, the operations that have run, their
 * further rows for the same commit, and the effects that follow that commit.
 */
interface Applied {
  readonly row: LocalRow | undefined
  readonly applied: readonly RowOperation[]
  readonly batch: BatchOperation[]
  readonly then: readonly Effect[]
}

/**
 * The logs of lists (`feed/list-logs.ts`), which learn of every change of a record. `undefined` is
 * an absent record.
 */
export interface RowLog {
  /** The row that goes into the same batch, if any. */
  rowOf(
    key: Uint8Array,
    before: StoredRecord | undefined,
    after: StoredRecord | undefined
  ): { readonly number: number; readonly operation: BatchOperation } | undefined
  written(
    key: Uint8Array,
    before: StoredRecord | undefined,
    after: StoredRecord | undefined,
    number: number | undefined
  ): void
  /**
   * Call when the row on the disk may differ from what the logs were told. The logs then distrust
   * their *tally*, the running hash and count of the key's list.
   */
  invalidateTally(key: Uint8Array): void
}

export interface ReplicaDependencies {
  readonly io: Io
  readonly index: KeyIndex
  readonly logs: RowLog
  /**
   * The index of hints. It learns whether a write has become durable before the callbacks of that
   * write's operations run.
   */
  readonly hints: { written(key: Uint8Array, isDurable: boolean): void }
  /** Notifies those who watch the key. */
  copyChanged(key: Uint8Array): void
}

export class Replica extends Machine<ReplicaDependencies> {
  /**
   * The most bytes of values in one part of a copy. A larger copy is stored and sent in several
   * parts.
   */
  readonly partBytesMax: number
  /**
   * Further operations for every batch. Just after a ring change, `../handoff/transfer.ts` puts the
   * deletion of the settled ring's digest here, until that deletion is durable.
   */
  alsoWritten: readonly BatchOperation[] = []
  readonly disk: DiskWait = new DiskWait()
  readonly #slots = new InFlightMap<string, Slot>()
  /** Idle rows, least recently used first. Only these may leave the cache. */
  readonly #evictable = new Set<Slot>()
  /** Work that waits for storage, by the peer that asked for it. */
  readonly #work = new FairShare<PeerId>()
  /**
   * The slots whose next operation has returned `'wait'`, because it cannot decide yet. It may need
   * the key's grave, for example, which is still being read. `resume` runs these slots again.
   */
  readonly #stalled = new Set<Slot>()
  readonly #emit = (write: RowWrite): void => this.io.emit(write)
  #cachedBytes = 0
  /** Counts the loads for a peer's reads, of which every eighth counts as worth caching. */
  #peerLoads = 0
  /** Counts the rows that were not worth caching, of which `#markUsed` may keep every fourth. */
  #unwantedRows = 0

  constructor(dependencies: ReplicaDependencies, partBytesMax: number = partBytesMaxDefault) {
    super(dependencies)
    this.partBytesMax = partBytesMax
  }

  /** Rows kept in memory. */
  get cached(): number {
    return this.#slots.size
  }

  /** How long a write that begins now is likely to wait for the disk. */
  get diskWaitMs(): number {
    return this.disk.expectedMs(this.nowMs)
  }

  /** Keys with changes that are not durable yet. */
  keysUnderWay(): readonly Uint8Array[] {
    const keys: Uint8Array[] = []
    for (const { key, writing, waiting } of this.#slots.values())
      if (writing !== undefined || waiting.length > 0) keys.push(key)
    return keys
  }

  /** The last durable records of the keys that are being written. */
  beforeOpenWrites(): readonly (readonly [key: Uint8Array, record: StoredRecord | undefined])[] {
    const open: Slot[] = []
    for (const slot of this.#slots.values()) if (slot.writing !== undefined) open.push(slot)
    return open.map(slot => [slot.key, slot.row?.record])
  }

  /** True while changes of a key are not durable yet. */
  isBusy(key: Uint8Array): boolean {
    const slot = this.#slots.get(toMapKey(key))
    return slot !== undefined && (slot.writing !== undefined || slot.waiting.length > 0)
  }

  /**
   * Returns true if there is space for a peer's new request. New requests get only half of the
   * queue, so that requests under way can finish.
   */
  takesNew(from: PeerId): boolean {
    return this.#work.hasCapacity(from, replicaWorkMax / 2)
  }

  /** Reads the key's last durable row. */
  read(key: Uint8Array, reading: RowReading): void {
    const slot = this.#slotOf(key)
    if (slot.loaded) {
      this.#markUsed(slot)
      return reading.done(slot.row)
    }
    if (!this.#admit(reading, slot.readings.length)) return this.#refuseOverloaded(slot, reading)
    slot.readings = appended(slot.readings, reading)
    this.#load(slot)
  }

  /** Queues a change of the key's row. */
  change(key: Uint8Array, operation: RowOperation): void {
    const slot = this.#slotOf(key)
    if (!this.#admit(operation, slot.waiting.length)) return this.#refuseOverloaded(slot, operation)
    slot.waiting = appended(slot.waiting, operation)
    this.#advance(slot)
  }

  /** The key's row, if it is cached and no change of it is under way. */
  idleRow(key: Uint8Array): LocalRow | undefined {
    const slot = this.#slots.get(toMapKey(key))
    return slot?.isEvictable === true && !slot.isApplying && !this.isBusy(key)
      ? slot.row
      : undefined
  }

  /**
   * Applies an operation, and returns its write instead of sending it to the disk, so that the
   * caller can store it atomically with another key's write. A change event is stored with its put
   * in this way. There is no time to load the row, so the key must be new, or have an `idleRow`.
   */
  prepare(key: Uint8Array, operation: RowOperation): RowWrite | undefined {
    const slot = this.#slotOf(key)
    assert(!slot.loading && slot.waiting.length === 0, 'a write is prepared for a key in use')
    slot.loaded = true
    slot.waiting = [operation]
    let write: RowWrite | undefined
    this.#write(slot, this.#applyInOrder(slot), made => void (write = made))
    this.#markUsed(slot)
    return write
  }

  /** {@link read} for a task. */
  load(key: Uint8Array, from?: PeerId): Task<LocalRow | undefined | 'failed'> {
    return wait(done => this.read(key, { from, done, fail: () => done('failed') }))
  }

  /** {@link change} for a task. True once the change is durable. */
  update(
    key: Uint8Array,
    apply: (row: LocalRow | undefined) => RowChange,
    from?: PeerId
  ): Task<boolean> {
    return wait(done =>
      this.change(key, { from, apply, settled: () => done(true), fail: () => done(false) })
    )
  }

  /** Retries the operations that returned `'wait'`, or fails them with `failure`. */
  resume(failure: StorageFailure | undefined): void {
    const stalled = [...this.#stalled]
    this.#stalled.clear()
    for (const slot of stalled) {
      if (failure !== undefined) this.#fail(slot.takeWaiting(), failure)
      this.#advance(slot)
    }
  }

  #onLoaded(slot: Slot, [value]: readonly (Uint8Array | undefined)[]): void {
    slot.loading = false
    slot.loaded = true
    // A damaged copy counts as lost. The other owners refill it.
    this.#setRow(slot, value && unlessRefused(decodeRow, value))
    const isLost = value !== undefined && slot.row === undefined
    if (isLost) this.io.report({ type: 'row-damaged', storageKey: rowKey(slot.key) })
    // The key's *index row* has the hash of its record, for the Merkle trie. The record is the
    // truth, so an index row that disagrees is written again.
    if (!this.dependencies.index.matches(slot.key, slot.row, slot.place) || isLost)
      slot.waiting = appended(slot.waiting, rewriteIndex)
    // Keys that are read once must not push out the rows in use. So only one in eight loads for a
    // peer's read counts as worth caching. A key that is read often soon has such a load.
    const isReadByPeer = slot.readings[0]?.from !== undefined
    const isWorthCaching = !isReadByPeer || ++this.#peerLoads % cachedLoadInterval === 0
    this.#releaseWork(slot.readings)
    for (const reading of slot.takeReadings()) reading.done(slot.row)
    this.#advance(slot, isWorthCaching)
    this.#trim()
  }

  #onWritten(slot: Slot, writing: Writing): void {
    assert(slot.writing === writing, 'a write of a key ended that was not under way')
    this.dependencies.hints.written(slot.key, true)
    writing.change?.settle(true)
    if (slot.isMisindexed) this.dependencies.logs.invalidateTally(slot.key)
    if (writing.row?.record !== slot.row?.record)
      this.dependencies.logs.written(
        slot.key,
        slot.row?.record,
        writing.row?.record,
        writing.logNumber
      )
    slot.isMisindexed = false
    this.#announce(slot, writing.row)
    const isNew = slot.row === undefined
    this.#setRow(slot, writing.row)
    slot.writing = undefined
    this.#settled(writing.operations)
    // A stream of new keys must not push out the rows that are in use.
    this.#advance(slot, !isNew || writing.operations[0]?.staysCached === true)
    this.#trim()
  }

  #onStorageFailed(slot: Slot, failure: StorageFailure): void {
    if (slot.writing !== undefined) this.dependencies.hints.written(slot.key, false)
    // The write has failed here, but the other owners may have stored it. So watchers are told of a
    // change all the same, and read the key again.
    if (slot.writing !== undefined) this.dependencies.copyChanged(slot.key)
    if (slot.writing !== undefined && failure === 'failed')
      this.dependencies.logs.invalidateTally(slot.key)
    slot.writing?.change?.settle(false)
    const operations = slot.writing?.operations ?? slot.takeWaiting()
    slot.writing = undefined
    slot.loading = false
    this.#fail([...slot.takeReadings(), ...operations], failure)
    this.#advance(slot)
  }

  #slotOf(key: Uint8Array): Slot {
    const mapKey = toMapKey(key)
    const known = this.#slots.get(mapKey)
    if (known !== undefined) return known
    const slot = new Slot(key, mapKey)
    this.#slots.set(mapKey, slot)
    return slot
  }

  #load(slot: Slot): void {
    if (slot.loading) return
    slot.loading = true
    this.#markUsed(slot)
    this.io.emit({
      kind: 'read',
      keys: [rowKey(slot.key)],
      done: values => this.#onLoaded(slot, values),
      fail: failure => this.#onStorageFailed(slot, failure)
    })
  }

  /**
   * Starts the slot's next load or write, if one is due. `isWorthCaching` is false for a row that
   * is unlikely to be used again.
   */
  #advance(slot: Slot, isWorthCaching = true): void {
    if (slot.waiting.length > 0 && slot.writing === undefined && !slot.isApplying) {
      if (slot.loaded) this.#applyWaiting(slot)
      else this.#load(slot)
    }
    this.#markUsed(slot, isWorthCaching)
  }

  /** Applies the queued operations in order, and writes the result once. */
  #applyWaiting(slot: Slot): void {
    let result: Applied
    slot.isApplying = true
    try {
      result = this.#applyInOrder(slot)
    } finally {
      slot.isApplying = false
    }
    const droppedRow = result.row === undefined ? slot.row : undefined
    if (droppedRow !== undefined && !slot.isSavedByStore)
      this.#drop(slot, droppedRow.record, result)
    else this.#write(slot, result)
    // An operation that failed has told its caller, who may have queued another one at once.
    if (slot.waiting.length > 0 && !this.#stalled.has(slot)) this.#advance(slot)
  }

  #applyInOrder(slot: Slot): Applied {
    let row = slot.row
    const batch: BatchOperation[] = []
    let then: readonly Effect[] = none
    let applied: readonly RowOperation[] = none
    const waiting = slot.takeWaiting()
    for (const [index, operation] of waiting.entries()) {
      const change = this.#apply(operation, row)
      if (change === undefined) continue
      if (change === 'wait') {
        slot.waiting = [...waiting.slice(index), ...slot.waiting]
        this.#stalled.add(slot)
        break
      }
      row = change.row
      slot.isMisindexed ||= change.isReindexed === true
      if (change.operations !== undefined) batch.push(...change.operations)
      if (change.then !== undefined) then = then === none ? change.then : [...then, ...change.then]
      applied = appended(applied, operation)
    }
    return { row, applied, batch, then }
  }

  /**
   * Drops a copy, but first lets the store layer save it as a cached copy (the `keep` effect). Say
   * that Ada's browser shows a value from this replica, and then stops owning the key. If the row
   * were deleted first, a crash in between would leave her without the value when she is offline.
   */
  #drop(slot: Slot, record: StoredRecord, result: Applied): void {
    slot.writing = {
      row: undefined,
      operations: result.applied,
      change: undefined,
      logNumber: undefined
    }
    const done = (): void => {
      slot.writing = undefined
      const hasSideEffects = result.batch.length + result.then.length > 0
      if (hasSideEffects) return this.#write(slot, result)
      // The ring may have changed while the store saved the copy, so that this peer owns the key
      // again. Operations without side effects can safely run once more, and decide anew.
      slot.waiting = [...result.applied, ...slot.waiting]
      slot.isSavedByStore = true
      this.#advance(slot)
      slot.isSavedByStore = false
    }
    this.io.emit({ kind: 'keep', key: slot.key, record, cause: causeOfDrop(result.then), done })
  }

  /**
   * Writes the changed row in one batch with its values, its index rows and its log row. If nothing
   * needs writing, the operations settle at once.
   */
  #write(slot: Slot, { row: changed, applied, batch, then }: Applied, emit = this.#emit): void {
    assert(slot.loaded, 'a row is changed that was not read')
    assert(slot.writing === undefined, 'two writes of one key are under way')
    const { row, operations } =
      changed === slot.row
        ? { row: changed, operations: [] }
        : withValueRows(slot.key, slot.row, changed, this.partBytesMax)
    batch.push(...operations)
    if (row === undefined && slot.row !== undefined)
      batch.push({ type: 'delete', key: rowKey(slot.key) })
    else if (row !== undefined && row !== slot.row) {
      const value = unlessRefused(encodeRow, row)
      if (value === undefined) return this.#refuseTooLarge(slot, applied)
      batch.push({ type: 'put', key: rowKey(slot.key), value })
    }
    const isIndexCurrent = row === slot.row && !slot.isMisindexed
    const change = isIndexCurrent
      ? undefined
      : this.dependencies.index.change(slot.key, slot.row, row, slot.isMisindexed, slot.place)
    if (change !== undefined)
      batch.push(...change.operations, ...tombstoneOperations(slot.key, slot.row, row))
    if (batch.length === 0) {
      assert(row === slot.row, 'a change is acknowledged that was not written')
      for (const effect of then) this.io.emit(effect)
      return this.#settled(applied)
    }
    const logRow =
      row?.record === slot.row?.record
        ? undefined
        : this.dependencies.logs.rowOf(slot.key, slot.row?.record, row?.record)
    if (logRow !== undefined) batch.push(logRow.operation)
    const writing = { row, operations: applied, change, logNumber: logRow?.number }
    slot.writing = writing
    batch.push(...this.alsoWritten)
    this.#commit(slot, writing, { batch, then }, emit)
  }

  /** Hands a batch to the disk, and measures how long the disk takes. */
  #commit(
    slot: Slot,
    writing: Writing,
    { batch, then }: Pick<Applied, 'batch' | 'then'>,
    emit: (write: RowWrite) => void
  ): void {
    const number = this.disk.began(this.nowMs, bytesOfBatch(batch))
    const done = (): void => {
      this.disk.ended(this.nowMs, number)
      this.#onWritten(slot, writing)
    }
    const fail = (failure: StorageFailure): void => {
      this.disk.ended(this.nowMs, number)
      this.#onStorageFailed(slot, failure)
    }
    emit({ kind: 'write', batch, then, done, fail })
  }

  /**
   * Returns `undefined` when the operation fails, for example because a forged context used up all
   * counters.
   */
  #apply(operation: RowOperation, row: LocalRow | undefined): RowChange | 'wait' | undefined {
    try {
      return operation.apply(row)
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      this.#fail([operation], 'failed')
      return undefined
    }
  }

  /** Fails operations whose combined row exceeds the limits. */
  #refuseTooLarge(slot: Slot, operations: readonly RowOperation[]): void {
    this.dependencies.hints.written(slot.key, false)
    this.#fail(operations, 'failed')
  }

  #fail(operations: readonly (RowOperation | RowReading)[], failure: StorageFailure): void {
    this.#releaseWork(operations)
    for (const operation of operations) operation.fail(failure)
  }

  #settled(operations: readonly RowOperation[]): void {
    this.#releaseWork(operations)
    for (const operation of operations) operation.settled?.()
  }

  #announce(slot: Slot, row: LocalRow | undefined): void {
    if (row === slot.row) return
    this.dependencies.copyChanged(slot.key)
    if (row !== undefined)
      this.io.report({
        type: 'key-changed',
        key: slot.key,
        record: row.record,
        before: slot.row?.record
      })
    else if (slot.row !== undefined)
      this.io.report({ type: 'key-dropped', key: slot.key, record: slot.row.record })
  }

  #setRow(slot: Slot, row: LocalRow | undefined): void {
    slot.row = row
    this.#cachedBytes -= slot.valueBytes
    slot.valueBytes = row === undefined ? 0 : valueBytes(row.record)
    this.#cachedBytes += slot.valueBytes
  }

  /**
   * Marks an idle row as the most recently used. A row that is not `isWorthCaching` leaves the
   * cache at once, unless `#keepsUnwantedRow` makes an exception for it.
   */
  #markUsed(slot: Slot, isWorthCaching = true): void {
    if (slot.isEvictable) this.#evictable.delete(slot)
    slot.isEvictable = !slot.loading && slot.writing === undefined && slot.waiting.length === 0
    if (!slot.isEvictable) return
    if (isWorthCaching || this.#keepsUnwantedRow()) this.#evictable.add(slot)
    else this.#forget(slot)
  }

  /**
   * True if a row that is not worth caching may stay all the same. In a nearly empty cache, every
   * such row stays. Beyond that, one in four stays, until the cache is half full.
   *
   * The other three go although there is space, because of V8's pretenuring. V8 watches how long
   * the first few hundred rows live. If most of those stayed, V8 would allocate all rows in the old
   * generation, which costs a stream of puts a tenth of its rate.
   */
  #keepsUnwantedRow(): boolean {
    const isFourth = ++this.#unwantedRows % 4 === 0
    return this.#slots.size <= (isFourth ? rowCacheMax / 2 : allCachedRowsMax)
  }

  /**
   * Shrinks a full cache. It evicts a sixteenth at a time, because a `Set` finds its oldest entry
   * more slowly after each deletion. Do not call this while an operation is applied, because it
   * could evict the row that the operation is about to change.
   */
  #trim(): void {
    const isWithin = (share: number): boolean =>
      this.#slots.size <= rowCacheMax * share && this.#cachedBytes <= rowCacheBytesMax * share
    if (isWithin(1)) return
    for (const slot of this.#evictable) {
      if (isWithin(15 / 16)) return
      this.#forget(slot)
    }
  }

  #forget(slot: Slot): void {
    this.#evictable.delete(slot)
    this.#slots.delete(slot.mapKey)
    this.#setRow(slot, undefined)
  }

  /**
   * Reserves room in the queues for an operation, or returns false. An operation that no peer has
   * asked for is always admitted.
   */
  #admit(operation: WorkRequest, queued: number): boolean {
    const { from } = operation
    if (from === undefined) return true
    if (queued >= keyQueueMax || !this.#work.hasCapacity(from, replicaWorkMax)) return false
    this.#work.take(from, workOf(operation))
    return true
  }

  #refuseOverloaded(slot: Slot, refused: Pick<RowOperation, 'fail'>): void {
    this.#markUsed(slot)
    refused.fail('overloaded')
  }

  #releaseWork(operations: readonly WorkRequest[]): void {
    for (const operation of operations)
      if (operation.from !== undefined) this.#work.giveBack(operation.from, workOf(operation))
  }
}

/**
 * Says why a copy is dropped: its key is known to be deleted, or may be deleted, or else the copy
 * is `spare`, because this peer no longer has to store it.
 */
function causeOfDrop(then: readonly Effect[]): Drop['cause'] {
  for (const effect of then)
    if (effect.kind === 'report' && effect.event.type === 'key-discarded')
      return effect.event.isBuried === true ? 'deleted' : 'maybe-deleted'
  return 'spare'
}

/** An operation counts as one unit of work, and as one more for each 16 KiB of its values. */
function workOf({ bytes = 0 }: WorkRequest): number {
  return 1 + Math.floor(bytes / 16_384)
}

/** An operation that leaves the record as it is, and has the key's index row written again. */
const rewriteIndex: RowOperation = {
  from: undefined,
  apply: row => ({ row, isReindexed: true }),
  fail: () => undefined
}

/**
 * Decodes or encodes a row. Returns `undefined` for malformed bytes, and for a row with more actors
 * or siblings than the limits allow.
 */
function unlessRefused<From, To>(convert: (from: From) => To, from: From): To | undefined {
  try {
    return convert(from)
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}
