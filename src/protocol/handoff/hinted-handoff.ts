/**
 * Hints: writes kept here for owners that could not take them, until they can (the paper, section 4.6).
 *
 * A hint is an obligation, not a second copy: "give my copy of this key to that owner". It is a row of its own, written in one batch
 * with the record, and deleted once the owner has on its disk what the copy says now. Where this peer is no owner itself,
 * the copy goes with its last hint. Hints for today's owners take the place of one whose target is no longer an owner.
 */
import { toMapKey } from '../../core/bytes.ts'
import { DeadlineQueue } from '../../core/deadline-queue.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { handoffBytesMax, hintBatchMax, hintBytesPerTargetMax } from '../../core/limits.ts'
import { recordHash, valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { workOf, type AdmissionControl } from '../machine/admission-control.ts'
import { batchOf, deliveryMs, type Delivery, type Parcel } from './delivery.ts'
import { deliveryPauseMs, DeliveryPauses } from './delivery-pauses.ts'
import type { BatchOperation, Effect } from '../machine/effect.ts'
import { HintBook, type Hint } from './hint-book.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Instant } from '../machine/instant.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { Replica } from '../replica/replica.ts'
import type { ReplicaFailure, RowOperation } from '../replica/row-operation.ts'
import { ownersOwed, isInCharge, partitionOfKey, type Routing } from '../partition/routing.ts'
import { KnownCopies } from './known-copies.ts'
import { decodeNumber, hintKey, parseHintKey, type LocalRow } from '../machine/storage-layout.ts'
import type { Tokens } from '../machine/tokens.ts'
import type { PartRead } from '../replica/value-rows.ts'

/** What a hint itself is taken to need on the disk. */
const hintRowBytes = 64

export interface HintedHandoffParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly replica: Replica
  readonly admission: AdmissionControl
  readonly detector: Pick<FailureDetector, 'times'>
  /** True while the key's partition is being given away: all its copies stay until every owner has confirmed it. */
  isMoving(key: Uint8Array): boolean
}

export class HintedHandoff {
  readonly #parts: HintedHandoffParts
  readonly #book = new HintBook()
  /** Deliveries under way: one for each target. */
  readonly #underway = new Map<PeerId, Delivery>()
  readonly #pauses = new DeliveryPauses()
  readonly #deliveries = new Map<number, Delivery>()
  readonly #due = new DeadlineQueue<{ readonly target: PeerId; readonly delivery: number }>()
  readonly known: KnownCopies
  /** Hints under way to today's owners: each needs its copy in memory. */
  #readdressed = 0
  /** True when hints were noted since the last pump. */
  #hasNews = false

  constructor(parts: HintedHandoffParts) {
    this.#parts = parts
    this.known = new KnownCopies(parts.replica.values.partBytesMax)
  }

  /** Hints waiting, by target. */
  waiting(): readonly { readonly target: PeerId; readonly count: number; readonly bytes: number }[] {
    return this.#book.waiting()
  }

  /** True while hints for `peer` wait. */
  has(peer: PeerId): boolean {
    return this.#book.has(peer)
  }

  /** How many hints for `peer` wait. */
  count(peer: PeerId): number {
    return this.#book.count(peer)
  }

