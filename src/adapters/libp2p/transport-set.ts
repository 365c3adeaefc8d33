/**
 * The interfaces between the libp2p network and its platform, which is a browser or Node.js.
 * `TransportSet` is the main one: the transports to use, their connection limit, and the platform's
 * events. The parts that are loaded on demand (`Mesh`, `Rendezvous`, `LanDiscovery`) are declared
 * here too.
 *
 * A *member* stores data, listens and gossips, while a *client* only dials servers. An `Obstacle`
 * tells the user why a peer is not reached.
 *
 * A *host* is the libp2p node. There are two kinds of relay. A member may forward connections for
 * other members, who hold a *reservation* there. The option `relays` names instances of
 * `dynamesh relay`, which are no members. A *lane* is one of a connection's two streams, for
 * requests and for bulk transfers.
 */
import type { Connection, Libp2p, Transport } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Libp2pOptions } from 'libp2p'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { ParsedAddress } from './addresses.ts'
import type { EarlyDial } from './early-dial.ts'
import type { Identity } from '../../dynamo/ports/identity.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import type { Metrics } from '../../dynamo/ports/metrics.ts'
import type {
  ConnectionInfo,
  IceServer,
  LanCluster,
  Obstacle,
  RelayStatus
} from '../../dynamo/ports/network.ts'
import type { HttpRequest } from './admission/local-requests.ts'
import type { PendingConnection, PendingConnections } from './admission/pending-connections.ts'
import type { NoiseSettings } from './patches/encrypter.ts'
import type { PacedWindowFactory } from './sessions/paced-window.ts'
import type { StallWatch } from './sessions/stall-watch.ts'

/** Makes a transport from the parts of a libp2p host. */
export type TransportFactory = NonNullable<Libp2pOptions['transports']>[number]

/**
 * The policy for inbound connections, which the listeners of Node.js ask about each socket and each
 * HTTP request (`admission/entrance.ts`).
 */
export interface Entrance {
  /** How many connections are not admitted yet, and have sent something lately. */
  readonly pendingConnections: number
  /** Registers a new inbound connection. The entrance calls `end` to close it. */
  accept(host: string, port: number, end: () => void): PendingConnection
  /**
   * False for an HTTP request that may neither connect nor read `dynamesh.json`, the list of
   * addresses to dial.
   */
  isWelcome(request: HttpRequest): boolean
  /** The contents of `dynamesh.json`. @default not served */
  peerList?(): string
  /**
   * The addresses of another server of the cluster, or none if `peer` is not one. A WebSocket that
   * is meant for that server, but that a balancer has handed to this one, is tunnelled there.
   * @default none
   */
  edgeAddresses?(peer: string): readonly string[]
  /** A request for a WebSocket has come without its Upgrade header. */
  missedUpgrade?(): void
  /** Addresses and networks of the proxies that are trusted to name their clients. @default none */
  readonly proxies?: readonly string[] | undefined
}

export interface EntranceOptions {
  readonly peerId: PeerId
  /** The addresses to publish. */
  readonly announce: readonly string[]
  readonly proxies?: readonly string[]
  readonly isLocalOnly?: boolean
  /** See `Entrance.edgeAddresses`. */
  readonly edgeAddresses: (peer: string) => readonly string[]
  readonly clock: Clock
  readonly logger?: Logger
  readonly metrics?: Metrics
}

/** What the transports of one peer are made with. */
export interface TransportOptions extends EntranceOptions {
  readonly seed: Uint8Array
  /** The addresses that it will listen on. They decide which transports are loaded at the start. */
  readonly listen: readonly string[]
  /** A client only dials. */
  readonly role: 'client' | 'member'
  readonly iceServers: () => Promise<readonly IceServer[]>
  /**
   * The path below which a server that was joined by its URL takes WebSockets, by its origin such
   * as `wss://shop.example`.
   */
  readonly webSocketPaths: ReadonlyMap<string, string>
}

export interface Transports {
  readonly factories: readonly TransportFactory[]
  /** Only where the platform listens on sockets. */
  readonly pendingConnections?: Pick<PendingConnections, 'secured' | 'admitted'>
  /** What the host is made with on this platform only. */
  readonly settings?: Pick<Libp2pOptions, 'logger' | 'services'>
}

