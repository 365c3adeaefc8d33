/**
 * The retry queue of a materialized view, which is a list that a back end computes from other
 * lists. Work on the view that has failed waits here, and is repeated with backoff.
 *
 * The queue is only in memory. So while it has any work, the view saves no checkpoint, the stored
 * position from which it resumes. Say that the row for Ada's entry cannot be written, and the
 * process then crashes. The last checkpoint is from before her change, so the restart finds the
 * same work again.
 */
import { forEachConcurrently } from '../../store/support/semaphore.ts'
import type { Lifetime } from './lifetime.ts'
import type { Reads } from './reads.ts'

/**
 * Why work is retried:
 *
 * - `failed`: an error. The view does not count as settled until this work has succeeded.
 * - `refused`: a write that needs somebody to change something, such as a grant.
 * - `unconfirmed`: an owner was away, so the work has read from only a quorum, and may have missed
 *   a write that only that owner has (`reads.ts`). It is repeated when all owners answer.
 */
export type Reason = 'failed' | 'refused' | 'unconfirmed'

interface Retry {
  readonly reason: Reason
  readonly failures: number
  readonly dueAtMs: number
  readonly work: () => Promise<unknown> | void
}

const retriesMax = 10_000
const retriesAtOnce = 16
const tickMs = 500

export class Retries {
  readonly #lifetime: Lifetime
  readonly #reads: Reads
  readonly #rescanAll: () => void
  readonly #waiting = new Map<string, Retry>()

  /** `rescanAll` finds the work again that was dropped because the queue was full. */
  constructor(lifetime: Lifetime, reads: Reads, rescanAll: () => void) {
    this.#lifetime = lifetime
    this.#reads = reads
    this.#rescanAll = rescanAll
    lifetime.spawn(() => this.#run())
  }

  get size(): number {
    return this.#waiting.size
  }

  count(reason: Reason): number {
    return [...this.#waiting.values()].filter(retry => retry.reason === reason).length
  }

  /**
   * Queues `work`, and replaces any work that waits under the same `key`. The queue does not check
   * the result, so `work` must call `add` itself if it fails again.
   */
  add(key: string, reason: Reason, work: Retry['work']): void {
    const nowMs = this.#lifetime.environment.monotonicMs()
    const failures = reason === 'unconfirmed' ? 0 : (this.#waiting.get(key)?.failures ?? 0) + 1
    if (this.#waiting.size < retriesMax || this.#waiting.has(key)) {
      const dueAtMs = nowMs + this.#lifetime.retryDelayMs(failures)
      this.#waiting.set(key, { reason, failures, dueAtMs, work })
    } else if (!this.#waiting.has(`overflow ${reason}`)) {
      // The queue is full, so one rescan after the longest backoff stands for all dropped work.
      const dueAtMs = nowMs + this.#lifetime.retryDelayMs(Infinity)
      this.#waiting.set(`overflow ${reason}`, { reason, failures, dueAtMs, work: this.#rescanAll })
    }
    this.#lifetime.notify()
  }

  async #run(): Promise<void> {
    const lifetime = this.#lifetime
    for (;;) {
      await lifetime.until(() => this.#waiting.size > 0)
      await lifetime.sleep(tickMs)
      const due = [...this.#waiting].filter(([, retry]) => this.#isDue(retry))
      await forEachConcurrently(due, retriesAtOnce, async ([key, retry]) => {
        await retry.work()
        if (this.#waiting.get(key) === retry) this.#waiting.delete(key)
      })
      lifetime.notify()
    }
  }

  #isDue({ reason, dueAtMs }: Retry): boolean {
    if (reason === 'unconfirmed' && this.#reads.isDegraded) return false
    return dueAtMs <= this.#lifetime.environment.monotonicMs()
  }
}
