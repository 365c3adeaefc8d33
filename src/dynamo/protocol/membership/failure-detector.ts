/**
 * Local failure detection (the paper, section 4.8.3). A peer becomes suspect when its connection
 * closes, or when it misses a reply and then a ping. Any message from it clears the suspicion. A
 * suspect is *probed* by further pings, as long as it is connected or is distant (see below).
 *
 * A missed reply may be this peer's own fault: a frozen tab, a suspended laptop, a short network
 * outage. So, as in Lifeguard (Dadgar et al. 2018), the ping gets more time when other peers are
 * silent too, and is retried once when its timer fires late.
 *
 * A peer keeps connections only to some members, its *neighbours* (`neighbourhood.ts`). All other
 * members are *distant*, and are dialled on demand. A distant peer counts as reachable until a dial
 * fails or it misses a reply, so no peer has to ping all others. A new member record from a distant
 * suspect clears the suspicion.
 *
 * A wrong suspicion loses no write: the suspect's copy goes to a fallback, which hands it off
 * later. Peers do not share their suspicions.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine, Timer } from '../machine/io.ts'
import { ReplyTimes } from './reply-times.ts'

/**
 * Pause between probes of a suspect, doubled each time. It grows longer for a distant peer, because
 * each probe is a dial.
 */
const probeMs = { first: 250, longest: 4000, longestDistant: 60_000 } as const

/**
 * `ping` is the time for the other peer to answer a ping. A timer that fires more than `late` too
 * late means that this peer was suspended.
 */
const checkMs = { ping: 500, late: 250 } as const
/** Time after a start in which members may still be met for the first time. */
const startupMs = 5000
/** Each other silent peer extends the wait for a ping, up to this many. */
const silentCountedMax = 3

interface Health {
  connected: boolean
  suspected: boolean
  heardMs: number
  probeAfterMs: number
  /** Ends the check of the peer, or sends the next probe to a suspect. */
  readonly timer: Timer
  measurement?: Measurement | undefined
}

interface Measurement {
  readonly id: number
  readonly sentAtMs: number
  readonly done: (tookMs: number) => void
}

export interface FailureDetectorDependencies {
  readonly neighbourhood: {
    isDistant(peer: PeerId): boolean
    isBehindGateway(peer: PeerId): boolean
  }
  reachabilityChanged(peer: PeerId, reachable: boolean): void
}

export class FailureDetector extends Machine<FailureDetectorDependencies> {
  readonly #peers = new Map<PeerId, Health>()
  readonly times: ReplyTimes = new ReplyTimes()
  /**
   * The *checks* under way: peers that missed a reply and were pinged. `workMs` is the time that
   * the peer gets to answer, apart from the network's delay. `isRepeated` marks the one retry.
   */
  readonly #checks = new Map<
    PeerId,
    { readonly sentAtMs: number; readonly workMs: number; readonly isRepeated: boolean }
  >()
  #startedMs = Number.NEGATIVE_INFINITY

  start(): void {
    this.#startedMs = this.nowMs
  }

  isReachable(peer: PeerId): boolean {
    const health = this.#peers.get(peer)
    if (health?.suspected === true) return false
    return health?.connected === true || this.dependencies.neighbourhood.isDistant(peer)
  }

  /** `unknown` for a peer that was never connected since the start. */
  opinion(peer: PeerId): 'reachable' | 'suspect' | 'unknown' {
    if (!this.#peers.has(peer)) return 'unknown'
    return this.isReachable(peer) ? 'reachable' : 'suspect'
  }

  /** A connected peer may still reply, even if it is suspect. */
  isConnected(peer: PeerId): boolean {
    return this.#peers.get(peer)?.connected === true
  }

  /** True just after the start for a peer that has not connected yet. A request may wait for it. */
  isAwaited(peer: PeerId): boolean {
    return !this.#peers.has(peer) && this.nowMs - this.#startedMs < startupMs
  }

  /** Peers with an open connection, suspects included. */
  connectedPeers(): readonly PeerId[] {
    return [...this.#peers].filter(([, health]) => health.connected).map(([peer]) => peer)
  }

  connected(peer: PeerId): void {
    const wasReachable = this.isReachable(peer)
    this.#checks.delete(peer)
    this.#peers.get(peer)?.timer.stop()
    this.#resetHealth(peer, true)
    this.times.reconnected(this.io.now, peer)
    if (!wasReachable) this.dependencies.reachabilityChanged(peer, true)
  }

  disconnected(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health === undefined) return
    const wasReachable = this.isReachable(peer)
    health.connected = false
    this.#checks.delete(peer)
    // The suspect may be alive behind a broken connection, so it is probed at once, by a new dial.
    if (health.suspected && this.dependencies.neighbourhood.isDistant(peer)) health.timer.after(0)
    if (wasReachable && !this.isReachable(peer)) this.dependencies.reachabilityChanged(peer, false)
  }

  /**
   * Drops what is known of a peer that is no member. Such peers, transient clients for example,
   * come and go without end, so the map would otherwise grow for ever.
   */
  forget(peer: PeerId): void {
    this.#peers.get(peer)?.timer.stop()
    this.#peers.delete(peer)
  }

  /** Call when a distant peer could not be dialled. */
  unreachable(peer: PeerId): void {
    const health = this.#peers.get(peer) ?? this.#resetHealth(peer, false)
    if (!health.connected && !health.suspected) this.#suspect(peer, health, health.probeAfterMs)
  }

  /**
   * Counts an unconnected peer as reachable until the next dial, because it has just become distant
   * or published a record.
   */
  trust(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health?.connected === true || !this.dependencies.neighbourhood.isDistant(peer)) return
    if (health !== undefined) {
      health.suspected = false
      health.probeAfterMs = probeMs.first
    }
    this.dependencies.reachabilityChanged(peer, true)
  }

