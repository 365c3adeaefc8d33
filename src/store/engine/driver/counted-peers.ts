/**
 * Decides which peers count when a read or a write uses the default quorum. R and W are lowered to
 * that number, so that a call does not wait for peers that cannot be expected to answer. Callers
 * ask through `protocol.ts`. A *durable* peer is a server. There are four rules.
 *
 * 1. Absent tabs do not count while a server is reachable. Say that Ada and Ben close their tabs,
 *    which keep their places in the ring for minutes. Cy's write must not fail for lack of their
 *    answers. Cy's read does not need them either: the writes that they acknowledged are also on a
 *    server, unless no server was reachable at that time. So one server is enough for its visitors,
 *    however many have come and gone.
 * 2. If the cluster has only two servers, and one is known to be gone, the other serves devices
 *    alone. No peer could stand in for the missing one, so waiting would gain nothing.
 * 3. For a *full replica*, a member that stores every key, only the members that are online count.
 * 4. A server in *island mode* is cut off from the majority, and goes on with its own replica. It
 *    is then the only peer that counts, for its own calls and for those of its clients.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import {
  expectedAmong,
  partitionOfKey,
  type Routing
} from '../../../dynamo/protocol/partition/routing.ts'

/** Returns the peers among `all` that count for a default quorum, by the rules 1 and 3. */
export function countedOf(routing: Routing, all: readonly PeerId[]): readonly PeerId[] {
  // For a full replica, this leaves only the members that are online.
  const peers = expectedAmong(routing, all)
  if (peers.every(peer => routing.isDurable(peer))) return peers
  const isThere = (peer: PeerId): boolean => routing.isReachable(peer)
  if (!peers.some(peer => routing.isDurable(peer) && isThere(peer))) return peers
  return peers.filter(peer => routing.isDurable(peer) || isThere(peer))
}

interface Counting extends Routing {
  readonly detector: { isAwaited(peer: PeerId): boolean }
  readonly islands: { readonly servers: ReadonlySet<PeerId> }
}

/**
 * Like {@link countedOf}, but also applies the rules 2 and 4. Rule 2 applies only to the calls of
 * devices. A program that runs on a server still needs both servers, because it relies on each
 * acknowledged write being on two disks.
 */
function countedForCall(routing: Counting, peers: readonly PeerId[]): readonly PeerId[] {
  // A lone server asks several times in each call, and no rule can leave it out.
  if (peers.length === 1 && peers[0] === routing.self) return peers
  for (const island of routing.islands.servers)
    if (peers.includes(island) && routing.isReachable(island)) return [island]
  const counted = countedOf(routing, peers)
  const { members } = routing.ring()
  // A peer is *awaited* just after this peer's start, while it may still be about to connect.
  const isMissing = (peer: PeerId): boolean =>
    !routing.isReachable(peer) && !routing.detector.isAwaited(peer)
  if (routing.isDurable(routing.self) || !counted.some(isMissing)) return counted
  const servers = members.map(({ peerId }) => peerId).filter(peer => routing.isDurable(peer))
  const isOneOfTwo =
    servers.length === 2 &&
    servers.some(server => counted.includes(server) && routing.isReachable(server))
  return isOneOfTwo ? counted.filter(peer => !isMissing(peer)) : counted
}

/**
 * Returns the owners of a key that count. While the members change there are two rings, the one
 * that serves and the next. A quorum must be met in both, so this takes the smaller set.
 */
export function countedOwners(routing: Counting, key: Uint8Array): readonly PeerId[] {
  const { serving, next } = routing.rings()
  const partition = partitionOfKey(next, key)
  const counted = countedForCall(routing, next.owners(partition))
  const before = serving === next ? counted : countedForCall(routing, serving.owners(partition))
  return before.length < counted.length ? before : counted
}

/**
 * Returns W for a put. It is lowered only if the whole ring has too few members that count, because
 * with a sloppy quorum any member may take the place of an owner.
 */
export function writeQuorum(routing: Counting, key: Uint8Array, w: number): number {
  if (countedOwners(routing, key).length >= w) return w
  const members = routing.ring().members.map(({ peerId }) => peerId)
  return Math.max(Math.min(w, countedForCall(routing, members).length), 1)
}
