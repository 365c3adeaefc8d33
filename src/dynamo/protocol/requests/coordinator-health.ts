/**
 * Latency-aware routing: a caller's circuit breaker for each coordinator. The failure detector does
 * not see a server with a slow disk or a long queue, because that server still answers pings.
 *
 * The caller keeps a moving average of each coordinator's time. Its *patience* for a put is three
 * times the best average among the key's owners, so nobody counts as slow when all are. A
 * coordinator that exceeds the patience is *avoided* for a while. After that it gets one put as a
 * probe, and only a timely answer ends the avoidance.
 *
 * Avoidance only changes the order in which the durable owners are asked to coordinate. An avoided
 * owner still gets its copy of each write, and coordinates when no other owner can.
 */
import { backoffMs } from '../../core/backoff.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { membersMax } from '../../core/limits.ts'
import { Machine } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { waits } from '../partition/routing.ts'

/**
 * The least patience. It is above the usual delays of a healthy coordinator, such as a garbage
 * collection, or holding a copy back for batching.
 */
export const patienceMsMin = 30
/** A disk counts as slow from this wait on, while the caller has no times to compare it with. */
export const firstPatienceMs = 100
const patienceInAverages = 3
/** The commit time that is assumed for an owner that has only been asked for copies so far. */
const commitMs = 10
const avoidance = { firstMs: 5000, longestMs: 60_000 } as const

interface Health {
  /** `Infinity` from a late put until the next answer, because the old average no longer holds. */
  averageMs: number
  /** When it last was among the peers whose acknowledgements made a put's quorum. */
  inQuorumAtMs: number
  breaker: 'closed' | 'open' | 'probing'
  /** When the next probe is due, unless the breaker is closed. */
  probeAtMs: number
  /**
   * How often the breaker has opened lately. Each opening lengthens the next avoidance. A timely
   * probe does not reset this count, because a lossy link passes most probes, and soon fails again.
   */
  openings: number
}

export interface CoordinatorHealthDependencies {
  readonly self: PeerId
  readonly detector: Pick<FailureDetector, 'times'>
  readonly member: { readonly replica: { readonly diskWaitMs: number } } | undefined
}

export class CoordinatorHealth extends Machine<CoordinatorHealthDependencies> {
  #peers = new RecentMap<PeerId, Health>(membersMax)

  /**
   * Returns how long a put waits for its coordinator before it counts as late, or `undefined` while
   * nothing is known of these owners.
   */
  patienceMs(owners: readonly PeerId[]): number | undefined {
    let bestMs = Number.POSITIVE_INFINITY
    for (const owner of owners) bestMs = Math.min(bestMs, this.#expectedMs(owner))
    if (bestMs === Number.POSITIVE_INFINITY) return undefined
    return Math.max(Math.ceil(patienceInAverages * bestMs), patienceMsMin)
  }

  /**
   * True if puts should go to another coordinator. This peer has no breaker for itself. It avoids
   * itself while the wait at its own disk exceeds the patience.
   */
  isAvoided(peer: PeerId, owners: readonly PeerId[]): boolean {
    const { self, member } = this.dependencies
    if (peer !== self) return this.nowMs < this.#probeAtMs(peer)
    const waitMs = member?.replica.diskWaitMs ?? 0
    return waitMs > patienceMsMin && waitMs > (this.patienceMs(owners) ?? firstPatienceMs)
  }

  /**
   * Returns the first candidate that is not avoided, or else the one that was in a quorum last. Say
   * that Ada's disk is slow, and a network hiccup then makes the healthy Ben late too. Both are
   * avoided. The puts should go to Ben, whose acknowledgements have made quorums lately.
   */
  bestOf(candidates: readonly PeerId[], owners: readonly PeerId[]): PeerId | undefined {
    const lastInQuorumMs = (peer: PeerId): number =>
      this.#peers.get(peer)?.inQuorumAtMs ?? this.nowMs
    return (
      candidates.find(peer => !this.isAvoided(peer, owners)) ??
      candidates.toSorted((a, b) => lastInQuorumMs(b) - lastInQuorumMs(a))[0]
    )
  }

  /**
   * True if this owner has acknowledged a put that was sent after `sinceMs`, and usually needs less
   * than a tenth of the time that has passed since. A put that has waited since `sinceMs` learns
   * from this that only its own coordinator is slow, and that the cluster is not overloaded.
   */
  hasOutrun(peer: PeerId, sinceMs: number): boolean {
    const health = this.#peers.get(peer)
    if (health === undefined || health.inQuorumAtMs < sinceMs) return false
    return this.nowMs - sinceMs > Math.max(10 * health.averageMs, firstPatienceMs)
  }

  /**
   * Call when a put is sent. If it is a probe, the puts after it go elsewhere until it is answered.
   */
  asked(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health === undefined || health.breaker === 'closed' || this.nowMs < health.probeAtMs) return
    health.breaker = 'probing'
    health.probeAtMs = this.nowMs + waits.replyMs
  }

