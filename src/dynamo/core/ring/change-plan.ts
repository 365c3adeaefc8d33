/**
 * Predicts the effect of a membership change on a ring: which copies move, the minimum that must
 * move, and how safe and even the ring is before and after.
 *
 * The ring is a pure function of its members, so this is exact for the members given. It knows
 * nothing of sizes, of who can be reached, or of what happens meanwhile. (The paper, sections 4.9
 * and 6.2.)
 */
import type { PeerId } from '../identifiers.ts'
import type { Ring } from './ring.ts'
import { isSpread, zonesOf } from './zones.ts'

/** A partition that gets owners which it did not have. */
export interface PartitionMove {
  readonly partition: number
  /** The new owners. */
  readonly to: readonly PeerId[]
  /** Current owners that can hand off a copy, nearest first; empty if all are gone for good. */
  readonly from: readonly PeerId[]
}

/** The smallest and the mean of a number over all partitions. */
export interface Spread {
  readonly least: number
  readonly mean: number
}

/** How safe and how even a ring is. */
export interface RingHealth {
  readonly digest: string
  /** Members that store something. */
  readonly members: number
  /** Owners of a partition. */
  readonly owners: Spread
  /** Durable owners of a partition. */
  readonly durableOwners: Spread
  /**
   * The number of partitions whose owners are badly spread over the *zones*, such as data centres.
   * If there are more zones than N, a partition counts if two of its owners share a zone. Otherwise
   * it counts if some zone has none of its owners.
   */
  readonly zoneViolations: number
  /** Largest load of a member for its weight, divided by the mean: 1 is perfectly even. */
  readonly loadMaxToMean: number
  /** See {@link Ring.warnings}. */
  readonly warnings: readonly string[]
}

/** The difference between two rings. */
export interface RingChange {
  /** Partitions that get a new owner, ascending. */
  readonly moves: readonly PartitionMove[]
  /** Copies of partitions that move: one for each new owner. */
  readonly copies: number
  /**
   * Fewest copies that any ring with these members would have to move: those of newcomers, and
   * those of departed members.
   */
  readonly copiesMin: number
  /** Partitions of which most owners are new at once. */
  readonly quorumsReplaced: number
  /** Partitions whose owners are all gone for good, so no peer can hand off their data. */
  readonly orphans: number
  readonly before: RingHealth
  readonly after: RingHealth
}

/**
 * The change from one ring to another. Peers in `lost` are gone for good; other departing peers
 * hand off their data first. `serving` differs from `before` while an earlier change is unfinished.
 * Its owners then still have their copies, so a partition counts among the `orphans` only if its
 * owners in both those rings are lost.
 */
export function ringChange(
  before: Ring,
  after: Ring,
  lost: ReadonlySet<PeerId>,
  serving: Ring = before
): RingChange {
  const moves = movesBetween(before, after, lost)
  return {
    moves,
    copies: moves.reduce((copies, { to }) => copies + to.length, 0),
    copiesMin: fewestCopies(before, after),
    quorumsReplaced: moves.filter(
      ({ partition, to }) => to.length * 2 > after.owners(partition).length
    ).length,
    orphans: orphansOf([before, serving], lost),
    before: healthOf(before),
    after: healthOf(after)
  }
}

function movesBetween(
  before: Ring,
  after: Ring,
  lost: ReadonlySet<PeerId>
): readonly PartitionMove[] {
  const moves: PartitionMove[] = []
  for (let partition = 0; partition < after.partitions; partition++) {
    const to = after.owners(partition).filter(peer => !before.isOwner(peer, partition))
    if (to.length > 0)
      moves.push({ partition, to, from: before.owners(partition).filter(peer => !lost.has(peer)) })
  }
  return moves
}

function orphansOf(rings: readonly [Ring, Ring], lost: ReadonlySet<PeerId>): number {
  if (rings.every(({ members }) => members.length === 0)) return 0
  return Array.from({ length: rings[0].partitions }, (_, partition) =>
    rings.flatMap(ring => ring.owners(partition))
  ).filter(owners => owners.every(peer => lost.has(peer))).length
}

/**
 * Returns a lower bound for the copies that must move, however the ring places them. It is the
 * larger of two counts:
 *
 * - What members must gain: the whole share of each newcomer, and the growth of each member whose
 *   weight has changed.
 * - What must find a new owner: the copies that members with a changed weight give up, and those
 *   that the new ring has beyond what its members held before, as when a member has left.
 */
function fewestCopies(before: Ring, after: Ring): number {
  // `loadIn` counts the copies that the members of `memberRing` own in `ring`.
  const loadIn = (ring: Ring, memberRing: Ring): number =>
    memberRing.members.reduce((load, { peerId }) => load + ring.partitionsOf(peerId).length, 0)
  const newcomers = after.members.filter(({ peerId }) => before.partitionsOf(peerId).length === 0)
  const ofNewcomers = newcomers.reduce(
    (load, { peerId }) => load + after.partitionsOf(peerId).length,
    0
  )
  const weights = new Map(before.members.map(({ peerId, weight }) => [peerId, weight]))
  // A member with a new weight must gain or lose the difference between its two shares.
  let [gained, lost] = [0, 0]
  for (const { peerId, weight } of after.members) {
    const had = before.partitionsOf(peerId).length
    if (had === 0 || weights.get(peerId) === weight) continue
    gained += Math.max(after.partitionsOf(peerId).length - had, 0)
    lost += Math.max(had - after.partitionsOf(peerId).length, 0)
  }
  return Math.max(ofNewcomers + gained, lost + loadIn(after, after) - loadIn(before, after), 0)
}

function healthOf(ring: Ring): RingHealth {
  const members = new Map(ring.members.map(member => [member.peerId, member]))
  const partitions = Array.from({ length: ring.partitions }, (_, partition) =>
    ring.owners(partition)
  )
  return {
    digest: ring.digest,
    members: ring.members.length,
    owners: spreadOf(partitions.map(owners => owners.length)),
    durableOwners: spreadOf(
      partitions.map(owners => owners.filter(owner => members.get(owner)?.durable === true).length)
    ),
    zoneViolations: zoneViolations(ring, partitions),
    loadMaxToMean: loadMaxToMean(ring),
    warnings: ring.warnings
  }
}

function zoneViolations(ring: Ring, partitions: readonly (readonly PeerId[])[]): number {
  const zones = zonesOf(ring.members, Math.min(ring.replicas, ring.members.length))
  const zoneOf = new Map(
    ring.members.map(({ peerId }, index) => [peerId, zones.of[index] as number])
  )
  return partitions.filter(
    owners =>
      !isSpread(
        owners.map(owner => zoneOf.get(owner) as number),
        zones
      )
  ).length
}

function loadMaxToMean(ring: Ring): number {
  const loads = ring.members.map(({ peerId, weight }) => ({
    load: ring.partitionsOf(peerId).length,
    weight
  }))
  const load = loads.reduce((sum, each) => sum + each.load, 0)
  const weight = loads.reduce((sum, each) => sum + each.weight, 0)
  return load === 0 ? 1 : Math.max(...loads.map(each => each.load / each.weight)) / (load / weight)
}

function spreadOf(numbers: readonly number[]): Spread {
  return {
    least: Math.min(...numbers),
    mean: numbers.reduce((sum, number) => sum + number, 0) / numbers.length
  }
}
