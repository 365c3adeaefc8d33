/**
 * A deduplication table for the write calls of this peer's tabs, like the client sessions of Raft.
 * A tab numbers its calls, and repeats those without an answer when another tab becomes the leader.
 *
 * A call is *taken* once its write has entered the outbox, or has succeeded directly. A repeated
 * call is not executed again if it was taken, or if a later call of its tab was taken that
 * overwrites the key.
 *
 * A *mark* is the table's record of one call. It is stored in the commit of the call's write, so
 * the next leader knows of the call exactly if it has the write. `../../peer/tabs/README.md` says
 * why one number for each tab, or for each key, would not do.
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
/** How long the marks of a silent tab are kept. After a minute, a tab repeats nothing it has made. */
const retentionMs = 3_600_000
/**
 * How long a mark without an outbox entry waits for a commit to share. If its tab keeps writing,
 * the mark is obsolete by then, and is never stored.
 */
const flushDelayMs = 50

export class CallMark {
  readonly tab: string
  readonly number: number
  readonly atMs: number
  /** The key that the call overwrites, which makes the tab's earlier writes of it obsolete. */
  overwritten: Uint8Array | undefined
  /** The write that the call has made, unless it has made none or many. */
  request: RequestId | undefined
  /** False while the call has only stored a draft. */
  isTaken = false
  row: 'none' | 'writing' | 'stored' = 'none'

  constructor(tab: string, number: number, atMs: number) {
    this.tab = tab
    this.number = number
    this.atMs = atMs
  }
}

export class TakenCalls {
  readonly #storage: Storage
  readonly #clock: Clock
  /** By tab and number. A peer without tabs has none, and never reads their rows. */
  readonly #marks = new Map<string, Map<number, CallMark>>()
  /** The marks whose rows are to be written or deleted, and belong to no entry. */
  readonly #dirty = new Set<CallMark>()
  #loading: Promise<void> | undefined
  #cancelWriting: (() => void) | undefined

  constructor(storage: Storage, clock: Clock) {
    this.#storage = storage
    this.#clock = clock
  }

