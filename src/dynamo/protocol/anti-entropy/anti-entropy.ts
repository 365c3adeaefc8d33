/**
 * Anti-entropy (the paper, section 4.7) brings replicas up to date that nobody reads.
 *
 * A *co-owner* is a peer that shares a partition with this one. This peer compares Merkle hashes
 * with each co-owner about every ten seconds. A write that is still on its way looks like a lost
 * one. So after a difference it compares again a little later, and sends only the copies that the
 * co-owner still lacks. A comparison is one-way: what this peer lacks, it gets when the co-owner
 * compares.
 *
 * With full replication every member is a co-owner, and most run on a battery. There a peer leaves
 * out the *quiet* co-owners, which had all its copies at the last comparison, until a copy changes
 * here. A co-owner that loses copies asks for them itself (`../handoff/gaps.ts`).
 */
import { Counts } from '../../core/containers/counts.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { membersMax } from '../../core/limits.ts'
import { equalHashes, type MerkleHash } from '../../core/merkle/trie-sum.ts'
import type { Prng } from '../../core/prng.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { Ring } from '../../core/ring/ring.ts'
import type { Absence } from '../absence/absence.ts'
import type { Transfer, TransferDependencies } from '../handoff/transfer.ts'
import { Machine, Timer } from '../machine/io.ts'
import { spawn, type Task } from '../machine/task.ts'
import { byPartitionsShared } from '../membership/wanted-peers.ts'
import type { Compared, Difference } from '../partition/comparison.ts'
import { sharedPartitions } from '../partition/co-owners.ts'
import { expectedAmong, isFullReplica } from '../partition/routing.ts'
import { SharedTrie } from '../partition/shared-trie.ts'
import type { UnsharedWrites } from '../serverless/unshared-writes.ts'

export const antiEntropyMs = {
  /** Time in which a peer compares itself once with each co-owner. */
  round: 10_000,
  /** Replaces `round` for a full replica whose copies have not changed. */
  quietRound: 60_000,
  /** Least mean time between two comparisons. */
  between: 500,
  /** Pause after a comparison that could not list all differences. */
  soon: 500,
  /** The pause before the second comparison, which shows whether a difference has lasted. */
  again: 2000
} as const

export interface AntiEntropyDependencies extends TransferDependencies {
  readonly transfer: Transfer
  readonly absence: Absence
  readonly unshared: UnsharedWrites
  readonly random: Prng
}

export class AntiEntropy extends Machine<AntiEntropyDependencies> {
  readonly #random = this.dependencies.random.fork('anti-entropy')
  readonly #timer = new Timer(this.io, () => this.#startNextComparison())
  readonly #comparedAtMs = new RecentMap<PeerId, number>(membersMax)
  /**
   * By co-owner, this peer's own root hash when that co-owner was last found to lack nothing. While
   * the root hash is still the same, no copy has changed here since.
   */
  readonly #agreedRoots = new RecentMap<PeerId, MerkleHash>(membersMax)
  readonly #underway = new Set<PeerId>()
  #cachedCoOwners: { readonly ring: Ring; readonly coOwners: readonly PeerId[] } | undefined

  start(): void {
    this.#timer.after(this.#random.below(antiEntropyMs.round))
  }

  /** Schedules its own next call, and compares with the free co-owner that has waited longest. */
  #startNextComparison(): void {
    const { admission, index, routing } = this.dependencies
    if (!admission.mayStart()) return this.#timer.after(admission.waitMs())
    const candidates = expectedAmong(routing, this.#allCoOwners())
    const coOwners = this.#withoutQuiet(candidates)
    // Each co-owner should get one turn in a round, so the pause is a round divided by their
    // number. That number includes the quiet co-owners. Otherwise the pauses would grow as one
    // co-owner after the other becomes quiet, and the last one would wait several rounds for its
    // turn. If at most one co-owner is not quiet, nobody waits behind this comparison, so the pause
    // is a whole round.
    const comparisonsPerRound = coOwners.length > 1 ? candidates.length : 1
    const meanMs = Math.max(antiEntropyMs.between, antiEntropyMs.round / comparisonsPerRound)
    this.#timer.after(meanMs / 2 + this.#random.below(meanMs))
    const [peer] = coOwners
      .filter(each => !this.#underway.has(each) && this.#isFree(each))
      .sort((a, b) => this.#lastComparedMs(a) - this.#lastComparedMs(b))
    if (peer === undefined || !index.isComplete || routing.isJoining(routing.self)) return
    this.#comparedAtMs.set(peer, this.nowMs)
    this.#underway.add(peer)
    spawn(this.#synchronize(peer), () => this.#underway.delete(peer))
  }

  /** The peers that share a partition with this peer. They are computed once for each ring. */
  #allCoOwners(): readonly PeerId[] {
    const { routing } = this.dependencies
    const ring = routing.ring()
    if (this.#cachedCoOwners?.ring !== ring)
      this.#cachedCoOwners = { ring, coOwners: byPartitionsShared(ring, routing.self) }
    return this.#cachedCoOwners.coOwners
  }

  #lastComparedMs(peer: PeerId): number {
    return this.#comparedAtMs.get(peer) ?? Number.MIN_SAFE_INTEGER
  }

  /**
   * Leaves out the co-owners that lately had all copies of this full replica, if none has changed.
   */
  #withoutQuiet(coOwners: readonly PeerId[]): readonly PeerId[] {
    const root = this.#rootOfFullReplica()
    if (root === undefined) return coOwners
    const { unshared } = this.dependencies
    const isQuiet = (peer: PeerId): boolean => {
      const agreed = this.#agreedRoots.get(peer)
      return (
        agreed !== undefined &&
        equalHashes(agreed, root) &&
        this.nowMs - this.#lastComparedMs(peer) < antiEntropyMs.quietRound &&
        !unshared.needsExchangeWith(peer)
      )
    }
    return coOwners.filter(peer => !isQuiet(peer))
  }

  #rootOfFullReplica(): MerkleHash | undefined {
    const { routing, index } = this.dependencies
    if (!isFullReplica(routing) || !index.isComplete) return undefined
    const partitions = routing.ring().partitionsOf(routing.self)
    return new SharedTrie(index.trie, partitions).sum({ depth: 0, prefix: 0 })
  }

