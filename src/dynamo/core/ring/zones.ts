/**
 * Zones are failure domains, such as data centres. If there are more zones than a partition has
 * owners (N), each of its owners should be in a different zone. Otherwise every zone should have an
 * owner of every partition.
 *
 * A peer without a zone counts as a zone of its own. But if all durable peers have a zone, only
 * named zones count. The peers without one are then users' tabs, in unknown places. Say that N is
 * 3, and the servers are in three zones. If a tab counted as a fourth zone, the zones would
 * outnumber the owners, and each of the three would no longer have to hold every partition.
 */
import type { RingMember } from './ring-options.ts'

export interface Zones {
  /** Index of each peer's zone. */
  readonly of: readonly number[]
  /** Zones that should have an owner of every partition: all, those with names, or none. */
  readonly complete: ReadonlySet<number>
}

/** The zones of `members`, for a ring with `owners` owners per partition. */
export function zonesOf(members: readonly RingMember[], owners: number): Zones {
  // A member without a zone is its own key, and so gets a zone of its own.
  const indices = new Map<string | RingMember, number>()
  for (const member of members)
    if (!indices.has(member.zone ?? member)) indices.set(member.zone ?? member, indices.size)
  const of = members.map(member => indices.get(member.zone ?? member) as number)
  const named = new Set(of.filter((_, peer) => members[peer]?.zone !== undefined))
  const countsOnlyNamed =
    named.size > 0 && members.every(({ zone, durable }) => zone !== undefined || !durable)
  const zones = countsOnlyNamed ? named : new Set(of)
  return { of, complete: zones.size <= owners ? zones : new Set() }
}

/**
 * Whether owners in these zones are spread as they should be: over all zones that should have one,
 * or else all in different zones.
 */
export function isSpread(owners: readonly number[], { complete }: Zones): boolean {
  const held = new Set(owners)
  return complete.size === 0
    ? held.size === owners.length
    : [...complete].every(zone => held.has(zone))
}
