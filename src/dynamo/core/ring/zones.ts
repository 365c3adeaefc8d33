/**
 * Zones are failure domains, such as data centres. If there are more zones than a partition has
 * owners (N), each of its owners should be in a different zone. Otherwise every zone should have an
 * owner of every partition.
 *
 * A peer without a zone counts as a zone of its own. There is one exception, for users' tabs, whose
 * place is unknown: if all durable peers have a zone, only the named zones count.
 *
 * Say that N is 3, and the servers are in three zones. Each zone then has a copy of every
 * partition. Now Ada opens a tab. If it counted as a fourth zone, there would be more zones than
 * owners, and any three different zones would do. Her tab could then take the place of a data
 * centre.
 */
import type { RingMember } from './ring-options.ts'

export interface Zones {
  /** Index of each peer's zone. */
  readonly of: readonly number[]
  /**
   * The zones that should each have an owner of every partition. These are all the zones that
   * count, or none if there are more of them than owners.
   */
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
