/**
 * Whose copies of what this peer has come to own it has not got yet, by partition. Until they have given everything, what this peer holds of such a partition
 * does not tell what was acknowledged, and its "nothing" is no answer.
 *
 * An owner lacks what the others hold that own the partition, or did before. One says that it has given everything with the same answer that a joining peer waits for (`completion.ts`). Who
 * cannot be reached goes on being lacked until it is back, or gone for good.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { lackedPeersMax } from '../../core/limits.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Membership } from '../membership/membership.ts'
import type { Neighbourhood } from '../membership/neighbourhood.ts'
import { digestOfBoth, ownersInBoth, type Rings } from '../membership/rings.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import { partitionOfKey, type Routing } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'

/** Time after which a peer is asked again whether it has given everything. */
const askAgainMs = 1000

export interface GapsParts {
  readonly routing: Routing
  readonly membership: Pick<Membership, 'knowsMembers'>
  readonly detector: Pick<FailureDetector, 'connectedPeers'>
  readonly neighbourhood: Pick<Neighbourhood, 'isGone' | 'isAlone'>
  readonly index: Pick<KeyIndex, 'isSurelyEmpty'>
  readonly absence: { heldBy(peer: PeerId, partitions: readonly number[]): void }
}

export class Gaps extends Machine<GapsParts> {
  /** By partition, and whether each was an owner: others may hold a part only, which they got while an owner could not be reached. */
  readonly #lacking = new Map<number, Map<PeerId, boolean>>()
  /** Partitions of which one that was an owner has given everything, and whether a durable one has. */
  readonly #given = new Map<number, boolean>()
  /** Partitions of which nothing was here before: whatever comes of them comes from their owners, or is written to these as well. */
  readonly #empty = new Set<number>()
  /** Who has given everything in which ring, since the rings changed. */
  readonly #givers = new Map<PeerId, string>()
  #before = this.parts.routing.rings()
  readonly #timer = new Timer(this.io, () => this.#query())
  #isWorkedThrough = false

