/**
 * Tracks which copies this peer could safely drop and fetch again. A *voucher* for a partition is
 * another owner that is known to hold every copy which this peer has in that partition. Either the
 * voucher has sent those copies to this peer, or anti-entropy has found them at the voucher.
 *
 * Say that Ben is a voucher of Ada's, and Ada is then away for so long that tombstones are
 * garbage-collected. If she returns with a value that Ben no longer holds, it must have been
 * deleted, because he once had it. `discard.ts` relies on that where no other record of the delete
 * is left.
 *
 * Being an owner is not enough. Cy, whom Ada met only a moment before she left, may never have
 * received her writes. That he lacks a value proves nothing.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Routing } from '../partition/routing.ts'

export class Vouchers {
  readonly #routing: Routing
  readonly #partitions: Map<PeerId, ReadonlySet<number>>

  /** `stored` has the partitions of each voucher, as saved before this peer last stopped. */
  constructor(routing: Routing, stored: ReadonlyMap<PeerId, ReadonlySet<number>>) {
    this.#routing = routing
    this.#partitions = new Map(stored)
  }

  get all(): ReadonlyMap<PeerId, ReadonlySet<number>> {
    return this.#partitions
  }

  /** Records that `peer` vouches for `partitions`. Returns false if that was known already. */
  add(peer: PeerId, partitions: readonly number[]): boolean {
    const known = this.#partitions.get(peer)
    if (partitions.every(partition => known?.has(partition) === true)) return false
    this.#partitions.set(peer, new Set([...(known ?? []), ...partitions]))
    return true
  }

  /** Forgets `peer` as a voucher. Returns false if it was none. */
  remove(peer: PeerId): boolean {
    return this.#partitions.delete(peer)
  }

  /**
   * Forgets a voucher for each partition that it and this peer no longer both own. Call it only
   * while no transfer is running. During a transfer this peer may still hold copies of partitions
   * that it no longer owns, and needs the vouchers of those copies.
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

  /** Returns the partitions that have a voucher which the caller's test, `vouches`, accepts. */
  partitionsOf(vouches: (peer: PeerId, partition: number) => boolean): ReadonlySet<number> {
    const found = new Set<number>()
    for (const [peer, partitions] of this.#partitions)
      for (const partition of partitions) if (vouches(peer, partition)) found.add(partition)
    return found
  }
}
