/**
 * This peer's copies of keys: reads them, merges what arrives, and mints the dots of writes that it coordinates.
 *
 * Per key, one thing happens at a time. What arrives for a key while its row is being read or written waits, and is then applied
 * together: a hot key costs one row write per commit however many writes it gets. Reads are answered from the last durable row
 * and wait for nothing but the first load.
 */
import { toMapKey } from '../../core/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { keyQueueMax, replicaWorkMax, rowCacheBytesMax, rowCacheMax } from '../../core/limits.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import type { BatchOperation, Effect, StorageFailure } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import type { IndexChange, KeyIndex } from '../partition/key-index.ts'
import { decodeRow, encodeRow, rowKey, type LocalRow } from '../machine/storage-layout.ts'
import { tombstoneOperations } from './tombstone-index.ts'
import type { RowChange, RowOperation, RowReading } from './row-operation.ts'
import { ValueReader, withValueRows } from './value-rows.ts'

/** Row and operations of a write under way, and what it changes in the index. */
interface Writing {
  readonly row: LocalRow | undefined
  readonly operations: readonly RowOperation[]
  readonly change: IndexChange | undefined
}

interface Slot {
  readonly key: Uint8Array
  readonly mapKey: string
  row: LocalRow | undefined
  loaded: boolean
  loading: boolean
  writing: Writing | undefined
  /** True when the index on disk says otherwise than the row. */
  isMisindexed: boolean
  readings: RowReading[]
  waiting: RowOperation[]
  valueBytes: number
}

/** Who asked for an operation, and what it holds. */
type Asked = Pick<RowOperation, 'from' | 'bytes'>

/** What several operations made of a row. */
interface Applied {
  readonly row: LocalRow | undefined
  readonly applied: readonly RowOperation[]
  readonly batch: BatchOperation[]
  readonly then: readonly Effect[]
}

/** Who hears what becomes of keys. */
export interface ReplicaListener {
  /** A write of a key ended; its operations are told afterwards. */
  written(key: Uint8Array, isDurable: boolean): void
  /** The durable copy of a key is another one. */
  changed(now: Instant, key: Uint8Array, record: StoredRecord | undefined, effects: Effect[]): void
}

export class Replica {
  readonly values: ValueReader
  readonly #index: KeyIndex
  readonly #listener: ReplicaListener
  readonly #slots = new Map<string, Slot>()
  /** Rows that nothing is under way for, the one used longest ago first: these may be forgotten. */
  readonly #resting = new Set<Slot>()
  /** Work that waits for storage, by the peer that asked for it. */
  readonly #work = new FairShare<PeerId>()
  readonly #stalled = new Set<Slot>()
  #cachedBytes = 0

  constructor(index: KeyIndex, listener: ReplicaListener, partBytesMax?: number) {
    this.values = new ValueReader(this, partBytesMax)
    this.#index = index
    this.#listener = listener
  }

  /** Keys stored. */
  get keys(): number {
    return this.#index.keys
  }

  /** Rows kept in memory. */
  get cached(): number {
    return this.#slots.size
  }

