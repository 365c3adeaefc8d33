/**
 * Routes a put from its caller's peer to a coordinator, with failover. A durable owner coordinates
 * it itself. Any other peer forwards it to the first reachable durable peer of the preference list,
 * but a tab's stream of puts goes to one durable owner (`affinity.ts`).
 *
 * A silent coordinator may or may not have written. The next one gets the same request id, so the
 * write counts and is shown once.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { none } from '../../core/containers/short-list.ts'
import type { Affinity } from './affinity.ts'
import type { PutOutcome } from '../machine/effect.ts'
import { Machine, Timer } from '../machine/io.ts'
import {
  isFullReplica,
  nextCoordinator,
  ownersOf,
  partitionOfKey,
  waits
} from '../partition/routing.ts'
import { type PutCall, nothingWritten } from '../wire/messages.ts'
import { orderedPutsSince, type WireVersions } from '../wire/versions.ts'
import type { CheckedPuts } from './checked-puts.ts'
import type { PutAnswer, PutCoordinator } from './put-coordinator.ts'
import type { RequestDependencies } from './quorum-request.ts'

export interface PutRequestDependencies extends RequestDependencies {
  readonly member:
    | {
        readonly coordinator: PutCoordinator
        readonly checked: CheckedPuts
        readonly settling: { readonly isUnderWay: boolean }
      }
    | undefined
  readonly wireVersions: WireVersions
  readonly neighbourhood: { isBehindGateway(peer: PeerId): boolean }
  /** The open puts of this peer's callers, by the number of the call. */
  readonly puts: InFlightMap<number, PutRequest>
  /** Only at a peer that is not durable. */
  readonly affinity: Affinity | undefined
}

interface Forward {
  readonly id: number
  readonly to: PeerId
  readonly timer: Timer
}

export class PutRequest extends Machine<PutRequestDependencies> {
  readonly put: PutCall
  readonly #call: number
  readonly #startedMs = this.nowMs
  readonly #deadlineMs: number
  readonly #tried = new Set<PeerId>()
  /** Forwards without an answer. */
  #forwards: Forward[] = []
  readonly #timer = new Timer(this.io, () => this.#wake())
  /** The latest refusal. The caller gets it when nobody is left to ask. */
  #refusal: Pick<PutAnswer, 'status' | 'reason'> = { status: 'quorum', reason: undefined }
  /** A coordinator vanished without an answer, or replicated before its own disk failed. */
  #mayHaveWritten = false
  /**
   * A refusal that would end the put. A second owner is asked first, so that one malicious owner
   * cannot block it.
   */
  #unconfirmedRefusal: { readonly from: PeerId; readonly answer: PutAnswer } | undefined
  #state: 'waiting' | 'coordinating' | 'ended' = 'waiting'

  constructor(dependencies: PutRequestDependencies, call: number, put: PutCall) {
    super(dependencies)
    this.#call = call
    this.put = put
    this.#deadlineMs = this.nowMs + put.timeoutMs
  }

