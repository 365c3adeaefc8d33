/**
 * A deduplication table for the write calls of this peer's tabs, like the client sessions of Raft.
 * A tab numbers its calls, and repeats those without an answer when another tab becomes the leader.
 *
 * A call counts as executed once its write has entered the outbox, or has succeeded without passing
 * through the outbox (a *direct* write). The new leader skips a repeated call that was executed. It
 * also skips one if a later call of the same tab has overwritten the key: if call 7 puts "milk" and
 * call 8 overwrites it with "bread", a repetition of call 7 must not bring "milk" back.
 *
 * The table has one record for each call. It is stored in the commit of the call's write, so
 * the next leader knows of the call exactly if it has the write. `../../peer/tabs/README.md` says
 * why one number for each tab, or for each key, would not do.
 *
 * A record's *row* is its stored form, and an *entry* is a write in the outbox. `outbox-rows.ts`
 * commits its entries through this table's `write`, which adds the rows to the same commit.
 *
 * A tab's call is *open* until the tab has its answer, and each call names the tab's lowest open
 * number, `firstOpen`. A *draft* is a provisional write that is stored while its final form waits
 * for a read (`drafts.ts`).
 */
import { concatBytes, equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { decodeUtf8, encodeUtf8, Reader, Writer } from '../../../dynamo/core/bytes/codec.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Storage, StorageOperation, StorageRow } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { TabCall } from '../../engine/input/options.ts'

const prefix = metaKey('call/')
/** How long a silent tab keeps its records. A tab repeats no call that is older than a minute. */
const retentionMs = 3_600_000
/**
 * A record without an outbox entry, as of a direct write, has no commit of its own. It waits this
 * long to be added to another commit, and is then stored alone. If its tab keeps writing, the next
 * call shows that the tab has had its answer, and the record is never stored.
 */
const flushDelayMs = 50

export class CallRecord {
  readonly tab: string
  readonly number: number
  readonly atMs: number
  /** The key that the call overwrites, which makes the tab's earlier writes of it obsolete. */
  overwritten: Uint8Array | undefined
  /** The write that the call has made, unless it has made none or many. */
  request: RequestId | undefined
  /** False while the call has only stored a draft. */
  isExecuted = false
  /**
   * Whether the record's row is on the disk. `'writing'` means that it may be. So when a record is
   * forgotten, its row is deleted unless this is `'none'`.
   */
  row: 'none' | 'writing' | 'stored' = 'none'

  constructor(tab: string, number: number, atMs: number) {
    this.tab = tab
    this.number = number
    this.atMs = atMs
  }
}

export class DeduplicationTable {
  readonly #storage: Storage
  readonly #clock: Clock
  /** By tab and number. A peer without tabs has none, and never reads their rows. */
  readonly #records = new Map<string, Map<number, CallRecord>>()
  /** The records whose rows are to be written or deleted, and belong to no entry. */
  readonly #dirty = new Set<CallRecord>()
  #loading: Promise<void> | undefined
  #cancelFlushTimer: (() => void) | undefined

  constructor(storage: Storage, clock: Clock) {
    this.#storage = storage
    this.#clock = clock
  }

  /** Resolves when the records of earlier runs are known. */
  load(): Promise<void> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = undefined
      throw error
    })
    return this.#loading
  }

  /** The record of this very call, if it was executed. */
  own({ tab, number }: TabCall): CallRecord | undefined {
    const record = this.#records.get(tab)?.get(number)
    return record?.isExecuted === true ? record : undefined
  }

  /** The records of the tab's later calls that overwrite their keys. */
  overwriting({ tab, number }: TabCall): readonly CallRecord[] {
    return [...(this.#records.get(tab)?.values() ?? [])].filter(
      record => record.isExecuted && record.number > number && record.overwritten !== undefined
    )
  }

  /** True if every open call that the tab has made before this one has a record. */
  hasAllBefore({ tab, number, firstOpen }: TabCall): boolean {
    const records = this.#records.get(tab)
    for (let earlier = firstOpen; earlier < number; earlier++)
      if (records?.has(earlier) !== true) return false
    return true
  }

  /**
   * Returns the record that makes a repeated call of this key needless: its own, or that of a later
   * call which has overwritten the key. Returns `undefined` if the call has to be made.
   */
  answering(call: TabCall, key: Uint8Array): CallRecord | undefined {
    return (
      this.own(call) ??
      this.overwriting(call).find(({ overwritten = key }) => equalBytes(overwritten, key))
    )
  }

  /**
   * Returns the call's record, and creates it if there is none. It suppresses repetitions only once
   * `isExecuted` is set.
   */
  recordOf(call: TabCall, key?: Uint8Array, request?: RequestId): CallRecord {
    const { tab, number, firstOpen } = call
    if (!this.#records.has(tab)) {
      this.#forgetSilentTabs()
      // Loading also finds the expired rows that closed tabs have left, and deletes them.
      this.load().catch(() => undefined)
    }
    const records = this.#recordsOf(tab)
    this.#forgetAnswered(records, firstOpen)
    let record =
      records.get(number) ?? new CallRecord(tab, number, Math.floor(this.#clock.wallMs()))
    // A draft may have stored this record without the overwritten key, so the row must be written
    // again. The draft's commit may still be in flight. When it ends, it marks its record object as
    // `'stored'`, which would prevent that second write. So the table goes on with a copy.
    const learnsOverwrittenKey = call.overwrites && key !== undefined && !record.overwritten
    if (learnsOverwrittenKey && record.row !== 'none')
      record = Object.assign(new CallRecord(tab, number, record.atMs), record, { row: 'writing' })
    records.set(number, record)
    if (call.overwrites) record.overwritten = key
    record.request = request ?? record.request
    return record
  }

  /**
   * Call when a tab's call has succeeded. A direct write, or a delete of nothing, gets its record
   * only now.
   */
  succeeded(call: TabCall | undefined, key?: Uint8Array, request?: RequestId): void {
    if (call === undefined) return
    const record = this.recordOf(call, key, request)
    record.isExecuted = true
    if (record.row !== 'stored') this.#flushSoon(record)
  }

  /**
   * Records a call that takes many commits, such as a `clear`, before its first commit. Such a call
   * must not run twice, even if it was interrupted: a repeated `clear` would delete the items that
   * others have added meanwhile. Resolves when the record is stored, or storing it has failed.
   */
  async begin(call: TabCall): Promise<void> {
    this.succeeded(call)
    await this.#flush()
  }

  /** Forgets calls whose write has failed, so that a repetition tries it again. */
  rollBack(records: readonly CallRecord[]): void {
    for (const record of records) this.#forget(record)
  }

  /** False once the record's tab has had its answer, or the record was rolled back. */
  has(record: CallRecord): boolean {
    return this.#records.get(record.tab)?.get(record.number) === record
  }

  /** Commits `operations` with the rows of the records in `carried`, and of all dirty records. */
  async write(
    operations: readonly StorageOperation[],
    carried: readonly CallRecord[]
  ): Promise<void> {
    if (carried.length + this.#dirty.size === 0) return this.#storage.write(operations)
    const unstored = carried.filter(({ row }) => row !== 'stored')
    const current = [...new Set([...unstored, ...this.#dirty])].filter(record => this.has(record))
    const forgotten = [...this.#dirty].filter(record => !this.has(record))
    this.#dirty.clear()
    for (const record of current) record.row = 'writing'
    try {
      await this.#storage.write([...operations, ...forgotten.map(deletion), ...current.map(rowOf)])
    } catch (error) {
      // Only the deletions are tried again, and not the `current` records, for two reasons. If a
      // record were stored without its write, it would suppress the repetition of a call whose
      // write is lost. And a record that stayed dirty would join every later commit. On a full
      // disk, that could make a commit fail which only deletes rows, and would have freed space.
      for (const record of forgotten) this.#dirty.add(record)
      throw error
    }
    for (const record of current) {
      record.row = 'stored'
      if (this.has(record)) this.#dirty.delete(record)
    }
  }

  /** Called when the peer stops. Resolves when the dirty records are written. */
  stop(): Promise<void> | undefined {
    return this.#dirty.size === 0 ? undefined : this.#flush()
  }

  async #load(): Promise<void> {
    // A damaged row costs nothing but its record. The write still has its request id.
    for await (const row of intactRows(this.#storage, { prefix }, () => undefined)) {
      const record = decodeCallRecord(row)
      if (record === undefined || this.#recordsOf(record.tab).has(record.number)) continue
      this.#recordsOf(record.tab).set(record.number, record)
    }
    this.#forgetSilentTabs()
  }

  #recordsOf(tab: string): Map<number, CallRecord> {
    const records = this.#records.get(tab) ?? new Map<number, CallRecord>()
    this.#records.set(tab, records)
    return records
  }

  /**
   * The tab has had the answers to all calls below `firstOpen`, so their records can go. The loop
   * stops at the first open call, so a record that came out of order is removed by a later call.
   */
  #forgetAnswered(records: ReadonlyMap<number, CallRecord>, firstOpen: number): void {
    for (const record of records.values()) {
      if (record.number >= firstOpen) break
      this.#forget(record)
    }
  }

  #forgetSilentTabs(): void {
    const nowMs = this.#clock.wallMs()
    for (const [tab, records] of this.#records) {
      for (const record of records.values())
        if (Math.abs(nowMs - record.atMs) > retentionMs) this.#forget(record)
      if (records.size === 0) this.#records.delete(tab)
    }
  }

  #forget(record: CallRecord): void {
    if (!this.has(record)) return
    this.#records.get(record.tab)?.delete(record.number)
    if (record.row === 'none') this.#dirty.delete(record)
    else this.#flushSoon(record)
  }

  #flushSoon(record: CallRecord): void {
    this.#dirty.add(record)
    this.#cancelFlushTimer ??= this.#clock.schedule(flushDelayMs, () => void this.#flush())
  }

  async #flush(): Promise<void> {
    this.#cancelFlushTimer?.()
    this.#cancelFlushTimer = undefined
    // A failure is ignored. The records are still in memory, where they suppress repetitions in
    // this run, and the outbox's next write reports the failing disk.
    if (this.#dirty.size > 0) await this.write([], []).catch(() => undefined)
  }
}

/** The numbers have one length, so that a scan finds a tab's records in their order. */
function keyOf({ tab, number }: CallRecord): Uint8Array {
  return concatBytes(prefix, encodeUtf8(`${tab}/${String(number).padStart(16, '0')}`))
}

function deletion(record: CallRecord): StorageOperation {
  return { type: 'delete', key: keyOf(record) }
}

function rowOf(record: CallRecord): StorageOperation {
  const out = new Writer()
  out.uint(1, Math.max(record.atMs, 0))
  if (record.request !== undefined) out.string(2, record.request)
  if (record.overwritten !== undefined) out.bytes(3, record.overwritten)
  return { type: 'put', key: keyOf(record), value: out.finish() }
}

/** `undefined` for a row that this version cannot read. */
function decodeCallRecord({ key, value }: StorageRow): CallRecord | undefined {
  try {
    const [tab = '', number] = decodeUtf8(key.subarray(prefix.length))?.split('/') ?? []
    const reader = new Reader(value)
    let atMs = 0
    const written: Partial<Pick<CallRecord, 'request' | 'overwritten'>> = {}
    for (let field = reader.field(); field !== 0; field = reader.field()) {
      if (field === 1) atMs = reader.uint()
      else if (field === 2) written.request = reader.string(value.length) as RequestId
      else if (field === 3) written.overwritten = reader.bytes(value.length).slice()
      else reader.unknown(field)
    }
    const stored = { ...written, isExecuted: true, row: 'stored' } as const
    return Object.assign(new CallRecord(tab, Number(number), atMs), stored)
  } catch {
    return undefined
  }
}
