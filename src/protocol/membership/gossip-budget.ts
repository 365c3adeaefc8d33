/**
 * Limits the gossip that is processed in a second. Senders share the limit, so that one cannot keep
 * the news of others out.
 */
import { Counts } from '../../core/containers/counts.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { gossipPerSecondMax } from '../../core/limits.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { Machine } from '../machine/io.ts'
import type { Witness } from '../machine/witness.ts'

const outdatedPerSecondMax = gossipPerSecondMax / 2

export class GossipBudget extends Machine<{ readonly witness: Witness }> {
  #second = 0
  #taken = new FairShare<PeerId>()
  #outdated = new Counts<PeerId>()

  /** True if a further message of this peer may be processed. */
  take(from: PeerId): boolean {
    const second = Math.floor(this.nowMs / 1000)
    if (second !== this.#second)
      [this.#second, this.#taken, this.#outdated] = [second, new FairShare(), new Counts()]
    if (!this.#taken.hasRoom(from, 2 * gossipPerSecondMax)) return false
    this.#taken.take(from, 1)
    return true
  }

  /** The sender is not accused: an honest peer with an old view forwards outdated records too. */
  outdated(from: PeerId, { peerId, incarnation, sequence }: MemberRecord): void {
    this.#outdated.add(from, 1)
    if (this.#outdated.get(from) !== outdatedPerSecondMax) return
    const evidence =
      `${outdatedPerSecondMax} outdated member records came in one second, ` +
      `last version ${incarnation}.${sequence} of ${peerId}.`
    this.parts.witness.notice('replayed-gossip', from, evidence)
  }
}
