/**
 * Answers where this peer's writes are, for `peer.sync()`, and how many keys would be lost with its
 * storage, for `forget()` and backups. The {@link Holders} are the object that knows which other
 * peers have a write. There is one implementation for a full replica, and one for any other peer.
 * This file picks the right one, and adds the cases that both have in common.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import { otherMembers } from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { SyncState } from '../../api/sync.ts'
import { peerState } from '../../engine/cluster/peer-view.ts'
import type { Run } from '../../engine/driver/run.ts'
import { servingServers } from '../../engine/driver/servers.ts'
import { GroupHolders } from './group-holders.ts'
import type { Holders, KeyScope } from './holders.ts'
import { RingHolders } from './ring-holders.ts'

type Dependencies = Pick<Run, 'ringPeer' | 'options'>

/**
 * Returns the `Holders` that fit this peer. It tells a full replica by its options, and not by its
 * place in the ring, because a full replica that is leaving is no longer in the ring.
 */
export function holdersOf({ ringPeer, options }: Dependencies): Holders {
  return ringPeer.member !== undefined && isFullyReplicated(options) && options.weight > 0
    ? new GroupHolders(ringPeer.member, options)
    : new RingHolders(ringPeer)
}

/** Whether the copies of the keys in `scope` have reached a server. */
export function whereCopiesAre(
  run: Dependencies & Pick<Run, 'connectivity'>,
  scope: KeyScope
): SyncState {
  const { ringPeer, options, connectivity } = run
  if (options.durable) return 'on the server'
  // The holders go by *hints*, the notes that a copy is still owed to another peer. A peer that has
  // just met the cluster may not have made those yet, so having no hint proves nothing.
  const mayLackServer =
    servingServers(ringPeer).length === 0 ||
    ringPeer.status === 'joining' ||
    mayHaveUnhintedWrites(ringPeer)
  if (!mayLackServer) return holdersOf(run).stateOf(scope)
  return peerState(ringPeer, connectivity) === 'isolated' ? 'waiting for the network' : 'saved here'
}

/**
 * True if the device may hold writes that no server has, although they have no hints. Say that
 * Ada's device has written alone, before it met the cluster. It knew of no other owner, so it made
 * no hints. Once it has met the cluster, it is *settling*, which means that it waits to become an
 * owner, and it transfers its partitions to their owners.
 *
 * `owed` has the partitions of that transfer. A partition's `hashes` has one Merkle hash for each
 * owner that has confirmed it. So if `hashes` is empty, no owner is known to have Ada's writes
 * there.
 */
function mayHaveUnhintedWrites({ member }: RingPeer): boolean {
  return (
    member?.settling.isUnderWay === true &&
    [...member.transfer.pass.owed.values()].some(({ hashes }) => hashes.length === 0)
  )
}

export function isAlone({ ringPeer }: Dependencies): boolean {
  return otherMembers(ringPeer).length === 0
}

/**
 * True if the replica may have the only copy of a write with which the outbox is done. A full
 * replica acknowledges all its writes itself. Any other member does so only while it is alone.
 */
export function hasOnlyCopies(run: Dependencies): boolean {
  const { ringPeer, options } = run
  if (options.isReadOnly) return false
  if (isFullyReplicated(options)) {
    // A script of an earlier release is durable, but it is not there to hand its writes out later.
    const holders = holdersOf(run)
    return options.isScript ? !holders.areAllShared : holders.hasSelfAcknowledged
  }
  if (!mayHaveCopies(ringPeer)) return false
  if (isAlone(run) || partitionsUnderWay(run) > 0) return true
  // A transfer also ends if an owner has refused a copy. That copy then has a hint.
  const hasTransferred = options.isScript === true && ringPeer.member?.settling.isUnderWay === true
  return hasTransferred && holdersOf(run).stateOf(() => true) !== 'on the server'
}

/** Just after the start, the index may not have counted the stored keys yet. */
function mayHaveCopies({ member }: RingPeer): boolean {
  return member !== undefined && (member.index.keys > 0 || !member.index.isComplete)
}

/**
 * Counts the partitions that a settling device has yet to transfer ({@link mayHaveUnhintedWrites}).
 * One confirmation makes a partition safe, but a read may ask any owners. So the partition counts
 * until each reachable owner has it. A transfer that is not planned yet may concern all partitions.
 */
export function partitionsUnderWay({ ringPeer }: Dependencies): number {
  const { member } = ringPeer
  if (member?.settling.isUnderWay !== true || !mayHaveCopies(ringPeer)) return 0
  const { isRunning, pass } = member.transfer
  if (isRunning && !pass.isPlanned) return ringPeer.ring().partitions
  return [...pass.owed.values()].filter(
    ({ hashes, waiting }) =>
      hashes.length === 0 || [...waiting].some(owner => ringPeer.isReachable(owner))
  ).length
}

/** True for a copy that may be only on this device ({@link Holders.mayBeOnlyHere}). */
export function mayBeUnsent(run: Dependencies, key: Uint8Array): boolean {
  const isLoneDevice = !run.options.durable && isAlone(run)
  return isLoneDevice || holdersOf(run).mayBeOnlyHere(key)
}

/**
 * Counts the keys that might be lost with this storage, except those in `counted`, which the caller
 * has counted already. The `doomed` peers are about to be deleted too, so their copies do not count
 * ({@link Holders.keysAtRisk}).
 */
export function unsentKeys(
  run: Dependencies,
  counted: ReadonlySet<string> = new Set(),
  doomed: readonly PeerId[] = []
): number {
  // A viewer has a read-only link. She can hand her copies to nobody, so none counts as unsent.
  if (run.options.isReadOnly) return 0
  return holdersOf(run).keysAtRisk(counted, doomed)
}
