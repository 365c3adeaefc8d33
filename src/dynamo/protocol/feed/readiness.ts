/**
 * Whether an owner's replica of a list is complete enough to serve its change feed. A feed reads
 * one owner, so no quorum makes up for what it lacks.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Gaps } from '../handoff/gaps.ts'
import type { Io } from '../machine/io.ts'
import { isFullReplica, type Routing } from '../partition/routing.ts'
import type { ListLog } from './list-logs.ts'

export interface ReadinessDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly gaps: Pick<Gaps, 'isOwner' | 'isIn'>
}

/** False where an absent item may only be missing here. */
export function holdsList({ routing, gaps }: ReadinessDependencies, partition: number): boolean {
  return !routing.isClosed() && gaps.isOwner(partition) && !gaps.isIn(partition)
}

export function servesFeed(dependencies: ReadinessDependencies, partition: number): boolean {
  return holdsList(dependencies, partition) && !leavesItToOthers(dependencies.routing, partition)
}

/**
 * Cyd and Eve join together, and Cyd is up first. Until Eve is up too, Cyd owns partitions that are
 * meant for Eve, and nobody sends him their copies. A restart forgets that gap. So an owner that is
 * about to lose a partition leaves its feeds to an owner that stays, if there is one.
 */
function leavesItToOthers(routing: Routing, partition: number): boolean {
  const { serving, next } = routing.rings()
  const stays = (owner: PeerId): boolean => next.isOwner(owner, partition)
  return !stays(routing.self) && serving.owners(partition).some(stays)
}

/**
 * True for an owner that may miss writes: it reaches no other owner, or has found one ahead and has
 * not moved since.
 */
export function mayLag(
  { routing, io }: ReadinessDependencies,
  { partition, tally, lag }: ListLog
): boolean {
  if (isFullReplica(routing)) return false
  if (
    lag !== undefined &&
    lag.sum === tally?.sum &&
    io.now.ms < lag.untilMs &&
    routing.isReachable(lag.behind)
  )
    return true
  const owners = routing.ring().owners(partition)
  return owners.every(owner => owner === routing.self || !routing.isReachable(owner))
}