  /** Keys with changes that are not durable yet. */
  keysUnderWay(): readonly Uint8Array[] {
    return [...this.#slots.values()].flatMap(slot => (slot.writing !== undefined || slot.waiting.length > 0 ? [slot.key] : []))
  }

  /** True while changes of a key are not durable yet. */
  isBusy(key: Uint8Array): boolean {
    const slot = this.#slots.get(toMapKey(key))
    return slot !== undefined && (slot.writing !== undefined || slot.waiting.length > 0)
  }

  /** True while this replica takes requests that nobody has done anything for yet. */
  takesNew(from: PeerId): boolean {
    return this.#work.hasRoom(from, replicaWorkMax / 2)
  }

  /** Reads the key's last durable row. */
  read(now: Instant, key: Uint8Array, reading: RowReading, effects: Effect[]): void {
    const slot = this.#slot(key)
    if (slot.loaded) {
      this.#rest(slot)
      return reading.done(now, slot.row, effects)
    }
    if (!this.#admit(reading, slot.readings.length)) return this.#turnAway(now, slot, reading, effects)
    slot.readings.push(reading)
    this.#load(slot, effects)
  }

  /** Queues a change of the key's row. */
  change(now: Instant, key: Uint8Array, operation: RowOperation, effects: Effect[]): void {
    const slot = this.#slot(key)
    if (!this.#admit(operation, slot.waiting.length)) return this.#turnAway(now, slot, operation, effects)
    slot.waiting.push(operation)
    this.#advance(now, slot, effects)
  }

  /** Tries the operations again that answered `'wait'`; with a failure, gives them up instead. */
  resume(now: Instant, failure: StorageFailure | undefined, effects: Effect[]): void {
    const stalled = [...this.#stalled]
    this.#stalled.clear()
    for (const slot of stalled) {
      const abandoned = failure === undefined ? [] : slot.waiting.splice(0)
      this.#leave(abandoned)
      for (const operation of abandoned) operation.fail(now, failure ?? 'failed', effects)
      this.#advance(now, slot, effects)
    }
  }

  #loaded(now: Instant, slot: Slot, values: readonly (Uint8Array | undefined)[], effects: Effect[]): void {
    slot.loading = false
    slot.loaded = true
    this.#hold(slot, rowOf(slot.key, values[0], effects))
    this.#compareIndex(slot, values[0] !== undefined)
    for (const reading of this.#takeReadings(slot)) reading.done(now, slot.row, effects)
    this.#advance(now, slot, effects)
    this.#trim()
  }

  #written(now: Instant, slot: Slot, writing: Writing, effects: Effect[]): void {
    this.#listener.written(slot.key, true)
    this.#settleIndex(now, slot, true)
    this.#announce(now, slot, writing.row, effects)
    const isNew = slot.row === undefined
    this.#hold(slot, writing.row)
    slot.writing = undefined
    this.#settled(now, writing.operations, effects)
    this.#advance(now, slot, effects)
    // A stream of new keys must not push out the rows that are in use.
    if (isNew && this.#slots.size > rowCacheMax / 2 && this.#resting.has(slot)) this.#forget(slot)
    this.#trim()
  }

  #failed(now: Instant, slot: Slot, failure: StorageFailure, effects: Effect[]): void {
    if (slot.writing !== undefined) this.#listener.written(slot.key, false)
    // The other owners may have what cannot be stored here.
    if (slot.writing !== undefined) this.#listener.changed(now, slot.key, slot.row?.record, effects)
    this.#settleIndex(now, slot, false)
    const operations = slot.writing?.operations ?? slot.waiting.splice(0)
    slot.writing = undefined
    slot.loading = false
    this.#leave(operations)
    for (const reading of this.#takeReadings(slot)) reading.fail(now, failure, effects)
    for (const operation of operations) operation.fail(now, failure, effects)
    this.#advance(now, slot, effects)
  }

  #slot(key: Uint8Array): Slot {
    const mapKey = toMapKey(key)
    const known = this.#slots.get(mapKey)
    if (known !== undefined) return known
    const slot: Slot = {
      key,
      mapKey,
      row: undefined,
      loaded: false,
      loading: false,
      writing: undefined,
      isMisindexed: false,
      readings: [],
      waiting: [],
      valueBytes: 0
    }
    this.#slots.set(mapKey, slot)
    return slot
  }

  #load(slot: Slot, effects: Effect[]): void {
    if (slot.loading) return
    slot.loading = true
    this.#resting.delete(slot)
    effects.push({
      kind: 'read',
      keys: [rowKey(slot.key)],
      done: (now, values, out) => this.#loaded(now, slot, values, out),
      fail: (now, failure, out) => this.#failed(now, slot, failure, out)
    })
  }

  /** Goes on with what waits for a row. */
  #advance(now: Instant, slot: Slot, effects: Effect[]): void {
    if (slot.waiting.length > 0 && slot.writing === undefined) {
      if (slot.loaded) this.#applyWaiting(now, slot, effects)
      else this.#load(slot, effects)
    }
    this.#rest(slot)
  }

  /** Applies what waits, in order, and writes the result once. */
  #applyWaiting(now: Instant, slot: Slot, effects: Effect[]): void {
    let row = slot.row
    const batch: BatchOperation[] = []
    const then: Effect[] = []
    const applied: RowOperation[] = []
    const waiting = slot.waiting
    slot.waiting = []
    for (const [index, operation] of waiting.entries()) {
      const change = this.#apply(now, operation, row, effects)
      if (change === undefined) continue
      if (change === 'wait') {
        slot.waiting = [...waiting.slice(index), ...slot.waiting]
        this.#stalled.add(slot)
        break
      }
      row = change.row
      slot.isMisindexed ||= change.isReindexed === true
      batch.push(...change.operations)
      then.push(...change.then)
      applied.push(operation)
    }
    this.#write(now, slot, { row, applied, batch, then }, effects)
  }

