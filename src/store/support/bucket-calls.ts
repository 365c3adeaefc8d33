/**
 * Runs the requests to a *bucket*, which is object storage such as S3, or to a backup folder, with
 * timeouts, retries and bounded concurrency.
 *
 * A call gets four attempts, each with a longer *deadline*. That is an idle timeout, which starts
 * again at each sign of progress. It grows with the size of the request and with the bucket's
 * recent response times. An upload that is overdue gets some extra time, in which its socket's
 * buffers can drain.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { pause } from './pause.ts'
import { Semaphore } from './semaphore.ts'
import { realEnvironment, type Environment } from './environment.ts'

export interface Attempt {
  /** Aborts at the deadline. */
  readonly signal: AbortSignal
  readonly isLast: boolean
  /** Restarts the deadline, because a part of the request has left, or one of the answer has arrived. */
  readonly progressed: () => void
}

export interface CallSize {
  readonly sentBytes?: number
  /**
   * True if those bytes cross a network. Only then do they get time to drain from a socket's
   * buffers (`draining`).
   * @default false
   */
  readonly isRemote?: boolean
  /** Extra time for each deadline, for work during which the bucket sends nothing. */
  readonly extraMs?: number
}

/**
 * The deadline of a first attempt. An *action*, a server function that a client calls, waits five
 * seconds for its backup, and a stalled request must be repeated within that time.
 */
const firstDeadlineMs = 2000
/** The deadline of each attempt, as a multiple of the first. */
const deadlineFactors = [1, 2, 4, 15] as const
const factorMax = Math.max(...deadlineFactors)
/** The deadline of the last attempt, for a call that sends nothing and has no `extraMs`. */
export const silenceMsMax: number = firstDeadlineMs * factorMax
/**
 * A call gets one more millisecond for this many bytes. With that, the last attempt succeeds on a
 * link of 20 kB/s.
 */
const bytesPerMs = 300
/**
 * An upload reports progress when it hands bytes to its socket, and not when they arrive. On a slow
 * link it therefore looks stalled while the socket's buffers drain. So an overdue upload gets extra
 * time for that, at most `msMax`. The buffers are assumed to hold up to `bytesMax`, and the link to
 * carry `bytesPerMs` (64 kbit/s), which all running uploads share.
 */
const draining = { bytesMax: 256 * 1024, bytesPerMs: 8, msMax: 120_000 } as const
const requestsAtOnce = 32
/**
 * The pauses between attempts. Those of a throttled call add up to over a second, since Cloudflare
 * R2 takes only one write a second to a key.
 */
const backoffs = {
  broken: { firstMs: 50, longestMs: 1000 },
  throttled: { firstMs: 400, longestMs: 2000 }
} as const

/** A failure that the next attempt may not have. */
export function transientError(
  message: string,
  transient: keyof typeof backoffs,
  cause?: unknown
): StoreError {
  return new StoreError('ERR_IO', message, { cause, details: { transient } })
}

export const isTransient = (error: unknown): error is StoreError =>
  isStoreError(error) && error.details['transient'] !== undefined

export class BucketCalls {
  readonly #semaphore: Semaphore
  readonly #environment: Environment
  readonly #attempts = new Set<AbortController>()
  /** For each running attempt, how many of its bytes may still be in its socket's buffers. */
  readonly #buffered = new Map<AbortController, number>()
  #isClosed = false
  #answerCount = 0
  /**
   * A lower bound for the factors of `deadlineFactors`, which adapts to the bucket's latest
   * response times. Without it, each first attempt at a slow bucket would time out, and each
   * request would be sent twice.
   */
  #factorMin = 1

  constructor(
    semaphore: Semaphore = new Semaphore(requestsAtOnce),
    environment: Environment = realEnvironment
  ) {
    this.#semaphore = semaphore
    this.#environment = environment
  }

