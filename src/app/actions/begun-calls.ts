/**
 * An app defines an action by two functions: `decide` accepts it, and `apply` carries it out. They
 * make asynchronous calls, the *steps*, such as an `update` of an entry.
 *
 * A task group tracks the calls that one run of such a function has begun. The run waits also for
 * the calls that the app has not awaited, and fails if any call fails. A failed run is repeated,
 * and skips the steps that are done.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

export class TaskGroup {
  readonly #calls: Promise<unknown>[] = []
  #failed: Promise<never> | undefined
  #hasRefusedCall = false
  readonly #outcomes = { completed: 0, failed: 0 }

  /** How many of the calls have ended in each way. */
  get outcomes(): Readonly<Record<'completed' | 'failed', number>> {
    return this.#outcomes
  }

  /** True if each call that the function has asked for has ended without an error. */
  get isComplete(): boolean {
    return !this.#hasRefusedCall && this.#outcomes.completed === this.#calls.length
  }

  /**
   * Begins a call. Once a call has failed, all later calls reject with the same error, and do not
   * begin. Say that an `update` adds 1 to a counter, and times out although it was stored. If the
   * app caught the error and called `update` again, that would count as a new step, and add 1
   * twice.
   */
  add<Result>(begin: () => Promise<Result>): Promise<Result> {
    this.#hasRefusedCall ||= this.#failed !== undefined
    if (this.#failed !== undefined) return this.#failed
    const call = begin()
    call.then(
      () => (this.#outcomes.completed += 1),
      () => {
        this.#outcomes.failed += 1
        this.#failed ??= call as Promise<never>
      }
    )
    this.#calls.push(call)
    return call
  }

  /**
   * Runs a function of the app, and then waits for its calls. It also waits if the function throws,
   * because the next run would otherwise repeat a step that is still under way.
   */
  async around<Result>(run: () => Result | Promise<Result>): Promise<Result> {
    let result: Result
    try {
      result = await run()
    } catch (error) {
      this.close(error)
      throw error
    } finally {
      await this.settled()
    }
    await this.ended()
    return result
  }

  /** Waits for all calls, and ignores their failures. */
  async settled(): Promise<void> {
    for (const call of this.#calls) await call.catch(() => undefined)
  }

  /** Waits for all calls, and rejects with the first failure. */
  async ended(): Promise<void> {
    await Promise.all(this.#calls)
  }

  /** Ends the run. The app's function may still be running, and each further call of it fails. */
  close(cause: unknown): void {
    const message = 'This run of apply has failed or taken too long. The next one makes this call.'
    this.#failed ??= Promise.reject(new StoreError('ERR_ABORTED', message, { cause }))
    this.#failed.catch(() => undefined)
  }
}
