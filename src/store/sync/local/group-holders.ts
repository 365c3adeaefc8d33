/**
 * Tells which other peers have this peer's writes (`holders.ts`), if this peer is a *full replica*:
 * a member that stores every key, as a browser in a group does.
 *
 * A full replica acknowledges its own writes. So when the outbox is done with a write, and calls it
 * "delivered", the write may be only on this peer's disk. Hints do not reveal that, because a full
 * replica makes none for the members who are absent during a write. Instead it has two *dirty
 * bits*, each for all its writes together (`dynamo/protocol/serverless/unshared-writes.ts`). One is
 * set while some write may have reached no other member, and one while some write may have reached
 * no server.
 *
 * A full replica can still have some hints. It gets one when it does try to hand a copy to a member
 * who then fails to store it, as can happen while this peer leaves the group.
 */
import { none } from '../../../dynamo/core/containers/short-list.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { MemberPeer } from '../../../dynamo/protocol/roles/member-peer.ts'
import type { SyncState } from '../../api/sync.ts'
import { hasServers, servingServers } from '../../engine/driver/servers.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import type { Holders } from './holders.ts'

type WaysToOthers = Pick<CheckedPeerOptions, 'relays' | 'join' | 'lan'>

export class GroupHolders implements Holders {
  readonly #peer: MemberPeer
  readonly #options: WaysToOthers

  constructor(peer: MemberPeer, options: WaysToOthers) {
    this.#peer = peer
    this.#options = options
  }

  get areAllShared(): boolean {
    return this.#peer.unshared.areAllShared
  }

  get areAllOnServer(): boolean {
    return this.#isServer || (this.#hasServers && this.#peer.unshared.areAllOnServer)
  }

  get handedBytes(): number {
    return this.#peer.moves.progress.give.bytesDone
  }

  get awaitsServer(): boolean {
    return !this.#isServer && this.#hasServers
  }

  /**
   * True if a delivered write may have no acknowledgement but this device's own, and so would be
   * lost with its storage. It is false on a server, which is expected to keep its disk.
   */
  get hasSelfAcknowledged(): boolean {
    return !this.#isServer && !this.areAllShared
  }

  /**
   * True if the outbox must hold a write until a server has it. A write that this peer has
   * coordinated stays in its replica for good, so it need not fill the outbox while the server is
   * away. This peer coordinates all its own writes, except while it is leaving.
   */
  needsOutbox(coordinator: PeerId | undefined): boolean {
    return coordinator !== this.#peer.self
  }

  stateOf(): SyncState {
    if (this.areAllOnServer) return 'on the server'
    return servingServers(this.#peer).some(server => this.#peer.isReachable(server))
      ? 'saved here'
      : 'waiting for the network'
  }

  laggingKeys(): readonly never[] {
    return none
  }

  /**
   * Returns a check to poll. It is true once the writes made so far have reached a server if one
   * is known, and otherwise another member or a mailbox. `exceptedName` is a key that the caller
   * does not wait for, as a string (`toMapKey`). If only that key has unsent writes, the check is
   * true at once.
   */
  checkOfSent(exceptedName: string | undefined): () => boolean {
    const areOnServer = this.#peer.unshared.checkOfServers(exceptedName)
    const areAtOthers = this.#peer.unshared.checkOfOthers(exceptedName)
    return () => {
      if (this.awaitsServer) return areOnServer()
      return !this.#sendsToOthers || areAtOthers()
    }
  }

  /**
   * True if this key's copy may be the only one. While `hasSelfAcknowledged` is true, that holds
   * for every key, because a dirty bit does not say which keys it is for.
   */
  mayBeOnlyHere(key: Uint8Array): boolean {
    return this.#peer.hints.holds(key) || this.hasSelfAcknowledged
  }

  /**
   * Counts the keys that might be lost if this storage were deleted.
   *
   * Until this peer has left the group, that is every key. Ben may have had all of them last week,
   * but he may have deleted his data since. When this peer leaves, it hands its copies to its
   * *heirs*, the members who stay. They confirm the copies during that departure, so their word is
   * recent. After that, only the copies with a hint are at risk, since no heir may have them.
   *
   * The writes that this peer is still coordinating always count.
   */
  keysAtRisk(): number {
    const { departure, index, hints, coordinator } = this.#peer
    const hinted = hints.waiting().reduce((total, { count }) => total + count, 0)
    return coordinator.size + (departure.areCopiesWithHeirs ? hinted : index.keys)
  }

  /**
   * Makes this peer keep its copies after it has handed them over. It leaves the ring because its
   * user signs out, and that sign-out may still be refused. The user then goes on working, and her
   * reads come from this replica alone, so nothing may be missing there.
   */
  beforeLeaving(): void {
    this.#peer.transfer.keepsCopies = true
  }

  /**
   * False if a write is at its goal on this peer: on a peer that has no way to any other, and on a
   * server outside a group. A script of an earlier release is a server too, but nobody in its group
   * gets its writes once it has ended.
   */
  get #sendsToOthers(): boolean {
    const { relays, join, lan } = this.#options
    if (relays.length > 0) return true
    return !this.#isServer && (lan || join.length > 0 || this.#peer.view.size > 1)
  }

  get #isServer(): boolean {
    return this.#peer.isDurable(this.#peer.self)
  }

  get #hasServers(): boolean {
    return hasServers({ ringPeer: this.#peer })
  }
}
