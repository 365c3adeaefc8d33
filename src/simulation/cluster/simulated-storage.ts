/**
 * A peer's disk under virtual time. It keeps the contract of the storage port, and its faults are those that the contract allows: slow,
 * failing once or for ever, full, and at a crash the writes that were not acknowledged are lost, or kept, from some point on.
 *
 * Three faults take what was acknowledged: rows that become unreadable ({@link SimulatedStorage.flip}, and the row of a write that a crash has
 * torn), all of it ({@link SimulatedStorage.wipe}), and what came after a moment ({@link SimulatedStorage.restore}). An unreadable row is never
 * answered: reads and scans fail with its key, as a storage does whose checksums found it, until it is written again.
 *
 * What was asked for before a crash is never answered.
 */
import { toMapKey } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { scanPageRows } from '../../core/limits.ts'
import type { Prng } from '../../core/prng.ts'
import type { ScanRange, Storage, StorageOperation, StorageRow, StorageStatus } from '../../ports/storage.ts'
import { OrderedRows } from './ordered-rows.ts'
import type { VirtualTime } from './virtual-time.ts'

/** What a crash leaves of the writes that were not acknowledged; see {@link SimulatedStorage.crash}. */
export type Unsynced = 'lost' | 'kept' | 'some' | 'torn'