  /** Resolves when the marks of earlier runs are known. */
  load(): Promise<void> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = undefined
      throw error
    })
    return this.#loading
  }

  /** The mark of this very call, if it was taken. */
  own({ tab, number }: TabCall): CallMark | undefined {
    const mark = this.#marks.get(tab)?.get(number)
    return mark?.isTaken === true ? mark : undefined
  }

  /** The marks of the tab's later calls that overwrite their keys. */
  overwriting({ tab, number }: TabCall): readonly CallMark[] {
    return [...(this.#marks.get(tab)?.values() ?? [])].filter(
      mark => mark.isTaken && mark.number > number && mark.overwritten !== undefined
    )
  }

  /** The mark that answers for a call of one key; `undefined` if the call has to be made. */
  answering(call: TabCall, key: Uint8Array): CallMark | undefined {
    return (
      this.own(call) ??
      this.overwriting(call).find(({ overwritten = key }) => equalBytes(overwritten, key))
    )
  }

  /** The mark for a call that makes this write. It counts once it is taken. */
  markOf(call: TabCall, key?: Uint8Array, request?: RequestId): CallMark {
    const { tab, number, firstOpen } = call
    if (!this.#marks.has(tab)) {
      this.#forgetSilentTabs()
      // The rows that closed tabs have left are deleted when they have been read.
      this.load().catch(() => undefined)
    }
    const marks = this.#marksOf(tab)
    // The tab has had these answers. A mark that came out of order goes with a later call.
    for (const mark of marks.values()) {
      if (mark.number >= firstOpen) break
      this.#forget(mark)
    }
    const mark = marks.get(number) ?? new CallMark(tab, number, Math.floor(this.#clock.wallMs()))
    marks.set(number, mark)
    if (call.overwrites) mark.overwritten = key
    mark.request = request ?? mark.request
    return mark
  }

  /** A call has succeeded. A direct write, or a delete of nothing, gets its mark only now. */
  succeeded(call: TabCall | undefined, key?: Uint8Array, request?: RequestId): void {
    if (call === undefined) return
    const mark = this.markOf(call, key, request)
    mark.isTaken = true
    if (mark.row !== 'stored') this.#flushSoon(mark)
  }

  /** For a call that takes many commits. Resolves when its mark is stored, or the disk has failed. */
  async begin(call: TabCall): Promise<void> {
    this.succeeded(call)
    await this.#flush()
  }

  /** The write of these calls has failed, so a repetition must try it again. */
  takeBack(marks: readonly CallMark[]): void {
    for (const mark of marks) this.#forget(mark)
  }

  /** False once the mark's tab has had its answer, or the mark was taken back. */
  has(mark: CallMark): boolean {
    return this.#marks.get(mark.tab)?.get(mark.number) === mark
  }

  /** Commits `operations` together with the rows of the marks in `own`, and of all dirty marks. */
  async write(operations: readonly StorageOperation[], own: readonly CallMark[]): Promise<void> {
    if (own.length + this.#dirty.size === 0) return this.#storage.write(operations)
    const unstored = own.filter(({ row }) => row !== 'stored')
    const live = [...new Set([...unstored, ...this.#dirty])].filter(mark => this.has(mark))
    const forgotten = [...this.#dirty].filter(mark => !this.has(mark))
    this.#dirty.clear()
    for (const mark of live) mark.row = 'writing'
    try {
      await this.#storage.write([...operations, ...forgotten.map(deletion), ...live.map(rowOf)])
    } catch (error) {
      // The live marks are not tried again. Stored without its write, a mark would suppress the
      // call's repetition. A mark that has no write could make a later delete fail on a full disk.
      for (const mark of forgotten) this.#dirty.add(mark)
      throw error
    }
    for (const mark of live) {
      mark.row = 'stored'
      if (this.has(mark)) this.#dirty.delete(mark)
    }
  }

  /** Called when the peer stops. Resolves when the dirty marks are written. */
  stop(): Promise<void> | undefined {
    return this.#dirty.size === 0 ? undefined : this.#flush()
  }

  async #load(): Promise<void> {
    // A damaged row costs nothing but its mark. The write still has its request id.
    for await (const row of intactRows(this.#storage, { prefix }, () => undefined)) {
      const mark = decodeMark(row)
      if (mark === undefined || this.#marksOf(mark.tab).has(mark.number)) continue
      this.#marksOf(mark.tab).set(mark.number, mark)
    }
    this.#forgetSilentTabs()
  }

  #marksOf(tab: string): Map<number, CallMark> {
    const marks = this.#marks.get(tab) ?? new Map<number, CallMark>()
    this.#marks.set(tab, marks)
    return marks
  }

  #forgetSilentTabs(): void {
    const nowMs = this.#clock.wallMs()
    for (const [tab, marks] of this.#marks) {
      for (const mark of marks.values())
        if (Math.abs(nowMs - mark.atMs) > retentionMs) this.#forget(mark)
      if (marks.size === 0) this.#marks.delete(tab)
    }
  }

  #forget(mark: CallMark): void {
    if (!this.has(mark)) return
    this.#marks.get(mark.tab)?.delete(mark.number)
    if (mark.row === 'none') this.#dirty.delete(mark)
    else this.#flushSoon(mark)
  }

  #flushSoon(mark: CallMark): void {
    this.#dirty.add(mark)
    this.#cancelWriting ??= this.#clock.schedule(flushDelayMs, () => void this.#flush())
  }

  async #flush(): Promise<void> {
    this.#cancelWriting?.()
    this.#cancelWriting = undefined
    // The marks still count in this run, and the next write of the outbox reports the disk.
    if (this.#dirty.size > 0) await this.write([], []).catch(() => undefined)
  }
}

/** The numbers have one length, so that a scan finds a tab's marks in their order. */
function keyOf({ tab, number }: CallMark): Uint8Array {
  return concatBytes(prefix, encodeUtf8(`${tab}/${String(number).padStart(16, '0')}`))
}

function deletion(mark: CallMark): StorageOperation {
  return { type: 'delete', key: keyOf(mark) }
}

function rowOf(mark: CallMark): StorageOperation {
  const out = new Writer()
  out.uint(1, Math.max(mark.atMs, 0))
  if (mark.request !== undefined) out.string(2, mark.request)
  if (mark.overwritten !== undefined) out.bytes(3, mark.overwritten)
  return { type: 'put', key: keyOf(mark), value: out.finish() }
}

/** `undefined` for a row that this version cannot read. */
function decodeMark({ key, value }: StorageRow): CallMark | undefined {
  try {
    const [tab = '', number] = decodeUtf8(key.subarray(prefix.length))?.split('/') ?? []
    const reader = new Reader(value)
    let atMs = 0
    const written: Partial<Pick<CallMark, 'request' | 'overwritten'>> = {}
    for (let field = reader.field(); field !== 0; field = reader.field()) {
      if (field === 1) atMs = reader.uint()
      else if (field === 2) written.request = reader.string(value.length) as RequestId
      else if (field === 3) written.overwritten = reader.bytes(value.length).slice()
      else reader.unknown(field)
    }
    const stored = { ...written, isTaken: true, row: 'stored' } as const
    return Object.assign(new CallMark(tab, Number(number), atMs), stored)
  } catch {
    return undefined
  }
}