  /** Compares with a co-owner, and hands off the differences that a second comparison finds too. */
  *#synchronize(peer: PeerId): Task {
    const { comparisons, sender, absence, routing } = this.dependencies
    const { ringChanges } = comparisons
    // Calling `markShared` records that the co-owner has all writes that are here at this moment.
    const markShared = this.dependencies.unshared.checkpoint(peer)
    const root = this.#rootOfFullReplica()
    this.#agreedRoots.take(peer)
    // `found.lacking` has the subtrees in which the co-owner lacks copies, and `found.later` has
    // the partitions that were not fully compared.
    let found = yield* this.#compare(peer)
    const seen = new Set(found.lacking.map(nameOf))
    if (found.status === 'ok' && seen.size > 0) {
      this.io.count('comparison.different')
      yield* this.io.sleep(antiEntropyMs.again)
      if (ringChanges !== comparisons.ringChanges || !this.#isFree(peer)) return
      found = yield* this.#compare(peer)
    }
    if (found.status !== 'ok') return this.io.count(`comparison.${found.status}`)
    if (found.lacking.length === 0) this.io.count('comparison.equal')
    const isComplete = found.later.size === 0
    if (isComplete && found.lacking.length === 0) {
      markShared()
      if (root !== undefined) this.#agreedRoots.set(peer, root)
    }
    const persistent = found.lacking.filter(difference => seen.has(nameOf(difference)))
    if (persistent.length === 0) {
      // Any differences were only writes under way, so the co-owner holds the copies that are here.
      // `absence` records that. If this peer returns from a long absence with a value that the
      // co-owner once held and now lacks, it can conclude that the value was deleted.
      if (isComplete) absence.heldBy(peer, sharedPartitions(routing, peer))
      return
    }
    this.#report(peer, persistent)
    sender.give(peer, persistent)
    if (isComplete) return
    // Some partitions were not compared, so this co-owner is the next one again, and soon.
    this.#comparedAtMs.take(peer)
    this.#timer.by(this.nowMs + antiEntropyMs.soon)
  }

  #compare(peer: PeerId): Task<Compared> {
    this.io.count('comparison.opened')
    return this.dependencies.comparisons.compare(peer, [{ depth: 0, prefix: 0 }])
  }

  #report(peer: PeerId, differences: readonly Difference[]): void {
    const found = new Counts<number>()
    for (const { depth, prefix, sum } of differences)
      found.add(
        // The leading bits of a subtree's prefix are its partition.
        Math.floor(prefix / 2 ** (depth - this.dependencies.index.trie.partitionBits)),
        sum.count
      )
    for (const [partition, copies] of found)
      this.io.report({ type: 'difference-found', peer, partition, copies })
  }

  /** True for a co-owner that is reachable and not joining, and with which nothing is under way. */
  #isFree(peer: PeerId): boolean {
    const { routing, comparisons, transfer } = this.dependencies
    return (
      routing.isReachable(peer) &&
      !routing.isJoining(peer) &&
      !comparisons.isWith(peer) &&
      !transfer.owes(peer)
    )
  }
}

/**
 * Returns a name for a difference, which stays the same as long as the copies here do not change.
 */
function nameOf({ depth, prefix, sum }: Difference): string {
  return `${depth}/${prefix}/${sum.high}/${sum.low}`
}
