/**
 * The congestion window of a *lane*, which is one stream to a peer (`lane.ts`), between two
 * members, either of which may be a phone. The window is the number of bytes that may be in flight.
 *
 * The usual window (`send-window.ts`) is too large for a phone's slow link. Say that Ada sends to
 * ten peers over an uplink of 64 kbit/s. Ten windows of 64 KiB queue 80 seconds of data at that
 * uplink. Its buffer overflows, and WebRTC gives connections up.
 *
 * So *paced* lanes divide one initial window among them. Each lane then keeps only as many bytes in
 * flight as it has delivered within its *target delay*, which is its round trip plus `queueMs`.
 * That keeps the queue short at the link that the lanes share, whether it is this end's uplink or
 * the other's downlink, and a slow peer holds up no other.
 *
 * A *credit* is the receiver's acknowledgement of bytes. All paced lanes of a peer share one
 * `Uplink`. Even one packet from each of many lanes can overflow a slow link, so a lane whose
 * window is down to one packet must get one of a few *turns* from the `Uplink` before it writes.
 */
import { packetBytes, windowBytesMin, type LaneWindow } from './send-window.ts'
import type { Uplink } from './uplink.ts'

/** The initial window is about that of TCP, so a fast link starts no slower for it. */
const firstWindowPackets = 12
/** The queueing delay that is allowed beside the round trip. */
const queueMs = 300
/**
 * The estimate of the round trip does not grow past this. A longer time is taken for queueing, such
 * as when ten peers send to one phone.
 */
const grownRoundTripMsMax = 1000
/**
 * After a pause this long the window starts anew, because the link may have changed, or be shared
 * with other lanes.
 */
const restartMs = 2000

interface Write {
  readonly atMs: number
  /** The total of bytes written, including this write. */
  readonly endBytes: number
  /** The total of acknowledged bytes at the time of this write. */
  readonly acknowledgedBytes: number
  /** True if no other lane had packets in flight, so that this write has queued behind none. */
  readonly isAlone: boolean
}

/**
 * Makes a lane's window. `wake` makes the lane write again, once it gets a turn at the uplink
 * (`uplink.ts`).
 */
export type PacedWindowFactory = (bytesMax: number, wake: () => void) => PacedWindow

export class PacedWindow implements LaneWindow {
  readonly #uplink: Uplink
  readonly #bytesMax: number
  readonly #wake: () => void
  readonly #writes: Write[] = []
  #windowBytes = firstWindowPackets * packetBytes
  #windowBytesMin = packetBytes
  #writtenBytes = 0
  #acknowledgedBytes = 0
  #roundTripMs = Number.POSITIVE_INFINITY
  /** When messages last waited because the window was full. */
  #blockedMs = Number.NEGATIVE_INFINITY
  /** When the window was last adjusted by a measurement. */
  #measuredMs = Number.NEGATIVE_INFINITY

  constructor(uplink: Uplink, bytesMax: number, wake: () => void) {
    this.#uplink = uplink
    this.#bytesMax = bytesMax
    this.#wake = wake
  }

  get bytes(): number {
    return Math.max(this.#windowBytes, this.#windowBytesMin)
  }

  get underWayBytes(): number {
    return this.#writtenBytes - this.#acknowledgedBytes
  }

  /**
   * True if less than half a packet of the window is free, because the free space is rounded to the
   * nearest packet.
   *
   * Rounding down would stall the lane. The receiver sends a credit only once it has half a packet
   * to acknowledge. Say that the window is one packet, and a few bytes are in flight. Less than a
   * whole packet is then free, so the lane would wait for a credit that those few bytes never
   * cause.
   */
  get isFull(): boolean {
    return this.#freePackets < 1
  }

  get #freePackets(): number {
    return Math.round((this.bytes - this.underWayBytes) / packetBytes)
  }

  /** How many of the waiting bytes may be written now: all, whole packets, or none. */
  grant(waitingBytes: number): number {
    // Less than half a packet is written at once, without a turn.
    if (waitingBytes < packetBytes / 2) return waitingBytes
    const uplink = this.#uplink
    // Without a recent measurement, the lane gets an equal share of the initial window.
    if (uplink.clock.monotonicMs() - this.#measuredMs > restartMs)
      this.#windowBytes =
        Math.floor(firstWindowPackets / Math.max(uplink.busyLanes(), 1)) * packetBytes
    // A lane with a window of several packets needs no turn, and only tells the uplink that it
    // writes.
    if (Math.round(this.bytes / packetBytes) > 1) uplink.bypass()
    else if (!uplink.takeTurn(this.#wake)) return 0
    return Math.min(waitingBytes, Math.max(this.#freePackets, 1) * packetBytes)
  }

  /** Call this with the round trip of a ping. It can only lower the estimate of the round trip. */
  ponged(tookMs: number): void {
    this.#roundTripMs = Math.min(this.#roundTripMs, tookMs)
  }

  /**
   * Raises the window to that of an unpaced lane, for a connection that is about to close and
   * cannot wait for credit.
   */
  widen(): void {
    this.#windowBytesMin = windowBytesMin
  }

  wrote(bytes: number): void {
    this.#writtenBytes += bytes
    this.#writes.push({
      atMs: this.#uplink.clock.monotonicMs(),
      endBytes: this.#writtenBytes,
      acknowledgedBytes: this.#acknowledgedBytes,
      isAlone: this.#uplink.isAlone(this.#wake)
    })
  }

  onBlocked(nowMs: number): void {
    this.#blockedMs = nowMs
  }

  onAcknowledged(nowMs: number, bytes: number): void {
    this.#acknowledgedBytes += bytes
    // The round trip is measured from the write that contains the last acknowledged byte, because
    // that write's arrival has caused this credit. The writes before it are dropped.
    while ((this.#writes[0]?.endBytes ?? Infinity) < this.#acknowledgedBytes) this.#writes.shift()
    const [write] = this.#writes
    if (write !== undefined) this.#resize(nowMs, bytes, write)
    this.#uplink.endTurn(this.#wake)
  }

  /**
   * Adjusts the window after `bytes` were credited, by how long `write` took. Past the target
   * delay, the window shrinks to what the link delivers in that delay. Otherwise it grows.
   */
  #resize(nowMs: number, bytes: number, write: Write): void {
    const tookMs = Math.max(nowMs - write.atMs, 1)
    // A write that took longer than the estimate may have waited behind other lanes. So the
    // estimate of the round trip may grow only by a write that had the uplink to itself.
    const roundTripMsMax = Math.max(this.#roundTripMs, write.isAlone ? grownRoundTripMsMax : 0)
    this.#roundTripMs = Math.min(tookMs, roundTripMsMax)
    // If the window has not been full since this write, the lane has sent less than it might have.
    // The measured rate then says nothing about the link's capacity.
    if (this.#blockedMs < write.atMs) return
    this.#measuredMs = nowMs
    const targetMs = this.#roundTripMs + queueMs
    const fittingBytes = ((this.#acknowledgedBytes - write.acknowledgedBytes) / tookMs) * targetMs
    if (tookMs > targetMs) this.#windowBytes = Math.min(fittingBytes, this.bytes)
    else {
      // Without a queue, the window triples in each round trip.
      const growthBytes = (2 * bytes * (targetMs - tookMs)) / queueMs
      this.#windowBytes = Math.min(this.bytes + growthBytes, this.#bytesMax)
    }
  }
}
