/**
 * Hinted handoff (the paper, section 4.6): delivers copies to the owners that have missed them.
 * Until then such a copy is *owed* to that owner, the hint's *target*.
 *
 * A hint is an obligation, not a second copy: "give my copy of this key to that owner". It is
 * written in one batch with the record, and dropped once the owner has the current copy on its
 * disk. If this peer is no owner, it deletes its copy together with the last hint. After a ring
 * change, a hint's target may no longer own the key. Such a *stray* hint is replaced by hints for
 * the current owners.
 *
 * A large copy is first offered without its values. The target replies with what it holds, and gets
 * the rest one part at a time. A hint's field `held` says what the target is known to hold. After
 * that reply it is the target's record. Before, it is `'some-version'` if the target probably has a
 * version of the key, and otherwise `undefined`.
 *
 * `pump` starts one delivery loop for each target (`#deliverAll`). The loop picks a batch
 * (`#nextBatch`), sends it (`#deliver`), and drops the hints of the copies that were stored
 * (`#dropHint`).
 */
import { backoffMs } from '../../core/backoff.ts'
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { handoffBytesMax, hintBatchMax, transferHintsMax } from '../../core/limits.ts'
import { missingParts, type RecordPart } from '../../core/versions/record-parts.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import {
  emptyRecord,
  mergeRecords,
  valueBytes,
  type StoredRecord
} from '../../core/versions/record.ts'
import { bytesAtHand } from '../../core/versions/record-excerpts.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import { workOf, type AdmissionControl } from '../machine/admission-control.ts'
import { Timer, type Io } from '../machine/io.ts'
import { all, spawn, type Task } from '../machine/task.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Rpc } from '../membership/rpc.ts'
import { ownersOf, ownsInEitherRing, partitionOfKey, type Routing } from '../partition/routing.ts'
import { ownersOwed } from '../partition/co-owners.ts'
import type { Replica } from '../replica/replica.ts'
import type { ValueReader } from '../replica/value-reader.ts'
import type { FirstSync } from '../serverless/first-sync.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import { HintIndex, hintsStored, type Hint } from './hint-index.ts'
import type { Reserves, Source } from '../replica/reserves.ts'

/** Time for the target to store a batch. */
const storingMs = 2000
/**
 * The pauses before the next attempt: after a target has not answered (`silent`), after this peer's
 * own storage has `failed`, and after a message could not be sent (`unsent`).
 */
const pauseMs = {
  silent: 2000,
  failed: 2000,
  unsent: 200
} as const
/**
 * The pause after a target has refused a whole batch. It starts short, because the two peers may
 * only disagree for a moment about who owns the keys. It doubles each time, because the cause may
 * also last, as a full disk does.
 */
const refusalBackoff = { firstMs: 50, longestMs: 15_000 } as const
/** A target's refusals are reported after this many in a row, which takes about six seconds. */
const refusalsBeforeReport = 8
/**
 * A write of `bytesMin` or more may still be on its way over a slow link, so its hint waits instead
 * of sending a second copy. The hint is checked every `checkMs`, for `waitMsMax` at most.
 */
const inFlight = { bytesMin: 2048, checkMs: 500, waitMsMax: 600_000 } as const

export interface HintedHandoffDependencies {
  readonly io: Io
  readonly rpc: Rpc
  readonly detector: Pick<FailureDetector, 'times'>
  readonly routing: Routing
  readonly replica: Replica
  readonly values: ValueReader
  readonly firstSync: Pick<FirstSync, 'told'>
  /** Shares the limit of hints fairly among the peers that send writes. */
  readonly reserves: Reserves
  readonly admission: AdmissionControl
  /** `missedBy` records that an owner may lack a write of this peer for which there is no hint. */
  readonly absence: { missedBy(peer: PeerId): void }
  readonly transfer: { isMoving(key: Uint8Array): boolean }
}

/** `record` is what is sent, which is either the whole `copy` or its next part. */
interface OutgoingCopy extends KeyCopy {
  readonly copy: StoredRecord
}

