/**
 * The members that a join or a leave of this peer has to query. In a fully connected cluster,
 * those are all that store data. Otherwise they are the owners of this peer's partitions, in the
 * rings with and without it.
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
  #known: { readonly ring: Ring; readonly peers: readonly PeerId[] } | undefined

  peers(): readonly PeerId[] {
    const { routing, membership, neighbourhood } = this.dependencies
    const ring = routing.ring()
    if (!neighbourhood.hasDistant) return storingMembers(membership.view, routing.self)
    if (this.#known?.ring !== ring) this.#known = { ring, peers: this.#ownersWithAndWithout() }
    if (this.#known.peers.length > 0) return this.#known.peers
    // A peer that owns nothing only has to be known: to the neighbours that store data, or else to
    // any.
    const near = storingMembers(membership.view, routing.self).filter(peer =>
      neighbourhood.neighbours.has(peer)
    )
    return near.length > 0 ? near : [...neighbourhood.neighbours]
  }

  #ownersWithAndWithout(): readonly PeerId[] {
    const { routing, membership, neighbourhood } = this.dependencies
    const ring = routing.ring()
    const others = ring.members.filter(({ peerId }) => peerId !== routing.self)
    const isIn = others.length < ring.members.length
    const own = membership.view.get(routing.self)
    const changed = neighbourhood.ringOf(isIn || own === undefined ? others : [...others, own])
    const withSelf = isIn ? ring : changed
    const without = isIn ? changed : ring
    const found = new Set(byPartitionsShared(withSelf, routing.self))
    for (const partition of withSelf.partitionsOf(routing.self))
      for (const owner of without.owners(partition)) found.add(owner)
    return [...found]
  }
}
