/**
 * Tells a session (`session.ts`) that a slow transfer on its direct connection is still moving, so
 * that nothing times out behind it.
 *
 * Say that Ada sends a large value to ten peers over one slow uplink. Seconds pass between two of
 * the parts that go to Ben. Her replies and heartbeats for him wait behind those parts, although
 * the connection is healthy. So this watch calls `moved` every `reportEveryMs`, until the transfer
 * ends or has made no progress for `pauseMsMax`.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'

const reportEveryMs = 400

export interface TransferWatchOptions {
  readonly clock: Clock
  /** A transfer counts as moving for this long after its start, and after its last progress. */
  readonly pauseMsMax: number
  isTransferring(): boolean
  /**
   * Returns a count that grows with each part that arrives, and with each credit, by which the
   * other end acknowledges bytes.
   */
  progress(): number
  moved(): void
}

export class TransferWatch {
  readonly #options: TransferWatchOptions
  #last: { readonly progress: number; readonly atMs: number } | undefined
  #cancel: (() => void) | undefined

  constructor(options: TransferWatchOptions) {
    this.#options = options
  }

  /**
   * Call this when something was sent or has arrived. It starts the watch if a transfer is under
   * way.
   */
  wake(): void {
    if (this.#cancel === undefined && this.#options.isTransferring())
      this.#cancel = this.#options.clock.schedule(reportEveryMs, () => this.#check())
  }

  stop(): void {
    this.#cancel?.()
  }

  #check(): void {
    this.#cancel = undefined
    if (!this.#options.isTransferring()) return
    const [progress, atMs] = [this.#options.progress(), this.#options.clock.monotonicMs()]
    if (this.#last?.progress !== progress) this.#last = { progress, atMs }
    if (atMs - this.#last.atMs > this.#options.pauseMsMax) return
    this.wake()
    this.#options.moved()
  }
}
