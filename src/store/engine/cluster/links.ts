/**
 * Computes the `links` of `peer.status()`. A `Link` is here the network path to one member, and not
 * an invite link. Its `way` says how the member is reached: `direct`, `relayed`, `on-demand` (there
 * is no connection, but messages can get there when needed), or `none`. Its *obstacle* says why a
 * dial has failed, or why a connection is not direct, as when WebRTC needs a TURN server.
 *
 * `join` has the addresses that the app has given for entering the cluster. They may differ from
 * the addresses that a server announces as its own, for example if it is behind a proxy.
 */
import { shownAddress } from '../../../dynamo/core/text/shown-address.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import type { Obstacle } from '../../../dynamo/ports/network.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { JoiningNetwork } from '../runtime/platform.ts'
import type { Link, JoinFailure } from '../../api/status.ts'

const noAddress: Obstacle = {
  reason: 'no-relay',
  message: 'It is away, or has not connected yet. It has no address and no relay to dial it by.'
}

const serverAway: Obstacle = {
  reason: 'no-answer',
  message: 'The server does not answer: it is not running, or the link to it is down.'
}

/** These reasons say only that the member's own addresses are of no use from here. */
const addressReasons: ReadonlySet<Obstacle['reason']> = new Set(['not-https', 'not-dialable'])

export function links(
  ringPeer: RingPeer,
  network: JoiningNetwork,
  join: readonly string[]
): readonly Link[] {
  const connections = new Map(
    network.connections().map(connection => [connection.peer, connection])
  )
  const others = ringPeer.view
    .all()
    .filter(({ peerId, status }) => peerId !== ringPeer.self && !isGone(status))
  // Through a relay (the option `relays`), a member can be reached without an address of its own.
  const needsAddress = (network.relays?.().length ?? 0) === 0
  const failures = joinFailures(join, network)
  // One failure stands for all addresses of `join`. An address that was really dialled is preferred
  // to one that cannot be used from here at all.
  const joinFailure = failures.find(({ reason }) => !addressReasons.has(reason)) ?? failures[0]
  const joinObstacle = joinFailure && { reason: joinFailure.reason, message: joinFailure.message }
  // A server behind a proxy may announce addresses that cannot be dialled from here. Reporting that
  // as the obstacle would mislead the user if this peer has another way to the server. There are
  // two such ways: this peer is trying an address of `join`, or it is a client, whose messages a
  // connected server forwards.
  const hasOtherWay = joinObstacle !== undefined || (ringPeer.gate.isClient && connections.size > 0)
  return others.map(({ peerId: peer, addresses, durable }) => {
    const connection = connections.get(peer)
    const obstacle = network.obstacle?.(peer)
    if (connection !== undefined)
      return {
        peer,
        // The reason `'turn'` says that the WebRTC connection runs through a TURN server.
        way: connection.relayed || obstacle?.reason === 'turn' ? 'relayed' : 'direct',
        obstacle
      }
    const lacksAddress = obstacle === undefined && addresses.length === 0 && needsAddress
    const hasUselessAddresses = obstacle !== undefined && addressReasons.has(obstacle.reason)
    const isReachedIndirectly =
      (lacksAddress && join.length > 0) || (hasUselessAddresses && hasOtherWay)
    if (durable && isReachedIndirectly) return undialledServer(ringPeer, peer, joinObstacle)
    if (lacksAddress) return { peer, way: 'none', obstacle: noAddress }
    return {
      peer,
      way: obstacle === undefined && ringPeer.neighbourhood.isDistant(peer) ? 'on-demand' : 'none',
      obstacle
    }
  })
}

/**
 * The link to a server that this peer cannot dial by the server's own addresses. If another server
 * forwards this client's messages there, nothing is wrong. Otherwise the obstacle is that of the
 * `join` address (`ofJoin`), or the server is simply away.
 */
function undialledServer(ringPeer: RingPeer, peer: PeerId, ofJoin: Obstacle | undefined): Link {
  const isForwarded = ofJoin === undefined && ringPeer.gate.isClient && ringPeer.isReachable(peer)
  return isForwarded
    ? { peer, way: 'on-demand', obstacle: undefined }
    : { peer, way: 'none', obstacle: ofJoin ?? serverAway }
}

/**
 * Says why each address of `join` failed. The list is empty while any peer is connected, because
 * `join` has done its job then.
 */
export function joinFailures(
  join: readonly string[],
  network: JoiningNetwork
): readonly JoinFailure[] {
  if (network.connections().length > 0) return []
  return join.flatMap(address => {
    const obstacle = network.obstacle?.(address)
    return obstacle === undefined ? [] : [{ address: shownAddress(address), ...obstacle }]
  })
}
