/**
 * Consistent hashing with bounded loads: which peers own which partition (the paper, sections 4.2,
 * 4.3 and 6.2).
 *
 * It is a pure function of the member set. Peers that know the same members have the same ring
 * without coordination; peers whose views differ by one member differ in few partitions. Nobody
 * claims, assigns or remembers anything.
 *
 * Each partition ranks the peers in a pseudo-random order of its own, its *walk* (`token.ts`,
 * `head-start.ts`). Each peer has a *capacity*, the most partitions that it may own
 * (`capacity.ts`). Each partition then gets the first peers of its walk that have capacity left.
 * Partitions compete for the same peers, and the Gale-Shapley algorithm for stable matching decides
 * among them (`deferred-acceptance.ts`). First the durable owners are placed, then one owner in
 * each zone that should have one (`zones.ts`), then the others. A partition that finds no suitable
 * peer with capacity gets one by a swap with other partitions (`augmenting-path.ts`).
 *
 * When goals conflict, they count in this order: a partition has N distinct owners; it has enough
 * durable owners; no peer owns more than 1.67 times its share; the owners are in different zones.
 * An unmet goal becomes a warning.
 *
 * The ring does not know whether a peer is alive, or how large partitions are. It balances
 * partitions, not bytes.
 */
import { assignOwners, type Assignment } from './assignment.ts'
import { toHex } from '../bytes/bytes.ts'
import { Writer } from '../bytes/codec.ts'
import { assert, StoreError } from '../errors.ts'
import { sha256 } from '../bytes/hash.ts'
import type { PeerId } from '../identifiers.ts'
import { walksCachedMax } from '../limits.ts'
import {
  checkedMembers,
  checkedOptions,
  type RingMember,
  type RingOptions
} from './ring-options.ts'
import { ringWarnings } from './ring-warnings.ts'
import { isFullyReplicated } from './full-replication.ts'

export type { RingMember, RingOptions } from './ring-options.ts'

/**
 * Version of the ring function. Raise it with every change, so that rings of different versions
 * never have the same digest.
 */
const RING_FUNCTION = 4
const DIGEST_BYTES = 8

/** Who owns what among a set of members. */
export interface Ring {
  /**
   * Identifies the ring: 64 bits of a SHA-256 over configuration, members and owners, as 16
   * hexadecimal digits.
   */
  readonly digest: string
  /** Number of partitions (Q). */
  readonly partitions: number
  /** Owners that a partition has when there are enough members (N). */
  readonly replicas: number
  /** The members that can own partitions, sorted by peer id. Those of weight 0 are left out. */
  readonly members: readonly RingMember[]
  /**
   * What the ring cannot do with these members, in plain sentences: too few members, zones or
   * durable peers.
   */
  readonly warnings: readonly string[]
  /** A stable code for each of the warnings, in their order. */
  readonly warningCodes?: readonly string[]
  /** Whether `peer` is one of {@link Ring.members}; costs the same however many they are. */
  isMember(peer: PeerId): boolean
  /** The owners of a partition, in the order of its walk: min(N, members) distinct peers. */
  owners(partition: number): readonly PeerId[]
  /** The owners of a partition, then all other members in walk order. */
  preferenceList(partition: number): readonly PeerId[]
  /** Whether `peer` is one of the partition's owners. */
  isOwner(peer: PeerId, partition: number): boolean
  /** The partitions that `peer` owns, ascending; none for a peer that is no member. */
  partitionsOf(peer: PeerId): readonly number[]
}

/**
 * The ring of `members`, in whatever order they are given. Its methods throw `ERR_OPTIONS` for a
 * partition that does not exist.
 *
 * @throws `ERR_OPTIONS` for options or members out of range or a peer given twice, and
 * `ERR_MEMBERS_FULL` for too many members
 * @example const owners = createRing(members, { cluster: 'shop', partitions: 1024, replicas: 3 }).owners(0)
 */
export function createRing(members: Iterable<RingMember>, options: RingOptions): Ring {
  const Kind = isFullyReplicated(options) ? FullRing : ComputedRing
  return new Kind(checkedMembers(members), checkedOptions(options))
}

/** Every member owns every partition, so nothing is assigned, and no goal can be missed. */
class FullRing implements Ring {
  readonly digest: string
  readonly partitions: number
  readonly replicas: number
  readonly members: readonly RingMember[]
  readonly warnings: readonly string[] = []
  readonly warningCodes: readonly string[] = []
  readonly #owners: readonly PeerId[]
  readonly #memberIds: ReadonlySet<PeerId>
  readonly #allPartitions: readonly number[]

  constructor(members: readonly RingMember[], options: Required<RingOptions>) {
    this.members = members
    this.partitions = options.partitions
    this.replicas = options.replicas
    this.digest = digestOf(members, options, [])
    this.#owners = Object.freeze(members.map(({ peerId }) => peerId))
    this.#memberIds = new Set(this.#owners)
    this.#allPartitions = Array.from({ length: this.partitions }, (_, partition) => partition)
  }

