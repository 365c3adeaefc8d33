/**
 * Caches what follows from the newest membership view: the rings (`rings.ts`), and the *neighbours*
 * to which this peer stays connected (`wanted-peers.ts`). All other members are *distant*. In a
 * large cluster, most changes of the view leave both the rings and the neighbours as they are.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { membersMax } from '../../core/limits.ts'
import { isGone } from '../../core/members/member-status.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import { createRing, type Ring, type RingMember, type RingOptions } from '../../core/ring/ring.ts'
import { Machine, type Io } from '../machine/io.ts'
import { ringsOf, type ViewRings } from './rings.ts'
import type { FailureDetector } from './failure-detector.ts'
import { neighboursOf } from './wanted-peers.ts'

/** `createRing`, or a cached version of it. */
export type RingFunction = (members: readonly RingMember[], options: RingOptions) => Ring

export interface NeighbourhoodOptions {
  readonly signer: { readonly peerId: PeerId }
  readonly configuration: RingOptions
  readonly view: MembershipView
  /** Lets simulated peers share their rings. @default `createRing` */
  readonly ringOf?: RingFunction
  /** Most members that this peer stays connected to. @default all */
  readonly neighboursMax?: number
}

export interface NeighbourhoodChange {
  /** True if the serving ring or the next ring has changed. */
  readonly areOtherRings: boolean
  /**
   * This peer keeps no connection to a distant member, so it assumes that one is reachable unless
   * it suspects it. These are the distant members whose suspicion the failure detector should drop:
   * those that were neighbours until now, and suspected ones that have published a new record.
   */
  readonly reachableAgain: readonly PeerId[]
}

export class Neighbourhood extends Machine<{ readonly detector: FailureDetector }> {
  /** True if a gateway would forward a message to this member. A client's network sets it. */
  isForwardedTo: (peer: PeerId) => boolean = () => false
  readonly #self: PeerId
  readonly #options: RingOptions
  readonly #neighboursMax: number
  readonly #ringOf: RingFunction
  #view: MembershipView
  #rings: ViewRings
  #neighbours: ReadonlySet<PeerId>
  /** The neighbours of a client while it has gateways. */
  #gateways: readonly PeerId[] = []
  /** True once `#tellNetwork` has told the network which neighbours to stay connected to. */
  #hasToldNetwork = false

  constructor(
    dependencies: { readonly io: Io; readonly detector: FailureDetector },
    options: NeighbourhoodOptions
  ) {
    super(dependencies)
    this.#self = options.signer.peerId
    this.#options = options.configuration
    this.#neighboursMax = options.neighboursMax ?? membersMax
    this.#ringOf = options.ringOf ?? createRing
    this.#view = options.view
    this.#rings = ringsOf(this.#view, members => this.ringOf(members))
    this.#neighbours = neighboursOf(this.#view, this.#ring, this.#self, this.#neighboursMax)
  }

  get rings(): ViewRings {
    return this.#rings
  }

  get #ring(): Ring {
    return this.#rings.next
  }

  ringOf(members: readonly RingMember[]): Ring {
    return this.#ringOf(members, this.#options)
  }

  /** True when the view has no other present member. */
  get isAlone(): boolean {
    return this.#view.present.every(peer => peer === this.#self)
  }

  /** True for a member that left or was evicted. */
  isGone(peer: PeerId): boolean {
    return isGone(this.#view.get(peer)?.status ?? 'up')
  }

  /** Members that connections are kept to. */
  get neighbours(): ReadonlySet<PeerId> {
    return this.#neighbours
  }

  /**
   * Recomputes the rings and the neighbours from a new view. `peers` are the members whose records
   * have changed.
   */
  update(view: MembershipView, peers: readonly PeerId[]): NeighbourhoodChange {
    const before = { view: this.#view, rings: this.#rings, neighbours: this.#neighbours }
    this.io.report({ type: 'members-changed', peers })
    this.#view = view
    this.#rings = ringsOf(view, members => this.ringOf(members), before.rings)
    const isOtherRing = this.#ring.digest !== before.rings.next.digest
    // The set of neighbours can only change if the ring or the list of present members has changed.
    // A new view reuses the array of that list if it is unchanged, so comparing references is
    // enough.
    const mayBeOthers = isOtherRing || view.present !== before.view.present
    const haveNeighboursChanged = mayBeOthers && this.#updateNeighbours()
    const mayHaveNewAddresses = peers.some(peer => this.#neighbours.has(peer))
    if (haveNeighboursChanged || !this.#hasToldNetwork || mayHaveNewAddresses) this.#tellNetwork()
    if (isOtherRing) this.io.report({ type: 'ring-changed' })
    const newlyDistant =
      this.#neighbours === before.neighbours
        ? []
        : [...before.neighbours].filter(peer => this.isDistant(peer))
    const areOtherRings = isOtherRing || this.#rings.serving.digest !== before.rings.serving.digest
    return {
      areOtherRings,
      reachableAgain: [...newlyDistant, ...peers.filter(peer => this.#isBack(peer))]
    }
  }

  /** True if this peer uses gateways, or has fewer neighbours than there are other members. */
  get hasDistant(): boolean {
    return this.#gateways.length > 0 || this.#view.present.length - 1 > this.#neighbours.size
  }

  /** True for another member that has no connection, and that no gateway would forward to. */
  needsDialling(peer: PeerId): boolean {
    return (
      peer !== this.#self &&
      !this.dependencies.detector.isConnected(peer) &&
      !this.isForwardedTo(peer)
    )
  }

  /** True for a member that this client reaches only through a gateway. */
  isBehindGateway(peer: PeerId): boolean {
    return this.#gateways.length > 0 && !this.#gateways.includes(peer)
  }

  /**
   * Sets a client's *gateways*, the servers that forward its messages to the other members. They
   * become its only neighbours. With no gateways, it chooses its neighbours as every peer does.
   */
  useGateways(gateways: readonly PeerId[]): void {
    this.#gateways = gateways
    if (this.#updateNeighbours()) this.#tellNetwork()
  }

  /** Recomputes the neighbours. True when they changed. */
  #updateNeighbours(): boolean {
    const before = this.#neighbours
    const present =
      this.#gateways.length > 0
        ? new Set(this.#gateways)
        : neighboursOf(this.#view, this.#ring, this.#self, this.#neighboursMax)
    if (before.size === present.size && [...before].every(peer => present.has(peer))) return false
    this.#neighbours = present
    return true
  }

  /** True for a member that no connection is kept to. */
  isDistant(peer: PeerId): boolean {
    if (!this.hasDistant || this.#neighbours.has(peer) || peer === this.#self) return false
    const status = this.#view.get(peer)?.status
    return status !== undefined && !isGone(status)
  }

  /**
   * True for a distant member that is suspected to be down, and whose newest record is signed by
   * the member itself. A change of such a record shows that the member is alive.
   */
  #isBack(peer: PeerId): boolean {
    return (
      this.#view.get(peer)?.issuer === peer &&
      this.isDistant(peer) &&
      !this.dependencies.detector.isReachable(peer)
    )
  }

  /** Tells the network which peers to stay connected to, and at which addresses. */
  #tellNetwork(): void {
    const peers = [...this.#neighbours].map(peer => ({
      peer,
      addresses: this.#view.get(peer)?.addresses ?? []
    }))
    this.#hasToldNetwork = true
    this.io.emit({ kind: 'want', peers })
  }
}
