/**
 * Notices within a second or two that what this end sends gets no answer, as after a change from
 * Wi-Fi to a mobile network. That is too soon to give the connection up (`heartbeat.ts` does that),
 * but soon enough to look for another path.
 *
 * The watch rests in the state `answered`. A send moves it to `sent`. If nothing arrives soon, it
 * pings and is `pinged`, and if the pong is overdue, it is `stalled`. Whatever arrives returns it
 * to `answered`.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'

/**
 * A message that is sent within this time after one has arrived is taken for a reply. A reply
 * expects no answer, so it does not start the watch.
 */
const replyMs = 50
/** Most answers come within this time, and then no ping is needed. */
const pingAfterMs = 750

export interface StallWatchOptions {
  readonly clock: Clock
  ping(): void
  /**
   * How long to wait before `stalled` is called. `isStalled` is false for the first wait, which
   * follows the ping, and true for the waits between the repeated calls.
   */
  answerTimeoutMs(isStalled: boolean): number
  /** Called when the pong is overdue, and then repeatedly until something arrives. */
  stalled(): void
}

export class StallWatch {
  readonly #options: StallWatchOptions
  #state: 'answered' | 'sent' | 'pinged' | 'stalled' | 'stopped' = 'answered'
  #heardMs = Number.NEGATIVE_INFINITY
  #cancel: (() => void) | undefined

  constructor(options: StallWatchOptions) {
    this.#options = options
  }

  get heardMs(): number {
    return this.#heardMs
  }

  get isStalled(): boolean {
    return this.#state === 'stalled'
  }

  get isPinged(): boolean {
    return this.#state === 'pinged' || this.isStalled
  }

  heard(): void {
    this.#heardMs = this.#options.clock.monotonicMs()
    if (this.#state === 'answered' || this.#state === 'stopped') return
    this.#state = 'answered'
    this.#cancel?.()
  }

  /** Called for a message that is sent. It starts the watch, unless the message is a reply. */
  sending(): void {
    if (this.#options.clock.monotonicMs() - this.#heardMs >= replyMs) this.expectAnswer()
  }

  /** Starts the watch, unless it runs already. */
  expectAnswer(): void {
    if (this.#state !== 'answered') return
    this.#state = 'sent'
    this.#cancel = this.#options.clock.schedule(pingAfterMs, () => this.test())
  }

  /** Pings now, unless a ping is already unanswered. */
  test(): void {
    if (this.#state !== 'answered' && this.#state !== 'sent') return
    this.#state = 'pinged'
    this.#cancel?.()
    this.#options.ping()
    this.#awaitAnswer()
  }

  stop(): void {
    this.#state = 'stopped'
    this.#cancel?.()
  }

  #awaitAnswer(): void {
    this.#cancel = this.#options.clock.schedule(
      this.#options.answerTimeoutMs(this.isStalled),
      () => {
        this.#state = 'stalled'
        this.#awaitAnswer()
        this.#options.stalled()
      }
    )
  }
}
