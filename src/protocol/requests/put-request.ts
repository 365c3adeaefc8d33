/**
 * A caller's put at the peer where it was made: a durable owner coordinates it itself, any other peer forwards it to the first durable peer of the preference
 * list that can be reached.
 *
 * A coordinator that stays silent may or may not have written; the next one gets the same request id, so that the write cannot
 * count, or be seen, twice.
 */
import { DeadlineQueue } from '../../core/deadline-queue.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import { isAtHand, isWhole } from '../../core/versions/record-values.ts'
import type { Effect } from '../machine/effect.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Instant } from '../machine/instant.ts'
import type { MessageOf, PutCall, PutStatus } from '../wire/messages.ts'
import { nothingWritten, type CoordinatedResult, type PutCoordinator } from './put-coordinator.ts'
import { nextCoordinator, ownersOf, partitionOfKey, waits, type Routing } from '../partition/routing.ts'
import type { Tokens } from '../machine/tokens.ts'

interface Forward {
  readonly peer: PeerId
  readonly sentAtMs: number
  /** Half of the caller's time: after it another one is to coordinate, also where this one is there. */
  readonly untilMs: number
}

interface PendingPut {
  readonly call: number
  readonly put: PutCall
  readonly deadlineMs: number
  readonly waitUntilMs: number
  readonly tried: Set<PeerId>
  /** Forwards without an answer, by message id. */
  readonly forwards: Map<number, Forward>
  /** The last refusal, told when nobody is left to ask. */
  refusal: PutStatus
  /** True once a coordinator vanished without an answer, or had told others before its disk failed: the write may have happened. */
  lost: boolean
  coordinating: boolean
}

export interface PutRequestParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly coordinator: PutCoordinator
  readonly detector: FailureDetector
}

export class PutRequests {
  readonly #parts: PutRequestParts
  readonly #pending = new Map<number, PendingPut>()
  readonly #forwards = new Map<number, PendingPut>()
  readonly #due = new DeadlineQueue<{ readonly call: number; readonly forward: number }>()

  constructor(parts: PutRequestParts) {
    this.#parts = parts
  }

  /** Callers that wait, for this peer or for another. */
  get active(): number {
    return this.#pending.size + this.#forwards.size
  }

  /** A record with the values that this peer's own callers are writing: what they sent to a coordinator does not come back. */
  withOwnValues(record: StoredRecord): StoredRecord {
    if (isWhole(record)) return record
    const values = new Map([...this.#pending.values()].map(({ put }) => [put.request, put.value]))
    const siblings = record.siblings.map(sibling =>
      isAtHand(sibling) ? sibling : { ...sibling, value: values.get(sibling.request) ?? sibling.value }
    )
    return { context: record.context, siblings }
  }

  start(now: Instant, call: number, put: PutCall, effects: Effect[]): void {
    const deadlineMs = now.ms + put.timeoutMs
    const pending: PendingPut = {
      call,
      put,
      deadlineMs,
      waitUntilMs: Math.min(deadlineMs, now.ms + waits.patienceMs),
      tried: new Set(),
      forwards: new Map(),
      refusal: 'quorum',
      lost: false,
      coordinating: false
    }
    this.#pending.set(call, pending)
    this.#next(now, pending, effects)
  }

  /** The caller does not wait any longer. */
  abandon(call: number): void {
    const pending = this.#pending.get(call)
    if (pending !== undefined) this.#forget(pending)
  }

  putResult(now: Instant, from: PeerId, message: MessageOf<'put-result'>, effects: Effect[]): void {
    const pending = this.#forwards.get(message.id)
    if (pending === undefined || pending.forwards.get(message.id)?.peer !== from) return
    this.#forwards.delete(message.id)
    pending.forwards.delete(message.id)
    this.#answered(now, pending, from, message, effects)
  }

  /** A forward did not even leave: nothing can have happened there. */
  unsent(now: Instant, message: MessageOf<'forward-put'>, effects: Effect[]): void {
    const pending = this.#forwards.get(message.id)
    if (pending === undefined) return
    this.#forwards.delete(message.id)
    pending.forwards.delete(message.id)
    if (!pending.coordinating) this.#next(now, pending, effects)
  }

  reachable(now: Instant, effects: Effect[]): void {
    for (const pending of this.#pending.values()) {
      if (pending.forwards.size === 0 && !pending.coordinating) this.#next(now, pending, effects)
    }
  }

  unreachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    for (const pending of this.#pending.values()) {
      for (const [id, forward] of pending.forwards) if (forward.peer === peer) this.#silent(now, pending, { id, peer }, effects)
    }
  }

  deadline(): number {
    return this.#due.next()
  }

  wake(now: Instant, effects: Effect[]): void {
    for (let due = this.#due.takeDue(now.ms); due !== undefined; due = this.#due.takeDue(now.ms)) {
      const pending = this.#pending.get(due.call)
      if (pending === undefined) continue
      if (due.forward !== 0) this.#missed(now, pending, due.forward, effects)
      else if (!pending.coordinating) this.#fail(pending, effects)
    }
  }

  /** Hands the put to the next candidate, or ends it when there is none and waiting is over. */
  #next(now: Instant, pending: PendingPut, effects: Effect[]): void {
    const { routing } = this.#parts
    const { put } = pending
    const ring = routing.ring()
    const partition = partitionOfKey(ring, put.key)
    const chosen = this.#coordinatorOf(now, partition, !put.sloppy, pending.tried)
    if (chosen === undefined) return this.#exhausted(now, pending, effects)
    pending.tried.add(chosen)
    if (chosen === routing.self) this.#coordinate(now, pending, effects)
    else this.#forward(now, pending, chosen, effects)
  }

