/**
 * Runs idempotent work on demand, one run at a time, and retries it with exponential backoff until
 * the work is finished. Calls that arrive during a run share the next run.
 */
import { backoffMs, type Backoff } from '../../../dynamo/core/backoff.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { Mutex } from '../../../store/support/mutex.ts'

export class RepeatedTask {
  readonly #work: () => Promise<boolean>
  readonly #backoff: Backoff
  readonly #stopped: AbortSignal
  readonly #runs = new Mutex()
  /** The run that is queued and has not begun yet. */
  #next: Promise<void> | undefined
  #failures = 0
  #cancelRetry = (): void => undefined

  /** `work` never rejects, and resolves to true if it is unfinished. `stopped` ends the retries. */
  constructor(work: () => Promise<boolean>, backoff: Backoff, stopped: AbortSignal) {
    this.#work = work
    this.#backoff = backoff
    this.#stopped = stopped
    stopped.addEventListener('abort', () => this.#cancelRetry())
  }

  /** Asks for a run. Resolves at the end of a run that has begun after this call. */
  run(): Promise<void> {
    return (this.#next ??= this.#runs.run(async () => {
      this.#next = undefined
      this.#cancelRetry()
      const isUnfinished = await this.#work()
      this.#failures = isUnfinished ? this.#failures + 1 : 0
      if (!isUnfinished || this.#stopped.aborted) return
      const delayMs = backoffMs(this.#failures, this.#backoff)
      this.#cancelRetry = realEnvironment.schedule(delayMs, () => void this.run())
    }))
  }

  /**
   * Waits for the run that is under way. If the work is then unfinished, this makes one more run,
   * without waiting for the backoff.
   */
  async finish(): Promise<void> {
    await this.#runs.settled()
    if (this.#failures > 0) await this.run()
  }
}
