/**
 * Sends the entries of the outbox (`outbox.ts`) as ordinary puts, with retries and exponential
 * backoff. It also *verifies* acknowledged entries that may not be safe: it reads their keys, to
 * see whether the owners have them.
 *
 * The unit of scheduling is the key, which is given by its `name`, the key as a string. Each key
 * has at most one request in flight, so its entries arrive in order. A key goes through these
 * steps:
 *
 * 1. `wake` queues it. It is *urgent* if a call waits for its write, and otherwise in the backlog.
 * 2. `#startRequests` takes it from its queue, within the limits on requests, rate and bytes. Its
 *    entry may have to wait for lower *ranks*, which order the writes of different keys
 *    (`send-order.ts`), or may follow them without waiting, through the pipeline (`pipeline.ts`).
 * 3. `#attempt` sends the entry (`#send`) or verifies it (`#verify`).
 * 4. If the attempt is *done*, the key's next entry is queued. Otherwise the key backs off. See
 *    {@link AttemptResult}.
 *
 * Ranks keep the order in which the app has awaited its writes. If Ada adds the lines of an invoice
 * offline, and then marks it as complete, that last write has a higher rank, and must not arrive
 * first. A rank is *due* when no entry of a lower rank holds it back (`#order.firstRank`). Waiting
 * for that costs a round trip for each rank. So the *pipeline* sends entries early, up to
 * `#pipeline.lastRank`, all to one coordinator, which keeps their order.
 *
 * An entry is `waiting` until a peer acknowledges it, `held` while only devices have it, and then
 * `delivered` (`entry-state.ts`). It is *accepted* once its caller was told that it is saved. The
 * *view* is what the device shows: its cached copies, with the outbox's entries on top.
 */
