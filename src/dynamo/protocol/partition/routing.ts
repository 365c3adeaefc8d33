/**
 * Chooses peers for a request, from this peer's rings and its failure detector.
 *
 * The first N reachable peers of a preference list are the paper's sloppy quorum (section 4.6): the
 * reachable owners, then fallbacks in walk order.
 *
 * While members join or leave there are two rings: the *serving* ring from before those changes,
 * and the *next* ring after them.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { crc32 } from '../../core/bytes/crc32.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { partitionOf, position, type Position } from '../../core/ring/position.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { ownersInBoth, type ViewRings } from '../membership/rings.ts'
import { prefixBytesOf } from '../../core/ring/two-part-key.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'

/** What requests need to know about the cluster. */
export interface Routing {
  readonly self: PeerId
  /** The next ring: copies move to its owners. */
  ring(): Ring
  rings(): ViewRings
  /** True for this peer itself and for peers that answer. */
  isReachable(peer: PeerId): boolean
  /** True for a member that is expected to keep its disk and come back. */
  isDurable(peer: PeerId): boolean
  /** True for a member that has not got all that it owns yet. */
  isJoining(peer: PeerId): boolean
  /** True while this peer hands over its copies to leave for good. */
  isLeaving(): boolean
  /** True while this peer doubts its copies after a long absence, and serves none. */
  isClosed(): boolean
}

/** The cache of `positionOf`: a key and its position have the same index in the two arrays. */
const cachedKeys: (Uint8Array | undefined)[] = Array.from({ length: 512 }, () => undefined)
const positions: (Position | undefined)[] = [...cachedKeys]
let lastSlot = 0

/**
 * Caches the positions of keys in flight by object identity. That is safe because a peer copies its
 * keys and never changes them.
 */
export function positionOf(key: Uint8Array): Position {
  // A key may be a view into the buffer of a large message. Caching that key would keep the whole
  // buffer in memory, so it is not cached.
  if (key.byteOffset > 0 && key.buffer.byteLength > 4096) return position(key)
  // One request asks a dozen times for the same key, so the last slot is tried without a hash.
  const at = cachedKeys[lastSlot] === key ? lastSlot : crc32(key) & 511
  lastSlot = at
  if (cachedKeys[at] !== key) positions[at] = position(key)
  cachedKeys[at] = key
  return positions[at] as Position
}

/** The key prefix of the list that was asked for last, and the position of one of its items. */
const lastList = { prefix: [] as number[], position: new Uint8Array(0) as Position }

/** All items of a list share a partition, so a run of them costs one hash. */
export function partitionOfKey(ring: Ring, key: Uint8Array): number {
  const length = prefixBytesOf(key)
  if (length === 0) return partitionOf(positionOf(key), ring.partitions)
  // A prefix begins with the length of its name, so a match up to `length` is a whole match.
  const { prefix } = lastList
  let at = 0
  while (at < length && prefix[at] === key[at]) at++
  if (at < length) lastList.position = positionOf(key)
  for (; at < length; at++) prefix[at] = key[at] as number
  return partitionOf(lastList.position, ring.partitions)
}

/** The partition of all items of a list, whose keys begin with `prefix`. */
export function partitionOfList(ring: Ring, prefix: Uint8Array): number {
  return partitionOfKey(ring, concatBytes(prefix, Uint8Array.of(0)))
}

/** True for an owner in either ring: it takes writes, answers reads, and keeps its copies. */
export function ownsInEitherRing(routing: Routing, key: Uint8Array): boolean {
  return ownersInBoth(routing.rings(), partitionOfKey(routing.ring(), key)).includes(routing.self)
}

/** Owners of a key in the next ring. */
export function ownersOf(routing: Routing, key: Uint8Array): readonly PeerId[] {
  const ring = routing.ring()
  return ring.owners(partitionOfKey(ring, key))
}

/**
 * True for a member of a fully replicated ring. Most other members are usually away there, so its
 * own replica is what it reads, and is enough for its writes.
 */
export function isFullReplica(routing: Routing): boolean {
  const ring = routing.ring()
  return isFullyReplicated(ring) && ring.isMember(routing.self)
}

/**
 * Those of `peers` that this peer waits for, and keeps hints for. With full replication, dozens of
 * members may be away for weeks, and each catches up by a Merkle comparison when it is back. So
 * only the reachable ones are expected.
 */
export function expectedAmong(routing: Routing, peers: readonly PeerId[]): readonly PeerId[] {
  return isFullReplica(routing) ? peers.filter(peer => routing.isReachable(peer)) : peers
}

/** The owners whose copies this peer relies on. A full replica relies on its own alone. */
export function reliedOnAmong(routing: Routing, owners: readonly PeerId[]): readonly PeerId[] {
  return isFullReplica(routing) ? [routing.self] : owners
}