/** What a peer asks its disk for. */
export type AskedOperation = { readonly kind: 'read' | 'scan' } | { readonly kind: 'write'; readonly batch: readonly StorageOperation[] }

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
  #generation = 0
  /** Operations that have not answered yet. */
  underWay = 0
  #lastWriteAtMs = 0
  #isUnplugged = false
  /** Stands for what has it open; nothing does from the moment on that it was unplugged until it is opened again. */
  #opening: object | undefined = {}
  /** Factor on all delays. */
  slowness = 1
  /** Writes and reads that fail from now on; `Infinity` for all. */
  failuresLeft = 0
  /** True while nothing that grows is accepted. */
  isFull = false
  /** Hands an answer to whoever asked: a peer that stands still gets it later. */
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
    // A crash has closed it.
    if (this.#isUnplugged) throw failed()
    this.#opening ??= {}
  }

  async close(): Promise<void> {
    // Whoever closes it has waited for its writes.
  }

  status(): StorageStatus {
    let bytes = 0
    for (const [, { key, value }] of this.#rows.entries()) bytes += key.length + value.length
    return { location: 'a simulated disk', persistent: true, bytes, bytesMax: undefined, recovered: 0 }
  }

  read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.onAsked({ kind: 'read' })
    const fails = this.#fails()
    return this.#later(this.#delay(this.#delays.readMs), () => {
      if (fails) throw failed()
      const damaged = keys.find(key => this.isDamaged(key))
      if (damaged !== undefined) throw corrupt(damaged)
      return keys.map(key => this.get(key))
    })
  }

  async *scan(range: ScanRange): AsyncGenerator<StorageRow, void, undefined> {
    let [rest, left] = [range, range.limit ?? Number.POSITIVE_INFINITY]
    while (left > 0) {
      const wanted = Math.min(left, scanPageRows)
      const rows = await this.#scanPage(rest, wanted)
      for (const row of rows) {
        if (row.isDamaged) throw corrupt(row.key)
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
    const atMs = Math.max(this.#time.nowMs + this.#delay(this.#delays.writeMs), this.#lastWriteAtMs)
    this.#lastWriteAtMs = atMs
    return this.#later(atMs - this.#time.nowMs, () => {
      this.#pending.splice(this.#pending.indexOf(pending), 1)
      if (refusal !== undefined) throw refusal
      this.#apply(batch)
    })
  }

  /**
   * What the machine's end leaves of the writes under way: nothing, all, or in order those before a random one. `torn` leaves those and, of the one
   * after them, rows that cannot be read, whatever was there before; its other rows are all new or all as they were. No operation
   * under way answers.
   */
  crash(unsynced: Unsynced = 'some'): void {
    const some = this.#random.below(this.#pending.length + (unsynced === 'torn' ? 0 : 1))
    const kept = unsynced === 'lost' ? 0 : unsynced === 'kept' ? this.#pending.length : some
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
   * Takes the disk away from under whoever has it open, who is told at the next call, and cannot open it again before {@link plugIn}. What was acknowledged is
   * there then if `isKept`; else the disk is a new one.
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

  /** Puts an older state in the place of the current one. */
  restore(snapshot: StorageSnapshot): void {
    this.crash('lost')
    this.#rows = new OrderedRows()
    for (const [mapKey, row] of snapshot) this.#rows.set(mapKey, row)
  }

  /** A bit of a durable row turns: it cannot be read any more, until it is written again. False when there is no such row. */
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

  /** A durable row, at once. */
  get(key: Uint8Array): Uint8Array | undefined {
    const row = this.#rows.get(toMapKey(key))
    return row?.isDamaged === true ? undefined : row?.value
  }

  /** Durable rows that can be read, in order of keys, at once. */
  rows(prefix: Uint8Array): readonly StorageRow[] {
    return this.#all(prefix).filter(({ isDamaged }) => !isDamaged)
  }

  /** Keys of durable rows that cannot be read, in order, at once. */
  damagedKeys(prefix: Uint8Array): readonly Uint8Array[] {
    return this.#all(prefix).flatMap(({ key, isDamaged }) => (isDamaged ? [key] : []))
  }

  /** Writes behind the peer's back. */
  tamper(operation: StorageOperation): void {
    this.#change(operation)
  }

  #refusal(batch: readonly StorageOperation[]): StoreError | undefined {
    if (this.#fails()) return failed()
    if (!this.isFull || batch.every(operation => operation.type === 'delete')) return undefined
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
  #scanPage({ prefix, from: start, after, before, isBackwards = false }: ScanRange, limit: number): Promise<readonly DiskRow[]> {
    this.onAsked({ kind: 'scan' })
    const fails = this.#fails()
    return this.#later(this.#delay(this.#delays.readMs), () => {
      if (fails) throw failed()
      const page: DiskRow[] = []
      const [first, from, to] = [start, after, before].map(key => (key === undefined ? undefined : toMapKey(key)))
      const rows = isBackwards ? this.#rows.before(toMapKey(prefix), to) : this.#rows.after(toMapKey(prefix), from)
      for (const row of rows) {
        const key = toMapKey(row.key)
        if (!isBackwards && first !== undefined && key < first) continue
        const isOutside = isBackwards
          ? (from !== undefined && key <= from) || (first !== undefined && key < first)
          : to !== undefined && key >= to
        if (page.length === limit || isOutside) break
        page.push(row)
        if (row.isDamaged) break
      }
      return page
    })
  }

  /** Of each row that the batch puts one in two, and one at least, is left unreadable. */
  #tear(batch: readonly StorageOperation[]): void {
    const isNew = this.#random.below(2) === 0
    const sure = this.#random.below(Math.max(batch.length, 1))
    const torn = batch.filter(({ type }, index) => type === 'put' && (index === sure || this.#random.below(2) === 0))
    if (isNew) this.#apply(batch.filter(operation => !torn.includes(operation)))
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
    else this.#rows.set(mapKey, { key: kept(operation.key), value: kept(operation.value), isDamaged: false })
  }

  #delay(ms: number): number {
    return (ms * this.slowness * (50 + this.#random.below(100))) / 100
  }

  /** Does it later, and answers what came of it; a crash before that is the end of it. */
  #later<Answer>(delayMs: number, act: () => Answer): Promise<Answer> {
    const generation = this.#generation
    const opening = this.#opening
    this.underWay += 1
    return new Promise((resolve, reject) => {
      this.#time.after(delayMs, () => {
        if (generation !== this.#generation) return
        this.underWay -= 1
        try {
          if (opening === undefined || opening !== this.#opening) throw gone()
          const answer = act()
          this.deliver(() => resolve(answer))
        } catch (error) {
          this.deliver(() => reject(error instanceof Error ? error : failed()))
        }
      })
    })
  }
}

/** Bytes as they are now. A part of a larger buffer may be written over when the buffer is used again, so it is copied. */
function kept(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : bytes.slice()
}

function failed(): StoreError {
  return new StoreError('ERR_IO', 'The simulated disk fails.')
}

function gone(): StoreError {
  return new StoreError('ERR_STORE_EVICTED', 'The simulated disk was taken away.', { outcome: 'indeterminate' })
}

function corrupt(key: Uint8Array): StoreError {
  return new StoreError('ERR_RECORD_CORRUPT', 'A row of the simulated disk cannot be read.', { details: { key } })
}
