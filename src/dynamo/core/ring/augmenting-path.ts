/**
 * A step in assigning the ring's partitions to peers. Each peer has a *capacity*, the number of
 * partitions that it may own. A peer *suits* a partition if it does not own it yet, and the rules
 * allow it, such as that on how many owners may share a zone. When no peer with spare capacity
 * suits a partition, this file finds it an owner by moving other partitions (augmenting paths, as
 * in bipartite matching).
 *
 * In tiny rings, or with few zones, every peer that suits partition 7 may be full. Say that Ada is
 * such a peer, and that Ben has spare capacity but does not suit partition 7. Then Ada hands one of
 * her partitions to Ben, and takes the *starved* partition 7 instead. A *chain* may have several
 * such steps. The search is breadth first in a fixed order, so the shortest chain is found and
 * every peer finds the same chain.
 *
 * A partition's *walk* is the order in which it prefers the peers (`preference-list.ts`).
 */
import type { Placement, Places } from './placement.ts'
import type { Walk } from './preference-list.ts'

/**
 * The rules by which a search *completes* partitions, that is, gives them the owners that they
 * lack. `Places` says how many owners a partition needs, and how many may share a zone.
 */
export interface Completion extends Places {
  /** Whether a peer may be given partitions; one entry per peer. */
  readonly takesPart: readonly boolean[]
}

/**
 * A step of a chain: `peer` takes `partition`, from the peer of the previous step if there is one.
 */
interface Step {
  readonly previous: Step | undefined
  readonly peer: number
  /** What the previous peer hands to `peer`. */
  readonly partition: number
}

/** Completes every partition that has too few owners, where a chain exists. */
export function completeByPaths(placement: Placement, walk: Walk, completion: Completion): void {
  const search = new Search(placement, walk, completion)
  for (let partition = 0; partition < placement.peers.partitions; partition++) {
    while (placement.lacks(partition, completion) && search.complete(partition)) continue
  }
}

class Search {
  readonly #placement: Placement
  readonly #walk: Walk
  readonly #completion: Completion
  /** Peers from which no chain leads to spare capacity. */
  readonly #exhausted = new Set<number>()

  constructor(placement: Placement, walk: Walk, completion: Completion) {
    this.#placement = placement
    this.#walk = walk
    this.#completion = completion
  }

  /** Gives the partition one more owner; false when no chain was found. */
  complete(partition: number): boolean {
    const hasCandidate = this.#completion.takesPart.some((_, peer) =>
      this.#isCandidate(peer, partition, this.#exhausted)
    )
    if (!hasCandidate) return false
    const seen = new Set(this.#exhausted)
    const queue: Step[] = this.#candidates(partition, seen).map(peer => ({
      previous: undefined,
      peer,
      partition
    }))
    // The shortest chain is a candidate that has spare capacity itself.
    const direct = queue.find(step => this.#hasCapacity(step))
    if (direct !== undefined) return this.#apply(direct)
    // The loop also visits the steps that it appends, which makes the search breadth first.
    for (const step of queue) {
      for (const next of this.#handovers(step, seen)) {
        if (this.#hasCapacity(next)) return this.#apply(next)
        queue.push(next)
      }
    }
    for (const step of queue) this.#exhausted.add(step.peer)
    return false
  }

  #hasCapacity({ peer }: Step): boolean {
    return this.#placement.spareCapacity(peer) > 0
  }

  /** Peers that the partition could use, in walk order; marks them as seen. */
  #candidates(partition: number, seen: Set<number>): number[] {
    const usable = [...this.#walk.order(partition)].filter(peer =>
      this.#isCandidate(peer, partition, seen)
    )
    for (const peer of usable) seen.add(peer)
    return usable
  }

  #isCandidate(peer: number, partition: number, seen: ReadonlySet<number>): boolean {
    const { takesPart, perZone } = this.#completion
    return (
      takesPart[peer] === true && !seen.has(peer) && this.#placement.fits(peer, partition, perZone)
    )
  }

  /** Peers that could take a partition over from `step.peer`, each with that partition. */
  *#handovers(step: Step, seen: Set<number>): Generator<Step> {
    for (let partition = 0; partition < this.#placement.peers.partitions; partition++) {
      if (!this.#placement.owns(step.peer, partition)) continue
      for (const [peer, takes] of this.#completion.takesPart.entries()) {
        if (!takes || seen.has(peer) || !this.#canTakeOver(partition, step.peer, peer)) continue
        seen.add(peer)
        yield { previous: step, peer, partition }
      }
    }
  }

  /**
   * Whether the partition may have `taker` in place of `giver`. The swap must not leave it with too
   * few durable owners. Except as a last resort, its owners must also stay spread over as many
   * zones as before.
   */
  #canTakeOver(partition: number, giver: number, taker: number): boolean {
    const { durable, durableOwners } = this.#placement.peers
    if (this.#placement.owns(taker, partition)) return false
    const losesDurable = durable[giver] === true && durable[taker] !== true
    if (losesDurable && this.#placement.countDurable(partition) <= durableOwners) return false
    // The last resort is a search in which all owners may share one zone.
    const isLastResort = this.#completion.perZone === this.#completion.owners
    return isLastResort || this.#staysSpread(partition, giver, taker)
  }

  /**
   * True if the partition's owners stay spread over the zones when `taker` replaces `giver`. A swap
   * within one zone changes nothing. Any other swap must pass two tests. First, the taker's zone
   * must end up with no more owners than the giver's zone had before. Second, if the giver is the
   * last owner in a required zone, the taker must be in a required zone too.
   */
  #staysSpread(partition: number, giver: number, taker: number): boolean {
    // `of` has the zone of each peer. `complete` has the required zones, each of which should have
    // an owner of every partition.
    const { of, complete } = this.#placement.peers.zones
    const from = of[giver] as number
    const to = of[taker] as number
    if (from === to) return true
    const remainingInFrom = this.#placement.countInZone(partition, from) - 1
    const alreadyInTo = this.#placement.countInZone(partition, to)
    const crowdsNoMore = alreadyInTo <= remainingInFrom
    const emptiesRequiredZone = remainingInFrom <= 0 && complete.has(from)
    return crowdsNoMore && (!emptiesRequiredZone || complete.has(to))
  }

  /**
   * Moves partitions along the chain, from the peer with spare capacity back to the starved
   * partition.
   */
  #apply(last: Step): boolean {
    for (let step: Step | undefined = last; step !== undefined; step = step.previous) {
      if (step.previous !== undefined) this.#placement.remove(step.previous.peer, step.partition)
      this.#placement.add(step.peer, step.partition)
    }
    return true
  }
}
