/**
 * Picks the connections to close among those to *distant* peers, which are dialled only when a
 * message is sent to them. It picks the idle ones, and the least recently used when this peer nears
 * its limit of connections.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { distantIdleMs } from '../../../dynamo/core/limits.ts'

export class IdleConnections {
  /** Peers with traffic since the last check. */
  readonly #active = new Set<PeerId>()
  readonly #usedMs = new Map<PeerId, number>()

  /** Something was sent to a peer, or came from it. */
  used(peer: PeerId): void {
    this.#active.add(peer)
  }

  /**
   * The `distant` peers to disconnect: the idle ones, and more if needed to free `surplus`
   * connections.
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
