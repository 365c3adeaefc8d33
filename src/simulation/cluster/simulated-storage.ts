/**
 * A simulated peer's disk, under virtual time. It implements the storage port, and can have each
 * fault that the port's contract allows: it is slow, fails once or for ever, or is full. Writes
 * become durable in order. Of the writes that are not acknowledged yet, a crash keeps the first
 * few, and loses the rest. Operations that are pending at a crash never complete.
 *
 * Three further faults destroy acknowledged data: unreadable rows ({@link SimulatedStorage.flip},
 * or a torn write), total loss ({@link SimulatedStorage.wipe}), and rollback ({@link
 * SimulatedStorage.restore}). Reads and scans of an unreadable row fail with its key, as after a
 * checksum error, until it is rewritten.
 *
 * The peer uses the asynchronous methods. The synchronous ones, such as `get` and `rows`, let the
 * checks look at the disk without a delay or a fault.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { scanPageRows } from '../../dynamo/core/limits.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../../dynamo/ports/storage.ts'
import { bytesOfBatch } from '../../dynamo/protocol/replica/disk-wait.ts'
import { OrderedRows } from './ordered-rows.ts'
import type { VirtualTime } from './virtual-time.ts'

/**
 * What a crash leaves of the writes that were not acknowledged; see {@link SimulatedStorage.crash}.
 */
export type Unsynced = 'lost' | 'kept' | 'some' | 'torn'

/** What a peer asks its disk for. */
export type AskedOperation =
  | { readonly kind: 'read' | 'scan' }
  | { readonly kind: 'write'; readonly batch: readonly StorageOperation[] }

interface DiskRow extends StorageRow {
  readonly isDamaged: boolean
}

/** All rows at one moment, for {@link SimulatedStorage.restore}. */
export type StorageSnapshot = ReadonlyMap<string, DiskRow>

interface PendingWrite {
  readonly batch: readonly StorageOperation[]
}

export interface DiskDelays {
  readonly readMs: number
  readonly writeMs: number
}

export class SimulatedStorage implements Storage {
  readonly #time: VirtualTime
  readonly #random: Prng
  readonly #delays: DiskDelays
  #rows = new OrderedRows<DiskRow>()
  readonly #everDamaged = new Set<string>()
  #pending: PendingWrite[] = []
  /** Counts the crashes. An operation of an earlier generation never completes. */
  #generation = 0
  /** Operations that have not answered yet. */
  underWay = 0
  /** When the last pending write becomes durable. The next one cannot before that. */
  #lastWriteAtMs = 0
  #isUnplugged = false
  #isCopy = false
  /**
   * An object that stands for the present opening of the disk. It is `undefined` from an unplug
   * until the next open. An operation fails if the opening has changed since it began.
   */
  #opening: object | undefined = {}
  /** Factor on all delays. */
  slowness = 1
  /** The bandwidth for writes, which queue for it. */
  bytesPerMs: number = Number.POSITIVE_INFINITY
  /** How long a write can be read before it is answered, as after a large commit in a browser. */
  answerDelayMs = 0
  /** How many of the next reads and writes fail. With `Infinity`, all of them do. */
  failuresLeft = 0
  /** While true, writes that grow the storage are refused. */
  isFull = false
  /** A limit on bytes, which may refuse a batch. */
  limit: ((batch: readonly StorageOperation[]) => StoreError | undefined) | undefined
  /** Delivers a result; a paused peer gets it later. */
  deliver: (answer: () => void) => void = answer => answer()
  /** Called when an operation is asked for, before it is decided whether it fails. */
  onAsked: (operation: AskedOperation) => void = () => undefined
  /** Called after a batch became durable. */
  onDurable: (batch: readonly StorageOperation[]) => void = () => undefined

  constructor(time: VirtualTime, random: Prng, delays: DiskDelays) {
    this.#time = time
    this.#random = random
    this.#delays = delays
  }

