/**
 * Adaptive reply timeouts, by peer. Requests and the failure detector ask `dueMs` when a reply
 * counts as overdue. A fixed timeout would be too long for a data centre, or too short for a phone.
 *
 * A timeout has three parts. The round trip is measured as in TCP (RFC 6298: the smoothed time plus
 * four times its variation). The caller names the time for the peer's work. Transfer time is not
 * estimated: a peer is not late while parts of a large message still move, however slow the link
 * is.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { lateRepliesMax, membersMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { Instant } from '../machine/io.ts'

/**
 * A sample is capped at this multiple of the timeout, so that one suspension of a peer does not
 * inflate later timeouts.
 */
const outlierFactorMax = 2
/**
 * For the cap on a sample, the timeout is taken to be this work time plus the round-trip timeout.
 * The round-trip timeout is 0 before the first sample, so without the work time the cap would be 0
 * too.
 */
const usualWorkMs = 1000
/**
 * No link is assumed to be slower than this. A reply that takes longer comes from a peer that was
 * suspended meanwhile, and is not measured.
 */
const roundTripMsMax = 15_000
/** A transfer has ended after this long without a part. One part takes 2 s at 64 kbit/s. */
const transferPauseMsMax = 3000

interface ReplyTime {
  /** `NaN` until the first reply. */
  smoothedMs: number
  variationMs: number
  /** When a part of a large message moved last. */
  movedMs: number
  /** When the latest transfer began. Parts have moved without a pause from then until `movedMs`. */
  movingSinceMs: number
}

export class ReplyTimes {
  readonly #peers = new RecentMap<PeerId, ReplyTime>(membersMax)
  #lastMoved: PeerId | undefined
  /** When requests that were given up had been sent, by id. */
  readonly #givenUp = new RecentMap<number, number>(lateRepliesMax)

  /**
   * When the reply to something sent at `sentAtMs` is overdue, if the peer needs `workMs` for it.
   */
  dueMs(peer: PeerId, sentAtMs: number, workMs: number): number {
    const time = this.#peers.get(peer)
    return time === undefined
      ? sentAtMs + workMs
      : Math.max(sentAtMs, time.movedMs) + workMs + roundTripTimeoutMs(time)
  }

  /** The smoothed reply time; 0 until the first reply. */
  usualMs(peer: PeerId): number {
    return this.#peers.get(peer)?.smoothedMs || 0
  }

  replied(now: Instant, peer: PeerId, sentAtMs: number): void {
    const time = this.#timeOf(peer)
    // The transfer of a large message is not round-trip time, so only the time after its last part
    // counts.
    const sinceMs = now.ms - Math.max(sentAtMs, time.movedMs)
    if (sinceMs > roundTripMsMax) return
    const tookMs = Math.min(sinceMs, outlierFactorMax * (usualWorkMs + roundTripTimeoutMs(time)))
    if (Number.isNaN(time.smoothedMs)) {
      time.smoothedMs = tookMs
      time.variationMs = tookMs / 2
      return
    }
    time.variationMs += (Math.abs(tookMs - time.smoothedMs) - time.variationMs) / 4
    time.smoothedMs += (tookMs - time.smoothedMs) / 8
  }

  gaveUp(id: number, sentAtMs: number): void {
    this.#givenUp.set(id, sentAtMs)
  }

  /**
   * Measures a reply that came after its timeout. Otherwise a timeout that is too short for the
   * link would never grow.
   */
  repliedLate(now: Instant, peer: PeerId, id: number): void {
    const sentAtMs = this.#givenUp.take(id)
    if (sentAtMs !== undefined) this.replied(now, peer, sentAtMs)
  }

  /** Call when a part of a large message has moved to or from the peer. */
  partMoved(now: Instant, peer: PeerId): void {
    const time = this.#timeOf(peer)
    if (!this.isTransferring(now, peer)) time.movingSinceMs = now.ms
    time.movedMs = now.ms
    this.#lastMoved = peer
  }

  /** Call when the peer has a new connection. What was moving on the old one will not arrive. */
  reconnected(now: Instant, peer: PeerId): void {
    const time = this.#peers.get(peer)
    if (time !== undefined) time.movedMs = Math.min(time.movedMs, now.ms - transferPauseMsMax)
  }

  /** True while a slow transfer to or from any peer goes on. */
  hasTransfer(now: Instant): boolean {
    return this.#lastMoved !== undefined && this.isTransferring(now, this.#lastMoved)
  }

  /** True while a slow transfer to or from the peer goes on. */
  isTransferring(now: Instant, peer: PeerId): boolean {
    return now.ms < (this.#peers.get(peer)?.movedMs ?? -Infinity) + transferPauseMsMax
  }

  /** True if `atMs` lies within the latest slow transfer to or from the peer. */
  wasTransferring(peer: PeerId, atMs: number): boolean {
    const time = this.#peers.get(peer)
    return (
      time !== undefined && atMs >= time.movingSinceMs && atMs < time.movedMs + transferPauseMsMax
    )
  }

  #timeOf(peer: PeerId): ReplyTime {
    const known = this.#peers.get(peer)
    if (known !== undefined) return known
    const time = {
      smoothedMs: Number.NaN,
      variationMs: 0,
      movedMs: -Infinity,
      movingSinceMs: Infinity
    }
    this.#peers.set(peer, time)
    return time
  }
}

function roundTripTimeoutMs({ smoothedMs, variationMs }: ReplyTime): number {
  return Number.isNaN(smoothedMs) ? 0 : smoothedMs + 4 * variationMs
}
