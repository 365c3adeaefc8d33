/**
 * Implements `holders.ts`, "which peers have this device's writes?", for a peer that stores only
 * some partitions of the ring, or none.
 *
 * For the peer's own writes the answer is simple. A write is *delivered* when the outbox is done
 * with it. If the ring has a server, the outbox holds each write until a server has it, so every
 * delivered write is on a server.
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
  readonly awaitsServer = true
  readonly handedBytes = 0
  /**
   * Whether the outbox has let go of a write that only this device has acknowledged. Only a full
   * replica (`group-holders.ts`) ever reports that.
   */
  readonly hasSelfAcknowledged: boolean = false
  readonly #peer: RingPeer

  constructor(peer: RingPeer) {
    this.#peer = peer
  }

  /** True if no key would be lost with this storage, because other members have them all. */
  get areAllShared(): boolean {
    return this.keysAtRisk(new Set(), []) === 0
  }

  /** True if a server has every delivered write, which is so whenever the ring has a server. */
  get areAllOnServer(): boolean {
    return hasServers({ ringPeer: this.#peer })
  }

  // The outbox asks this when only peers other than servers have acknowledged a write, although the
  // ring has a server. True tells it to hold the write until a server has it.
  needsOutbox(): boolean {
    return true
  }

  /** The state of the first key in `scope` that no server has, if there is such a key. */
  stateOf(scope: KeyScope): SyncState {
    for (const [, state] of this.laggingKeys(scope)) return state
    return 'on the server'
  }

  /**
   * Lists the keys that no server has yet: this peer has a hint for every server that owns the key.
   * Hints are on the disk, so the answer survives a reload. `isReached` says that one of those
   * servers is reachable.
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

  /**
   * True if a backup must not lose this peer's copy of the key, because the owners may lack it.
   * That is so if the copy has a hint, or if this peer holds it without being an owner.
   */
  mayBeOnlyHere(key: Uint8Array): boolean {
    return this.#peer.member?.hints.holds(key) === true || !ownsInEitherRing(this.#peer, key)
  }

  // Counts the keys that might be lost with this storage, apart from those in `counted`. A copy at
  // a `doomed` peer makes no key safe, because that peer's storage is about to be deleted too.
  keysAtRisk(counted: ReadonlySet<string>, doomed: readonly PeerId[]): number {
    return this.#peer.member?.unsent.count(counted, doomed) ?? 0
  }
}
