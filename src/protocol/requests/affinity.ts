/**
 * Keeps the concurrent puts of a tab with one coordinator, so that they share messages and commits. Any durable owner may coordinate.
 * Single puts follow the preference list, and so do those of durable peers, whose load must be spread.
 */
import type { PeerId } from '../../core/identifiers.ts'

/** How long an acknowledged put keeps its coordinator preferred. It counts from the sending, so a slower coordinator never is. */
export const affinityMs = 200

export class Affinity {
  #peer: PeerId | undefined
  #untilMs = Number.NEGATIVE_INFINITY

  preferred(nowMs: number): PeerId | undefined {
    return nowMs < this.#untilMs ? this.#peer : undefined
  }

  /** Another peer's answer changes nothing. Otherwise each of two coordinators would keep its half of the puts. */
  acknowledged(nowMs: number, by: PeerId, sentAtMs: number): void {
    this.#peer = this.preferred(nowMs) ?? by
    if (this.#peer === by) this.#untilMs = Math.max(this.#untilMs, sentAtMs + affinityMs)
  }
}
