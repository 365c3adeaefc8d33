/**
 * Tracks incomplete partitions during a rebalancing. A *gap*: this peer owns a partition, and
 * another peer may hold copies of it that have not arrived. Until they do, acknowledged writes may
 * be missing here, so this peer's "not found" does not count.
 *
 * Say that Dee joins, and takes Cy's place beside Ada and Ben. She has a gap in that partition,
 * whose *sources* are its other owners, current and former: Ada, Ben and Cy. She queries each
 * source until it has *handed over* its copies and replied `transfer-done` (`completion.ts`). Cy
 * may have a gap himself, because he joined just before and still waits for Eve. His reply then
 * names Eve, and she becomes Dee's source too. The gap closes when no source is left.
 *
 * An unreachable source is awaited until it is back or gone for good. `#awaitedSources` has the
 * exceptions.
 *
 * During a ring change there are two rings: the *serving* one, and the *next* one. A *durable* peer
 * is a server, and any other peer is called a *tab*. A tab may never come back, so waiting for it
 * could block reads for long. An absent tab is therefore given up as *closed* where a server has
 * its writes. `gave`, `#skipClosedTabs` and `#awaitedSources` each have one such case.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { lackedPeersMax } from '../../core/limits.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Membership } from '../membership/membership.ts'
import type { Neighbourhood } from '../membership/neighbourhood.ts'
import { digestOfBoth, ownersInBoth, type Rings } from '../membership/rings.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import { reliedOnAmong, type Routing } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'

const askAgainMs = 1000
/**
 * The delay of a query just after a ring change, and when a reply names further peers to query.
 * Replies that come together share one round.
 */
const askSoonMs = 30

export interface GapsDependencies {
  readonly routing: Routing
  readonly membership: Pick<Membership, 'knowsMembers' | 'view'>
  readonly detector: Pick<FailureDetector, 'connectedPeers' | 'isAwaited'>
  readonly neighbourhood: Pick<Neighbourhood, 'isGone' | 'isAlone' | 'ringOf'>
  readonly index: Pick<KeyIndex, 'isSurelyEmpty'>
  /**
   * `heldBy` records that `peer` holds all of this peer's copies of these partitions. After a long
   * absence, this peer may discard its old copies only where such an owner can refill them.
   */
  readonly absence: { heldBy(peer: PeerId, partitions: readonly number[]): void }
}

export class Gaps extends Machine<GapsDependencies> {
  /**
   * For each partition with a gap, its sources. A source maps to true if this peer knows from a
   * ring that the source is or was an owner of the partition, like Ada, Ben and Cy. It maps to
   * false if only another source's reply has named it, like Eve. Only the reply of a source that
   * maps to true can show that the partition is handed over in full.
   */
  readonly #sourcesByPartition = new Map<number, Map<PeerId, boolean>>()
  /**
   * The partitions that an owner has handed over in full. The value is true if a durable owner has
   * done so, and false if only tabs have.
   */
  readonly #handedOver = new Map<number, boolean>()
  /**
   * The partitions that were empty here when their gap began. Every copy that has arrived since was
   * either sent by another owner, or written to the other owners too. So this peer holds no copy of
   * them that the others lack, which `gave` reports to `absence.heldBy`.
   */
  readonly #initiallyEmpty = new Set<number>()
  /**
   * Peers that have sent `transfer-done` since the last ring change, with the rings that it named.
   */
  readonly #finishedSources = new Map<PeerId, string>()
  /** The rings as of the last call of `ringChanged`. */
  #lastRings = this.dependencies.routing.rings()
  readonly #timer = new Timer(this.io, () => this.#query())
  /** True once this peer has sent off all partitions that it lost, until the next ring change. */
  #hasSentLostPartitions = false
  /** At a durable peer: the partitions whose gaps `doubtAll` has opened after a restart. */
  readonly #restartGaps = new Set<number>()
  #changedAtMs = Number.NEGATIVE_INFINITY