import { erasedReason } from '../../../dynamo/core/write-check.ts'
import { textOf } from '../../support/text.ts'
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { outboxInFlightMax, pagePutsMax, timeoutMsMax } from '../../../dynamo/core/limits.ts'
import { actorsMaxOf } from '../../../dynamo/core/versions/context-capacity.ts'
import { DeadlineQueue } from '../../../dynamo/core/containers/deadline-queue.ts'
import { none } from '../../../dynamo/core/containers/short-list.ts'
import { emptyRecord, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { PutCall } from '../../../dynamo/protocol/wire/messages.ts'
import type { GetOutcome, PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { WriteRateLimiter } from '../../engine/access/write-rate-limiter.ts'
import type { Run } from '../../engine/driver/run.ts'
import {
  hasServers,
  lacksServersHello,
  reachableServers,
  serverCopies
} from '../../engine/driver/servers.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import { attemptsPerTaskMax } from '../../engine/runtime/batch-steps.ts'
import { pause } from '../../support/pause.ts'
import type { Entries } from './entries.ts'
import type { ChangeEvents } from './change-events.ts'
import type { OutboxEntry } from './entry.ts'
import {
  refusalReasons,
  saysMoved,
  type Receipt,
  type RefusalReason,
  type Waiting
} from './entry-state.ts'
import type { Invariants } from './invariants.ts'
import { hasProvisionalDots } from './provisional.ts'
import { isProvisional } from './provisional-actor.ts'
import { foundOutcome, lacksAbsentPeers } from './outcomes.ts'
import { Pipeline, type Flight } from './pipeline.ts'
import { listOf, type SendOrder } from './send-order.ts'
import { UploadWindow } from './upload-window.ts'

/**
 * The pause before keys that have failed are tried again. It doubles, because a full disk stays
 * full.
 */
const backoff = { firstMs: 250, longestMs: 15_000 } as const
/** The longest time between two checks of the ticket's rate limits. */
const throttleMsMax = 2000
/**
 * A large value's timeout is extended by the time that its upload takes at this speed. The first
 * attempt assumes the speed `first`. Later attempts get more time, but at most enough for the speed
 * `ever` (`putTimeoutMs`).
 */
const bytesPerMsMin = { first: 16, ever: 2 } as const
/**
 * A write up to this size needs no time on the link to speak of. So while its caller waits, it does
 * not queue behind large ones.
 */
const smallBytesMax = 4096
/** So many writes in flight indicate a bulk write. No user types into so many keys at once. */
export const streamWritesMin = 12
/** Attempts after which "forbidden" is final, although this device's ticket has the grant. */
const forbiddenTriesMax = 6
/**
 * Attempts after which a write is refused although its key could not be read. Its user must hear of
 * it in the end.
 */
const refusalTriesMax = 12

/**
 * How an attempt ends. After `'done'` the key is queued at once, if it has more to do. That may be
 * the same entry, as after a rebase. After `'back off'` the key is tried again after a pause.
 */
type AttemptResult = 'done' | 'back off'

/** What the sender asks of the outbox, and tells it. */
export interface SendingOutbox {
  readonly events: ChangeEvents
  readonly entries: Entries
  readonly invariants: Invariants
  readonly dependents: { holdsBack(entry: OutboxEntry): boolean }
  readonly failed: {
    refused(entry: OutboxEntry, reason: RefusalReason, outcome: PutOutcome | undefined): void
    /**
     * Called when an attempt has failed for a reason that may pass. Without an outcome, it never
     * left this peer.
     */
    postponed(entry: OutboxEntry, outcome: PutOutcome | undefined): void
  }
  readonly delivered: {
    /** Called when a fresh read of the owners has the acknowledged entry. */
    foundAtOwners(entry: OutboxEntry, record: WholeRecord): void
    /** Called when a fresh read of the owners lacks the acknowledged entry. */
    missingAtOwners(entry: OutboxEntry, receipt: Receipt): void
  }
  readonly restores: { readonly areOthersResending: boolean }
  readonly rebasing: {
    afterRejection(
      entry: OutboxEntry,
      record: WholeRecord
    ): Promise<'send' | 'arrived' | 'rejected'>
  }
  /** The options of a call that waits for the entry. */
  callersOptions(entry: OutboxEntry): CheckedRequestOptions | undefined
  /**
   * Call before an entry is first sent. It sets the entry's flag `mayBeStoredElsewhere`. If the
   * disk has a row of the entry without that flag, the row is written again. The result is then a
   * promise for that write, which the sender awaits before it sends the entry.
   */
  markSent(entry: OutboxEntry): Promise<void> | undefined
  readonly acknowledgements: {
    /** `wasSent` is true if an earlier attempt may have been stored. */
    apply(entry: OutboxEntry, outcome: PutOutcome, wasSent: boolean): void
    /**
     * Called when a durable peer has a write that only devices had acknowledged (the stage `held`).
     */
    reachedServer(entry: OutboxEntry, receipt: Receipt): void
  }
  /**
   * Called when the owners have answered a read. This gives their record to the view. Call it
   * before the key's entry leaves the outbox, or the view would fall back to the value from before
   * that entry's write.
   */
  ownersAnswered(key: Uint8Array, outcome: GetOutcome): void
}

type Dependencies = Pick<
  Run,
  | 'calls'
  | 'clock'
  | 'connectivity'
  | 'driver'
  | 'events'
  | 'metrics'
  | 'options'
  | 'protocol'
  | 'random'
  | 'ringPeer'
  | 'tickets'
>

export class Sender {
  readonly #dependencies: Dependencies
  readonly #outbox: SendingOutbox
  /**
   * The keys that may have something to do. Urgent ones do not queue behind a week of offline work.
   */
  readonly #urgent = new Queue()
  readonly #backlog = new Queue()
  /** Urgent keys whose large writes wait for space in `#window`. */
  readonly #awaitingWindow = new Queue()
  /** Keys whose entries wait for lower ranks, by their own rank. */
  #awaitingRank = new DeadlineQueue<string>()
  /**
   * Keys that were offered to the pipeline (`pipeline.ts`) and were not taken, by their rank. They
   * wait until the lower ranks are answered.
   */
  #notPipelined = new DeadlineQueue<string>()
  readonly #order: SendOrder
  readonly #pipeline: Pipeline
  /** The upload window, which limits the bytes in flight to what the link can deliver soon. */
  readonly #window = new UploadWindow()
  /** The keys with a request in flight. */
  readonly #inFlight = new Set<string>()
  /** The keys that wait for the end of the pause. All of them share one timer. */
  readonly #backingOff = new Set<string>()
  /** Failed attempts in a row, by key. */
  readonly #failures = new Map<string, number>()
  /** Delivered entries that the owners may have lost, and whose keys are yet to be read. */
  readonly #unverified = new WeakSet<OutboxEntry>()
  readonly #rateLimiter = new WriteRateLimiter()
  #cancelThrottle: (() => void) | undefined
  /** By how many attempts those in flight have grown since the last pause. */
  #burst = 0
  #cancelBurstPause: (() => void) | undefined
  /** The number of pauses in a row, which sets the length of the next one. */
  #backoffsInARow = 0
  /** Cancels the timer that ends the pause. */
  #cancelBackoff: (() => void) | undefined
  #isStopped = false

  constructor(dependencies: Dependencies, outbox: SendingOutbox) {
    this.#dependencies = dependencies
    this.#outbox = outbox
    this.#order = outbox.entries.at.waiting.order
    this.#pipeline = new Pipeline(dependencies, this.#order)
  }

  /** True during a bulk write. */
  get isStreaming(): boolean {
    return this.#inFlight.size >= streamWritesMin
  }

  /** Call when the key has something new to do. */
  wake(name: string, isUrgent: boolean): void {
    // While nobody is reached, the queues stay empty. `restart` finds all that there is to do.
    if (!this.#dependencies.connectivity.isReaching) return
    const queue = isUrgent ? this.#urgent : this.#backlog
    queue.push(name)
    this.#startRequests()
  }

  /**
   * Asks the owners soon whether they have this delivered entry. That is needed in two cases:
   *
   * - A record of the entry's key has arrived without the entry's write. The write may be lost, or
   *   that record may only have been stale.
   * - The owners knew the write already, so their acknowledgement did not say what the key holds
   *   now, and brought no copy to cache.
   */
  verifySoon(entry: OutboxEntry): void {
    if (!this.#isGranted('read', entry)) return
    this.#unverified.add(entry)
    this.#backOff(entry.name)
  }

  /**
   * Asks the owners now whether they still have the retained writes. The latest go first, because a
   * rollback loses those.
   */
  verifyRetainedWrites(): void {
    for (const entry of this.#outbox.entries.at.delivered.entries.values())
      if (entry.receipt?.isRetained === true) this.#unverified.add(entry)
    this.restart()
  }

  /** The delivered entries that the owners have yet to be asked about, latest first. */
  unverifiedEntries(): readonly OutboxEntry[] {
    return [...this.#outbox.entries.at.delivered.entries.values()]
      .filter(entry => this.#needsVerifying(entry))
      .reverse()
  }

  markVerified(entry: OutboxEntry): void {
    this.#unverified.delete(entry)
  }

  /** Tries everything at once, as when another peer has become reachable. */
  restart(): void {
    if (this.#isStopped || !this.#dependencies.connectivity.isReaching)
      return this.#order.disconnected()
    const { waiting, held } = this.#outbox.entries.at
    this.#urgent.clear()
    this.#backlog.clear()
    this.#awaitingWindow.clear()
    this.#awaitingRank = new DeadlineQueue()
    this.#notPipelined = new DeadlineQueue()
    const entries = [
      ...waiting.entries.values(),
      ...held.entries.values(),
      ...this.unverifiedEntries()
    ]
    for (const entry of entries) this.#enqueue(entry.name, entry)
    this.#backoffsInARow = 0
    this.#endBackoff()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelThrottle?.()
    this.#cancelBurstPause?.()
    this.#cancelBackoff?.()
  }

  /** `next` is the entry of the key that is to be sent or verified. */
  #enqueue(name: string, next: OutboxEntry | undefined): void {
    const isUrgent = next !== undefined && this.#hasCaller(next)
    const queue = isUrgent ? this.#urgent : this.#backlog
    queue.push(name)
  }

  /**
   * Enqueues the keys that have waited for lower ranks, and may go on. A key that the pipeline has
   * turned down needs its rank to be due. Any other key only needs to be within the pipeline's
   * reach.
   */
  #enqueueDue(): void {
    this.#enqueueUpTo(this.#notPipelined, this.#order.firstRank)
    this.#enqueueUpTo(this.#awaitingRank, this.#pipeline.lastRank)
  }

  #enqueueUpTo(keys: DeadlineQueue<string>, rank: number): void {
    while (keys.first !== undefined && keys.next() <= rank) {
      // The queue's deadlines are ranks here. The loop has checked the rank, so `Infinity` just
      // takes the first key.
      const due = keys.takeDue(Infinity) as string
      this.#enqueue(due, this.#nextEntry(due))
    }
  }

  /**
   * Returns true if a waiting entry must not be sent yet. Its key is queued again when that may
   * change.
   */
  #postponeIfBlocked(entry: OutboxEntry): boolean {
    const { state, rank, name } = entry
    const { entries } = this.#outbox
    if (state.stage !== 'waiting') return false
    // The entry's batch is still being stored. If that fails, nothing of it must have been sent.
    if (state.awaitsCommit) return true
    // A *dependent* write waits until all earlier work of this device has reached the server.
    if (entry.isDependent && this.#outbox.dependents.holdsBack(entry)) return true
    if (rank > this.#pipeline.lastRank) {
      this.#awaitingRank.add(rank, name)
      return true
    }
    // The entry's rank is not due, but the pipeline may take it. `#beginAttempt` finds that out.
    if (rank > this.#order.firstRank) return false
    if (!entries.awaitsPuts(entry)) return false
    // The entry is a delete that must wait for the puts of its batch. Normally its higher rank sees
    // to that. But puts that keep failing stop holding higher ranks back (`send-order.ts`), so its
    // rank is due although they are not acknowledged. The delete still waits. Its key is taken out
    // of the order too, or the delete would now block all later writes, as the puts did.
    for (const each of entries.of(name)) this.#order.delete(each)
    this.#backOff(name)
    return true
  }

  /**
   * Begins attempts for the queued keys, as far as the limits on requests, rate and bytes allow.
   * While the upload window is full, only the small writes of urgent keys begin.
   */
  #startRequests(): void {
    while (!this.#isStopped && this.#dependencies.connectivity.isReaching) {
      if (this.#inFlight.size >= outboxInFlightMax) return
      if (this.#burst >= this.#burstMax) return this.#pauseBurst()
      const waitMs = this.#rateLimiter.waitMs(
        this.#dependencies.tickets?.held?.terms,
        this.#dependencies.clock.monotonicMs()
      )
      if (waitMs > 0) return this.#throttle(waitMs)
      this.#enqueueDue()
      const { hasCapacity } = this.#window
      const name = hasCapacity
        ? (this.#awaitingWindow.shift() ?? this.#urgent.shift() ?? this.#backlog.shift())
        : this.#urgent.shift()
      if (name === undefined) return
      if (this.#inFlight.has(name)) continue
      const entry = this.#nextEntry(name)
      if (entry === undefined) {
        this.#failures.delete(name)
        continue
      }
      if (this.#postponeIfBlocked(entry)) continue
      if (!hasCapacity && entry.bytes > smallBytesMax) this.#awaitingWindow.push(name)
      else this.#beginAttempt(entry)
    }
  }

  /**
   * Begins an attempt. An entry that is to be sent is first offered to the pipeline, unless it
   * lacks its grant or must wait for the puts of its batch. If the pipeline does not take it, the
   * entry is sent by itself if its rank is due, and otherwise waits in `#notPipelined`.
   */
  #beginAttempt(entry: OutboxEntry): void {
    const isWaiting = entry.stage === 'waiting'
    const mayJoin =
      isWaiting && this.#isGranted('write', entry) && !this.#outbox.entries.awaitsPuts(entry)
    const flight = mayJoin ? this.#pipeline.join(entry) : undefined
    if (flight === undefined && isWaiting && entry.rank > this.#order.firstRank)
      this.#notPipelined.add(entry.rank, entry.name)
    else void this.#attempt(entry, flight)
  }

  /** A peer that forwards its puts pays little for each, and fills a page with them. */
  get #burstMax(): number {
    return this.#dependencies.protocol.isFullReplica ? attemptsPerTaskMax : pagePutsMax
  }

  #pauseBurst(): void {
    this.#cancelBurstPause ??= this.#dependencies.clock.schedule(0, () => {
      this.#cancelBurstPause = undefined
      this.#burst = 0
      this.#startRequests()
    })
  }

  /**
   * Pauses because the ticket's rate limit is reached. Callers do not wait for that, because their
   * writes are safe on this device.
   */
  #throttle(waitMs: number): void {
    // A new ticket may allow more, so a long wait is looked at again.
    this.#cancelThrottle ??= this.#dependencies.clock.schedule(
      Math.min(waitMs, throttleMsMax),
      () => {
        this.#cancelThrottle = undefined
        this.#startRequests()
      }
    )
    for (let name = this.#urgent.shift(); name !== undefined; name = this.#urgent.shift()) {
      this.#backlog.push(name)
      const entry = this.#nextEntry(name)
      if (entry !== undefined) this.#outbox.failed.postponed(entry, undefined)
    }
  }

  /**
   * Returns the entry that the key's next request is for: the first one to send, or else the first
   * one to verify. In a cluster with servers, a `held` entry is verified only while a server of its
   * key can be reached.
   */
  #nextEntry(name: string): OutboxEntry | undefined {
    const entries = this.#outbox.entries.of(name)
    const mayAsk = ({ key }: OutboxEntry): boolean =>
      !hasServers(this.#dependencies) || reachableServers(this.#dependencies, key).length > 0
    const isToVerify = (entry: OutboxEntry): boolean => {
      if (entry.stage === 'held') return mayAsk(entry)
      return entry.stage === 'delivered' && this.#needsVerifying(entry)
    }
    return entries.find(({ stage }) => stage === 'waiting') ?? entries.find(isToVerify)
  }

  /**
   * Sends or verifies one entry. Then it queues the key's next entry, or pauses the key if the
   * attempt has failed. `flight` is the entry's place in the pipeline, if it has one.
   */
  async #attempt(entry: OutboxEntry, flight: Flight | undefined): Promise<void> {
    const { name, bytes, state, receipt } = entry
    this.#inFlight.add(name)
    this.#burst++
    const sinceMs = this.#dependencies.clock.monotonicMs()
    this.#window.begun(bytes)
    this.#rateLimiter.sent(entry.stage === 'waiting' ? bytes : 0)
    let result: AttemptResult = 'back off'
    try {
      if (this.#needsHello(entry) && (await this.#isHeldBackAfterHello(entry))) result = 'done'
      else if (state.stage === 'waiting') result = await this.#send(entry, state, flight)
      else if (receipt !== undefined) result = await this.#verify(entry, receipt)
    } catch (error) {
      if (this.#outbox.invariants.broken !== undefined) return
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') this.#reportInternalError(error)
      if (entry.stage === 'waiting' && !this.#isStopped)
        this.#outbox.failed.postponed(entry, undefined)
    }
    // Ends the flight as unacknowledged, unless `#send` has ended it with the owners' answer.
    if (flight !== undefined) this.#pipeline.ended(flight, false)
    this.#inFlight.delete(name)
    this.#burst = Math.max(this.#burst - 1, 0)
    const isDone = result === 'done'
    this.#window.ended(bytes, this.#dependencies.clock.monotonicMs() - sinceMs, isDone)
    if (isDone) this.#attemptDone(entry, state.stage === 'waiting')
    else this.#attemptFailed(entry)
    if (this.#failures.size === 0) this.#backoffsInARow = 0
    this.#startRequests()
  }

  #attemptDone(entry: OutboxEntry, wasWaiting: boolean): void {
    const { name } = entry
    this.#failures.delete(name)
    const next = this.#nextEntry(name)
    if (next !== undefined) this.#enqueue(name, next)
    if (wasWaiting && entry.stage !== 'waiting') this.#order.answered(entry)
  }

  #attemptFailed(entry: OutboxEntry): void {
    const { clock, connectivity } = this.#dependencies
    if (entry.stage === 'waiting' && connectivity.isReaching)
      this.#order.failed(entry, clock.monotonicMs())
    this.#failures.set(entry.name, this.#failuresOf(entry) + 1)
    this.#backOff(entry.name)
  }

  #failuresOf({ name }: OutboxEntry): number {
    return this.#failures.get(name) ?? 0
  }

  /**
   * A client's gateway may be a back end that has run since before a restore, and tells of none. A
   * dependent write would then leave right after its owner's hello, ahead of the lost writes that it
   * depends on (`restore-check.ts`). So a read fetches that hello first.
   */
  #needsHello(entry: OutboxEntry): boolean {
    if (!entry.isDependent || entry.stage !== 'waiting') return false
    return this.#isGranted('read', entry) && lacksServersHello(this.#dependencies)
  }

  async #isHeldBackAfterHello(entry: OutboxEntry): Promise<boolean> {
    await this.#read(entry.key)
    return !this.#isStillToSend(entry) || this.#outbox.dependents.holdsBack(entry)
  }

  /** Marks a waiting entry as sent, puts it, and acts on the owners' answer. */
  async #send(
    entry: OutboxEntry,
    state: Waiting,
    flight: Flight | undefined
  ): Promise<AttemptResult> {
    const wasSent = entry.mayBeStoredElsewhere
    if (!this.#isGranted('write', entry)) {
      const result = await this.#refuse(entry, 'forbidden', undefined)
      // This refusal may need no network. Without a pause, a week of refused writes would be
      // handled in one task, and block the event loop.
      await pause(this.#dependencies.clock, 0)
      return result
    }
    const marked = wasSent ? undefined : this.#outbox.markSent(entry)
    if (marked !== undefined) await marked
    const { invariants } = this.#outbox
    if (invariants.broken !== undefined) return 'done'
    invariants.assert(entry.mayBeStoredElsewhere, 'a write is marked as sent before it is sent')
    invariants.assert(!hasProvisionalDots(entry.seen.context), 'owners are sent real dots only')
    const predecessors = flight?.after ?? none
    // The earlier writes of the pipeline must have left this peer before this one does.
    if (predecessors.length > 0) await Promise.all(predecessors.map(({ left }) => left.promise))
    const outcome = await this.#put(entry, state, wasSent, flight)
    // An earlier attempt may have stored this write, and another write may have superseded it
    // since. The owners then remember only its request id, and answer with a placeholder for its
    // dot (a *provisional* dot). The entry is about to leave the outbox, so the key is read first.
    // Otherwise the view would fall back to the value from before this write.
    const isSuperseded = outcome.dot !== undefined && isProvisional(outcome.dot)
    const hasReadFailed = isSuperseded && (await this.#readBeforeLeaving(entry)) === undefined
    if (this.#isStopped) return 'done'
    if (hasReadFailed) return 'back off'
    const { status, dot, mayHaveHappened } = outcome
    if (flight !== undefined) this.#pipeline.ended(flight, status === 'ok')
    // A device accepts its user's write even if fewer than W peers can be reached.
    if (status === 'ok' || (lacksAbsentPeers(outcome) && dot !== undefined)) {
      this.#outbox.acknowledgements.apply(entry, outcome, wasSent)
      return 'done'
    }
    entry.mayBeStoredElsewhere = wasSent || mayHaveHappened
    // An earlier write of the pipeline may have caused the failure. This one is sent again when its
    // own rank is due, and only that answer counts.
    if (predecessors.length > 0) return 'done'
    return status === 'rejected'
      ? this.#handleRejection(entry, outcome)
      : this.#handleFailure(entry, outcome)
  }

  /**
   * Handles a write that the servers' validation has rejected. Its value may carry more than its
   * user's own change, such as an earlier edit that the owners lack. A *rebase* then helps: it
   * applies only that change to the owners' value (`rebasing.ts`).
   */
  async #handleRejection(entry: OutboxEntry, outcome: PutOutcome): Promise<AttemptResult> {
    const { entries, rebasing, acknowledgements } = this.#outbox
    // After a restore, the write may depend on one that another device is about to send again.
    if (entry.isAcceptedAndWaiting && this.#outbox.restores.areOthersResending) return 'back off'
    // A write that has missed a move is redirected (`moved-writes.ts`), so its call must not fail.
    if (saysMoved(outcome.reason)) {
      entry.accept()
      return this.#refuse(entry, 'rejected', outcome)
    }
    if (outcome.reason !== undefined && textOf(outcome.reason) === erasedReason)
      return this.#handleFailure(entry, outcome)
    const mayCarryMore = entry.change !== undefined || entries.of(entry.name).length > 1
    if (!mayCarryMore || !this.#isGranted('read', entry)) return this.#handleFailure(entry, outcome)
    // If this read fails, the write is tried again, and the rejection counts only after
    // `refusalTriesMax` attempts.
    const record = await this.ownersRecord(entry.key)
    if (!this.#isStillToSend(entry)) return 'done'
    if (record === undefined) {
      if (this.#failuresOf(entry) < refusalTriesMax) return 'back off'
      return this.#handleFailure(entry, outcome)
    }
    const next = entry.isIn(record) ? 'arrived' : await rebasing.afterRejection(entry, record)
    // The owners have the write after all, so it counts as acknowledged. The last argument,
    // `wasSent`, is true because an earlier attempt has stored it.
    if (next === 'arrived')
      acknowledgements.apply(entry, foundOutcome(this.#dependencies, entry), true)
    return next === 'rejected' ? this.#handleFailure(entry, outcome) : 'done'
  }

  /** Refuses the entry if the failure is final, and otherwise postpones it. */
  #handleFailure(entry: OutboxEntry, outcome: PutOutcome): AttemptResult | Promise<AttemptResult> {
    const { status } = outcome
    const reason = refusalReasons.find(each => each === status)
    if (reason !== undefined && !this.#isRefusalTransient(entry, reason))
      return this.#refuse(entry, reason, outcome)
    this.#outbox.failed.postponed(entry, outcome)
    return 'back off'
  }

  /**
   * Reads the key before it reports a refusal. Suppose that an attempt was stored but its answer
   * was lost, and then the user's grant ended. The next attempt is refused, and the user would hear
   * that a write has failed which everybody else can see.
   */
  async #refuse(
    entry: OutboxEntry,
    reason: RefusalReason,
    outcome: PutOutcome | undefined
  ): Promise<AttemptResult> {
    // The refusal came before the entry was on the disk, and its call waits only for the disk. That
    // call must resolve first. A refusal now would withdraw the write, whereas afterwards it is
    // kept for `peer.refused()`.
    if (this.#outbox.callersOptions(entry)?.until === 'saved here') return 'back off'
    // A ticket with the missing grant may arrive during the read below. The entry is then not
    // refused, but stays to be sent.
    const wasGranted = this.#isGranted('write', entry)
    const record = await this.#readBeforeLeaving(entry, outcome)
    if (record === undefined && this.#failuresOf(entry) < refusalTriesMax) return 'back off'
    if (!this.#isStillToSend(entry)) return 'done'
    // If the owners have the write, an earlier attempt has stored it. So it counts as acknowledged,
    // with `wasSent` set to true.
    if (record !== undefined && entry.isIn(record))
      this.#outbox.acknowledgements.apply(entry, foundOutcome(this.#dependencies, entry), true)
    else if (wasGranted || !this.#isGranted('write', entry))
      this.#outbox.failed.refused(entry, reason, outcome)
    return 'done'
  }

  /**
   * Reads the key before its entry leaves the local view. An entry leaves if it is refused, or if
   * the owners know it only as superseded. The owners' record may contain the write, so the view
   * must get that record first.
   *
   * The read is skipped if the peer has stopped, if a call is about to fail with the entry, or if
   * this device may not read the key. The result is then an empty record. It is `undefined` if the read
   * has failed.
   */
  async #readBeforeLeaving(
    entry: OutboxEntry,
    outcome?: PutOutcome
  ): Promise<WholeRecord | undefined> {
    const callFails = this.#hasCaller(entry) && !saysMoved(outcome?.reason)
    if (this.#isStopped || callFails || !this.#isGranted('read', entry)) return emptyRecord
    const read = await this.#read(entry.key)
    if (read.status === 'ok' && !this.#isStopped) this.#outbox.ownersAnswered(entry.key, read)
    return read.status === 'ok' || read.status === 'too-large' ? read.record : undefined
  }

  /** True if the owners' refusal is probably out of date soon, so that the write is sent again. */
  #isRefusalTransient(entry: OutboxEntry, reason: RefusalReason): boolean {
    const failures = this.#failuresOf(entry)
    // The ticket here has the grant, so the owners have probably checked an earlier ticket. They
    // learn of a new one within seconds.
    if (reason === 'forbidden') return failures < forbiddenTriesMax
    // Just after the user's role has changed, a server may still validate by the earlier role.
    if (reason === 'rejected') return this.#dependencies.tickets?.hasNewLabels === true
    if (reason !== 'list-full' || this.#hasCaller(entry)) return false
    // Offline, a user deleted an item of a full list and added another. Different keys are sent
    // side by side, so the addition may have overtaken the delete that makes space for it. If no
    // such delete waits, one may have been answered just now, so the write gets one more try.
    return this.#hasSendableDeleteIn(listOf(entry)) || failures === 0
  }

  /** A delete that waits for the puts of its batch does not count: it may wait for this write. */
  #hasSendableDeleteIn(list: string): boolean {
    const { entries } = this.#outbox
    for (const { value, name } of entries.at.waiting.entries.values()) {
      if (value !== undefined || listOf({ name }) !== list) continue
      if (!entries.of(name).some(entry => entries.awaitsPuts(entry))) return true
    }
    return false
  }

  /**
   * Says whether this device may coordinate the write itself. With `'ever'` it must not. With
   * `'once-forwarded'` it may only as long as no other peer can have got the put. With `undefined`
   * it always may.
   *
   * Suppose that a server has stored an attempt, and its answer was lost. A server would recognise
   * the retry. This device would mint a second dot, and the user could see the write come back
   * beside a later one. The device takes that risk only while no server can be reached, so that the
   * other devices get the write.
   */
  #notHere({ key }: OutboxEntry, wasSent: boolean): PutCall['notHere'] {
    if (reachableServers(this.#dependencies, key).length === 0) return undefined
    return wasSent ? 'ever' : 'once-forwarded'
  }

  /** Sends the entry as one put of the protocol. */
  #put(
    entry: OutboxEntry,
    state: Waiting,
    wasSent: boolean,
    flight: Flight | undefined
  ): Promise<PutOutcome> {
    const { calls, protocol, options, metrics } = this.#dependencies
    const { key, value, request, isUpdate, expiresAtMs, bytes } = entry
    const asked = this.#outbox.callersOptions(entry) ?? options
    const subject = {
      kind: 'write',
      signal: undefined,
      bytes,
      timeoutMs: putTimeoutMs(asked.timeoutMs, bytes, this.#failuresOf(entry) + 1)
    } as const
    metrics.count('put.started')
    const outcome = calls.run(subject, (call, failed, timeoutMs) => {
      const w = protocol.writeQuorum(key, asked.w)
      // Once a write is accepted, it may arrive days late. So its put says when it was made, which
      // 'last-write-wins' needs. Successive offline edits of a key are coalesced into one entry,
      // and are called a *series*. The put names its series, so that the owners recognise the
      // earlier edits that this write has replaced (`entry.ts`).
      const madeAtMs = state.isAccepted ? entry.madeAtMs : 0
      const series = state.isAccepted ? entry.seriesToSend : none
      const put = {
        key,
        seen: entry.seenToSend,
        value,
        request,
        w,
        sloppy: true,
        timeoutMs,
        isUpdate,
        expiresAtMs,
        madeAtMs,
        series,
        capture: this.#outbox.events.captureOf(entry)
      }
      const order = flight && {
        via: flight.via,
        turn: flight.turn,
        after: flight.after.map(({ turn }) => turn)
      }
      protocol.put(call, { ...put, order, notHere: this.#notHere(entry, wasSent) }, failed)
      flight?.left.resolve()
    })
    return outcome as Promise<PutOutcome>
  }

  /**
   * Finds out whether an acknowledged entry is safe. For a `held` entry, it first asks the servers
   * whether the write has reached them. Then it reads the key, and the entry is sent again only if
   * the owners lack it. Sending it without that read would be unsafe. If the write was superseded
   * long ago, an owner could take it for a new write, and the user would see the old value come
   * back.
   */
  async #verify(entry: OutboxEntry, receipt: Receipt): Promise<AttemptResult> {
    const { key, name, stage } = entry
    const isUnchanged = (): boolean =>
      !this.#isStopped && entry.stage === stage && this.#outbox.entries.contains(entry)
    const mayRead = this.#isGranted('read', entry)
    if (stage === 'held' && mayRead) {
      const isSafe =
        !hasServers(this.#dependencies) ||
        (await serverCopies(this.#dependencies, key)).some(copy => entry.isIn(copy))
      if (!isUnchanged()) return 'done'
      if (isSafe) {
        this.#outbox.acknowledgements.reachedServer(entry, receipt)
        return 'done'
      }
      // The devices that have the write hand it to a server as soon as they reach one. So they get
      // one pause for that, before a read asks whether they still have it.
      if (!this.#failures.has(name)) return 'back off'
    }
    const read = mayRead ? await this.#read(key) : undefined
    if (read?.status === 'ok' && !this.#isStopped) this.#outbox.ownersAnswered(key, read)
    if (!isUnchanged()) return 'done'
    if (read !== undefined && read.status !== 'ok') return 'back off'
    this.#unverified.delete(entry)
    const mayHaveIt = read !== undefined && mayContain(read.record, entry)
    if (mayHaveIt) this.#outbox.delivered.foundAtOwners(entry, read.record)
    else this.#outbox.delivered.missingAtOwners(entry, receipt)
    // A `held` entry that the owners still have is not safe yet, so it is verified again after a
    // pause.
    return mayHaveIt && stage !== 'delivered' ? 'back off' : 'done'
  }

  /** The owners' record, which the view gets too. `undefined` if the read has failed. */
  async ownersRecord(key: Uint8Array): Promise<WholeRecord | undefined> {
    const read = await this.#read(key).catch(() => undefined)
    if (read?.status !== 'ok' || this.#isStopped) return undefined
    this.#outbox.ownersAnswered(key, read)
    return read.record
  }

  #read(key: Uint8Array): Promise<GetOutcome> {
    const { calls, protocol, options } = this.#dependencies
    const r = Math.max(Math.min(options.r, protocol.countedOwners(key).length), 1)
    const outcome = calls.run(
      { kind: 'read', signal: undefined, bytes: 0, timeoutMs: options.timeoutMs },
      (call, failed, timeoutMs) =>
        protocol.read(call, { key, r, timeoutMs, sloppy: true, known: undefined }, failed)
    )
    return outcome as Promise<GetOutcome>
  }

  /**
   * True for an entry that is marked to be verified, and whose key this device may still read. Only
   * a read can show that the owners have lost a write, and the grant to read may have ended since
   * the entry was marked.
   */
  #needsVerifying(entry: OutboxEntry): boolean {
    return this.#unverified.has(entry) && this.#isGranted('read', entry)
  }

  /** During a read, the entry may be acknowledged, replaced or withdrawn, or the peer may stop. */
  #isStillToSend(entry: OutboxEntry): boolean {
    return !this.#isStopped && entry.stage === 'waiting' && this.#outbox.entries.contains(entry)
  }

  /** True while a call waits for the entry. */
  #hasCaller(entry: OutboxEntry): boolean {
    return this.#outbox.callersOptions(entry) !== undefined
  }

  #isGranted(right: 'read' | 'write', { key }: OutboxEntry): boolean {
    return this.#dependencies.tickets?.grants(right, key) ?? true
  }

  /** Puts a key aside until the present pause ends, and begins a pause if none is running. */
  #backOff(name: string): void {
    if (this.#isStopped) return
    this.#backingOff.add(name)
    if (this.#cancelBackoff !== undefined || !this.#dependencies.connectivity.isReaching) return
    const delayMs = backoffMs(++this.#backoffsInARow, backoff)
    this.#cancelBackoff = this.#dependencies.clock.schedule(delayMs, () => this.#endBackoff())
  }

  #endBackoff(): void {
    this.#cancelBackoff?.()
    this.#cancelBackoff = undefined
    if (!this.#dependencies.connectivity.isReaching) return
    for (const name of this.#backingOff) this.#backlog.push(name)
    this.#backingOff.clear()
    this.#startRequests()
  }

  #reportInternalError(error: unknown): void {
    const message =
      'A write of the outbox could not be sent, and is tried again: ' +
      (error instanceof Error ? error.message : 'unknown')
    this.#dependencies.events.emit('error', {
      code: 'ERR_INTERNAL',
      message,
      outcome: 'indeterminate'
    })
  }
}

/**
 * The timeout of a put's `attempt`, counted from 1. A value that is too large for the link's speed
 * gets more time at each attempt, or it would never arrive.
 */
function putTimeoutMs(askedMs: number, bytes: number, attempt: number): number {
  const firstMs = askedMs + Math.max(bytes - smallBytesMax, 0) / bytesPerMsMin.first
  const longestMs = askedMs + bytes / bytesPerMsMin.ever
  return Math.min(Math.floor(backoffMs(attempt, { firstMs, longestMs })), timeoutMsMax)
}

/**
 * True if the record has the entry's write, or cannot tell. A context that is full may have
 * forgotten the write's actor. Sent again, the write could come back beside the value that has
 * superseded it.
 */
function mayContain(record: WholeRecord, entry: OutboxEntry): boolean {
  return entry.isIn(record) || record.context.vector.size >= actorsMaxOf(record.context)
}

/**
 * A first-in, first-out queue. A plain array would not do, because its `shift` moves all other
 * items.
 */
class Queue {
  #items: string[] = []
  #first = 0

  push(item: string): void {
    this.#items.push(item)
  }

  shift(): string | undefined {
    const item = this.#items[this.#first]
    if (item !== undefined && ++this.#first * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#first)
      this.#first = 0
    }
    return item
  }

  clear(): void {
    this.#items = []
    this.#first = 0
  }
}
