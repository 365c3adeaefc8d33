/**
 * Tracks which copies this peer could safely drop and fetch again. A *voucher* is another owner
 * that holds all of this peer's copies of a partition: it sent them, or anti-entropy found them
 * there. If tombstones are garbage-collected while this peer is away, a copy that the voucher no
 * longer holds was deleted. `discard.ts` relies on that where no other record of the delete is
 * left.
 *
 * Being an owner is not enough. An owner that was met a moment ago may never have received the
 * writes that were made here.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Routing } from '../partition/routing.ts'

export class Vouchers {
  readonly #routing: Routing
  readonly #partitions: Map<PeerId, ReadonlySet<number>>

  /** `stored` is from the last run. */
  constructor(routing: Routing, stored: ReadonlyMap<PeerId, ReadonlySet<number>>) {
    this.#routing = routing
    this.#partitions = new Map(stored)
  }

  get all(): ReadonlyMap<PeerId, ReadonlySet<number>> {
    return this.#partitions
  }

  /** False when `peer` already vouched for all of these partitions. */
  add(peer: PeerId, partitions: readonly number[]): boolean {
    const known = this.#partitions.get(peer)
    if (partitions.every(partition => known?.has(partition) === true)) return false
    this.#partitions.set(peer, new Set([...(known ?? []), ...partitions]))
    return true
  }

  /** False when `peer` vouched for nothing. */
  remove(peer: PeerId): boolean {
    return this.#partitions.delete(peer)
  }

  /**
   * Forgets vouchers that are no longer co-owners. Call it only after all unowned partitions were
   * handed over.
   */
  prune(): void {
    const ring = this.#routing.ring()
    const { self } = this.#routing
    for (const [peer, partitions] of this.#partitions) {
      const left = new Set(
        [...partitions].filter(
          partition => ring.isOwner(self, partition) && ring.isOwner(peer, partition)
        )
      )
      if (left.size === 0) this.#partitions.delete(peer)
      else if (left.size < partitions.size) this.#partitions.set(peer, left)
    }
  }

  partitionsOf(vouches: (peer: PeerId, partition: number) => boolean): ReadonlySet<number> {
    const found = new Set<number>()
    for (const [peer, partitions] of this.#partitions)
      for (const partition of partitions) if (vouches(peer, partition)) found.add(partition)
    return found
  }
}
