/**
 * A tab's calls that have no answer yet. The *leader* is the tab that runs the peer, and a *route*
 * is the connection to it (`route.ts`). Each new leader gets all open calls again, in the order in
 * which they were made. Each such sending is an *attempt*. A write that fails after an unanswered
 * attempt may have been executed, so its error says `indeterminate`.
 *
 * During a call the leader may ask the caller a *question*, such as for the result of an update's
 * function. That goes through the callback `back`.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import {
  requestBytesInFlightMax,
  requestsInFlightMax,
  tombstoneGraceMsMin
} from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { CallerGone } from '../../engine/runtime/caller-gone.ts'
import { tickMs, type Route } from './route.ts'
import type { AskedCaller } from '../service/service.ts'
import {
  callTable,
  type AnswerOf,
  type CallerOf,
  type CallName,
  type InputOf
} from '../service/call-table.ts'

/**
 * How long a call without its own `timeoutMs` waits for a leader, while neither the call nor the
 * leader's start makes progress. A hanging leader is replaced well within it.
 */
export const leaderWaitMs = 30_000

/** The function by which a call reaches its caller. For a stream it takes the items. */
type BackOf<Name extends CallName> =
  AnswerOf<Name> extends AsyncIterable<infer Item>
    ? (item: Item) => Promise<void>
    : Required<CallerOf<Name>> extends { back: infer Back }
      ? Back
      : never

type ResultOf<Name extends CallName> = AnswerOf<Name> extends Promise<infer Result> ? Result : void

interface CallOptions<Back> {
  readonly signal?: AbortSignal | undefined
  /** How long the call waits for a leader. */
  readonly timeoutMs?: number | undefined
  readonly bytes?: number
  /**
   * How long the leader's commit of this write may take. The leader is silent meanwhile, which must
   * not count as a lack of progress.
   */
  readonly commitMs?: number
  /** Returns the callback through which the leader reaches the caller during one attempt. */
  readonly attempt?: () => Back
  /**
   * Only for a write: returns the request id that an attempt may have used. A call that makes many
   * writes, such as a batch or a clear, has no single id, and returns `''`. The result is
   * `undefined` if the call cannot have written anything. `hasLostLeader` is true if a leader went
   * away after it had got the call.
   */
  readonly requestId?: (hasLostLeader: boolean) => string | undefined
  /** Called before the call is sent again. It may change the input. */
  readonly beforeResending?: () => void
  /**
   * True for a watch. A new leader gets a watch only after it has answered the repeated writes (see
   * `setRoute`).
   */
  readonly showsWrites?: boolean
}

interface OpenCall extends PromiseWithResolvers<unknown> {
  readonly name: CallName
  readonly input: readonly unknown[]
  readonly options: CallOptions<AskedCaller['back']>
  attempts: number
  /** True if a leader went away after it had got the call. */
  hasLostLeader?: boolean
  /**
   * The wall time by which `#isTooOld` judges the call. It is that of the first attempt, and is
   * renewed whenever the caller answers a leader's question in time (`#writeAdvanced`).
   */
  sentMs?: number
  /** The monotonic time of the leader's last question, plus `commitMs`. */
  progressMs?: number
  /** How long the call has waited for a leader, counted in ticks that had none. */
  waitedMs: number
}

export class OpenCalls {
  readonly #calls = new Set<OpenCall>()
  #route: Route | undefined
  /** The error for new calls. A stopping tab first drains its calls, which sets this error. */
  #refusal: StoreError | undefined
  /** True once the drain is over, and the calls that were still open have failed. */
  #isClosed = false
  #requests = 0
  #bytes = 0
  #answeredMs = -Infinity
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * When a request last made progress. A stopping tab waits for its calls as long as this advances.
   */
  get progressMs(): number {
    return [...this.#calls].reduce(
      (latest, { progressMs = latest }) => Math.max(latest, progressMs),
      this.#answeredMs
    )
  }

