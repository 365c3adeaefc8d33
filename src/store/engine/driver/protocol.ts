/**
 * A facade over the protocol. The folders that serve callers know the protocol only through this
 * class, so its inner parts can change without them.
 *
 * Getters read the state machine (`RingPeer`) directly. Calls that can emit effects run inside a
 * `step` of the driver, which performs those effects. `peer.member` is `undefined` for a client,
 * which has no replica. A *full replica* stores every key, and a partition is *orphaned* if its
 * owners have never received it, because all earlier owners are gone.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId, ReplicaId } from '../../../dynamo/core/identifiers.ts'
import { listPrefix, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import type { Position } from '../../../dynamo/protocol/feed/cursor.ts'
import { Follower } from '../../../dynamo/protocol/feed/follower.ts'
import { spawn } from '../../../dynamo/protocol/machine/task.ts'
import { takeMintingId } from '../../../dynamo/protocol/membership/minting-id.ts'
import {
  isFullReplica,
  fitCoordinators,
  reliedOnAmong,
  areUnproven,
  ownersOf,
  partitionOfKey,
  partitionOfList
} from '../../../dynamo/protocol/partition/routing.ts'
import type { NumberedPut } from '../../../dynamo/protocol/requests/put-pages.ts'
import type { Watched } from '../../../dynamo/protocol/requests/watched.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { PutCall } from '../../../dynamo/protocol/wire/messages.ts'
import { readsPages } from '../../../dynamo/protocol/wire/pages.ts'
import { countedOwners, writeQuorum } from './counted-peers.ts'
import type { Driver } from './driver.ts'
import { mayHaveOrphans } from '../../../dynamo/protocol/serverless/orphans.ts'
import type { GroupState } from '../../api/group.ts'

/** A read of one key, or of one page of a list. */
type ReadCall = Parameters<RingPeer['reads']['start']>[1]

/** Tells a caller that its step threw. */
type Failed = (error: StoreError) => void

/**
 * How long to wait for a server to flush its backup. This is a second longer than the server itself
 * waits for its bucket (`streamWaitMs`), so that its answer can arrive in time.
 */
const backupFlushMs = 6000

export class Protocol {
  readonly #peer: RingPeer
  readonly #driver: Driver
  readonly #startedWallMs: number
  /** The puts that begin in the next microtask. They wait for it so that they can share pages. */
  readonly #gatheredPuts: (NumberedPut & { readonly failed: Failed })[] = []

  constructor(ringPeer: RingPeer, driver: Driver, startedWallMs: number) {
    this.#startedWallMs = startedWallMs
    this.#peer = ringPeer
    this.#driver = driver
  }

  get peerId(): PeerId {
    return this.#peer.self
  }

  /** Names this peer's storage. It changes when the storage was emptied or rolled back. */
  get replicaId(): ReplicaId {
    return this.#peer.membership.record?.replica ?? ('0'.repeat(16) as ReplicaId)
  }

  /** The members that this peer knows. */
  get members(): RingPeer['view'] {
    return this.#peer.view
  }

  /** The other members that are connected, and answer. */
  get onlineMembers(): readonly PeerId[] {
    const peer = this.#peer
    return peer.view.present.filter(
      other => peer.detector.isConnected(other) && peer.isReachable(other)
    )
  }

  /** True for a server in island mode, and for its clients. */
  get isOnIsland(): boolean {
    return this.#peer.islands.servers.size > 0
  }

  get isCatchingUp(): boolean {
    return this.#peer.member?.catchUp.isUnderWay ?? false
  }

  /**
   * How far this peer's first download of its group's data is. Empty unless it is a full replica.
   */
  get syncProgress(): Pick<GroupState, 'firstSync' | 'isNewcomer' | 'syncedAt'> {
    const firstSync = this.#peer.member?.firstSync
    if (firstSync?.told === undefined) return {}
    const { state, isNewcomer, syncedAtMs } = firstSync
    // A newcomer who has synced with one member may still wait for the mailbox.
    if (isNewcomer) return { firstSync: state === 'none' ? state : 'partial', isNewcomer }
    return { firstSync: state, ...(syncedAtMs !== undefined && { syncedAt: syncedAtMs }) }
  }

  /** Call when this device has created the group, so that it has nothing to download. */
  founded(): void {
    this.#driver.step(() => this.#peer.member?.firstSync.founded())
  }

  /**
   * True for a full replica that has joined a group, and still waits for its data. A key that it
   * lacks is unknown, and not absent (`peer/service/newcomer.ts`).
   */
  get isNewcomer(): boolean {
    return this.#peer.member?.firstSync.isNewcomer === true
  }

  /** How far the first sync has come, whether or not this peer is still a newcomer. */
  get firstSyncState(): GroupState['firstSync'] {
    return this.#peer.member?.firstSync.state
  }

