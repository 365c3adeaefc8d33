/**
 * The types with which `cluster.ts` sets up a simulated peer. Its *profile* has what may differ
 * from peer to peer, such as its weight and its limits. Its *observer* is told all that the peer
 * does. Its dependencies add the simulated time, disk and network.
 */
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import type { RemoteMailbox } from '../../dynamo/ports/mailbox.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import type { Effect, ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { ClusterConfiguration } from '../../dynamo/protocol/membership/hello.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { SharedWork } from './shared-work.ts'
import type { SimulatedNetwork } from './simulated-network.ts'
import type { SimulatedStorage } from './simulated-storage.ts'
import type { VirtualTime } from './virtual-time.ts'

/**
 * How many requests a simulated peer may have in flight. It is far below a real peer's limit, so
 * that a run which floods a peer past that limit needs few writes.
 */
export const simulatedInFlightMax = 2048

/** How a simulated peer reaches the mailboxes of simulated relays. */
export interface MailboxAccess {
  readonly options: Pick<PeerOptions, 'secret' | 'relays' | 'mailbox'>
  connect(peer: PeerId, relay: string, mailboxId: string): RemoteMailbox
}

export interface PeerProfile {
  /** @default no mailbox */
  readonly mailboxes?: MailboxAccess
  /** @default 1 */
  readonly weight?: number
  /** @default true */
  readonly durable?: boolean
  readonly zone?: string
  /** Its credentials for the cluster. @default an open cluster */
  readonly entry?: Pick<PeerOptions, 'secret' | 'authority' | 'ticket'>
  /** Its default R and W. @default a majority of N */
  readonly quorums?: Pick<PeerOptions, 'r' | 'w'>
  /** False if other peers do not join the cluster through it, as with a browser. @default true */
  readonly isEntrance?: boolean
  /** True for a browser. It starts no peer by itself: one of its tabs does. @default false */
  readonly hasTabs?: boolean
  /** Bytes of cached copies. @default `keptBytesMaxDefault` */
  readonly keptBytesMax?: number
  /** Time in contact before it owns anything. @default 0 */
  readonly settleMs?: number
  /** Error of its wall clock at the start. @default 0 */
  readonly wallSkewMs?: number
  /** True if its storage may be restored from an older snapshot. @default false */
  readonly mayRollBack?: boolean
  /** @default the protocol's default */
  readonly keysMax?: number
  /** Bytes of hints for one peer. @default `hintBytesPerTargetMax` */
  readonly hintBytesMax?: number
  /** Bytes of graves. @default `gravesBytesMaxDefault` */
  readonly gravesBytesMax?: number
  /** Siblings of one copy. @default the protocol's limit */
  readonly heldSiblingsMax?: number
}

export interface PeerObserver {
  sent(from: PeerId, to: PeerId, message: Message, lane: 'request' | 'bulk'): void
  /** Called when a message has been encoded for the network, with its size. */
  framed(from: PeerId, message: Message, bytes: number): void
  reported(peer: PeerId, event: ProtocolEvent): void
  /** Called with a short text about the peer, such as "crashes" or "stops". */
  noted(peer: PeerId, what: string): void
  /** Called when something inside the peer threw, or broke an invariant of its own. */
  threw(peer: PeerId, error: unknown): void
}

export interface SimulatedPeerDependencies {
  readonly peer: PeerId
  /** Changes take effect at the next start. */
  profile: PeerProfile
  readonly configuration: ClusterConfiguration
  readonly time: VirtualTime
  readonly random: Prng
  readonly network: SimulatedNetwork
  readonly storage: SimulatedStorage
  readonly observer: PeerObserver
  /** True for a message that is lost on its way whatever the network is like. */
  withholds(effect: Extract<Effect, { kind: 'send' }>): boolean
  /**
   * True for a write that the peer must not show from its memory, so that a read shows what the
   * replicas really hold.
   */
  hides(request: RequestId): boolean
  /** See `Cluster.olderPeers`. */
  readonly olderPeers: ReadonlySet<PeerId>
  readonly evictAfterMs: number
  readonly tombstoneGraceMs: number
  /** How many members the peer keeps connections to. */
  readonly neighboursMax: number | undefined
  /**
   * The bytes of values in one part of a record. A low limit makes small records travel in parts.
   */
  readonly partBytesMax: number | undefined
  /** Caches of pure results, such as rings, that all peers of the simulation share. */
  readonly shared: SharedWork
}
