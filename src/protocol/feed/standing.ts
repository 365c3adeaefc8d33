/** Whether an owner's copies of a list are good enough to be followed. A feed reads one owner, so no quorum makes up for what it lacks. */
import type { MembershipView } from '../../core/members/membership-view.ts'
import type { Gaps } from '../handoff/gaps.ts'
import type { Routing } from '../partition/routing.ts'

export interface StandingParts {
  readonly routing: Routing
  readonly gaps: Pick<Gaps, 'isOwner' | 'isIn'>
  readonly view: MembershipView
}

/** False where an absent item may only be missing here. A joining peer that has met nobody takes itself for the whole cluster. */
export function servesFeed({ routing, gaps, view }: StandingParts, partition: number): boolean {
  const hasMetNobody = routing.isJoining(routing.self) && view.size <= 1
  return !hasMetNobody && !routing.isClosed() && gaps.isOwner(partition) && !gaps.isIn(partition)
}

/** True for an owner that reaches no other owner, and so may miss writes. */
export function isCutOff(routing: Routing, partition: number): boolean {
  const owners = routing.ring().owners(partition)
  return owners.every(owner => owner === routing.self || !routing.isReachable(owner))
}
