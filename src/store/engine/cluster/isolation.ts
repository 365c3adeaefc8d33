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
  // No member answers. If this peer knows other members, that makes it isolated, unless it is a
  // full replica, for which it is normal that all others are away.
  if (others.length > 0 && !isFullReplica(ringPeer)) return true
  // This peer is a full replica, or knows no other member. It may be alone on purpose, so it is
  // isolated only if it was given an address to join by, and still expects a peer there.
  return entryPeersOf(joinAddresses).some(entry => isExpected(ringPeer, entry))
}

/**
 * True if this peer should be able to reach `entry`, which is the id of a peer to join by, or its
 * URL.
 */
function isExpected(ringPeer: RingPeer, entry: string): boolean {
  // Servers often share one list of addresses, so a peer may find its own there.
  if (entry === ringPeer.self) return false
  // A peer that is not in the ring, such as a client, expects every entry. A peer in the ring
  // expects an entry unless it knows that the entry has left the cluster.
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
