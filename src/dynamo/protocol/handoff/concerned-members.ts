/**
 * Before its join or leave is complete, a peer asks other members to confirm that no copies are
 * left to move between them and it (`completion.ts`). This class chooses the members to ask.
 *
 * In a small cluster, where this peer is connected to every member, those are all members that
 * store data. In a large one, only those are asked that its data may come from or go to: the owners
 * of its partitions, both in the ring with this peer and in the ring without it. If Dee joins, and
 * takes Cy's place beside Ada and Ben in a partition, she asks all three.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { Machine } from '../machine/io.ts'
import { byPartitionsShared, storingMembers } from '../membership/wanted-peers.ts'
import type { Routing } from '../partition/routing.ts'
import type { Neighbourhood } from '../membership/neighbourhood.ts'

interface ConcernedDependencies {
  readonly routing: Routing
  readonly membership: { readonly view: MembershipView }
  readonly neighbourhood: Neighbourhood
}

export class ConcernedMembers extends Machine<ConcernedDependencies> {
  #cached: { readonly ring: Ring; readonly peers: readonly PeerId[] } | undefined

  peers(): readonly PeerId[] {
    const { routing, membership, neighbourhood } = this.dependencies
    const ring = routing.ring()
    // A member is *distant* if this peer keeps no connection to it, as in a large cluster.
    if (!neighbourhood.hasDistant) return storingMembers(membership.view, routing.self)
    if (this.#cached?.ring !== ring) this.#cached = { ring, peers: this.#ownersWithAndWithout() }
    if (this.#cached.peers.length > 0) return this.#cached.peers
    // A peer that owns no partition has no data to move, and only has to become known. It asks
    // those of its neighbours (the members that it stays connected to) that store data, or all its
    // neighbours if none does.
    const storingNeighbours = storingMembers(membership.view, routing.self).filter(peer =>
      neighbourhood.neighbours.has(peer)
    )
    return storingNeighbours.length > 0 ? storingNeighbours : [...neighbourhood.neighbours]
  }

  #ownersWithAndWithout(): readonly PeerId[] {
    const { routing, membership, neighbourhood } = this.dependencies
    const ring = routing.ring()
    const others = ring.members.filter(({ peerId }) => peerId !== routing.self)
    const isInRing = others.length < ring.members.length
    const own = membership.view.get(routing.self)
    // `ring` either has this peer or lacks it. `otherRing` is the opposite case.
    const otherRing = neighbourhood.ringOf(
      isInRing || own === undefined ? others : [...others, own]
    )
    const withSelf = isInRing ? ring : otherRing
    const without = isInRing ? otherRing : ring
    const found = new Set(byPartitionsShared(withSelf, routing.self))
    for (const partition of withSelf.partitionsOf(routing.self))
      for (const owner of without.owners(partition)) found.add(owner)
    return [...found]
  }
}
