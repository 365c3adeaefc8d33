/**
 * A client's side of forwarding (`forwarding-network.ts`). A client connects to only one server,
 * its *gateway*, which passes its messages on to the other members, wrapped in *envelopes*. This
 * file connects the three parts that do this:
 *
 * - `GatewayChoice` picks the gateway. Its `review` decides anew whom to dial and whom to drop.
 * - `ForwardedMembers` has a *session*, a virtual connection, with each member behind the gateway.
 * - `GatewayTrial` compares a slow gateway with another server.
 *
 * `direct` has the peers with a real connection, and `handlers` are the protocol's callbacks.
 */
import { ForwardedMembers } from './forwarded-members.ts'
import { GatewayChoice } from './gateway-choice.ts'
import { GatewayTrial } from './gateway-trial.ts'
import type { ForwardingDependencies, ForwardingRole } from './role.ts'

export function clientRole(dependencies: ForwardingDependencies): ForwardingRole {
  const { handlers, network, ringPeer, direct } = dependencies
  const choice = new GatewayChoice(dependencies)
  const members = new ForwardedMembers(dependencies, () => choice.reachable[0])
  // This tells the protocol which members it can reach through the gateway, and so need not dial.
  ringPeer.neighbourhood.isForwardedTo = peer => members.takes(peer)
  const trial = new GatewayTrial(dependencies, choice)
  // The protocol reports the duration of each put, and enough slow ones begin a trial.
  ringPeer.putTook = ms => trial.putTook(ms)
  return {
    handlers: {
      // A real connection replaces the session with that member, if there is one. If the gateway
      // fails to reach a member, that member is marked to be dialled directly. `members.dialled`
      // clears the mark when the dial has succeeded (here) or failed (in `unreachable`). The next
      // time that the member has no connection, the gateway is tried again.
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
      // `partMoved` reports that a part of a large message has got through.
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
    // A client dials few servers at a time. For one that it has not tried yet, `standIn` names the
    // server whose dial error is reported instead.
    standIn: target => choice.standIn(target),
    // If a member behind the gateway stops answering, the gateway may be the silent one, so `doubt`
    // has it checked.
    reachabilityChanged: (peer, isReachable) => {
      if (direct.has(peer)) choice.review()
      else if (!isReachable) choice.doubt()
    },
    stop: () => {
      trial.stop()
      choice.stop()
      members.closeAll()
    }
  }
}