/** Everything about a platform that the network needs. */
export interface TransportSet {
  /** Loads the transports that work here; one that is missing is logged and left out. */
  load(options: TransportOptions): Promise<Transports>
  /** Why WebRTC has not replaced a relayed connection, as far as this end can tell. */
  iceObstacle(servers: readonly IceServer[], signal: AbortSignal): Promise<Obstacle>
  /** True when either end of a WebRTC connection sends through a TURN server. */
  usesTurn(connection: Connection): Promise<boolean>
  /** Loads the code that only members need. It is not called for a client. */
  loadMesh(options: MeshOptions): Promise<Mesh>
  /**
   * Ciphers for the connections that are not encrypted by the platform.
   * @default libp2p's own
   */
  readonly noise?: NoiseSettings
  /**
   * Returns why this platform cannot or must not dial an address, if so. `isLocal` is true if the
   * cluster was joined by a private address.
   */
  barrier(address: ParsedAddress, isLocal: boolean): Obstacle | undefined
  /**
   * Explains a failed dial, if the platform knows a cause of its own. It never rejects.
   * @default nothing
   */
  diagnose?(address: ParsedAddress, error: unknown): Promise<Obstacle | undefined>
  /** Loads discovery by mDNS. Only a platform with multicast has this method. */
  loadLanDiscovery?(options: LanDiscoveryOptions): Promise<LanDiscovery>
  /**
   * Calls back when this device may be online again after it was not; returns a function that ends
   * that.
   * @default never
   */
  onResume?(run: () => void): () => void
  /** Calls back when this device went offline; returns a function that ends that. @default never */
  onOffline?(run: () => void): () => void
  /**
   * False while a probe for a change of network is not worth its battery: nobody is looking, or
   * `onResume` would report the change.
   * @default true
   */
  needsProbes?(): boolean
  /** @default false */
  isOffline?(): boolean
  /**
   * True where each failed WebSocket delays the next by up to a minute (RFC 6455, section 7.2.3).
   * @default false
   */
  readonly delaysWebSockets?: boolean
  /** The connection that the page began before the network started. @default nothing */
  readonly early?: EarlyDial | undefined
  /** How often gossipsub repairs its mesh. Messages do not wait for that. @default 1000 */
  readonly gossipHeartbeatMs?: number
  /** This platform's default limit on the number of connections. */
  readonly connectionsMax: number
  /** Runs a function once, after the events of this turn (a macrotask). */
  afterTurn(run: () => void): void
  /** Lets a page draw between two steps of the start. @default the next step follows at once */
  readonly nextTask?: () => Promise<void>
}

/** The part of libp2p's transport manager that is used, which a host only gives to its services. */
export interface TransportManager {
  listen(addresses: Multiaddr[]): Promise<void>
  getAddrs(): readonly Multiaddr[]
  getTransports(): readonly Transport[]
  listenTransportForMultiaddr(address: Multiaddr): unknown
}

export interface LanDiscoveryOptions {
  readonly lan: LanCluster
  readonly peerId: PeerId
  readonly clock: Clock
  readonly logger?: Logger
  /** The option `listen`, with its wildcards. */
  readonly listen?: readonly string[]
  /** What this peer listens on, each with its peer id. */
  readonly listening: () => readonly Multiaddr[]
  /** A peer has appeared on the LAN, has moved, or has fallen silent. */
  readonly changed: (peer: PeerId) => void
  /** An answer has this peer's id with addresses of another process. Calls do not overlap. */
  readonly probeDuplicate?: (addresses: readonly string[]) => Promise<void>
}

/** Finds peers by mDNS: see `lan/discovery.nodejs.ts`. */
export interface LanDiscovery {
  /** Queries at once, and then less and less often. */
  start(): void
  stop(): void
  addressesOf(peer: PeerId): readonly string[]
}

