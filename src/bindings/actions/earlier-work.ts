/**
 * Finds the work that an action must not overtake. The outbox does the waiting
 * (`store/outbox/waiting-actions.ts`), and knows its own writes. It has to be given the typed text,
 * and to be told of the parts that keep work elsewhere, as files do.
 */
import type { DevicePart } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'

export class EarlierWork {
  readonly #peer: Peer

  constructor(peer: Peer) {
    this.#peer = peer
  }

  /** The kinds of the parts that have stored work now. An action names them, since they open later. */
  kindsWithWork(): readonly string[] {
    const stored = this.#withWork().filter(({ name }) => name !== undefined)
    return [...new Set(stored.map(({ kind }) => kind))]
  }

  /** Resolves when the work that only this tab has, such as typed text, is in the outbox. */
  async handedOver(signal: AbortSignal): Promise<void> {
    const ofTab = this.#withWork().filter(({ name }) => name === undefined)
    await Promise.allSettled(ofTab.map(async part => part.sent?.(signal)))
  }

  /** One of these kinds of which this tab has no part. */
  notOpen(kinds: readonly string[]): string | undefined {
    return kinds.find(wanted => this.#parts().every(({ kind }) => kind !== wanted))
  }

  #withWork(): readonly DevicePart[] {
    return this.#parts().filter(({ work }) => work.snapshot().unsent > 0)
  }

  #parts(): readonly DevicePart[] {
    return this.#peer
      .parts()
      .snapshot()
      .filter(part => part.sent !== undefined)
  }
}
