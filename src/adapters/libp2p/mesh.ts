/**
 * The *mesh* is what members need of libp2p to reach each other: listening addresses, the identify
 * protocol, gossip and relays. A client only dials servers, so it runs without the mesh, and its
 * page does not load this file.
 *
 * There are two kinds of relay. A member may be a libp2p circuit relay, at which other members hold
 * *reservations* (`relay.ts`). A `dynamesh relay` is no member, and is reached through the
 * *rendezvous* (`rendezvous/rendezvous.ts`).
 */
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { GossipSub } from '@libp2p/gossipsub'
import { identify, type Identify } from '@libp2p/identify'
import type { Connection, IdentifyResult, Libp2p, TopologyFilter } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { ConnectionInfo } from '../../dynamo/ports/network.ts'
import { isLocal, parseAddress } from './addresses.ts'
import { gossipService, gossipTopic, joinGossip } from './gossip.ts'
import { listenOnAll } from './listening.ts'
import { announcedAddresses, ownAddresses } from './own-addresses.ts'
import { releaseLastConnection } from './patches/last-connection.ts'
import { withoutLastHeartbeat } from './patches/last-heartbeat.ts'
import { requiredPart } from './patches/private-parts.ts'
import { requiredMemberParts } from './patches/member-parts.ts'
import { relayServer } from './relay-server.ts'
import { RelayReservations, type RelayOptions } from './relay.ts'
import { RelayRendezvous } from './rendezvous/rendezvous.ts'
import { PacedWindow, type PacedWindowFactory } from './sessions/paced-window.ts'
import { Uplink } from './sessions/uplink.ts'
import type { Mesh, MeshOptions, TransportFactory, TransportManager } from './transport-set.ts'

/** The part of the relay transport that makes reservations. */
interface ReservationStore {
  addRelay(relay: ReturnType<typeof peerIdFromString>, type: 'configured'): Promise<unknown>
  hasReservation(relay: ReturnType<typeof peerIdFromString>): boolean
}

/**
 * Disables libp2p's relay discovery: it would race with `relay.ts`, and both reservations would
 * fail. The filter reports every peer as already seen.
 */
const noDiscovery: TopologyFilter = { has: () => true, add: () => {}, remove: () => {} }

/**
 * How long identify and gossip are put off on a *circuit*. In this file that word means a
 * connection through `dynamesh relay`, and not one through a member's libp2p circuit relay. A
 * newcomer gets its first data over a circuit, and those protocols would put dozens of frames in
 * front of that data. WebRTC usually replaces the circuit within this time. The two peers do not
 * need gossip meanwhile: they tell each other of changes directly, and compare their views of the
 * members.
 */
const circuitGossipDelayMs = 10_000

/** Dials through relays, and listens there. */
export function relayTransport(): TransportFactory {
  // The concurrency is unlimited, so that no reservation waits in libp2p's queue. When one
  // reservation succeeds, libp2p empties that queue, and the promises of the others never settle.
  return circuitRelayTransport({
    discoveryFilter: noDiscovery,
    reservationConcurrency: Number.POSITIVE_INFINITY
  })
}

export function createMesh(options: MeshOptions): Mesh {
  return new MemberMesh(options)
}

class MemberMesh implements Mesh {
  readonly services: Mesh['services']
  readonly announce: readonly string[]
  readonly rendezvous: Mesh['rendezvous']
  readonly #options: MeshOptions
  readonly #topic: string
  readonly #uplink: Uplink
  #started:
    | {
        readonly gossip: GossipSub
        readonly identify: Identify
        readonly store: ReservationStore
        readonly relays: RelayReservations
      }
    | undefined

  constructor(options: MeshOptions) {
    this.#options = options
    this.#uplink = new Uplink(options.clock, options.busyLanes)
    this.announce = announcedAddresses(options.peerId, options.announce, options.logger)
    this.rendezvous = (options.relays?.length ?? 0) > 0 ? new RelayRendezvous(options) : undefined
    this.#topic = gossipTopic(options.cluster)
    const gossip = gossipService(
      this.#topic,
      options.isAdmitted,
      options.isClient,
      options.transports.gossipHeartbeatMs
    )
    this.services = {
      identify: identify({ runOnConnectionOpen: false }),
      gossip: components => withoutLastHeartbeat(gossip(components)),
      ...(options.relay ? { relay: relayServer } : {})
    }
  }

