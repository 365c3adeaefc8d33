/**
 * A client's side of forwarding (`forwarding-network.ts`): it connects to one server, its
 * *gateway*, and reaches the other members through it. `GatewayChoice` picks that server, and
 * `GatewayTrial` compares a slow one with another. `direct` has the peers with a real connection.
 */
import { ForwardedMembers } from './forwarded-members.ts'
import { GatewayChoice } from './gateway-choice.ts'
import { GatewayTrial } from './gateway-trial.ts'
import type { ForwardingDependencies, ForwardingRole } from './role.ts'

export function clientRole(dependencies: ForwardingDependencies): ForwardingRole {
  const { handlers, network, ringPeer, direct } = dependencies
  const choice = new GatewayChoice(dependencies)
  const members = new ForwardedMembers(dependencies, () => choice.reachable[0])
  ringPeer.neighbourhood.isForwardedTo = peer => members.takes(peer)
  const trial = new GatewayTrial(dependencies, choice)
  ringPeer.putTook = ms => trial.putTook(ms)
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
      trial.stop()
      choice.stop()
      members.closeAll()
    }
  }
}
