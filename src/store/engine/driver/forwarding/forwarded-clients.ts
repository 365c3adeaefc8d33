/**
 * An owner's side of forwarding (`forwarding-network.ts`). A client is connected to one server, its
 * *gateway*, which forwards its messages here. That virtual connection is a *session*, which the
 * client names by a random number. To the protocol, that client looks like one that is connected
 * directly.
 *
 * The gateway vouches for who the client is, and this peer checks the client's access token
 * (*ticket*). Only a durable member is trusted as a gateway, and it may speak only for clients.
 * Such a member may write every key anyway, so it would gain nothing by posing as a client.
 */
import type { Writer } from '../../../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import type { Lane } from '../../../../dynamo/ports/network.ts'
import type { Envelope } from '../../../../dynamo/protocol/wire/envelope.ts'
import { encoded, noBytes, post, type ForwardingDependencies } from './role.ts'

interface Route {
  readonly gateway: PeerId
  readonly session: number
}

export class ForwardedClients {
  readonly #dependencies: ForwardingDependencies
  readonly #routes = new Map<PeerId, Route>()

  constructor(dependencies: ForwardingDependencies) {
    this.#dependencies = dependencies
  }

  has(client: PeerId): boolean {
    return this.#routes.has(client)
  }

  /**
   * Handles an envelope from a gateway. `hello` opens a session, `closed` ends it, and any other
   * kind carries a client's message. A message outside the open session is answered with `closed`.
   */
  received(gateway: PeerId, lane: Lane, { kind, peer: client, session, bytes }: Envelope): void {
    const route = { gateway, session }
    const known = this.#routes.get(client)
    const isOpen = known?.gateway === gateway && known.session === session
    if (kind === 'closed') return isOpen ? this.ended(client) : undefined
    if (kind === 'hello') return this.#greeted(client, route, isOpen, bytes)
    if (!isOpen) return void this.#post(client, route, 'closed', noBytes)
    try {
      this.#dependencies.handlers.frame(client, lane, bytes)
    } catch {
      // The client is at fault, so the gateway's connection must stay.
      this.close(client)
    }
  }

  send(client: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    const route = this.#routes.get(client)
    return route !== undefined && this.#post(client, route, 'frame', encoded(encode), lane)
  }

  close(client: PeerId): void {
    const route = this.#routes.get(client)
    if (route !== undefined) this.#post(client, route, 'closed', noBytes)
    this.ended(client)
  }

  ended(client: PeerId): void {
    if (!this.#routes.delete(client)) return
    this.#dependencies.ringPeer.gate.forwarded.delete(client)
    this.#dependencies.handlers.disconnected(client)
  }

  gatewayGone(gateway: PeerId): void {
    for (const [client, route] of this.#routes) if (route.gateway === gateway) this.ended(client)
  }

  /**
   * Handles a client's *hello*, the handshake that opens a session. The client repeats its hello if
   * the answer was lost.
   */
  #greeted(client: PeerId, route: Route, isOpen: boolean, hello: Uint8Array): void {
    const { handlers, ringPeer, network, direct } = this.#dependencies
    if (isOpen) return void this.#post(client, route, 'hello', handlers.helloForwarded(client))
    // The session is refused if the gateway is no durable member, or if the client is not admitted.
    if (!ringPeer.isDurable(route.gateway) || !handlers.admitForwarded(client, hello.slice()).admit)
      return void this.#post(client, route, 'closed', noBytes)
    // The new session replaces the client's earlier one, and any direct connection of it too.
    this.close(client)
    if (direct.has(client)) {
      // The client has given up its connection to this peer, which has not noticed yet.
      handlers.disconnected(client)
      network.disconnect(client)
    }
    this.#routes.set(client, route)
    ringPeer.gate.forwarded.add(client)
    this.#post(client, route, 'hello', handlers.helloForwarded(client))
    handlers.connected(client)
  }

  #post(
    peer: PeerId,
    { gateway, session }: Route,
    kind: Envelope['kind'],
    bytes: Uint8Array,
    lane: Lane = 'request'
  ): boolean {
    return post(this.#dependencies, gateway, lane, {
      kind,
      peer,
      session,
      isForClient: true,
      bytes
    })
  }
}