export class HintedHandoff extends HintIndex<HintedHandoffDependencies> {
  readonly #laterPump = new Timer(this.io, () => this.pump())
  /**
   * Hints whose copies were delivered, and whose rows are still being deleted. The next batch skips
   * them. It waits for the deletion only if this set has reached `transferHintsMax`.
   */
  readonly #dropping = new Set<Hint>()
  /**
   * Hints whose copies the target has refused before. While a target refuses whole batches, each
   * batch retries at most one of these, so that they do not crowd out the untried hints.
   */
  readonly #refused = new WeakSet<Hint>()
  readonly #delivering = new Set<PeerId>()

  /** Adds hints for a copy that is stored already. False when they could not be written. */
  keep(targets: readonly PeerId[], key: Uint8Array, held?: Hint['held']): Task<boolean> {
    return this.#keep(targets, key, held, fresh => fresh)
  }

  /** Stores hints. `choose` picks among the `fresh` targets, which have no hint for the key yet. */
  *#keep(
    targets: readonly PeerId[],
    key: Uint8Array,
    held: Hint['held'],
    choose: (fresh: readonly PeerId[], record: StoredRecord) => readonly PeerId[]
  ): Task<boolean> {
    const others = targets.filter(target => target !== this.dependencies.routing.self)
    if (others.length === 0) return true
    return yield* this.dependencies.replica.update(key, row => {
      // A hint stands for the copy as it is at delivery, so one for each target is enough.
      const fresh = others.filter(target => this.find(target, key) === undefined)
      if (row === undefined) return { row }
      const chosen = choose(fresh, row.record)
      return {
        row,
        operations: this.store(chosen, key, row.record, held),
        then: hintsStored(chosen, key)
      }
    })
  }

  /** Like {@link keep}, for the owners that a write has not reached; see {@link toHint}. */
  keepMissed(owners: readonly PeerId[], key: Uint8Array): Task<boolean> {
    return this.#keep(owners, key, undefined, (fresh, record) => this.toHint(fresh, key, record))
  }

  /**
   * Takes the owners that have missed a write, and returns those for which a hint is to be stored.
   * A server that owns the key keeps its copy with or without a hint. So past the limit of hints it
   * stores none, and anti-entropy delivers the write. Any other peer needs each hint: a peer that
   * is no owner keeps a copy only while it has a hint, and a device tells its user by the hints
   * what is unsent.
   */
  toHint(owners: readonly PeerId[], key: Uint8Array, record: StoredRecord): readonly PeerId[] {
    const { routing, absence } = this.dependencies
    const { self } = routing
    if (owners.length === 0 || !routing.isDurable(self) || routing.isClosed()) return owners
    if (!ownersOf(routing, key).includes(self)) return owners
    return owners.filter(owner => {
      const fits = this.hasCapacity(owner, this.growth(owner, key, record).more)
      if (!fits) absence.missedBy(owner)
      return fits
    })
  }

  /**
   * Deletes all hints of a key, and the copy with them. Whoever calls this has taken over the
   * delivery.
   */
  giveUp(key: Uint8Array): Task<boolean> {
    return this.dependencies.replica.update(key, () => {
      const targets = [...this.targets.keys()].filter(
        target => this.find(target, key) !== undefined
      )
      return { row: undefined, operations: targets.map(target => this.remove(target, key)) }
    })
  }

  /**
   * Returns true if this peer has space for these hints. At the limit a fallback refuses further
   * writes, and never drops a hint. A *stray* hint, whose target does not own the key, will be
   * replaced by hints for the owners. So it must fit their limits too.
   */
  takes(
    source: Source,
    targets: readonly PeerId[],
    key: Uint8Array,
    record: StoredRecord
  ): boolean {
    if (targets.length === 0) return true
    return targets.every(target => {
      const { used, more } = this.growth(target, key, record)
      const owners = this.#ownersOwed(key)
      // A stray hint must also fit the limit of the owner for which the most bytes wait already. So
      // those bytes are added to what the target has used.
      const ownersBytes = owners.includes(target)
        ? 0
        : Math.max(0, ...owners.map(owner => this.targets.get(owner)?.bytes ?? 0))
      return this.dependencies.reserves.take(source, key, {
        kind: 'hint-flood',
        name: target,
        used: used + ownersBytes,
        more,
        max: this.bytesMax
      })
    })
  }

  /**
   * Sends one batch of copies. `messagesAhead` counts the caller's earlier batches that are still
   * on their way to the target. Each extends the timeout, since this batch waits behind them.
   */
  offer(
    target: PeerId,
    entries: readonly KeyCopy[],
    messagesAhead = 0
  ): Task<MessageOf<'handed-off'> | 'silent' | 'unsent'> {
    return this.dependencies.rpc.call(
      target,
      id => ({ type: 'handoff', id, entries, source: this.dependencies.firstSync.told }),
      'handed-off',
      storingMs * (1 + messagesAhead)
    )
  }

  /**
   * Returns true if a copy is small enough to be sent with its values at once. A copy that exceeds
   * one message is first offered without them. The target may have it already, because the original
   * write has arrived late, and a slow link should not carry it twice.
   */
  isSmall(copy: StoredRecord): boolean {
    return valueBytes(copy) <= Math.min(handoffBytesMax, this.dependencies.replica.partBytesMax)
  }

  /** Starts a delivery to each target that has none. */
  pump(): void {
    this.hasNewHints = false
    for (const target of [...this.targets.keys()])
      if (!this.#delivering.has(target)) spawn(this.#deliverAll(target))
  }

  /**
   * Sends batches to one target until it is owed nothing, or is unreachable. `refusals` counts the
   * batches in a row of which it took nothing, and sets the length of the pause.
   */
  *#deliverAll(target: PeerId): Task {
    this.#delivering.add(target)
    try {
      for (let refusals = 0; ;) {
        yield* this.dependencies.admission.acquire()
        const { owed, strays } = this.#nextBatch(target, refusals > 0)
        if (owed.length + strays.length === 0) return
        const readdressed = yield* all(strays, ({ key }) => this.#readdress(target, key))
        const isRetry = owed.every(hint => this.#refused.has(hint))
        const result = yield* this.#deliver(target, owed)
        // `pump` starts the delivery again when the target is back.
        if (result === 'silent' && !this.dependencies.routing.isReachable(target)) return
        if (result === 'refused') {
          // The pause grows only while the batches consist of hints that were refused before. Say
          // that Ben refuses a thousand copies, and would accept the one behind them. If each of
          // those batches doubled the pause, that copy would wait for minutes. So a batch with an
          // untried hint resets the pause.
          if (!isRetry) refusals = 1
          yield* this.#pauseAfterRefusal(target, refusals++)
        } else if (result !== 'ok') yield* this.io.sleep(pauseMs[result])
        else if (readdressed.every(Boolean)) refusals = 0
        else yield* this.io.sleep(pauseMs.failed)
      }
    } finally {
      this.#delivering.delete(target)
    }
  }

  *#pauseAfterRefusal(target: PeerId, refusals: number): Task {
    if (refusals === refusalsBeforeReport)
      this.io.report({ type: 'hints-refused', target, count: this.count(target) })
    yield* this.io.sleep(backoffMs(refusals, refusalBackoff))
  }

  /** The next hints to deliver, and strays: hints for keys that the target is no longer owed. */
  #nextBatch(target: PeerId, isRefusing: boolean): Record<'owed' | 'strays', readonly Hint[]> {
    const { routing, replica } = this.dependencies
    const owed: Hint[] = []
    const strays: Hint[] = []
    let bytes = 0
    for (const hint of this.targets.get(target)?.hints.values() ?? []) {
      if (this.#dropping.has(hint)) continue
      // While the target refuses everything, a batch has at most one hint that was refused before.
      // That leaves the rest of the batch for hints that have not been tried.
      if (isRefusing && owed.length > 0 && this.#refused.has(hint)) continue
      if (this.#awaitsTransfer(target, hint)) {
        this.#laterPump.by(this.nowMs + inFlight.checkMs)
        continue
      }
      bytes += Math.min(hint.bytes, replica.partBytesMax)
      const isBatchFull =
        owed.length >= hintBatchMax ||
        strays.length >= hintBatchMax ||
        (owed.length + strays.length > 0 && bytes > handoffBytesMax)
      if (isBatchFull) break
      const owners = this.#ownersOwed(hint.key)
      // A *closed* peer, which is back from a long absence (`absence/rejoin.ts`), replaces no stray
      // hints. Say that Ada's peer is closed, has a hint for Ben, and has become the key's only
      // owner. Replacing that hint would leave her copy without any, since there is no other owner
      // to write one for. A closed peer may discard its old copies that have no hint, so the write
      // that Ben has missed would be lost.
      const isStray = owners.length > 0 && !owners.includes(target) && !routing.isClosed()
      if (isStray) strays.push(hint)
      else if (routing.isReachable(target)) owed.push(hint)
      else break
    }
    return { owed, strays }
  }

  /**
   * Returns true if the hinted write itself is probably still on its way. Say that a put sends a
   * large value to Ben over a slow link. His reply is overdue, so the put stores a hint, although
   * the value is still travelling. Delivering that hint at once would send the value twice. So the
   * hint waits until the link is quiet, and the copy is then offered without its values.
   */
  #mayArriveByItself(target: PeerId, { held, bytes, sinceMs }: Hint): boolean {
    const { times } = this.dependencies.detector
    return (
      held === undefined && bytes >= inFlight.bytesMin && times.wasTransferring(target, sinceMs)
    )
  }

  /**
   * True while a hint has to wait because its write may arrive by itself, and the link to the
   * target is still busy. The transfer here is that of a large message over that link, and has
   * nothing to do with the transfer of partitions.
   */
  #awaitsTransfer(target: PeerId, hint: Hint): boolean {
    return (
      this.#mayArriveByItself(target, hint) &&
      this.dependencies.detector.times.isTransferring(this.io.now, target) &&
      this.nowMs - hint.sinceMs < inFlight.waitMsMax
    )
  }

  /** Sends one batch, and drops the hints that it settles. */
  *#deliver(
    target: PeerId,
    hints: readonly Hint[]
  ): Task<'ok' | 'refused' | 'failed' | 'silent' | 'unsent'> {
    const loaded = yield* all(hints, hint => this.#load(target, hint))
    // `defer` moves a hint to the end of its target's queue, so that it does not block the others.
    for (const [index, { key }] of hints.entries())
      if (loaded[index] === 'failed') this.defer(target, key)
    const { entries, bytes } = firstBatchOf(
      loaded.filter(outgoingCopy => typeof outgoingCopy !== 'string')
    )
    if (entries.length === 0) return loaded.includes('failed') ? 'failed' : 'ok'
    this.dependencies.admission.spend(workOf(entries.length, bytes))
    const reply = yield* this.offer(target, entries)
    if (typeof reply === 'string') return reply
    const stored = new Set(reply.stored)
    const heldByTarget = new Map(reply.copies.map(({ key, record }) => [toMapKey(key), record]))
    const settled = new Map<Hint, StoredRecord>()
    for (const [index, outgoingCopy] of entries.entries()) {
      const hint = this.find(target, outgoingCopy.key)
      if (hint === undefined) continue
      // The target has either said which version it holds, or refused the entry, or stored the
      // whole copy, or stored a part. Only the whole copy settles the hint.
      if (heldByTarget.has(toMapKey(hint.key))) hint.held = heldByTarget.get(toMapKey(hint.key))
      else if (!stored.has(index)) {
        this.#refused.add(hint)
        this.defer(target, hint.key)
      } else if (recordHash(outgoingCopy.record) === recordHash(outgoingCopy.copy))
        settled.set(hint, outgoingCopy.copy)
      else hint.held = withStoredPart(hint.held, outgoingCopy.record)
    }
    if (stored.size + heldByTarget.size === 0) return 'refused'
    if (this.#dropping.size < transferHintsMax) spawn(this.#dropAll(target, settled))
    else yield* this.#dropAll(target, settled)
    return 'ok'
  }

  *#dropAll(target: PeerId, delivered: ReadonlyMap<Hint, StoredRecord>): Task {
    for (const hint of delivered.keys()) this.#dropping.add(hint)
    try {
      const results = yield* all([...delivered], ([{ key }, copy]) =>
        this.#dropHint(target, key, copy)
      )
      if (results.includes(false)) yield* this.io.sleep(pauseMs.failed)
    } finally {
      for (const hint of delivered.keys()) this.#dropping.delete(hint)
    }
    this.pump()
  }

  /** Reads what to send next for a hint. If the copy is gone, the hint is dropped. */
  *#load(target: PeerId, hint: Hint): Task<OutgoingCopy | 'absent' | 'failed'> {
    if (this.#mayArriveByItself(target, hint)) hint.held = 'some-version'
    const { key, held } = hint
    const { replica, values } = this.dependencies
    const row = yield* replica.load(key)
    if (row === 'failed') return row
    if (row === undefined)
      return (yield* this.#dropHint(target, key, undefined)) ? 'absent' : 'failed'
    const isSentWhole = held !== 'some-version' && this.isSmall(row.record)
    const { record, hasValues } = isSentWhole
      ? { record: row.record, hasValues: true }
      : nextPart(row.record, held, replica.partBytesMax)
    if (!hasValues) return { key, copy: row.record, record }
    const siblings = yield* values.read(key, record.siblings)
    return siblings === undefined
      ? 'failed'
      : { key, copy: row.record, record: { context: record.context, siblings } }
  }

  /**
   * Drops a hint, unless the copy has changed since it was `delivered`. A copy that is neither
   * owned nor owed goes with it.
   */
  #dropHint(target: PeerId, key: Uint8Array, delivered: StoredRecord | undefined): Task<boolean> {
    const { replica, routing, transfer } = this.dependencies
    return replica.update(key, row => {
      if (
        row !== undefined &&
        (delivered === undefined || recordHash(row.record) !== recordHash(delivered))
      )
        return { row }
      if (this.find(target, key) === undefined) return { row }
      const operations = [this.remove(target, key)]
      // The copy stays if a ring change is moving it, if this peer owns it, or if a hint for
      // another target still needs it (`holds`).
      const isNeeded = transfer.isMoving(key) || ownsInEitherRing(routing, key) || this.holds(key)
      return {
        row: isNeeded ? row : undefined,
        operations,
        then: [{ kind: 'report', event: { type: 'hint-delivered', target, key } }]
      }
    })
  }

  /** Replaces a stray hint by hints for the current owners. */
  #readdress(target: PeerId, key: Uint8Array): Task<boolean> {
    return this.dependencies.replica.update(key, row => {
      const newTargets = this.#ownersOwed(key).filter(
        owner => owner !== this.dependencies.routing.self
      )
      return {
        row,
        operations: [
          this.remove(target, key),
          ...(row === undefined ? [] : this.store(newTargets, key, row.record))
        ]
      }
    })
  }

  #ownersOwed(key: Uint8Array): readonly PeerId[] {
    const { routing } = this.dependencies
    return ownersOwed(routing, partitionOfKey(routing.ring(), key))
  }
}

/**
 * The first part that the target lacks. While it is unknown what it holds, that is the copy without
 * its values.
 */
function nextPart(copy: StoredRecord, held: Hint['held'], partBytesMax: number): RecordPart {
  const [next] = typeof held === 'object' ? missingParts(copy, held, partBytesMax, 0) : []
  return next ?? { record: sizesOnly(copy), hasValues: false }
}

/** What the target holds once it has stored one more part of a copy. */
function withStoredPart(held: Hint['held'], part: StoredRecord): StoredRecord {
  return mergeRecords(typeof held === 'object' ? held : emptyRecord, sizesOnly(part))
}

/**
 * As many copies as fit into a message, and at least one. Copies may have grown since they were
 * chosen.
 */
function firstBatchOf(outgoing: readonly OutgoingCopy[]): {
  readonly entries: readonly OutgoingCopy[]
  readonly bytes: number
} {
  const entries: OutgoingCopy[] = []
  let bytes = 0
  for (const outgoingCopy of outgoing) {
    const more = outgoingCopy.key.length + bytesAtHand(outgoingCopy.record)
    if (entries.length > 0 && bytes + more > handoffBytesMax) break
    bytes += more
    entries.push(outgoingCopy)
  }
  return { entries, bytes }
}
