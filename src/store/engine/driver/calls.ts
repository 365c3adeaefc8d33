/**
 * The table of pending calls, which connects a caller's promise to the protocol's state machine. A
 * *call* is one request to the protocol. It gets a number, and passes admission control
 * (`call-queue.ts`). The protocol reports the outcome under that number. Each call is settled
 * exactly once, or refused before it begins.
 *
 * An *operation* is what the application has asked for, such as an update, and may make several
 * calls. Operations are only counted here, to bound them and to wait for them at a stop.
 */
import { StoreError, type WriteOutcome } from '../../../dynamo/core/errors.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import { requestBytesInFlightMax, requestsInFlightMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { CallOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { CallQueue, type QueueEntry, type QueuedCall, type QueueRefusal } from './call-queue.ts'
import type { BeginCall, CallSubject } from './call-subject.ts'
import { OverloadRetries } from './overload-retries.ts'

/**
 * True for a call whose timeout in the queue is an idle timeout: it does not run out while other
 * calls are being served. That suits a slow phone, where the queue is long and nothing is wrong.
 * There are two exceptions. A server (`durable`) sheds load instead. And if the caller has set
 * `timeoutMs` itself (`named` lists the options that it gave), that counts from the moment of the
 * call.
 */
export function hasIdleTimeout(
  { durable }: { readonly durable: boolean },
  { named }: { readonly named: readonly string[] }
): boolean {
  return !durable && !named.includes('timeoutMs')
}

/**
 * A call, from its place in the queue to its outcome. It is a class and no object literal, for
 * speed. When many objects from one literal live long, as in a burst of calls, V8 allocates all
 * later ones in its old generation, where they are costly to collect.
 */
class PendingCall implements QueuedCall {
  readonly kind: QueuedCall['kind']
  readonly bytes: number
  readonly timeoutMs: number
  readonly hasIdleTimeout: boolean
  readonly request: CallSubject['request']
  readonly begin: QueuedCall['begin']
  readonly refuse: QueuedCall['refuse']
  readonly entry: QueueEntry
  resolve!: (outcome: CallOutcome) => void
  reject!: (error: StoreError) => void
  /** Stops listening to the caller's signal for this call. */
  release: (() => void) | undefined
  hasBegun = false

  constructor(
    queue: CallQueue,
    subject: CallSubject,
    begin: QueuedCall['begin'],
    refuse: QueuedCall['refuse']
  ) {
    this.kind = subject.kind
    this.bytes = subject.bytes
    this.timeoutMs = subject.timeoutMs
    this.hasIdleTimeout = subject.hasIdleTimeout === true
    this.request = subject.request
    this.begin = begin
    this.refuse = refuse
    this.entry = queue.entry(this)
  }
}

export interface CallsDependencies {
  readonly clock: Clock
  readonly random: Random
  readonly metrics: Metrics
  /** @default `requestsInFlightMax` */
  readonly inFlightMax?: number | undefined
  /** Called when a caller stops waiting. */
  abandon(call: number): void
}

export class Calls {
  /**
   * When an operation last ended, or took a step. It is updated only while somebody waits in {@link
   * idle}, because nobody else needs it.
   */
  progressMs = Number.NEGATIVE_INFINITY
  /** How often {@link advanced} has been called. */
  steps = 0
  readonly #pending = new InFlightMap<number, PendingCall>()
  readonly #callsBySignal = new WeakMap<AbortSignal, Set<number>>()
  readonly #idleWaiters: (() => void)[] = []
  readonly #dependencies: CallsDependencies
  readonly #queue: CallQueue
  readonly #retries: OverloadRetries
  readonly #inFlightMax: number
  #operations = 0
  /** The number of the latest call. */
  #lastCall = 0
  #closed: StoreError | undefined
  /** The latest overload error, which further refusals may share. See `#overloaded`. */
  #lastOverload:
    | { readonly reason: string; readonly atMs: number; readonly error: StoreError }
    | undefined

