/**
 * The network as the protocol sees it: the real one, and sessions between clients and members that
 * a gateway forwards.
 *
 * A client is connected to one server, its *gateway*, however many there are (the paper's load
 * balancer, section 4.5). The other members are distant to it: a session with one opens when the
 * client first sends something there. So a server has sockets only for its share of the
 * clients, and sessions only with those that use its keys. Above this layer, a session is a
 * connection like any other.
 */
import type { Writer } from '../../../core/bytes/codec.ts'
import type { PeerId } from '../../../core/identifiers.ts'
import type {
  ConnectionInfo,
  Lane,
  NetworkHandlers,
  Obstacle,
  WantedPeer
} from '../../../ports/network.ts'
import { envelopeIn, type Envelope } from '../../../protocol/wire/envelope.ts'
import type { JoiningNetwork } from '../../runtime/platform.ts'
import { ForwardedClients } from './forwarded-clients.ts'
import { ForwardedMembers } from './forwarded-members.ts'
import { Gateway } from './gateway.ts'
import { GatewayChoice } from './gateway-choice.ts'
import type { ForwardingParts, PeerHandlers } from './parts.ts'

type Setting = Omit<ForwardingParts, 'direct' | 'handlers'>

/** What a client or a member does differently from the real network. */
interface Role {
  readonly handlers: Pick<
    NetworkHandlers,
    'connected' | 'disconnected' | 'partMoved' | 'unreachable'
  >
  received(from: PeerId, lane: Lane, envelope: Envelope): void
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean
  disconnect(peer: PeerId): void
  want?(peers: readonly WantedPeer[]): void
  reachabilityChanged?(peer: PeerId, isReachable: boolean): void
  standIn?(target: string): string
  stop?(): void
}

export class ForwardingNetwork implements JoiningNetwork {
  readonly peerId: PeerId
  readonly #setting: Setting
  readonly #network: JoiningNetwork
  #role: Role | undefined
  /** What the protocol has asked for before the start. */
  #wanted: readonly WantedPeer[] = []

  constructor(setting: Setting) {
    this.#setting = setting
    this.#network = setting.network
    this.peerId = setting.network.peerId
  }

  start(handlers: PeerHandlers): Promise<void> {
    const direct = new Set<PeerId>()
    const role = (this.#setting.ringPeer.gate.isClient ? clientRole : memberRole)({
      ...this.#setting,
      direct,
      handlers
    })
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

  /** Only the real ones. */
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

  obstacle(target: string): Obstacle | undefined {
    return (
      this.#network.obstacle?.(target) ??
      this.#network.obstacle?.(this.#role?.standIn?.(target) ?? target)
    )
  }

  redial(): void {
    this.#network.redial?.()
  }
}

function memberRole(parts: ForwardingParts): Role {
  const { handlers, network, ringPeer } = parts
  const [gateway, clients] = [new Gateway(parts), new ForwardedClients(parts)]
  return {
    handlers: {
      ...handlers,
      connected: peer => {
        clients.close(peer)
        handlers.connected(peer)
      },
      disconnected: peer => {
        const wasClient = ringPeer.view.get(peer) === undefined
        gateway.disconnected(peer, wasClient)
        if (!wasClient) clients.gatewayGone(peer)
        // A client that has come back through a gateway is still there.
        if (!clients.has(peer)) handlers.disconnected(peer)
      }
    },
    received: (from, lane, envelope) => {
      if (ringPeer.gate.clients.has(from)) gateway.fromClient(from, envelope)
      else if (!ringPeer.gate.members.has(from)) return
      else if (envelope.isForClient) gateway.fromMember(from, lane, envelope)
      else clients.received(from, lane, envelope)
    },
    send: (peer, lane, encode) => (clients.has(peer) ? clients : network).send(peer, lane, encode),
    disconnect: peer => (clients.has(peer) ? clients.close(peer) : network.disconnect(peer))
  }
}

function clientRole(parts: ForwardingParts): Role {
  const { handlers, network, ringPeer, direct } = parts
  const choice = new GatewayChoice(parts)
  const members = new ForwardedMembers(parts, () => choice.reachable[0])
  ringPeer.neighbourhood.isForwardedTo = peer => members.takes(peer)
  return {
    handlers: {
      connected: peer => {
        members.close(peer)
        members.dialled(peer)
        handlers.connected(peer)
        choice.review()
      },
      disconnected: peer => {
        handlers.disconnected(peer)
        members.closeAll(peer)
        choice.review()
      },
      partMoved: peer => {
        handlers.partMoved(peer)
        members.partMoved(peer)
      },
      unreachable: peer => {
        members.dialled(peer)
        handlers.unreachable(peer)
      }
    },
    received: (from, lane, envelope) => {
      // What a gateway forwards shows that it is alive.
      handlers.heard(from)
      members.received(from, lane, envelope)
    },
    send: (peer, lane, encode) => (direct.has(peer) ? network : members).send(peer, lane, encode),
    disconnect: peer => (direct.has(peer) ? network.disconnect(peer) : members.close(peer)),
    want: peers => choice.want(peers),
    standIn: target => choice.standIn(target),
    reachabilityChanged: (peer, isReachable) => {
      if (direct.has(peer)) choice.review()
      else if (!isReachable) choice.doubt()
    },
    stop: () => {
      choice.stop()
      members.closeAll()
    }
  }
}
