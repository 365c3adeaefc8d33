/**
 * The reconnect loop: keeps the wanted connections open, and never gives up.
 *
 * A *target* is a peer, or an address whose peer is not known yet. A target without a connection is
 * redialled with backoff and jitter. A target on a worse transport than its addresses allow is
 * upgraded in the background. The backoff is reset by a successful dial, by the loss of a
 * connection that had lasted a while, and by `start`, as when this peer goes online again after it
 * was taken offline on purpose. At most `dialsMax` dials run at a time, each with a timeout.
 *
 * Targets come from three sources: the addresses to `join` by, the peers that the store `want`s,
 * and the peers that relays or mDNS `announce`. A target's *reach* is how well it is connected: not
 * at all, relayed, by WebRTC, or directly (`../reach.ts`).
 *
 * A proxy or a server in trouble may take each connection and end it a moment later, which is a
 * *quick drop*. A backoff for each target does not help then: every dial succeeds, and after each
 * drop a client dials another server at once. So a peer that keeps losing its only connection
 * pauses its dials to all targets.
 *
 * This class decides only when to dial. `dialler.ts` makes each attempt.
 *
 * libp2p's own redialling is not enough: it gives up after one attempt over WebSockets, and does
 * not renew relay reservations.
 */
import type { Backoff } from '../../../dynamo/core/backoff.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { dialsMax, membersMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { WantedPeer } from '../../../dynamo/ports/network.ts'
import { parseAddress } from '../addresses.ts'
import {
  dialDelayMs,
  earlyWebRtcWaitsMs,
  laterWebRtcWaitMs,
  peerListBackoff,
  redialBackoff,
  refusedBackoff,
  upgradeBackoff
} from './backoff.ts'
import { isUrl } from '../join-url.ts'
import { PeerListError } from '../peer-list.ts'
import { isBetter, reachOf, type Reach } from '../reach.ts'

export interface SupervisorOptions {
  readonly self: PeerId
  readonly clock: Clock
  /** A fraction in 0..1, for jitter. */
  fraction(): number
  reach(peer: PeerId): Reach
  /**
   * True for a member of a large cluster to which this peer keeps no standing connection, and which
   * it dials only to send it a message.
   */
  isDistant(peer: PeerId): boolean
  /**
   * True for a client. A client connects at least once to every address that `join` was given, even
   * if the peer there is distant.
   * @default false
   */
  dialsEveryJoin?(): boolean
  /** True when others can dial this peer. */
  isDialable(): boolean
  /**
   * Chooses when this end tries to replace a relayed connection by WebRTC (`backoff.ts`). The end
   * that has dialled the relayed connection is the `leader`, and tries first. The other end is the
   * `follower`, which waits for the leader's try. These words are not about tabs here. This
   * function is called for each new connection.
   * @default 'leader'
   */
  webRtcRole?(peer: PeerId): keyof typeof earlyWebRtcWaitsMs
  /** True when no further connection may be opened. */
  isFull(): boolean
  /**
   * Dials a target over a better transport than `currentReach`. Resolves with the peer id once
   * admitted, or rejects with the last error.
   */
  dial(
    peer: PeerId | undefined,
    addresses: readonly string[],
    currentReach: Reach,
    signal: AbortSignal,
    failures: number
  ): Promise<PeerId>
  /** True for an error that will not go away soon: a refusal, a fault. */
  isPersistentError(error: unknown): boolean
}

interface Target {
  /** Peer id, or the address while that is unknown. */
  readonly key: string
  peer: PeerId | undefined
  addresses: readonly string[]
  /**
   * The addresses at which mDNS or a `dynamesh relay` has announced the peer. They are withdrawn
   * when the peer leaves.
   */
  announced: readonly string[]
  /** True if the target was given as an address to join by. */
  isJoin: boolean
  /** True while the last call of `want` names the peer. */
  isWanted: boolean
  wasConnected: boolean
  failures: number
  /** When the backoff ends, by the monotonic clock. */
  dueMs: number
  /**
   * The end of the penalty for a refusal or a broken protocol. Unlike `dueMs`, it is not shortened
   * by a new address or by the return of the network.
   */
  penalisedUntilMs: number
  /** Is set while a dial is under way, and aborts that dial. */
  attempt: AbortController | undefined
}