  /** Repeats `call` after its deadline and after a `transientError`, so it must be idempotent. */
  async run<Result>(
    call: (attempt: Attempt) => Promise<Result>,
    size: CallSize = {}
  ): Promise<Result> {
    for (let number = 1; !this.#isClosed; number++) {
      try {
        return await this.#attempt(call, size, number)
      } catch (error) {
        if (!isTransient(error) || number === deadlineFactors.length) throw error
        const backoff = backoffs[error.details['transient'] as keyof typeof backoffs]
        const pauseMs = jitteredBackoffMs(this.#environment, number, backoff)
        await pause(this.#environment, pauseMs)
      }
    }
    throw closedError()
  }

  /** Ends all calls, so that no retry writes after a stop or keeps the process alive. */
  close(): void {
    this.#isClosed = true
    for (const attempt of this.#attempts) attempt.abort(closedError())
  }

  async #attempt<Result>(
    call: (attempt: Attempt) => Promise<Result>,
    { sentBytes = 0, extraMs = 0, isRemote = false }: CallSize,
    number: number
  ): Promise<Result> {
    const environment = this.#environment
    const controller = new AbortController()
    const { signal } = controller
    const baseDeadlineMs = firstDeadlineMs + sentBytes / bytesPerMs
    const factor = Math.max(deadlineFactors[number - 1] ?? factorMax, this.#factorMin)
    const deadlineMs = Math.ceil(baseDeadlineMs * factor + extraMs)
    let isQueued = true
    let cancelDeadline: (() => void) | undefined
    const progressed = (): void => {
      const answersBefore = this.#answerCount
      cancelDeadline?.()
      if (signal.aborted || !this.#attempts.has(controller)) return
      cancelDeadline = environment.schedule(deadlineMs, () => {
        // The deadline also runs while the attempt waits for a permit of the semaphore. If other
        // calls have been answered meanwhile, the bucket is only busy, so the deadline restarts.
        if (isQueued && answersBefore !== this.#answerCount) return progressed()
        const drainMs = this.#drainMs(controller)
        const expire = (): void => controller.abort(silenceError(deadlineMs + drainMs))
        if (drainMs === 0) expire()
        else cancelDeadline = environment.schedule(drainMs, expire)
      })
    }
    const aborted = Promise.withResolvers<never>()
    signal.addEventListener('abort', () => aborted.reject(signal.reason))
    this.#attempts.add(controller)
    progressed()
    // A call that ignores its signal, as one to a hanging disk does, keeps its permit until it ends.
    const answered = this.#semaphore.run(async () => {
      const startMs = environment.monotonicMs()
      isQueued = false
      if (isRemote) this.#buffered.set(controller, Math.min(sentBytes, draining.bytesMax))
      progressed()
      const result = await call({ signal, progressed, isLast: number === deadlineFactors.length })
      // Later deadlines allow twice the time of this answer. That floor decays by 10% an answer.
      const neededFactor = (2 * (environment.monotonicMs() - startMs - extraMs)) / baseDeadlineMs
      this.#factorMin = Math.min(Math.max(neededFactor, this.#factorMin * 0.9), factorMax)
      this.#answerCount++
      return result
    }, signal)
    try {
      return await Promise.race([aborted.promise, answered])
    } finally {
      cancelDeadline?.()
      this.#attempts.delete(controller)
      this.#buffered.delete(controller)
    }
  }

  /**
   * Returns the time that an attempt's buffers may need to drain. All uploads share the link
   * equally. So while this attempt sends its buffered bytes, each other upload sends as many, or
   * all that it has if that is less. The link has to carry the sum.
   */
  #drainMs(attempt: AbortController): number {
    const ownBytes = this.#buffered.get(attempt) ?? 0
    const bytes = [...this.#buffered.values()].reduce(
      (sum, each) => sum + Math.min(each, ownBytes),
      0
    )
    return Math.min(Math.floor(bytes / draining.bytesPerMs), draining.msMax)
  }
}

export const silenceError = (waitedMs: number): StoreError =>
  transientError(`The storage has not answered in ${Math.round(waitedMs / 1000)} seconds`, 'broken')

const closedError = (): StoreError => new StoreError('ERR_CLOSED', 'The backup has stopped.')
