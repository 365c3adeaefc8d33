/**
 * Admission control for the requests of the HTTP handler (`handler.ts`): a weighted semaphore with
 * a timeout. A request asks for a permit with the *weight* of its work, such as the heap that its
 * values take (`weights.ts`), and waits while too much weight is in use.
 *
 * Light work bypasses the queue. So Ada's small write does not wait behind Ben's huge values, and
 * only his requests are delayed, or refused with a 503.
 */
import { Semaphore, type Release } from '../../store/support/semaphore.ts'
import { overloaded } from './request-limiter.ts'

export class AdmissionSemaphore {
  readonly #weightMax: number
  readonly #waitMs: number
  /**
   * Its queue needs no limit of its own. Each waiter is a request or a stream, and the handler
   * already limits how many of those it serves.
   */
  readonly #semaphore: Semaphore

  constructor(weightMax: number, waitMs: number) {
    this.#weightMax = weightMax
    this.#waitMs = waitMs
    // While at most an eighth of the total is held, a waiter enters whatever its weight. The
    // heaviest work would otherwise need the semaphore to be empty, and a steady flow of light
    // requests would starve it.
    this.#semaphore = new Semaphore(weightMax, weightMax / 8)
  }

  /**
   * Waits for a permit, and resolves with the function that releases it. A second call of that
   * function does nothing. A weight above the total, `weightMax`, counts as the total. Throws
   * `ERR_OVERLOADED` after a wait of `waitMs`.
   */
  async enter(given: number): Promise<Release> {
    const weight = Math.min(given, this.#weightMax)
    // Work of up to 1/1024 of the total skips the queue. The handler has at most 1,024 requests
    // under way (`request-limiter.ts`), so all such work together is no heavier than the total.
    if (weight <= this.#weightMax / 1024) return this.#semaphore.forceAcquire(weight)
    return this.#semaphore.tryAcquire(weight) ?? (await this.#wait(weight))
  }

  #wait(weight: number): Promise<Release> {
    const timeout = new AbortController()
    const refuse = (): void =>
      timeout.abort(overloaded(503, 'The server is busy with other large values.'))
    const timer = setTimeout(refuse, this.#waitMs)
    return this.#semaphore
      .acquire({ weight, signal: timeout.signal })
      .finally(() => clearTimeout(timer))
  }
}