/** A peer that is connected. */
interface Link {
  readonly sinceMs: number
  /**
   * The earliest time for the next try to replace a relayed connection by WebRTC. See {@link
   * earlyWebRtcWaitsMs}.
   */
  webRtcDueMs: number
  /** The remaining waits of the *early tries*, the first tries of WebRTC, on a fixed schedule. */
  readonly earlyWaitsMs: number[]
}

/**
 * A peer with the larger id waits this long for the other's first dial, to avoid a duplicate
 * connection.
 */
const tieBreakMs = 1_000
/** Abort reason: the peer connected another way. */
const superseded = 'superseded'
/** Abort reason: the peer's addresses changed. */
const addressesChanged = 'moved'
/** A connection that lasted this long resets the failure count. */
const steadyMs = 10_000
/**
 * How often in a row this peer may lose its only connection within `steadyMs`, and still dial again
 * at once.
 */
const quickDropsMax = 3

export class ConnectionSupervisor {
  readonly #options: SupervisorOptions
  readonly #targets = new Map<string, Target>()
  readonly #links = new Map<PeerId, Link>()
  #runningDials = 0
  /** How often in a row this peer has lost its only connection within `steadyMs` of opening it. */
  #quickDrops = 0
  /** No target is dialled before this time. */
  #pausedUntilMs = 0
  #isRunning = false
  #cancelTimer: () => void = () => {}

  constructor(options: SupervisorOptions) {
    this.#options = options
  }

