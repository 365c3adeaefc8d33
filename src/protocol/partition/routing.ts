/**
 * Whom to ask: the ring as this peer sees it, and who of it can be reached at the moment.
 *
 * "The first N reachable" of a preference list is the paper's sloppy quorum (section 4.6): owners while they answer, fallbacks in walk
 * order in place of those that do not.
 */
import { concatBytes } from '../../core/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { partitionOf, position, type Position } from '../../core/ring/position.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { ownersInBoth, type Rings } from '../membership/rings.ts'

/** What requests need to know about the cluster. */
export interface Routing {
  readonly self: PeerId
  /** The next ring: copies move to its owners. */
  ring(): Ring
  rings(): Rings
  /** True for this peer itself and for peers that answer. */
  isReachable(peer: PeerId): boolean
  /** True for a member that is expected to keep its disk and come back. */
  isDurable(peer: PeerId): boolean
  /** True for a member that has not got all that it owns yet. */
  isJoining(peer: PeerId): boolean
  /** True while this peer gives its copies away in order to go for good. */
  isLeaving(): boolean
  /** True while this peer, back from a long absence, tells nobody of its copies. */
  isClosed(): boolean
}

let last: { readonly key: Uint8Array; readonly position: Position } | undefined

/** The position of a key, hashed once however often a step asks. A peer's keys are its own copies, and never change. */
export function positionOf(key: Uint8Array): Position {
  if (last?.key !== key) last = { key, position: position(key) }
  return last.position
}

export function partitionOfKey(ring: Ring, key: Uint8Array): number {
  return partitionOf(positionOf(key), ring.partitions)
}

/** The partition of all items of a list, whose keys begin with `prefix`. */
export function partitionOfList(ring: Ring, prefix: Uint8Array): number {
  return partitionOfKey(ring, concatBytes(prefix, Uint8Array.of(0)))
}

/** True for an owner in either ring: it takes writes, answers reads, and keeps its copies. */
export function isInCharge(routing: Routing, key: Uint8Array): boolean {
  return ownersInBoth(routing.rings(), partitionOfKey(routing.ring(), key)).includes(routing.self)
}

/** Owners of a key in the next ring. */
export function ownersOf(routing: Routing, key: Uint8Array): readonly PeerId[] {
  const ring = routing.ring()
  return ring.owners(partitionOfKey(ring, key))
}

/** The members of the next ring without this peer. */
export function otherMembers(routing: Routing): readonly PeerId[] {
  return routing.ring().members.flatMap(({ peerId }) => (peerId === routing.self ? [] : [peerId]))
}

/** Partitions that this peer and another own in the next ring, ascending. */
export function sharedPartitions(routing: Routing, peer: PeerId): readonly number[] {
  const ring = routing.ring()
  return ring.partitionsOf(routing.self).filter(partition => ring.isOwner(peer, partition))
}

/**
 * Owners that this peer owes its copies of a partition. One that leaves does not wait for tabs that were closed, who may never come back: while a durable owner
 * can be reached, that one gets everything, and gives them theirs.
 */
export function ownersOwed(routing: Routing, partition: number): readonly PeerId[] {
  const owners = routing.ring().owners(partition)
  if (!routing.isLeaving() || !owners.some(owner => routing.isDurable(owner) && routing.isReachable(owner))) return owners
  return owners.filter(owner => routing.isDurable(owner) || routing.isReachable(owner))
}

/** The first `count` reachable peers of a partition's preference list that are not in `except`; only owners when `strict`. */
export function firstReachable(
  routing: Routing,
  partition: number,
  count: number,
  strict: boolean,
  except: { has(peer: PeerId): boolean }
): readonly PeerId[] {
  const ring = routing.ring()
  const chosen: PeerId[] = []
  for (const peer of strict ? ring.owners(partition) : ring.preferenceList(partition)) {
    if (chosen.length >= count) break
    if (!except.has(peer) && routing.isReachable(peer)) chosen.push(peer)
  }
  return chosen
}

/**
 * Who is to coordinate a put: this peer, if it is a durable owner, or the first durable peer of the preference list that can be reached, or else the first of
 * all. So few peers ever number the writes of a key, and an acknowledged write is on a durable disk. Only owners when `strict`; nobody in `except`.
 */
export function nextCoordinator(routing: Routing, partition: number, strict: boolean, except: ReadonlySet<PeerId>): PeerId | undefined {
  const ring = routing.ring()
  const isCandidate = (peer: PeerId): boolean => !except.has(peer) && routing.isReachable(peer)
  const isDurable = (peer: PeerId): boolean => routing.isDurable(peer) && isCandidate(peer)
  const owners = ring.owners(partition)
  // A durable owner's own callers are spared the way to another one.
  if (owners.includes(routing.self) && isDurable(routing.self) && !routing.isJoining(routing.self)) return routing.self
  // The list of everybody is long, and nearly always an owner is durable.
  const owner = owners.find(isDurable)
  if (owner !== undefined) return owner
  const list = strict ? owners : ring.preferenceList(partition)
  return list.find(isDurable) ?? list.find(isCandidate)
}

/** Waits that are part of the protocol, in milliseconds. */
export const waits = {
  /** Silence after which a replica is given up and a fallback is asked. */
  replyMs: 1000,
  /** First pause before an owner is asked again that does not know yet, or no more, that it is one; each further one is twice as long. */
  disagreementMs: 40,
  /** Time that a coordinator leaves for its answer to travel back. */
  replyMarginMs: 50
} as const
