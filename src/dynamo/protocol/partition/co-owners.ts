/**
 * Two questions about the other owners of this peer's partitions. Anti-entropy asks which
 * partitions this peer shares with another, because the two compare only those. Partition transfer
 * and hinted handoff ask to which owners this peer must deliver its copies.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Routing } from './routing.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'

/**
 * Returns the partitions that both this peer and `peer` own, in ascending order. While members join
 * or leave, that is judged by the ring as it will be afterwards.
 */
export function sharedPartitions(routing: Routing, peer: PeerId): readonly number[] {
  const ring = routing.ring()
  return ring.partitionsOf(routing.self).filter(partition => ring.isOwner(peer, partition))
}

/**
 * Returns the owners to which this peer must deliver its copies of a partition. Normally those are
 * all of them.
 *
 * The exception is a peer that is leaving. It should not wait for unreachable tabs, which may never
 * return. Say that Ada's peer leaves, and the owners are Ben's server and Cy's closed tab. Her peer
 * gives everything to the server, which passes it on if Cy returns.
 *
 * So unreachable tabs are left out if a reachable owner can pass the copies on. That owner must be
 * a server, except under full replication, where a tab will do. If there is no such owner, the
 * leaving peer waits for all owners.
 */
export function ownersOwed(routing: Routing, partition: number): readonly PeerId[] {
  const owners = routing.ring().owners(partition)
  if (!routing.isLeaving()) return owners
  if (isFullyReplicated(routing.ring())) {
    const reachable = owners.filter(owner => routing.isReachable(owner))
    // A server has promised that its writes stay on a server. So it also waits for the durable
    // owners that it cannot reach now.
    const awaited = routing.isDurable(routing.self)
      ? owners.filter(owner => routing.isDurable(owner))
      : []
    if (reachable.length > 0) return [...new Set([...reachable, ...awaited])]
  }
  const reachesServer = owners.some(owner => routing.isDurable(owner) && routing.isReachable(owner))
  if (!reachesServer) return owners
  return owners.filter(owner => routing.isDurable(owner) || routing.isReachable(owner))
}
