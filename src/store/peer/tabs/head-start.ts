/**
 * Gives a page a *head start* on its *engine*, the code that runs the peer. The engine's start is
 * delayed, so that the page can first draw its cached data straight from the database
 * (`early-reads.ts`). Loading the engine's script and indexing all cached copies would otherwise
 * keep the main thread from drawing the first rows. `tab.ts` owns this class.
 *
 * One read often leads to the next: an app reads its teams, draws them, and then reads the tasks of
 * one team. So the engine does not start after the first read, but when the reads have paused for
 * `pauseMs`, as in a debounce.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { within } from '../../support/wait.ts'

const pauseMs = 100
/**
 * The longest delay. It applies if the app never stops reading, or the database does not answer.
 */
const headStartMsMax = 2000

export class HeadStart {
  /** Ends the head start. Call it when somebody needs the engine, or there is nothing to read. */
  end!: () => void
  readonly #clock: Clock
  readonly #ended: Promise<void>
  #reads = 0
  /**
   * Resolves when no read has run for `pauseMs`. It is `undefined` before the first read, and from
   * the moment when it resolves until the next read.
   */
  #pause: PromiseWithResolvers<void> | undefined
  #cancelPause: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#ended = within(clock, headStartMsMax, end => (this.end = end))
  }

  /** Holds the engine back while `read` runs. Returns its result, or `undefined` if it fails. */
  async during<Result>(read: Promise<Result>): Promise<Result | undefined> {
    const pause = (this.#pause ??= Promise.withResolvers())
    this.#cancelPause?.()
    this.#reads += 1
    const result = await read.catch(() => undefined)
    if (--this.#reads === 0)
      this.#cancelPause = this.#clock.schedule(pauseMs, () => {
        this.#pause = undefined
        pause.resolve()
      })
    return result
  }

  /**
   * Resolves when the reads have paused, or the head start has ended. If no read has begun yet, it
   * resolves at once. `tab.ts` awaits this between the stages of the engine's start.
   */
  wait(): Promise<void> {
    return this.atMost(this.#pause?.promise)
  }

  /** Waits for `work`, but not beyond the head start. */
  atMost(work: Promise<void> | undefined): Promise<void> {
    return Promise.race([this.#ended, work])
  }
}
