/**
 * The two rings of a view, which make joint quorums possible during a membership change. The
 * *serving* ring has the members that are up or leaving, the *next* ring those that are up or
 * joining. They are the same while no member joins or leaves. A *pending owner* owns a partition
 * only in the next ring. While a member changes its weight or zone, its record keeps the old values
 * in the field `former`. The serving ring uses those, and the next ring uses the new ones.
 *
 * Copies move to the pending owners. Until the change has ended, the serving owners keep their
 * copies, and requests need a quorum in both rings. So quorums overlap whether or not a coordinator
 * has heard of the change.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { ringMembers, type MembershipView } from '../../core/members/membership-view.ts'
import type { Ring, RingMember } from '../../core/ring/ring.ts'

export interface Rings {
  readonly serving: Ring
  readonly next: Ring
}

export interface ViewRings extends Rings {
  /**
   * The serving ring as it would be if the members' new weights and zones applied already, in place
   * of their `former` ones. It serves no request, and exists only for {@link digestOfBoth}.
   */
  readonly announced: Ring
}

/**
 * Computes the rings of a view. It reuses an earlier ring with the same members, because computing
 * one is slow.
 */
export function ringsOf(
  view: MembershipView,
  ringOf: (members: readonly RingMember[]) => Ring,
  earlier?: ViewRings
): ViewRings {
  const known = earlier === undefined ? [] : [earlier.next, earlier.serving, earlier.announced]
  const ringWith = (members: readonly RingMember[]): Ring =>
    known.find(ring => isRingOf(ring, members)) ?? ringOf(members)
  const next = ringWith(ringMembers(view))
  known.unshift(next)
  const servingRingOf = (members: readonly RingMember[]): Ring => {
    const storing = members.filter(({ weight }) => weight > 0)
    // If no member that is up or leaving stores data, as in a new cluster whose members are all
    // still joining, the next ring serves.
    return storing.length === 0 ? next : ringWith(storing)
  }
  const records = view.all().filter(({ status }) => status === 'up' || status === 'leaving')
  const announced = servingRingOf(records)
  const serving = records.some(({ former }) => former !== undefined)
    ? servingRingOf(records.map(record => ({ ...record, ...record.former })))
    : announced
  return { serving, next, announced }
}

/**
 * Returns one digest for both rings, by which peers tell that they mean the same ring change. The
 * next ring's digest would not do. Say that Ada loses her disk and joins again. She is missing from
 * the serving ring for a while, but the next ring is the same as before. By the next ring's digest
 * alone, peers could not tell this change from the state before it.
 *
 * Peers send each other this digest, so all releases must compute the same one from the same view.
 * A peer of a release that does not know `former` computes its serving ring from the new weights
 * and zones. That ring is `announced` here, so the digest uses `announced` in place of `serving`.
 */
export function digestOfBoth({ announced, next }: ViewRings): string {
  return announced.digest + next.digest
}

/** Owners of a partition in the next ring, then those that are owners in the serving ring alone. */
export function ownersInBoth({ serving, next }: Rings, partition: number): readonly PeerId[] {
  const owners = next.owners(partition)
  if (serving === next) return owners
  const others = serving.owners(partition).filter(owner => !owners.includes(owner))
  return others.length === 0 ? owners : [...owners, ...others]
}

/** True if a durable member owns partitions and is not leaving, whether or not it is reachable. */
export function hasStoringServer(view: MembershipView): boolean {
  return view.all().some(isStoringServer)
}

/** True if such servers alone can own all `replicas` copies of each key. */
export function hasEnoughServers(view: MembershipView, replicas: number): boolean {
  return view.all().filter(isStoringServer).length >= replicas
}

function isStoringServer({ durable, weight, status }: MemberRecord): boolean {
  return durable && weight > 0 && (status === 'joining' || status === 'up')
}

function isRingOf({ members }: Ring, others: readonly RingMember[]): boolean {
  const isSame = (member: RingMember, other: RingMember | undefined): boolean =>
    member.peerId === other?.peerId &&
    member.weight === other.weight &&
    member.durable === other.durable &&
    member.zone === other.zone
  return (
    members.length === others.length &&
    members.every((member, place) => isSame(member, others[place]))
  )
}