  /** True for an owner, as far as this peer can know: one that joins and has only heard of others, or met a client, does not know whose place it takes. */
  isOwner(partition: number): boolean {
    const { routing, neighbourhood, detector } = this.parts
    const hasMet = !neighbourhood.isAlone || detector.connectedPeers().length > 0
    return !(this.#isNew && hasMet) && ownersInBoth(routing.rings(), partition).includes(routing.self)
  }

  /** True while this peer lacks copies that it needs to answer for a partition. */
  isIn(partition: number): boolean {
    return this.#lacking.has(partition) && this.#of(partition).length > 0
  }

  /** True while copies that this peer lacks are on their way here. */
  get isFilling(): boolean {
    const hasSource = (partition: number): boolean => this.#of(partition).some(peer => this.parts.routing.isReachable(peer))
    return this.#lacking.size > 0 && this.#owned().some(hasSource)
  }

  /** True while a peer that leaves has not said that it gave everything: once it is gone, nobody could tell. */
  lacks(peer: PeerId): boolean {
    return this.#owned().some(partition => this.#lacking.get(partition)?.has(peer))
  }

  /** True while nothing is lacking of what this peer owns: a restart may forget the rest. */
  get isEmpty(): boolean {
    return this.#owned().length === 0
  }

  /** True when of each partition that this peer owns one who had everything has given it: it can vouch for what others held of it. */
  get hasAll(): boolean {
    return this.#owned().every(partition => this.#given.has(partition))
  }

  /** This peer has restarted, and may have lacked copies before: all that it owns is asked for. */
  doubtAll(): void {
    const { routing } = this.parts
    const rings = routing.rings()
    if (routing.isJoining(routing.self)) return
    for (const partition of rings.next.partitionsOf(routing.self)) this.#lackOwners(partition, ownersInBoth(rings, partition))
    this.#query()
  }

  /** A copy of which this peer is an owner was lost: that it is not here is no answer until the other owners have been asked. */
  lost(key: Uint8Array): void {
    const { routing } = this.parts
    const partition = partitionOfKey(routing.ring(), key)
    const owners = ownersInBoth(routing.rings(), partition)
    if (!owners.includes(routing.self)) return
    this.#given.delete(partition)
    this.#lackOwners(partition, owners)
    this.#timer.after(0)
  }

  /** One of the rings changed. */
  ringChanged(): void {
    const { routing } = this.parts
    const { self } = routing
    const before = this.#before
    const rings = routing.rings()
    this.#before = rings
    if (digestOfBoth(before) !== digestOfBoth(rings)) this.#givers.clear()
    this.#forget(before)
    // Rings that it computed before it knew all members do not count.
    if (this.#isNew) this.#lacking.clear()
    const held = new Map<PeerId, number[]>()
    for (const partition of new Set([...rings.next.partitionsOf(self), ...rings.serving.partitionsOf(self)])) {
      if (!this.#isNew && ownersInBoth(before, partition).includes(self)) continue
      const others = [...(this.#isNew ? [] : ownersInBoth(before, partition)), ...rings.serving.owners(partition)]
      if (!this.parts.index.isSurelyEmpty(partition)) this.#empty.delete(partition)
      else {
        this.#empty.add(partition)
        for (const peer of new Set(others))
          if (peer !== self && routing.isReachable(peer)) held.set(peer, [...(held.get(peer) ?? []), partition])
      }
      this.#lackOwners(partition, others)
    }
    for (const [peer, partitions] of held) this.parts.absence.heldBy(peer, partitions)
    this.#query()
  }

  /** A peer has given this one everything that it is to own in a ring, but for what it never got itself: that is still lacking. */
  gave(from: PeerId, { rings, lacking }: MessageOf<'transfer-done'>): void {
    this.#givers.set(from, rings)
    const { routing } = this.parts
    if (rings !== digestOfBoth(routing.rings())) return
    // A tab that is gone for good lacks in nothing that a durable peer gives, see `#of`.
    const isClosedTab = (peer: PeerId): boolean => routing.isDurable(from) && !routing.isDurable(peer) && !this.#mayGive(peer)
    const others = lacking.filter(peer => peer !== routing.self && this.#givers.get(peer) !== rings && !isClosedTab(peer))
    const held: number[] = []
    for (const partition of routing.ring().partitionsOf(routing.self)) {
      const peers = this.#lacking.get(partition)
      const wasOwner = peers?.get(from)
      if (peers?.delete(from) === true) {
        if (wasOwner === true && this.#empty.has(partition)) held.push(partition)
        if (others.length === 0 && wasOwner === true)
          this.#given.set(partition, this.#given.get(partition) === true || routing.isDurable(from))
        for (const peer of others) this.#add(partition, peer, false)
      }
      if (peers?.size === 0) this.#end(partition)
    }
    if (held.length > 0 && lacking.length === 0) this.parts.absence.heldBy(from, held)
    if (this.#lacking.size > 0) this.#timer.by(this.nowMs + askAgainMs)
  }

  /** Peers whose copies of what another peer owns never came here: it cannot have got them from this one. Where nobody gave everything, those that are gone count. */
  lackedFor(peer: PeerId): readonly PeerId[] {
    const ring = this.parts.routing.ring()
    const lacking = [...this.#lacking]
      .filter(([partition]) => ring.isOwner(peer, partition))
      .flatMap(([partition, peers]) => (this.#given.has(partition) ? this.#of(partition) : [...peers.keys()]))
    return [...new Set(lacking)].filter(other => other !== peer).slice(0, lackedPeersMax)
  }

  /** All that was here of what this peer does not own any more is with its owners. They are told what is lacking as long as the rings are the same. */
  workedThrough(): void {
    this.#isWorkedThrough = true
  }

  #query(): void {
    const { routing } = this.parts
    if (this.#lacking.size > 0) this.#timer.after(askAgainMs)
    // A joining peer queries all members anyway.
    if (routing.isJoining(routing.self)) return
    for (const to of this.#reachableSources()) this.io.send(to, { type: 'transfer-query', rings: digestOfBoth(routing.rings()), refill: 0 })
  }

  /** The partitions with gaps that this peer owns in the next ring. */
  #owned(): readonly number[] {
    const { routing } = this.parts
    return [...this.#lacking.keys()].filter(partition => routing.ring().isOwner(routing.self, partition))
  }

  #reachableSources(): ReadonlySet<PeerId> {
    return new Set(this.#owned().flatMap(partition => this.#of(partition).filter(peer => this.parts.routing.isReachable(peer))))
  }

  get #isNew(): boolean {
    const { routing, membership } = this.parts
    return routing.isJoining(routing.self) && !membership.knowsMembers
  }

  #of(partition: number): readonly PeerId[] {
    const { routing } = this.parts
    const owners = routing.ring().owners(partition)
    const given = this.#given.get(partition)
    const lacked = [...(this.#lacking.get(partition) ?? [])]
    // Nobody waits for a tab that is away, whether it is still an owner or not, once a durable peer has given everything: its writes are there too, unless no
    // durable one could be reached then.
    const isClosedTab = (peer: PeerId): boolean => given === true && !routing.isDurable(peer)
    // Each write of a quorum is at two owners. So one of them is not worth waiting for while it is away, when all others have given everything.
    const ownersLeft = lacked.filter(([peer, wasOwner]) => wasOwner && !isClosedTab(peer)).length
    const isSpare = (peer: PeerId): boolean => isClosedTab(peer) || (owners.includes(peer) && ownersLeft <= 1)
    const isWaitedFor = (peer: PeerId): boolean => given === undefined || routing.isReachable(peer) || !isSpare(peer)
    return lacked.flatMap(([peer]) => (this.#mayGive(peer) && isWaitedFor(peer) ? [peer] : []))
  }

  /** What is lacking of partitions that were given away is the business of their owners. */
  #forget(before: Rings): void {
    const { self } = this.parts.routing
    if (this.#isWorkedThrough)
      for (const partition of this.#lacking.keys()) if (!ownersInBoth(before, partition).includes(self)) this.#end(partition)
    this.#isWorkedThrough = false
  }

  #end(partition: number): void {
    this.#lacking.delete(partition)
    this.#given.delete(partition)
    this.#empty.delete(partition)
  }

  #lackOwners(partition: number, owners: readonly PeerId[]): void {
    for (const peer of owners) if (peer !== this.parts.routing.self && this.#mayGive(peer)) this.#add(partition, peer, true)
  }

  #add(partition: number, peer: PeerId, isOwner: boolean): void {
    const peers = this.#lacking.get(partition) ?? new Map<PeerId, boolean>()
    peers.set(peer, isOwner || peers.get(peer) === true)
    for (const oldest of peers.keys()) {
      if (peers.size <= lackedPeersMax) break
      peers.delete(oldest)
    }
    this.#lacking.set(partition, peers)
  }

  /** One that was evicted may be there all the same. */
  #mayGive(peer: PeerId): boolean {
    const { routing, neighbourhood } = this.parts
    return !neighbourhood.isGone(peer) || routing.isReachable(peer)
  }
}
