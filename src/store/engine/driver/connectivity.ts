/**
 * Tells a request whether it is worth waiting for other peers, so that requests do not each wait
 * for a timeout while nobody is there. That takes two states: whether this peer has a connection
 * ({@link ConnectionState}), and whether a request would get to a member ({@link ReachState}).
 * Neither state follows from the other:
 *
 * | a peer that | connection | reach |
 * | --- | --- | --- |
 * | has a server that answers | `connected` | `reaching` |
 * | has only a connection that is open and silent | `connected` | `offline` |
 * | is a device, and has been dialling for a second | `disconnected` | `undecided` |
 * | is a device whose dials have all failed | `disconnected` | `offline` |
 * | is a full replica, and alone | `disconnected` | `reaching` |
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { joinAddressesMax } from '../../../dynamo/core/limits.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import type { Refusal } from '../../../dynamo/ports/network.ts'
import { refusalMessages } from '../../../dynamo/protocol/access/gate.ts'
import { isFullReplica, waits } from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { JoinRefusal } from '../../api/status.ts'
import { within } from '../../support/wait.ts'
import { joinRefusalOf } from './refusals.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { JoiningNetwork } from '../runtime/platform.ts'
import type { PeerEventEmitter } from './peer-events.ts'

/**
 * - `connecting`: the peer has just started, or has just lost its last connection. Reads wait for a
 *   connection meanwhile.
 * - `connected`: it has a connection to some peer.
 * - `disconnected`: the wait for a connection is over, or the app has cut the network.
 */
type ConnectionState = 'connecting' | 'connected' | 'disconnected'

/**
 * - `reaching`: a request would get to a member. That is a connected member which answers, or this
 *   peer itself if it is the only member or a full replica.
 * - `undecided`: no member is reached, but the peer is `connecting`, or a dial may still succeed.
 * - `offline`: no member is reached, and none is about to be.
 *
 * Edits wait while it is `undecided`, which can last longer than `connecting`. That is because an
 * edit of a stale copy does harm, and a read of a stale copy does not.
 */
type ReachState = 'reaching' | 'undecided' | 'offline'

/**
 * How long a peer is `connecting` after its start. Shorter on a device, where a user is waiting.
 */
const firstWaitMs = { device: 250, server: waits.replyMs } as const

/**
 * `longest` is the longest wait of an edit for a connection that is being dialled, which takes
 * about eight round trips. `poll` is the interval at which the dials are polled.
 */
export const diallingMs = { longest: 4000, poll: 50 } as const

interface ConnectivityDependencies {
  readonly ringPeer: RingPeer
  readonly network: JoiningNetwork
  readonly events: PeerEventEmitter
  readonly clock: Clock
  readonly options: CheckedPeerOptions
}

/**
 * A restore of the servers from a backup. Servers announce it to the devices that connect, and this
 * class only passes it on.
 */
export interface Restore {
  /**
   * The time of the restore, by the servers' clock. It is 0 if the device has found that the
   * servers which it knew were replaced by new ones, because nobody announces a time then.
   */
  readonly atMs: number
  /** The time of the backup, by this peer's clock. It is 0 if unknown. */
  readonly backupAtMs: number
  /**
   * The periods of time whose writes the servers have lost, each as a start and an end by this
   * peer's clock (`store/support/restore-mark.ts`).
   */
  readonly lostSpansMs?: readonly number[]
}

export class Connectivity {
  /** What this server tells the devices that connect. */
  ownRestore: Restore | undefined
  /** Hears what a server tells this device, before any request is sent to that server. */
  onRestore: ((restore: Restore) => void) | undefined
  /** Tells whether the device has writes to deliver. The outbox sets this function. */
  hasUnsentWork: () => boolean = () => false
  readonly #dependencies: ConnectivityDependencies
  /** Requests that wait while the peer is `connecting`. */
  readonly #waiting = new Set<() => void>()
  /** The peers that have refused this one since a connection last opened. */
  readonly #refusing = new Set<PeerId | undefined>()
  #added: readonly string[]
  #isConnected = false
  /** When `connecting` turns into `disconnected`. It has no meaning while `connected`. */
  #connectingUntilMs = 0
  /** The last refusal since a connection last opened. */
  #refusal: JoinRefusal | undefined
  /**
   * True until the peer's start is over. A refusal may still fail the start, whose error then
   * reports it. So the warning about a refusal is held back until then.
   */
  #isStarting = true
  readonly #listeners = new Set<() => void>()
  /** Until then, a dial that has not failed keeps a device `undecided`. Always 0 on a server. */
  #diallingUntilMs = 0
  /** Caches {@link isReaching}. Each change of the members or the connections must clear it. */
  #isReaching: boolean | undefined
  /** Set only on a device that was `undecided` when the listeners were last called. */
  #cancelPoll: (() => void) | undefined
  #isCut = false
  #isStopped = false

