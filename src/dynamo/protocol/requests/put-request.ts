/**
 * The caller's side of a page of puts (`put-pages.ts`). It finds a *coordinator*, the peer that
 * versions and replicates the writes, and reports each outcome. The coordinator may be this peer.
 * What follows says "the put" for the whole page, which stays together until a coordinator refuses
 * some of its puts. Each of those then goes on in a page of its own, so one bad key stops no other.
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
import { type PutAnswer, type PutCall, nothingWritten } from '../wire/messages.ts'
import { answersIn, collecting, readsPages } from '../wire/pages.ts'
import type { WireVersions } from '../wire/versions.ts'
import type { CheckedPuts } from './checked-puts.ts'
import type { OpenPuts } from './open-puts.ts'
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

/** The parts that only a peer with a replica has. `checked` coordinates a put on this peer. */
interface Member {
  readonly coordinator: OpenPuts
  readonly checked: CheckedPuts
  readonly settling: { readonly isUnderWay: boolean }
}

export interface PutRequestDependencies extends ChoiceDependencies {
  readonly self: PeerId
  readonly member: Member | undefined
  readonly wireVersions: WireVersions
  /** The open puts of this peer's callers, by the number of the call. */
  readonly puts: InFlightMap<number, OpenPut>
  readonly hedges: HedgeBudget
  readonly failovers: FailoverBudget
  readonly clocks: Pick<ServerClocks, 'wallMsAt' | 'refute'>
  readonly writeOrder: WriteOrder<OpenPut>
  /**
   * True while new puts must wait. A client holds them while it tests whether to move to another
   * gateway, because the move would cut off the open ones.
   */
  readonly arePutsHeld: boolean
  readonly putTook: ((ms: number) => void) | undefined
}

/** One caller's put, from its start to its outcome. */
export interface OpenPut {
  readonly call: number
  readonly put: PutCall
  readonly mapKey: string
  /** The page that it is in, or `undefined` once it has ended. */
  request: PutRequest | undefined
  /** The caller's open puts of the same key, just before and just after this one. */
  earlier: OpenPut | undefined
  later: OpenPut | undefined
}

/** One attempt at a coordinator on another peer. `id` is the id of its message. */
interface Attempt {
  readonly id: number
  readonly to: PeerId
  readonly timer: Timer
  readonly patienceMs: number
}

/** What an attempt has sent, and when. */
interface Sent {
  readonly to: PeerId
  readonly sentAtMs: number
  readonly isHedge: boolean
  readonly puts: readonly OpenPut[]
}

export class PutRequest extends Machine<PutRequestDependencies> {
  #puts: OpenPut[] = []
  /** The first put. It stands for all in their partition, and in the fields that they share. */
  readonly #put: PutCall
  /** The key's owners when the put began. A coordinator counts as slow in comparison with these. */
  readonly #owners: readonly PeerId[]
  #startedMs = this.nowMs
  /**
   * When the search for a coordinator began. If no coordinator is reachable, the put waits for one
   * until a second after this time.
   */
  #searchingSinceMs = this.nowMs
  #deadlineMs = Number.POSITIVE_INFINITY
  #tried = new Set<PeerId>()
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
   * The refusal that the caller gets if the put fails. A final one is stored here, and fails the put
   * at once (`#onRefusal`). `quorum` and `too-many-siblings` are stored here while a second owner is
   * asked, so that one malicious owner cannot block the put. If that second owner acknowledges the
   * put, it succeeds after all.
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

  constructor(dependencies: PutRequestDependencies, put: PutCall) {
    super(dependencies)
    this.#put = put
    this.#owners = reliedOnAmong(dependencies.routing, ownersOf(dependencies.routing, put.key))
  }

  /**
   * Adds a put, before the first {@link resume}. Its outcome comes as a `settle` effect with the
   * number of its call.
   */
  add(call: number, put: PutCall, mapKey: string): void {
    const { puts, hedges, failovers, writeOrder } = this.dependencies
    const open: OpenPut = { call, put, mapKey, request: this, earlier: undefined, later: undefined }
    this.#puts.push(open)
    this.#deadlineMs = Math.min(this.#deadlineMs, this.nowMs + put.timeoutMs)
    puts.set(call, open)
    hedges.earn(this.nowMs)
    failovers.earn()
    open.earlier = writeOrder.began(mapKey, open)
    if (open.earlier !== undefined) open.earlier.later = open
  }

