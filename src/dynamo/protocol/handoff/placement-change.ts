/**
 * Changes a running server's *placement*, which is its weight and zone, after an operator has
 * configured another. That gives partitions new owners, so it is done in two phases, like a join.
 *
 * First the server's member record names both placements. The serving ring goes by the `former`
 * one, and so stays as it was. The next ring goes by the new one. Meanwhile the *pending owners*,
 * which gain partitions in the next ring, receive the copies of those partitions. An owner has a
 * *gap* until they have arrived. Then the server drops the former placement from its record, and
 * the two rings are the same again.
 *
 * The server cannot tell by itself when the first phase is over, because a new zone also moves
 * partitions between other servers. So it polls all pending owners, and drops its former placement
 * when none of them is still receiving. To drop it too early is safe, but slow: reads then wait for
 * the owners that have gaps.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Placement } from '../../core/members/former-placement.ts'
import { Machine } from '../machine/io.ts'
import { all, type Task } from '../machine/task.ts'
import { digestOfBoth } from '../membership/rings.ts'
import { storingMembers } from '../membership/wanted-peers.ts'
import { waits } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { WireVersions } from '../wire/versions.ts'
import type { CompletionDependencies } from './completion.ts'

/**
 * `poll` is the time between two polls, and `restart` the longest wait for the gaps of a restart to
 * close.
 */
const placementMs = { poll: 500, restart: 10_000 } as const

interface PlacementDependencies extends CompletionDependencies {
  readonly wireVersions: WireVersions
}

export class PlacementChange extends Machine<PlacementDependencies> {
  /** True until this server has its configured placement, and no other. */
  isUnderWay = false;

  /**
   * Moves this server to the `wanted` placement. It also resumes, redirects or takes back a change
   * that the last run has begun.
   */
  *run(wanted: Placement): Task {
    const { membership, gaps } = this.dependencies
    const { record } = membership
    if (record === undefined) return
    this.isUnderWay = true
    if (!isSame(record, wanted)) {
      // A server that restarts during a ring change assumes a gap in each of its partitions,
      // because gaps are not stored. It waits here for those gaps to close, unless a change of its
      // own placement has begun already.
      //
      // A donor closes all of this server's gaps with one message, after it has sent all its copies
      // for this server. If the new placement added partitions now, that message would wait for
      // their copies too, and the gaps of the restart would stay open for the whole change.
      const untilMs = this.nowMs + (record.former === undefined ? placementMs.restart : 0)
      while (!gaps.isEmpty && this.nowMs < untilMs) yield* this.io.sleep(placementMs.poll)
      const former = record.former ?? { weight: record.weight, zone: record.zone }
      if (membership.status === 'up' || membership.status === 'joining')
        membership.setPlacement(wanted, isSame(former, wanted) ? undefined : former)
    }
    const hasBothPlacements = (): boolean =>
      membership.status === 'up' && membership.record?.former !== undefined
    while (hasBothPlacements()) {
      yield* this.io.sleep(placementMs.poll)
      if ((yield* this.#mayEnd()) && hasBothPlacements()) membership.setPlacement(wanted, undefined)
    }
    this.isUnderWay = false
  }

  answer(from: PeerId, { id, rings }: MessageOf<'gaps-query'>): void {
    this.io.send(from, { type: 'gaps-state', id, isFilled: this.#isFilledHere(rings) })
  }

  /**
   * True if this server may give up its former placement, because no pending owner still receives.
   */
  *#mayEnd(): Task<boolean> {
    const { routing, membership } = this.dependencies
    const others = storingMembers(membership.view, routing.self)
    const rings = digestOfBoth(routing.rings())
    const pending = this.#pendingOwners()
    if (pending.length === 0) return true
    const areFilled = yield* all(pending, owner => this.#isFilledAt(owner, rings))
    // An unreachable owner counts as filled. If this server reaches nobody, all other owners would
    // count so, although none has answered. So it waits until it is in contact again.
    const isCutOff = others.length > 0 && !others.some(peer => routing.isReachable(peer))
    return !isCutOff && areFilled.every(Boolean) && this.#isFilledHere(rings)
  }

  /**
   * The members that own a partition in the next ring which they do not own in the serving ring.
   */
  #pendingOwners(): readonly PeerId[] {
    const { serving, next } = this.dependencies.routing.rings()
    return next.members
      .map(({ peerId }) => peerId)
      .filter(peer => next.partitionsOf(peer).some(partition => !serving.isOwner(peer, partition)))
  }

  /**
   * Asks a pending owner whether it has all its copies. As in a join, a dead owner is not waited
   * for.
   */
  *#isFilledAt(owner: PeerId, rings: string): Task<boolean> {
    const { routing, detector, rpc, wireVersions } = this.dependencies
    if (owner === routing.self || !routing.isReachable(owner)) return true
    if (!wireVersions.has(owner)) {
      // No wire version is known of this owner, so it is not connected. A ping dials it first, and
      // the next poll asks it. Otherwise a slow dial would count as a missed reply.
      detector.ping(owner)
      return false
    }
    const sentAtMs = this.nowMs
    const query = (id: number): MessageOf<'gaps-query'> => ({ type: 'gaps-query', id, rings })
    const reply = yield* rpc.call(owner, query, 'gaps-state', waits.replyMs)
    if (reply === 'silent') detector.missed(owner, sentAtMs)
    return typeof reply === 'object' && reply.isFilled
  }

  /**
   * True if this peer expects no more copies from any reachable peer. `rings` is the digest of the
   * asker's serving and next ring. If this peer has other rings, it may not know its gaps yet, and
   * says no.
   */
  #isFilledHere(rings: string): boolean {
    const { routing, gaps, detector, membership } = this.dependencies
    // Just after a start, a peer that is not reachable may be about to connect.
    const awaitsConnection = storingMembers(membership.view, routing.self).some(peer =>
      detector.isAwaited(peer)
    )
    return rings === digestOfBoth(routing.rings()) && !awaitsConnection && !gaps.isFilling
  }
}

function isSame(a: Placement, b: Placement): boolean {
  return a.weight === b.weight && a.zone === b.zone
}