  /** A peer that is back from a long absence coordinates only where nobody else does, and one whose disk hangs where no durable peer does. */
  #coordinatorOf(now: Instant, partition: number, isStrict: boolean, tried: ReadonlySet<PeerId>): PeerId | undefined {
    const { routing, coordinator } = this.#parts
    const isUnfit = routing.isClosed() || coordinator.isStalled(now)
    const other = isUnfit ? nextCoordinator(routing, partition, isStrict, new Set([...tried, routing.self])) : undefined
    if (other !== undefined && (routing.isClosed() || routing.isDurable(other))) return other
    return nextCoordinator(routing, partition, isStrict, tried)
  }

  #exhausted(now: Instant, pending: PendingPut, effects: Effect[]): void {
    if (pending.forwards.size > 0) return
    if (now.ms >= pending.waitUntilMs || pending.refusal !== 'quorum') return this.#fail(pending, effects)
    pending.tried.clear()
    this.#due.add(pending.waitUntilMs, { call: pending.call, forward: -1 })
  }

  #coordinate(now: Instant, pending: PendingPut, effects: Effect[]): void {
    const { self } = this.#parts.routing
    pending.coordinating = true
    this.#parts.coordinator.start(
      now,
      {
        ...pending.put,
        from: self,
        timeoutMs: Math.max(pending.deadlineMs - now.ms, 1),
        done: (at, result, out) => {
          pending.coordinating = false
          if (this.#pending.get(pending.call) === pending) this.#answered(at, pending, self, result, out)
        }
      },
      effects
    )
  }

  #forward(now: Instant, pending: PendingPut, to: PeerId, effects: Effect[]): void {
    const { key, seen, value, request, w, sloppy, isUpdate } = pending.put
    const id = this.#parts.tokens.next()
    const timeoutMs = Math.max(Math.floor(pending.deadlineMs - now.ms - waits.replyMarginMs), 1)
    const forward = { peer: to, sentAtMs: now.ms, untilMs: (now.ms + pending.deadlineMs) / 2 }
    pending.forwards.set(id, forward)
    this.#forwards.set(id, pending)
    this.#due.add(pending.deadlineMs, { call: pending.call, forward: 0 })
    this.#due.add(Math.min(now.ms + waits.forwardPatienceMs, forward.untilMs), { call: pending.call, forward: id })
    effects.push({
      kind: 'send',
      to,
      lane: 'request',
      message: { type: 'forward-put', id, key, seen, value, request, w, sloppy, timeoutMs, isUpdate }
    })
  }

  #answered(now: Instant, pending: PendingPut, from: PeerId, result: CoordinatedResult, effects: Effect[]): void {
    const { status } = result
    const elsewhere = status !== 'ok' && status !== 'quorum' && status !== 'too-many-siblings'
    if (elsewhere) {
      const isOverloadedAgain = status === 'overloaded' && pending.refusal === 'overloaded'
      pending.refusal = status
      // It had told others when its own disk failed.
      if (result.dot !== undefined) pending.lost = true
      // A coordinator that was given up may refuse while this peer carries the write out itself.
      if (pending.coordinating) return
      // To ask every peer of a busy cluster would keep it busy.
      if (isOverloadedAgain) this.#exhausted(now, pending, effects)
      else this.#next(now, pending, effects)
      return
    }
    const mayHaveHappened = status !== 'too-many-siblings' || this.#uncertain(pending)
    this.#forget(pending)
    this.#settle(pending, { ...result, coordinator: from }, mayHaveHappened, effects)
  }

  /**
   * A coordinator has not answered yet: perhaps it is gone, which the failure detector finds out, or waits for a slow owner. The next one is asked while its
   * answer is still welcome.
   */
  #missed(now: Instant, pending: PendingPut, forward: number, effects: Effect[]): void {
    const missed = pending.forwards.get(forward)
    const { detector } = this.#parts
    if (missed !== undefined) {
      const dueMs = detector.times.dueMs(missed.peer, missed.sentAtMs, waits.forwardPatienceMs)
      if (dueMs <= now.ms) detector.missed(now, missed.peer, missed.sentAtMs, effects)
      const againMs = dueMs <= now.ms ? missed.untilMs : Math.min(dueMs, missed.untilMs)
      if (againMs > now.ms) return this.#due.add(againMs, { call: pending.call, forward })
    }
    const stillThere = this.#pending.get(pending.call) === pending
    if (stillThere && (missed !== undefined || forward === -1) && !pending.coordinating) this.#next(now, pending, effects)
  }

  /** A coordinator became unreachable before it answered. While it is connected it may still do so. */
  #silent(now: Instant, pending: PendingPut, { id, peer }: { readonly id: number; readonly peer: PeerId }, effects: Effect[]): void {
    if (!this.#parts.detector.isConnected(peer)) {
      pending.lost = true
      pending.forwards.delete(id)
      this.#forwards.delete(id)
    }
    if (!pending.coordinating) this.#next(now, pending, effects)
  }

  #fail(pending: PendingPut, effects: Effect[]): void {
    const mayHaveHappened = this.#uncertain(pending)
    this.#forget(pending)
    this.#settle(pending, { ...nothingWritten, status: pending.refusal, coordinator: undefined }, mayHaveHappened, effects)
  }

  #settle(
    pending: PendingPut,
    result: CoordinatedResult & { readonly coordinator: PeerId | undefined },
    mayHaveHappened: boolean,
    effects: Effect[]
  ): void {
    const { request, w } = pending.put
    const { status, dot, stamp, wallTime, coordinator, acknowledged, hinted, siblings } = result
    // The coordinator counted by its own ring, which may differ from this peer's by now.
    const n = result.n > 0 ? result.n : ownersOf(this.#parts.routing, pending.put.key).length
    effects.push({
      kind: 'settle',
      call: pending.call,
      outcome: {
        kind: 'put',
        status,
        mayHaveHappened,
        dot,
        stamp,
        wallTime,
        coordinator,
        acknowledged,
        hinted,
        durable: acknowledged.some(peer => this.#parts.routing.isDurable(peer)),
        siblings,
        request,
        w: Math.min(w, Math.max(n, 1)),
        n
      }
    })
  }

  #uncertain(pending: PendingPut): boolean {
    return pending.lost || pending.forwards.size > 0
  }

  #forget(pending: PendingPut): void {
    this.#pending.delete(pending.call)
    for (const id of pending.forwards.keys()) this.#forwards.delete(id)
  }
}
