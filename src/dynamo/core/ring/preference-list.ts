/**
 * Computes the order in which peers are considered for a partition, from which come its owners and
 * its preference list (the paper, section 4.3).
 *
 * Each peer has pseudo-random points on the ring, its *tokens* (`token.ts`). A peer's *distance*
 * from a partition is that of its nearest token. A partition's *walk* is all peers, nearest first.
 *
 * The ring takes a partition's owners from the front of its walk, and skips the peers that own
 * their full share already. The preference list is those owners, followed by all other peers in
 * walk order. A request that cannot reach an owner goes to the next peer in that list, so all
 * coordinators with the same view pick the same fallback.
 *
 * Only the first few peers of each walk are cached, and the rest is computed on demand. Even with
 * 1,000 peers, the ring usually needs only about the first N.
 *
 * Peers are named by their indexes here. `seeds` gives each peer's tokens. A peer's *head start* is
 * a factor on its distances, which makes its load follow its weight (`head-start.ts`).
 */
import { membersMax, walksCachedMax } from '../limits.ts'
import { tokenDistance, type TokenSeeds } from './token.ts'

const FRONT_LENGTH = 12

/** The walks of all partitions over the peers `0 .. peers - 1`. */
export class Walk {
  readonly #seeds: readonly TokenSeeds[]
  readonly #headStarts: readonly number[]
  readonly #frontLength: number
  readonly #front: Uint16Array
  readonly #distances: Float64Array
  readonly #fullWalks = new Map<number, Uint16Array>()

  constructor(seeds: readonly TokenSeeds[], partitions: number, headStarts: readonly number[]) {
    this.#seeds = seeds
    this.#headStarts = headStarts
    this.#frontLength = Math.min(seeds.length, FRONT_LENGTH)
    this.#front = new Uint16Array(partitions * this.#frontLength)
    this.#distances = new Float64Array(seeds.length)
    const nearest = new Float64Array(this.#frontLength)
    for (let partition = 0; partition < partitions; partition++)
      this.#cacheFront(partition, nearest)
  }

  /** The nearest peer that `suits`, if any. Checks the cached front of the walk first. */
  nearest(partition: number, suits: (peer: number) => boolean): number | undefined {
    const start = partition * this.#frontLength
    for (let place = start; place < start + this.#frontLength; place++) {
      const peer = this.#front[place] as number
      if (suits(peer)) return peer
    }
    if (this.#frontLength === this.#seeds.length) return undefined
    let nearest = Number.MAX_SAFE_INTEGER
    for (let peer = 0; peer < this.#seeds.length; peer++)
      if (suits(peer)) nearest = Math.min(nearest, this.distance(partition, peer))
    return nearest === Number.MAX_SAFE_INTEGER ? undefined : nearest % membersMax
  }

  /**
   * Returns the distance of `peer` from `partition`, times `membersMax`, plus the peer's index. So
   * no two distances are equal, and the remainder gives the peer back.
   */
  distance(partition: number, peer: number): number {
    const distance =
      tokenDistance(partition, this.#seeds[peer] as TokenSeeds) * (this.#headStarts[peer] as number)
    return Math.floor(distance) * membersMax + peer
  }

  /** All peers in the partition's walk order. */
  order(partition: number): Uint16Array {
    const known = this.#fullWalks.get(partition)
    if (known !== undefined) return known
    const order = this.#sort(partition)
    if (this.#fullWalks.size >= walksCachedMax) this.#fullWalks.clear()
    this.#fullWalks.set(partition, order)
    return order
  }

  #sort(partition: number): Uint16Array {
    const distances = this.#distances
    for (let peer = 0; peer < distances.length; peer++)
      distances[peer] = this.distance(partition, peer)
    return Uint16Array.from(distances.sort(), distance => distance % membersMax)
  }

  /**
   * Caches the nearest peers of one partition. An insertion sort suits this, because most peers are
   * farther than all those found so far, and cost only one comparison. `nearest` is a scratch
   * array.
   */
  #cacheFront(partition: number, nearest: Float64Array): void {
    nearest.fill(Number.MAX_SAFE_INTEGER)
    const last = nearest.length - 1
    for (let peer = 0; peer < this.#seeds.length; peer++) {
      const distance = this.distance(partition, peer)
      if (distance >= (nearest[last] as number)) continue
      let place = last
      for (; place > 0 && (nearest[place - 1] as number) > distance; place--)
        nearest[place] = nearest[place - 1] as number
      nearest[place] = distance
    }
    for (let place = 0; place <= last; place++)
      this.#front[partition * this.#frontLength + place] = (nearest[place] as number) % membersMax
  }
}
