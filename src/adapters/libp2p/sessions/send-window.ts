/**
 * Delay-based flow control for one stream to a peer (`lane.ts`). The *window* is the number of
 * bytes that may be written and not yet acknowledged.
 *
 * Those bytes sit in FIFO buffers, so on a slow link a large window would delay everything else. On
 * a fast link with a long round trip, a small window would leave the link idle. The window
 * therefore aims at what the link carries in a fraction of a second.
 *
 * Whenever messages wait for a full window, the time until its bytes are acknowledged is measured,
 * and compared with the quickest such round trip. Say that the quickest took 50 ms. After a round
 * trip of 80 ms there is hardly a queue, and the window doubles. After one of 400 ms there is a
 * long queue, and the window halves. So it finds the link's capacity at any latency.
 */

/** The smallest window. A link of 1 Mbit/s carries it in half a second. */
export const windowBytesMin: number = 64 * 1024
/**
 * Bounds for the queueing delay, which is the time that a round trip takes beyond the quickest one.
 * Below `grow` the window doubles, and above `stay` it halves.
 */
const queueMs = { grow: 100, stay: 250 } as const
/** The quickest round trip is forgotten after this time, because the route may have changed. */
const rememberedMs = 10_000

/**
 * Streams that may run over a phone's slow link use a smaller window than this file's
 * (`paced-window.ts`), and send in units of this size. With its headers, one unit fits into one
 * packet of WebRTC.
 */
export const packetBytes = 1024

export type LaneWindow = Pick<SendWindow, keyof SendWindow>

export class SendWindow {
  readonly #bytesMax: number
  #bytes: number
  #writtenBytes = 0
  #acknowledgedBytes = 0
  /** The current round-trip sample: the offset and time at which the window filled. */
  #sample: { readonly atBytes: number; readonly atMs: number } | undefined
  #quickest = { tookMs: Number.POSITIVE_INFINITY, atMs: 0 }

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
    this.#bytes = Math.min(windowBytesMin, bytesMax)
  }

  /** The size of the window. */
  get bytes(): number {
    return this.#bytes
  }

  get underWayBytes(): number {
    return this.#writtenBytes - this.#acknowledgedBytes
  }

  get isFull(): boolean {
    return this.underWayBytes >= this.#bytes
  }

  wrote(bytes: number): void {
    this.#writtenBytes += bytes
  }

  /** Call this when messages wait because the window is full. It starts a round-trip sample. */
  onBlocked(nowMs: number): void {
    this.#sample ??= { atBytes: this.#writtenBytes, atMs: nowMs }
  }

  /** The other end acknowledged `bytes` more. */
  onAcknowledged(nowMs: number, bytes: number): void {
    this.#acknowledgedBytes += bytes
    const sample = this.#sample
    // The other end acknowledges in steps, so the last few bytes are not acknowledged until more
    // follow. A sample therefore ends a little before its offset.
    if (sample === undefined || this.#acknowledgedBytes < sample.atBytes - windowBytesMin / 4)
      return
    this.#sample = undefined
    const tookMs = nowMs - sample.atMs
    if (tookMs <= this.#quickest.tookMs || nowMs - this.#quickest.atMs > rememberedMs)
      this.#quickest = { tookMs, atMs: nowMs }
    const queueDelayMs = tookMs - this.#quickest.tookMs
    if (queueDelayMs < queueMs.grow) this.#bytes = Math.min(this.#bytes * 2, this.#bytesMax)
    else if (queueDelayMs > queueMs.stay)
      this.#bytes = Math.max(this.#bytes / 2, Math.min(windowBytesMin, this.#bytesMax))
  }
}
