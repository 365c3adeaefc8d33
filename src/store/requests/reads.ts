/**
 * Reads a key from its owners, or from this peer's local copy while they are unreachable.
 *
 * Only the owners can report a key as absent, now or in a cached answer. Otherwise the key is unknown, which is an error and never an empty
 * result: an application must not show an empty list because the network is slow.
 */
import { toMapKey } from '../../core/bytes.ts'
import { keptReadsMax, readBytesMax } from '../../core/limits.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import { emptyRecord, mergeRecords, valueBytes, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isWhole, siblingsAlone, siblingsFrom } from '../../core/versions/record-values.ts'
import type { GetOutcome } from '../../protocol/machine/effect.ts'
import { valueRowsOf, withStoredValues } from '../../protocol/replica/value-rows.ts'
import { decodeRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import { aborted } from '../engine/calls.ts'
import type { KeptCopies } from '../local/kept-copies.ts'
import { checkRequestOptions, mustBeMet, type CheckedRequestOptions } from '../input/options.ts'
import { RecentWrites, type OwnWrite } from '../local/recent-writes.ts'
import type { Run } from '../engine/run.ts'

type ReadParts = Pick<Run, 'protocol' | 'calls' | 'metrics' | 'clock' | 'storage' | 'connectivity' | 'tickets' | 'options'>

/** The result of a read, with its source. Any status but `ok` means that the key's state is unknown. */
export interface Reading extends GetOutcome {
  readonly from: 'owners' | 'kept'
}

export interface OwnItem {
  readonly key: Uint8Array
  readonly owed: WholeRecord | undefined
}

export class Reads {
  readonly #parts: ReadParts
  readonly #kept: KeptCopies
  #recent = new RecentWrites()
  /** Keys of large copies that the replica gave up, by {@link toMapKey}. */
  readonly #toReadAgain = new Map<string, Uint8Array>()
  /** This peer's absence count when the first of the recent writes was recorded. */
  #absences = 0

  constructor(parts: ReadParts, kept: KeptCopies) {
    this.#kept = kept
    this.#parts = parts
  }

  /** `known` holds values that the caller has already read; they are not transferred again. */
  async read(key: Uint8Array, asked: CheckedRequestOptions, known?: WholeRecord): Promise<Reading> {
    this.#parts.tickets?.mustGrant('read', key)
    const isFirm = mustBeMet(asked, 'r')
    const r = isFirm ? asked.r : this.quorum(key, asked.r)
    const request = r === asked.r ? asked : { ...asked, r }
    if (request.signal?.aborted === true) throw aborted(undefined, request.signal)
    if (!(await this.canAsk(key, request.r, isFirm))) {
      const unasked = this.#unasked(key, request.r)
      const kept = isFirm ? undefined : await this.kept(key, unasked)
      if (kept !== undefined || this.#parts.protocol.hasMetNobody) return kept ?? { ...unasked, from: 'kept' }
    }
    // Read the hinted copy first: it may be handed off and dropped here during the read, after the owner has replied without it.
    const owed = this.#parts.protocol.hasHint(key) ? await this.#ownCopy(key) : undefined
    const outcome = await this.#ask(key, request, known)
    const record = this.withOwn(key, outcome.record, owed)
    const from = this.sourceOf(key)
    if (outcome.status === 'ok' && from === 'owners') this.#keep(key, record, outcome.isHere)
    const reading: Reading = { from, ...outcome, record }
    if (outcome.status === 'ok' || outcome.status === 'too-large' || isFirm) return reading
    // If some values of a large key did not arrive, ignore the partial remote result.
    return (await this.kept(key, outcome.status === 'unfinished' ? this.#unasked(key, request.r) : reading)) ?? reading
  }

  /** The local copy merged with `outcome`; `undefined` if the key is unknown. */
  async kept(key: Uint8Array, outcome: GetOutcome = this.#unasked(key, 0)): Promise<Reading | undefined> {
    const found = await Promise.all([this.#kept.find(key), this.#ownCopy(key)])
    const records = found.filter(record => record !== undefined)
    if (outcome.record.siblings.length > 0) records.push(outcome.record)
    if (records.length === 0) return undefined
    this.#parts.metrics.count('get.kept')
    const record = this.withOwn(key, ...records)
    return { ...outcome, status: 'ok', record, from: 'kept' }
  }

  /** Keys of the items of a list that this device has shown or written, by {@link toMapKey}. */
  async ownItems(list: Uint8Array): Promise<ReadonlyMap<string, Uint8Array>> {
    const kept = this.#kept
    await kept.load()
    return new Map([...kept.items(list), ...this.#ownWrites().keys(listPrefix(list))].map(key => [toMapKey(key), key]))
  }

  /** A key with the copy that is still owed to an owner, if any. To be read before the owners are asked. */
  async withOwed(key: Uint8Array): Promise<OwnItem> {
    return { key, owed: this.#parts.protocol.hasHint(key) ? await this.#ownCopy(key) : undefined }
  }

  /** Merges the owners' record of a list item with this device's own writes, then keeps and returns the result. */
  met(key: Uint8Array, told: WholeRecord, owed: WholeRecord | undefined, isHere: boolean | undefined): WholeRecord {
    const record = this.withOwn(key, told, owed)
    if (this.sourceOf(key) === 'owners') this.#keep(key, record, isHere)
    return record
  }

  /** False if no owner can be queried: this peer has met nobody, or has no connection and none is about to open. */
  async canAsk(key: Uint8Array, r: number, isFirm: boolean): Promise<boolean> {
    const { connectivity } = this.#parts
    if (this.#parts.protocol.hasMetNobody) return false
    if (isFirm || this.#isOwnedAlone(key, r)) return true
    if (!connectivity.isOnline) await connectivity.decided()
    return !connectivity.isOnItsOwn
  }

  /** R for a read without an explicit `r`. */
  quorum(key: Uint8Array, r: number): number {
    return Math.max(Math.min(r, this.#parts.protocol.countedOwners(key).length), 1)
  }

  /** The source to report. An owner that is cut off from the other owners may be stale. */
  sourceOf(key: Uint8Array): Reading['from'] {
    return !this.#parts.connectivity.isOnline && this.#parts.protocol.countedOwners(key).length > 1 ? 'kept' : 'owners'
  }

  wrote(written: OwnWrite): void {
    const { clock } = this.#parts
    const kept = this.#kept
    const { key } = written
    this.#ownWrites().note(clock.monotonicMs(), written)
    if (this.#parts.protocol.holds(key)) kept.forget(key)
    else void kept.add(key, this.withOwn(key, written.record))
  }

  /** Called when the local replica stores a change of the key. */
  stored(key: Uint8Array): void {
    const kept = this.#kept
    if (kept.mayHave(key) && this.#parts.protocol.holds(key)) kept.forget(key)
  }

  /** Turns a copy that the replica dropped into a kept copy. A large copy loses its values when dropped, so they are read again. */
  dropped(key: Uint8Array, record: StoredRecord): void {
    const kept = this.#kept
    if (isWhole(record)) return kept.dropped(key, record)
    if (this.#toReadAgain.size >= keptReadsMax || !kept.hasRoom(valueBytes(record))) return
    this.#toReadAgain.set(toMapKey(key), key)
    if (this.#toReadAgain.size === 1) void this.#readAgain()
  }

  async #readAgain(): Promise<void> {
    const request = checkRequestOptions(this.#parts.options, 'get', undefined)
    for (const [mapKey, key] of this.#toReadAgain) {
      // Best effort: if the read fails, no copy is kept.
      await this.read(key, request).catch(() => undefined)
      this.#toReadAgain.delete(mapKey)
    }
  }

  #ask(key: Uint8Array, { r, timeoutMs, sloppy, signal }: CheckedRequestOptions, known: WholeRecord | undefined): Promise<GetOutcome> {
    const { calls, protocol, metrics } = this.#parts
    metrics.count('get.started')
    const outcome = calls.run({ kind: 'read', signal, bytes: 0, timeoutMs }, (call, failed, leftMs) =>
      protocol.read(call, { key, r, timeoutMs: leftMs, sloppy, known }, failed)
    )
    return outcome as Promise<GetOutcome>
  }

  /** Merges the records with this peer's recent writes. */
  withOwn(key: Uint8Array, ...records: readonly (WholeRecord | undefined)[]): WholeRecord {
    let merged = emptyRecord
    for (const record of records) if (record !== undefined) merged = mergeRecords(merged, record)
    return this.#ownWrites().merged(this.#parts.clock.monotonicMs(), key, merged)
  }

  /**
   * This peer's recent writes. They do not age while a device sleeps, so a long absence discards them: they may have been deleted since.
   */
  #ownWrites(): RecentWrites {
    const absences = this.#parts.protocol.absences
    if (absences !== this.#absences) this.#recent = new RecentWrites()
    this.#absences = absences
    return this.#recent
  }

  /** Keeps the owners' answer unless the local replica holds it. The replica has no row for an absent key. */
  #keep(key: Uint8Array, record: WholeRecord, isHere = false): void {
    if (isHere && record.siblings.length > 0 && this.#parts.protocol.holds(key)) this.#kept.forget(key)
    else this.#kept.keep(key, record)
  }

  /** The local replica's copy; `undefined` if the storage fails. */
  async #ownCopy(key: Uint8Array): Promise<WholeRecord | undefined> {
    try {
      const { storage } = this.#parts
      const [row] = await storage.read([rowKey(key)])
      if (row === undefined) return undefined
      const copy = decodeRow(row).record
      const siblings = siblingsFrom(copy, undefined, readBytesMax)
      const record = siblings.length === copy.siblings.length ? copy : siblingsAlone(siblings)
      const keys = valueRowsOf(key, record)
      return withStoredValues(record, keys.length === 0 ? [] : await storage.read(keys))
    } catch {
      return undefined
    }
  }

  /** True when this peer alone meets the read quorum. */
  #isOwnedAlone(key: Uint8Array, r: number): boolean {
    const owners = this.#parts.protocol.countedOwners(key)
    return Math.min(r, owners.length) <= 1 && owners.includes(this.#parts.protocol.peerId)
  }

  /** The outcome of a read that was sent to no peer. */
  #unasked(key: Uint8Array, r: number): GetOutcome {
    const n = this.#parts.protocol.owners(key).length
    return { kind: 'get', status: 'quorum', record: emptyRecord, replied: [], r: Math.min(r, Math.max(n, 1)), n }
  }
}
