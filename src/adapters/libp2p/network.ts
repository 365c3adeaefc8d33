/**
 * Implements the `Network` port over libp2p, by wiring these parts together:
 *
 * - The *host* is the libp2p node with its transports.
 * - A *session* is one connection, with its hello exchange and its two streams, the *lanes*. The
 *   session table chooses which session of a peer is used.
 * - The *supervisor* decides which peers to dial and when, and the *dialler* makes each attempt.
 * - *Distant* peers have no standing connection, and are dialled when a message is sent to them.
 * - The *mesh* exists only in a member. It listens, gossips, and keeps the peer reachable through
 *   relays. Its *rendezvous* finds the peers at a `dynamesh relay`.
 *
 * Two things are called a relay here. One is a member that forwards connections for others, by
 * libp2p's circuit relay (the option `relay`). The other is the program `dynamesh relay`, which is
 * no member, and which also introduces peers to each other (the option `relays`).
 *
 * A peer's *reach* says how well it is connected, and an *obstacle* why it is not. As the port
 * allows, a message may be lost. But each message that arrives is exactly one message that was
 * sent.
 *
 * The store above passes its `handlers` to `start`. They decide who is admitted, and get the
 * messages. A *cut* is a time in which this peer is offline on purpose. `hasForeignBytes` detects a
 * test environment such as jsdom, in which libp2p's sockets cannot work.
 */
import type { Connection, Stream } from '@libp2p/interface'
import type { Writer } from '../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { asPeerId, isKeyId, type PeerId } from '../../dynamo/core/identifiers.ts'
import { connectionsOfPeerMax } from '../../dynamo/core/limits.ts'
import { prng, type Prng } from '../../dynamo/core/prng.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Identity } from '../../dynamo/ports/identity.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import type { Metrics } from '../../dynamo/ports/metrics.ts'
import type {
  Admission,
  ConnectionInfo,
  IceServer,
  LanCluster,
  Obstacle,
  Lane as LaneName,
  Network,
  NetworkHandlers,
  Refusal,
  RelayStatus,
  WantedPeer
} from '../../dynamo/ports/network.ts'
import type { Random } from '../../dynamo/ports/random.ts'
import { endpointOf, isPrivateText, parseAddress } from './addresses.ts'
import { ConnectionSupervisor } from './dialling/connection-supervisor.ts'
import { Dialler, isPersistentError } from './dialling/dialler.ts'
import { DistantPeers, spareConnections } from './dialling/distant-peers.ts'
import { foreignBytesError, hasForeignBytes } from './patches/foreign-bytes.ts'
import { laneProtocols } from './frame.ts'
import { sessionBytes, type Hello } from './sessions/hello.ts'
import { startHost, type Host } from './host.ts'
import { trustMuxer } from './patches/muxer.ts'
import { reachOf, type Reach } from './reach.ts'
import { Session, type SessionEvents } from './sessions/session.ts'
import { SessionTable } from './sessions/session-table.ts'
import type { LanDiscovery, Mesh, MeshOptions, Rendezvous, TransportSet } from './transport-set.ts'

