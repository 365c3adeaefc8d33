/**
 * Chooses the *neighbours*, to which a peer stays connected. All other members are *distant*, and
 * are dialled on demand.
 *
 * In a small cluster every member is a neighbour. With more members than `neighboursMax`, a peer
 * chooses these, in this order, until it reaches the limit:
 *
 * 1. The two adjacent members in the sorted list of members. They keep the cluster connected.
 * 2. If the peer is a tab, the servers that relay for it.
 * 3. Pseudo-random members, for which the hash of both peer ids is low. They spread gossip in a few
 *    hops over a logarithmic number of connections.
 * 4. Its co-owners, which share a partition with it, and exchange data with it all the time.
 *
 * The hash is symmetric, so if Ada picks Ben by it, Ben picks Ada too. The limit may still cut Ben
 * off her list while she stays on his. He then keeps the connection open. The hash does not depend
 * on other members, so a join or a leave changes few neighbours. Chord's fingers (Stoica et al.
 * 2001), taken at fixed distances in the list, would change at every peer with each join.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { relayReservationsMax } from '../../core/limits.ts'
import { storesData } from '../../core/members/member-record.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { mix } from '../../core/ring/token.ts'

/** The value that an FNV-1a hash starts from. */
const fnvOffsetBasis = 0x811c9dc5

/** All other present members, or a choice of up to `neighboursMax` if there are more. */
export function neighboursOf(
  view: MembershipView,
  ring: Ring,
  self: PeerId,
  neighboursMax: number
): ReadonlySet<PeerId> {
  const { present } = view
  const place = present.indexOf(self)
  const others = present.length - (place < 0 ? 0 : 1)
  if (others <= neighboursMax) return new Set(present.filter(peer => peer !== self))
  const wanted = new Set([
    ...adjacentPeers(present, place),
    ...relays(view, self),
    ...pseudoRandomPeers(present, self, others),
    ...byPartitionsShared(ring, self)
  ])
  return wanted.size <= neighboursMax ? wanted : new Set([...wanted].slice(0, neighboursMax))
}

/** Other peers that store something, those that are about to leave included. */
export function storingMembers(view: MembershipView, self: PeerId): readonly PeerId[] {
  return view.present.filter(peer => {
    const record = view.get(peer)
    return peer !== self && record !== undefined && storesData(record)
  })
}

/** The co-owners of `peer`, ordered by the number of shared partitions, highest first. */
export function byPartitionsShared(ring: Ring, peer: PeerId): readonly PeerId[] {
  const shared = new Map<PeerId, number>()
  for (const partition of ring.partitionsOf(peer)) {
    for (const owner of ring.owners(partition))
      if (owner !== peer) shared.set(owner, (shared.get(owner) ?? 0) + 1)
  }
  return [...shared]
    .toSorted(([a, countA], [b, countB]) => countB - countA || (a < b ? -1 : 1))
    .map(([owner]) => owner)
}

/**
 * Chooses the servers that relay for a tab. A tab is reachable only through servers, so it stays
 * connected to two, even if it shares no partition with them.
 */
function relays(view: MembershipView, self: PeerId): readonly PeerId[] {
  if (view.get(self)?.durable !== false) return []
  const selfHash = fnv(self, fnvOffsetBasis)
  const servers = view.present
    .filter(peer => view.get(peer)?.durable === true)
    .map(peer => ({ peer, hash: mix(fnv(peer, selfHash)) }))
  return servers
    .sort((a, b) => a.hash - b.hash)
    .slice(0, relayReservationsMax)
    .map(({ peer }) => peer)
}

/** The two adjacent members in the circular list; none for a peer that is not in it. */
function adjacentPeers(sorted: readonly PeerId[], place: number): readonly PeerId[] {
  if (place < 0) return []
  return [1, sorted.length - 1].map(step => sorted[(place + step) % sorted.length] as PeerId)
}

/**
 * About 2 log2(`others`) members, lowest hash first, so that both ends rank a connection alike.
 * Every peer runs this over all members at each join or leave, so it allocates only for the chosen
 * ones.
 */
function pseudoRandomPeers(
  present: readonly PeerId[],
  self: PeerId,
  others: number
): readonly PeerId[] {
  // A 32-bit hash is below this bound for about 2 log2(others) of the members.
  const hashLimit = (2 ** 32 * 2 * (31 - Math.clz32(others))) / others
  const selfHash = fnv(self, fnvOffsetBasis)
  const chosen: { readonly peer: PeerId; readonly hash: number }[] = []
  for (const peer of present) {
    const hash = mix(self < peer ? fnv(peer, selfHash) : fnv(self, fnv(peer, fnvOffsetBasis)))
    if (hash < hashLimit && peer !== self) chosen.push({ peer, hash })
  }
  return chosen.sort((a, b) => a.hash - b.hash).map(({ peer }) => peer)
}

/** FNV-1a, continued from the hash of what comes before. */
function fnv(text: string, before: number): number {
  let hash = before
  for (let index = 0; index < text.length; index++)
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash
}