  /**
   * True if this peer may answer as an owner of the partition, which it owns in either ring. A
   * joining peer may not answer until it has exchanged views with a member, because its ring may be
   * wrong. If its view has never had another member, that ring even makes it the owner of
   * everything.
   *
   * One joining peer may answer without an exchange: its view lists other members, but they have
   * all left or been evicted, and it has no connection. So a lone tab can read its own writes.
   */
  isOwner(partition: number): boolean {
    const { routing, neighbourhood, detector, membership } = this.dependencies
    if (routing.isJoining(routing.self) && membership.view.size <= 1) return false
    if (this.#isNewcomer && (!neighbourhood.isAlone || detector.connectedPeers().length > 0))
      return false
    return ownersInBoth(routing.rings(), partition).includes(routing.self)
  }

  /** True while this peer lacks copies that it needs to answer for a partition. */
  isIn(partition: number): boolean {
    return this.#sourcesByPartition.has(partition) && this.#awaitedSources(partition).length > 0
  }

  /** True if this peer can tell that a key of the partition is absent. */
  isComplete(partition: number): boolean {
    return this.isOwner(partition) && !this.isIn(partition)
  }

  /** True while a gap has a reachable source. */
  get isFilling(): boolean {
    const hasSource = (partition: number): boolean =>
      this.#awaitedSources(partition).some(peer => this.dependencies.routing.isReachable(peer))
    return this.#sourcesByPartition.size > 0 && this.#ownedGaps().some(hasSource)
  }

  /**
   * True while `peer` is a source of some gap. It must not leave the cluster yet, because without
   * its `transfer-done` this peer could never learn that it has everything.
   */
  lacks(peer: PeerId): boolean {
    return this.#ownedGaps().some(partition => this.#sourcesByPartition.get(partition)?.has(peer))
  }

  /**
   * True when no owned partition has a gap. Gaps in partitions that this peer no longer owns do not
   * count, so a restart may forget them.
   */
  get isEmpty(): boolean {
    return this.#ownedGaps().length === 0
  }

  /**
   * The partitions with a gap that no owner has handed over in full. A partition whose sources are
   * gone for good stays in this set until a restart.
   */
  get unfilled(): ReadonlySet<number> {
    return new Set(
      [...this.#sourcesByPartition.keys()].filter(partition => !this.#handedOver.has(partition))
    )
  }

  /**
   * Opens a gap in every owned partition. Gaps are not stored, so that is needed after a restart in
   * the middle of a rebalancing. It is also needed after a *rollback*, when this peer's storage
   * turns out to be an older copy. A new peer knows no other owner yet, so it gets no gap.
   */
  doubtAll(reason: 'restart' | 'rollback'): void {
    const { routing } = this.dependencies
    const rings = routing.rings()
    this.#restartGaps.clear()
    // In `#restartGaps`, absent tabs are not awaited for long (`#skipClosedTabs`). A server that is
    // still joining must await them, because it may never have got their writes.
    if (reason === 'restart' && routing.isDurable(routing.self) && !routing.isJoining(routing.self))
      for (const partition of rings.serving.partitionsOf(routing.self))
        this.#restartGaps.add(partition)
    // The sources are the partition's other owners. Their replies name the former owners that are
    // still awaited. If this peer is the only owner, it asks the peer that would own the partition
    // without it, which is the one that it has displaced.
    const others = rings.next.members.filter(({ peerId }) => peerId !== routing.self)
    let ringWithoutSelf: Ring | undefined
    for (const partition of rings.next.partitionsOf(routing.self)) {
      const owners = ownersInBoth(rings, partition)
      const isOnlyOwner = owners.length === 1 && others.length > 0
      if (isOnlyOwner) {
        ringWithoutSelf ??= this.dependencies.neighbourhood.ringOf(others)
        this.#addOwnersAsSources(partition, ringWithoutSelf.owners(partition))
      } else this.#addOwnersAsSources(partition, owners)
    }
    this.#query()
  }

  /**
   * Opens a gap after copies were lost or discarded. Their absence must not count as "not found"
   * until the other owners have been queried.
   */
  lost(partition: number): void {
    const { routing } = this.dependencies
    const owners = ownersInBoth(routing.rings(), partition)
    if (!owners.includes(routing.self)) return
    this.#handedOver.delete(partition)
    this.#addOwnersAsSources(partition, owners)
    this.#timer.after(0)
  }

  /** Opens a gap in each partition that this peer has gained. Its sources are the former owners. */
  ringChanged(): void {
    const { routing } = this.dependencies
    const before = this.#lastRings
    const rings = routing.rings()
    this.#lastRings = rings
    this.#changedAtMs = this.nowMs
    if (digestOfBoth(before) !== digestOfBoth(rings)) this.#finishedSources.clear()
    this.#forgetLostPartitions(before)
    // Rings from before the first view exchange do not count.
    if (this.#isNewcomer) this.#sourcesByPartition.clear()
    this.#openGapsInGainedPartitions(before, rings)
    this.#query()
  }

  #openGapsInGainedPartitions(before: Rings, rings: Rings): void {
    const { routing, index, absence } = this.dependencies
    const { self } = routing
    // If a gained partition is empty here, each of its sources holds every copy that this peer
    // holds. `absence` is told that, for each reachable source.
    const emptyBySource = new Map<PeerId, number[]>()
    const addEmpty = (source: PeerId, partition: number): void => {
      if (source === self || !routing.isReachable(source)) return
      if (!emptyBySource.has(source)) emptyBySource.set(source, [])
      emptyBySource.get(source)?.push(partition)
    }
    const owned = new Set([...rings.next.partitionsOf(self), ...rings.serving.partitionsOf(self)])
    for (const partition of owned) {
      const formerOwners = this.#isNewcomer ? [] : ownersInBoth(before, partition)
      if (formerOwners.includes(self)) continue
      const sources = [...formerOwners, ...rings.serving.owners(partition)]
      if (index.isSurelyEmpty(partition)) {
        this.#initiallyEmpty.add(partition)
        for (const source of new Set(sources)) addEmpty(source, partition)
      } else this.#initiallyEmpty.delete(partition)
      this.#addOwnersAsSources(partition, sources)
    }
    for (const [source, partitions] of emptyBySource) absence.heldBy(source, partitions)
  }

  /**
   * Call when a source has handed over all that it holds. The peers whose copies it never got
   * become sources here.
   */
  gave(from: PeerId, { rings, lacking }: MessageOf<'transfer-done'>): void {
    this.#finishedSources.set(from, rings)
    const { routing } = this.dependencies
    if (rings !== digestOfBoth(routing.rings())) return
    // If the sender is a server, a tab that it names and that is gone for good does not become a
    // source. The server has that tab's writes, as far as anybody does; see `#awaitedSources`.
    const isClosedTab = (peer: PeerId): boolean =>
      routing.isDurable(from) && !routing.isDurable(peer) && !this.#mayGive(peer)
    const newSources = lacking.filter(
      peer =>
        peer !== routing.self && this.#finishedSources.get(peer) !== rings && !isClosedTab(peer)
    )
    const heldBySender: number[] = []
    for (const partition of routing.ring().partitionsOf(routing.self)) {
      // The sender stops being a source. If it was an owner and waits for nobody itself, the
      // partition counts as handed over in full. If it does wait for others, they replace it.
      const sources = this.#sourcesByPartition.get(partition)
      const wasOwner = sources?.get(from) === true
      const wasSource = sources?.delete(from) === true
      if (wasOwner && this.#initiallyEmpty.has(partition)) heldBySender.push(partition)
      if (wasOwner && newSources.length === 0) this.#markHandedOver(partition, from)
      if (wasSource && newSources.length > 0) {
        for (const peer of newSources) this.#addSource(partition, peer, false)
        this.#timer.by(this.nowMs + askSoonMs)
      }
      if (sources?.size === 0) this.#closeGap(partition)
    }
    if (heldBySender.length > 0 && lacking.length === 0)
      this.dependencies.absence.heldBy(from, heldBySender)
    if (this.#sourcesByPartition.size > 0) this.#timer.by(this.nowMs + askAgainMs)
  }

  /**
   * Returns the sources of this peer's own gaps in the partitions that `peer` owns. This peer
   * cannot pass on what they have not given it, so `peer` must ask them itself. Until an owner has
   * handed a partition over in full, all its sources are named, even those that have left the
   * cluster. After that, only those that this peer still waits for are named.
   */
  lackedFor(peer: PeerId): readonly PeerId[] {
    const ring = this.dependencies.routing.ring()
    const lacking = [...this.#sourcesByPartition]
      .filter(([partition]) => ring.isOwner(peer, partition))
      .flatMap(([partition, peers]) =>
        this.#handedOver.has(partition) ? this.#awaitedSources(partition) : [...peers.keys()]
      )
    return [...new Set(lacking)].filter(other => other !== peer).slice(0, lackedPeersMax)
  }

  /**
   * Call when this peer has handed over all partitions that it no longer owns. It remembers its
   * gaps in them until the next ring change, so that `lackedFor` can still tell the new owners.
   */
  workedThrough(): void {
    this.#hasSentLostPartitions = true
  }

  #query(): void {
    const { routing } = this.dependencies
    this.#skipClosedTabs()
    if (this.#sourcesByPartition.size > 0)
      // The queries back off: the pause grows with the time since the ring change.
      this.#timer.after(Math.min(askSoonMs + this.nowMs - this.#changedAtMs, askAgainMs))
    // A joining peer queries all members anyway.
    if (routing.isJoining(routing.self)) return
    for (const to of this.#reachableSources())
      this.io.send(to, { type: 'transfer-query', rings: digestOfBoth(routing.rings()), refill: 0 })
  }

  /**
   * Stops waiting for absent tabs in the gaps that a server's restart has opened, since a durable
   * owner has their writes.
   *
   * In other gaps, an absent tab is given up only once a server has handed the partition over in
   * full. After a restart, that rule could wait for ever. Say that the servers Ada and Ben both
   * restart, and the tab Cy is absent. Each server waits for Cy, so neither can hand over in full
   * to the other.
   */
  #skipClosedTabs(): void {
    const { routing, detector } = this.dependencies
    for (const partition of this.#restartGaps) {
      const peers = this.#sourcesByPartition.get(partition) ?? new Map<PeerId, boolean>()
      for (const peer of peers.keys())
        if (!routing.isDurable(peer) && !routing.isReachable(peer) && !detector.isAwaited(peer))
          peers.delete(peer)
      if (peers.size === 0) this.#closeGap(partition)
    }
  }

  /** The partitions with gaps that this peer owns in the next ring. */
  #ownedGaps(): readonly number[] {
    const { routing } = this.dependencies
    return [...this.#sourcesByPartition.keys()].filter(partition =>
      routing.ring().isOwner(routing.self, partition)
    )
  }

  #reachableSources(): ReadonlySet<PeerId> {
    const sources = new Set<PeerId>()
    for (const partition of this.#ownedGaps())
      for (const peer of this.#awaitedSources(partition))
        if (this.dependencies.routing.isReachable(peer)) sources.add(peer)
    return sources
  }

  /** True for a joining peer that has not finished its first view exchange. */
  get #isNewcomer(): boolean {
    const { routing, membership } = this.dependencies
    return !membership.knowsMembers && routing.isJoining(routing.self)
  }

  /** The sources of a partition's gap that this peer still waits for. */
  #awaitedSources(partition: number): readonly PeerId[] {
    const { routing } = this.dependencies
    const owners = routing.ring().owners(partition)
    const isHandedOver = this.#handedOver.has(partition)
    const isHandedOverByServer = this.#handedOver.get(partition) === true
    const sources = [...(this.#sourcesByPartition.get(partition) ?? [])]
    // An absent tab, owner or not, is not awaited once a durable peer has handed over in full. That
    // peer has the tab's writes, except those made while no durable peer was reachable.
    const isClosedTab = (peer: PeerId): boolean => isHandedOverByServer && !routing.isDurable(peer)
    // An acknowledged quorum write is on at least two owners. So if all owners but one have handed
    // over, each such write has arrived, and the last owner is not awaited while it is absent.
    const ownersLeft = sources.filter(([peer, wasOwner]) => wasOwner && !isClosedTab(peer)).length
    const isDispensable = (peer: PeerId): boolean =>
      isClosedTab(peer) || (owners.includes(peer) && ownersLeft <= 1)
    const isWaitedFor = (peer: PeerId): boolean =>
      !isHandedOver || routing.isReachable(peer) || !isDispensable(peer)
    return sources.map(([peer]) => peer).filter(peer => this.#mayGive(peer) && isWaitedFor(peer))
  }

  /** Forgets the gaps of partitions that this peer has sent off. Their new owners track them. */
  #forgetLostPartitions(before: Rings): void {
    const { self } = this.dependencies.routing
    if (this.#hasSentLostPartitions)
      for (const partition of this.#sourcesByPartition.keys())
        if (!ownersInBoth(before, partition).includes(self)) this.#closeGap(partition)
    this.#hasSentLostPartitions = false
  }

  #markHandedOver(partition: number, by: PeerId): void {
    const wasByServer = this.#handedOver.get(partition) === true
    this.#handedOver.set(partition, wasByServer || this.dependencies.routing.isDurable(by))
  }

  #closeGap(partition: number): void {
    this.#sourcesByPartition.delete(partition)
    this.#restartGaps.delete(partition)
    this.#handedOver.delete(partition)
    this.#initiallyEmpty.delete(partition)
  }

  #addOwnersAsSources(partition: number, owners: readonly PeerId[]): void {
    for (const peer of reliedOnAmong(this.dependencies.routing, owners))
      if (peer !== this.dependencies.routing.self && this.#mayGive(peer))
        this.#addSource(partition, peer, true)
  }

  /** Adds a source to a gap. Past `lackedPeersMax` sources, the oldest are forgotten. */
  #addSource(partition: number, peer: PeerId, isOwner: boolean): void {
    const peers = this.#sourcesByPartition.get(partition) ?? new Map<PeerId, boolean>()
    peers.set(peer, isOwner || peers.get(peer) === true)
    for (const oldest of peers.keys()) {
      if (peers.size <= lackedPeersMax) break
      peers.delete(oldest)
    }
    this.#sourcesByPartition.set(partition, peers)
  }

  /**
   * Returns true if the peer may still hand copies over. Even an evicted peer may, while it is
   * reachable.
   */
  #mayGive(peer: PeerId): boolean {
    const { routing, neighbourhood } = this.dependencies
    return !neighbourhood.isGone(peer) || routing.isReachable(peer)
  }
}
