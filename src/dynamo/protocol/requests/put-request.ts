/**
 * The caller's side of one put. It finds a *coordinator*, the peer that versions and replicates the
 * write, and reports the outcome. The coordinator may be this peer.
 *
 * 1. The put is queued while it could overtake the caller's earlier put of the same key.
 * 2. It goes to the best coordinator that was not tried yet (`coordinator-choice.ts`).
 * 3. If the answer is late, a second owner gets the put too, as a *hedge* (`hedging.ts`).
 * 4. After a refusal or a long silence, the put fails over: step 2 is repeated.
 * 5. The first acknowledgement ends the put. So does a final refusal, or the deadline.
 *
 * A silent coordinator may or may not have written. The next one gets the same request id, so the
 * write counts and is shown once.
 *
 * A put carries a *patience*, in milliseconds. A coordinator whose disk is slower than that
 * *declines* the put, so that another owner can take it at once. `health` measures the
 * coordinators, and says which are *avoided* for having been slow lately. A *pipelined* put was
 * sent without waiting for earlier puts of its device, and names those that it must follow
 * (`put-sequencer.ts`).
 *
 * `hedges` and `failovers` are token budgets: each put earns a little, and each extra attempt takes
 * a token. So retries cannot multiply an overload.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { timeoutMsMax } from '../../core/limits.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { none } from '../../core/containers/short-list.ts'
import type { PutOutcome } from '../machine/effect.ts'
import { Machine, Timer } from '../machine/io.ts'
import {
  isFullReplica,
  fitCoordinators,
  ownersOf,
  reliedOnAmong,
  waits
} from '../partition/routing.ts'
import { type PutCall, nothingWritten } from '../wire/messages.ts'
import type { WireVersions } from '../wire/versions.ts'
import type { CheckedPuts } from './checked-puts.ts'
import type { OpenPuts } from './open-puts.ts'
import type { PutAnswer } from './put-coordinator.ts'
import { chooseCoordinator, type ChoiceDependencies } from './coordinator-choice.ts'
import { firstPatienceMs } from './coordinator-health.ts'
import type { FailoverBudget } from './failover-budget.ts'
import { announceStray } from './stray-puts.ts'
import type { ServerClocks } from '../membership/server-clocks.ts'
import { hedgedBytesMax, HedgeTimer, type HedgeBudget } from './hedging.ts'
import type { WriteOrder } from './write-order.ts'

/**
 * The least patience for a put whose time is not measured (`#isTimed`). Large values and backlogs
 * keep a healthy disk busy too, and cost more to send again.
 */
const untimedPatienceMsMin = 250
/** A caller knows the clock of a coordinator only roughly, so a put expires this much later there. */
const clockErrorMs = 1000
/**
 * An overloaded server tells its own caller no sooner than this. If it answered within the call, a
 * loop of retries would hold the event loop, and the disk's backlog would never shrink.
 */
const ownRefusalMs = 50
/** The patience that forbids a coordinator to decline. */
const mayNotDecline = 0

export interface PutRequestDependencies extends ChoiceDependencies {
  readonly self: PeerId
  /** The parts that only a peer with a replica has. `checked` coordinates a put on this peer. */
  readonly member:
    | {
        readonly coordinator: OpenPuts
        readonly checked: CheckedPuts
        readonly settling: { readonly isUnderWay: boolean }
      }
    | undefined
  readonly wireVersions: WireVersions
  /** The open puts of this peer's callers, by the number of the call. */
  readonly puts: InFlightMap<number, PutRequest>
  readonly hedges: HedgeBudget
  readonly failovers: FailoverBudget
  readonly clocks: Pick<ServerClocks, 'wallMsAt' | 'refute'>
  readonly writeOrder: WriteOrder<PutRequest>
  /**
   * True while new puts must wait. A client holds them while it tests whether to move to another
   * gateway, because the move would cut off the open ones.
   */
  readonly arePutsHeld: boolean
  readonly putTook: ((ms: number) => void) | undefined
}