  /** Bytes of the key and values that a hint for `peer` stands for; 0 when there is none. */
  sizeOf(peer: PeerId, key: Uint8Array): number {
    return (this.#book.find(peer, key)?.bytes ?? hintRowBytes) - hintRowBytes
  }

  /** True while a hint for `key` waits here. */
  holds(key: Uint8Array): boolean {
    return this.#book.holds(key)
  }

  /** True when a hint of `bytes` for `peer` would exceed its bound: the fallback then refuses, it never drops. */
  isFull(peer: PeerId, bytes: number): boolean {
    return this.#book.bytes(peer) + bytes > hintBytesPerTargetMax
  }

  /** Takes over a hint row found in storage at the start. */
  restore(storageKey: Uint8Array, value: Uint8Array): void {
    const parsed = parseHintKey(storageKey)
    if (parsed !== undefined) this.#book.restore(parsed.target, parsed.key, decodeNumber(value))
  }

  /** Notes hints and returns their rows, to be written in one batch with the record. */
  store(targets: readonly PeerId[], key: Uint8Array, record: StoredRecord): readonly BatchOperation[] {
    if (targets.length === 0) return NOTHING
    this.#hasNews = true
    const bytes = key.length + valueBytes(record) + hintRowBytes
    return targets.map(target => this.#book.note(target, key, bytes))
  }

  /** The row of a hint that is noted, none while it is being deleted; `undefined` for a hint that nobody knows of. */
  rowsAt(target: PeerId, key: Uint8Array): readonly BatchOperation[] | undefined {
    return this.#book.rowsAt(target, key)
  }

  /** The write under way for `key` ended. Where it failed, the hints that it would have stored are none. */
  written(key: Uint8Array, isDurable: boolean): void {
    this.#book.written(key, isDurable)
  }

  /** Writes hints for a record that is stored here already; `settled` hears whether they are durable. */
  keep(
    now: Instant,
    targets: readonly PeerId[],
    key: Uint8Array,
    effects: Effect[],
    settled: (now: Instant, kept: boolean, effects: Effect[]) => void = () => undefined
  ): void {
    const { replica, routing } = this.#parts
    const others = targets.filter(target => target !== routing.self)
    if (others.length === 0) return settled(now, true, effects)
    const operation: RowOperation = {
      from: undefined,
      apply: (_now, row) => {
        // A hint stands for what the copy says when it is delivered: one is enough.
        const fresh = row === undefined ? [] : others.filter(target => this.#book.find(target, key) === undefined)
        return {
          row,
          operations: row === undefined ? [] : this.store(fresh, key, row.record),
          then: fresh.map(target => hintStored(target, key))
        }
      },
      settled: (at, out) => {
        this.pump(at, out)
        settled(at, true, out)
      },
      // The write is durable on those who acknowledged it; read repair and anti-entropy do the rest.
      fail: (at, _failure, out) => settled(at, false, out)
    }
    replica.change(now, key, operation, effects)
  }

  /** Something became durable: if that was a hint, its target may be there already. */
  pumpNews(now: Instant, effects: Effect[]): void {
    if (this.#hasNews) this.pump(now, effects)
  }

  /** Starts deliveries to all targets that can take one. */
  pump(now: Instant, effects: Effect[]): void {
    const { admission } = this.#parts
    this.#hasNews = false
    for (const peer of this.#book.targets()) {
      if (this.#underway.has(peer) || this.#pauses.isPaused(now, peer)) continue
      if (admission.mayStart(now)) this.#deliver(now, peer, effects)
      else this.#pause(now, peer, admission.waitMs(now))
    }
  }

  handedOff(now: Instant, from: PeerId, message: MessageOf<'handed-off'>, effects: Effect[]): void {
    const delivery = this.#deliveries.get(message.id)
    if (delivery?.target !== from) return this.#parts.detector.times.repliedLate(now, from, message.id)
    this.#finish(delivery)
    const stored = new Set(message.stored)
    const lacking = new Set(message.copies.map(({ key }) => toMapKey(key)))
    const asked = new Set(delivery.sent.map(({ key }) => toMapKey(key)))
    for (const copy of message.copies) if (asked.has(toMapKey(copy.key))) this.known.learn(from, copy)
    for (const [number, parcel] of delivery.sent.entries()) {
      if (stored.has(number)) this.#stored(now, from, parcel, effects)
      else if (!lacking.has(toMapKey(parcel.key))) this.#book.defer(from, parcel.key)
    }
    if (stored.size + lacking.size > 0) this.#pauses.taken(from)
    else this.#pause(now, from, this.#pauses.refused(from))
    this.pump(now, effects)
  }

  /** A delivery did not even leave: it is tried again soon. */
  unsent(now: Instant, message: MessageOf<'handoff'>): void {
    const delivery = this.#deliveries.get(message.id)
    if (delivery === undefined) return
    this.#finish(delivery)
    this.#pause(now, delivery.target, deliveryPauseMs.unsent)
  }

  unreachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    const delivery = this.#underway.get(peer)
    if (delivery !== undefined) this.#finish(delivery)
    // It may come back without what it held.
    this.known.forget(peer)
    this.pump(now, effects)
  }

  deadline(): number {
    return this.#due.next()
  }

  wake(now: Instant, effects: Effect[]): void {
    for (let due = this.#due.takeDue(now.ms); due !== undefined; due = this.#due.takeDue(now.ms)) {
      const delivery = this.#deliveries.get(due.delivery)
      const dueMs = delivery === undefined ? now.ms : this.#dueMs(delivery)
      if (dueMs > now.ms) {
        this.#due.add(dueMs, due)
        continue
      }
      if (delivery !== undefined) {
        this.#parts.detector.times.gaveUp(delivery.id, delivery.sentAtMs ?? now.ms)
        this.#finish(delivery)
        this.#pause(now, due.target)
      }
      if (this.#book.has(due.target)) continue
      this.#pauses.forget(due.target)
      this.known.forget(due.target)
    }
    this.pump(now, effects)
  }

  #dueMs({ target, begunAtMs, sentAtMs }: Delivery): number {
    if (sentAtMs === undefined) return begunAtMs + deliveryMs.loading
    return this.#parts.detector.times.dueMs(target, sentAtMs, deliveryMs.storing)
  }

  #deliver(now: Instant, peer: PeerId, effects: Effect[]): void {
    const { tokens, replica } = this.#parts
    const chosen = this.#choose(now, peer, effects)
    if (chosen.length === 0) return
    const delivery: Delivery = {
      id: tokens.next(),
      target: peer,
      begunAtMs: now.ms,
      sentAtMs: undefined,
      loading: chosen.length,
      loaded: new Map(),
      sent: []
    }
    this.#underway.set(peer, delivery)
    this.#deliveries.set(delivery.id, delivery)
    this.#due.add(this.#dueMs(delivery), { target: peer, delivery: delivery.id })
    for (const hint of chosen) {
      const settle = (at: Instant, row: LocalRow | undefined, out: Effect[]): void => this.#loaded(at, delivery, hint, row, out)
      const fail = (at: Instant, _failure: ReplicaFailure, out: Effect[]): void => {
        this.#book.defer(peer, hint.key)
        this.#skip(at, delivery, out)
      }
      replica.read(now, hint.key, { from: undefined, done: settle, fail }, effects)
    }
  }

  /** The next hints for a target that can be reached. On the way, a bounded number of strays is made over to today's owners. */
  #choose(now: Instant, peer: PeerId, effects: Effect[]): readonly Hint[] {
    const chosen: Hint[] = []
    const most = this.#pauses.isRefusing(peer) ? 1 : hintBatchMax
    let bytes = 0
    for (const hint of this.#book.of(peer)) {
      if (chosen.length >= most || this.#readdressed >= hintBatchMax) break
      if (hint.isDeleting || hint.closing) continue
      if (this.#isStray(peer, hint)) {
        this.#readdress(now, peer, hint, effects)
        continue
      }
      bytes += Math.min(hint.bytes, this.#parts.replica.values.partBytesMax)
      if (!this.#parts.routing.isReachable(peer) || (chosen.length > 0 && bytes > handoffBytesMax)) break
      chosen.push(hint)
    }
    return chosen
  }

  #loaded(now: Instant, delivery: Delivery, hint: Hint, row: LocalRow | undefined, effects: Effect[]): void {
    if (row === undefined) {
      this.#deleteHintOfNoCopy(now, delivery.target, hint.key, effects)
      return this.#skip(now, delivery, effects)
    }
    const part = this.known.next(delivery.target, hint.key, row.record)
    const read: PartRead = (at, record, out) => {
      if (record === undefined) this.#book.defer(delivery.target, hint.key)
      else delivery.loaded.set(toMapKey(hint.key), { key: hint.key, copy: row.record, record })
      this.#skip(at, delivery, out)
    }
    this.#parts.replica.values.readPart(now, hint.key, part, read, effects)
  }

  #skip(now: Instant, delivery: Delivery, effects: Effect[]): void {
    delivery.loading -= 1
    if (delivery.loading === 0 && this.#deliveries.has(delivery.id)) this.#send(now, delivery, effects)
  }

  #send(now: Instant, delivery: Delivery, effects: Effect[]): void {
    const { entries, bytes } = batchOf(delivery.loaded.values())
    delivery.sent = entries
    this.#parts.admission.spend(workOf(entries.length, bytes))
    if (entries.length > 0) {
      delivery.sentAtMs = now.ms
      this.#due.add(this.#dueMs(delivery), { target: delivery.target, delivery: delivery.id })
      effects.push({ kind: 'send', to: delivery.target, lane: 'bulk', message: { type: 'handoff', id: delivery.id, entries } })
      return
    }
    this.#finish(delivery)
    this.#pause(now, delivery.target)
  }

  /** The target holds durably what was sent. Once that is all of the copy the hint goes, unless the copy says more by now. */
  #stored(now: Instant, target: PeerId, parcel: Parcel, effects: Effect[]): void {
    const { key, copy, record } = parcel
    const hash = recordHash(copy)
    if (recordHash(record) !== hash) return this.known.took(target, parcel)
    this.known.ended(target, key)
    const says = (row: LocalRow | undefined): boolean => row !== undefined && recordHash(row.record) !== hash
    this.#parts.replica.change(now, key, this.#deleteHint(target, key, says), effects)
  }

  /** Deletes a hint, and where this peer is no owner the copy with its last hint; nothing while `stays`. A deletion that fails is tried again. */
  #deleteHint(target: PeerId, key: Uint8Array, stays: (row: LocalRow | undefined) => boolean): RowOperation {
    const hint = this.#book.find(target, key)
    if (hint !== undefined) hint.closing = true
    let released: Hint | undefined
    return {
      from: undefined,
      apply: (_now, row) => {
        if (stays(row)) return { row, operations: [], then: [] }
        released = this.#book.markDeleting(target, key)
        const kept = this.#parts.isMoving(key) || isInCharge(this.#parts.routing, key) || this.#book.holds(key)
        return {
          row: kept ? row : undefined,
          operations: [{ type: 'delete', key: hintKey(target, key) }],
          then: [hintDelivered(target, key)]
        }
      },
      settled: (at, out) => {
        this.#book.forget(target, released)
        if (released !== undefined || hint === undefined) return
        // The copy says more than what was delivered: that is delivered too.
        hint.closing = false
        this.pump(at, out)
      },
      fail: at => {
        if (hint !== undefined) hint.closing = false
        this.#keptStill(at, target, released)
      }
    }
  }

  /**
   * True when the target is owed the key no longer, and somebody else is. A peer that doubts its copies makes no hint over: it may be the owner by now, and
   * would discard what nothing stands for.
   */
  #isStray(peer: PeerId, hint: Hint): boolean {
    const { routing } = this.#parts
    const owners = ownersOwed(routing, partitionOfKey(routing.ring(), hint.key))
    return owners.length > 0 && !owners.includes(peer) && !routing.isClosed()
  }

