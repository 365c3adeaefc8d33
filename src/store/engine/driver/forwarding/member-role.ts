/**
 * A member's side of forwarding (`forwarding-network.ts`): each client is connected to one server,
 * its *gateway*, which passes its messages on in *envelopes*. A member is the gateway of its own
 * clients, and serves the clients of other gateways.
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
