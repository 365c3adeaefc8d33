/**
 * The task scope of a *derivation*, the background work that maintains one materialized view. Its
 * tasks share a cancellation signal, error reporting, retries with backoff, and a condition
 * variable.
 */
import { jitteredBackoffMs, type Backoff } from '../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Environment } from '../../store/support/environment.ts'
import { abortOnStop } from '../runtime/stopping.ts'

const backoff: Backoff = { firstMs: 1000, longestMs: 60_000 }

export const isOutage = (error: unknown): boolean => isStoreError(error) && error.retryable

export const hasCode = (error: unknown, code: RegExp): boolean =>
  isStoreError(error) && code.test(error.code)

export class Lifetime {
  readonly peer: Peer
  readonly environment: Environment
  readonly signal: AbortSignal
  readonly startedAtMs: number
  errors = 0
  readonly #cancellation: AbortController
  readonly #onError: (error: unknown) => unknown
  readonly #waiters = new Set<() => void>()

  constructor(environment: Environment, peer: Peer, onError: (error: unknown) => unknown) {
    this.peer = peer
    this.environment = environment
    this.startedAtMs = Math.floor(environment.wallMs())
    this.#onError = onError
    this.#cancellation = abortOnStop(peer)
    this.signal = this.#cancellation.signal
    this.signal.addEventListener('abort', () => this.notify())
  }

  end(): void {
    this.#cancellation.abort()
  }

  report(reason: unknown): void {
    if (this.signal.aborted) return
    this.errors += 1
    // An `onError` that throws or rejects must not end the task that reports the error.
    void (async () => this.#onError(reason))().catch(() => undefined)
  }

  /**
   * Runs a background task, and reports its error. When the derivation ends, the task's next call
   * of `until` or `sleep` rejects, which ends the task without a report.
   */
  spawn(task: () => Promise<unknown>): void {
    Promise.resolve()
      .then(task)
      .catch((error: unknown) => this.report(error))
  }

  /** Call this after any change of state for which a task may wait. */
  notify(): void {
    for (const check of this.#waiters) check()
  }

  /**
   * Waits until the condition holds, or `timeoutMs` has passed. Rejects with `ERR_CLOSED` if the
   * derivation has ended.
   */
  async until(condition: () => boolean, timeoutMs?: number): Promise<void> {
    const isOver = (): boolean => this.signal.aborted || condition()
    if (!isOver()) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const check = (): void => (isOver() ? resolve() : undefined)
      const cancel =
        timeoutMs === undefined ? undefined : this.environment.schedule(timeoutMs, resolve)
      this.#waiters.add(check)
      await promise
      this.#waiters.delete(check)
      cancel?.()
    }
    if (this.signal.aborted)
      throw new StoreError('ERR_CLOSED', 'This derivation has ended. Call derive again.')
  }

  sleep(delayMs: number): Promise<void> {
    return this.until(() => false, delayMs)
  }

  retryDelayMs(failures: number): number {
    return jitteredBackoffMs(this.environment, failures, backoff)
  }

  /**
   * Retries until `work` succeeds. Outages are not reported here, because the peer reports them
   * itself.
   */
  async retrying<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let failures = 1; ; failures++)
      try {
        return await work()
      } catch (error) {
        if (!isOutage(error)) this.report(error)
        await this.sleep(this.retryDelayMs(failures))
      }
  }
}
