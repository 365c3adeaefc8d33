/**
 * The one answer to "is this peer connected?". Requests ask it so that they do not each wait for a
 * timeout while nobody is there, a starting peer asks it how long to wait, and `status()` shows it.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { joinAddressesMax } from '../../../dynamo/core/limits.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import type { Refusal } from '../../../dynamo/ports/network.ts'
import { refusalMessages } from '../../../dynamo/protocol/access/gate.ts'
import { isFullReplica, otherMembers, waits } from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { JoinRefusal } from '../../api/status.ts'
import { within } from '../runtime/wait.ts'
import { countedOf } from './counted-peers.ts'
import { joinRefusalOf } from './refusals.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { JoiningNetwork } from '../runtime/platform.ts'
import type { PeerEventEmitter } from './peer-events.ts'

/**
 * - `online`: the peer has a connection.
 * - `connecting`: it has none, but one may open within the time that a request would wait for it.
 * - `offline`: that time is over.
 * - `refused`: that time is over, and a peer that it dialled has refused it.
 */
type ConnectivityState = 'connecting' | 'online' | 'offline' | 'refused'

/**
 * How long a peer is `connecting` after its start. Shorter on a device, where a user is waiting.
 */
const firstWaitMs = { device: 250, server: waits.replyMs } as const

/**
 * The longest wait of an edit for a connection that is being dialled: one takes about eight round
 * trips. And how often the dials are polled.
 */
const diallingMs = { longest: 4000, poll: 50 } as const

/** Events after which a starting peer checks again whether it has waited enough. */
const wakeEvents = [
  'members:known',
  'member:up',
  'member:reachable',
  'connection:opened',
  'join:refused'
] as const

interface ConnectivityDependencies {
  readonly ringPeer: RingPeer
  readonly network: JoiningNetwork
  readonly events: PeerEventEmitter
  readonly clock: Clock
  readonly options: CheckedPeerOptions
}

/** The servers were put back to a backup. */
export interface Restore {
  /** By the servers' clock. 0 for a rebuilt cluster, which does not tell. */
  readonly atMs: number
  /** By this peer's clock. 0 if unknown. */
  readonly backupAtMs: number
  /** By this peer's clock (`store/support/restore-mark.ts`). */
  readonly lostSpansMs?: readonly number[]
}

export class Connectivity {
  /** What this server tells the devices that connect. */
  ownRestore: Restore | undefined
  /** Hears what a server tells this device, before any request is sent to that server. */
  onRestore: ((restore: Restore) => void) | undefined
  /** The outbox sets this. */
  hasUnsentWork: () => boolean = () => false
  readonly #dependencies: ConnectivityDependencies
  /** Requests that wait while the peer is `connecting`. */
  readonly #waiting = new Set<() => void>()
  readonly #refusing = new Set<PeerId | undefined>()
  #added: readonly string[]
  /** When `connecting` ends; `Infinity` while the peer is `online`. */
  #connectingUntilMs = 0
  #refusal: JoinRefusal | undefined
  /** True while a refusal may still fail the start. Keeps it from being reported twice. */
  #isStarting = true
  readonly #listeners = new Set<() => void>()
  /** Until then a connection may be on its way, unless all dials have failed. */
  #diallingUntilMs = 0
  /** {@link isReaching}, until the members or the connections change. */
  #isReaching: boolean | undefined
  #cancelPoll: (() => void) | undefined
  #isCut = false
  #isStopped = false

  /** `added` has the addresses that `join()` gave to earlier runs of this peer. */
  constructor(dependencies: ConnectivityDependencies, added: readonly string[]) {
    this.#dependencies = dependencies
    this.#added = added
    this.#beginConnecting()
  }

