/**
 * The membership list as one peer knows it (the paper, section 4.8.1): the newest member record of
 * every peer that it has heard of.
 *
 * A view only grows, record by record, and the newest record of a peer wins wherever it came from.
 * That makes views a join semilattice: peers that have merged the same records, in any order and
 * any number of times, hold the same view and name it by the same digest. Views never change in
 * place; a merge gives the next view.
 *
 * A member that has left or was evicted is *gone*, and its record is a *departure*. A view
 * remembers the last {@link goneMembersMax} departures. Whoever signs a departure gives it a number
 * (`ending`), one above the highest that it knows. Departures are forgotten in an order that
 * follows from their records alone (`isForgottenBefore`), so peers that have compared views forget
 * the same ones. If Ada is cut off for so long that the others have forgotten Ben's departure, her
 * old record of Ben brings him back into their views. He then counts as a member until he is
 * evicted again.
 *
 * To compare large views cheaply, the records are spread over hash buckets, called *branches*.
 *
 * A view does not say who can be reached: that is local and belongs to the failure detector.
 */
import { StoreError } from '../errors.ts'
import type { PeerId, ReplicaId } from '../identifiers.ts'
import { goneMembersMax, membersMax } from '../limits.ts'
import { compareMembers, isTransientClient, type MemberRecord } from './member-record.ts'
import { isGone, type MemberStatus } from './member-status.ts'
import type { RingMember } from '../ring/ring-options.ts'
import { branchOf, isBranchIn, ViewHashes } from './view-branches.ts'

/**
 * The members that one peer knows of. Made from {@link emptyView} by {@link mergeMember}.
 *
 * Every change at any of a thousand peers creates a new view. So records are kept in one sorted
 * list that is cheap to copy, and derived data is updated incrementally.
 */
export class MembershipView {
  readonly #sorted: readonly MemberRecord[]
  /** Incremental hashes over all records except those of transient clients. */
  readonly #hashes: ViewHashes
  #digest: string | undefined
  #replicas: ReadonlyMap<ReplicaId, MemberRecord> | undefined
  /** Caches the ring's members that are `joining` or `up`. */
  #inRing: readonly RingMember[] | undefined
  #present: readonly PeerId[] | undefined
  /**
   * Caches the branch of each record (`view-branches.ts`). Views that know the same peers share it.
   */
  #branches: Uint8Array | undefined

  /** @param sorted in ascending order of peer ids */
  constructor(
    sorted: readonly MemberRecord[],
    hashes: ViewHashes = new ViewHashes().changed(withoutTransients(sorted))
  ) {
    this.#sorted = sorted
    this.#hashes = hashes
  }

  /** Number of peers known, gone ones included. */
  get size(): number {
    return this.#sorted.length
  }

  /** Newest record of a peer. */
  get(peer: PeerId): MemberRecord | undefined {
    const record = this.#sorted[indexOfPeer(this.#sorted, peer)]
    return record?.peerId === peer ? record : undefined
  }

  /** All records, in ascending order of peer ids. */
  all(): readonly MemberRecord[] {
    return this.#sorted
  }

  /** The member whose storage has this replica id, while its record still names that id. */
  ofReplica(replica: ReplicaId): MemberRecord | undefined {
    this.#replicas ??= new Map(this.#sorted.map(record => [record.replica, record]))
    return this.#replicas.get(replica)
  }

  /**
   * Hash of the view: 64 bits as 16 hexadecimal digits, equal for views with the same content.
   * Transient clients are left out.
   */
  get digest(): string {
    this.#digest ??= this.#hashes.digest()
    return this.#digest
  }

  /** The concatenated digests of `count` branches; see `view-branches.ts`. */
  branchDigests(count: number): Uint8Array {
    return this.#hashes.branchDigests(count)
  }

  /**
   * Divides the view into `count` branches, and returns the records of the selected ones. `bits`
   * has one bit for each branch.
   */
  inBranches(bits: Uint8Array, count: number): readonly MemberRecord[] {
    const branches = (this.#branches ??= Uint8Array.from(this.#sorted, branchOf))
    return this.#sorted.filter((_, place) =>
      isBranchIn(bits, (branches[place] as number) & (count - 1))
    )
  }

  /**
   * Members that have not departed, in ascending order. Returns the same array until a member joins
   * or departs.
   */
  get present(): readonly PeerId[] {
    this.#present ??= this.#sorted
      .filter(({ status }) => !isGone(status))
      .map(({ peerId }) => peerId)
    return this.#present
  }

