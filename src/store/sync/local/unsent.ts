/**
 * Finds the copies in this device's replica that no other peer has, from the protocol's hints and
 * transfers. A member has such copies where it has coordinated a write or stood in for an owner.
 * `sync`, `forget` and `export` ask here, and then the outbox.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import {
  isFullReplica,
  ownsInEitherRing,
  otherMembers
} from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { SyncState } from '../../api/sync.ts'
import { peerState } from '../../engine/cluster/peer-view.ts'
import type { Run } from '../../engine/driver/run.ts'

/**
 * Whether the copies of the keys in `scope` have reached a server. If the device still holds a hint
 * for every durable owner of a key, no server has that key's copy. Hints are on disk, so the answer
 * is also right after a reload.
 */
export function whereCopiesAre(run: Run, scope: (name: string) => boolean): SyncState {
  const { ringPeer, options, connectivity } = run
  if (options.durable) return 'on the server'
  // A peer that has just met the cluster may not have made its hints yet.
  if (
    serversOf(ringPeer).length === 0 ||
    ringPeer.status === 'joining' ||
    mayHaveUnhintedWrites(ringPeer)
  )
    return peerState(ringPeer, connectivity) === 'isolated'
      ? 'waiting for the network'
      : 'saved here'
  // A full replica keeps no hints for an absent server, and knows only of all its writes together.
  if (ringPeer.member?.unshared.areAllOnServer === false)
    return serversOf(ringPeer).some(server => ringPeer.isReachable(server))
      ? 'saved here'
      : 'waiting for the network'
  for (const [, state] of hintedCopies(run, scope)) return state
  return 'on the server'
}

/**
 * The keys in `scope` for which the device holds a hint for each durable owner, with their states.
 */
export function* hintedCopies(
  { ringPeer, options }: Run,
  scope: (name: string) => boolean
): Generator<readonly [Uint8Array, SyncState]> {
  if (options.durable || ringPeer.member === undefined) return
  for (const [key, isReached] of ringPeer.unsent.hinted(serversOf(ringPeer), scope))
    yield [key, isReached ? 'saved here' : 'waiting for the network']
}

function serversOf(ringPeer: RingPeer): readonly PeerId[] {
  return ringPeer
    .rings()
    .serving.members.map(({ peerId }) => peerId)
    .filter(peer => ringPeer.isDurable(peer))
}

/**
 * True while a settling device may hold writes from before it met the cluster, which have no hints.
 */
function mayHaveUnhintedWrites({ member }: RingPeer): boolean {
  return (
    member?.settling.isUnderWay === true &&
    [...member.transfer.pass.owed.values()].some(({ hashes }) => hashes.length === 0)
  )
}

/** True for a copy in the replica that a backup must not lose, however old the backup gets. */
export function mayBeUnsent(
  { ringPeer, options }: Pick<Run, 'ringPeer' | 'options'>,
  key: Uint8Array
): boolean {
  const isLoneDevice = !options.durable && otherMembers(ringPeer).length === 0
  return (
    ringPeer.member?.hints.holds(key) === true || !ownsInEitherRing(ringPeer, key) || isLoneDevice
  )
}

/** True if other members have stored all of this peer's writes that have left its outbox. */
export function hasSharedAll(run: Pick<Run, 'ringPeer'>): boolean {
  const { member } = run.ringPeer
  return member !== undefined && isFullReplica(member)
    ? member.unshared.areAllShared
    : unsentKeys(run) === 0
}

/**
 * Counts the keys with writes that no other owner is known to have. A key counts unless it is
 * certainly safe, or is named in `counted`. The copies of `doomed` peers are about to be deleted,
 * and make nothing safe.
 */
export function unsentKeys(
  { ringPeer }: Pick<Run, 'ringPeer'>,
  counted: ReadonlySet<string> = new Set(),
  doomed: readonly PeerId[] = []
): number {
  return ringPeer.member?.unsent.count(counted, doomed) ?? 0
}