  get state(): ConnectivityState {
    if (this.isOnline) return 'online'
    if (!this.#isCut && this.#dependencies.clock.monotonicMs() < this.#connectingUntilMs)
      return 'connecting'
    return this.#refusal === undefined ? 'offline' : 'refused'
  }

  get isOnline(): boolean {
    return this.#connectingUntilMs === Infinity
  }

  /** True when it is of no use to wait for other peers. */
  get isOnItsOwn(): boolean {
    const { state } = this
    return state === 'offline' || state === 'refused'
  }

  /**
   * True while a request would get to a member: a connected one that answers, or this peer if it
   * expects no other or is a full replica.
   */
  get isReaching(): boolean {
    const { ringPeer } = this.#dependencies
    const hasMetNobody = ringPeer.status === 'joining' && ringPeer.view.size <= 1
    const isAlone = (): boolean =>
      !ringPeer.gate.isClient &&
      ringPeer.ring().members.every(({ peerId }) => peerId === ringPeer.self)
    return (
      !hasMetNobody &&
      (this.#isReaching ??=
        isFullReplica(ringPeer) ||
        isAlone() ||
        ringPeer.detector.connectedPeers().some(peer => ringPeer.isReachable(peer)))
    )
  }

  /**
   * True when this peer knows that it reaches nobody. It waits longer than {@link isOnItsOwn} while
   * a dial is under way, because an edit that is made to a stale copy does harm, and a read of one
   * does not. It is also true on a link that is open and silent.
   */
  get isOffline(): boolean {
    if (this.isReaching) return false
    const { clock, network, ringPeer } = this.#dependencies
    if (this.#isCut || network.obstacle?.(ringPeer.self)?.reason === 'offline') return true
    const isDialling =
      clock.monotonicMs() < this.#diallingUntilMs &&
      this.#refusal === undefined &&
      this.#hasUnfailedTarget()
    return !isDialling && this.state !== 'connecting'
  }

  /**
   * True while other members are expected and none answers. A connection to a client, or a silent
   * one, does not change that.
   */
  get isIsolated(): boolean {
    const { ringPeer } = this.#dependencies
    const others = ringPeer.view
      .all()
      .filter(({ peerId, status }) => peerId !== ringPeer.self && !isGone(status))
    if (others.some(({ peerId }) => ringPeer.isReachable(peerId))) return false
    // For a full replica, being alone is normal.
    if (others.length > 0 && !isFullReplica(ringPeer)) return true
    return entryPeersOf(this.addresses).some(entry => this.#isExpected(entry))
  }

  /** `entry` is the id of a peer to join by, or its URL. */
  #isExpected(entry: string): boolean {
    const { ringPeer } = this.#dependencies
    // Servers often share one list of addresses, so a peer may find its own there.
    if (entry === ringPeer.self) return false
    if (!ringPeer.ring().isMember(ringPeer.self)) return true
    // A URL names no peer. It stands for the servers, and leads nowhere once all of them have left.
    const named = ringPeer.view
      .all()
      .filter(({ peerId, durable }) =>
        entry.includes('/') ? durable && peerId !== ringPeer.self : peerId === entry
      )
    return named.length === 0 || named.some(({ status }) => status !== 'left')
  }

  /** The last refusal, while nobody has let this peer in. */
  get refusal(): JoinRefusal | undefined {
    return this.isOnline ? undefined : this.#refusal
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
    if (!this.isOnline)
      this.#connectingUntilMs =
        clock.monotonicMs() + firstWaitMs[options.durable ? 'server' : 'device']
  }

  #notify(): void {
    this.#isReaching = undefined
    if (this.isOnline && this.isReaching) this.#diallingUntilMs = 0
    this.#cancelPoll?.()
    this.#cancelPoll = undefined
    const { clock, options } = this.#dependencies
    // The network does not report failed dials, so an undecided device polls them.
    if (!this.#isStopped && !options.durable && !this.isReaching && !this.isOffline)
      this.#cancelPoll = clock.schedule(diallingMs.poll, () => this.#notify())
    for (const listener of [...this.#listeners]) listener()
  }

  /** True if some address or durable member has not failed to answer yet. */
  #hasUnfailedTarget(): boolean {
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
    this.#connectingUntilMs = Infinity
    for (const resume of this.#waiting) resume()
    this.changed()
  }

  disconnected(): void {
    const { clock, network } = this.#dependencies
    if (network.connections().length === 0)
      this.#connectingUntilMs = clock.monotonicMs() + waits.replyMs
    this.changed()
  }

  /**
   * Records that a peer which this one dialled has refused it. Returns false for a transient
   * refusal.
   */
  refused(peer: PeerId | undefined, refusal: Refusal): boolean {
    const { options, ringPeer } = this.#dependencies
    const persistent = joinRefusalOf(options, peer, refusal, ringPeer.membership.record?.ticket)
    if (persistent === undefined) return false
    this.#refusal = persistent
    // The user's rights have changed since her ticket was issued. A start waits for the next one.
    const isRenewing =
      refusal.message === refusalMessages.cutOff && typeof options.ticket === 'function'
    if (!isRenewing) this.#refusing.add(peer)
    if (!this.#isStarting) this.#warn()
    this.#dependencies.events.emit('join:refused', persistent)
    return true
  }

  /** Resolves when the peer is no longer `connecting`. */
  async decided(): Promise<void> {
    if (this.state !== 'connecting') return
    const { clock } = this.#dependencies
    let resume = (): void => undefined
    await within(clock, this.#connectingUntilMs - clock.monotonicMs(), done =>
      this.#waiting.add((resume = done))
    )
    this.#waiting.delete(resume)
  }

  /**
   * For a peer that is new to the cluster: resolves when it can answer a first read, when all have
   * refused it, or after its `timeoutMs`. It asks the owners, as a client does, so it does not wait
   * for copies of its own.
   */
  async firstReadable(): Promise<void> {
    const { ringPeer, options } = this.#dependencies
    await this.#until(
      () =>
        (this.isOnline || (ringPeer.member?.index.keys ?? 0) > 0) && canRead(ringPeer, options.r),
      options.timeoutMs
    )
  }

  /**
   * For a new and empty peer that is up from its start: resolves when the members that are online
   * have given it their copies, or after its `timeoutMs`. Its first read would otherwise be empty.
   */
  async firstCaughtUp(onStepped: Set<() => void>): Promise<void> {
    const { options, clock } = this.#dependencies
    const untilMs = clock.monotonicMs() + options.timeoutMs
    const isOver = (): boolean =>
      this.#isStopped || this.#isRefusedByAll() || clock.monotonicMs() >= untilMs
    let wake = (): void => undefined
    const stepped = (): void => (this.#mayGetCopies() ? undefined : wake())
    onStepped.add(stepped)
    // The last copies end the wait at once. The timer is for failed dials, which are no steps.
    while (!isOver() && this.#mayGetCopies())
      await within(clock, diallingMs.poll, done => (wake = done))
    onStepped.delete(stepped)
  }

  #mayGetCopies(): boolean {
    const { ringPeer, network } = this.#dependencies
    const catchUp = ringPeer.member?.catchUp
    // The first member to answer may be a newcomer too, who has nothing yet.
    if (catchUp?.isUnderWay === true || network.mayBeIntroduced?.() === true) return true
    if (catchUp?.hasCompleted === true) return false
    if (!ringPeer.membership.knowsMembers) return this.isOnline || this.#hasUnfailedTarget()
    return otherMembers(ringPeer).some(
      peer => ringPeer.isReachable(peer) || network.obstacle?.(peer) === undefined
    )
  }

  /**
   * For a peer that believes it is the only member: resolves when it learns of others, or finds
   * none. They may have come while it was stopped.
   */
  async firstMet(): Promise<void> {
    await this.#until(
      () => this.isOnline && this.#dependencies.ringPeer.membership.knowsMembers,
      waits.replyMs
    )
  }

  async #until(isReady: () => boolean, timeoutMs: number): Promise<void> {
    const { clock, events } = this.#dependencies
    const isDecided = (): boolean => this.#isRefusedByAll() || isReady()
    if (isDecided()) return
    const over = new AbortController()
    await within(clock, timeoutMs, done => {
      for (const name of wakeEvents)
        events.addEventListener(name, () => isDecided() && done(), { signal: over.signal })
    })
    over.abort()
  }

  #isRefusedByAll(): boolean {
    return this.#refusing.size > 0 && this.#refusing.size >= entryPeersOf(this.addresses).length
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

/**
 * True when a read with this R finds its owners, whatever the key. Closed tabs are not waited for
 * while a durable peer is reachable.
 */
function canRead(ringPeer: RingPeer, r: number): boolean {
  if (ringPeer.status !== 'joining') return true
  if (!ringPeer.membership.knowsMembers) return false
  const ring = ringPeer.ring()
  const others = ring.members.filter(({ peerId }) => !ringPeer.isJoining(peerId))
  if (others.length === 0) return false
  const reached = new Set(
    others.flatMap(({ peerId }) => (ringPeer.isReachable(peerId) ? [peerId] : []))
  )
  if (reached.size === others.length) return true
  for (let partition = 0; partition < ring.partitions; partition++) {
    const owners = countedOf(
      ringPeer,
      ring.owners(partition).filter(owner => !ringPeer.isJoining(owner))
    )
    if (owners.filter(owner => reached.has(owner)).length < Math.min(r, Math.max(owners.length, 1)))
      return false
  }
  return true
}