  #write(now: Instant, slot: Slot, { row: changed, applied, batch, then }: Applied, effects: Effect[]): void {
    const { row, operations } =
      changed === slot.row ? { row: changed, operations: [] } : withValueRows(slot.key, slot.row, changed, this.values.partBytesMax)
    batch.push(...operations)
    if (row === undefined && slot.row !== undefined) batch.push({ type: 'delete', key: rowKey(slot.key) })
    else if (row !== undefined && row !== slot.row) {
      const value = encodedOrNot(row)
      if (value === undefined) return this.#refuse(now, slot, applied, effects)
      batch.push({ type: 'put', key: rowKey(slot.key), value })
    }
    const change = row === slot.row && !slot.isMisindexed ? undefined : this.#index.change(slot.key, slot.row, row, slot.isMisindexed)
    if (change !== undefined) batch.push(...change.operations, ...tombstoneOperations(slot.key, slot.row, row))
    if (batch.length === 0) {
      effects.push(...then)
      return this.#settled(now, applied, effects)
    }
    const writing = { row, operations: applied, change }
    slot.writing = writing
    batch.push(...this.#index.alsoWritten)
    const done = (at: Instant, out: Effect[]): void => this.#written(at, slot, writing, out)
    effects.push({ kind: 'write', batch, then, done, fail: (at, failure, out) => this.#failed(at, slot, failure, out) })
  }

  /** Lets an operation change a row; `undefined` when it cannot, e.g. because a forged context used up all counters. */
  #apply(now: Instant, operation: RowOperation, row: LocalRow | undefined, effects: Effect[]): RowChange | 'wait' | undefined {
    try {
      return operation.apply(now, row, effects)
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      this.#leave([operation])
      operation.fail(now, 'failed', effects)
      return undefined
    }
  }

  /** Together these operations make a row that is past the limits of what can be stored. */
  #refuse(now: Instant, slot: Slot, operations: readonly RowOperation[], effects: Effect[]): void {
    this.#listener.written(slot.key, false)
    this.#leave(operations)
    for (const operation of operations) operation.fail(now, 'failed', effects)
  }

