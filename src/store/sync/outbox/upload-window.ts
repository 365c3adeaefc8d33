/**
 * A congestion window for the *outbox*, the device's queue of unsent writes. It limits the bytes in
 * flight to about what the link delivers in a second. The sender (`sender.ts`) starts a large write
 * only while `hasCapacity` is true.
 *
 * Say that Ada comes online on a slow link, with many large writes. If all were sent at once, most
 * would wait in the connection's buffer until they timed out. They would then be sent again, behind
 * their own first copies.
 */
import { outboxBytesInFlightMax } from '../../../dynamo/core/limits.ts'

/** The smallest window. A link of 1 Mbit/s carries this in half a second. */
const bytesMin = 64 * 1024
/**
 * A write that took longer than this shrinks the window by its size. A quicker one widens the
 * window by its size, if the window was at least half full.
 */
const promptMs = 1000

export class UploadWindow {
  #bytesMax = bytesMin
  #bytes = 0

  get hasCapacity(): boolean {
    return this.#bytes < this.#bytesMax
  }

  begun(bytes: number): void {
    this.#bytes += bytes
  }

  /** A write that has failed counts as slow. */
  ended(bytes: number, tookMs: number, isDone: boolean): void {
    // A quick write in a nearly empty window does not show that the link can carry a larger one.
    const wasInUse = 2 * this.#bytes >= this.#bytesMax
    if (!isDone || tookMs > promptMs) this.#bytesMax = Math.max(this.#bytesMax - bytes, bytesMin)
    else if (wasInUse) this.#bytesMax = Math.min(this.#bytesMax + bytes, outboxBytesInFlightMax)
    this.#bytes -= bytes
  }
}