  /** `added` has the addresses that `join()` gave to earlier runs of this peer. */
  constructor(dependencies: ConnectivityDependencies, added: readonly string[]) {
    this.#dependencies = dependencies
    this.#added = added
    this.#beginConnecting()
  }

  get #connectionState(): ConnectionState {
    if (this.#isConnected) return 'connected'
    if (this.#isCut) return 'disconnected'
    return this.#dependencies.clock.monotonicMs() < this.#connectingUntilMs
      ? 'connecting'
      : 'disconnected'
  }

  get isConnected(): boolean {
    return this.#isConnected
  }

  get isDisconnected(): boolean {
    return this.#connectionState === 'disconnected'
  }

  get #reachState(): ReachState {
    if (this.isReaching) return 'reaching'
    const { clock, network, ringPeer } = this.#dependencies
    // Asked about this peer itself, the network tells whether the platform reports being offline.
    if (this.#isCut || network.obstacle?.(ringPeer.self)?.reason === 'offline') return 'offline'
    const isDialling =
      clock.monotonicMs() < this.#diallingUntilMs &&
      this.#refusal === undefined &&
      this.hasUnfailedTarget()
    return isDialling || this.#connectionState === 'connecting' ? 'undecided' : 'offline'
  }

  get isReaching(): boolean {
    const { ringPeer } = this.#dependencies
    // A peer that is joining and has met nobody knows only itself, but is not the only member.
    const hasMetNobody = ringPeer.status === 'joining' && ringPeer.view.size <= 1
    const isAlone = (): boolean =>
      !ringPeer.gate.isClient &&
      ringPeer.ring().members.every(({ peerId }) => peerId === ringPeer.self)
    if (hasMetNobody) return false
    this.#isReaching ??=
      isFullReplica(ringPeer) ||
      isAlone() ||
      ringPeer.detector.connectedPeers().some(peer => ringPeer.isReachable(peer))
    return this.#isReaching
  }

  get isOffline(): boolean {
    return this.#reachState === 'offline'
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** True once as many peers have refused this one as it has peers to join by. */
  get isRefusedByAll(): boolean {
    return this.#refusing.size > 0 && this.#refusing.size >= entryPeersOf(this.addresses).length
  }

  /** The last refusal, while nobody has let this peer in. */
  get refusal(): JoinRefusal | undefined {
    return this.#isConnected ? undefined : this.#refusal
  }

  /** The addresses to join by: those of the option `join`, and those given to `join()`. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#dependencies.options.join, ...this.#added])]
  }

  /** The latest addresses given to `join()`. */
  get added(): readonly string[] {
    return this.#added
  }

  join(addresses: readonly string[]): void {
    this.#added = [...new Set([...this.#added, ...addresses])].slice(-joinAddressesMax)
    this.#dependencies.network.join(addresses)
    this.redialling()
  }

  /** The network has started. The time for a first connection counts from now. */
  dialling(): void {
    this.#beginConnecting()
    this.redialling()
  }

  /**
   * The app has cut the network, or restored it. While it is cut, no connection is on its way, so
   * nothing waits for one.
   */
  cut(isCut: boolean): void {
    this.#isCut = isCut
    if (isCut) for (const resume of this.#waiting) resume()
    this.redialling()
  }

  /** There are new addresses, or the network was cut or restored. */
  redialling(): void {
    const { clock, options } = this.#dependencies
    if (!options.durable && !this.isReaching)
      this.#diallingUntilMs = clock.monotonicMs() + Math.min(diallingMs.longest, options.timeoutMs)
    this.changed()
  }

  /**
   * Calls `listener` soon after {@link isReaching} or {@link isOffline} may have changed. Returns a
   * function that unsubscribes.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /**
   * Resolves when `condition` holds, which may depend on this object only, or when the signal
   * aborts or the run ends.
   */
  async when(condition: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    const isOver = (): boolean => this.#isStopped || signal?.aborted === true || condition()
    if (isOver()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const poll = (): void => (isOver() ? resolve() : undefined)
    const unsubscribe = this.onChange(poll)
    signal?.addEventListener('abort', poll)
    await promise
    unsubscribe()
    signal?.removeEventListener('abort', poll)
  }

  /** The members, the connections, or who answers on them have changed. */
  changed(): void {
    this.#isReaching = undefined
    // This is called within steps of the protocol, and listeners begin steps of their own.
    void Promise.resolve().then(() => this.#notify())
  }

  stop(): void {
    this.#isStopped = true
    this.#notify()
  }

  #beginConnecting(): void {
    const { clock, options } = this.#dependencies
    this.#connectingUntilMs =
      clock.monotonicMs() + firstWaitMs[options.durable ? 'server' : 'device']
  }

  #notify(): void {
    this.#isReaching = undefined
    if (this.#isConnected && this.isReaching) this.#diallingUntilMs = 0
    this.#cancelPoll?.()
    this.#cancelPoll = undefined
    const { clock, options } = this.#dependencies
    // The network does not report failed dials, so an undecided device polls them.
    if (!this.#isStopped && !options.durable && this.#reachState === 'undecided')
      this.#cancelPoll = clock.schedule(diallingMs.poll, () => this.#notify())
    for (const listener of [...this.#listeners]) listener()
  }

  /**
   * True if there is still an address to join by, or a durable member, whose dial has not failed.
   * The network reports an *obstacle* for each target that it has failed to dial.
   */
  hasUnfailedTarget(): boolean {
    const { network, ringPeer } = this.#dependencies
    const servers = ringPeer.view
      .all()
      .filter(
        ({ peerId, status, durable }) => peerId !== ringPeer.self && durable && !isGone(status)
      )
    return [...this.addresses, ...servers.map(({ peerId }) => peerId)].some(
      target => network.obstacle?.(target) === undefined
    )
  }

  /** The start is over, whether or not this peer was let in. */
  started(): void {
    this.#isStarting = false
    this.#warn()
  }

  connected(): void {
    this.#refusing.clear()
    this.#refusal = undefined
    // The connection may have closed again already.
    if (this.#dependencies.network.connections().length === 0) return
    this.#isConnected = true
    for (const resume of this.#waiting) resume()
    this.changed()
  }

  disconnected(): void {
    const { clock, network } = this.#dependencies
    if (network.connections().length === 0) {
      this.#isConnected = false
      this.#connectingUntilMs = clock.monotonicMs() + waits.replyMs
    }
    this.changed()
  }

  /**
   * Records that a peer which this one dialled has refused it. Returns false for a transient
   * refusal.
   */
  refused(peer: PeerId | undefined, refusal: Refusal): boolean {
    const { options } = this.#dependencies
    const persistent = joinRefusalOf(options, peer, refusal)
    if (persistent === undefined) return false
    this.#refusal = persistent
    // After a *cutoff*, the refusal says only that an operator has ended this ticket, as when the
    // user's rights have changed. If the option `ticket` is a function, the peer can fetch a new
    // ticket and get in. So this refusal does not count towards `isRefusedByAll`, which would make
    // a start stop waiting for a connection.
    const isRenewing =
      refusal.message === refusalMessages.cutOff && typeof options.ticket === 'function'
    if (!isRenewing) this.#refusing.add(peer)
    if (!this.#isStarting) this.#warn()
    this.#dependencies.events.emit('join:refused', persistent)
    return true
  }

  /** Resolves when the peer is no longer `connecting`. */
  async decided(): Promise<void> {
    if (this.#connectionState !== 'connecting') return
    const { clock } = this.#dependencies
    let resume = (): void => undefined
    await within(clock, this.#connectingUntilMs - clock.monotonicMs(), done =>
      this.#waiting.add((resume = done))
    )
    this.#waiting.delete(resume)
  }

  #warn(): void {
    if (this.refusal !== undefined)
      this.#dependencies.options.logger.warn('this peer is not let in', { ...this.refusal })
  }
}

/** True for a peer that has relays, and no member to join by. */
export function meetsAtRelays({ relays, join }: CheckedPeerOptions): boolean {
  return relays.length > 0 && join.length === 0
}

/** Several addresses may lead to one peer; their last part is its id. A URL stands for itself. */
export function entryPeersOf(addresses: readonly string[]): readonly string[] {
  return [...new Set(addresses.map(address => /\/p2p\/([^/]+)$/.exec(address)?.[1] ?? address))]
}