  #settled(now: Instant, operations: readonly RowOperation[], effects: Effect[]): void {
    this.#leave(operations)
    for (const operation of operations) operation.settled?.(now, effects)
  }

  #announce(now: Instant, slot: Slot, row: LocalRow | undefined, effects: Effect[]): void {
    if (row === slot.row) return
    this.#listener.changed(now, slot.key, row?.record, effects)
    if (row === undefined) {
      if (slot.row !== undefined) effects.push({ kind: 'report', event: { type: 'key-dropped', key: slot.key, record: slot.row.record } })
    } else {
      effects.push({ kind: 'report', event: { type: 'key-changed', key: slot.key, record: row.record } })
    }
  }

  /** A row that was read is the truth: where the index has it otherwise, it is written again. */
  #compareIndex(slot: Slot, wasThere: boolean): void {
    const isLost = wasThere && slot.row === undefined
    if (this.#index.matches(slot.key, slot.row) && !isLost) return
    slot.isMisindexed = true
    slot.waiting.push(rewriteIndex)
  }

  #settleIndex(now: Instant, slot: Slot, isDurable: boolean): void {
    const change = slot.writing?.change
    if (change === undefined) return
    this.#index.settle(now, change, isDurable)
    if (isDurable) slot.isMisindexed = false
  }

  #hold(slot: Slot, row: LocalRow | undefined): void {
    slot.row = row
    this.#cachedBytes -= slot.valueBytes
    slot.valueBytes = row === undefined ? 0 : valueBytes(row.record)
    this.#cachedBytes += slot.valueBytes
  }

  /** A row was used: once nothing is under way for it, it may be forgotten, after all others. */
  #rest(slot: Slot): void {
    this.#resting.delete(slot)
    if (!slot.loading && slot.writing === undefined && slot.waiting.length === 0) this.#resting.add(slot)
  }

  /**
   * Forgets rows where there are more than the bounds allow, a sixteenth of them at a time: a map finds its oldest entry the slower the more were deleted before it.
   * Not while an operation runs, which may be about to change one.
   */
  #trim(): void {
    const isWithin = (share: number): boolean => this.#slots.size <= rowCacheMax * share && this.#cachedBytes <= rowCacheBytesMax * share
    if (isWithin(1)) return
    for (const slot of this.#resting) {
      if (isWithin(15 / 16)) return
      this.#forget(slot)
    }
  }

  #forget(slot: Slot): void {
    this.#resting.delete(slot)
    this.#slots.delete(slot.mapKey)
    this.#cachedBytes -= slot.valueBytes
  }

  #admit(operation: Asked, queued: number): boolean {
    const { from } = operation
    if (from === undefined) return true
    if (queued >= keyQueueMax || !this.#work.hasRoom(from, replicaWorkMax)) return false
    this.#work.take(from, workOf(operation))
    return true
  }

  #turnAway(now: Instant, slot: Slot, refused: Pick<RowOperation, 'fail'>, effects: Effect[]): void {
    this.#rest(slot)
    refused.fail(now, 'overloaded', effects)
  }

  #leave(operations: readonly Asked[]): void {
    for (const operation of operations) if (operation.from !== undefined) this.#work.giveBack(operation.from, workOf(operation))
  }

  #takeReadings(slot: Slot): readonly RowReading[] {
    const readings = slot.readings.splice(0)
    this.#leave(readings)
    return readings
  }
}

function workOf({ bytes = 0 }: Asked): number {
  return 1 + Math.floor(bytes / 16_384)
}

/** Writes a key's index row as its row is. */
const rewriteIndex: RowOperation = {
  from: undefined,
  apply: (_now, row) => ({ row, operations: [], then: [], isReindexed: true }),
  fail: () => undefined
}

/** Bytes of a row, or `undefined` when it has more actors or siblings than the limits allow. */
function encodedOrNot(row: LocalRow): Uint8Array | undefined {
  try {
    return encodeRow(row)
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}

/** A stored row, or `undefined` when it is absent or damaged: a damaged copy counts as lost and is refilled from other owners. */
function rowOf(key: Uint8Array, value: Uint8Array | undefined, effects: Effect[]): LocalRow | undefined {
  if (value === undefined) return undefined
  try {
    return decodeRow(value)
  } catch (error) {
    if (!isStoreError(error)) throw error
    effects.push({ kind: 'report', event: { type: 'row-damaged', storageKey: rowKey(key) } })
    return undefined
  }
}
