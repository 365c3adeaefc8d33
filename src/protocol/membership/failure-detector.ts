/**
 * Who can be reached, judged by this peer alone (the paper, section 4.8.3): a closed connection makes a peer suspect, and so does a missed reply that is
 * followed by a missed ping; any sign of life makes it reachable again. Suspects that are connected are probed.
 *
 * A missed reply may be this peer's own fault: its tab was frozen, its laptop slept, its network is gone for a moment. So, after Lifeguard (Dadgar et al.
 * 2018), nobody is suspected before it had a ping and the time to answer it, more time where others are silent as well, and all of it again where the
 * timer that ends this time was late itself.
 *
 * A peer expects a connection to its neighbours; of the others, the distant ones, it thinks well until a dial to them fails or a reply is missed. So
 * whoever talks with a peer judges it, and nobody pings everybody. One that could not be dialled is thought well of again as soon as it says something new of
 * itself, long before the next probe where those have become rare.
 *
 * A wrong suspicion costs a hint, never a write. No opinion is taken over from other peers.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine, Timer } from '../machine/io.ts'
import { ReplyTimes } from './reply-times.ts'

/** Time between two probes of a suspect, doubled each time up to the longest: each probe of a distant one is a dial. */
const probeMs = { first: 250, longest: 4000, longestDistant: 60_000 } as const

/** Time that a ping needs at the other end, and what a timer may be late before it says something of this peer itself. */
const checkMs = { ping: 500, late: 250 } as const
/** Time after a start in which members may still be met for the first time. */
const meetingMs = 5000
/** Others that are silent as well and add to the time, at most. */
const silentCountedMax = 3

interface Health {
  connected: boolean
  suspected: boolean
  heardMs: number
  probeAfterMs: number
  /** Ends its check, or sends the next probe while it is suspected. */
  readonly timer: Timer
}

export interface FailureDetectorParts {
  readonly neighbourhood: { isDistant(peer: PeerId): boolean }
  reachabilityChanged(peer: PeerId, reachable: boolean): void
}

export class FailureDetector extends Machine<FailureDetectorParts> {
  readonly #peers = new Map<PeerId, Health>()
  /** How long each peer is waited for. */
  readonly times: ReplyTimes = new ReplyTimes()
  /** Peers that missed a reply and were pinged. */
  readonly #checks = new Map<PeerId, { readonly sentAtMs: number; readonly workMs: number; readonly isRepeated: boolean }>()
  #startedMs = Number.NEGATIVE_INFINITY

  start(): void {
    this.#startedMs = this.nowMs
  }

  isReachable(peer: PeerId): boolean {
    const health = this.#peers.get(peer)
    if (health?.suspected === true) return false
    return health?.connected === true || this.parts.neighbourhood.isDistant(peer)
  }

  /** `unknown` for a peer that was never connected since the start. */
  opinion(peer: PeerId): 'reachable' | 'suspect' | 'unknown' {
    if (!this.#peers.has(peer)) return 'unknown'
    return this.isReachable(peer) ? 'reachable' : 'suspect'
  }

  /** True while a connection to it is open: what was sent to it may still be answered, whatever is thought of it. */
  isConnected(peer: PeerId): boolean {
    return this.#peers.get(peer)?.connected === true
  }

  /** True while a peer that has just started may still meet this one: a request can wait for it. */
  isAwaited(peer: PeerId): boolean {
    return !this.#peers.has(peer) && this.nowMs - this.#startedMs < meetingMs
  }

  /** Peers with an open connection, suspects included. */
  connectedPeers(): readonly PeerId[] {
    return [...this.#peers].filter(([, health]) => health.connected).map(([peer]) => peer)
  }

  connected(peer: PeerId): void {
    const wasReachable = this.isReachable(peer)
    this.#checks.delete(peer)
    this.#peers.get(peer)?.timer.stop()
    this.#meet(peer, true)
    if (!wasReachable) this.parts.reachabilityChanged(peer, true)
  }

  disconnected(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health === undefined) return
    const wasReachable = this.isReachable(peer)
    health.connected = false
    this.#checks.delete(peer)
    // Perhaps the connection was dead and the peer is not: a dial tells.
    if (health.suspected && this.parts.neighbourhood.isDistant(peer)) health.timer.after(0)
    if (wasReachable && !this.isReachable(peer)) this.parts.reachabilityChanged(peer, false)
  }

  /** A distant peer could not be dialled. */
  unreachable(peer: PeerId): void {
    const health = this.#peers.get(peer) ?? this.#meet(peer, false)
    if (!health.connected && !health.suspected) this.#suspect(peer, health, health.probeAfterMs)
  }

  /** There is a reason to think well of a distant peer that is not connected: it has become distant, or is heard of. The next dial will tell. */
  trust(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health?.connected === true || !this.parts.neighbourhood.isDistant(peer)) return
    if (health !== undefined) {
      health.suspected = false
      health.probeAfterMs = probeMs.first
    }
    this.parts.reachabilityChanged(peer, true)
  }

  /** Any message of a peer is a sign of life. */
  heard(peer: PeerId): void {
    const health = this.#peers.get(peer)
    if (health === undefined) return
    health.heardMs = this.nowMs
    this.#checks.delete(peer)
    if (!health.suspected) return
    health.suspected = false
    health.probeAfterMs = probeMs.first
    if (this.isReachable(peer)) this.parts.reachabilityChanged(peer, true)
  }

  /** A part of a large message arrived from a peer, or was taken by it: the line to it is slow, and it is there. */
  partMoved(peer: PeerId): void {
    this.times.partMoved(this.io.now, peer)
    this.heard(peer)
  }

  /** A reply to something sent at `sentAtMs` is overdue. A peer that was heard since then is slow, not gone; any other is asked whether it is there. */
  missed(peer: PeerId, sentAtMs: number): void {
    const health = this.#peers.get(peer)
    if (health === undefined || health.suspected || health.heardMs > sentAtMs || this.#checks.has(peer)) return
    this.io.report({ type: 'reply-overdue', peer })
    if (health.connected) this.#check(peer, health, false)
    else this.#suspect(peer, health)
  }

  /** `missed` are members that the peer is asked about. */
  ping(peer: PeerId, missed: readonly PeerId[] = []): void {
    this.io.send(peer, { type: 'ping', id: this.io.nextId(), timeMs: 0, missed })
  }

  #meet(peer: PeerId, connected: boolean): Health {
    const timer = new Timer(this.io, () => (health.suspected ? this.#probe(peer, health) : this.#endCheck(peer, health)))
    const health: Health = { connected, suspected: false, heardMs: this.nowMs, probeAfterMs: probeMs.first, timer }
    this.#peers.set(peer, health)
    return health
  }

  #check(peer: PeerId, health: Health, isRepeated: boolean): void {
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
    if (this.nowMs - dueMs > checkMs.late && !check.isRepeated) this.#check(peer, health, true)
    else this.#suspect(peer, health)
  }

  #suspect(peer: PeerId, health: Health, probeAfterMs = 0): void {
    const wasReachable = this.isReachable(peer)
    health.suspected = true
    if (probeAfterMs > 0) health.timer.after(probeAfterMs)
    else this.#probe(peer, health)
    if (wasReachable) this.parts.reachabilityChanged(peer, false)
  }

  #probe(peer: PeerId, health: Health): void {
    if (!health.connected && !this.parts.neighbourhood.isDistant(peer)) return
    this.ping(peer)
    health.timer.after(health.probeAfterMs)
    health.probeAfterMs = Math.min(health.probeAfterMs * 2, health.connected ? probeMs.longest : probeMs.longestDistant)
  }
}
