/**
 * Keeps a stream of forwarded puts with one coordinator, so that they share messages and commits. Any durable owner may coordinate. Single
 * puts follow the preference list.
 */
import type { PeerId } from '../../core/identifiers.ts'

/** A coordinator that acknowledges nothing for so long loses the stream. */
export const affinityMs = 100

export class Affinity {
  #peer: PeerId | undefined
  #untilMs = Number.NEGATIVE_INFINITY

  preferred(nowMs: number): PeerId | undefined {
    return nowMs < this.#untilMs ? this.#peer : undefined
  }

  /** Another peer's answer changes nothing. Otherwise each of two coordinators would keep its half of the stream. */
  acknowledged(nowMs: number, by: PeerId): void {
    this.#peer = this.preferred(nowMs) ?? by
    if (this.#peer === by) this.#untilMs = nowMs + affinityMs
  }
}
