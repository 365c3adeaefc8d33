/** How each member is reached, and why not, for `peer.status()`. */
import { shownAddress } from '../../../dynamo/core/text/shown-address.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import type { Obstacle } from '../../../dynamo/ports/network.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { JoiningNetwork } from '../runtime/platform.ts'
import type { Link, JoinFailure } from '../../api/status.ts'

const noAddress: Obstacle = {
  reason: 'no-relay',
  message: 'It has no address and no relay: it must reach a server first.'
}

export function links(ringPeer: RingPeer, network: JoiningNetwork): readonly Link[] {
  const connections = new Map(
    network.connections().map(connection => [connection.peer, connection])
  )
  const others = ringPeer.view
    .all()
    .filter(({ peerId, status }) => peerId !== ringPeer.self && !isGone(status))
  // A relay that is no member leads to peers that have no address.
  const needsAddress = (network.relays?.().length ?? 0) === 0
  return others.map(({ peerId: peer, addresses }) => {
    const [connection, obstacle] = [connections.get(peer), network.obstacle?.(peer)]
    if (connection !== undefined)
      return {
        peer,
        way: connection.relayed || obstacle?.reason === 'turn' ? 'relayed' : 'direct',
        obstacle
      }
    if (obstacle === undefined && addresses.length === 0 && needsAddress)
      return { peer, way: 'none', obstacle: noAddress }
    return {
      peer,
      way: obstacle === undefined && ringPeer.neighbourhood.isDistant(peer) ? 'on-demand' : 'none',
      obstacle
    }
  })
}

/** Empty while any peer is connected: `join` has done its job then. */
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
