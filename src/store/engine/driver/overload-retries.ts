/**
 * Repeats a call that an overload has refused, unless `retryOnOverload` is false. Only the request
 * to the owners is repeated, so a write keeps its id, and no function of the app runs again.
 *
 * The pauses are an exponential backoff with jitter. All attempts share the call's one timeout, and
 * each tells the server only the time that is left of it. So a server does not store a write whose
 * caller has given up. It also means that an overloaded server prefers new calls to retries,
 * because new calls have more time left.
 *
 * While new calls are being refused, a paused call makes no attempt, as behind a circuit breaker.
 * Say that Ada sends three times what the disks can store. Her new calls alone keep them busy. A
 * retry has less time than those, so one owner may store it while the others refuse it. That work
 * is wasted, and the ring would acknowledge far fewer writes.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { requestBytesInFlightMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { CallOutcome, PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { within } from '../../support/wait.ts'
import type { BeginCall, CallSubject } from './call-subject.ts'
import { PausedWrites, type OrderedWrite } from './paused-writes.ts'

/** A pause takes between half and all of the delay of this backoff. */
const pauseBackoff = { firstMs: 400, longestMs: 3200 } as const
/**
 * The pauses leave this part of the timeout for the last attempt. With less time, its answer would
 * only come too late.
 */
const lastAttempt = { share: 0.2, msMax: 1000 } as const
/** A paused call goes on once no new call has been refused for this part of its timeout. */
const quiet = { share: 0.2, msMax: 1000 } as const

export interface OverloadRetriesDependencies {
  readonly clock: Clock
  readonly random: Random
  readonly metrics: Metrics
  /**
   * Makes one attempt, or rejects if the call is aborted or the peer has stopped. It calls `onShed`
   * if this peer's own queue of calls is overloaded, and refuses the attempt long before its
   * timeout.
   */
  attempt(subject: CallSubject, begin: BeginCall, onShed: () => void): Promise<CallOutcome>
}

/**
 * Runs calls with retries. Each call is given as a `subject`, which has its timeout, its size and
 * its signal, and a function `begin`, which starts one attempt (`call-subject.ts`).
 */
export class OverloadRetries {
  /** The bytes of the calls that pause. They still count as in flight, so memory stays bounded. */
  pausedBytes = 0
  readonly #dependencies: OverloadRetriesDependencies
  readonly #wakers = new Set<() => void>()
  readonly #pausedWrites = new PausedWrites()
  /** The latest call whose first attempt an overload has refused. */
  #lastRefused: { readonly subject: CallSubject; readonly atMs: number } | undefined
  #lastSequenceNumber = 0
  #isClosed = false

  constructor(dependencies: OverloadRetriesDependencies) {
    this.#dependencies = dependencies
  }

  get pausedCalls(): number {
    return this.#wakers.size
  }

  /** Runs a call, and repeats it while an overload refuses it and its timeout allows. */
  async run(subject: CallSubject, begin: BeginCall): Promise<CallOutcome> {
    // A write with a `key` must not overtake a refused write of that key, so it gets a number.
    const { key } = subject
    if (key === undefined) return this.#retry(subject, begin, undefined)
    this.#lastSequenceNumber += 1
    const write: OrderedWrite = {
      key,
      sequenceNumber: this.#lastSequenceNumber,
      isRefused: false,
      waiters: new Set()
    }
    try {
      return await this.#retry(subject, begin, write)
    } finally {
      this.#pausedWrites.ended(write)
    }
  }