  heard(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health === undefined) return
    health.heardMs = this.nowMs
    this.#checks.delete(peer)
    if (!health.suspected) return
    health.suspected = false
    health.probeAfterMs = probeMs.first
    if (this.isReachable(peer)) this.dependencies.reachabilityChanged(peer, true)
  }

  /**
   * Call when a part of a large message has moved to or from the peer. So the peer is alive, and
   * its link is slow.
   */
  partMoved(peer: PeerId): void {
    this.times.partMoved(this.io.now, peer)
    this.heard(peer)
  }

  /**
   * Call when a reply is overdue. A peer that was heard since `sentAtMs` is only slow. Any other is
   * pinged, or suspected if it is unconnected.
   */
  missed(peer: PeerId, sentAtMs: number): void {
    const health = this.#peers.get(peer)
    if (health === undefined || health.heardMs > sentAtMs) return
    const isAlreadyInDoubt = health.suspected || this.#checks.has(peer)
    if (isAlreadyInDoubt) return
    this.io.report({ type: 'reply-overdue', peer })
    if (health.connected) this.#beginCheck(peer, health, false)
    else this.#suspect(peer, health)
  }

  /**
   * Pings a peer. `missed` are long-absent members that this peer is about to evict, and the reply
   * says which of them the other peer is still connected to.
   */
  ping(peer: PeerId, missed: readonly PeerId[] = []): void {
    this.io.send(peer, { type: 'ping', id: this.io.nextId(), timeMs: 0, missed })
  }

  /** Pings a connected peer, and gives `done` the round trip. A later call replaces this one. */
  measure(peer: PeerId, done: (tookMs: number) => void): void {
    const health = this.#peers.get(peer)
    if (health === undefined) return
    const id = this.io.nextId()
    health.measurement = { id, sentAtMs: this.nowMs, done }
    this.io.send(peer, { type: 'ping', id, timeMs: 0, missed: [] })
  }

  ponged(peer: PeerId, id: number): void {
    const health = this.#peers.get(peer)
    if (health?.measurement?.id !== id) return
    const { sentAtMs, done } = health.measurement
    health.measurement = undefined
    done(this.nowMs - sentAtMs)
  }

  /** Begins a fresh record of a peer's health, in which the peer is not suspected. */
  #resetHealth(peer: PeerId, connected: boolean): Health {
    const timer = new Timer(this.io, () =>
      health.suspected ? this.#probe(peer, health) : this.#endCheck(peer, health)
    )
    const health: Health = {
      connected,
      suspected: false,
      heardMs: this.nowMs,
      probeAfterMs: probeMs.first,
      timer
    }
    this.#peers.set(peer, health)
    return health
  }

  /** Pings a peer that has missed a reply. Unless it is heard in time, `#endCheck` suspects it. */
  #beginCheck(peer: PeerId, health: Health, isRepeated: boolean): void {
    const workMs = checkMs.ping * (1 + Math.min(this.#checks.size, silentCountedMax))
    this.#checks.set(peer, { sentAtMs: this.nowMs, workMs, isRepeated })
    this.ping(peer)
    health.timer.at(this.times.dueMs(peer, this.nowMs, workMs))
  }

  #endCheck(peer: PeerId, health: Health): void {
    const check = this.#checks.get(peer)
    if (check === undefined) return
    const dueMs = this.times.dueMs(peer, check.sentAtMs, check.workMs)
    if (dueMs > this.nowMs) return health.timer.at(dueMs)
    this.#checks.delete(peer)
    // A late timer means that this peer was suspended, and has not read its messages yet.
    if (this.nowMs - dueMs > checkMs.late && !check.isRepeated) this.#beginCheck(peer, health, true)
    else this.#suspect(peer, health)
  }

  #suspect(peer: PeerId, health: Health, probeAfterMs = 0): void {
    const wasReachable = this.isReachable(peer)
    health.suspected = true
    if (probeAfterMs > 0) health.timer.after(probeAfterMs)
    else this.#probe(peer, health)
    if (wasReachable) this.dependencies.reachabilityChanged(peer, false)
  }

  #probe(peer: PeerId, health: Health): void {
    if (!health.connected && !this.dependencies.neighbourhood.isDistant(peer)) return
    this.ping(peer)
    health.timer.after(health.probeAfterMs)
    // A probe needs no dial if the peer is connected, or if a gateway forwards messages to it.
    const isCheap = health.connected || this.dependencies.neighbourhood.isBehindGateway(peer)
    health.probeAfterMs = Math.min(
      health.probeAfterMs * 2,
      isCheap ? probeMs.longest : probeMs.longestDistant
    )
  }
}
