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

/**
 * The first window. A link of 1 Mbit/s carries this in half a second. Only failures shrink it
 * further, because a far server is slow whatever the window is.
 */
const firstBytes = 64 * 1024
/**
 * The smallest window. Small writes share a page, which arrives whole or not at all, so even a link
 * of 16 kbit/s must carry this within a timeout.
 */
const bytesMin = 4 * 1024
/**
 * A write that took longer than this shrinks the window by its size. A quicker one widens the
 * window by its size, if the window was at least half full.
 */
const promptMs = 1000
/** The same below the first window. It is half of the default timeout. */
const timelyMs = 2500

export class UploadWindow {
  #bytesMax = firstBytes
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
    const isSlow = tookMs > (this.#bytesMax < firstBytes ? timelyMs : promptMs)
    const least = isDone ? Math.min(this.#bytesMax, firstBytes) : bytesMin
    if (!isDone || isSlow) this.#bytesMax = Math.max(this.#bytesMax - bytes, least)
    else if (wasInUse) this.#bytesMax = Math.min(this.#bytesMax + bytes, outboxBytesInFlightMax)
    this.#bytes -= bytes
  }
}