export interface Libp2pNetworkOptions {
  /** 32 secret bytes that the peer's key pair is derived from. */
  readonly seed: Uint8Array
  /** The id of that key pair. */
  readonly peerId: PeerId
  /** Name of the cluster; it names the gossip topic. */
  readonly cluster: string
  /**
   * Addresses to listen on. With `/p2p-circuit`, this peer can be dialled through a relay. With
   * `/webrtc`, it accepts WebRTC connections that are set up through a relay.
   */
  readonly listen: readonly string[]
  /**
   * Addresses of the last run: a port that was chosen then is taken again, if it is free.
   * @default none
   */
  readonly earlier?: readonly string[]
  /** Addresses to publish instead of those that are listened on. */
  readonly announce: readonly string[]
  /** Chooses which of this peer's addresses others learn. @default all */
  readonly published?: (addresses: readonly string[]) => readonly string[]
  /** Forward connections for others. */
  readonly relay: boolean
  /**
   * Addresses to join by, redialled indefinitely. Malformed ones are ignored: see `checkAddress`.
   */
  readonly join: readonly string[]
  /** URLs of relays that are no members. @default none */
  readonly relays?: readonly string[]
  /** The cluster whose peers are looked for by mDNS. @default none */
  readonly lan?: LanCluster | undefined
  /** The keys from which the topics at those relays are derived. @default none */
  readonly clusterKeys?: readonly Identity[]
  /**
   * True if the cluster has neither a secret nor an authority, and was not declared open. The peer
   * then dials nobody beyond this machine, and turns away proxies and other sites' pages.
   * @default false
   */
  readonly isLocalOnly?: boolean
  /** Addresses and networks of the proxies that are trusted to name their clients. @default none */
  readonly proxies?: readonly string[]
  /** Asked for each WebRTC connection. It must not reject. @default none */
  readonly iceServers?: () => Promise<readonly IceServer[]>
  readonly transports: TransportSet
  readonly clock: Clock
  readonly random: Random
  /** @default nowhere */
  readonly logger?: Logger
  /**
   * Counts `network.dials`, `network.dial-failures`, `network.refused`, `wire.malformed`,
   * `wire.idle`.
   * @default not counted
   */
  readonly metrics?: Metrics
  /** Most connections. @default 256 under Node.js, 32 in a browser */
  readonly connectionsMax?: number
}

/** The network of a peer over libp2p. */
export interface Libp2pNetwork extends Network {
  /** Adds addresses to join by, redialled indefinitely. */
  join(addresses: readonly string[]): void
  relays(): readonly RelayStatus[]
  /**
   * True if a relay may soon introduce another peer: it lists more peers than this one is connected
   * to, or the first attempt to reach it has not ended.
   */
  mayBeIntroduced(): boolean
  /** Ends all penalties and backoffs. */
  redial(): void
  /** Why a peer, a relay, or an address to join by, is not reached directly. */
  obstacle(target: string): Obstacle | undefined
}

/**
 * A network that is not started. `start` rejects with `ERR_LISTEN` when an address cannot be
 * listened on, and with `ERR_CONFIG` when the installed libp2p lacks a private member that this
 * adapter relies on.
 */
export function libp2pNetwork(options: Libp2pNetworkOptions): Libp2pNetwork {
  return new Libp2pPeerNetwork(options)
}

/** Time between two reviews of the connections, relays and addresses. */
const reviewEveryMs = 10_000

class Libp2pPeerNetwork implements Libp2pNetwork {
  readonly peerId: PeerId
  readonly #options: Libp2pNetworkOptions
  readonly #jitter: Prng
  /** Identifies this run of the peer in every hello, so that others notice a restart. */
  readonly #run: { readonly startedMs: number; readonly session: string }
  /** All sessions by their connection's id, also those that are not admitted yet. */
  readonly #sessions = new Map<string, Session>()
  readonly #sessionTable: SessionTable
  readonly #supervisor: ConnectionSupervisor
  readonly #dialler: Dialler
  readonly #distant: DistantPeers
  #host: Host | undefined
  #mesh: Mesh | undefined
  #lan: LanDiscovery | undefined
  #handlers: NetworkHandlers | undefined
  #stopping: Promise<void> | undefined
  /** True while `cut` keeps this peer offline on purpose. */
  #isCut = false
  /** True once this peer was given a private address to join by. */
  #hasPrivateJoinAddress = false
  #sessionsSeen = 0
  #addresses: readonly string[] = []
  #cancelReview: () => void = () => {}
  #removePlatformListeners: () => void = () => {}