/** One attempt at a coordinator on another peer. `id` is the id of its message. */
interface Attempt {
  readonly id: number
  readonly to: PeerId
  readonly timer: Timer
  readonly patienceMs: number
}

export class PutRequest extends Machine<PutRequestDependencies> {
  readonly put: PutCall
  readonly #call: number
  readonly #mapKey: string
  /** The key's owners when the put began. A coordinator counts as slow in comparison with these. */
  readonly #owners: readonly PeerId[]
  readonly #startedMs = this.nowMs
  /**
   * When the search for a coordinator began. If no coordinator is reachable, the put waits for one
   * until a second after this time.
   */
  #searchingSinceMs = this.nowMs
  readonly #deadlineMs: number
  readonly #tried = new Set<PeerId>()
  /** The coordinators whose connection ended before they answered. */
  #disconnected: readonly PeerId[] = none
  /**
   * The coordinators that have answered `expired`: by their clock, the put arrived after its
   * deadline. This peer may have misjudged that clock, so each gets the put once more.
   */
  #answeredExpired: readonly PeerId[] = none
  /** The attempts at other peers that have no answer yet. */
  #attempts: Attempt[] = []
  readonly #timer = new Timer(this.io, () => this.#onTimer())
  /** The latest refusal. The caller gets it when nobody is left to ask. */
  #latestRefusal: Pick<PutAnswer, 'status' | 'reason'> = { status: 'quorum', reason: undefined }
  /** True if a coordinator vanished without an answer, or replicated before its own disk failed. */
  #mayHaveWritten = false
  /**
   * The refusal that the caller gets if the put fails. `list-full` and `rejected` are stored here,
   * and fail the put at once (`#onAnswer`). `quorum` and `too-many-siblings` are stored here while
   * a second owner is asked, so that one malicious owner cannot block the put. If that second owner
   * acknowledges the put, it succeeds after all.
   */
  #decisiveRefusal: { readonly from: PeerId; readonly answer: PutAnswer } | undefined
  /**
   * - `queued`: nobody has been asked yet. `resume` moves the put on to `waiting`.
   * - `waiting`: the put waits for a remote coordinator, or for one to become reachable.
   * - `coordinating`: this peer is the coordinator. Its answer moves the put back to `waiting`.
   * - `ended`: the caller has the outcome, or has stopped waiting.
   */
  #state: 'queued' | 'waiting' | 'coordinating' | 'ended' = 'queued'
  #hedgeTimer: HedgeTimer | undefined
  /** How often a coordinator has declined the put because it was slow. */
  #declines = 0
  #lastForwardedTo: PeerId | undefined
  /** The caller's open puts of the same key, just before and just after this one. */
  #earlierPut: PutRequest | undefined
  #laterPut: PutRequest | undefined

  constructor(dependencies: PutRequestDependencies, call: number, put: PutCall) {
    super(dependencies)
    this.#call = call
    this.put = put
    this.#mapKey = toMapKey(put.key)
    this.#owners = reliedOnAmong(dependencies.routing, ownersOf(dependencies.routing, put.key))
    this.#deadlineMs = this.nowMs + put.timeoutMs
  }

