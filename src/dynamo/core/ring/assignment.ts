/**
 * Assigns owners to every partition of the ring. The priorities are: distinct owners, then durable
 * ones, then the peers' capacities, then zones. A partition's *walk* is the order in which it
 * prefers the peers (`preference-list.ts`), and `ring.ts` gives the overview.
 *
 * A peer's *capacity* is the most partitions that it may own, and its *zone* is its failure domain.
 * The owners are placed in *rounds*. Each round says how many owners a partition should have
 * afterwards, how many of them may share a zone (`perZone`), which peers take part, and in how many
 * zones those peers lie (`zones`). Owners from earlier rounds stay. A zone is `complete` if it
 * should have an owner of every partition.
 */
import { completeByPaths } from './augmenting-path.ts'
import { capacities, capacityBounds, type CapacityBounds } from './capacity.ts'
import { deferAcceptance, type Round } from './deferred-acceptance.ts'
import { headStarts } from './head-start.ts'
import { Placement, type Placeable } from './placement.ts'
import { Walk } from './preference-list.ts'
import type { RingMember, RingOptions } from './ring-options.ts'
import { tokenSeeds } from './token.ts'
import { zonesOf } from './zones.ts'

/** The owners of each partition, and the order in which it prefers the peers. */
export interface Assignment {
  readonly placement: Placement
  readonly walk: Walk
}

/**
 * Places the owners of all partitions among `members`, which are sorted, distinct and of positive
 * weight.
 */
export function assignOwners(
  members: readonly RingMember[],
  options: Required<RingOptions>,
  bounds: CapacityBounds = capacityBounds
): Assignment {
  const placement = new Placement(placeable(members, options, bounds))
  const walk = new Walk(
    members.map(member => tokenSeeds(options.cluster, member.peerId, member.weight)),
    options.partitions,
    headStarts({
      ...placement.peers,
      zones: placement.peers.zones.of,
      weights: members.map(({ weight }) => weight)
    })
  )
  const { owners, durableOwners, durable, zones } = placement.peers
  // The durable owners are placed first, then one in each zone that should have a copy, then the
  // rest.
  if (durableOwners > 0 && durable.includes(false)) fill(placement, walk, durableOwners, durable)
  if (zones.complete.size > 0) {
    // `zones.of` has the zone of each peer, and `takesPart` a flag for each, by the peer's index.
    const takesPart = zones.of.map(zone => zones.complete.has(zone))
    placeRound(placement, walk, { owners, perZone: 1, zones: zones.complete.size, takesPart })
  }
  fill(
    placement,
    walk,
    owners,
    durable.map(() => true)
  )
  return { placement, walk }
}

function placeable(
  members: readonly RingMember[],
  options: Required<RingOptions>,
  bounds: CapacityBounds
): Placeable {
  const owners = Math.min(options.replicas, members.length)
  const durable = members.map(member => member.durable)
  const durableOwners = Math.min(options.durableOwners, owners, durable.filter(Boolean).length)
  const zones = zonesOf(members, owners)
  const input = {
    partitions: options.partitions,
    owners,
    durableOwners,
    weights: members.map(member => member.weight),
    durable,
    zones
  }
  return { ...input, capacities: capacities(input, bounds) }
}

/**
 * Brings every partition to `owners` owners. The first round allows one owner in each zone, the
 * next two, and so on. If places are still open after all rounds, they are filled in the order of
 * each partition's walk, without regard to capacities.
 */
function fill(
  placement: Placement,
  walk: Walk,
  owners: number,
  takesPart: readonly boolean[]
): void {
  const zones = new Set(placement.peers.zones.of.filter((_, peer) => takesPart[peer])).size
  for (let perZone = 1; perZone <= owners; perZone++) {
    placeRound(placement, walk, { owners, perZone, zones, takesPart })
    if (isFilled(placement, owners)) return
  }
  for (let partition = 0; partition < placement.peers.partitions; partition++) {
    for (const peer of walk.order(partition)) {
      if (placement.count(partition) >= owners) break
      if (takesPart[peer] === true && placement.fits(peer, partition, owners))
        placement.add(peer, partition)
    }
  }
}

/** Places owners by a stable matching, and then fills the places that it has left open. */
function placeRound(placement: Placement, walk: Walk, round: Round): void {
  deferAcceptance(placement, walk, round)
  completeByPaths(placement, walk, round)
}

function isFilled(placement: Placement, owners: number): boolean {
  for (let partition = 0; partition < placement.peers.partitions; partition++)
    if (placement.count(partition) < owners) return false
  return true
}