  async open(): Promise<void> {
    // There is nothing to set up, also after a crash. Only an unplugged disk cannot be opened.
    if (this.#isUnplugged) throw ioError()
    this.#opening ??= {}
  }

  async close(): Promise<void> {
    // The caller has already waited for its writes. After an orderly close, the files count as this
    // peer's own, and no longer as a restored copy (`mayBeCopy`).
    this.#isCopy = false
  }

  mayBeCopy(): boolean {
    return this.#isCopy
  }

  status(): StorageStatus {
    let bytes = 0
    for (const [, { key, value }] of this.#rows.entries()) bytes += key.length + value.length
    return {
      location: 'a simulated disk',
      persistent: true,
      bytes,
      bytesMax: undefined,
      ...(this.limit !== undefined && { isDiskLow: true }),
      recovered: 0
    }
  }

  read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.onAsked({ kind: 'read' })
    const fails = this.#fails()
    return this.#later(this.#delay(this.#delays.readMs), () => {
      if (fails) throw ioError()
      return keys.map(key => {
        const row = this.#rows.get(toMapKey(key))
        if (row?.isDamaged === true) throw corruptError(key)
        return row?.value
      })
    })
  }

  async *scan(range: ScanRange): AsyncGenerator<StorageRow, void, undefined> {
    let rest = range
    let left = range.limit ?? Number.POSITIVE_INFINITY
    while (left > 0) {
      const wanted = Math.min(left, scanPageRows)
      const rows = await this.#scanPage(rest, wanted)
      for (const row of rows) {
        if (row.isDamaged) throw corruptError(row.key)
        yield row
      }
      if (rows.length < wanted) return
      const reached = rows.at(-1)?.key as Uint8Array
      rest = range.isBackwards === true ? { ...rest, before: reached } : { ...rest, after: reached }
      left -= rows.length
    }
  }

  /** Writes become durable in the order in which they were asked for. */
  write(batch: readonly StorageOperation[]): Promise<void> {
    this.onAsked({ kind: 'write', batch })
    const refusal = this.#refusal(batch)
    const pending: PendingWrite = { batch: refusal === undefined ? batch : [] }
    if (this.#opening !== undefined) this.#pending.push(pending)
    const atMs =
      Math.max(this.#time.nowMs + this.#delay(this.#delays.writeMs), this.#lastWriteAtMs) +
      bytesOfBatch(batch) / this.bytesPerMs
    this.#lastWriteAtMs = atMs
    const written = this.#later(atMs - this.#time.nowMs, () => {
      this.#pending.splice(this.#pending.indexOf(pending), 1)
      if (refusal !== undefined) throw refusal
      this.#apply(batch)
    })
    if (this.answerDelayMs === 0) return written
    const answer = (): Promise<void> =>
      this.#later(this.answerDelayMs, () => undefined).then(() => written)
    return written.then(answer, answer)
  }

  /**
   * Simulates a power loss. It keeps none, all, or a random prefix of the pending writes. `torn`
   * keeps a prefix too, and tears the write after it: some rows of that write become unreadable,
   * and its other rows are either all written or all left as they were. Pending operations never
   * complete.
   */
  crash(unsynced: Unsynced = 'some'): void {
    const some = this.#random.below(this.#pending.length + (unsynced === 'torn' ? 0 : 1))
    let kept = some
    if (unsynced === 'lost') kept = 0
    else if (unsynced === 'kept') kept = this.#pending.length
    for (const { batch } of this.#pending.slice(0, kept)) this.#apply(batch)
    if (unsynced === 'torn') this.#tear(this.#pending[kept]?.batch ?? [])
    this.#pending = []
    this.#generation += 1
    this.underWay = 0
    this.#lastWriteAtMs = 0
  }

  /** Loses everything. */
  wipe(): void {
    this.crash('lost')
    this.#rows = new OrderedRows()
  }

  /**
   * Removes the disk while it is open. The next call fails, and so does opening until
   * {@link plugIn}. With `isKept` the acknowledged data survives; otherwise the disk comes back
   * empty.
   */
  unplug(isKept: boolean): void {
    this.#isUnplugged = true
    this.#opening = undefined
    this.#pending = []
    if (!isKept) this.#rows = new OrderedRows()
  }

  plugIn(): void {
    this.#isUnplugged = false
  }

  snapshot(): StorageSnapshot {
    return new Map(this.#rows.entries())
  }

  /**
   * Rolls the disk back to a snapshot. `'files'` simulates that the store's files were copied back,
   * which the peer can notice, because `mayBeCopy` then returns true. `'disk'` simulates a rollback
   * of the whole disk, which `mayBeCopy` does not reveal.
   */
  restore(snapshot: StorageSnapshot, what: 'files' | 'disk' = 'disk'): void {
    this.#isCopy = what === 'files'
    this.crash('lost')
    this.#rows = new OrderedRows()
    for (const [mapKey, row] of snapshot) this.#rows.set(mapKey, row)
  }

  /** Corrupts a durable row, which is unreadable until rewritten. False if there is no such row. */
  flip(key: Uint8Array): boolean {
    const mapKey = toMapKey(key)
    const row = this.#rows.get(mapKey)
    if (row === undefined) return false
    this.#rows.set(mapKey, { ...row, isDamaged: true })
    this.#everDamaged.add(mapKey)
    return true
  }

  /** True where a row could not be read at some time. */
  wasDamaged(key: Uint8Array): boolean {
    return this.#everDamaged.has(toMapKey(key))
  }

  /** True for a durable row that cannot be read. */
  isDamaged(key: Uint8Array): boolean {
    return this.#rows.get(toMapKey(key))?.isDamaged === true
  }

  /** Reads a durable row synchronously. */
  get(key: Uint8Array): Uint8Array | undefined {
    const row = this.#rows.get(toMapKey(key))
    return row?.isDamaged === true ? undefined : row?.value
  }

  /** Durable rows that can be read, in order of keys, synchronously. */
  rows(prefix: Uint8Array): readonly StorageRow[] {
    return this.#all(prefix).filter(({ isDamaged }) => !isDamaged)
  }

  /** Keys of durable rows that cannot be read, in order, synchronously. */
  damagedKeys(prefix: Uint8Array): readonly Uint8Array[] {
    return this.#all(prefix)
      .filter(row => row.isDamaged)
      .map(row => row.key)
  }

  /** Changes a row without the peer's knowledge. */
  tamper(operation: StorageOperation): void {
    this.#change(operation)
  }

  #refusal(batch: readonly StorageOperation[]): StoreError | undefined {
    if (this.#fails()) return ioError()
    if (!this.isFull || batch.every(operation => operation.type === 'delete'))
      return this.limit?.(batch)
    return new StoreError('ERR_QUOTA', 'The simulated disk is full.')
  }

  #fails(): boolean {
    if (this.failuresLeft <= 0) return false
    this.failuresLeft -= 1
    return true
  }

  #all(prefix: Uint8Array): readonly DiskRow[] {
    return [...this.#rows.after(toMapKey(prefix), undefined)]
  }

  /** The next rows, up to the first that cannot be read. */
  #scanPage(
    { prefix, from, after, before, isBackwards = false }: ScanRange,
    limit: number
  ): Promise<readonly DiskRow[]> {
    this.onAsked({ kind: 'scan' })
    const fails = this.#fails()
    return this.#later(this.#delay(this.#delays.readMs), () => {
      if (fails) throw ioError()
      const page: DiskRow[] = []
      const [fromKey, afterKey, beforeKey] = [from, after, before].map(key =>
        key === undefined ? undefined : toMapKey(key)
      )
      const rows = isBackwards
        ? this.#rows.before(toMapKey(prefix), beforeKey)
        : this.#rows.after(toMapKey(prefix), afterKey)
      for (const row of rows) {
        const key = toMapKey(row.key)
        const isTooLow =
          (afterKey !== undefined && key <= afterKey) || (fromKey !== undefined && key < fromKey)
        const isTooHigh = beforeKey !== undefined && key >= beforeKey
        if (!isBackwards && isTooLow) continue
        const isPastEnd = isBackwards ? isTooLow : isTooHigh
        if (page.length === limit || isPastEnd) break
        page.push(row)
        if (row.isDamaged) break
      }
      return page
    })
  }

  /** Corrupts about half of the rows that the batch puts, and at least one. */
  #tear(batch: readonly StorageOperation[]): void {
    const areOthersWritten = this.#random.below(2) === 0
    const surelyTornIndex = this.#random.below(Math.max(batch.length, 1))
    const torn = batch.filter(
      ({ type }, index) =>
        type === 'put' && (index === surelyTornIndex || this.#random.below(2) === 0)
    )
    if (areOthersWritten) this.#apply(batch.filter(operation => !torn.includes(operation)))
    for (const operation of torn) {
      this.#change(operation)
      this.flip(operation.key)
    }
  }

  #apply(batch: readonly StorageOperation[]): void {
    for (const operation of batch) this.#change(operation)
    if (batch.length > 0) this.onDurable(batch)
  }

  #change(operation: StorageOperation): void {
    const mapKey = toMapKey(operation.key)
    if (operation.type === 'delete') this.#rows.delete(mapKey)
    else
      this.#rows.set(mapKey, {
        key: stableBytes(operation.key),
        value: stableBytes(operation.value),
        isDamaged: false
      })
  }

  #delay(ms: number): number {
    return (ms * this.slowness * (50 + this.#random.below(100))) / 100
  }

  /** Runs `act` after `delayMs` and returns its result. Never settles if a crash comes first. */
  #later<Answer>(delayMs: number, act: () => Answer): Promise<Answer> {
    const generation = this.#generation
    const opening = this.#opening
    this.underWay += 1
    return new Promise((resolve, reject) => {
      this.#time.after(delayMs, () => {
        if (generation !== this.#generation) return
        this.underWay -= 1
        try {
          if (opening === undefined || opening !== this.#opening) throw evictedError()
          const answer = act()
          this.deliver(() => resolve(answer))
        } catch (error) {
          this.deliver(() => reject(error instanceof Error ? error : ioError()))
        }
      })
    })
  }
}

/**
 * V8 keeps a typed array of up to this size inside its heap. Reading its `buffer` would move it
 * out, which costs more than a copy. So `stableBytes` copies such an array without looking.
 */
const inHeapBytesMax = 64

/**
 * Returns bytes that will not change. The peer reuses its buffers, so a view of a part of a larger
 * buffer is copied.
 */
function stableBytes(bytes: Uint8Array): Uint8Array {
  return bytes.length > inHeapBytesMax && bytes.length === bytes.buffer.byteLength
    ? bytes
    : bytes.slice()
}

function ioError(): StoreError {
  return new StoreError('ERR_IO', 'The simulated disk fails.')
}

function evictedError(): StoreError {
  return new StoreError('ERR_STORE_EVICTED', 'The simulated disk was taken away.', {
    outcome: 'indeterminate'
  })
}

function corruptError(key: Uint8Array): StoreError {
  return new StoreError('ERR_RECORD_CORRUPT', 'A row of the simulated disk cannot be read.', {
    details: { key }
  })
}
