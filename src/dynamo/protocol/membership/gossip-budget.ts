/**
 * Limits how many gossip messages this peer processes in a second. Each message is a signed member
 * record, and may cost a signature check. Each sender gets a fair share of the limit, so that a
 * flood from Ben cannot crowd out Ada's updates.
 *
 * It also counts how often a sender repeats the same outdated record, and reports a sender that
 * does so too often to the `witness`, the log of protocol violations.
 */
import { Counts } from '../../core/containers/counts.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { gossipPerSecondMax } from '../../core/limits.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { Machine } from '../machine/io.ts'
import type { Witness } from '../machine/witness.ts'

const repeatsPerSecondMax = gossipPerSecondMax / 2

export class GossipBudget extends Machine<{ readonly witness: Witness }> {
  #second = 0
  #processed = new FairShare<PeerId>()
  /**
   * The outdated records of this second, each with its sender. Only a processed message can add
   * one, so the rate limit also bounds this set.
   */
  #outdated = new Set<string>()
  #repeats = new Counts<PeerId>()

  /** Counts a message of the sender `from`. Returns false if this second's budget has no room. */
  take(from: PeerId): boolean {
    const second = Math.floor(this.nowMs / 1000)
    if (second !== this.#second) {
      this.#second = second
      this.#processed = new FairShare()
      this.#outdated = new Set()
      this.#repeats = new Counts()
    }
    // `FairShare` lets a lone sender fill half of the total. So one sender gets at most
    // `gossipPerSecondMax` messages, and all senders together get twice as many.
    if (!this.#processed.hasCapacity(from, 2 * gossipPerSecondMax)) return false
    this.#processed.take(from, 1)
    return true
  }

  /**
   * Counts an outdated record, and reports a sender that keeps repeating such records. A single
   * outdated record proves nothing: a peer that wakes from a long sleep gets all gossip of that
   * time at once, and forwards it.
   */
  outdated(from: PeerId, { peerId, incarnation, sequence }: MemberRecord): void {
    const version = `${incarnation}.${sequence} of ${peerId}`
    if (!this.#outdated.has(from + version)) return void this.#outdated.add(from + version)
    this.#repeats.add(from, 1)
    if (this.#repeats.get(from) !== repeatsPerSecondMax) return
    const evidence =
      `${repeatsPerSecondMax} outdated member records came again in one second, ` +
      `last version ${version}.`
    this.dependencies.witness.notice('replayed-gossip', from, evidence)
  }
}