  /** Ends all pauses when the peer stops. The next attempts then fail with the reason. */
  close(): void {
    this.#isClosed = true
    for (const wake of this.#wakers) wake()
  }

  async #retry(
    subject: CallSubject,
    begin: BeginCall,
    write: OrderedWrite | undefined
  ): Promise<CallOutcome> {
    const { clock, metrics } = this.#dependencies
    const lastAttemptMs = Math.min(lastAttempt.share * subject.timeoutMs, lastAttempt.msMax)
    let endsAtMs = clock.monotonicMs() + subject.timeoutMs
    const beginAndExtendDeadline: BeginCall = (call, failed, queueLeftMs) => {
      // On a device, the time that the first attempt has waited in the queue may not count against
      // the timeout (`hasIdleTimeout` in `calls.ts`). So the deadline moves to what the queue says
      // is left.
      endsAtMs = Math.max(endsAtMs, clock.monotonicMs() + queueLeftMs)
      begin(call, failed, queueLeftMs)
    }
    /** The time that is left for pauses, before the last attempt must begin. */
    const spareMs = (): number => Math.floor(endsAtMs - lastAttemptMs - clock.monotonicMs())
    const leftMs = (): number => Math.max(Math.floor(endsAtMs - clock.monotonicMs()), 1)
    let hasPaused = false
    /** The latest attempt that may have stored the write. */
    let indeterminate: PutOutcome | undefined
    for (let retries = 0; ; retries++) {
      let isShed = false
      // 1. Wait for the paused writes of this key that were made earlier (`paused-writes.ts`).
      for (;;) {
        const earlier = write && this.#writeToWaitFor(subject, write)
        if (write === undefined || earlier === undefined || spareMs() <= 0) break
        this.#pausedWrites.paused(write)
        await this.#pause(subject, spareMs(), earlier)
        hasPaused = true
      }
      // 2. Make an attempt. The call ends unless an overload refuses it, and time is left.
      const next = hasPaused ? { ...subject, timeoutMs: leftMs(), hasIdleTimeout: false } : subject
      /** Ends the call with this attempt's refusal, if it gets no further attempt. */
      let giveUp: () => CallOutcome
      try {
        const outcome = await this.#dependencies.attempt(
          next,
          beginAndExtendDeadline,
          () => (isShed = true)
        )
        if (!isOverload(outcome) || spareMs() <= 0)
          return hasPaused ? afterRetries(outcome, indeterminate, spareMs() <= 0) : outcome
        if (outcome.kind === 'put' && outcome.mayHaveHappened) indeterminate = outcome
        giveUp = () => afterRetries(outcome, indeterminate, true)
      } catch (error) {
        // Only an attempt that this peer's own queue has refused (`isShed`) is repeated.
        if (!isShed || spareMs() <= 0) return outcomeOrThrow(error, indeterminate)
        giveUp = () => outcomeOrThrow(error, indeterminate)
      }
      // 3. Back off, and go on waiting while new calls are refused.
      if (retries === 0) this.#lastRefused = { subject, atMs: clock.monotonicMs() }
      if (write !== undefined) {
        write.isRefused = true
        this.#pausedWrites.paused(write)
      }
      await this.#pause(subject, Math.min(this.#pauseMs(retries), spareMs()))
      while (this.#isOverloadLasting(subject, spareMs() + lastAttemptMs)) {
        if (spareMs() <= 0) return giveUp()
        await this.#pause(subject, Math.min(this.#pauseMs(0), spareMs()))
      }
      metrics.count('request.retried')
      hasPaused = true
    }
  }

  /**
   * The earlier write that this one must wait for. A call that has ended, or that exceeds the limit
   * of bytes, waits for none, so that its attempt fails at once.
   */
  #writeToWaitFor({ bytes, signal }: CallSubject, write: OrderedWrite): OrderedWrite | undefined {
    if (this.#isClosed || signal?.aborted === true) return undefined
    if (this.pausedBytes + bytes > requestBytesInFlightMax) return undefined
    return this.#pausedWrites.before(write)
  }

  /**
   * True if another call of this kind, with at least the `leftMs` of this one, has just been
   * refused. It is false for a call that has ended, so that its attempt fails at once.
   */
  #isOverloadLasting(subject: CallSubject, leftMs: number): boolean {
    const last = this.#lastRefused
    if (last === undefined || this.#isClosed || subject.signal?.aborted === true) return false
    const quietMs = Math.min(quiet.share * subject.timeoutMs, quiet.msMax)
    return (
      last.subject !== subject &&
      last.subject.kind === subject.kind &&
      last.subject.timeoutMs >= leftMs &&
      this.#dependencies.clock.monotonicMs() - last.atMs < quietMs
    )
  }

  #pauseMs(retries: number): number {
    const limitMs = backoffMs(retries + 1, pauseBackoff)
    const [jitter = 0] = this.#dependencies.random.bytes(1)
    return Math.ceil((limitMs / 2) * (1 + jitter / 255))
  }

  /** The pause is over early if the call of the `earlier` write ends. */
  async #pause(
    { bytes, signal }: CallSubject,
    delayMs: number,
    earlier?: OrderedWrite
  ): Promise<void> {
    if (this.#isClosed || signal?.aborted === true) return
    let wake: () => void
    const paused = within(this.#dependencies.clock, delayMs, done => (wake = done))
    const end = (): void => wake()
    this.pausedBytes += bytes
    this.#wakers.add(end)
    earlier?.waiters.add(end)
    signal?.addEventListener('abort', end)
    await paused
    signal?.removeEventListener('abort', end)
    this.#wakers.delete(end)
    earlier?.waiters.delete(end)
    this.pausedBytes -= bytes
  }
}

/**
 * True if the owners have refused or missed the call for their load, so that a later try may work.
 */
function isOverload(outcome: CallOutcome): boolean {
  if (!('status' in outcome)) return false
  const { status } = outcome
  return (
    status === 'overloaded' ||
    status === 'declined' ||
    (status === 'quorum' && outcome.kind === 'put' && outcome.isOverload)
  )
}

/** Returns the outcome of the whole call, of which `last` is only the last attempt. */
function afterRetries(
  last: CallOutcome,
  indeterminate: PutOutcome | undefined,
  isOutOfTime: boolean
): CallOutcome {
  if (last.kind !== 'put' || last.status === 'ok') return last
  return {
    ...last,
    mayHaveHappened: last.mayHaveHappened || indeterminate !== undefined,
    // The pauses have left the last attempt little time. So if it has missed its quorum, that is
    // reported as an overload, and not as a sign that the owners are away.
    isOverload: last.isOverload || (last.status === 'quorum' && isOutOfTime)
  }
}

/** Ends a call after an error, which must not hide that an earlier attempt may have stored it. */
function outcomeOrThrow(error: unknown, indeterminate: PutOutcome | undefined): CallOutcome {
  if (indeterminate === undefined || !isStoreError(error)) throw error
  if (error.code === 'ERR_OVERLOADED') return indeterminate
  throw asIndeterminate(error, indeterminate)
}

function asIndeterminate(error: StoreError, { request }: PutOutcome): StoreError {
  if (error.outcome === 'indeterminate') return error
  return new StoreError(
    error.code,
    `${error.message} An earlier attempt may still become visible. ` +
      'A retry with details.requestId cannot count twice.',
    {
      outcome: 'indeterminate',
      details: { ...error.details, requestId: request },
      cause: error.cause
    }
  )
}
