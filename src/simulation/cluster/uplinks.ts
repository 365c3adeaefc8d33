/**
 * Simulates the bandwidth and latency of each peer's network link, which all its connections share.
 *
 * Each direction of a link has two queues, one for large messages and one for small ones. A message
 * waits for those before it in its own queue. A small message does not wait for large ones, because
 * the real network splits a large message, and sends others between its parts.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'

export interface Uplink {
  /** Bandwidth in each direction; 125 is 1 Mbit/s. */
  readonly bytesPerMs: number
  /** One-way latency. */
  readonly distanceMs: number
}

/** Messages up to this size do not wait for larger ones. */
const smallBytes = 2048

/**
 * A link counts as overloaded if it delays a message by more than this. That is half of the timeout
 * that the workload gives its calls in a run with slow links.
 */
const overloadMs = 30_000

export class Uplinks {
  /**
   * The latest arrival time of any message that was sent over an overloaded link. The simulation
   * checks that calls are answered in time, which no peer can do over such a link. So it exempts
   * the calls that were made before this time.
   */
  overloadedUntilMs: number = Number.NEGATIVE_INFINITY
  readonly #uplinks = new Map<PeerId, Uplink>()
  /** When each direction of a link is free again, by message size class. */
  readonly #freeAtMs = new Map<string, number>()

  /** When the links will have carried all that is queued on them. */
  get emptyAtMs(): number {
    return Math.max(0, ...this.#freeAtMs.values())
  }

  /** Sets a peer's link. Without one, its messages get no extra delay. */
  set(peer: PeerId, uplink: Uplink | undefined): void {
    if (uplink === undefined) this.#uplinks.delete(peer)
    else this.#uplinks.set(peer, uplink)
  }

  /** Time that every message takes between two peers, however small. */
  distanceMs(from: PeerId, to: PeerId): number {
    return this.#uplinks.size === 0
      ? 0
      : (this.#uplinks.get(from)?.distanceMs ?? 0) + (this.#uplinks.get(to)?.distanceMs ?? 0)
  }

  /** Time until the links of two peers have carried a message that is sent now. */
  carriedMs(nowMs: number, from: PeerId, to: PeerId, bytes: number): number {
    if (this.#uplinks.size === 0) return 0
    const up = this.#uplinks.get(from)
    const down = this.#uplinks.get(to)
    const size = bytes > smallBytes ? 'large' : 'small'
    let doneMs = nowMs
    if (up !== undefined) doneMs = this.#carry(`${from} up ${size}`, doneMs, bytes / up.bytesPerMs)
    if (down !== undefined)
      doneMs = this.#carry(`${to} down ${size}`, doneMs, bytes / down.bytesPerMs)
    if (doneMs - nowMs > overloadMs)
      this.overloadedUntilMs = Math.max(this.overloadedUntilMs, doneMs)
    return doneMs - nowMs
  }

  #carry(direction: string, nowMs: number, forMs: number): number {
    const doneMs = Math.max(this.#freeAtMs.get(direction) ?? 0, nowMs) + forMs
    this.#freeAtMs.set(direction, doneMs)
    return doneMs
  }
}