  /** The request of the key's earlier put. Only a page of one can have that. */
  get #earlierPut(): PutRequest | undefined {
    return this.#puts[0]?.earlier?.request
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
    for (const { later } of this.#puts) this.#wake(later)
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
    // A page may be a large message, which a small one overtakes on the link.
    if (earlier.#state === 'queued' || earlier.#puts.length > 1) return true
    const { health, self } = this.dependencies
    const earlierCoordinator = earlier.#attempts.at(-1)?.to ?? self
    if (health.isAvoided(earlierCoordinator, this.#owners))
      return this.#alternatives().some(owner => !health.isAvoided(owner, this.#owners))
    // The earlier put's coordinator is not avoided, but this put might still choose another one.
    // That choice is open only while this put is queued and has no `order`, the field by which a
    // pipeline names the put's coordinator.
    const mayChoose = this.#state === 'queued' && this.#put.order === undefined
    if (!mayChoose || earlierCoordinator === self) return false
    const chosen = this.#chooseCoordinator()
    return chosen !== undefined && chosen !== earlierCoordinator
  }

  /**
   * Wakes the next put of the key. That happens in a step of its own, or a long queue would be sent
   * within one call.
   */
  #wake(next: OpenPut | undefined): void {
    const later = next?.request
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

  /** Stops waiting for one put. A write that has begun goes on. */
  abandon(open: OpenPut): void {
    this.#close(open)
    this.#dropClosed()
  }

  #close(open: OpenPut): void {
    // An attempt that has no answer may still reach an owner much later, and look like a new write
    // there. So `announceStray` tells the owners to remember the put's request id for longer.
    //
    // It does so too if the outbox is sending this write again, which `notHere: 'ever'` shows (see
    // `#chooseCoordinator`). An attempt of the earlier call may still be on its way, and that
    // call's page may have closed before it could tell the owners.
    const wasSentBefore = this.#put.notHere === 'ever'
    if (this.#isUncertain || this.#state === 'coordinating' || wasSentBefore)
      announceStray(this.dependencies, open.put)
    const { earlier, later } = open
    open.request = undefined
    this.dependencies.puts.delete(open.call)
    this.dependencies.writeOrder.ended(open.mapKey, open, earlier)
    this.#wake(later)
    if (later !== undefined) later.earlier = earlier
    if (earlier !== undefined) earlier.later = later
  }

  /** Forgets the puts that have left this page, and ends it with the last of them. */
  #dropClosed(): void {
    this.#puts = this.#puts.filter(({ request }) => request === this)
    if (this.#puts.length > 0) return
    this.#state = 'ended'
    this.#timer.stop()
    this.#hedgeTimer?.stop()
    for (const attempt of this.#attempts) this.#closeAttempt(attempt)
  }

  /**
   * Gives each put a page of its own, which goes on from where this one is. An open attempt is not
   * passed on: its coordinator may have written, and may be asked again.
   */
  #split(): readonly PutRequest[] {
    const isAnswered = (peer: PeerId): boolean => this.#attempts.every(({ to }) => to !== peer)
    const singles = this.#puts.map(open => {
      const single = (open.request = new PutRequest(this.dependencies, open.put))
      single.#puts = [open]
      single.#state = 'waiting'
      single.#startedMs = this.#startedMs
      single.#searchingSinceMs = this.#searchingSinceMs
      single.#deadlineMs = this.#deadlineMs
      single.#tried = new Set([...this.#tried].filter(isAnswered))
      single.#disconnected = this.#disconnected
      single.#answeredExpired = this.#answeredExpired
      single.#mayHaveWritten = this.#isUncertain
      single.#lastForwardedTo = this.#lastForwardedTo
      return single
    })
    this.#dropClosed()
    return singles
  }

  #fitsOneMessageTo(peer: PeerId): boolean {
    const { self, wireVersions } = this.dependencies
    return this.#puts.length === 1 || peer === self || readsPages(wireVersions, peer)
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
    const { order } = this.#put
    if (order !== undefined && order.after.length > 0) return this.#forwardInOrder(order.via)
    // A full replica coordinates its own puts. It reads only its own copies, and so would not see a
    // write that another peer has coordinated until that has come back to it.
    const chosen = isFullReplica(routing) ? this.#selfIfUntried : this.#chooseCoordinator()
    if (chosen === undefined) return this.#onNoCoordinatorLeft()
    if (!this.#fitsOneMessageTo(chosen))
      return this.#split().forEach(single => single.#tryNextCoordinator())
    this.#tried.add(chosen)
    if (routing.isDurable(chosen)) this.#startHedgeTimer(chosen)
    if (chosen !== routing.self) return this.#forward(chosen)
    // A client has no replica, and so cannot coordinate.
    if (member === undefined) return this.#tryNextCoordinator()
    this.#coordinateHere(chosen, member)
  }

  #coordinateHere(self: PeerId, { coordinator, checked }: Member): void {
    const puts = this.#puts
    this.#state = 'coordinating'
    const answered = collecting<PutAnswer>(puts.length, answers => {
      if (this.#state === 'ended') return
      this.#state = 'waiting'
      this.#onRefusals(self, this.#settleAcknowledged(self, puts, answers))
    })
    const timeoutMs = Math.max(Math.round(this.#deadlineMs - this.nowMs), 1)
    coordinator.together(() => {
      for (const [index, open] of puts.entries()) {
        const put = { ...this.#toSend(open, self), timeoutMs }
        checked.start(self, undefined, put, answer => answered(index, answer))
      }
    })
  }

  /**
   * The write must be dated later than the caller's previous put of this key, even if that put's
   * coordinator had a clock that is ahead (`write-order.ts`).
   */
  #toSend({ put, mapKey }: OpenPut, to: PeerId): PutCall & { readonly timeToExceed: number } {
    return { ...put, timeToExceed: this.dependencies.writeOrder.timeToExceed(mapKey, put.seen, to) }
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
    const { notHere } = this.#put
    if (notHere === 'ever' || (notHere !== undefined && this.#isUncertain))
      this.#tried.add(this.dependencies.self)
    return chooseCoordinator(this.dependencies, this.#put, this.#tried)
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
    const { value, w } = this.#put
    return (value?.length ?? 0) <= hedgedBytesMax && !this.#isPipelined && w < this.#owners.length
  }

  /** True if the coordinator itself keeps this put behind earlier ones. */
  get #isPipelined(): boolean {
    return (this.#put.order?.after.length ?? 0) > 0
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
    if (!this.#fitsOneMessageTo(to)) return 'done'
    // If `to` has quickly acknowledged a later put, the ring is not overloaded, and the hedge may
    // overdraw the budget.
    if (!hedges.take(this.#puts.length, health.hasOutrun(to, this.#startedMs))) return 'not yet'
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
    if (this.#put.w >= owners.length) return mayNotDecline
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
    const { rpc, affinity, health, clocks } = this.dependencies
    const puts = this.#puts
    const sentAtMs = this.nowMs
    const halfTimeMs = (this.nowMs + this.#deadlineMs) / 2
    const ended = (answers?: readonly PutAnswer[]): void => {
      this.#closeAttempt(attempt)
      // A reply that lacks the result of some put cannot say which of them were written.
      const isWhole = answers?.length === puts.length
      this.#mayHaveWritten ||= answers !== undefined && !isWhole
      if (isWhole) this.#onReply({ to, sentAtMs, isHedge, puts }, answers)
      else if (isHedge) this.#onHedgeFailed(to)
      else this.#tryNextCoordinator()
    }
    const id = rpc.expect({
      replyType: 'put-result',
      replied: (from, reply) => from === to && ended(answersIn(reply)),
      unsent: () => ended()
    })
    const timer = this.#silenceTimer(to, sentAtMs, halfTimeMs)
    const attempt = { id, to, timer, patienceMs: this.#patienceMs(to) }
    this.#attempts.push(attempt)
    this.#lastForwardedTo = to
    // `affinity` keeps a quick series of puts at one coordinator, so that they share disk commits.
    for (const { mapKey } of puts) affinity?.forwarded(sentAtMs, mapKey, to)
    if (this.#isTimed) health.asked(to)
    this.#timer.at(this.#deadlineMs)
    timer.at(Math.min(sentAtMs + waits.replyMs, halfTimeMs))
    const timeoutMs = Math.max(Math.floor(this.#deadlineMs - sentAtMs - waits.replyMarginMs), 1)
    const { turn, after = none } = this.#put.order ?? {}
    this.io.send(to, {
      author: undefined,
      ...this.#toSend(puts[0] as OpenPut, to),
      type: 'forward-put',
      id,
      timeoutMs,
      turn,
      after,
      isHedge,
      isConditional: this.#put.isConditional === true,
      arriveByMs: clocks.wallMsAt(to, this.#deadlineMs + clockErrorMs),
      patienceMs: attempt.patienceMs,
      more: puts.slice(1).map(open => this.#toSend(open, to))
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
      if (isPastHalfTime && failovers.take(this.#puts.length)) this.#tryNextCoordinator()
    })
    return timer
  }

  /** `answers` has one for each of the `puts` that were sent. */
  #onReply(sent: Sent, answers: readonly PutAnswer[]): void {
    const { to, isHedge, puts } = sent
    const isFirstExpiry =
      answers.every(({ status }) => status === 'expired') && !this.#answeredExpired.includes(to)
    if (isFirstExpiry && this.nowMs < this.#deadlineMs) {
      // The put still has time, so this peer has misjudged the coordinator's clock.
      this.#answeredExpired = [...this.#answeredExpired, to]
      this.dependencies.clocks.refute(to)
      return this.#forward(to, isHedge)
    }
    this.#recordAcknowledgements(sent, answers)
    const refusals = this.#settleAcknowledged(to, puts, answers)
    if (!isHedge) return this.#onRefusals(to, refusals)
    this.#mayHaveWritten ||= refusals.some(mayHaveLeftWrite)
    this.#onHedgeFailed(to)
  }

  #recordAcknowledgements({ to: by, sentAtMs, puts }: Sent, answers: readonly PutAnswer[]): void {
    const { affinity, writeOrder, health, putTook } = this.dependencies
    for (const [index, { mapKey, request }] of puts.entries()) {
      const answer = answers[index] as PutAnswer
      if (answer.status !== 'ok' || request !== this) continue
      affinity?.acknowledged(this.nowMs, mapKey, by, sentAtMs)
      writeOrder.acknowledged(mapKey, answer)
    }
    const answer = answers.find(({ status }) => status === 'ok')
    if (answer === undefined || !this.#isTimed) return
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
  #onHedgeFailed(to: PeerId): void {
    this.#tried.delete(to)
    if (this.#attempts.length === 0) this.#tryNextCoordinator()
  }

  #closeAttempt(attempt: Attempt): void {
    this.#attempts = this.#attempts.filter(other => other !== attempt)
    this.dependencies.rpc.forget(attempt.id)
    attempt.timer.stop()
  }

  /** Ends the puts that are acknowledged. Returns the refusal of each put that is still open. */
  #settleAcknowledged(
    by: PeerId,
    puts: readonly OpenPut[],
    answers: readonly PutAnswer[]
  ): readonly PutAnswer[] {
    const refusals: PutAnswer[] = []
    for (const [index, open] of puts.entries()) {
      const answer = answers[index] as PutAnswer
      if (open.request !== this) continue
      // The argument `true` is `mayHaveHappened`, which always holds for an acknowledged write.
      if (answer.status === 'ok') this.#settle(open, by, answer, true)
      else refusals.push(answer)
    }
    this.#dropClosed()
    return refusals
  }

  #onRefusals(from: PeerId, refusals: readonly PutAnswer[]): void {
    const singles = refusals.length > 1 ? this.#split() : [this]
    for (const [index, refusal] of refusals.entries())
      (singles[index] as PutRequest).#onRefusal(from, refusal)
  }

  /** Ends a page of one on a final refusal, and otherwise tries another coordinator. */
  #onRefusal(from: PeerId, answer: PutAnswer): void {
    const { status, reason } = answer
    this.#hedgeTimer?.stop()
    if (status === 'declined') return this.#onDeclined(from)
    if (status === 'expired') return this.#onTimer()
    this.#mayHaveWritten ||= mayHaveLeftWrite(answer)
    // These three refusals are final, and no second owner is asked. After `list-full`, another owner
    // may not have the list's latest items yet, and would take one too many. `rejected` comes from
    // the app's validator, and the coordinator has already checked it against a read from the other
    // owners. After `outdated`, the caller reads the key itself.
    if (status === 'list-full' || status === 'rejected' || status === 'outdated')
      this.#decisiveRefusal = { from, answer }
    // The put fails here after one of those three. It also fails if this refusal, of whatever kind,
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
    const isOwner = next !== undefined && ownersOf(routing, this.#put.key).includes(next)
    if (isOwner && this.dependencies.failovers.take(1)) this.#tryNextCoordinator()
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
    const { from, answer = { ...nothingWritten, ...this.#latestRefusal } } =
      this.#decisiveRefusal ?? {}
    for (const open of this.#puts) this.#settle(open, from, answer, this.#isUncertain)
    this.#dropClosed()
  }

  #settle(
    open: OpenPut,
    coordinator: PeerId | undefined,
    answer: PutAnswer,
    mayHaveHappened: boolean
  ): void {
    const { routing } = this.dependencies
    const { request, key } = open.put
    const { status, dot, stamp, wallTime, acknowledged, hinted, siblings, reason } = answer
    this.#close(open)
    // The coordinator counted by its own ring, which may differ from this peer's.
    const n = answer.n > 0 ? answer.n : ownersOf(routing, key).length
    const w = Math.min(this.#put.w, Math.max(n, 1))
    const durable = acknowledged.some(peer => routing.isDurable(peer))
    const outcome: PutOutcome = {
      kind: 'put',
      status,
      reason,
      isOverload: answer.isOverload,
      isAlone: answer.isAlone,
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
    this.io.emit({ kind: 'settle', call: open.call, outcome })
  }
}

/** True for a refusal after which some replica may hold the write all the same. */
function mayHaveLeftWrite({ status, dot }: PutAnswer): boolean {
  return status === 'quorum' || dot !== undefined
}