  /** Ends a newcomer's wait for the group's data. */
  noteArrival(): void {
    this.#driver.step(() => this.#peer.member?.firstSync.arrived())
  }

  /**
   * True for a full replica whose lists may lack any item: it is a newcomer, or its first download
   * has begun and not ended.
   */
  get isPartlySynced(): boolean {
    return this.isNewcomer || this.#peer.member?.firstSync.isPartial === true
  }

  /** Calls `listener` after each step that has changed {@link isPartlySynced}. */
  onFirstSyncChange(listener: () => void): void {
    let wasPartial = this.isPartlySynced
    this.#driver.onStepped.add(() => {
      if (wasPartial === this.isPartlySynced) return
      wasPartial = !wasPartial
      listener()
    })
  }

  /** True for a peer with a client's ticket. */
  get isClient(): boolean {
    return this.#peer.gate.isClient
  }

  /** True for a peer that may evict and revoke others. */
  get isOperator(): boolean {
    return this.#peer.gate.isOperator(this.#peer.membership.record?.ticket)
  }

  /** True from the beginning of this peer's departure on. */
  get isLeaving(): boolean {
    return this.#peer.status === 'leaving' || this.#peer.status === 'left'
  }

  /** True once this peer has exchanged views with a member. */
  get knowsMembers(): boolean {
    return this.#peer.membership.knowsMembers
  }

  /**
   * True for a joining peer that has met no member yet. It sees itself as the whole cluster, so it
   * must not report keys as absent.
   */
  get hasMetNobody(): boolean {
    return this.#peer.status === 'joining' && this.#peer.view.size <= 1
  }

  /** True while no other peer owns a partition. */
  get isOnlyOwner(): boolean {
    return this.#peer.ring().members.every(({ peerId }) => peerId === this.#peer.self)
  }

  /** True for a member of a fully replicated ring, whose own replica answers its calls. */
  get isFullReplica(): boolean {
    return isFullReplica(this.#peer)
  }

  /** True for a server that has the only replica of every key. */
  get isLoneServer(): boolean {
    const peer = this.#peer.member
    return peer !== undefined && this.isOnlyOwner && peer.isDurable(peer.self) && peer.isSteady
  }

  /** How often this peer was away for so long that tombstones may have been reaped. */
  get absences(): number {
    return this.#peer.absence.count
  }

  get tombstoneGraceMs(): number {
    return this.#peer.time.graceMs
  }

  /**
   * How far this peer's wall clock is ahead of the servers'. Subtract it from the wall time before
   * you check whether a value has expired.
   */
  get clockLeadMs(): number {
    return this.#peer.clocks.leadNowMs
  }

  /**
   * The latest cluster time that this peer has heard. Say that this peer is back after a month. Its
   * own cluster time stays a month behind until it has rejoined. Measured by that time, whatever it
   * stored before its absence would seem a month younger than it is. So the time that other peers
   * have reported during the rejoin counts here too.
   */
  get clusterMs(): number {
    return Math.max(this.#peer.time.latestMs, this.#peer.absence.rejoin?.reportedMs ?? 0)
  }

  /** True while this peer serves none of its copies, because it may have missed deletes. */
  get isClosed(): boolean {
    return this.#peer.isClosed()
  }

  /** The number of keys in this peer's replica. */
  get keys(): number {
    return this.#peer.member?.index.keys ?? 0
  }

  /** Bytes of values in one part of a record. */
  get partBytesMax(): number {
    return this.#peer.partBytesMax
  }

  partitionOf(key: Uint8Array): number {
    return partitionOfKey(this.#peer.ring(), key)
  }

  owners(key: Uint8Array): readonly PeerId[] {
    return ownersOf(this.#peer, key)
  }

  /**
   * The owners that a call with the default R or W may have to wait for. Closed tabs, for example,
   * are left out while a server is reachable. `counted-peers.ts` has all the rules.
   */
  countedOwners(key: Uint8Array): readonly PeerId[] {
    return countedOwners(this.#peer, key)
  }

  /**
   * True if a read's answer may lack acknowledged writes. `replied` lists the peers that have
   * answered. For example, the answer is unproven if the only owner among them is this browser,
   * which may have missed writes while it was closed. The check applies only to answers to which
   * this peer's own replica has contributed.
   */
  isUnproven(key: Uint8Array, replied: readonly string[]): boolean {
    if (!replied.includes(this.peerId)) return false
    return areUnproven(this.#peer, this.partitionOf(key), replied, () => this.holds(key))
  }

  /**
   * True if the list may lack any item, because its owners have said that they never received its
   * partition. At a full replica, it is true during the first download.
   */
  isOrphaned(list: Uint8Array): boolean {
    // A full replica answers its own reads, so no other owner reports to it. What it has recorded
    // from its own earlier answers may be outdated, so only the state of its first download counts.
    if (this.isPartlySynced || this.isFullReplica) return this.isPartlySynced
    const { orphans } = this.#peer
    return orphans.size > 0 && orphans.has(partitionOfList(this.#peer.ring(), listPrefix(list)))
  }

  /** True if a cached copy of the key may be its last copy, because its owners are gone. */
  mayHaveLastCopy(key: Uint8Array): boolean {
    const { orphans } = this.#peer
    return (
      (orphans.size > 0 && orphans.has(this.partitionOf(key))) ||
      (!this.isClient && mayHaveOrphans(this.#peer))
    )
  }

  /** The owners whose copies this peer relies on. A full replica relies on its own alone. */
  ownersReliedOn(key: Uint8Array): readonly PeerId[] {
    return reliedOnAmong(this.#peer, this.owners(key))
  }

  /**
   * True if the key's owners are all servers that are at hand and check a put's condition. Otherwise
   * only a read knows what to make of fallbacks, hints and tabs.
   */
  takesConditionalPut(key: Uint8Array): boolean {
    const peer = this.#peer
    const isFit = (owner: PeerId): boolean =>
      peer.isDurable(owner) &&
      (owner === peer.self || (peer.isReachable(owner) && readsPages(peer.wireVersions, owner)))
    const isSteady = !peer.isMoving && !peer.isClosed() && !this.hasHint(key)
    const owners = ownersOf(peer, key)
    return isSteady && owners.length > 0 && owners.every(isFit)
  }

  /**
   * The connected servers that own this key, and can coordinate its puts. The outbox picks one of
   * them when it sends several writes without waiting, and that server keeps the writes in order.
   *
   * Servers with a direct connection come before those behind a gateway. Servers that this peer
   * avoids for being slow are left out, unless there are no others.
   */
  orderingCoordinators(key: Uint8Array): readonly PeerId[] {
    const peer = this.#peer
    const isFar = (owner: PeerId): number => Number(peer.neighbourhood.isBehindGateway(owner))
    const owners = this.ownersReliedOn(key)
    const able = fitCoordinators(peer, owners)
      .filter(owner => peer.wireVersions.has(owner))
      .toSorted((a, b) => isFar(a) - isFar(b))
    const quick = able.filter(owner => !peer.health.isAvoided(owner, owners))
    return quick.length > 0 ? quick : able
  }

  /**
   * Returns the number of acknowledgements that a put waits for, if its caller does not insist on
   * `w`. That is `w`, or less if the ring has too few members that can be expected to answer.
   */
  writeQuorum(key: Uint8Array, w: number): number {
    return writeQuorum(this.#peer, key, w)
  }

  /** True while this peer owes its copy of the key to an owner. */
  hasHint(key: Uint8Array): boolean {
    return this.#peer.member?.hints.holds(key) === true
  }

  /**
   * True if this peer's replica has the key's copy, or is about to, so that no cached copy is
   * needed. For that, this peer must be up, own the key in both the serving and the next ring, and
   * have received the whole partition.
   */
  holds(key: Uint8Array): boolean {
    const peer = this.#peer.member
    if (peer === undefined) return false
    const { serving, next } = peer.rings()
    const partition = partitionOfKey(next, key)
    const isOwner = next.isOwner(peer.self, partition) && serving.isOwner(peer.self, partition)
    // A list item that other owners lack needs a cached copy too, so that a range read finds it.
    if (partsOf(key) !== undefined && peer.hints.holds(key)) return false
    return isOwner && peer.status === 'up' && !peer.gaps.isIn(partition)
  }

  /** True unless this peer has become an owner of the key without receiving its partition. */
  hasReceived(key: Uint8Array): boolean {
    return this.#peer.member?.lineage.isOrphaned(this.partitionOf(key)) !== true
  }

  /** Begins a read. Its outcome settles the call with this number. */
  read(call: number, read: ReadCall, failed: Failed): void {
    this.#driver.begin(() => this.#peer.reads.start(call, read), failed)
  }

  /** Begins a write. Its outcome settles the call with this number. */
  put(call: number, put: PutCall, failed: Failed): void {
    if (this.#gatheredPuts.push({ call, put, failed }) > 1) return
    void Promise.resolve().then(() => {
      const puts = this.#gatheredPuts.splice(0)
      this.#driver.begin(
        () => this.#peer.put(puts),
        error => puts.forEach(each => each.failed(error))
      )
    })
  }

  /** Ends the read or write of a caller who no longer waits. */
  abandon(call: number): void {
    const at = this.#gatheredPuts.findIndex(each => each.call === call)
    if (at >= 0) this.#gatheredPuts.splice(at, 1)
    this.#peer.abandon(call)
  }

  /** Subscribes to changes at an owner, unless this peer has done so already. */
  follow(watched: Watched): void {
    this.#driver.step(() => this.#peer.watches.follow(watched))
  }

  unfollow(watched: Watched): void {
    this.#peer.watches.unfollow(watched)
  }

  /** True while an owner sends notifications. */
  isFollowed(watched: Watched): boolean {
    return this.#peer.watches.isFollowed(watched)
  }

  /**
   * Begins to read the change feed of the list with this prefix. The event `watched-changed` with
   * this name tells of each page. The returned `Follower` is the reader's place in that feed, and
   * has nothing to do with a follower tab.
   */
  followList(prefix: Uint8Array, start: Position | 'now', name: string, r: number): Follower {
    const anyItem = concatBytes(prefix, Uint8Array.of(0))
    const isOneOwnerEnough = (): boolean => Math.min(r, this.countedOwners(anyItem).length) <= 1
    const follower = new Follower(this.#peer, { prefix, start, name, isOneOwnerEnough })
    this.#driver.step(() => this.#peer.followers.add(follower))
    return follower
  }

  /** Call when the reader has handled the current page of the feed, so that the next can follow. */
  proceed(follower: Follower): void {
    this.#driver.step(() => follower.proceed())
  }

  unfollowList(follower: Follower): void {
    this.#driver.step(() => this.#peer.followers.delete(follower))
  }

  /**
   * Enters a *visitor* of this peer, which is a participant of a presence room, into that room.
   * Later calls change its state, or say that it is still there.
   */
  showVisitor(...visitor: Parameters<RingPeer['rooms']['show']>): void {
    this.#driver.step(() => this.#peer.rooms.show(...visitor))
  }

  /** A room in which this peer has a visitor. */
  roomState(room: Uint8Array): ReturnType<RingPeer['rooms']['stateOf']> {
    return this.#peer.rooms.stateOf(room)
  }

  /** The owner that sends the notifications of a watch, which may be this peer. */
  leaseOwner(watched: Watched): PeerId | undefined {
    return this.#peer.watches.ownerOf(watched)
  }

  /**
   * Asks the connected servers to send their commits to their continuous backups. Returns a
   * function to poll, which is true once each server has answered or timed out.
   */
  flushBackups(): () => boolean {
    const peer = this.#peer
    const servers = new Set(
      this.onlineMembers.filter(other => peer.isDurable(other) && peer.wireVersions.has(other))
    )
    this.#driver.step(() => {
      for (const server of servers)
        spawn(
          peer.rpc.call(
            server,
            id => ({ type: 'flush-backup', id }),
            'flushed-backup',
            backupFlushMs
          ),
          () => servers.delete(server)
        )
    })
    return () => servers.size === 0
  }

  /**
   * From now on, this server answers `flushBackups` by calling `flush`, and replying when that has
   * resolved. `flush` must never reject.
   */
  serveBackupFlushes(flush: () => Promise<void>): void {
    const flushes = this.#peer.member?.backupFlushes
    if (flushes) flushes.flush = answer => void flush().then(() => this.#driver.step(answer))
  }

  /** Reports a row that was found damaged outside the protocol, so that other owners refill it. */
  damaged(row: Uint8Array): void {
    this.#driver.step(() => this.#peer.damaged.found([row]))
  }

  start(): void {
    this.#driver.step(() => this.#peer.start())
  }

  /** Tells the cluster where this peer can be dialled. */
  announce(addresses: readonly string[]): void {
    this.#driver.step(() => this.#peer.membership.setAddresses(addresses))
  }

  /** Shows a renewed ticket to the connected peers. */
  present(ticket: Parameters<RingPeer['gate']['present']>[0]): void {
    this.#driver.step(() => this.#peer.gate.present(ticket))
  }

  /** Sends the deferred copies, because the network is about to end. */
  flushDeferredCopies(): void {
    this.#driver.step(() => this.#peer.member?.deferredCopies.releaseAll())
  }

  /**
   * Stores the Merkle hashes of the partitions, and takes no further step. Resolves when the
   * storage is idle.
   */
  stop(): Promise<void> {
    this.#driver.step(() => this.#peer.member?.index.hashes.flush())
    return this.#driver.stop()
  }

  /**
   * Returns the last write of a run. It saves the *minting id*, under which this run's writes
   * appear in vector clocks, so that the next run can go on with that id. A client has no such id,
   * so its last write only deletes any saved one (`takeMintingId`).
   */
  mintingIdRow(): StorageOperation {
    return this.#peer.member?.mintingIdRow(this.#startedWallMs) ?? takeMintingId
  }
}