  isMember(peer: PeerId): boolean {
    return this.#memberIds.has(peer)
  }

  owners(): readonly PeerId[] {
    return this.#owners
  }

  isOwner(peer: PeerId): boolean {
    return this.isMember(peer)
  }

  preferenceList(): readonly PeerId[] {
    return this.#owners
  }

  partitionsOf(peer: PeerId): readonly number[] {
    return this.isMember(peer) ? this.#allPartitions : []
  }
}

class ComputedRing implements Ring {
  readonly digest: string
  readonly partitions: number
  readonly replicas: number
  readonly members: readonly RingMember[]
  readonly warnings: readonly string[]
  readonly warningCodes: readonly string[]
  readonly #owners: readonly (readonly PeerId[])[]
  readonly #assignment: Assignment
  readonly #lists = new Map<number, readonly PeerId[]>()
  #partitionsOf: ReadonlyMap<PeerId, readonly number[]> | undefined
  #memberIds: ReadonlySet<PeerId> | undefined

  constructor(members: readonly RingMember[], options: Required<RingOptions>) {
    this.members = members
    this.partitions = options.partitions
    this.replicas = options.replicas
    this.#assignment = assignOwners(members, options)
    const indices = ownersInWalkOrder(this.#assignment)
    const wanted = Math.min(options.replicas, members.length)
    for (const owners of indices)
      assert(
        owners.length === wanted && owners.every((owner, place) => owners.indexOf(owner) === place),
        'a partition does not have N distinct owners'
      )
    this.#owners = indices.map(owners => Object.freeze(owners.map(index => this.#peer(index))))
    this.digest = digestOf(members, options, indices)
    const { warnings, warningCodes } = ringWarnings(members, options, this.#assignment.placement)
    this.warnings = warnings
    this.warningCodes = warningCodes
  }

  isMember(peer: PeerId): boolean {
    this.#memberIds ??= new Set(this.members.map(({ peerId }) => peerId))
    return this.#memberIds.has(peer)
  }

  owners(partition: number): readonly PeerId[] {
    const owners = this.#owners[partition]
    if (owners === undefined)
      throw new StoreError(
        'ERR_OPTIONS',
        `partition must be an integer in 0..${this.partitions - 1}, got ${partition}`
      )
    return owners
  }

  isOwner(peer: PeerId, partition: number): boolean {
    return this.owners(partition).includes(peer)
  }

  preferenceList(partition: number): readonly PeerId[] {
    const known = this.#lists.get(partition)
    if (known !== undefined) return known
    const owners = this.owners(partition)
    const others = Array.from(this.#assignment.walk.order(partition), index =>
      this.#peer(index)
    ).filter(peer => !owners.includes(peer))
    const list = Object.freeze([...owners, ...others])
    if (this.#lists.size >= walksCachedMax) this.#lists.clear()
    this.#lists.set(partition, list)
    return list
  }

  partitionsOf(peer: PeerId): readonly number[] {
    this.#partitionsOf ??= partitionsByPeer(this.#owners)
    return this.#partitionsOf.get(peer) ?? []
  }

  #peer(index: number): PeerId {
    return (this.members[index] as RingMember).peerId
  }
}

function ownersInWalkOrder({ placement, walk }: Assignment): number[][] {
  return Array.from({ length: placement.peers.partitions }, (_, partition) =>
    [...placement.ownersOf(partition)].sort(
      (a, b) => walk.distance(partition, a) - walk.distance(partition, b)
    )
  )
}

function partitionsByPeer(owners: readonly (readonly PeerId[])[]): Map<PeerId, number[]> {
  const owned = new Map<PeerId, number[]>()
  for (const [partition, peers] of owners.entries()) {
    for (const peer of peers) {
      const partitions = owned.get(peer)
      if (partitions === undefined) owned.set(peer, [partition])
      else partitions.push(partition)
    }
  }
  return owned
}

function digestOf(
  members: readonly RingMember[],
  options: Required<RingOptions>,
  owners: readonly (readonly number[])[]
): string {
  const out = new Writer(owners.length * options.replicas * 2 + 4096)
  out.varint(RING_FUNCTION)
  out.string(1, options.cluster)
  for (const number of [
    options.partitions,
    options.replicas,
    options.durableOwners,
    members.length
  ])
    out.varint(number)
  for (const member of members) {
    out.string(2, member.peerId)
    out.varint(member.weight * 2 + (member.durable ? 1 : 0))
    out.string(3, member.zone ?? '', true)
  }
  for (const peers of owners) for (const peer of peers) out.varint(peer)
  return toHex(sha256(out.view()).subarray(0, DIGEST_BYTES))
}
