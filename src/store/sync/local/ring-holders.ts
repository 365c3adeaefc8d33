/**
 * Implements `holders.ts`, "which peers have this device's writes?", for a peer that stores only
 * some partitions of the ring, or none.
 *
 * For the peer's own writes the answer is simple. If the ring has a server, the outbox calls a
 * write *delivered* only once a server has it. So every delivered write is safe.
 *
 * But the peer's replica can have further copies: where it has coordinated a write, or has stood in
 * for an absent owner. Say that Ada's tab takes Ben's write while the server is down. The tab then
 * stores a *hint*, Dynamo's note that the copy is still owed to the server. Those hints, and the
 * pending transfers of partitions, say which keys would be lost with this storage.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { ownsInEitherRing } from '../../../dynamo/protocol/partition/routing.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { SyncState } from '../../api/sync.ts'
import { hasServers, servingServers } from '../../engine/driver/servers.ts'
import type { Holders, KeyScope } from './holders.ts'

export class RingHolders implements Holders {
  readonly hasSelfAcknowledged: boolean = false
  readonly #peer: RingPeer

  constructor(peer: RingPeer) {
    this.#peer = peer
  }

  get areAllShared(): boolean {
    return this.keysAtRisk(new Set(), []) === 0
  }

  get areAllOnServer(): boolean {
    return hasServers({ ringPeer: this.#peer })
  }

  // The outbox must hold each write that no server has acknowledged, until a server has it.
  needsOutbox(): boolean {
    return true
  }

  stateOf(scope: KeyScope): SyncState {
    for (const [, state] of this.laggingKeys(scope)) return state
    return 'on the server'
  }

  /**
   * Lists the keys that this peer still owes, by a hint, to each server that owns them. Hints are
   * on the disk, so the answer survives a reload.
   */
  *laggingKeys(scope: KeyScope): Generator<readonly [Uint8Array, SyncState]> {
    const { member } = this.#peer
    if (member === undefined || member.isDurable(member.self)) return
    for (const [key, isReached] of member.unsent.hinted(servingServers(member), scope))
      yield [key, isReached ? 'saved here' : 'waiting for the network']
  }

  // `sent()` has nothing to wait for beyond the outbox, because a delivered write is safe.
  checkOfSent(): () => boolean {
    return () => true
  }

  mayBeOnlyHere(key: Uint8Array): boolean {
    return this.#peer.member?.hints.holds(key) === true || !ownsInEitherRing(this.#peer, key)
  }

  // Counts the keys that might be lost with this storage, apart from those in `counted`. A copy at
  // a `doomed` peer makes no key safe, because that peer's storage is about to be deleted too.
  keysAtRisk(counted: ReadonlySet<string>, doomed: readonly PeerId[]): number {
    return this.#peer.member?.unsent.count(counted, doomed) ?? 0
  }
}
