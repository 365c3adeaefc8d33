/**
 * Decides to which peers the coordinator of a put (`put-coordinator.ts`) sends the write. Every
 * reachable owner of the key gets it. For an owner that cannot be reached, the next reachable peer
 * on the ring stands in as a *fallback*: it stores the write with a *hint*, a note to deliver it to
 * that owner later (hinted handoff; the Dynamo paper, section 4.6).
 *
 * Say that Ada, Ben and Cy own a key, Ada coordinates, and Cy is down. Ada sends the write to Ben,
 * and to Dee with a hint for Cy. If no fallback is available, Ada keeps the hint for Cy herself. So
 * every owner gets either the write or a hint. The exception is full replication, where an absent
 * member gets no hints and catches up by anti-entropy.
 */
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { none, without } from '../../core/containers/short-list.ts'
import { ownersInBoth } from '../membership/rings.ts'
import { firstReachable, expectedAmong, type Routing } from '../partition/routing.ts'

export interface SendingPlan {
  /**
   * Each peer that is sent the write, with the owners on whose behalf it gets it: itself if it is
   * an owner, an unreachable owner if it is a fallback, and none if it is an old owner, which loses
   * the key when a ring change ends.
   */
  readonly recipients: Map<PeerId, readonly PeerId[]>
  /** The owners for which the coordinator itself stores a hint. */
  readonly ownHints: readonly PeerId[]
}

/** Plans a write to `partition`. Fallbacks are used only with a `sloppy` quorum. */
export function sendingPlan(routing: Routing, partition: number, sloppy: boolean): SendingPlan {
  // With full replication, `expectedAmong` leaves out the owners that cannot be reached.
  const owners = expectedAmong(routing, routing.ring().owners(partition))
  const others = without(owners, routing.self)
  const isFallback = others.length === owners.length
  const recipients = new Map<PeerId, readonly PeerId[]>()
  for (const owner of others) if (routing.isReachable(owner)) recipients.set(owner, [owner])
  let unreached: readonly PeerId[] = none
  if (recipients.size !== others.length) {
    unreached = others.filter(owner => !recipients.has(owner))
    // A coordinator that is no owner is itself the fallback for one owner.
    if (isFallback) unreached = unreached.slice(1)
  }
  if (sloppy && unreached.length > 0) {
    // The `false` lets the search go on past the owners. The set has the peers to leave out.
    const fallbacks = firstReachable(
      routing,
      partition,
      unreached.length,
      false,
      new Set([...owners, routing.self])
    )
    for (const [at, fallback] of fallbacks.entries())
      recipients.set(fallback, unreached.slice(at, at + 1))
    unreached = unreached.slice(fallbacks.length)
  }
  // A peer that owns the key only until a ring change ends gets the write too, but no fallback
  // stands in for it.
  for (const owner of ownersInBoth(routing.rings(), partition))
    if (!recipients.has(owner) && owner !== routing.self && routing.isReachable(owner))
      recipients.set(owner, [])
  // Normally the coordinator stores hints only for the owners that nobody stands in for. But in two
  // cases it may drop its own copy unless a hint needs that copy. One is a fallback, which does not
  // own the key. The other is a *closed* peer, which may discard its copies after a long absence.
  // Such a coordinator stores a hint for every other owner, so that its copy stays until they all
  // have the write.
  const plan = { recipients, ownHints: isFallback || routing.isClosed() ? others : unreached }
  for (const owner of others)
    assert(reaches(plan, owner), 'an owner gets neither a write nor a hint')
  return plan
}

function reaches({ recipients, ownHints }: SendingPlan, owner: PeerId): boolean {
  return (
    recipients.has(owner) ||
    ownHints.includes(owner) ||
    [...recipients.values()].some(owners => owners.includes(owner))
  )
}
