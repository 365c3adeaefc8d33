/**
 * The table of each partition's owners while the ring is being computed (`ring.ts`). Peers are
 * named by their index. The table checks the three placement rules: the owners of a partition are
 * distinct, no *zone* (a failure domain, such as a data centre) has too many of them, and no peer
 * owns more than its *capacity*, the number of partitions that it may take.
 */

import { isSpread, type Zones } from './zones.ts'

/** The peers to place, in sorted order; one entry per peer in each list. */
export interface Placeable {
  readonly partitions: number
  /** Owners that each partition gets. */
  readonly owners: number
  /** How many of a partition's owners should be durable peers. */
  readonly durableOwners: number
  readonly capacities: readonly number[]
  readonly durable: readonly boolean[]
  readonly zones: Zones
}

/** The table is filled in several rounds. This is the goal of one round, for every partition. */
export interface Places {
  /** Owners of a partition. */
  readonly owners: number
  /** The most owners that a partition may have in one zone. */
  readonly perZone: number
  /** Zones that have peers to choose from. */
  readonly zones: number
}

const NOBODY = 0xffff

/** A table of owners being filled. */
export class Placement {
  readonly peers: Placeable
  /** Has `peers.owners` places for each partition. `#counts` says how many of them are filled. */
  readonly #table: Uint16Array
  readonly #counts: Uint8Array
  /** The number of partitions that each peer owns so far. */
  readonly #loads: Uint32Array

  constructor(peers: Placeable) {
    this.peers = peers
    this.#table = new Uint16Array(peers.partitions * peers.owners).fill(NOBODY)
    this.#counts = new Uint8Array(peers.partitions)
    this.#loads = new Uint32Array(peers.capacities.length)
  }

  /** Owners that the partition has so far. */
  count(partition: number): number {
    return this.#counts[partition] as number
  }

  /** Partitions that the peer may still take. */
  spareCapacity(peer: number): number {
    return (this.peers.capacities[peer] as number) - (this.#loads[peer] as number)
  }

  /** The partition's owners so far, as a view. */
  ownersOf(partition: number): Uint16Array {
    const start = partition * this.peers.owners
    return this.#table.subarray(start, start + this.count(partition))
  }

  owns(peer: number, partition: number): boolean {
    const start = partition * this.peers.owners
    for (let place = start + this.count(partition) - 1; place >= start; place--)
      if (this.#table[place] === peer) return true
    return false
  }

  /** Owners that the partition has in `zone`. */
  countInZone(partition: number, zone: number): number {
    const start = partition * this.peers.owners
    let count = 0
    for (let place = start + this.count(partition) - 1; place >= start; place--) {
      if (this.peers.zones.of[this.#table[place] as number] === zone) count++
    }
    return count
  }

  /**
   * True while the partition has too few owners, and a zone could still take one. Say that the goal
   * is three owners with one in each zone, but there are only two zones. The partition is then done
   * for this round once both zones have an owner. A second owner in one zone is *surplus*, and does
   * not make up for the other zone.
   */
  lacks(partition: number, { owners, perZone, zones }: Places): boolean {
    const count = this.count(partition)
    if (count >= owners) return false
    const zonePlaces = zones * perZone
    return zonePlaces >= owners || count - this.#surplus(partition, perZone) < zonePlaces
  }

  /** Owners beyond `perZone` in their zones. */
  #surplus(partition: number, perZone: number): number {
    const start = partition * this.peers.owners
    const zoneAt = (place: number): number =>
      this.peers.zones.of[this.#table[place] as number] as number
    let surplus = 0
    for (let place = start; place < start + this.count(partition); place++) {
      let before = 0
      for (let other = start; other < place; other++) if (zoneAt(other) === zoneAt(place)) before++
      if (before >= perZone) surplus++
    }
    return surplus
  }

  /** Durable owners that the partition has. */
  countDurable(partition: number): number {
    return this.ownersOf(partition).reduce(
      (count, owner) => count + (this.peers.durable[owner] === true ? 1 : 0),
      0
    )
  }

  /**
   * True if `peer` does not own the partition yet, and its zone would have at most `perZone` of the
   * partition's owners with it. It does not check the peer's capacity.
   */
  fits(peer: number, partition: number, perZone: number): boolean {
    return (
      !this.owns(peer, partition) &&
      (perZone >= this.peers.owners ||
        this.countInZone(partition, this.peers.zones.of[peer] as number) < perZone)
    )
  }

  add(peer: number, partition: number): void {
    this.#table[partition * this.peers.owners + this.count(partition)] = peer
    this.#counts[partition] = this.count(partition) + 1
    this.#loads[peer] = (this.#loads[peer] as number) + 1
  }

  remove(peer: number, partition: number): void {
    const start = partition * this.peers.owners
    const last = start + this.count(partition) - 1
    this.#table[this.#table.indexOf(peer, start)] = this.#table[last] as number
    this.#table[last] = NOBODY
    this.#counts[partition] = this.count(partition) - 1
    this.#loads[peer] = (this.#loads[peer] as number) - 1
  }

  /** Partitions that `peer` owns, ascending. */
  partitionsOf(peer: number): number[] {
    const owned: number[] = []
    for (let partition = 0; partition < this.peers.partitions; partition++)
      if (this.owns(peer, partition)) owned.push(partition)
    return owned
  }

  /** Partitions whose owners are not spread over zones as they should be. */
  crowded(): number {
    const { zones } = this.peers
    return this.#countWhere(
      partition =>
        !isSpread(
          Array.from(this.ownersOf(partition), owner => zones.of[owner] as number),
          zones
        )
    )
  }

  /** Partitions without an owner in `zone`. */
  lackingZone(zone: number): number {
    return this.#countWhere(partition => this.countInZone(partition, zone) === 0)
  }

  #countWhere(holds: (partition: number) => boolean): number {
    let count = 0
    for (let partition = 0; partition < this.peers.partitions; partition++)
      if (holds(partition)) count++
    return count
  }
}
