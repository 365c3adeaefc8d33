/**
 * A member's side of forwarding (`forwarding-network.ts`). Each client is connected to one server,
 * its *gateway*, which passes its messages on in *envelopes*. So a member has two jobs:
 *
 * - `gateway` forwards between the clients that are connected here and the other members.
 * - `clients` has the clients of other gateways, and makes them look directly connected to this
 *   member's protocol.
 */
import { ForwardedClients } from './forwarded-clients.ts'
import { Gateway } from './gateway.ts'
import type { ForwardingDependencies, ForwardingRole } from './role.ts'

export function memberRole(dependencies: ForwardingDependencies): ForwardingRole {
  const { handlers, network, ringPeer } = dependencies
  const gateway = new Gateway(dependencies)
  const clients = new ForwardedClients(dependencies)
  return {
    handlers: {
      ...handlers,
      connected: peer => {
        // A direct connection replaces any route to this peer through a gateway.
        clients.close(peer)
        handlers.connected(peer)
      },
      disconnected: peer => {
        // The view lists the members, so a peer that is not in it was a client.
        const wasClient = ringPeer.view.get(peer) === undefined
        gateway.disconnected(peer, wasClient)
        if (!wasClient) clients.gatewayGone(peer)
        // A client that has lost its direct connection may have a route through another gateway by
        // now. The protocol is then not told of the loss.
        if (!clients.has(peer)) handlers.disconnected(peer)
      }
    },
    received: (from, lane, envelope) => {
      // `gate` knows which connected peers were admitted as clients, and which as members. An
      // envelope from a client is passed on. One from a member is either for a client of this
      // gateway, or comes from a client of that member. Anybody else's envelope is dropped.
      if (ringPeer.gate.clients.has(from)) gateway.fromClient(from, envelope)
      else if (!ringPeer.gate.members.has(from)) return
      else if (envelope.isForClient) gateway.fromMember(from, lane, envelope)
      else clients.received(from, lane, envelope)
    },
    send: (peer, lane, encode) => (clients.has(peer) ? clients : network).send(peer, lane, encode),
    disconnect: peer => (clients.has(peer) ? clients.close(peer) : network.disconnect(peer))
  }
}
