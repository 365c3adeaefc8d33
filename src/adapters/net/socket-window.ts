/**
 * The congestion window of one WebSocket between a peer and a relay: how many bytes may be written
 * and not yet acknowledged. `fair-queue.ts` asks it before it writes.
 *
 * What is written to a socket waits in FIFO buffers, where nothing can overtake it. If a megabyte
 * for Ada were written at once to a slow link, a short message for Ben would wait behind all of it.
 * So only as much is written as the link carries in a fraction of a second. Sizes are multiples of
 * `cutBytes`, the unit in which the queue cuts its chunks.
 *
 * A WebSocket does not tell what has arrived, so pongs serve as acknowledgements. The other end
 * answers pings in order, and a pong proves that all bytes before its ping have arrived.
 *
 * As in TCP's congestion control BBR, the window is the measured delivery rate times a target
 * delay. That delay is `queueMs` plus twice the *base round trip*, which is the round trip without
 * queueing.
 */
import { chunkBytesMax, cutBytes } from '../../relay-formats/rendezvous.ts'

/**
 * `first` is about as large as TCP's initial window, so it does not slow the start of a fast link.
 */
const windowBytes = { min: 4 * cutBytes, first: 16 * cutBytes, max: 4096 * cutBytes } as const
/** The queueing delay that the window allows beside two round trips. */
const queueMs = 250
/**
 * After a pause this long a large window goes back to its first size, because the link may have
 * changed.
 */
const restartMs = 2000
/** How long a base round trip is trusted while it keeps the window at its smallest. */
const baseLastsMs = 10_000
/**
 * The most pings that are remembered. A full window has far fewer, so only an end that never
 * answers gets here.
 */
const pingsMax = 4096

/** A ping in flight, with the time and the socket's two byte counts when it was sent. */
interface Ping {
  readonly atMs: number
  readonly writtenBytes: number
  readonly acknowledgedBytes: number
  /** No other ping was in flight, so this one has met no queue. */
  readonly isAlone: boolean
}

export class SocketWindow {
  readonly #pings: Ping[] = []
  #bytes: number = windowBytes.first
  #writtenBytes = 0
  #acknowledgedBytes = 0
  /** When the window last kept bytes waiting. */
  #limitedMs = Number.NEGATIVE_INFINITY
  #baseRoundTrip = { tookMs: 0, atMs: 0 }

  get bytes(): number {
    return this.#bytes
  }

  /** The base round trip, or 0 until the first pong. */
  get roundTripMs(): number {
    return this.#baseRoundTrip.tookMs
  }

  /** The size of a chunk, and the distance between two pings: about a quarter of the window. */
  get stepBytes(): number {
    return Math.min(Math.floor(this.#bytes / 4 / cutBytes) * cutBytes, chunkBytesMax)
  }

  /** The number of bytes that have to cross the link before the next pong can come. */
  get awaitedBytes(): number {
    return (this.#pings[0]?.writtenBytes ?? this.#writtenBytes) - this.#acknowledgedBytes
  }

  get isIdle(): boolean {
    return this.#pings.length === 0
  }

  get isPingDue(): boolean {
    const pingedBytes = this.#pings.at(-1)?.writtenBytes ?? this.#acknowledgedBytes
    return this.#writtenBytes - pingedBytes >= this.stepBytes
  }

  /** Call when bytes are waiting. Returns false if they must wait for a pong. */
  admit(nowMs: number): boolean {
    if (this.isIdle) {
      if (nowMs - this.#limitedMs > restartMs + this.roundTripMs)
        this.#bytes = Math.min(this.#bytes, windowBytes.first)
      return true
    }
    // If the route has become longer, the slower pongs look like queueing, and the window stays at
    // its smallest. Only a ping over an empty link tells the two apart. So the link is left to
    // drain, and the next ping measures the base round trip anew.
    const mustDrain =
      this.#bytes === windowBytes.min && nowMs - this.#baseRoundTrip.atMs > baseLastsMs
    if (!mustDrain && this.#writtenBytes - this.#acknowledgedBytes < this.#bytes) return true
    this.#limitedMs = nowMs
    return false
  }

  wrote(bytes: number): void {
    this.#writtenBytes += bytes
  }

  pinged(nowMs: number): void {
    if (this.#pings.length >= pingsMax) return
    this.#pings.push({
      atMs: nowMs,
      writtenBytes: this.#writtenBytes,
      acknowledgedBytes: this.#acknowledgedBytes,
      isAlone: this.isIdle
    })
  }

  ponged(nowMs: number): void {
    const ping = this.#pings.shift()
    if (ping === undefined) return
    const tookMs = Math.max(nowMs - ping.atMs, 1)
    const newBytes = ping.writtenBytes - this.#acknowledgedBytes
    this.#acknowledgedBytes = ping.writtenBytes
    if (ping.isAlone || tookMs < this.#baseRoundTrip.tookMs)
      this.#baseRoundTrip = { tookMs, atMs: nowMs }
    // The window changes only if it has held bytes back since this ping was sent. Otherwise the
    // sender had too little to send, and the measured rate says nothing about the link's capacity.
    if (this.#limitedMs < ping.atMs) return
    const targetMs = 2 * this.#baseRoundTrip.tookMs + queueMs
    const fittingBytes = ((ping.writtenBytes - ping.acknowledgedBytes) / tookMs) * targetMs
    // If the pong took longer than the target delay, the window shrinks to `fittingBytes`, which is
    // what the link delivers in that delay. Otherwise the window grows by up to two bytes for each
    // newly acknowledged byte, and so at most threefold in a round trip. It grows less as the delay
    // nears the target.
    const bytes =
      tookMs > targetMs
        ? Math.min(fittingBytes, this.#bytes)
        : this.#bytes + newBytes * Math.min(targetMs / tookMs - 1, 2)
    this.#bytes = Math.min(Math.max(bytes, windowBytes.min), windowBytes.max)
  }
}
