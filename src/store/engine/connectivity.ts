/**
 * The one answer to "is this peer connected?". Requests ask it so that they do not each wait for a timeout while nobody is there, a
 * starting peer asks it how long to wait, and `status()` shows it.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { joinAddressesMax } from '../../core/limits.ts'
import { isGone } from '../../core/members/member-record.ts'
import type { Refusal } from '../../ports/network.ts'
import { waits } from '../../protocol/partition/routing.ts'
import type { RingPeer } from '../../protocol/ring-peer.ts'
import type { JoinRefusal } from '../api/status.ts'
import { within } from '../runtime/wait.ts'
import { countedOf } from './counted-peers.ts'
import { joinRefusalOf } from './refusals.ts'
import type { Clock } from '../../ports/clock.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { JoiningNetwork } from '../runtime/platform.ts'
import type { PeerEventEmitter } from './peer-events.ts'

/**
 * - `online`: the peer has a connection.
 * - `connecting`: it has none, but one may open within the time that a request would wait for it.
 * - `offline`: that time is over.
 * - `refused`: that time is over, and a peer that it dialled has turned it away.
 */
type ConnectivityState = 'connecting' | 'online' | 'offline' | 'refused'

/** How long a peer is `connecting` after its start. Shorter on a device, where a user is waiting. */
const firstPatienceMs = { device: 250, server: waits.replyMs } as const

/** Events after which a starting peer looks again whether it has waited enough. */
const news = ['members:known', 'member:up', 'member:reachable', 'connection:opened', 'join:refused'] as const

interface ConnectivityParts {
  readonly ringPeer: RingPeer
  readonly network: JoiningNetwork
  readonly events: PeerEventEmitter
  readonly clock: Clock
  readonly options: CheckedPeerOptions
}

export class Connectivity {
  readonly #parts: ConnectivityParts
  /** Requests that wait while the peer is `connecting`. */
  readonly #waiting = new Set<() => void>()
  readonly #refusing = new Set<PeerId | undefined>()
  #added: readonly string[]
  /** When `connecting` ends; `Infinity` while the peer is `online`. */
  #patientUntilMs = 0
  #refusal: JoinRefusal | undefined
  /** True while a refusal may still fail the start. Keeps it from being reported twice. */
  #isStarting = true

  /** `added` has the addresses that `join()` gave to earlier runs of this peer. */
  constructor(parts: ConnectivityParts, added: readonly string[]) {
    this.#parts = parts
    this.#added = added
    this.dialling()
  }