  /** Number of members that have gone. */
  get goneCount(): number {
    return this.#sorted.length - this.present.length
  }

  /** The departed member to forget first, if any. */
  get oldestDeparture(): MemberRecord | undefined {
    let first: MemberRecord | undefined
    for (const record of this.#sorted)
      if (isGone(record.status) && (first === undefined || isForgottenBefore(record, first)))
        first = record
    return first
  }

  /** Highest known departure number, 0 for none. */
  get lastDepartureNumber(): number {
    return this.#sorted.reduce((last, { ending }) => Math.max(last, ending), 0)
  }

  /** See {@link ringMembers}. */
  get ringMembers(): readonly RingMember[] {
    this.#inRing ??= this.#sorted.filter(isInRing).map(ringMemberOf)
    return this.#inRing.length > 0 ? this.#inRing : lastToLeave(this.#sorted)
  }

  /** The view with `record` replacing its peer's previous record. */
  with(record: MemberRecord): MembershipView {
    const place = indexOfPeer(this.#sorted, record.peerId)
    const before = this.get(record.peerId)
    const sorted = this.#sorted.slice()
    sorted.splice(place, before === undefined ? 0 : 1, record)
    const view = new MembershipView(
      sorted,
      this.#hashes.changed(
        withoutTransients([record]),
        withoutTransients(before === undefined ? [] : [before])
      )
    )
    view.#inRing = this.#inRingWith(before, record)
    view.#present = this.#presentWith(before, record)
    if (before !== undefined) view.#branches = this.#branches
    return view
  }

  /** The view without any record of `peer`. */
  without(peer: PeerId): MembershipView {
    const place = indexOfPeer(this.#sorted, peer)
    const record = this.get(peer)
    if (record === undefined) return this
    return new MembershipView(
      this.#sorted.toSpliced(place, 1),
      this.#hashes.changed([], withoutTransients([record]))
    )
  }

  /** The view without a member that has gone. */
  forgetting(gone: MemberRecord): MembershipView {
    const sorted = this.#sorted.toSpliced(indexOfPeer(this.#sorted, gone.peerId), 1)
    const view = new MembershipView(sorted, this.#hashes.changed([], [gone]))
    view.#inRing = this.#inRing
    view.#present = this.#present
    return view
  }

  /**
   * Updates the cached `#inRing` for one changed record. Returns `undefined` if nothing is cached.
   */
  #inRingWith(
    before: MemberRecord | undefined,
    after: MemberRecord
  ): readonly RingMember[] | undefined {
    const known = this.#inRing
    if (known === undefined || isSameInRing(before, after)) return known
    const wasListed = before !== undefined && isInRing(before)
    return known.toSpliced(
      indexOfPeer(known, after.peerId),
      wasListed ? 1 : 0,
      ...(isInRing(after) ? [ringMemberOf(after)] : [])
    )
  }

  /**
   * Updates the cached `#present` for one changed record. Returns `undefined` if nothing is cached.
   */
  #presentWith(
    before: MemberRecord | undefined,
    { peerId, status }: MemberRecord
  ): readonly PeerId[] | undefined {
    const known = this.#present
    const wasListed = before !== undefined && !isGone(before.status)
    if (known === undefined || wasListed === !isGone(status)) return known
    const place = lowerBound(known.length, index => (known[index] as PeerId) < peerId)
    return wasListed ? known.toSpliced(place, 1) : known.toSpliced(place, 0, peerId)
  }
}

export const emptyView: MembershipView = new MembershipView([])

/** Builds a view from stored records. Of two records of one peer, the last counts. */
export function viewOf(records: readonly MemberRecord[]): MembershipView {
  const newest = new Map(records.map(record => [record.peerId, record]))
  return new MembershipView([...newest.values()].sort((a, b) => (a.peerId < b.peerId ? -1 : 1)))
}

/** The result of merging a record into a view. */
export interface MergedView {
  readonly view: MembershipView
  /** False if the view is unchanged. */
  readonly changed: boolean
  /** The departed member that was forgotten to make space. */
  readonly forgotten: PeerId | undefined
}

/**
 * Merges `record`, which must have passed `checkMember`.
 *
 * @throws `ERR_MEMBERS_FULL` when a newcomer would exceed the limit, and nobody has gone
 */
export function mergeMember(view: MembershipView, record: MemberRecord): MergedView {
  if (!hasCapacityFor(view, record)) throw full()
  const known = view.get(record.peerId)
  if (known !== undefined && compareMembers(record, known) <= 0)
    return { view, changed: false, forgotten: undefined }
  const after = view.with(record)
  const isOverLimit = after.size > membersMax || after.goneCount > goneMembersMax
  const oldest = isOverLimit ? after.oldestDeparture : undefined
  if (oldest === undefined) return { view: after, changed: true, forgotten: undefined }
  // A departure that would be forgotten at once does not change the view.
  if (oldest === record && known === undefined)
    return { view, changed: false, forgotten: undefined }
  return { view: after.forgetting(oldest), changed: true, forgotten: oldest.peerId }
}

/** True unless `record` is of a newcomer, and the view is full of members that have not gone. */
export function hasCapacityFor(view: MembershipView, record: MemberRecord): boolean {
  return view.size < membersMax || view.goneCount > 0 || view.get(record.peerId) !== undefined
}

/**
 * True if the departure `a` is to be forgotten before `b`. All peers use the same order. Durable
 * members are forgotten last, because their return costs most: if a stale peer brings a forgotten
 * durable member back into the views, only an operator can evict it again.
 */
function isForgottenBefore(a: MemberRecord, b: MemberRecord): boolean {
  if (a.durable !== b.durable) return b.durable
  return a.ending === b.ending ? a.peerId < b.peerId : a.ending < b.ending
}

const IN_RING: ReadonlySet<MemberStatus> = new Set(['joining', 'up'])

/**
 * The members that the ring is made of, in ascending order of peer ids: those that are `joining` or
 * `up` and have a weight. The same list as before while no change of the view concerns the ring.
 *
 * A joining peer is in, because it must receive the writes of its future partitions. A leaving one
 * is out, so that its partitions get their new owners; it keeps serving what it holds until they
 * have it. `left`, `evicted` and weight 0 own nothing.
 *
 * If all members are leaving, one of them forms the ring: the others hand off to it, and it leaves
 * last. Otherwise each would wait for ever for somebody to take its copies, and nobody could take a
 * write.
 */
export function ringMembers(view: MembershipView): readonly RingMember[] {
  return view.ringMembers
}

function isInRing({ status, weight }: MemberRecord): boolean {
  return weight > 0 && IN_RING.has(status)
}

/**
 * Chooses the one member that forms the ring while all members are leaving. Peers with the same
 * view choose the same one: a durable member first, then the highest weight, then the lowest id.
 */
function lastToLeave(sorted: readonly MemberRecord[]): readonly RingMember[] {
  const leaving = sorted.filter(({ status, weight }) => status === 'leaving' && weight > 0)
  const [last] = leaving.toSorted(
    (a, b) => Number(b.durable) - Number(a.durable) || b.weight - a.weight
  )
  return last === undefined ? [] : [ringMemberOf(last)]
}

function isSameInRing(before: MemberRecord | undefined, after: MemberRecord): boolean {
  const wasInRing = before !== undefined && isInRing(before)
  if (!wasInRing || !isInRing(after)) return wasInRing === isInRing(after)
  return (
    before.weight === after.weight && before.durable === after.durable && before.zone === after.zone
  )
}

/**
 * Leaves out *transient* clients, which store nothing, and whose records other peers do not keep.
 */
function withoutTransients(records: readonly MemberRecord[]): readonly MemberRecord[] {
  return records.filter(record => !isTransientClient(record))
}

/** What the ring needs of a record, made once for all views that hold it. */
function ringMemberOf(record: MemberRecord): RingMember {
  const { peerId, weight, durable, zone } = record
  const member = ringMemberCache.get(record) ?? { peerId, weight, durable, zone }
  ringMemberCache.set(record, member)
  return member
}

const ringMemberCache = new WeakMap<MemberRecord, RingMember>()

/** Where the entry of `peer` is in a list in ascending order of peer ids, or would be. */
function indexOfPeer(sorted: readonly { readonly peerId: PeerId }[], peer: PeerId): number {
  return lowerBound(
    sorted.length,
    index => (sorted[index] as { readonly peerId: PeerId }).peerId < peer
  )
}

/** Binary search for the first index at which `isBefore` is false. */
function lowerBound(length: number, isBefore: (place: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >> 1
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}

function full(): StoreError {
  return new StoreError(
    'ERR_MEMBERS_FULL',
    `The cluster already has ${membersMax} members, the most that a view can hold.`
  )
}