  start(): void {
    this.#isRunning = true
    this.#quickDrops = 0
    this.#pausedUntilMs = 0
    for (const target of this.#targets.values()) this.#retryNow(target)
    this.#dialDueTargets()
  }

  /** Stops dialling and ends dials under way; `start` resumes at once. */
  stop(): void {
    this.#isRunning = false
    this.#cancelTimer()
    for (const target of this.#targets.values()) target.attempt?.abort()
  }

  /** Adds addresses to join by, redialled indefinitely. Malformed ones are left out. */
  join(addresses: readonly string[]): void {
    for (const text of addresses) {
      const parsed = isUrl(text) ? { text, peer: undefined } : parseAddress(text)
      if (parsed === undefined || parsed.peer === this.#options.self) continue
      const target = this.#ensureTarget(parsed.peer ?? parsed.text, parsed.peer)
      target.isJoin = true
      target.addresses = [...new Set([...target.addresses, parsed.text])]
    }
    this.#dialDueTargets()
  }

  /** Replaces the set of wanted peers. */
  want(peers: readonly WantedPeer[]): void {
    const before = [...this.#targets.values()].filter(target => target.isWanted)
    for (const target of before) target.isWanted = false
    for (const { peer, addresses } of peers.slice(0, membersMax)) this.#wantOne(peer, addresses)
    for (const target of before) this.#forgetIfUnused(target)
    this.#dialDueTargets()
  }

  /**
   * Sets the addresses at which relays or mDNS have announced a peer. It is dialled whether or not
   * it is wanted: it may have founded a ring of its own while it was alone, and the two rings can
   * merge only once they are connected. `isNewcomer` is true if the peer has just arrived at the
   * relay.
   */
  announce(peer: PeerId, addresses: readonly string[], isNewcomer: boolean): void {
    const target = this.#ensureTarget(peer, peer)
    const hasNewAddress = addresses.length > target.announced.length
    // A dial that began before the first announcement lacks the announced addresses.
    if (target.announced.length === 0 && this.#reach(target) === 'not')
      target.attempt?.abort(addressesChanged)
    target.announced = addresses
    if (hasNewAddress) {
      // When Ben arrives at a relay, all members hear of him at once. If they all dialled him, he
      // would have to make all those handshakes together. So they wait and let Ben dial them,
      // because he limits how many of his dials run at a time.
      const waitMs = isNewcomer ? tieBreakMs * (3 + 2 * this.#options.fraction()) : 0
      target.failures = 0
      target.dueMs = Math.max(this.#options.clock.monotonicMs() + waitMs, target.penalisedUntilMs)
    }
    this.#forgetIfUnused(target)
    this.#dialDueTargets()
  }

  /** Aborts dials that could not improve on the peer's new connection. */
  connected(peer: PeerId): void {
    this.#pausedUntilMs = 0
    const sinceMs = this.#options.clock.monotonicMs()
    const [firstMs, ...earlyWaitsMs] =
      earlyWebRtcWaitsMs[this.#options.webRtcRole?.(peer) ?? 'leader']
    if (!this.#links.has(peer))
      this.#links.set(peer, { sinceMs, webRtcDueMs: sinceMs + firstMs, earlyWaitsMs })
    for (const target of this.#targets.values()) {
      if (target.peer === peer && !this.#canImprove(target)) target.attempt?.abort(superseded)
    }
    this.#dialDueTargets()
  }

  /** A peer is not connected any more. */
  disconnected(peer: PeerId): void {
    const now = this.#options.clock.monotonicMs()
    const wasSteady = now - (this.#links.get(peer)?.sinceMs ?? now) >= steadyMs
    const wasLast = this.#links.delete(peer) && this.#links.size === 0
    if (wasSteady) this.#quickDrops = 0
    else if (wasLast) this.#countQuickDrop(now)
    for (const target of this.#targets.values()) {
      if (target.peer !== peer) continue
      target.wasConnected = true
      if (wasSteady) target.failures = 0
      this.#backOff(target, redialBackoff)
    }
    this.#dialDueTargets()
  }

  /**
   * A peer refused this one, was refused by it, or broke the rules: it is left alone for a while.
   */
  penalise(peer: PeerId): void {
    const now = this.#options.clock.monotonicMs()
    for (const target of this.#targets.values()) {
      if (target.peer !== peer) continue
      this.#backOff(target, refusedBackoff)
      target.penalisedUntilMs = Math.max(target.dueMs, now)
    }
  }

  /** Ends all penalties and backoffs. */
  clearPenalties(): void {
    for (const target of this.#targets.values()) target.penalisedUntilMs = 0
    this.skipBackoff()
  }

  /** The network may be back: skips the backoff, except for penalised peers. */
  skipBackoff(): void {
    const now = this.#options.clock.monotonicMs()
    this.#pausedUntilMs = 0
    for (const link of this.#links.values()) link.webRtcDueMs = now
    for (const target of this.#targets.values()) {
      target.failures = 0
      target.dueMs = Math.max(now, target.penalisedUntilMs)
    }
    this.#dialDueTargets()
  }

  /** Pauses all dials once the only connection has ended early too often in a row. */
  #countQuickDrop(now: number): void {
    this.#quickDrops += 1
    const excessDrops = this.#quickDrops - quickDropsMax
    if (excessDrops > 0)
      this.#pausedUntilMs =
        now + dialDelayMs(excessDrops + 1, redialBackoff, this.#options.fraction())
  }

  #wantOne(peer: PeerId, addresses: readonly string[]): void {
    if (peer === this.#options.self) return
    const isNew = !this.#targets.has(peer)
    const target = this.#ensureTarget(peer, peer)
    target.isWanted = true
    const before = target.addresses
    const joined = target.isJoin ? before : []
    target.addresses = [...new Set([...addresses, ...joined])]
    if (!isNew && target.addresses.some(address => !before.includes(address)))
      this.#addressesChanged(target, before)
    // Of two peers that can dial each other, the one with the smaller id goes first.
    if (isNew && this.#options.self > peer && this.#options.isDialable())
      target.dueMs += tieBreakMs * (0.5 + this.#options.fraction())
  }

  /**
   * Retries a peer that has a new address. Aborts a running dial if all its addresses are outdated.
   */
  #addressesChanged(target: Target, before: readonly string[]): void {
    const dueBeforeMs = target.dueMs
    target.failures = 0
    this.#backOff(target, redialBackoff)
    // The fresh backoff must not postpone a dial that was due sooner.
    target.dueMs = Math.max(Math.min(target.dueMs, dueBeforeMs), target.penalisedUntilMs)
    if (!before.some(address => target.addresses.includes(address)))
      target.attempt?.abort(addressesChanged)
  }

  #ensureTarget(key: string, peer: PeerId | undefined): Target {
    const known = this.#targets.get(key)
    if (known !== undefined) return known
    const dueMs = this.#options.clock.monotonicMs()
    const target: Target = {
      key,
      peer,
      addresses: [],
      announced: [],
      isJoin: false,
      isWanted: false,
      wasConnected: false,
      failures: 0,
      dueMs,
      penalisedUntilMs: 0,
      attempt: undefined
    }
    this.#targets.set(key, target)
    return target
  }

  #forgetIfUnused(target: Target): void {
    if (target.isWanted || target.isJoin || target.announced.length > 0) return
    target.attempt?.abort()
    this.#targets.delete(target.key)
  }

  #retryNow(target: Target): void {
    target.failures = 0
    target.penalisedUntilMs = 0
    target.dueMs = this.#options.clock.monotonicMs()
  }

  #backOff(target: Target, backoff: Backoff): void {
    target.failures++
    const dueMs =
      this.#options.clock.monotonicMs() +
      dialDelayMs(target.failures, backoff, this.#options.fraction())
    target.dueMs = Math.max(dueMs, target.penalisedUntilMs)
  }

  /** Starts the dials that are due and sets the timer for the next one. */
  #dialDueTargets(): void {
    this.#cancelTimer()
    if (!this.#isRunning) return
    const now = this.#options.clock.monotonicMs()
    if (now < this.#pausedUntilMs) return this.#dialAfter(this.#pausedUntilMs - now)
    for (const target of this.#targetsToDial()) {
      if (this.#dueMs(target) > now || this.#runningDials >= dialsMax) break
      if (this.#options.isFull() && this.#reach(target) === 'not')
        this.#backOff(target, redialBackoff)
      else if (this.#hasSlot(target)) void this.#attempt(target)
    }
    // While all slots are taken no timer is needed, because the end of a dial calls this again.
    if (this.#runningDials >= dialsMax) return
    const next = this.#targetsToDial().find(target => this.#hasSlot(target))
    if (next !== undefined) this.#dialAfter(Math.max(0, this.#dueMs(next) - now))
  }

  #dialAfter(delayMs: number): void {
    this.#cancelTimer = this.#options.clock.schedule(delayMs, () => this.#dialDueTargets())
  }

  /**
   * An *upgrade* is a dial to a connected peer, for a better transport. It may begin only while
   * fewer than half of `dialsMax` dials run. Where UDP is blocked, upgrades to WebRTC all time out,
   * and must not delay the dial of a server.
   */
  #hasSlot(target: Target): boolean {
    return this.#runningDials < dialsMax / 2 || this.#reach(target) === 'not'
  }

  #targetsToDial(): readonly Target[] {
    return [...this.#targets.values()]
      .filter(target => this.#needsDial(target))
      .toSorted((a, b) => this.#dueMs(a) - this.#dueMs(b))
  }

  #needsDial(target: Target): boolean {
    return (
      target.attempt === undefined &&
      target.addresses.length + target.announced.length > 0 &&
      this.#canImprove(target) &&
      !this.#isUnneededJoinPeer(target)
    )
  }

  /**
   * True for a target that is only an address to join by, and need not be dialled. All members of a
   * large cluster have the same few such addresses, and a thousand standing connections would
   * overload those peers. So a distant one is not dialled while any other peer is connected. The
   * exception is a client's first dial of each address.
   */
  #isUnneededJoinPeer({ peer, isWanted, wasConnected }: Target): boolean {
    if (isWanted) return false
    const owesFirstDial = !wasConnected && this.#options.dialsEveryJoin?.() === true
    if (owesFirstDial || peer === undefined) return false
    return this.#links.size > 0 && this.#options.isDistant(peer)
  }

  /**
   * A relayed connection can always be upgraded to WebRTC. WebRTC is upgraded only if the peer has
   * a direct address.
   */
  #canImprove(target: Target): boolean {
    const reach = this.#reach(target)
    if (reach !== 'webrtc') return reach !== 'direct'
    return target.addresses.some(isDirect)
  }

  /** The target's link, if its next attempt would try WebRTC. */
  #webRtcLink(target: Target): Link | undefined {
    if (target.peer === undefined || this.#reach(target) !== 'relayed') return undefined
    const addresses = [...target.announced, ...target.addresses]
    return addresses.some(address => address.includes('/webrtc'))
      ? this.#links.get(target.peer)
      : undefined
  }

  #dueMs(target: Target): number {
    return Math.max(target.dueMs, this.#webRtcLink(target)?.webRtcDueMs ?? 0)
  }

  /**
   * Sets the time of the next try of WebRTC. After the early tries, the wait grows with the age of
   * the connection.
   */
  #postponeWebRtc(target: Target): void {
    const link = this.#webRtcLink(target)
    if (link === undefined) return
    const now = this.#options.clock.monotonicMs()
    const { least, most } = laterWebRtcWaitMs
    // One attempt tries both WebRTC and the peer's direct addresses. So if the peer has a direct
    // address, the wait stays short, or the direct dial would be put off too.
    const mostMs = [...target.announced, ...target.addresses].some(isDirect) ? least : most
    const laterMs = Math.min(now - link.sinceMs, mostMs) * (0.5 + this.#options.fraction())
    link.webRtcDueMs = now + (link.earlyWaitsMs.shift() ?? Math.max(laterMs, least))
  }

  #reach(target: Target): Reach {
    return target.peer === undefined ? 'not' : this.#options.reach(target.peer)
  }

  async #attempt(target: Target): Promise<void> {
    const currentReach = this.#reach(target)
    const attempt = new AbortController()
    target.attempt = attempt
    this.#runningDials++
    try {
      // A target whose key is an address accepts any peer there, even if another peer has answered
      // at that address before.
      const expectedPeer = target.key === target.peer ? target.peer : undefined
      target.peer = await this.#options.dial(
        expectedPeer,
        [...target.announced, ...target.addresses],
        currentReach,
        attempt.signal,
        target.failures
      )
      target.failures = 0
      if (this.#reach(target) !== 'direct') this.#backOff(target, upgradeBackoff)
    } catch (error) {
      this.#dialFailed(target, error, currentReach, attempt.signal)
    } finally {
      // An attempt normally includes a try of WebRTC, so the next try is postponed. But the first
      // dial of an announced peer stops as soon as it has a relayed connection. WebRTC has not been
      // tried then, and stays due.
      if (currentReach !== 'not' || target.announced.length === 0) this.#postponeWebRtc(target)
      this.#runningDials--
      target.attempt = undefined
      this.#dialDueTargets()
    }
  }

  /** Sets the time of the target's next dial, by why this one has ended. */
  #dialFailed(target: Target, error: unknown, reachBefore: Reach, signal: AbortSignal): void {
    if (signal.reason === addressesChanged) this.#backOff(target, redialBackoff)
    else if (!signal.aborted || signal.reason === superseded)
      this.#backOff(target, this.#backoffAfter(error, reachBefore))
    // Otherwise the dial was aborted by `stop`, or because the target was dropped. If the
    // supervisor runs again by now, that was no failure, and needs no backoff.
    else if (this.#isRunning) this.#retryNow(target)
  }

  #backoffAfter(error: unknown, reachBefore: Reach): Backoff {
    if (this.#options.isPersistentError(error)) return refusedBackoff
    if (isBetter(reachBefore, 'not')) return upgradeBackoff
    const isServerAway = error instanceof PeerListError && error.reason === 'no-answer'
    return isServerAway ? peerListBackoff : redialBackoff
  }
}

function isDirect(text: string): boolean {
  if (isUrl(text)) return true
  const address = parseAddress(text)
  return address !== undefined && address.transport !== 'other' && reachOf(address) === 'direct'
}