  /** The outcome comes as a `settle` effect with the number of the call. */
  start(): void {
    this.dependencies.puts.set(this.#call, this)
    this.#next()
  }

  reachable(): void {
    if (this.#forwards.length === 0) this.#next()
  }

  /** A suspect that is still connected may still answer. */
  unreachable(peer: PeerId): void {
    for (const forward of this.#forwards.filter(({ to }) => to === peer)) {
      if (!this.dependencies.detector.isConnected(peer)) {
        this.#mayHaveWritten = true
        this.#close(forward)
      }
      this.#next()
    }
  }

  /** Stops waiting. A write that has begun goes on. */
  end(): void {
    this.#state = 'ended'
    this.#timer.stop()
    this.dependencies.puts.delete(this.#call)
    for (const forward of this.#forwards) this.#close(forward)
  }

  #wake(): void {
    if (this.nowMs < this.#deadlineMs) this.#next()
    else if (this.#state === 'waiting') this.#fail()
  }

  /** Hands the put to the next coordinator. */
  #next(): void {
    if (this.#state !== 'waiting') return
    const { routing, member } = this.dependencies
    const { order } = this.put
    if (order !== undefined && order.after.length > 0) return this.#forwardInOrder(order.via)
    // A full replica reads only its own copies, so its writes must be there first.
    const chosen = isFullReplica(routing) ? this.#selfIfUntried : this.#chooseCoordinator()
    if (chosen === undefined) return this.#exhausted()
    this.#tried.add(chosen)
    if (chosen !== routing.self) return this.#forward(chosen)
    if (member === undefined) return this.#next()
    this.#state = 'coordinating'
    const answered = (answer: PutAnswer): void => {
      if (this.#state === 'ended') return
      this.#state = 'waiting'
      this.#answered(chosen, answer)
    }
    member.checked.start(
      chosen,
      undefined,
      { ...this.put, timeoutMs: Math.max(Math.round(this.#deadlineMs - this.nowMs), 1) },
      answered
    )
  }

  /** No other coordinator knows the puts that this one must follow, so it has one chance. */
  #forwardInOrder(via: PeerId): void {
    if (this.#forwards.length > 0 && this.dependencies.routing.isReachable(via)) return
    // For a peer that is older or not connected, the order would be left out of the message.
    if (this.#tried.has(via) || this.dependencies.wireVersions.with(via) < orderedPutsSince)
      return this.#fail()
    this.#tried.add(via)
    this.#forward(via)
  }

  /**
   * A peer whose copies may be stale after a long absence prefers any other coordinator. A peer
   * whose disk hangs prefers any other that is as durable.
   */
  #chooseCoordinator(): PeerId | undefined {
    const { routing, member, affinity, puts } = this.dependencies
    const partition = partitionOfKey(routing.ring(), this.put.key)
    if (this.put.notHere === 'ever' || (this.put.notHere !== undefined && this.#isUncertain))
      this.#tried.add(routing.self)
    const isUnfit = routing.isClosed() || member?.coordinator.isStalled === true
    const other = isUnfit
      ? nextCoordinator(
          routing,
          partition,
          !this.put.sloppy,
          new Set([...this.#tried, routing.self])
        )
      : undefined
    if (
      other !== undefined &&
      (routing.isClosed() || routing.isDurable(other) || !routing.isDurable(routing.self))
    )
      return other
    // A settling device is in no preference list, and must still take writes while it is offline.
    const isLastResort =
      member?.settling.isUnderWay === true && this.put.sloppy && !this.#tried.has(routing.self)
    const preferred =
      this.put.order?.via ??
      affinity?.preferred(this.nowMs, this.put.key, puts.size > 1) ??
      this.#gatewayAmong(routing.ring().owners(partition))
    return (
      nextCoordinator(routing, partition, !this.put.sloppy, this.#tried, preferred) ??
      (isLastResort ? routing.self : undefined)
    )
  }

  /** A client saves a hop if its gateway is an owner. */
  #gatewayAmong(owners: readonly PeerId[]): PeerId | undefined {
    const { gate, neighbourhood } = this.dependencies
    return gate.isClient ? owners.find(owner => !neighbourhood.isBehindGateway(owner)) : undefined
  }

  #exhausted(): void {
    if (this.#forwards.length > 0) return this.#timer.at(this.#deadlineMs)
    const waitUntilMs = Math.min(this.#deadlineMs, this.#startedMs + waits.replyMs)
    if (
      this.nowMs >= waitUntilMs ||
      this.#refusal.status !== 'quorum' ||
      this.#unconfirmedRefusal !== undefined
    )
      return this.#fail()
    this.#tried.clear()
    this.#timer.at(waitUntilMs)
  }

  /**
   * A silent coordinator is checked by the failure detector. Even if it is alive, the next one is
   * asked after half of the time.
   */
  #forward(to: PeerId): void {
    const { rpc, detector, affinity } = this.dependencies
    const sentAtMs = this.nowMs
    const halfTimeMs = (this.nowMs + this.#deadlineMs) / 2
    const ended = (answer?: PutAnswer): void => {
      this.#close(forward)
      if (answer?.status === 'ok') affinity?.acknowledged(this.nowMs, this.put.key, to, sentAtMs)
      if (answer === undefined) this.#next()
      else this.#answered(to, answer)
    }
    const id = rpc.expect({
      replyType: 'put-result',
      replied: (from, answer) => from === to && ended(answer),
      unsent: () => ended()
    })
    const timer = new Timer(this.io, () => {
      const dueMs = detector.times.dueMs(to, sentAtMs, waits.replyMs)
      if (this.nowMs < halfTimeMs)
        timer.at(dueMs <= this.nowMs ? halfTimeMs : Math.min(dueMs, halfTimeMs))
      if (dueMs <= this.nowMs) detector.missed(to, sentAtMs)
      if (this.nowMs >= halfTimeMs) this.#next()
    })
    const forward = { id, to, timer }
    this.#forwards.push(forward)
    affinity?.forwarded(sentAtMs, this.put.key, to)
    this.#timer.at(this.#deadlineMs)
    timer.at(Math.min(sentAtMs + waits.replyMs, halfTimeMs))
    const timeoutMs = Math.max(Math.floor(this.#deadlineMs - sentAtMs - waits.replyMarginMs), 1)
    const { turn, after = none } = this.put.order ?? {}
    this.io.send(to, {
      author: undefined,
      ...this.put,
      type: 'forward-put',
      id,
      timeoutMs,
      turn,
      after
    })
  }

  #close(forward: Forward): void {
    this.#forwards = this.#forwards.filter(other => other !== forward)
    this.dependencies.rpc.forget(forward.id)
    forward.timer.stop()
  }

  #answered(from: PeerId, answer: PutAnswer): void {
    const { status, reason } = answer
    if (status === 'ok') return this.#settle(from, answer, true)
    this.#mayHaveWritten ||= status === 'quorum' || answer.dot !== undefined
    // Another owner may not have the list's latest items yet, and would take one too many.
    // A coordinator that rejects a write has asked the other owners itself.
    if (status === 'list-full' || status === 'rejected') this.#unconfirmedRefusal = { from, answer }
    if (this.#unconfirmedRefusal !== undefined) return this.#fail()
    if (status === 'quorum' || status === 'too-many-siblings')
      return this.#confirmRefusal(from, answer)
    const isOverloadedAgain = status === 'overloaded' && this.#refusal.status === 'overloaded'
    this.#refusal = { status, reason }
    // Asking every peer of an overloaded cluster would keep it overloaded.
    if (isOverloadedAgain && this.#state === 'waiting') this.#exhausted()
    else this.#next()
  }

  #confirmRefusal(from: PeerId, answer: PutAnswer): void {
    const { routing } = this.dependencies
    this.#unconfirmedRefusal = { from, answer }
    if (from === routing.self) return this.#fail()
    if (this.#forwards.length > 0) return
    const next = this.#state === 'waiting' ? this.#chooseCoordinator() : undefined
    if (next !== undefined && ownersOf(routing, this.put.key).includes(next)) this.#next()
    else this.#fail()
  }

  get #selfIfUntried(): PeerId | undefined {
    const { self } = this.dependencies.routing
    return this.#tried.has(self) ? undefined : self
  }

  get #isUncertain(): boolean {
    return this.#mayHaveWritten || this.#forwards.length > 0
  }

  #fail(): void {
    this.#settle(
      this.#unconfirmedRefusal?.from,
      this.#unconfirmedRefusal?.answer ?? { ...nothingWritten, ...this.#refusal },
      this.#isUncertain
    )
  }

  #settle(coordinator: PeerId | undefined, answer: PutAnswer, mayHaveHappened: boolean): void {
    const { routing } = this.dependencies
    const { request, key } = this.put
    const { status, dot, stamp, wallTime, acknowledged, hinted, siblings, reason } = answer
    this.end()
    // The coordinator counted by its own ring, which may differ from this peer's.
    const n = answer.n > 0 ? answer.n : ownersOf(routing, key).length
    const w = Math.min(this.put.w, Math.max(n, 1))
    const durable = acknowledged.some(peer => routing.isDurable(peer))
    const outcome: PutOutcome = {
      kind: 'put',
      status,
      reason,
      mayHaveHappened,
      dot,
      stamp,
      wallTime,
      coordinator,
      acknowledged,
      hinted,
      durable,
      siblings,
      request,
      w,
      n
    }
    this.io.emit({ kind: 'settle', call: this.#call, outcome })
  }
}
