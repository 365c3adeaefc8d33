/**
 * Decides whether this peer's copy of a list is complete enough to serve the list's change feed.
 * `feed-server.ts` and `live-pages.ts` ask here, and so does `list-sizes.ts` before it counts
 * items.
 *
 * An ordinary read merges the replies of several owners, so Ben's reply makes up for an item that
 * Ada lacks. A feed reads only one owner. If Ada served it while her copies were still arriving,
 * the feed's reader would conclude that the missing items do not exist.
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

/**
 * Returns true if this peer has the whole list, so that an absent item is really absent. It must
 * own the partition, must not doubt its copies after a long absence (`isClosed`), and must have no
 * *gap* there. It has a gap while some copies of the partition may not have arrived yet
 * (`../handoff/gaps.ts`).
 */
export function holdsList({ routing, gaps }: ReadinessDependencies, partition: number): boolean {
  return !routing.isClosed() && gaps.isOwner(partition) && !gaps.isIn(partition)
}

export function servesFeed(dependencies: ReadinessDependencies, partition: number): boolean {
  return holdsList(dependencies, partition) && !leavesItToOthers(dependencies.routing, partition)
}

/**
 * Returns true if this peer is about to lose the partition, and another owner keeps it. Say that
 * Cyd and Eve join together, and Cyd is up first. Until Eve is up too, the ring gives Cyd some
 * partitions that are meant for Eve, and nobody sends him their copies. He knows that he has a gap
 * there, but only until he restarts. After that, `holdsList` would be true, and he would serve
 * incomplete lists. So he leaves those feeds to the owner that keeps the partition.
 */
function leavesItToOthers(routing: Routing, partition: number): boolean {
  const { serving, next } = routing.rings()
  const stays = (owner: PeerId): boolean => next.isOwner(owner, partition)
  return !stays(routing.self) && serving.owners(partition).some(stays)
}

/**
 * Returns true if this owner may be missing writes of the list. Either it reaches no other owner,
 * or it has lately found a reachable one to be ahead (`co-owners.ts`), and its own copy has not
 * changed since. A full replica, which reads alone in any case, always answers false.
 */
export function mayLag(
  { routing, io }: ReadinessDependencies,
  { partition, tally, lag }: ListLog
): boolean {
  if (isFullReplica(routing)) return false
  // `lag.behind` is the owner that this peer was found to be behind. `lag.sum` was the hash of this
  // peer's copy of the list at that time, and `tally.sum` is its present hash.
  const isStillBehind = lag !== undefined && lag.sum === tally?.sum && io.now.ms < lag.untilMs
  if (isStillBehind && routing.isReachable(lag.behind)) return true
  const owners = routing.ring().owners(partition)
  return owners.every(owner => owner === routing.self || !routing.isReachable(owner))
}