  get state(): ConnectivityState {
    if (this.isOnline) return 'online'
    if (this.#parts.clock.monotonicMs() < this.#patientUntilMs) return 'connecting'
    return this.#refusal === undefined ? 'offline' : 'refused'
  }

  get isOnline(): boolean {
    return this.#patientUntilMs === Infinity
  }

  /** True when it is of no use to wait for other peers. */
  get isOnItsOwn(): boolean {
    const { state } = this
    return state === 'offline' || state === 'refused'
  }

  /** True while other members are expected and none answers. A connection to a client, or a silent one, does not change that. */
  get isIsolated(): boolean {
    const { ringPeer } = this.#parts
    const others = ringPeer.view.all().filter(({ peerId, status }) => peerId !== ringPeer.self && !isGone(status))
    // Servers often share one list of addresses, so a peer may find its own there.
    const namesAnother = this.addresses.some(address => !address.endsWith(`/p2p/${ringPeer.self}`))
    return (others.length > 0 || namesAnother) && !others.some(({ peerId }) => ringPeer.isReachable(peerId))
  }

  /** The last refusal, while nobody has let this peer in. */
  get refusal(): JoinRefusal | undefined {
    return this.isOnline ? undefined : this.#refusal
  }

  /** The addresses to join by: those of the option `join`, and those given to `join()`. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#parts.options.join, ...this.#added])]
  }

  /** The latest addresses given to `join()`. */
  get added(): readonly string[] {
    return this.#added
  }

  join(addresses: readonly string[]): void {
    this.#added = [...new Set([...this.#added, ...addresses])].slice(-joinAddressesMax)
    this.#parts.network.join(addresses)
  }

  /** The network has started. The time for a first connection counts from now. */
  dialling(): void {
    const { clock, options } = this.#parts
    if (!this.isOnline) this.#patientUntilMs = clock.monotonicMs() + firstPatienceMs[options.durable ? 'server' : 'device']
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
    if (this.#parts.network.connections().length === 0) return
    this.#patientUntilMs = Infinity
    for (const go of this.#waiting) go()
  }

  disconnected(): void {
    const { clock, network } = this.#parts
    if (network.connections().length === 0) this.#patientUntilMs = clock.monotonicMs() + waits.replyMs
  }

  /** Records that a peer which this one dialled has refused it. Returns false for a refusal that will pass by itself. */
  refused(peer: PeerId | undefined, refusal: Refusal): boolean {
    const lasting = joinRefusalOf(this.#parts.options, peer, refusal)
    if (lasting === undefined) return false
    this.#refusal = lasting
    this.#refusing.add(peer)
    if (!this.#isStarting) this.#warn()
    this.#parts.events.emit('join:refused', lasting)
    return true
  }

  /** Resolves when the peer is no longer `connecting`. */
  async decided(): Promise<void> {
    if (this.state !== 'connecting') return
    const { clock } = this.#parts
    let go = (): void => undefined
    await within(clock, this.#patientUntilMs - clock.monotonicMs(), done => this.#waiting.add((go = done)))
    this.#waiting.delete(go)
  }

  /**
   * For a peer that is new to the cluster: resolves when it can answer a first read, when all have refused it, or after its `timeoutMs`.
   * It asks the owners, as a client does, so it does not wait for copies of its own.
   */
  async firstReadable(): Promise<void> {
    const { ringPeer, options } = this.#parts
    await this.#until(() => (this.isOnline || ringPeer.index.keys > 0) && canRead(ringPeer, options.r), options.timeoutMs)
  }

  /** For a peer that believes it is the only member: resolves when it learns of others, or finds none. They may have come while it was stopped. */
  async firstMet(): Promise<void> {
    await this.#until(() => this.isOnline && this.#parts.ringPeer.membership.knowsMembers, waits.replyMs)
  }

  async #until(isReady: () => boolean, timeoutMs: number): Promise<void> {
    const { clock, events } = this.#parts
    const isDecided = (): boolean => this.#isRefusedByAll() || isReady()
    if (isDecided()) return
    const over = new AbortController()
    await within(clock, timeoutMs, done => {
      for (const name of news) events.addEventListener(name, () => isDecided() && done(), { signal: over.signal })
    })
    over.abort()
  }

  #isRefusedByAll(): boolean {
    // Several addresses may lead to one peer; their last part is its id.
    const peers = new Set(this.addresses.map(address => /\/p2p\/([^/]+)$/.exec(address)?.[1] ?? address))
    return this.#refusing.size > 0 && this.#refusing.size >= peers.size
  }

  #warn(): void {
    if (this.refusal !== undefined) this.#parts.options.logger.warn('this peer is not let in', { ...this.refusal })
  }
}

/** True when a read with this R finds its owners, whatever the key. Closed tabs are not waited for while a durable peer is reachable. */
function canRead(ringPeer: RingPeer, r: number): boolean {
  if (ringPeer.status !== 'joining') return true
  if (!ringPeer.membership.knowsMembers) return false
  const ring = ringPeer.ring()
  const others = ring.members.filter(({ peerId }) => !ringPeer.isJoining(peerId))
  if (others.length === 0) return false
  const reached = new Set(others.flatMap(({ peerId }) => (ringPeer.isReachable(peerId) ? [peerId] : [])))
  if (reached.size === others.length) return true
  for (let partition = 0; partition < ring.partitions; partition++) {
    const owners = countedOf(
      ringPeer,
      ring.owners(partition).filter(owner => !ringPeer.isJoining(owner))
    )
    if (owners.filter(owner => reached.has(owner)).length < Math.min(r, Math.max(owners.length, 1))) return false
  }
  return true
}