  start(libp2p: Libp2p, manager: TransportManager): void {
    const { gossip, identify } = libp2p.services as { gossip: GossipSub; identify: Identify }
    const store = reservationStore(manager)
    const reserve = reservation(manager, store)
    const connections = (peer: PeerId): Connection[] =>
      libp2p.getConnections(peerIdFromString(peer))
    const relays = new RelayReservations({
      clock: this.#options.clock,
      logger: this.#options.logger,
      fraction: this.#options.fraction,
      reserve: (relay, address) => reserve(relay, address).then(this.#options.reserved),
      isReserved: peer => this.isRelay(peer),
      isConnected: peer =>
        connections(peer).some(connection => connection.direct && connection.status === 'open'),
      // A peer is *nameless* if a WebRTC connection to it has no address that others could dial.
      // libp2p would make its address part of the reservation and fail, so such a peer is not asked
      // to be a relay.
      isNameless: peer =>
        connections(peer).some(
          connection => connection.remoteAddr.getComponents()[0]?.name === 'webrtc'
        )
    })
    this.#started = { gossip, identify, store, relays }
    libp2p.addEventListener('peer:identify', event => this.#identified(event.detail))
    libp2p.addEventListener('connection:close', () => releaseLastConnection(gossip, libp2p.peerId))
    joinGossip(gossip, this.#topic, this.#options.gossiped)
  }

  listen(manager: TransportManager, earlier: readonly string[]): Promise<void> {
    return listenOnAll(manager, this.#options.listen, earlier, this.#options.logger)
  }

  addresses(libp2p: Libp2p): readonly string[] {
    const all = libp2p.getMultiaddrs().map(String)
    // On a LAN, loopback addresses are left out. A browser on another device would dial its own
    // machine at such an address, and would first ask its user for permission to do that.
    const nonLoopback =
      this.#options.lan === undefined ? [] : all.filter(address => !isLocal(address))
    return ownAddresses(this.#options.peerId, nonLoopback.length > 0 ? nonLoopback : all)
  }

  /** Runs libp2p's identify protocol with an admitted peer, which starts gossip and relaying. */
  meet(connection: Connection): void {
    const address = parseAddress(connection.remoteAddr.toString())
    const isCircuit = address?.relayed === true && this.rendezvous?.isRelay(address.relay) === true
    if (!isCircuit) return this.#identify(connection)
    const cancel = this.#options.clock.schedule(circuitGossipDelayMs, () =>
      this.#identify(connection)
    )
    connection.addEventListener('close', cancel)
  }

  #identify(connection: Connection): void {
    // A peer that does not answer is not used for gossip or relaying.
    this.#started?.identify.identify(connection).catch(() => undefined)
  }

  /**
   * A *paced* connection has a congestion window for each of its streams, so that it does not flood
   * a slow link. WebRTC connections are paced, and in a cluster with relays so are the other direct
   * ones. Two kinds are not paced. A circuit needs no window of its own, because its socket to the
   * relay has one. And a cluster without relays has servers, whose links are fast.
   */
  pacingOf({ relayed, transport }: ConnectionInfo): PacedWindowFactory | undefined {
    if (relayed || (transport !== 'webrtc' && this.rendezvous === undefined)) return undefined
    return (bytesMax, wake) => new PacedWindow(this.#uplink, bytesMax, wake)
  }

  publish(bytes: Uint8Array): void {
    this.#started?.gossip
      .publish(this.#topic, bytes)
      .catch((error: unknown) =>
        this.#options.logger?.debug('gossip was not sent', { reason: String(error) })
      )
  }

  isRelay(peer: PeerId): boolean {
    return this.#started?.store.hasReservation(peerIdFromString(peer)) === true
  }

  review(): void {
    this.#started?.relays.review()
  }

  stop(): void {
    this.#started?.relays.stop()
  }

  // Called when libp2p's identify protocol has told which protocols a peer speaks. A peer that this
  // one has dialled directly may offer to relay for it.
  #identified({ connection, peerId, protocols }: IdentifyResult): void {
    const wantsRelays = this.#options.listen.includes('/p2p-circuit')
    if (!wantsRelays || !connection.direct || connection.direction === 'inbound') return
    const address = connection.remoteAddr.toString()
    // A WebRTC connection that was introduced by a `dynamesh relay` has that relay in its address.
    // Other peers cannot dial such an address, so it cannot be part of a reservation.
    if (this.rendezvous?.isRelay(parseAddress(address)?.relay) === true) return
    this.#started?.relays.identified(peerId.toString() as PeerId, address, protocols)
  }
}

/**
 * Returns the function that reserves a slot at a relay. Listening a second time on the same relay
 * would leak the first listener, so a renewal goes to the reservation store directly.
 */
function reservation(manager: TransportManager, store: ReservationStore): RelayOptions['reserve'] {
  const listened = new Set<PeerId>()
  return async (relay, address) => {
    if (listened.has(relay))
      return void (await store.addRelay(peerIdFromString(relay), 'configured'))
    await manager.listen([multiaddr(`${address}/p2p-circuit`)])
    listened.add(relay)
  }
}

function reservationStore(manager: TransportManager): ReservationStore {
  const transport = manager
    .getTransports()
    .find(candidate => candidate.listenFilter([multiaddr('/p2p-circuit')]).length > 0)
  const { reservationStore } = requiredPart<{ readonly reservationStore: unknown }>(
    requiredMemberParts.relayTransport,
    transport
  )
  return requiredPart<ReservationStore>(requiredMemberParts.reservationStore, reservationStore)
}
