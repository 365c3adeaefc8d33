/**
 * Anti-entropy (the paper, section 4.7) brings replicas up to date that nobody reads.
 *
 * A peer compares itself with each co-owner about every ten seconds. A write under way looks like a
 * lost one, so differences are compared again a little later, and only those that last are handed
 * off. What this peer lacks, it gets when the co-owner compares.
 */
import { Counts } from '../../core/containers/counts.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { membersMax } from '../../core/limits.ts'
import type { Prng } from '../../core/prng.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { Ring } from '../../core/ring/ring.ts'
import type { Absence } from '../absence/absence.ts'
import type { Transfer, TransferParts } from '../handoff/transfer.ts'
import { Machine, Timer } from '../machine/io.ts'
import { spawn, type Task } from '../machine/task.ts'
import { byPartitionsShared } from '../membership/wanted-peers.ts'
import type { Compared, Difference } from '../partition/comparison.ts'
import { sharedPartitions } from '../partition/co-owners.ts'
import type { UnsharedWrites } from '../serverless/unshared-writes.ts'

export const antiEntropyMs = {
  /** Time in which a peer compares itself once with each co-owner. */
  round: 10_000,
  /** Least mean time between two comparisons. */
  between: 500,
  /** Pause after a comparison that could not list all differences. */
  soon: 500,
  /** How long a difference must last. */
  again: 2000
} as const

export interface AntiEntropyParts extends TransferParts {
  readonly transfer: Transfer
  readonly absence: Absence
  readonly unshared: UnsharedWrites
  readonly random: Prng
}

export class AntiEntropy extends Machine<AntiEntropyParts> {
  readonly #random = this.parts.random.fork('anti-entropy')
  readonly #timer = new Timer(this.io, () => this.#next())
  readonly #comparedAtMs = new RecentMap<PeerId, number>(membersMax)
  readonly #underway = new Set<PeerId>()
  #known: { readonly ring: Ring; readonly coOwners: readonly PeerId[] } | undefined

  start(): void {
    this.#timer.after(this.#random.below(antiEntropyMs.round))
  }

  /** Takes the co-owner that has waited longest. */
  #next(): void {
    const { admission, index, routing } = this.parts
    if (!admission.mayStart()) return this.#timer.after(admission.waitMs())
    const ring = routing.ring()
    if (this.#known?.ring !== ring)
      this.#known = { ring, coOwners: byPartitionsShared(ring, routing.self) }
    const { coOwners } = this.#known
    const meanMs = Math.max(
      antiEntropyMs.between,
      antiEntropyMs.round / Math.max(coOwners.length, 1)
    )
    this.#timer.after(meanMs / 2 + this.#random.below(meanMs))
    const lastMs = (peer: PeerId): number => this.#comparedAtMs.get(peer) ?? Number.MIN_SAFE_INTEGER
    const [peer] = coOwners
      .filter(each => !this.#underway.has(each) && this.#isFree(each))
      .sort((a, b) => lastMs(a) - lastMs(b))
    if (peer === undefined || !index.isComplete || routing.isJoining(routing.self)) return
    this.#comparedAtMs.set(peer, this.nowMs)
    this.#underway.add(peer)
    spawn(this.#synchronize(peer), () => this.#underway.delete(peer))
  }

  *#synchronize(peer: PeerId): Task {
    const { comparisons, sender, absence, routing } = this.parts
    const { ringChanges } = comparisons
    const markShared = this.parts.unshared.checkpoint(peer)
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
    if (found.lacking.length + found.later.size === 0) markShared()
    const lasting = found.lacking.filter(difference => seen.has(nameOf(difference)))
    if (lasting.length === 0 && found.later.size === 0)
      absence.heldBy(peer, sharedPartitions(routing, peer))
    if (lasting.length === 0) return
    this.#report(peer, lasting)
    sender.give(peer, lasting)
    if (found.later.size === 0) return
    this.#comparedAtMs.take(peer)
    this.#timer.by(this.nowMs + antiEntropyMs.soon)
  }

  #compare(peer: PeerId): Task<Compared> {
    this.io.count('comparison.opened')
    return this.parts.comparisons.compare(peer, [{ depth: 0, prefix: 0 }])
  }

  #report(peer: PeerId, differences: readonly Difference[]): void {
    const found = new Counts<number>()
    for (const { depth, prefix, sum } of differences)
      found.add(Math.floor(prefix / 2 ** (depth - this.parts.index.trie.partitionBits)), sum.count)
    for (const [partition, copies] of found)
      this.io.report({ type: 'difference-found', peer, partition, copies })
  }

  #isFree(peer: PeerId): boolean {
    const { routing, comparisons, transfer } = this.parts
    return (
      routing.isReachable(peer) &&
      !routing.isJoining(peer) &&
      !comparisons.isWith(peer) &&
      !transfer.owes(peer)
    )
  }
}

/** A difference is the same one as long as the copies here do not change. */
function nameOf({ depth, prefix, sum }: Difference): string {
  return `${depth}/${prefix}/${sum.high}/${sum.low}`
}
