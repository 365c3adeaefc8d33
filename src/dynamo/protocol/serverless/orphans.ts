/**
 * Tells a reader when an answer may be incomplete because its partition is *orphaned*.
 *
 * In a ring without servers, only browser tabs hold a partition. If all of them close and are
 * evicted, the partition's new owners start with none of its data. Those owners know that
 * (`lineage.ts`), and say so in their replies to list reads and feeds. `Orphans` remembers these
 * replies, and the store consults it (`store/engine/driver/protocol.ts`).
 */
import type { MembershipView } from '../../core/members/membership-view.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { hasStoringServer } from '../membership/rings.ts'
import type { Routing } from '../partition/routing.ts'

interface OrphansDependencies {
  readonly routing: Routing
  /** True if the peers find each other at relays. */
  readonly meetsAtRelays: boolean
  readonly membership: { readonly view: MembershipView }
}

/**
 * True if a partition can be orphaned in this ring. That cannot happen under full replication,
 * where every member has every partition. In other rings it can in two cases:
 * - No server stores data.
 * - The peers meet at relays. A server that joins such a group later is no guarantee: the tabs that
 *   had a partition may have closed before it met them, and then it lacks their data too.
 */
export function isServerless({ routing, membership, meetsAtRelays }: OrphansDependencies): boolean {
  return !isFullyReplicated(routing.ring()) && (meetsAtRelays || !hasStoringServer(membership.view))
}

/** True if evicted tabs may have taken the last replicas of a write with them. */
export function mayHaveOrphans(dependencies: OrphansDependencies): boolean {
  const { view } = dependencies.membership
  return (
    view.goneCount > 0 &&
    isServerless(dependencies) &&
    view.all().some(({ status }) => status === 'evicted')
  )
}

/** The partitions that are orphaned, according to the last answer of their owners. */
export class Orphans extends Set<number> {
  record(partition: number, isOrphaned: boolean): void {
    if (isOrphaned) this.add(partition)
    else this.delete(partition)
  }
}
