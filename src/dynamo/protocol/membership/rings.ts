/**
 * Joint quorums during a membership change. The two rings of a view. The *serving* ring has the
 * members that are up or leaving, the *next* ring those that are up or joining. They are the same
 * while no member joins or leaves. A *pending owner* owns a partition only in the next ring.
 *
 * Copies move to the pending owners. Until the change has ended, the serving owners keep their
 * copies, and requests need a quorum in both rings. So quorums overlap whether or not a coordinator
 * has heard of the change.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { ringMembers, type MembershipView } from '../../core/members/membership-view.ts'
import type { Ring, RingMember } from '../../core/ring/ring.ts'

export interface Rings {
  readonly serving: Ring
  readonly next: Ring
}

/** Reuses an earlier ring with the same members, because computing a ring is slow. */
export function ringsOf(
  view: MembershipView,
  ringOf: (members: readonly RingMember[]) => Ring,
  earlier?: Rings
): Rings {
  const known = earlier === undefined ? [] : [earlier.next, earlier.serving]
  const ringWith = (members: readonly RingMember[]): Ring =>
    known.find(ring => isRingOf(ring, members)) ?? ringOf(members)
  const next = ringWith(ringMembers(view))
  known.unshift(next)
  const serving = view
    .all()
    .filter(({ status, weight }) => weight > 0 && (status === 'up' || status === 'leaving'))
  return { serving: serving.length === 0 ? next : ringWith(serving), next }
}

/**
 * The next ring's digest is not enough: it stays the same when an owner joins again, for example
 * after losing its disk.
 */
export function digestOfBoth({ serving, next }: Rings): string {
  return serving.digest + next.digest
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
  return view
    .all()
    .some(
      ({ durable, weight, status }) =>
        durable && weight > 0 && (status === 'joining' || status === 'up')
    )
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