export interface MeshOptions {
  readonly lan?: LanCluster | undefined
  readonly seed: Uint8Array
  readonly relays?: readonly string[]
  /** This peer registers at `relays` under one topic for each of these keys. */
  readonly clusterKeys?: readonly Identity[]
  readonly transports: Pick<
    TransportSet,
    'barrier' | 'diagnose' | 'delaysWebSockets' | 'early' | 'gossipHeartbeatMs' | 'needsProbes'
  >
  readonly peerId: PeerId
  readonly cluster: string
  readonly listen: readonly string[]
  readonly announce: readonly string[]
  /** Forward connections for others. */
  readonly relay: boolean
  readonly clock: Clock
  readonly logger?: Logger
  /** Returns a random number between 0 and 1. */
  readonly fraction: () => number
  /** True for peers that may receive gossip. */
  readonly isAdmitted: (peer: PeerId) => boolean
  readonly isClient: (peer: PeerId) => boolean
  /** Validates a message that `from` has forwarded. */
  readonly gossiped: (from: PeerId, bytes: Uint8Array) => 'accept' | 'ignore' | 'reject'
  /** Called when a relaying member has given this peer a reservation, and so a further address. */
  readonly reserved: () => void
  /** Called when another process has registered at one of `relays` with this peer's key. */
  readonly duplicated: () => void
  /** Called when the socket to one of `relays` does not answer, so that a new one is tried. */
  readonly pathStalled: () => void
  /**
   * Called when that new socket works while the old one is still silent, which means that the
   * device has changed networks. The old one had stalled at `stalledMs`.
   */
  readonly pathChanged: (stalledMs: number) => void
  /** How many lanes of this peer have a packet or more to deliver. */
  readonly busyLanes: () => number
  /** Called when a slow transfer to or from a peer has made progress at one of `relays`. */
  readonly moved: (peer: PeerId, relay: PeerId) => void
  /**
   * Called when a peer has come to one of `relays`, or has left it. A newcomer is one that came
   * after this peer.
   */
  readonly announced: (peer: PeerId, addresses: readonly string[], isNewcomer: boolean) => void
}

/** The relays that are no members: see `rendezvous/rendezvous.ts`. */
export interface Rendezvous {
  readonly transport: TransportFactory
  start(): void
  stop(): void
  /** The network has changed: tests the connections to the relays, and skips their backoff. */
  recheck(): void
  /**
   * Watches a direct connection. If it stalls, the relays tell whether this device's network has
   * changed.
   */
  watchDirect(ping: () => void): StallWatch
  /** True for the id by which an address names one of these relays. */
  isRelay(id: PeerId | undefined): boolean
  /** The addresses of a peer at the relays where it is now. */
  addressesOf(peer: PeerId): readonly string[]
  /** The number of other peers at the relay that has the most. */
  readonly peerCount: number
  statuses(): readonly RelayStatus[]
  /** Why a peer has no connection. `dialled` is why its last dial has failed. */
  obstacle(peer: PeerId, dialled: Obstacle | undefined): Obstacle | undefined
}

/** Listening, gossip and relays among members: see `mesh.ts`. */
export interface Mesh {
  /** It exists only with the option `relays`. */
  readonly rendezvous: Rendezvous | undefined
  /** What the host must be made with. */
  readonly services: NonNullable<Libp2pOptions['services']>
  readonly announce: readonly string[]
  /** The addresses at which others can dial this peer, best first. */
  addresses(libp2p: Libp2p): readonly string[]
  start(libp2p: Libp2p, manager: TransportManager): void
  /**
   * Listens on each address; rejects with `ERR_LISTEN` at the first that cannot be bound. Where any
   * port will do, one of the `earlier` addresses is tried first.
   */
  listen(manager: TransportManager, earlier: readonly string[]): Promise<void>
  /**
   * Asks an admitted member, by libp2p's identify protocol, whether it gossips and whether it
   * offers to relay. Gossip with that member begins only after this.
   */
  meet(connection: Connection): void
  /**
   * Returns what makes the congestion windows of a connection's lanes, which keep them from
   * flooding a slow link. Returns `undefined` if the connection needs none.
   */
  pacingOf(connection: ConnectionInfo): PacedWindowFactory | undefined
  publish(bytes: Uint8Array): void
  /** True while this peer has a reservation there. */
  isRelay(peer: PeerId): boolean
  /** Forgets the relaying members that are gone, and asks others for a reservation. */
  review(): void
  stop(): void
}
