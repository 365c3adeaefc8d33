/**
 * Keeps a slow transfer from being mistaken for a dead peer. It serves a *session* (`session.ts`)
 * on a direct connection to one peer, which is one that does not go through a relay.
 *
 * Say that Ada sends a large value to ten peers over one slow uplink. The value goes in parts, and
 * seconds pass between two of the parts for Ben. Her replies and heartbeats for him are queued
 * behind those parts, so they would time out although the connection is healthy.
 *
 * So this watch calls `moved` every `reportEveryMs`, and the session counts each call as a sign of
 * life. The calls stop when the transfer ends, or has made no progress for `pauseMsMax`.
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
