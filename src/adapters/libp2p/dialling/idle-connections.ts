/**
 * Picks which connections to *distant* peers to close. Those are the peers that are dialled only
 * when a message is sent to them. A connection is closed once it has been idle for `distantIdleMs`.
 * When this peer nears its limit of connections, the least recently used ones are closed sooner.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { distantIdleMs } from '../../../dynamo/core/limits.ts'

export class IdleConnections {
  /** Peers with traffic since the last check. */
  readonly #active = new Set<PeerId>()
  /** For each distant peer, the time of the last check that found it active or new. */
  readonly #usedMs = new Map<PeerId, number>()

  /** Something was sent to a peer, or came from it. */
  used(peer: PeerId): void {
    this.#active.add(peer)
  }

  /**
   * Makes a check, and returns the `distant` peers to disconnect. `surplus` is how many connections
   * this peer has too many. If fewer than that are idle, the least recently used ones are added.
   */
  toClose(nowMs: number, distant: readonly PeerId[], surplus: number): readonly PeerId[] {
    const known = new Set(distant)
    for (const peer of this.#usedMs.keys()) if (!known.has(peer)) this.#usedMs.delete(peer)
    for (const peer of distant)
      if (this.#active.has(peer) || !this.#usedMs.has(peer)) this.#usedMs.set(peer, nowMs)
    this.#active.clear()
    const oldestFirst = [...this.#usedMs].toSorted(([, a], [, b]) => a - b)
    return oldestFirst
      .filter(([, usedMs], place) => place < surplus || nowMs - usedMs >= distantIdleMs)
      .map(([peer]) => peer)
  }
}
