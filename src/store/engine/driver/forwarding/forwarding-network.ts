/**
 * The network as the protocol sees it: the real one, and sessions between clients and members that
 * a gateway forwards.
 *
 * However many servers there are, a client is connected to only one of them, its *gateway* (the
 * paper's load balancer, section 4.5). It reaches each other member by a *session*, a virtual
 * connection through the gateway, which opens when the client first sends something there. So a
 * server has sockets only for its share of the clients, and sessions only with the clients that use
 * its keys. Above this layer, a session is a connection like any other.
 *
 * Clients and members do different things here, so each has its own implementation of
 * `ForwardingRole` (`role.ts`). A client's role opens sessions. A member's role is the gateway of
 * its own clients, and also serves the clients of other gateways. This class hands the role every
 * outgoing message, and every incoming frame that was forwarded, which arrives wrapped in an
 * *envelope*. The other calls go to the real network.
 */
import type { Writer } from '../../../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import type {
  ConnectionInfo,
  Lane,
  Obstacle,
  RelayStatus,
  WantedPeer
} from '../../../../dynamo/ports/network.ts'
import { envelopeIn } from '../../../../dynamo/protocol/wire/envelope.ts'
import type { JoiningNetwork } from '../../runtime/platform.ts'
import type { ForwardingDependencies, ForwardingRole, PeerHandlers } from './role.ts'

interface Setting extends Omit<ForwardingDependencies, 'direct' | 'handlers'> {
  readonly roleOf: (dependencies: ForwardingDependencies) => ForwardingRole
}

export class ForwardingNetwork implements JoiningNetwork {
  readonly peerId: PeerId
  readonly #setting: Setting
  readonly #network: JoiningNetwork
  #role: ForwardingRole | undefined
  /** What the protocol has asked for before the start. */
  #wanted: readonly WantedPeer[] = []

  constructor(setting: Setting) {
    this.#setting = setting
    this.#network = setting.network
    this.peerId = setting.network.peerId
  }

  start(handlers: PeerHandlers): Promise<void> {
    // The peers with a real connection. The role reads this set.
    const direct = new Set<PeerId>()
    const role = this.#setting.roleOf({ ...this.#setting, direct, handlers })
    this.#role = role
    role.want?.(this.#wanted)
    return this.#network.start({
      ...handlers,
      ...role.handlers,
      connected: peer => {
        direct.add(peer)
        role.handlers.connected(peer)
      },
      disconnected: peer => {
        direct.delete(peer)
        role.handlers.disconnected(peer)
      },
      frame: (peer, lane, frame) => {
        const envelope = envelopeIn(frame)
        if (envelope === undefined) handlers.frame(peer, lane, frame)
        else role.received(peer, lane, envelope)
      }
    })
  }

  stop(): Promise<void> {
    this.#role?.stop?.()
    return this.#network.stop()
  }

  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    return (this.#role ?? this.#network).send(peer, lane, encode)
  }

  /**
   * Takes the peers that the protocol wants connections to. A member passes them all to the real
   * network. A client passes them to its role, which chooses its gateway among them.
   */
  want(peers: readonly WantedPeer[]): void {
    if (!this.#setting.ringPeer.gate.isClient) return this.#network.want(peers)
    this.#wanted = peers
    this.#role?.want?.(peers)
  }

  disconnect(peer: PeerId): void {
    this.#role?.disconnect(peer)
  }

  /** The failure detector has changed its mind about a member. */
  reachabilityChanged(peer: PeerId, isReachable: boolean): void {
    this.#role?.reachabilityChanged?.(peer, isReachable)
  }

  /** Lists only the real connections, and no forwarded sessions. */
  connections(): readonly ConnectionInfo[] {
    return this.#network.connections()
  }

  publish(bytes: Uint8Array): void {
    this.#network.publish(bytes)
  }

  addresses(): readonly string[] {
    return this.#network.addresses()
  }

  cut(isCut: boolean): void {
    this.#network.cut(isCut)
  }

  goodbye(): void {
    this.#network.goodbye()
  }

  join(addresses: readonly string[]): void {
    this.#network.join(addresses)
  }

  /**
   * Says why a peer or an address cannot be reached. A client does not dial every server, so if it
   * has not tried this one, it reports why the last server that it tried has failed.
   */
  obstacle(target: string): Obstacle | undefined {
    return (
      this.#network.obstacle?.(target) ??
      this.#network.obstacle?.(this.#role?.standIn?.(target) ?? target)
    )
  }

  relays(): readonly RelayStatus[] {
    return this.#network.relays?.() ?? []
  }

  mayBeIntroduced(): boolean {
    return this.#network.mayBeIntroduced?.() === true
  }

  redial(): void {
    this.#network.redial?.()
  }
}
