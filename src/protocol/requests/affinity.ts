/**
 * Keeps the concurrent puts of a tab with one coordinator, so that they share messages and commits. Any durable owner may coordinate.
 * Single puts follow the preference list, and so do those of durable peers, whose load must be spread.
 *
 * The first coordinator to answer is preferred for one term. Then the puts are spread again, so a slow one cannot keep them.
 */
import type { PeerId } from '../../core/identifiers.ts'

export const affinityMs = 500

export class Affinity {
  #peer: PeerId | undefined
  #untilMs = Number.NEGATIVE_INFINITY

  preferred(nowMs: number): PeerId | undefined {
    return nowMs < this.#untilMs ? this.#peer : undefined
  }

  acknowledged(nowMs: number, by: PeerId, sentAtMs: number): void {
    // A put from the last term had a head start.
    if (sentAtMs < this.#untilMs) return
    this.#peer = by
    this.#untilMs = nowMs + affinityMs
  }
}