  constructor(dependencies: CallsDependencies) {
    this.#dependencies = dependencies
    this.#inFlightMax = dependencies.inFlightMax ?? requestsInFlightMax
    this.#queue = new CallQueue(dependencies.clock)
    this.#retries = new OverloadRetries({
      ...dependencies,
      attempt: (subject, begin, onShed) => this.#attempt(subject, begin, onShed)
    })
  }

  /** Caller operations in progress. Each makes a sequence of calls and may wait between them. */
  get operations(): number {
    return this.#operations
  }

  /** Calls that an overload has refused, and that wait for their next attempt. */
  get paused(): number {
    return this.#retries.pausedCalls
  }

  /**
   * Makes room for one more operation, or throws `ERR_OVERLOADED`. At the limit, the oldest call in
   * the queue is refused in favour of the new operation. If none is queued, `others` may refuse one
   * instead. That is the keys' locks, at which calls wait too.
   */
  mustHaveCapacity(others?: { refuseOldest(error: StoreError): boolean }): void {
    if (this.#operations < this.#inFlightMax || this.#queue.refuseOldest()) return
    const error = this.#overloaded(tooMany(this.#inFlightMax))
    if (others?.refuseOldest(error) !== true) throw error
  }

  /** An operation begins; {@link ended} must follow. */
  began(): void {
    this.#operations += 1
  }

  /** A long operation calls this after each of its steps, to show that it is making progress. */
  advanced(): void {
    this.steps += 1
    this.#recordProgress()
  }

  ended(): void {
    this.#recordProgress()
    this.#operations -= 1
    if (this.#operations === 0) for (const resolve of this.#idleWaiters.splice(0)) resolve()
  }

  /**
   * Starts a call with a fresh number when it leaves the queue, and waits for its outcome, or for
   * the signal.
   */
  run(subject: CallSubject, begin: BeginCall): Promise<CallOutcome> {
    return subject.retryOnOverload === true
      ? this.#retries.run(subject, begin)
      : this.#attempt(subject, begin)
  }

  /**
   * Makes one attempt of a call. `onShed` is called if the queue refuses it long before its
   * timeout, because of a lasting overload.
   */
  #attempt(subject: CallSubject, begin: BeginCall, onShed?: () => void): Promise<CallOutcome> {
    const { signal, bytes, timeoutMs } = subject
    if (signal?.aborted === true) return Promise.reject(aborted(undefined, signal))
    if (this.#closed !== undefined) return Promise.reject(ended(this.#closed, undefined))
    // Calls that pause before a retry are not in the queue, but their bytes count towards its
    // limit.
    if (!this.#queue.ensureCapacity(bytes + this.#retries.pausedBytes))
      return Promise.reject(this.#overloaded(tooMany(this.#inFlightMax)))
    this.#lastCall += 1
    const call = this.#lastCall
    const pending: PendingCall = new PendingCall(
      this.#queue,
      subject,
      waitedMs => {
        // Say that many queued calls share one signal, and it aborts. The abort of the first call
        // frees its slot, and the queue begins this call before its own turn to be aborted.
        // Aborting it right here would free the slot for the next such call, and so recurse through
        // the whole queue. So the abort is deferred.
        if (signal?.aborted === true) return queueMicrotask(() => this.#abort(call, signal))
        pending.hasBegun = true
        begin(
          call,
          error => this.#remove(call)?.reject(error),
          Math.max(Math.floor(timeoutMs - waitedMs), 1)
        )
      },
      reason => {
        if (reason === 'shed') onShed?.()
        this.#remove(call)?.reject(this.#overloaded(this.#refusalText(reason, timeoutMs)))
      }
    )
    return new Promise((resolve, reject) => {
      pending.resolve = resolve
      pending.reject = reject
      pending.release = this.#listen(call, signal)
      this.#pending.set(call, pending)
      this.#queue.join(pending.entry)
    })
  }

  settle(call: number, outcome: CallOutcome): void {
    const status = 'status' in outcome ? outcome.status : 'ok'
    const pending = this.#remove(call, status === 'ok')
    if (pending === undefined) return
    if (status === 'overloaded') this.#queue.noteOverload(pending.entry)
    pending.resolve(outcome)
  }

  /** Resolves when no operation is under way. */
  async idle(): Promise<void> {
    if (this.#operations > 0) await new Promise<void>(resolve => this.#idleWaiters.push(resolve))
  }

  /** Fails all pending calls with the code and message of `reason`, and accepts no more. */
  close(reason: StoreError): void {
    this.#closed = reason
    this.#retries.close()
    // End queued calls first, or they would start in the slots that running calls free.
    const open = [...this.#pending].toSorted(
      ([, a], [, b]) => Number(a.hasBegun) - Number(b.hasBegun)
    )
    for (const [call, pending] of open) {
      const error = ended(reason, writeOf(pending))
      this.#remove(call)?.reject(error)
    }
  }

  #recordProgress(): void {
    if (this.#idleWaiters.length > 0) this.progressMs = this.#dependencies.clock.monotonicMs()
  }

  /**
   * Calls with the same signal share one listener. A signal compares each new listener with all that
   * it has, so a listener for each call of a burst would take quadratic time.
   */
  #listen(call: number, signal: AbortSignal | undefined): (() => void) | undefined {
    if (signal === undefined) return undefined
    const calls = this.#callsBySignal.get(signal) ?? new Set()
    if (calls.size === 0) {
      this.#callsBySignal.set(signal, calls)
      signal.addEventListener('abort', this.#onAbort)
    }
    calls.add(call)
    return () => {
      calls.delete(call)
      if (calls.size === 0) signal.removeEventListener('abort', this.#onAbort)
    }
  }

  readonly #onAbort = ({ target }: Event): void => {
    const signal = target as AbortSignal
    for (const call of this.#callsBySignal.get(signal) ?? []) this.#abort(call, signal)
  }

  #abort(call: number, signal: AbortSignal): void {
    const pending = this.#pending.get(call)
    if (pending === undefined) return
    const error = aborted(writeOf(pending), signal)
    this.#remove(call)
    this.#dependencies.abandon(call)
    pending.reject(error)
  }

  /**
   * Takes a call out of the table and the queue. `isServed` is true if the call has succeeded. The
   * queue then uses its latency to adjust how many calls run at once.
   */
  #remove(call: number, isServed = false): PendingCall | undefined {
    const pending = this.#pending.get(call)
    if (pending === undefined) return undefined
    this.#pending.delete(call)
    pending.release?.()
    this.#queue.leave(pending.entry, isServed)
    return pending
  }

  #refusalText(reason: QueueRefusal, timeoutMs: number): string {
    if (reason === 'full') return tooMany(this.#inFlightMax)
    return reason === 'late' ? tooLate(timeoutMs) : shed(timeoutMs)
  }

  /**
   * Calls refused together for the same reason share one error: creating it is the main cost of a
   * refusal.
   */
  #overloaded(reason: string): StoreError {
    this.#dependencies.metrics.count('request.overloaded')
    const nowMs = this.#dependencies.clock.monotonicMs()
    if (this.#lastOverload?.reason === reason && nowMs - this.#lastOverload.atMs < sharedMs)
      return this.#lastOverload.error
    const error = new StoreError(
      'ERR_OVERLOADED',
      `${reason} Nothing was done. Wait for some to finish, then try again.`,
      {
        details: { inFlightMax: this.#inFlightMax, bytesInFlightMax: requestBytesInFlightMax }
      }
    )
    this.#lastOverload = { reason, atMs: nowMs, error }
    return error
  }
}

/** How long refusals share one error. */
const sharedMs = 10

function tooMany(inFlightMax: number): string {
  return (
    'This peer has as many requests in flight as it may: ' +
    `${inFlightMax}, or ${requestBytesInFlightMax} bytes of writes.`
  )
}

function tooLate(timeoutMs: number): string {
  return (
    `This request waited ${timeoutMs} ms for its turn: ` +
    'this peer has more in flight than the cluster answers in that time.'
  )
}

function shed(timeoutMs: number): string {
  return (
    'This peer is overloaded: it keeps getting more requests than the cluster answers, ' +
    `so it did not let this one wait for its timeout of ${timeoutMs} ms.`
  )
}

/**
 * The request id of the call's write, if the call has begun, so that the write may have happened.
 */
function writeOf(pending: PendingCall): RequestId | undefined {
  return pending.hasBegun ? pending.request?.() : undefined
}

/** The error for an aborted call. It includes the request id if a write has started. */
export function aborted(request: RequestId | undefined, signal: AbortSignal): StoreError {
  const message =
    request === undefined ? 'The request was aborted.' : `The request was aborted; ${mayAppear}`
  return new StoreError('ERR_ABORTED', message, {
    ...interruptedOutcome(request),
    cause: signal.reason
  })
}

function ended({ code, message }: StoreError, request: RequestId | undefined): StoreError {
  return new StoreError(
    code,
    request === undefined ? message : `${message} The write was not acknowledged; ${mayAppear}`,
    interruptedOutcome(request)
  )
}

const mayAppear = 'it may still become visible. A retry with details.requestId cannot count twice.'

/** The outcome of an interrupted call: its write may have been applied. */
function interruptedOutcome(requestId: RequestId | undefined): {
  readonly outcome: WriteOutcome
  readonly details: Readonly<Record<string, unknown>>
} {
  return requestId === undefined
    ? { outcome: 'none', details: {} }
    : { outcome: 'indeterminate', details: { requestId } }
}