  mustBeOpen(): void {
    if (this.#refusal !== undefined) throw this.#refusal
  }

  async run<Name extends CallName>(
    name: Name,
    input: InputOf<Name>,
    options: CallOptions<BackOf<Name>> = {}
  ): Promise<ResultOf<Name>> {
    const requests = callTable[name].isCounted ? 1 : 0
    this.mustBeOpen()
    const { signal, bytes = 0 } = options
    if (signal?.aborted === true) throw aborted(signal)
    if (
      this.#requests + requests > requestsInFlightMax ||
      this.#bytes + bytes > requestBytesInFlightMax
    )
      throw new StoreError(
        'ERR_OVERLOADED',
        'This tab has as many requests in flight as it may. Wait for some to finish, then try ' +
          'again.'
      )
    const call: OpenCall = {
      ...Promise.withResolvers(),
      name,
      input,
      options: options as OpenCall['options'],
      attempts: 0,
      waitedMs: 0
    }
    const abort = (): void => this.#fail(call, aborted(signal), call.attempts)
    signal?.addEventListener('abort', abort)
    this.#calls.add(call)
    this.#requests += requests
    this.#bytes += bytes
    this.#send(call)
    try {
      return (await call.promise) as ResultOf<Name>
    } finally {
      signal?.removeEventListener('abort', abort)
      this.#calls.delete(call)
      this.#requests -= requests
      this.#bytes -= bytes
      if (requests > 0) this.#answeredMs = this.#clock.monotonicMs()
    }
  }

  /** Sends all open calls to a new leader. Without a route, they wait. */
  setRoute(route: Route | undefined): void {
    this.#route = route
    for (const call of this.#calls) call.hasLostLeader = call.attempts > 0
    const calls = [...this.#calls]
    const repeated = calls.filter(call => call.hasLostLeader && mayHaveWritten(call))
    // Watches are sent only after the repeated writes have settled. Say that Ada's watch already
    // shows her edit, and the leader closes before it has stored that edit. If the new leader got
    // the watch first, its first result would lack the edit, which would vanish from her screen.
    const watches = calls.filter(
      call => repeated.length > 0 && call.hasLostLeader && call.options.showsWrites
    )
    for (const call of calls) if (!watches.includes(call)) this.#send(call)
    if (watches.length === 0) return
    void Promise.allSettled(repeated.map(({ promise }) => promise)).then(() => {
      for (const call of watches)
        if (this.#route === route && this.#calls.has(call)) this.#send(call)
    })
  }

  /**
   * Call when a tick of the tab's timer (`tickMs`) has passed without a leader that answers. It
   * fails the calls that have waited too long.
   */
  waited(): void {
    for (const call of this.#calls) {
      if (callTable[call.name].isEndless) continue
      if (call.waitedMs >= (call.options.timeoutMs ?? leaderWaitMs))
        this.#fail(call, noTab(), call.attempts)
      call.waitedMs += tickMs
    }
  }

  /** The start of the next leader has made progress. */
  leaderAdvanced(): void {
    for (const call of this.#calls) if (call.options.timeoutMs === undefined) call.waitedMs = 0
  }

  /** Refuses new calls, and resolves when the requests under way have settled. */
  async drain(reason: StoreError): Promise<void> {
    this.#refusal ??= reason
    await Promise.allSettled(
      [...this.#calls].flatMap(({ name, promise }) => (callTable[name].isEndless ? [] : [promise]))
    )
  }

  close(reason: StoreError): void {
    this.#isClosed = true
    this.setRoute(undefined)
    for (const call of this.#calls) this.#fail(call, reason, call.attempts)
  }

  #send(call: OpenCall): void {
    const route = this.#route
    if (route === undefined) return
    const earlierAttempts = call.attempts++
    call.sentMs ??= this.#clock.wallMs()
    if (this.#isTooOld(call) && mayHaveWritten(call))
      return this.#fail(call, aborted(undefined), earlierAttempts)
    if (earlierAttempts > 0) call.options.beforeResending?.()
    // An answer counts only if the call is still open, and this leader is still the leader.
    const isCurrent = (): boolean => this.#route === route && this.#calls.has(call)
    const answer = call.options.attempt?.()
    const back: AskedCaller['back'] = async question => {
      const answered = isCurrent() ? await answer?.(question) : undefined
      // If the call has failed or has lost its leader meanwhile, this leader gets an error in place
      // of the answer. Usually that is an abort, because an update whose caller was told of a
      // failure must not be stored. But if this tab has stopped, the edit must not be lost. The
      // error is then `CallerGone`, which tells the peer to finish the edit without its caller,
      // even if that peer runs in this tab.
      if (!isCurrent()) throw this.#isClosed ? new CallerGone() : aborted(undefined)
      if (call.options.requestId !== undefined) this.#writeAdvanced(call)
      return answered
    }
    route.call(call.name, call.input, { signal: call.options.signal, back }).then(
      result => isCurrent() && call.resolve(result),
      (error: unknown) => isCurrent() && this.#fail(call, error, earlierAttempts)
    )
  }

  /**
   * True if a write is too old to be sent again. A frozen tab may wake after hours. By then the
   * leader may have forgotten that it executed the call, and the owners its request id. A
   * repetition would count as a new write, and undo later ones.
   */
  #isTooOld({ sentMs = Infinity }: OpenCall): boolean {
    return this.#clock.wallMs() - sentMs > tombstoneGraceMsMin
  }

  /** Notes that a write has made progress: the caller has answered a question of the leader. */
  #writeAdvanced(call: OpenCall): void {
    // If this tab was frozen, the question itself may be hours old, and proves no recent progress.
    // So `sentMs` is renewed only while the call is still young enough to be sent again.
    if (!this.#isTooOld(call)) call.sentMs = this.#clock.wallMs()
    if (call.options.timeoutMs === undefined) call.waitedMs = 0
    call.progressMs = this.#clock.monotonicMs() + (call.options.commitMs ?? 0)
  }

  /**
   * Rejects a call. An attempt that was never answered may have written, whatever a later one says,
   * so the error's outcome is then `indeterminate`.
   */
  #fail(call: OpenCall, error: unknown, unansweredAttempts: number): void {
    this.#calls.delete(call)
    const requestId =
      unansweredAttempts > 0 ? call.options.requestId?.(call.hasLostLeader === true) : undefined
    if (requestId === undefined || !isStoreError(error) || error.outcome !== 'none')
      return call.reject(error)
    const message =
      `${error.message} An unanswered attempt may still become ` +
      `visible${requestId && '; a retry with details.requestId cannot count twice'}.`
    call.reject(
      new StoreError(error.code, message, {
        outcome: 'indeterminate',
        details: { ...error.details, requestId },
        cause: error.cause
      })
    )
  }
}

/** True for a write that a leader which has gone may have executed. */
function mayHaveWritten({ options }: OpenCall): boolean {
  // The argument is `hasLostLeader`.
  return options.requestId?.(true) !== undefined
}

function aborted(signal: AbortSignal | undefined): StoreError {
  return new StoreError('ERR_ABORTED', 'The request was aborted.', { cause: signal?.reason })
}

export function noTab(): StoreError {
  return new StoreError(
    'ERR_NO_TAB',
    'No tab of this site runs the peer at the moment. Open or reload the site, and try again.'
  )
}