  /** Starts the put. The outcome comes as a `settle` effect with the number of the call. */
  start(): void {
    const { puts, hedges, failovers, writeOrder } = this.dependencies
    puts.set(this.#call, this)
    hedges.earn(this.nowMs)
    failovers.earn()
    this.#earlierPut = writeOrder.began(this.#mapKey, this)
    if (this.#earlierPut !== undefined) this.#earlierPut.#laterPut = this
    this.resume()
  }

  /** True while a coordinator may have the put. */
  get isUnderWay(): boolean {
    return this.#state === 'waiting' || this.#state === 'coordinating'
  }

  /** Sends a queued put, unless it must still wait. It waits for half of its timeout at most. */
  resume(): void {
    if (this.#state !== 'queued') return
    const halfTimeMs = (this.#startedMs + this.#deadlineMs) / 2
    const mustWait =
      this.nowMs < halfTimeMs && (this.dependencies.arePutsHeld || this.#wouldOvertake)
    if (mustWait) return this.#timer.at(halfTimeMs)
    this.#timer.stop()
    this.#state = 'waiting'
    this.#tryNextCoordinator()
    this.#wakeNextPut()
  }

  /**
   * True if this put would go to another coordinator than the earlier put of its key, and so could
   * get an earlier time. Say Ada puts "a" and then "b". While "a" is stuck at a slow coordinator,
   * "b" would go to a quick one, and "a" would end up as the newer write. The same can happen if
   * "a" went to a stand-in for a coordinator that has recovered since.
   */
  get #wouldOvertake(): boolean {
    const earlier = this.#earlierPut
    if (earlier === undefined) return false
    if (earlier.#state === 'queued') return true
    const { health, self } = this.dependencies
    const earlierCoordinator = earlier.#attempts.at(-1)?.to ?? self
    if (health.isAvoided(earlierCoordinator, this.#owners))
      return this.#alternatives().some(owner => !health.isAvoided(owner, this.#owners))
    // The earlier put's coordinator is not avoided, but this put might still choose another one.
    // That choice is open only while this put is queued and has no `order`, the field by which a
    // pipeline names the put's coordinator.
    const mayChoose = this.#state === 'queued' && this.put.order === undefined
    if (!mayChoose || earlierCoordinator === self) return false
    const chosen = this.#chooseCoordinator()
    return chosen !== undefined && chosen !== earlierCoordinator
  }

  /**
   * Wakes the next put of the key. That happens in a step of its own, or a long queue would be sent
   * within one call.
   */
  #wakeNextPut(): void {
    const later = this.#laterPut
    if (later !== undefined && later.#state === 'queued') later.#timer.at(this.nowMs)
  }

  reachable(): void {
    if (this.#attempts.length === 0) this.#tryNextCoordinator()
  }

  /**
   * Call when a peer has become unreachable. A suspected peer that is still connected may still
   * answer.
   */
  unreachable(peer: PeerId): void {
    for (const attempt of this.#attempts.filter(({ to }) => to === peer)) {
      if (!this.dependencies.detector.isConnected(peer)) {
        this.#mayHaveWritten = true
        this.#disconnected = [...this.#disconnected, peer]
        this.#closeAttempt(attempt)
        // A client that has another gateway reaches the owners again in a moment.
        if (this.dependencies.neighbourhood.isBehindGateway(peer))
          this.#searchingSinceMs = this.nowMs
      }
      this.#tryNextCoordinator()
    }
  }

  /** Stops waiting. A write that has begun goes on. */
  end(): void {
    // An attempt that has no answer may still reach an owner much later, and look like a new write
    // there. So `announceStray` tells the owners to remember the put's request id for longer.
    //
    // It does so too if the outbox is sending this write again, which `notHere: 'ever'` shows (see
    // `#chooseCoordinator`). An attempt of the earlier call may still be on its way, and that
    // call's page may have closed before it could tell the owners.
    const wasSentBefore = this.put.notHere === 'ever'
    if (this.#isUncertain || this.#state === 'coordinating' || wasSentBefore)
      announceStray(this.dependencies, this.put)
    this.#state = 'ended'
    this.#timer.stop()
    this.#hedgeTimer?.stop()
    this.dependencies.puts.delete(this.#call)
    this.dependencies.writeOrder.ended(this.#mapKey, this, this.#earlierPut)
    this.#wakeNextPut()
    this.#unlinkFromPutsOfKey()
    for (const attempt of this.#attempts) this.#closeAttempt(attempt)
  }

  #unlinkFromPutsOfKey(): void {
    if (this.#laterPut !== undefined) this.#laterPut.#earlierPut = this.#earlierPut
    if (this.#earlierPut !== undefined) this.#earlierPut.#laterPut = this.#laterPut
  }

  #onTimer(): void {
    if (this.#state === 'queued') this.resume()
    else if (this.nowMs < this.#deadlineMs) this.#tryNextCoordinator()
    else if (this.#state === 'waiting') this.#fail()
  }

  /** Hands the put to the next coordinator. */
  #tryNextCoordinator(): void {
    if (this.#state !== 'waiting') return
    const { routing, member } = this.dependencies
    const { order } = this.put
    if (order !== undefined && order.after.length > 0) return this.#forwardInOrder(order.via)
    // A full replica coordinates its own puts. It reads only its own copies, and so would not see a
    // write that another peer has coordinated until that has come back to it.
    const chosen = isFullReplica(routing) ? this.#selfIfUntried : this.#chooseCoordinator()
    if (chosen === undefined) return this.#onNoCoordinatorLeft()
    this.#tried.add(chosen)
    if (routing.isDurable(chosen)) this.#startHedgeTimer(chosen)
    if (chosen !== routing.self) return this.#forward(chosen)
    // A client has no replica, and so cannot coordinate.
    if (member === undefined) return this.#tryNextCoordinator()
    this.#coordinateHere(chosen, member.checked)
  }

  #coordinateHere(self: PeerId, checked: CheckedPuts): void {
    const { writeOrder } = this.dependencies
    this.#state = 'coordinating'
    const answered = (answer: PutAnswer): void => {
      if (this.#state === 'ended') return
      this.#state = 'waiting'
      this.#onAnswer(self, answer)
    }
    // The write must be dated later than the caller's previous put of this key, even if that put's
    // coordinator had a clock that is ahead (`write-order.ts`).
    const timeToExceed = writeOrder.timeToExceed(this.#mapKey, this.put.seen, self)
    checked.start(
      self,
      undefined,
      {
        ...this.put,
        timeToExceed,
        timeoutMs: Math.max(Math.round(this.#deadlineMs - this.nowMs), 1)
      },
      answered
    )
  }

  /**
   * Forwards a pipelined put. No other coordinator knows the puts that it must follow, so it has
   * one chance.
   */
  #forwardInOrder(via: PeerId): void {
    if (this.#attempts.length > 0 && this.dependencies.routing.isReachable(via)) return
    // Without a connection, the puts that this one must follow may never have arrived.
    if (this.#tried.has(via) || !this.dependencies.wireVersions.has(via)) return this.#fail()
    this.#tried.add(via)
    this.#forward(via)
  }

  /**
   * Picks a coordinator that was not tried. The put's field `notHere` can forbid this peer to
   * coordinate it.
   *
   * Say that a server has stored Ada's put, and its answer was lost. If her device now coordinated
   * the put itself, it would not know of that copy, and would give the same write a second dot. So
   * the outbox, which keeps the write and can retry later, sets `notHere` while a server is
   * reachable. With `'once-forwarded'`, this peer is ruled out as soon as another coordinator may
   * have the write. With `'ever'`, it is ruled out from the start, because an earlier call has sent
   * the write.
   */
  #chooseCoordinator(): PeerId | undefined {
    const { notHere } = this.put
    if (notHere === 'ever' || (notHere !== undefined && this.#isUncertain))
      this.#tried.add(this.dependencies.self)
    return chooseCoordinator(this.dependencies, this.put, this.#tried)
  }

  /** The other owners that could take the put in the place of a slow one. */
  #alternatives(): readonly PeerId[] {
    const { routing, self } = this.dependencies
    return fitCoordinators(routing, this.#owners).filter(
      owner => owner !== self && !this.#tried.has(owner)
    )
  }

  /**
   * True if the put's duration measures the health of its coordinator. It does not for a large
   * value, which depends on the link, or for a put that waits for earlier puts or for every owner.
   */
  get #isTimed(): boolean {
    const { value, w } = this.put
    return (value?.length ?? 0) <= hedgedBytesMax && !this.#isPipelined && w < this.#owners.length
  }

  /** True if the coordinator itself keeps this put behind earlier ones. */
  get #isPipelined(): boolean {
    return (this.put.order?.after.length ?? 0) > 0
  }

  #startHedgeTimer(coordinator: PeerId): void {
    this.#hedgeTimer?.stop()
    if (!this.#isTimed) return
    this.#hedgeTimer = new HedgeTimer(this.dependencies, coordinator, this.#owners, () =>
      this.#hedge()
    )
  }

  /** Sends the put to a second owner as well. `'not yet'` asks the hedge timer to try again. */
  #hedge(): 'done' | 'not yet' {
    const { health, hedges, detector } = this.dependencies
    const to = health.bestOf(this.#alternatives(), this.#owners)
    if (to === undefined || this.#decisiveRefusal !== undefined) return 'done'
    if (this.#wouldOvertake) return 'not yet'
    // A hedge that waits for a dial is not quick, and would use up the budget of hedges.
    if (!detector.isConnected(to)) {
      detector.ping(to)
      return 'not yet'
    }
    // If `to` has quickly acknowledged a later put, the ring is not overloaded, and the hedge may
    // overdraw the budget.
    if (!hedges.take(health.hasOutrun(to, this.#startedMs))) return 'not yet'
    this.io.count('put.hedged')
    this.#tried.add(to)
    this.#forward(to, true)
    return 'done'
  }

  /**
   * Returns the patience that is sent with the put. If this coordinator may still decline the
   * earlier put of the key, this put gets the same patience. Otherwise the coordinator could
   * decline the earlier put and store this one first.
   */
  #patienceMs(coordinator: PeerId): number {
    if (this.#declines >= this.#owners.length) return mayNotDecline
    const ahead = this.#earlierPut === undefined ? undefined : this.#earlierPut.#attempts.at(-1)
    const mayBeDeclined = ahead?.to === coordinator && ahead.patienceMs > mayNotDecline
    return mayBeDeclined && !this.#isPipelined ? ahead.patienceMs : this.#ownPatienceMs()
  }

  /** A coordinator may decline only if another owner is likely to be quicker. */
  #ownPatienceMs(): number {
    const { health } = this.dependencies
    const owners = this.#owners
    if (this.put.w >= owners.length) return mayNotDecline
    if (this.#alternatives().every(owner => health.isAvoided(owner, owners))) return mayNotDecline
    const patienceMs = Math.min(health.patienceMs(owners) ?? firstPatienceMs, timeoutMsMax)
    return this.#isTimed ? patienceMs : Math.max(patienceMs, untimedPatienceMsMin)
  }

  /**
   * Handles a put that has no coordinator left to try. It waits for the open attempts. Without any,
   * it fails, unless nobody has refused it yet: then it searches again for a short time.
   */
  #onNoCoordinatorLeft(): void {
    if (this.#attempts.length > 0) return this.#timer.at(this.#deadlineMs)
    const isOwnRefusal =
      this.#latestRefusal.status === 'overloaded' && this.#lastForwardedTo === undefined
    const refuseAtMs = Math.min(this.#deadlineMs, this.#startedMs + ownRefusalMs)
    if (isOwnRefusal && this.nowMs < refuseAtMs) return this.#timer.at(refuseAtMs)
    const waitUntilMs = Math.min(this.#deadlineMs, this.#searchingSinceMs + waits.replyMs)
    const wasRefused =
      this.#latestRefusal.status !== 'quorum' || this.#decisiveRefusal !== undefined
    if (this.nowMs >= waitUntilMs || wasRefused) return this.#fail()
    this.#tried.clear()
    this.#timer.at(waitUntilMs)
  }

  /** Sends the put to a coordinator on another peer, and handles its answer or its silence. */
  #forward(to: PeerId, isHedge = false): void {
    const { rpc, affinity, health, writeOrder, clocks } = this.dependencies
    const sentAtMs = this.nowMs
    const halfTimeMs = (this.nowMs + this.#deadlineMs) / 2
    const ended = (answer?: PutAnswer): void => {
      this.#closeAttempt(attempt)
      this.#onAttemptEnded(to, sentAtMs, isHedge, answer)
    }
    const id = rpc.expect({
      replyType: 'put-result',
      replied: (from, answer) => from === to && ended(answer),
      unsent: () => ended()
    })
    const timer = this.#silenceTimer(to, sentAtMs, halfTimeMs)
    const attempt = { id, to, timer, patienceMs: this.#patienceMs(to) }
    this.#attempts.push(attempt)
    this.#lastForwardedTo = to
    // `affinity` keeps a quick series of puts at one coordinator, so that they share disk commits.
    affinity?.forwarded(sentAtMs, this.put.key, to)
    if (this.#isTimed) health.asked(to)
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
      after,
      isHedge,
      arriveByMs: clocks.wallMsAt(to, this.#deadlineMs + clockErrorMs),
      patienceMs: attempt.patienceMs,
      timeToExceed: writeOrder.timeToExceed(this.#mapKey, this.put.seen, to)
    })
  }

  /**
   * Returns the timer of an attempt. It reports a silent coordinator to the failure detector when
   * the reply is overdue. At `halfTimeMs` the put fails over, even if that coordinator is alive,
   * provided that the budget has a token.
   */
  #silenceTimer(to: PeerId, sentAtMs: number, halfTimeMs: number): Timer {
    const { detector, failovers } = this.dependencies
    const timer = new Timer(this.io, () => {
      const dueMs = detector.times.dueMs(to, sentAtMs, waits.replyMs)
      const isOverdue = dueMs <= this.nowMs
      const isPastHalfTime = this.nowMs >= halfTimeMs
      if (!isPastHalfTime) timer.at(isOverdue ? halfTimeMs : Math.min(dueMs, halfTimeMs))
      if (isOverdue) detector.missed(to, sentAtMs)
      if (isPastHalfTime && failovers.take()) this.#tryNextCoordinator()
    })
    return timer
  }

  /** `answer` is `undefined` if the put could not be sent. */
  #onAttemptEnded(
    to: PeerId,
    sentAtMs: number,
    isHedge: boolean,
    answer: PutAnswer | undefined
  ): void {
    const isFirstExpiry = answer?.status === 'expired' && !this.#answeredExpired.includes(to)
    if (isFirstExpiry && this.nowMs < this.#deadlineMs) {
      // The put still has time, so this peer has misjudged the coordinator's clock.
      this.#answeredExpired = [...this.#answeredExpired, to]
      this.dependencies.clocks.refute(to)
      return this.#forward(to, isHedge)
    }
    if (answer?.status === 'ok') this.#recordAcknowledgement(to, sentAtMs, answer)
    else if (isHedge) return this.#onHedgeFailed(to, answer)
    if (answer === undefined) this.#tryNextCoordinator()
    else this.#onAnswer(to, answer)
  }

  #recordAcknowledgement(by: PeerId, sentAtMs: number, answer: PutAnswer): void {
    const { affinity, writeOrder, health, putTook } = this.dependencies
    affinity?.acknowledged(this.nowMs, this.put.key, by, sentAtMs)
    writeOrder.acknowledged(this.#mapKey, answer)
    if (!this.#isTimed) return
    // The `wallTime` 0 means that the coordinator had stored this write before. It may then not
    // have waited for a disk, so its time says nothing about its health.
    if (answer.wallTime > 0) health.acknowledged(by, this.nowMs - sentAtMs, this.#owners)
    health.madeQuorum(answer.acknowledged, sentAtMs)
    putTook?.(this.nowMs - sentAtMs)
  }

  /**
   * Handles the failure of a hedge. It does not end the put, whose outcome is left to the first
   * coordinator. `to` counts as untried again, so it can be asked if that coordinator fails.
   */
  #onHedgeFailed(to: PeerId, answer: PutAnswer | undefined): void {
    this.#mayHaveWritten ||= answer !== undefined && mayHaveLeftWrite(answer)
    this.#tried.delete(to)
    if (this.#attempts.length === 0) this.#tryNextCoordinator()
  }

  #closeAttempt(attempt: Attempt): void {
    this.#attempts = this.#attempts.filter(other => other !== attempt)
    this.dependencies.rpc.forget(attempt.id)
    attempt.timer.stop()
  }

  /**
   * Ends the put on an acknowledgement or a final refusal, and otherwise tries another coordinator.
   */
  #onAnswer(from: PeerId, answer: PutAnswer): void {
    const { status, reason } = answer
    // The argument `true` is `mayHaveHappened`, which always holds for an acknowledged write.
    if (status === 'ok') return this.#settle(from, answer, true)
    this.#hedgeTimer?.stop()
    if (status === 'declined') return this.#onDeclined(from)
    if (status === 'expired') return this.#onTimer()
    this.#mayHaveWritten ||= mayHaveLeftWrite(answer)
    // These two refusals are final, and no second owner is asked. After `list-full`, another owner
    // may not have the list's latest items yet, and would take one too many. `rejected` comes from
    // the app's validator, and the coordinator has already checked it against a read from the other
    // owners.
    if (status === 'list-full' || status === 'rejected') this.#decisiveRefusal = { from, answer }
    // The put fails here after one of those two. It also fails if this refusal, of whatever kind,
    // comes after `#confirmRefusal` has kept a first one in order to hear a second owner.
    if (this.#decisiveRefusal !== undefined) return this.#fail()
    if (status === 'quorum' || status === 'too-many-siblings')
      return this.#confirmRefusal(from, answer)
    const isOverloadedAgain = status === 'overloaded' && this.#latestRefusal.status === 'overloaded'
    this.#latestRefusal = { status, reason }
    // Each owner is asked, because a refusal costs its disk nothing, and the last one may be idle.
    // A peer that is no owner is not asked: its hints would keep the ring overloaded.
    if (isOverloadedAgain && this.#state === 'waiting' && this.#alternatives().length === 0)
      this.#onNoCoordinatorLeft()
    else this.#tryNextCoordinator()
  }

  /**
   * Handles an owner that has declined the put because it is slow, and so has written nothing. The
   * owner counts as untried again, in case no other takes the put. After as many declines as there
   * are owners, the put is sent with `mayNotDecline`.
   */
  #onDeclined(by: PeerId): void {
    this.dependencies.health.late(by)
    // A put in a pipeline has no other coordinator. Its device sends it again, by another way.
    if (this.#isPipelined || ++this.#declines > this.#owners.length)
      this.#latestRefusal = { status: 'declined', reason: undefined }
    else this.#tried.delete(by)
    // If the owner that declines was the last to be asked, any other open attempt is older. The put
    // has already moved on from that attempt because its answer was late, and does not wait for it.
    if (this.#attempts.length === 0 || by === this.#lastForwardedTo) this.#tryNextCoordinator()
  }

  /** Asks a second owner before a refusal ends the put, or fails the put if none can be asked. */
  #confirmRefusal(from: PeerId, answer: PutAnswer): void {
    const { routing } = this.dependencies
    this.#decisiveRefusal = { from, answer }
    if (from === routing.self) return this.#fail()
    if (this.#attempts.length > 0) return
    // A client may get this refusal from its *gateway*, the server that forwards its messages,
    // because that server is cut off from the other owners. The client's connections to those
    // owners have ended too, but it has since dialled them directly. So they may be tried again.
    for (const peer of this.#disconnected) if (peer !== from) this.#tried.delete(peer)
    const next = this.#state === 'waiting' ? this.#chooseCoordinator() : undefined
    const isOwner = next !== undefined && ownersOf(routing, this.put.key).includes(next)
    if (isOwner && this.dependencies.failovers.take()) this.#tryNextCoordinator()
    else this.#fail()
  }

  get #selfIfUntried(): PeerId | undefined {
    const { self } = this.dependencies.routing
    return this.#tried.has(self) ? undefined : self
  }

  /** True if the write may have happened although no coordinator has acknowledged it. */
  get #isUncertain(): boolean {
    return this.#mayHaveWritten || this.#attempts.length > 0
  }

  #fail(): void {
    this.#settle(
      this.#decisiveRefusal?.from,
      this.#decisiveRefusal?.answer ?? { ...nothingWritten, ...this.#latestRefusal },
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
      isOverload: answer.isOverload,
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

/** True for a refusal after which some replica may hold the write all the same. */
function mayHaveLeftWrite({ status, dot }: PutAnswer): boolean {
  return status === 'quorum' || dot !== undefined
}
