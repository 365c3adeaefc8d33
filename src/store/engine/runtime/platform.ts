/**
 * A peer's dependencies on its platform. The entry points build them from the adapters; the
 * simulator and tests build their own.
 */
import type { OutboxPolicy } from '../../extension/policy.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId, RequestId } from '../../../dynamo/core/identifiers.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Identity, Verifier } from '../../../dynamo/ports/identity.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type {
  IceServer,
  LanCluster,
  Network,
  Obstacle,
  RelayStatus
} from '../../../dynamo/ports/network.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import type { Effect } from '../../../dynamo/protocol/machine/effect.ts'
import type { MemberPeer } from '../../../dynamo/protocol/roles/member-peer.ts'
import type { RingPeer, RingPeerOptions } from '../../../dynamo/protocol/ring-peer.ts'
import type { Message } from '../../../dynamo/protocol/wire/messages.ts'

/** A network that can be given further addresses of peers through which to join the cluster. */
export interface JoiningNetwork extends Network {
  join(addresses: readonly string[]): void
  /** Why a peer, or an address to join by, is not reached directly. @default not known */
  obstacle?(target: string): Obstacle | undefined
  /**
   * The `dynamesh relay` servers that this peer uses, which are not members of the ring. @default
   * none
   */
  relays?(): readonly RelayStatus[]
  /**
   * True while a relay may still introduce a peer: it has yet to answer, or it knows of more peers
   * than this one is connected to.
   * @default false
   */
  mayBeIntroduced?(): boolean
  /** This peer has a new ticket, so peers that refused it are dialled again at once. */
  redial?(): void
}

export interface NetworkSettings {
  /** 32 secret bytes of this peer's key. */
  readonly seed: Uint8Array
  /** The id of that key. */
  readonly peerId: PeerId
  readonly cluster: string
  /** The cluster must not reach beyond this machine. */
  readonly isLocalOnly: boolean
  readonly listen: readonly string[]
  /** This peer's addresses in its last run. A listener on port 0 tries their ports first. */
  readonly earlier: readonly string[]
  readonly announce: readonly string[]
  readonly relay: boolean
  readonly join: readonly string[]
  /** URLs of `dynamesh relay` servers, which are not members of the ring. */
  readonly relays: readonly string[]
  /**
   * The key pairs that are derived from the cluster's secrets, the newest first. The topics under
   * which members find each other at a relay are named after them.
   */
  readonly clusterKeys: readonly Identity[]
  /** Only with the option `lan`. */
  readonly lan?: LanCluster | undefined
  readonly proxies: readonly string[]
  /** Asked for each WebRTC connection. It never rejects. */
  readonly iceServers: () => Promise<readonly IceServer[]>
  readonly logger: Logger
  readonly metrics: Metrics
}

/** Defaults that differ between a server and a browser tab. */
export interface PlatformDefaults {
  readonly weight: number
  readonly durable: boolean
  readonly relay: boolean
  readonly listen: readonly string[]
  /** Where a cluster without a secret listens. */
  readonly listenLocally: readonly string[]
  readonly storageBytesMax: number | undefined
  /** @default 0 */
  readonly settleMs?: number
  /** Maximum number of members to stay connected to. @default all */
  readonly neighboursMax?: number
  /**
   * Bytes of values in one part of a record.
   * @default `partBytesMaxDefault`; the simulator sets fewer, so that it can test records in parts
   * without large values
   */
  readonly partBytesMax?: number
  /**
   * Requests of the peer's own callers that may be in flight.
   * @default `requestsInFlightMax`; the simulator's are fewer
   */
  readonly inFlightMax?: number
}

/**
 * Hooks for the simulator. They observe peers, crash them between any two effects, and share
 * computations among the many peers of one process.
 */
export interface Inspection extends Pick<RingPeerOptions, 'ringOf' | 'recordOf'> {
  readMessage(frame: Uint8Array): Message
  /** A peer is about to start. */
  starts(ringPeer: RingPeer): void
  /** Called before an effect is performed; `false` drops it. */
  performs(effect: Effect): boolean
  /**
   * True for a write that its peer must not show from its own memory. A simulated read then shows
   * only what the replicas really hold.
   */
  hides(request: RequestId): boolean
  /** Something inside the peer failed. */
  threw(error: StoreError): void
}

/**
 * Tabs normally share one peer, but a tab may also run a peer of its own, on a storage of its own.
 * This gives access to such storages of the same name, also after their tabs have closed.
 */
export interface OtherTabs {
  /** A clock that goes on working after any peer has stopped. */
  readonly clock: Clock
  /**
   * Lists those storages. One that its tab still uses after `lockWaitMs` fails to open, with
   * `ERR_STORE_LOCKED`.
   */
  storages(lockWaitMs: number): Promise<readonly Storage[]>
  /** The platform for a further peer, on one of those storages. */
  platform(): Platform
}

export interface Platform {
  readonly defaults: PlatformDefaults
  readonly clock: Clock
  readonly random: Random
  readonly verifier: Verifier
  identity(seed: Uint8Array): Identity
  storage(name: string, bytesMax: number | undefined): Storage
  network(settings: NetworkSettings): JoiningNetwork
  /** Derives the cluster key from a secret. */
  clusterKey(secret: string, cluster: string): Promise<Identity>
  /** True for a loopback address, or an address via relays reached over loopback. */
  isLocal(address: string): boolean
  /** Why an address cannot be used, or `undefined` when it can. */
  checkAddress(address: string): string | undefined
  /**
   * Calls `goodbye` when the platform is about to end the process. Returns a function that
   * unsubscribes.
   */
  onGoodbye(goodbye: () => void): () => void
  /** The addresses of the other peers that answer on the LAN now. Only Node.js has multicast. */
  readonly searchLan?: (lan: LanCluster, self: PeerId) => Promise<readonly string[]>
  /** How many bytes the platform offers to a storage with a name. It never rejects. */
  readonly offeredBytes?: () => Promise<number | undefined>
  /**
   * Deletes what the indexes of the storage at this location have stored, also while they run.
   * @default the platform stores no indexes
   */
  readonly clearIndexes?: (location: string) => Promise<void>
  /** Lets a page draw between two steps of a start. @default the next step follows at once */
  readonly nextTask?: () => Promise<void>
  /**
   * Makes the machine that answers an operator's commands, such as `dynamesh top`. A page has none.
   */
  readonly inspector?: (member: MemberPeer) => MemberPeer['inspector']
  /** @default no write depends on others */
  readonly outboxPolicy?: OutboxPolicy
  /** @default none */
  readonly otherTabs?: OtherTabs | undefined
  /** @default none */
  readonly inspection?: Inspection
}
