/**
 * How long each peer may take to answer: the one place that everybody asks who waits for a peer.
 *
 * A reply takes the way there and back, which is measured as TCP does it (RFC 6298: the smoothed time and four times its variation); the peer's own work,
 * for which whoever waits names a time; and the time that the bytes under way need. That one is not guessed: while parts of a large message arrive
 * or are taken, the peer is not late, however slow the line is.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { lateRepliesMax, membersMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import type { Instant } from '../machine/io.ts'

/** One reply counts as so many times the wait at most: a peer that slept once is not waited for as long from then on. */
const surpriseMax = 2
/** A reply that is later than this says that the peer, or the way to it, has slowed down, also when nothing was measured before. */
const usualMs = 1000
/** No link takes longer. A later reply comes from a peer that stood still, and many such come at once: they are not measured. */
const roundTripMsMax = 15_000

interface ReplyTime {
  /** `NaN` until the first reply. */
  smoothedMs: number
  variationMs: number
  /** When a part of a large message moved last. */
  movedMs: number
}

export class ReplyTimes {
  readonly #peers = new RecentMap<PeerId, ReplyTime>(membersMax)
  /** When requests that were given up had been sent, by id. */
  readonly #givenUp = new RecentMap<number, number>(lateRepliesMax)

  /** When the reply to something sent at `sentAtMs` is overdue, if the peer needs `workMs` for it. */
  dueMs(peer: PeerId, sentAtMs: number, workMs: number): number {
    const time = this.#peers.get(peer)
    return time === undefined ? sentAtMs + workMs : Math.max(sentAtMs, time.movedMs) + workMs + wayMs(time)
  }

  /** A reply arrived to something sent at `sentAtMs`. */
  replied(now: Instant, peer: PeerId, sentAtMs: number): void {
    const time = this.#timeOf(peer)
    // What a large message took says nothing of the way, but for what came after its last part.
    const sinceMs = now.ms - Math.max(sentAtMs, time.movedMs)
    if (sinceMs > roundTripMsMax) return
    const tookMs = Math.min(sinceMs, surpriseMax * (usualMs + wayMs(time)))
    if (Number.isNaN(time.smoothedMs)) {
      time.smoothedMs = tookMs
      time.variationMs = tookMs / 2
      return
    }
    time.variationMs += (Math.abs(tookMs - time.smoothedMs) - time.variationMs) / 4
    time.smoothedMs += (tookMs - time.smoothedMs) / 8
  }

  /** A request is not waited for any more. */
  gaveUp(id: number, sentAtMs: number): void {
    this.#givenUp.set(id, sentAtMs)
  }

  /** A reply came too late. It is measured all the same: else a wait that is too short for the link would never grow. */
  repliedLate(now: Instant, peer: PeerId, id: number): void {
    const sentAtMs = this.#givenUp.take(id)
    if (sentAtMs !== undefined) this.replied(now, peer, sentAtMs)
  }

  /** Part of a large message arrived from a peer, or was taken by it. */
  partMoved(now: Instant, peer: PeerId): void {
    this.#timeOf(peer).movedMs = now.ms
  }

  #timeOf(peer: PeerId): ReplyTime {
    const known = this.#peers.get(peer)
    if (known !== undefined) return known
    const time = { smoothedMs: Number.NaN, variationMs: 0, movedMs: Number.NEGATIVE_INFINITY }
    this.#peers.set(peer, time)
    return time
  }
}

function wayMs({ smoothedMs, variationMs }: ReplyTime): number {
  return Number.isNaN(smoothedMs) ? 0 : smoothedMs + 4 * variationMs
}