/**
 * True for a browser, or any peer that is not durable, while another peer serves the partition. It
 * is often away and cannot tell what it has missed, so its replica alone proves nothing.
 */
export function mayMissWrites(routing: Routing, partition: number): boolean {
  const { self } = routing
  const isOther = (owner: PeerId): boolean => owner !== self
  return (
    !routing.isDurable(self) &&
    reliedOnAmong(routing, routing.rings().serving.owners(partition)).some(isOther)
  )
}

/**
 * Returns true if a read in a browser may have missed the latest write, although it has replies.
 * `replied` lists the peers that have answered, this browser among them.
 *
 * Ada's browser was closed while Ben wrote a key. She then reads it with R=2, and her own replica
 * and a fallback answer. That makes two replies, yet neither need have Ben's write. So the result
 * depends on how many owners other than her browser have answered:
 *
 * - With none, the read is unproven.
 * - With one, it is unproven only if the partition has servers among its owners, none of them has
 *   answered, and her browser has not yet received its copies of the partition (`holdsCopies`).
 * - With two or more, the read is accepted.
 */
export function areUnproven(
  routing: Routing,
  partition: number,
  replied: readonly string[],
  holdsCopies: () => boolean
): boolean {
  if (!mayMissWrites(routing, partition)) return false
  // The replies of fallbacks are not counted. A fallback has only the writes that it has not handed
  // over yet, so its reply does not show that nothing newer exists.
  const owners = [routing.self, ...ownersInBoth(routing.rings(), partition)]
  const peers = replied.filter(peer => owners.includes(peer as PeerId))
  // `peers` includes this browser, so more than two means that two other owners have replied.
  if (peers.length > 2) return false
  const servers = routing
    .ring()
    .owners(partition)
    .filter(owner => routing.isDurable(owner))
  const hasNoServer = servers.length > 0 && !servers.some(server => peers.includes(server))
  return peers.length === 1 || (hasNoServer && !holdsCopies())
}

/** The members of the next ring without this peer. */
export function otherMembers(routing: Routing): readonly PeerId[] {
  return routing.ring().members.flatMap(({ peerId }) => (peerId === routing.self ? [] : [peerId]))
}

/**
 * The first `count` reachable peers of a partition's preference list that are not in `except`; only
 * owners when `strict`.
 */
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
 * Chooses the coordinator of a put, among the reachable peers that are not in `except`. It takes
 * the first of these:
 *
 * - This peer, if it is a durable owner and has finished joining. That saves a round trip.
 * - `preferred`, on the same conditions. It is the peer that has coordinated this peer's recent
 *   puts (`../requests/affinity.ts`).
 * - The first durable peer of the preference list.
 * - This peer, if it is an owner and has finished joining.
 * - The first peer of the preference list.
 *
 * So the writes of a key come from few peers, which keeps its vector clock short, and they are on a
 * durable disk wherever possible. `strict` allows only owners.
 */
export function nextCoordinator(
  routing: Routing,
  partition: number,
  strict: boolean,
  except: ReadonlySet<PeerId>,
  preferred?: PeerId
): PeerId | undefined {
  const ring = routing.ring()
  const isCandidate = (peer: PeerId): boolean => !except.has(peer) && routing.isReachable(peer)
  const isDurable = (peer: PeerId): boolean => routing.isDurable(peer) && isCandidate(peer)
  const owners = ring.owners(partition)
  const isJoinedOwner = (peer: PeerId): boolean => owners.includes(peer) && !routing.isJoining(peer)
  const selfIfOwner =
    isJoinedOwner(routing.self) && isCandidate(routing.self) ? routing.self : undefined
  if (selfIfOwner !== undefined && routing.isDurable(selfIfOwner)) return selfIfOwner
  if (preferred !== undefined && isJoinedOwner(preferred) && isDurable(preferred)) return preferred
  // The preference list begins with the owners, and nearly always one of those is durable. So they
  // are searched first, and the full list, which is long, is seldom needed.
  const owner = owners.find(isDurable)
  if (owner !== undefined) return owner
  const list = strict ? owners : ring.preferenceList(partition)
  return list.find(isDurable) ?? selfIfOwner ?? list.find(isCandidate)
}

/** The owners that are equally fit to coordinate: durable, reachable, and with all their copies. */
export function fitCoordinators(routing: Routing, owners: readonly PeerId[]): readonly PeerId[] {
  return owners.filter(
    owner => routing.isDurable(owner) && routing.isReachable(owner) && !routing.isJoining(owner)
  )
}

/** Waits that are part of the protocol, in milliseconds. */
export const waits = {
  /** Silence after which a replica is given up and a fallback is asked. */
  replyMs: 1000,
  /**
   * The pause before an owner is asked again that has denied being one, as it does until gossip has
   * told it of a new ring. A read doubles the pause each time.
   */
  disagreementMs: 40,
  /** Time that a coordinator leaves for its answer to travel back. */
  replyMarginMs: 50
} as const
