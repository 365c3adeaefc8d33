/**
 * A client begins a comparison of views only seldom, because a member tells it of each change
 * (`view-notifier.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'

/** The time between a client's own comparisons. */
const compareEveryMs = 60_000

export interface ViewPollingParts {
  readonly gate: { readonly isClient: boolean }
  readonly membership: { readonly knowsMembers: boolean }
  readonly time: { readonly graceMs: number }
  readonly neighbourhood: { needsDialling(peer: PeerId): boolean }
}

export class ViewPolling extends Machine<ViewPollingParts> {
  #comparedMs = Number.NEGATIVE_INFINITY

  /** True if this peer should use this round to compare views with this neighbour. */
  takesTurn(neighbour: PeerId): boolean {
    const { gate, membership, time, neighbourhood } = this.parts
    if (!gate.isClient || !membership.knowsMembers) return true
    // A member sends its changes only to the clients that are connected to it.
    if (neighbourhood.needsDialling(neighbour)) return true
    // The replies also keep a client's cluster time running, which stops after a 24th of the grace
    // period.
    if (this.nowMs - this.#comparedMs < Math.min(compareEveryMs, time.graceMs / 96)) return false
    this.#comparedMs = this.nowMs
    return true
  }
}