  constructor(options: Libp2pNetworkOptions) {
    this.#options = options
    this.peerId = options.peerId
    this.#jitter = prng(toHex(options.random.bytes(16)))
    this.#run = {
      startedMs: Math.max(0, Math.floor(options.clock.wallMs())),
      session: toHex(options.random.bytes(sessionBytes))
    }
    this.#sessionTable = new SessionTable(this.peerId, options.clock, {
      connected: peer => this.#connected(peer),
      disconnected: peer => this.#disconnected(peer)
    })
    this.#dialler = this.#createDialler()
    this.#supervisor = this.#createSupervisor()
    this.#distant = this.#createDistant()
    if ((options.relays?.length ?? 0) > 0 && hasForeignBytes()) throw foreignBytesError()
    this.join(options.join)
  }

  async start(handlers: NetworkHandlers): Promise<void> {
    if (this.#handlers !== undefined)
      throw new StoreError('ERR_INTERNAL', 'A network is started once.')
    this.#handlers = handlers
    const { transports, iceServers = async () => [] } = this.#options
    const connectionsMax = this.#connectionsMax
    const isCut = (): boolean => this.#isCut || hasForeignBytes()
    const admission = async ({ id }: Connection): Promise<void> =>
      this.#sessions.get(id)?.ready ?? Promise.reject(notInUse())
    const isClient = (peer: PeerId): boolean => handlers.clients?.has(peer) === true
    const gates = { isCut, isClient, admission }
    const role = handlers.isClient === true ? 'client' : 'member'
    if (role === 'member')
      this.#mesh = await transports.loadMesh(this.#meshOptions(handlers, isClient))
    const host = await startHost({
      ...this.#options,
      announce: this.#mesh?.announce ?? [],
      edgeAddresses: peer => handlers.edgeAddresses?.(peer as PeerId) ?? [],
      connectionsMax,
      iceServers,
      webSocketPaths: this.#dialler.webSocketPaths,
      role,
      services: this.#mesh?.services ?? {},
      firstTransport: this.#rendezvous?.transport,
      ...gates
    })
    this.#host = host
    try {
      if (this.#stopping !== undefined)
        throw new StoreError('ERR_CLOSED', 'The network was stopped while it started.')
      await this.#attach(host)
      await this.#mesh?.listen(host.manager, this.#options.earlier ?? [])
      this.#lan = await this.#loadLan(host)
    } catch (error) {
      await this.stop()
      // An earlier call of `stop` may have run before the host existed.
      await host.libp2p.stop()
      throw error
    }
    this.#updateAddresses()
    this.#reviewLater()
    this.#addPlatformListeners()
    if (!this.#isCut) this.#startDialling()
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  send(peer: PeerId, lane: LaneName, encode: (out: Writer) => void): boolean {
    if (this.#sessionTable.current(peer) !== undefined) {
      this.#distant.used(peer)
      return this.#sessionTable.send(peer, lane, encode)
    }
    return this.#isActive && this.#distant.send(peer, lane, encode)
  }

  publish(bytes: Uint8Array): void {
    if (this.#isActive) this.#mesh?.publish(bytes)
  }

  want(peers: readonly WantedPeer[]): void {
    this.#supervisor.want(peers)
  }

  join(addresses: readonly string[]): void {
    if (addresses.length > 0 && hasForeignBytes()) throw foreignBytesError()
    this.#hasPrivateJoinAddress ||= addresses.some(isPrivateText)
    this.#dialler.entrances.add(addresses)
    this.#supervisor.join(addresses)
  }

  obstacle(target: string): Obstacle | undefined {
    const isOffline =
      this.#isCut ||
      (this.#options.transports.isOffline?.() === true &&
        this.#sessionTable.current(target as PeerId) === undefined)
    return isOffline
      ? { reason: 'offline', message: 'This device is offline.' }
      : this.#obstacleOnline(target)
  }

  relays(): readonly RelayStatus[] {
    return (this.#rendezvous?.statuses() ?? []).map(relay =>
      relay.connected ? relay : { ...relay, obstacle: this.obstacle(relay.url) }
    )
  }

  mayBeIntroduced(): boolean {
    const isFirstAttempt = ({ connected, obstacle }: RelayStatus): boolean =>
      !connected && obstacle === undefined
    return (
      (this.#rendezvous?.peerCount ?? 0) > this.#sessionTable.currents().length ||
      this.relays().some(isFirstAttempt)
    )
  }

  disconnect(peer: PeerId): void {
    const sessions = [...this.#sessions.values()].filter(session => session.peer === peer)
    // Deferred, because this may be called while a session opens or delivers a frame.
    this.#options.transports.afterTurn(() => sessions.forEach(session => session.abort(undefined)))
  }

  redial(): void {
    this.#supervisor.clearPenalties()
  }

  connections(): readonly ConnectionInfo[] {
    return this.#sessionTable.currents().map(session => session.info)
  }

  addresses(): readonly string[] {
    return this.#addresses
  }

  /**
   * Closes all connections: they are dead, and heartbeats would take seconds to show it. Peers that
   * are still reachable are redialled.
   */
  #abortAllConnections(why: string): void {
    const reason = new StoreError('ERR_CLOSED', why)
    for (const session of [...this.#sessions.values()]) session.abort(reason)
    for (const connection of this.#host?.libp2p.getConnections() ?? []) connection.abort(reason)
    this.#rendezvous?.recheck()
  }

  cut(isCut: boolean): void {
    if (this.#isCut === isCut) return
    this.#isCut = isCut
    if (!isCut) {
      if (this.#host !== undefined) this.#startDialling()
      return
    }
    this.#supervisor.stop()
    this.#lan?.stop()
    this.#abortAllConnections('The network was cut.')
    this.#rendezvous?.stop()
  }

  goodbye(): void {
    for (const session of [...this.#sessions.values()]) session.goodbye()
  }

  /** False while the network is cut, and for good once `stop` has been called. */
  get #isActive(): boolean {
    return !this.#isCut && this.#stopping === undefined
  }

  get #rendezvous(): Rendezvous | undefined {
    return this.#mesh?.rendezvous
  }

  #addPlatformListeners(): void {
    const { transports } = this.#options
    const cancels = [
      transports.onResume?.(() => this.#resumed()),
      transports.onOffline?.(() => this.#abortAllConnections('This device is offline.'))
    ]
    this.#removePlatformListeners = () => {
      for (const cancel of cancels) cancel?.()
    }
  }

  #startDialling(): void {
    if (this.#stopping !== undefined) return
    this.#supervisor.start()
    this.#rendezvous?.start()
    this.#lan?.start()
  }

  async #loadLan({ manager }: Host): Promise<LanDiscovery | undefined> {
    const { lan, transports } = this.#options
    if (lan === undefined) return undefined
    return transports.loadLanDiscovery?.({
      ...this.#options,
      lan,
      listening: () => manager.getAddrs().map(own => own.encapsulate(`/p2p/${this.peerId}`)),
      probeDuplicate: addresses => this.#probeDuplicate(addresses),
      changed: peer => {
        // The peer's addresses on the LAN have changed. They are cleared first, so that the
        // supervisor takes the second call for a first announcement. It then ends its backoff, and
        // aborts a dial of the former addresses. Both calls pass `false` for `isNewcomer`, which is
        // for a peer that has just arrived at a relay.
        this.#supervisor.announce(peer, [], false)
        this.#announced(peer, this.#rendezvous?.addressesOf(peer) ?? [], false)
      }
    })
  }

  /**
   * Dials addresses at which mDNS has heard this peer's own id, and reports a duplicate if another
   * process really has its key. The mDNS answer alone may be stale or forged. Only a handshake
   * proves who has the key.
   */
  async #probeDuplicate(addresses: readonly string[]): Promise<void> {
    try {
      // `undefined` expects no particular peer, and the reach `'not'` says that there is no
      // connection yet, so that every address is tried.
      await this.#dialler.dial(undefined, addresses, 'not', new AbortController().signal)
    } catch (error) {
      if (error instanceof StoreError && error.code === 'ERR_DUPLICATE_IDENTITY')
        this.#handlers?.duplicated?.()
    }
  }

  /** Gives the supervisor a peer's addresses on the local network and at relays. */
  #announced(peer: PeerId, atRelays: readonly string[], isNewcomer: boolean): void {
    if (this.#reach(peer) === 'not') this.#dialler.obstacles.set(peer, undefined)
    const addresses = [...(this.#lan?.addressesOf(peer) ?? []), ...atRelays]
    this.#supervisor.announce(peer, addresses, isNewcomer)
  }

  /**
   * Returns true if this peer stays connected to `peer` because both are at a relay. The peers at
   * the relays all connect to each other, as long as they fit within the limit of connections.
   * Connecting only to the neighbours that the ring chooses would not be enough, because most of
   * those may be offline.
   */
  #isMeshed(peer: PeerId): boolean {
    return (
      this.#rendezvous !== undefined &&
      this.#rendezvous.peerCount <= this.#connectionsMax - spareConnections &&
      this.#rendezvous.addressesOf(peer).length > 0
    )
  }

  /**
   * Returns true if this peer should dial no further peer. If the relays announce at least as many
   * peers as this one may have connections, it stops a few short of that limit. Otherwise all peers
   * would use up their connections on each other. The next newcomer would then be refused by
   * everybody, and stay in a ring of its own.
   */
  #isFull(): boolean {
    if (this.#connectionCount >= this.#connectionsMax) return true
    if ((this.#rendezvous?.peerCount ?? 0) < this.#connectionsMax) return false
    // Connections to distant peers are temporary, so they do not count here.
    const standing = this.#sessionTable
      .currents()
      .filter(({ peer }) => this.#handlers?.distant(peer) === undefined)
    return standing.length >= this.#connectionsMax - spareConnections
  }

  /** Chooses between the obstacle that a dial has met and the obstacle that the relays report. */
  #obstacleOnline(target: string): Obstacle | undefined {
    const dialled = this.#dialler.obstacles.get(target)
    const rendezvous = this.#rendezvous
    if (rendezvous === undefined || this.#reach(target as PeerId) !== 'not') return dialled
    // A cluster that is also joined by address has servers, which need not be at a relay.
    if (dialled !== undefined && this.#options.join.length > 0) return dialled
    if (isKeyId(target)) return rendezvous.obstacle(target as PeerId, dialled)
    return rendezvous.statuses().find(({ url }) => url === target)?.obstacle ?? dialled
  }

  get #connectionsMax(): number {
    return this.#options.connectionsMax ?? this.#options.transports.connectionsMax
  }

  async #stop(): Promise<void> {
    this.#supervisor.stop()
    this.#dialler.entrances.stop()
    this.#dialler.obstacles.stop()
    this.#mesh?.stop()
    this.#lan?.stop()
    this.#cancelReview()
    this.#removePlatformListeners()
    await Promise.all([...this.#sessions.values()].map(session => session.close()))
    // The rendezvous stops only after the sessions have closed, because their goodbye messages may
    // travel through its relays.
    this.#rendezvous?.stop()
    await this.#host?.libp2p.stop()
  }

  async #attach(host: Host): Promise<void> {
    const { libp2p } = host
    libp2p.addEventListener('connection:open', event => this.#connectionOpened(event.detail))
    libp2p.addEventListener('connection:close', event => this.#connectionClosed(event.detail))
    libp2p.addEventListener('self:peer:update', () => this.#updateAddresses())
    for (const lane of ['request', 'bulk'] as const) {
      const options = {
        runOnLimitedConnection: lane === 'request',
        maxInboundStreams: 2,
        maxOutboundStreams: 2
      }
      await libp2p.handle(
        laneProtocols[lane],
        (stream, connection) => this.#accept(lane, stream, connection),
        options
      )
    }
    this.#mesh?.start(libp2p, host.manager)
  }

  #connectionOpened(connection: Connection): void {
    if (!this.#isActive)
      return connection.abort(new StoreError('ERR_CLOSED', 'The network was cut or stopped.'))
    const peer = asPeerId(connection.remotePeer.toString())
    const [host, port] = endpointOf(connection.remoteAddr)
    this.#host?.pendingConnections?.secured(host, Number(port))
    const { clock, transports } = this.#options
    const info = connectionInfoOf(peer, connection)
    const session = new Session(peer, info, this.#sessionsSeen++, connection, {
      clock,
      afterTurn: run => transports.afterTurn(run),
      events: this.#sessionEvents(connection),
      pacedWindow: this.#mesh?.pacingOf(info),
      watch: ping => this.#rendezvous?.watchDirect(ping),
      isClient: () => this.#isClient(peer)
    })
    this.#sessions.set(connection.id, session)
  }

  #connectionClosed(connection: Connection): void {
    this.#sessions.get(connection.id)?.abort(undefined)
    if (this.#stopping !== undefined) return
    this.#resumeGossip(connection)
    this.#mesh?.review()
    this.#updateAddresses()
  }

  /**
   * Gossipsub keeps its stream on the first connection to a peer, and opens no other when that one
   * is replaced, as a circuit is by WebRTC. `meet` runs libp2p's identify protocol on the remaining
   * connection, which makes gossipsub open a stream there.
   */
  #resumeGossip({ remotePeer }: Connection): void {
    const session = this.#sessionTable.current(remotePeer.toString() as PeerId)
    if (session === undefined || this.#isClient(session.peer)) return
    for (const connection of this.#host?.libp2p.getConnections(remotePeer) ?? [])
      if (this.#sessions.get(connection.id) === session) this.#mesh?.meet(connection)
  }

  #accept(lane: LaneName, stream: Stream, connection: Connection): void {
    const session = this.#sessions.get(connection.id)
    if (session === undefined) stream.abort(notInUse())
    else session.accept(lane, stream)
  }

  #admitted(session: Session, connection: Connection): void {
    const [host, port] = endpointOf(connection.remoteAddr)
    this.#host?.pendingConnections?.admitted(host, Number(port), session.peer)
    // Until a peer is admitted, the stream multiplexer accepts only a few frames from it, as a
    // defence against floods. This lifts that limit.
    trustMuxer(connection)
    this.#sessionTable.opened(session)
    if (this.#sessionTable.current(session.peer) === session)
      void this.#dialler.obstacles.connected(session.peer, connection)
    // A client neither gossips nor is relayed to.
    if (!this.#isClient(session.peer)) this.#mesh?.meet(connection)
  }

  #sessionEvents(connection: Connection): SessionEvents {
    return {
      hello: admitted => this.#hello(admitted),
      validateHello: (session, hello) => this.#validateHello(session, hello),
      opened: session => this.#admitted(session, connection),
      frame: (session, lane, frame) => {
        this.#distant.used(session.peer)
        this.#handlers?.frame(session.peer, lane, frame)
      },
      partMoved: session => this.#handlers?.partMoved(session.peer),
      refused: (session, refusal) => this.#refused(session.peer, refusal),
      faulty: (session, error) => this.#faulty(session.peer, error),
      closed: session => {
        this.#sessions.delete(connection.id)
        this.#sessionTable.closed(session)
        this.#removeFromPeerStore(connection)
      }
    }
  }

  /** Removes a disconnected peer from libp2p's peer store, which would keep it for hours. */
  #removeFromPeerStore({ remotePeer }: Connection): void {
    if (this.#sessionTable.current(remotePeer.toString() as PeerId) !== undefined) return
    this.#host?.libp2p.peerStore.delete(remotePeer).catch(() => undefined)
  }

  #hello(admitted: PeerId | undefined): Hello {
    return { ...this.#run, greeting: this.#handlers?.hello(admitted) ?? new Uint8Array(0) }
  }

  /** Checks the limits of connections and the run of the peer, and then lets the store decide. */
  #validateHello(session: Session, hello: Hello): Admission {
    const isConnected = this.#sessionTable.current(session.peer) !== undefined
    if (!isConnected && this.#connectionCount >= this.#connectionsMax) return tooManyConnections
    if (isConnected) {
      const sessionsOfPeer = [...this.#sessions.values()].filter(
        ({ peer }) => peer === session.peer
      )
      if (sessionsOfPeer.length > connectionsOfPeerMax) return tooManyConnections
    }
    const runAdmission = this.#sessionTable.validateRun(session.peer, hello)
    if (!runAdmission.admit || this.#handlers === undefined) return runAdmission
    return this.#handlers.admit(session.peer, hello.greeting)
  }

  #connected(peer: PeerId): void {
    this.#dialler.entrances.answered(peer)
    this.#supervisor.connected(peer)
    this.#handlers?.connected(peer)
    this.#distant.connected(peer)
  }

  #disconnected(peer: PeerId): void {
    this.#dialler.obstacles.set(peer, undefined)
    this.#supervisor.disconnected(peer)
    this.#handlers?.disconnected(peer)
  }

  #refused(peer: PeerId, refusal: Refusal): void {
    this.#options.metrics?.count('network.refused')
    // No penalty for a timeout or a full peer: both are transient.
    if (refusal.code !== 'ERR_WIRE_IDLE' && refusal.code !== tooManyConnections.code)
      this.#supervisor.penalise(peer)
    this.#handlers?.refused(peer, refusal)
  }

  #faulty(peer: PeerId, error: StoreError): void {
    if (error.code === 'ERR_WIRE_IDLE') return this.#options.metrics?.count('wire.idle')
    this.#options.metrics?.count('wire.malformed')
    this.#options.logger?.warn('a peer broke the rules of the wire', {
      peer,
      code: error.code,
      message: error.message
    })
    this.#supervisor.penalise(peer)
  }

  /** Ignores gossip from peers that are not admitted, because gossipsub talks to anybody. */
  #gossiped(from: PeerId, bytes: Uint8Array): 'accept' | 'ignore' | 'reject' {
    if (this.#handlers === undefined || this.#sessionTable.current(from) === undefined)
      return 'ignore'
    return this.#handlers.gossip(from, bytes)
  }

  #updateAddresses(): void {
    if (this.#host === undefined || this.#stopping !== undefined) return
    const all = this.#mesh?.addresses(this.#host.libp2p) ?? []
    const addresses = this.#options.published?.(all) ?? all
    if (addresses.join() === this.#addresses.join()) return
    this.#addresses = addresses
    this.#handlers?.addresses(addresses)
  }

  /**
   * Called when a suspended page or a sleeping machine runs again. All connections are tested,
   * because they may have been closed meanwhile, or may belong to a network that the device has
   * left.
   */
  #resumed(): void {
    for (const session of this.#sessionTable.all()) session.doubt()
    this.#supervisor.skipBackoff()
    this.#rendezvous?.recheck()
  }

  /**
   * Called when this device has moved to another network, as from Wi-Fi to mobile data. The sign is
   * that its socket to a relay has been silent since `stalledMs`, while a new socket to that relay
   * works. Any other connection that has been silent since then used the old network too, and will
   * not recover, so it is aborted at once.
   */
  #pathChanged(stalledMs: number): void {
    for (const session of this.#sessionTable.all())
      if (session.isSilentSince(stalledMs)) session.abort(undefined)
    this.#resumed()
  }

  #reviewLater(): void {
    const { clock } = this.#options
    const dueMs = clock.wallMs() + reviewEveryMs
    this.#cancelReview = clock.schedule(reviewEveryMs, () => {
      // A laptop that wakes fires no event, but its wall clock has gone on.
      const hasSlept = clock.wallMs() - dueMs > reviewEveryMs
      if (hasSlept) this.#resumed()
      this.#distant.closeIdle(this.#connectionCount)
      this.#mesh?.review()
      this.#updateAddresses()
      this.#reviewLater()
    })
  }

  /** The number of sessions that count towards `connectionsMax`. Those of clients do not. */
  get #connectionCount(): number {
    return this.#sessionTable.all().filter(({ peer }) => !this.#isClient(peer)).length
  }

  #meshOptions(handlers: NetworkHandlers, isClient: MeshOptions['isClient']): MeshOptions {
    return {
      ...this.#options,
      isAdmitted: peer => this.#sessionTable.current(peer) !== undefined,
      isClient,
      fraction: () => this.#jitter.fraction(),
      gossiped: (from, bytes) => this.#gossiped(from, bytes),
      announced: (peer, addresses, isNewcomer) => this.#announced(peer, addresses, isNewcomer),
      moved: (peer, relay) => this.#sessionTable.moved(peer, relay),
      pathStalled: () => this.#sessionTable.all().forEach(session => session.test()),
      pathChanged: stalledMs => this.#pathChanged(stalledMs),
      busyLanes: () => this.#sessionTable.all().reduce((sum, { busyLanes }) => sum + busyLanes, 0),
      duplicated: () => handlers.duplicated?.(),
      reserved: () => this.#updateAddresses()
    }
  }

  #createSupervisor(): ConnectionSupervisor {
    return new ConnectionSupervisor({
      self: this.peerId,
      clock: this.#options.clock,
      fraction: () => this.#jitter.fraction(),
      reach: peer => this.#reach(peer),
      dialsEveryJoin: () => this.#handlers?.isClient === true,
      isDialable: () => this.#addresses.length > 0,
      // The two ends of a relayed connection take turns at upgrading it to WebRTC, and the `leader`
      // begins. A peer that cannot be dialled by WebRTC makes all tries `alone`.
      webRtcRole: peer => {
        if (!this.#options.listen.includes('/webrtc')) return 'alone'
        return this.#sessionTable.current(peer)?.isOpener === true ? 'leader' : 'follower'
      },
      isFull: () => this.#isFull(),
      isDistant: peer => this.#handlers?.distant(peer) !== undefined && !this.#isMeshed(peer),
      dial: (peer, addresses, currentReach, signal, failures) =>
        this.#dialler.dial(peer, addresses, currentReach, signal, failures),
      isPersistentError
    })
  }

  #createDistant(): DistantPeers {
    return new DistantPeers({
      clock: this.#options.clock,
      table: this.#sessionTable,
      dialler: this.#dialler,
      connectionsMax: this.#connectionsMax,
      addresses: peer =>
        this.#handlers?.distant(peer)?.concat(this.#rendezvous?.addressesOf(peer) ?? []),
      // The connection to such a peer stays open even when it is idle.
      isKept: peer => this.#mesh?.isRelay(peer) === true || this.#isMeshed(peer),
      unreachable: peer => this.#handlers?.unreachable(peer)
    })
  }

  #createDialler(): Dialler {
    return new Dialler({
      self: this.peerId,
      options: this.#options,
      host: () => this.#host?.libp2p,
      ownAddresses: () => this.#addresses,
      // A server may be reachable only through a load balancer. Any server will do for a client,
      // but a member must reach one particular server, and so also dials it through the balancer.
      // `peer` is a server if it has `edgeAddresses`.
      isBehindBalancer: peer =>
        this.#handlers?.isClient !== true &&
        (this.#handlers?.edgeAddresses?.(peer).length ?? 0) > 0,
      isLocal: () => this.#hasPrivateJoinAddress,
      // True for a client that has been connected before, which the dialler may keep waiting.
      isReturning: () => this.#sessionsSeen > 0 && this.#handlers?.isClient === true,
      canWait: () => this.#handlers?.canWait?.() === true,
      isRendezvous: relay => this.#rendezvous?.isRelay(relay) === true,
      session: connectionId => this.#sessions.get(connectionId),
      reach: peer => this.#reach(peer),
      isOurself: refusal => this.#refused(this.peerId, refusal),
      join: addresses => this.join(addresses)
    })
  }

  #isClient(peer: PeerId): boolean {
    return this.#handlers?.clients?.has(peer) === true
  }

  #reach(peer: PeerId): Reach {
    const session = this.#sessionTable.current(peer)
    return session === undefined ? 'not' : reachOf(session.info)
  }
}

const tooManyConnections = {
  admit: false,
  code: 'ERR_OVERLOADED',
  message: 'The peer has all the connections that it may have; try again later.'
} as const

function notInUse(): StoreError {
  return new StoreError('ERR_CLOSED', 'The connection is not in use.')
}

function connectionInfoOf(peer: PeerId, connection: Connection): ConnectionInfo {
  const address = connection.remoteAddr.toString()
  return {
    peer,
    address,
    transport: parseAddress(address)?.transport ?? 'other',
    relayed: !connection.direct || connection.limits !== undefined
  }
}
