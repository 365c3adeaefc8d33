/**
 * Throttles the anti-entropy of membership. Every few seconds `membership.ts` picks a connected
 * peer to compare views with, and asks here whether this *round* is worth it. Most members use
 * every round.
 *
 * Two kinds of peers are told of each change directly, and so need few comparisons. A client is
 * told by the member that it is connected to (`view-notifier.ts`). With full replication, the peer
 * that makes a change is connected to every member that is online, and tells each itself.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { Machine } from '../machine/io.ts'
import type { Neighbourhood } from './neighbourhood.ts'

/** The time between a client's own comparisons. */
const compareEveryMs = 60_000
/** A full replica uses every round for a while after its view has changed, and then only a few. */
const fullReplicaMs = { afterChange: 6000, compareEvery: 30_000 } as const

export interface ViewPollingDependencies {
  readonly gate: { readonly isClient: boolean }
  readonly membership: {
    readonly knowsMembers: boolean
    readonly view: { readonly digest: string }
  }
  readonly self: PeerId
  readonly time: { readonly graceMs: number }
  readonly neighbourhood: Pick<Neighbourhood, 'needsDialling' | 'rings'>
}

export class ViewPolling extends Machine<ViewPollingDependencies> {
  #comparedMs = Number.NEGATIVE_INFINITY
  #lastChange = { digest: '', atMs: 0 }

  /** True if this peer should use this round to compare views with this neighbour. */
  takesTurn(neighbour: PeerId): boolean {
    const { gate, membership, neighbourhood } = this.dependencies
    if (!membership.knowsMembers) return true
    // A member uses every round, unless it is a full replica whose view has not changed lately.
    if (!gate.isClient)
      return !this.#isQuietFullReplica() || this.#isDue(fullReplicaMs.compareEvery)
    // A member pushes its changes only to connected clients, so a client without a connection to
    // the neighbour compares at once. (`membership.ts` offers only connected neighbours, so its
    // calls do not meet this case.)
    if (neighbourhood.needsDialling(neighbour)) return true
    return this.#isDue(compareEveryMs)
  }

  #isQuietFullReplica(): boolean {
    const { self, neighbourhood, membership } = this.dependencies
    const ring = neighbourhood.rings.next
    if (!isFullyReplicated(ring) || !ring.isMember(self)) return false
    const { digest } = membership.view
    if (digest !== this.#lastChange.digest) this.#lastChange = { digest, atMs: this.nowMs }
    return this.nowMs - this.#lastChange.atMs >= fullReplicaMs.afterChange
  }

  /** True if the next comparison is due, which is then counted as made. */
  #isDue(everyMs: number): boolean {
    // Tombstones age in *cluster time*, a clock that stops when a peer has had no contact for 1/24
    // of their grace period. A comparison counts as contact. So that the clock keeps running, one
    // is due at least four times in that span, which is every 1/96 of the grace period.
    if (this.nowMs - this.#comparedMs < Math.min(everyMs, this.dependencies.time.graceMs / 96))
      return false
    this.#comparedMs = this.nowMs
    return true
  }
}
