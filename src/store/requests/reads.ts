/**
 * Reads a key from its owners, or from this peer's local copy while they are unreachable.
 *
 * Only the owners can report a key as absent, now or in a cached answer. Otherwise the key is unknown, which is an error and never an empty
 * result: an application must not show an empty list because the network is slow.
 */
import { toMapKey } from '../../core/bytes.ts'
import { keptReadsMax, readBytesMax } from '../../core/limits.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import { emptyRecord, mergeRecords, valueBytes, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isWhole, siblingsAlone, siblingsFrom } from '../../core/versions/record-values.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Metrics } from '../../ports/metrics.ts'
import type { Storage } from '../../ports/storage.ts'
import type { GetOutcome } from '../../protocol/machine/effect.ts'
import { valueRowsOf, withStoredValues } from '../../protocol/replica/value-rows.ts'
import { ownersOf, partitionOfKey } from '../../protocol/partition/routing.ts'
import type { RingPeer } from '../../protocol/ring-peer.ts'
import { decodeRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import type { TicketHolder } from '../access/ticket-holder.ts'
import { aborted, type Calls } from '../engine/calls.ts'
import { countedOwners } from '../engine/counted-peers.ts'
import type { Driver } from '../engine/driver.ts'
import type { Connectivity } from '../engine/connectivity.ts'
import type { KeptCopies } from '../local/kept-copies.ts'
import { checkRequestOptions, mustBeMet, type CheckedPeerOptions, type CheckedRequestOptions } from '../input/options.ts'
import { RecentWrites, type OwnWrite } from '../local/recent-writes.ts'

export interface ReadParts {
  readonly ringPeer: RingPeer
  readonly driver: Driver
  readonly calls: Calls
  readonly metrics: Metrics
  readonly clock: Clock
  readonly storage: Storage
  readonly kept: KeptCopies
  readonly connectivity: Connectivity
  /** Only in a cluster with an authority. */
  readonly tickets: TicketHolder | undefined
  readonly options: CheckedPeerOptions
}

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
  #recent = new RecentWrites()
  /** Keys of large copies that the replica gave up, by {@link toMapKey}. */
  readonly #toReadAgain = new Map<string, Uint8Array>()
  /** This peer's absence count when the first of the recent writes was recorded. */
  #absences = 0

  constructor(parts: ReadParts) {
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
      if (kept !== undefined || this.#hasMetNobody) return kept ?? { ...unasked, from: 'kept' }
    }
    // Read the hinted copy first: it may be handed off and dropped here during the read, after the owner has replied without it.
    const owed = this.#parts.ringPeer.hints.holds(key) ? await this.#ownCopy(key) : undefined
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
    const found = await Promise.all([this.#parts.kept.find(key), this.#ownCopy(key)])
    const records = found.filter(record => record !== undefined)
    if (outcome.record.siblings.length > 0) records.push(outcome.record)
    if (records.length === 0) return undefined
    this.#parts.metrics.count('get.kept')
    const record = this.withOwn(key, ...records)
    return { ...outcome, status: 'ok', record, from: 'kept' }
  }

  /** Keys of the items of a list that this device has shown or written, by {@link toMapKey}. */
  async ownItems(list: Uint8Array): Promise<ReadonlyMap<string, Uint8Array>> {
    const { kept } = this.#parts
    await kept.load()
    return new Map([...kept.items(list), ...this.#ownWrites().keys(listPrefix(list))].map(key => [toMapKey(key), key]))
  }

  /** A key with the copy that is still owed to an owner, if any. To be read before the owners are asked. */
  async withOwed(key: Uint8Array): Promise<OwnItem> {
    return { key, owed: this.#parts.ringPeer.hints.holds(key) ? await this.#ownCopy(key) : undefined }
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
    if (this.#hasMetNobody) return false
    if (isFirm || this.#isOwnedAlone(key, r)) return true
    if (!connectivity.isOnline) await connectivity.decided()
    return !connectivity.isOnItsOwn
  }

  /** R for a read without an explicit `r`. */
  quorum(key: Uint8Array, r: number): number {
    return Math.max(Math.min(r, countedOwners(this.#parts.ringPeer, key).length), 1)
  }

  /** The source to report. An owner that is cut off from the other owners may be stale. */
  sourceOf(key: Uint8Array): Reading['from'] {
    return !this.#parts.connectivity.isOnline && countedOwners(this.#parts.ringPeer, key).length > 1 ? 'kept' : 'owners'
  }

  wrote(written: OwnWrite): void {
    const { clock, kept } = this.#parts
    const { key } = written
    this.#ownWrites().note(clock.monotonicMs(), written)
    if (this.#isHeld(key)) kept.forget(key)
    else void kept.add(key, this.withOwn(key, written.record))
  }

  /** Called when the local replica stores a change of the key. */
  stored(key: Uint8Array): void {
    const { kept } = this.#parts
    if (kept.mayHave(key) && this.#isHeld(key)) kept.forget(key)
  }

  /** Turns a copy that the replica dropped into a kept copy. A large copy loses its values when dropped, so they are read again. */
  dropped(key: Uint8Array, record: StoredRecord): void {
    const { kept } = this.#parts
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
    const { calls, driver, ringPeer, metrics } = this.#parts
    metrics.count('get.started')
    const outcome = calls.run({ kind: 'read', signal, bytes: 0, timeoutMs }, (call, failed, leftMs) =>
      driver.begin(() => ringPeer.reads.start(call, { key, r, timeoutMs: leftMs, sloppy, known }), failed)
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
    const absences = this.#parts.ringPeer.absence.count
    if (absences !== this.#absences) this.#recent = new RecentWrites()
    this.#absences = absences
    return this.#recent
  }

  /** Keeps the owners' answer unless the local replica holds it. The replica has no row for an absent key. */
  #keep(key: Uint8Array, record: WholeRecord, isHere = false): void {
    if (isHere && record.siblings.length > 0 && this.#isHeld(key)) this.#parts.kept.forget(key)
    else this.#parts.kept.keep(key, record)
  }

  /** True for a key whose copy is in this peer's replica, or is about to be. */
  #isHeld(key: Uint8Array): boolean {
    const { ringPeer } = this.#parts
    const { serving, next } = ringPeer.rings()
    const partition = partitionOfKey(next, key)
    const isOwner = next.isOwner(ringPeer.self, partition) && serving.isOwner(ringPeer.self, partition)
    // Also keep a list item that other owners lack, so that a range read finds it.
    if (partsOf(key) !== undefined && ringPeer.hints.holds(key)) return false
    return isOwner && ringPeer.status === 'up' && !ringPeer.gaps.isIn(partition)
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

  /** True for a joining peer that has met no member yet. It sees itself as the whole cluster, so it must not report keys as absent. */
  get #hasMetNobody(): boolean {
    const { ringPeer } = this.#parts
    return ringPeer.status === 'joining' && ringPeer.view.size <= 1
  }

  /** True when this peer alone meets the read quorum. */
  #isOwnedAlone(key: Uint8Array, r: number): boolean {
    const owners = countedOwners(this.#parts.ringPeer, key)
    return Math.min(r, owners.length) <= 1 && owners.includes(this.#parts.ringPeer.self)
  }

  /** The outcome of a read that was sent to no peer. */
  #unasked(key: Uint8Array, r: number): GetOutcome {
    const n = ownersOf(this.#parts.ringPeer, key).length
    return { kind: 'get', status: 'quorum', record: emptyRecord, replied: [], r: Math.min(r, Math.max(n, 1)), n }
  }
}