  /** The target is owed the key no longer: those who are get the copy instead. */
  #readdress(now: Instant, target: PeerId, hint: Hint, effects: Effect[]): void {
    hint.closing = true
    this.#readdressed += 1
    let released: Hint | undefined
    const operation: RowOperation = {
      from: undefined,
      apply: (_now, row) => {
        const owners = this.#heirs(hint.key)
        const rows = row === undefined ? [] : this.store(owners, hint.key, row.record)
        released = row !== undefined && owners.includes(target) ? undefined : this.#book.markDeleting(target, hint.key)
        const gone: readonly BatchOperation[] = released === undefined ? [] : [{ type: 'delete', key: hintKey(target, hint.key) }]
        return { row, operations: [...rows, ...gone], then: [] }
      },
      settled: (at, out) => {
        this.#readdressed -= 1
        this.#book.forget(target, released)
        this.pump(at, out)
      },
      fail: at => {
        this.#readdressed -= 1
        hint.closing = false
        this.#keptStill(at, target, released)
      }
    }
    this.#parts.replica.change(now, hint.key, operation, effects)
  }

  /** Who is owed a copy in the place of a former owner. */
  #heirs(key: Uint8Array): readonly PeerId[] {
    const { routing } = this.#parts
    return ownersOwed(routing, partitionOfKey(routing.ring(), key)).filter(owner => owner !== routing.self)
  }

  #deleteHintOfNoCopy(now: Instant, target: PeerId, key: Uint8Array, effects: Effect[]): void {
    this.#parts.replica.change(
      now,
      key,
      this.#deleteHint(target, key, row => row !== undefined),
      effects
    )
  }

  /** A deletion failed: it is tried again with the next delivery. */
  #keptStill(now: Instant, target: PeerId, hint: Hint | undefined): void {
    this.#book.keep(target, hint)
    this.#pause(now, target)
  }

  #finish(delivery: Delivery): void {
    this.#deliveries.delete(delivery.id)
    if (this.#underway.get(delivery.target) === delivery) this.#underway.delete(delivery.target)
  }

  #pause(now: Instant, peer: PeerId, ms: number = deliveryPauseMs.usual): void {
    if (!this.#book.has(peer)) return
    this.#pauses.pause(peer, now.ms + ms)
    this.#due.add(now.ms + ms, { target: peer, delivery: 0 })
  }
}

/** News that a hint for `target` is durable here. */
export function hintStored(target: PeerId, key: Uint8Array): Effect {
  return { kind: 'report', event: { type: 'hint-stored', target, key } }
}

function hintDelivered(target: PeerId, key: Uint8Array): Effect {
  return { kind: 'report', event: { type: 'hint-delivered', target, key } }
}

const NOTHING: readonly BatchOperation[] = []
