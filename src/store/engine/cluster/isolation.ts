/** Decides whether `status()` reports this peer as `'isolated'`: cut off from its cluster. */
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import { isFullReplica } from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import { entryPeersOf } from '../driver/connectivity.ts'

/**
 * True while this peer expects to reach other members, and none answers. An open connection is not
 * enough: its other end must be a member, and not just a client, and must be answering.
 */
export function isIsolated(ringPeer: RingPeer, joinAddresses: readonly string[]): boolean {
  const others = ringPeer.view
    .all()
    .filter(({ peerId, status }) => peerId !== ringPeer.self && !isGone(status))
  if (others.some(({ peerId }) => ringPeer.isReachable(peerId))) return false
  // It is normal for a full replica that all other members are away. Like a peer that knows no
  // other member, it is isolated only if it was given an address to join by, and expects a peer
  // there.
  if (others.length > 0 && !isFullReplica(ringPeer)) return true
  return entryPeersOf(joinAddresses).some(entry => isExpected(ringPeer, entry))
}

/**
 * True if this peer should be able to reach `entry`, which is the id of a peer to join by, or its
 * URL. That is so unless the entry is known to have left the cluster.
 */
function isExpected(ringPeer: RingPeer, entry: string): boolean {
  // Servers often share one list of addresses, so a peer may find its own there.
  if (entry === ringPeer.self) return false
  if (!ringPeer.ring().isMember(ringPeer.self)) return true
  // An entry with a `/` is a URL, which names no particular peer. It stands for all other servers,
  // and so is expected unless all of them have left.
  const named = ringPeer.view
    .all()
    .filter(({ peerId, durable }) =>
      entry.includes('/') ? durable && peerId !== ringPeer.self : peerId === entry
    )
  return named.length === 0 || named.some(({ status }) => status !== 'left')
}