  acknowledged(peer: PeerId, tookMs: number, owners: readonly PeerId[]): void {
    const health = this.#healthOf(peer)
    if (health.breaker === 'probing' && tookMs <= (this.patienceMs(owners) ?? waits.replyMs))
      health.breaker = 'closed'
    if (health.averageMs === Number.POSITIVE_INFINITY) health.averageMs = tookMs
    else health.averageMs += (tookMs - health.averageMs) / 8
  }

  /**
   * Records the peers that made a put's quorum. The time that is noted is when the put was sent,
   * and not when its answer came. Otherwise a slow coordinator, whose answers come last, would seem
   * to have been in a quorum most recently.
   */
  madeQuorum(peers: readonly PeerId[], sentAtMs: number): void {
    for (const peer of peers) {
      const health = this.#peers.get(peer)
      if (health !== undefined) health.inQuorumAtMs = Math.max(health.inQuorumAtMs, sentAtMs)
    }
  }

  /**
   * Call when the coordinator has not answered a put within the patience, or has declined the put
   * because it knows that it is slow.
   */
  late(peer: PeerId): void {
    const health = this.#healthOf(peer)
    if (health.breaker === 'open' && this.nowMs < health.probeAtMs) return
    const wasLongHealthy = this.nowMs > health.probeAtMs + avoidance.longestMs
    health.openings = wasLongHealthy ? 1 : health.openings + 1
    health.breaker = 'open'
    health.probeAtMs = this.nowMs + backoffMs(health.openings, avoidance)
    health.averageMs = Number.POSITIVE_INFINITY
    this.io.count('coordinator.avoided')
  }

  /**
   * Forgets all measurements. Call it when the network route has changed, as with a new gateway.
   */
  forget(): void {
    this.#peers = new RecentMap(membersMax)
  }

  #probeAtMs(peer: PeerId): number {
    const health = this.#peers.get(peer)
    return health === undefined || health.breaker === 'closed' ? 0 : health.probeAtMs
  }

  /**
   * Returns the expected time of a put at this peer. Until a put has been measured, it is estimated
   * from the peer's other replies, as two round trips and a commit.
   */
  #expectedMs(peer: PeerId): number {
    const measuredMs = this.#peers.get(peer)?.averageMs
    if (measuredMs !== undefined) return measuredMs
    const replyMs = this.dependencies.detector.times.usualMs(peer)
    return replyMs > 0 ? 2 * replyMs + commitMs : Number.POSITIVE_INFINITY
  }

  #healthOf(peer: PeerId): Health {
    const known = this.#peers.get(peer)
    if (known !== undefined) return known
    const averageMs = Number.POSITIVE_INFINITY
    const health: Health = {
      averageMs,
      inQuorumAtMs: 0,
      breaker: 'closed',
      probeAtMs: 0,
      openings: 0
    }
    this.#peers.set(peer, health)
    return health
  }
}
