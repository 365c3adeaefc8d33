/**
 * The base class of both roles of a peer: the client (`client-peer.ts`), and the member that holds
 * copies (`member-peer.ts`). Both know the members, and make requests.
 *
 * A peer holds state machines, and passes each message and each event to those that it concerns. It
 * is synchronous, and has no clock, randomness or I/O of its own. Every call belongs to a step that
 * `store/engine/driver/driver.ts` began with `io.begin`, in production and in the simulator alike.
 *
 * The peer is also the container of its machines: each gets `this` as its `dependencies`, and finds
 * the others there by their field names.
 *
 * `receive` is the entry for messages, and `dispatch` hands each to its machine. `connected` and
 * `disconnected` are the entries for the network's events. Methods such as `reachabilityChanged`
 * and `membersChanged` are called by one machine, and pass its event on to the others. Each machine
 * is explained in its own file.
 */
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { isStoreError } from '../../core/errors.ts'
import type { PeerId, ReplicaId } from '../../core/identifiers.ts'
import { heldSiblingsMax, partBytesMaxDefault } from '../../core/limits.ts'
import type { MemberStatus } from '../../core/members/member-status.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import type { Prng } from '../../core/prng.ts'
import type { Ring } from '../../core/ring/ring.ts'
import type { WriteCheck } from '../../core/write-check.ts'
import { Absence, type AbsenceDependencies } from '../absence/absence.ts'
import { Cutoffs, type CutoffsOptions } from '../access/cutoffs.ts'
import { Gate } from '../access/gate.ts'
import { Islands } from '../access/islands.ts'
import { Revocations, type RevocationsOptions } from '../access/revocations.ts'
import { DamagedRows, type DamagedRowsDependencies } from '../anti-entropy/damaged-rows.ts'
import { Followers } from '../feed/followers.ts'
import type { BatchOperation, ScannedRow } from '../machine/effect.ts'
import { Io } from '../machine/io.ts'
import { Witness } from '../machine/witness.ts'
import { ClusterTime } from '../membership/cluster-time.ts'
import { FailureDetector } from '../membership/failure-detector.ts'
import type { ClusterConfiguration, Greeting } from '../membership/hello.ts'
import {
  Membership,
  type MembershipOptions,
  type MembershipDependencies
} from '../membership/membership.ts'
import { Neighbourhood, type NeighbourhoodOptions } from '../membership/neighbourhood.ts'
import { Recognition } from '../membership/recognition.ts'
import type { ViewRings } from '../membership/rings.ts'
import { Rpc } from '../membership/rpc.ts'
import { ServerClocks } from '../membership/server-clocks.ts'
import { ViewPolling } from '../membership/view-polling.ts'
import type { StoredHashes } from '../partition/partition-sums.ts'
import type { Routing } from '../partition/routing.ts'
import type { VisitedDependencies } from '../presence/visited-room.ts'
import { Rooms } from '../presence/rooms.ts'
import { Equivocations } from '../replica/equivocations.ts'
import { forgeryIn } from '../replica/forged-messages.ts'
import { Affinity } from '../requests/affinity.ts'
import {
  CoordinatorHealth,
  type CoordinatorHealthDependencies
} from '../requests/coordinator-health.ts'
import { FailoverBudget, failoversAtOnceMax } from '../requests/failover-budget.ts'
import { HedgeBudget } from '../requests/hedging.ts'
import { WriteOrder } from '../requests/write-order.ts'
import { OpenReads } from '../requests/open-reads.ts'
import { beginPuts, type NumberedPut } from '../requests/put-pages.ts'
import type { OpenPut, PutRequest, PutRequestDependencies } from '../requests/put-request.ts'
import type { ReadDependencies } from '../requests/quorum-read.ts'
import { WatchRequests } from '../requests/watch-requests.ts'
import { isReply, type Message, type MessageOf, type Reply } from '../wire/messages.ts'
import type { Placement } from '../../core/members/former-placement.ts'
import { WireVersions } from '../wire/versions.ts'
import { Orphans } from '../serverless/orphans.ts'
import type { FirstSyncRows } from '../serverless/first-sync.ts'

/** Who a peer is, what its storage holds, and its limits. */
export interface RingPeerOptions
  extends
    MembershipOptions,
    RevocationsOptions,
    CutoffsOptions,
    Pick<NeighbourhoodOptions, 'ringOf' | 'neighboursMax'> {
  readonly configuration: ClusterConfiguration
  /** The weight and zone to move to from those in `own`. @default no change */
  readonly placement?: Placement | undefined
  /**
   * The first *epoch* that no earlier run has reserved. Each new copy of a key gets the next epoch,
   * which makes it a new actor in the key's vector clock.
   */
  readonly epochLease: number
  /** The digest of the last ring whose transfers had ended here, or empty. */
  readonly settledRing: string
  /** Replica id for new dots; see `membership/minting-id.ts`. @default the own one */
  readonly mintingId?: ReplicaId
  /** The hints that the storage had at the start. */
  readonly hintRows: readonly ScannedRow[]
  /** The stored Merkle hashes of the partitions. */
  readonly hashes: StoredHashes
  /** The stored row at `contactKey`, from which `ClusterTime` and `Absence` resume. */
  readonly contactRow: Uint8Array | undefined
  /** The stored row at `unreceivedKey`, with the partitions that this peer has not received. */
  readonly unreceivedRow?: Uint8Array | undefined
  /**
   * The stored row at `unsharedKey`, which says whether others may lack a write of this full
   * replica.
   */
  readonly unsharedRow?: Uint8Array | undefined
  readonly firstSyncRows?: FirstSyncRows | undefined
  /** True if a new storage is a newcomer's (`serverless/first-sync.ts`). @default false */
  readonly joinsGroup?: boolean
  /** @default `gravesBytesMaxDefault` */
  readonly gravesBytesMax?: number
  /** Storage keys of the rows that the start found damaged. */
  readonly damagedRows?: readonly Uint8Array[]
  /** Rows of the store that never change. They are written again if they are found damaged. */
  readonly fixedRows?: readonly BatchOperation[]
  /** The peers to join by: their ids, or their addresses where those have none. */
  readonly entryPeers?: readonly string[]
  /** True if this peer finds the other members at relays alone. */
  readonly meetsAtRelays?: boolean
  /** True if members that this peer never meets may share its data. @default false */
  readonly hasMailbox?: boolean
  readonly keysMax?: number
  /** True for a key that may exceed `keysMax` by `spareKeysMax`. @default none may */
  readonly isSpareKey?: (key: Uint8Array) => boolean
  /** The application's validator of writes. @default none */
  readonly writeCheck?: WriteCheck
  /**
   * A record with more bytes of values than this is sent in parts.
   * @default `partBytesMaxDefault`
   */
  readonly partBytesMax?: number
  /** Age at which a tombstone that all owners hold is reaped. */
  readonly tombstoneGraceMs: number
}

/** A request or a lease that waits for other peers. */
export interface OpenRequest {
  reachable(peer: PeerId): void
  unreachable(peer: PeerId): void
  ringChanged?(): void
}

/** A message that only the owner of a key gets. */
export type OwnerMessage = MessageOf<
  | 'forward-put'
  | 'stray-put'
  | 'replicate'
  | 'fetch'
  | 'fetch-range'
  | 'follow-list'
  | 'handoff'
  | 'inspect'
  | 'compare'
  | 'compare-graves'
  | 'fetch-graves'
  | 'flush-backup'
  | 'gaps-query'
  | 'reap'
  | 'transfer-done'
  | 'transfer-query'
>

/** What the machines that run in both roles depend on, including their needs of `member`. */
type CommonDependencies = AbsenceDependencies &
  CoordinatorHealthDependencies &
  DamagedRowsDependencies &
  VisitedDependencies &
  MembershipDependencies &
  PutRequestDependencies &
  ReadDependencies

export abstract class CommonPeer implements Routing {
  /** The machines that only a member has. */
  abstract readonly member: CommonDependencies['member']
  readonly self: PeerId
  readonly routing: Routing = this
  readonly io: Io
  readonly random: Prng
  readonly fixedRows: readonly BatchOperation[]
  /** A record with more bytes of values than this is sent in parts. */
  readonly partBytesMax: number
  /**
   * The most siblings that a replica holds of one key. The simulator lowers it, so that a flood
   * reaches it cheaply.
   */
  heldSiblingsMax: number = heldSiblingsMax
  /**
   * True if this peer finds the other members at relays alone. Such a peer does not wait to join an
   * existing ring. It starts a ring of its own, which merges with those of the peers that it meets.
   */
  readonly meetsAtRelays: boolean
  readonly hasMailbox: boolean
  readonly writeCheck: WriteCheck
  /** The log of protocol violations by other peers. */
  readonly witness: Witness
  /** Detects two different values under one dot. */
  readonly equivocations: Equivocations
  /** Admits peers by their tickets. `revocations`, `cutoffs` and `islands` can end a ticket. */
  readonly gate: Gate
  readonly revocations: Revocations
  readonly cutoffs: Cutoffs
  readonly islands: Islands
  readonly time: ClusterTime
  readonly clocks: ServerClocks
  readonly detector: FailureDetector
  readonly rpc: Rpc
  readonly neighbourhood: Neighbourhood
  readonly membership: Membership
  readonly viewPolling: ViewPolling
  /** Notices that the cluster was rebuilt with new servers under the same name. */
  readonly recognition: Recognition
  /**
   * The open puts of this peer's callers. The next five fields choose the puts' coordinators, limit
   * their retries, and keep their order.
   */
  readonly puts: InFlightMap<number, OpenPut> = new InFlightMap()
  readonly affinity: Affinity | undefined
  readonly health: CoordinatorHealth
  readonly hedges: HedgeBudget = new HedgeBudget()
  readonly failovers: FailoverBudget
  readonly writeOrder: WriteOrder<OpenPut> = new WriteOrder()
  arePutsHeld = false
  /** Is told how long each put took. A client's network sets it, to notice a slow gateway. */
  putTook: ((ms: number) => void) | undefined
  readonly reads: OpenReads
  readonly watches: WatchRequests
  /** The consumers of lists' change feeds. They have nothing to do with follower tabs. */
  readonly followers: Followers
  readonly rooms: Rooms
  readonly absence: Absence
  readonly damaged: DamagedRows
  readonly wireVersions: WireVersions = new WireVersions()
  /** Remembers which partitions are orphaned, so that a reader learns that data may be missing. */
  readonly orphans: Orphans = new Orphans()
  protected readonly damagedAtStart: readonly Uint8Array[]

  constructor(options: RingPeerOptions) {
    const { own, contactRow } = options
    this.self = options.signer.peerId
    this.random = options.random
    this.io = new Io(options.random.fork('tokens').uint32())
    this.fixedRows = options.fixedRows ?? []
    this.partBytesMax = options.partBytesMax ?? partBytesMaxDefault
    this.writeCheck = options.writeCheck ?? { validator: undefined }
    this.meetsAtRelays = options.meetsAtRelays === true
    this.hasMailbox = options.hasMailbox === true
    this.witness = new Witness(this)
    this.equivocations = new Equivocations(this)
    this.gate = new Gate(this, options)
    this.revocations = new Revocations(this, options)
    this.cutoffs = new Cutoffs(this, options)
    this.islands = new Islands(this)
    this.time = new ClusterTime(contactRow, options.tombstoneGraceMs)
    this.clocks = new ServerClocks(this)
    this.detector = new FailureDetector(this)
    this.rpc = new Rpc(this)
    this.neighbourhood = new Neighbourhood(this, options)
    this.membership = new Membership(this, options)
    this.viewPolling = new ViewPolling(this)
    this.recognition = new Recognition(this)
    this.affinity = own.durable ? undefined : new Affinity()
    this.failovers = new FailoverBudget(this.io, failoversAtOnceMax.ofCaller)
    this.health = new CoordinatorHealth(this)
    this.reads = new OpenReads(this)
    this.watches = new WatchRequests(this)
    this.followers = new Followers(this)
    this.rooms = new Rooms(this)
    this.absence = new Absence(this, contactRow)
    this.damaged = new DamagedRows(this)
    this.damagedAtStart = options.damagedRows ?? []
  }

  abstract start(): void

  /** Leaves for good. `heirs` are the other members at the time when it was asked to. */
  abstract leave(heirs: readonly PeerId[]): void

  put(puts: readonly NumberedPut[]): void {
    beginPuts(this, puts)
  }

  /** The pages that the open puts of this peer's callers are in. */
  putRequests(): ReadonlySet<PutRequest> {
    return new Set([...this.puts.values()].map(({ request }) => request as PutRequest))
  }

  /** Holds new puts back, or lets them go. A client does so while it compares gateways. */
  holdPuts(areHeld: boolean): void {
    this.arePutsHeld = areHeld
    for (const put of this.putRequests()) put.resume()
  }

  /**
   * Call when the caller has stopped waiting. The call then gets no `settle` effect, by which its
   * result would have been delivered.
   */
  abandon(call: number): void {
    this.reads.byCall.get(call)?.end()
    const put = this.puts.get(call)
    put?.request?.abandon(put)
  }

  /**
   * Takes a message. A member's message is checked for forgery, and counts as a sign of life. A
   * client's must pass `fromClient`. A `StoreError` other than `ERR_INTERNAL` drops the message,
   * and is only counted.
   */
  receive(from: PeerId, message: Message): void {
    const isMember = this.gate.isMember(from)
    if (isMember && from !== this.self) {
      const forgery = forgeryIn(message)
      if (forgery !== undefined)
        return this.witness.accuse(forgery.kind, from, forgery.evidence, forgery.key)
      this.absence.met(from)
      this.detector.heard(from)
      this.clocks.heard(from)
    }
    try {
      const allowed = isMember ? message : this.fromClient(from, message)
      if (allowed === undefined) return
      if (isReply(allowed)) this.rpc.replied(from, allowed)
      else this.dispatch(from, allowed)
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      this.io.count(`refused.${error.code}`)
    }
  }

  protected dispatch(from: PeerId, message: Exclude<Message, Reply>): void {
    switch (message.type) {
      case 'ping':
        return this.absence.pinged(from, message)
      case 'pong':
        this.member?.evictions.seen(message.seen)
        this.detector.ponged(from, message.id)
        return this.absence.ponged(from, message)
      case 'view-summary':
      case 'view-records':
        return this.recognition.receive(from, message)
      case 'recognise':
        return this.recognition.answer(from, message)
      case 'tickets':
        this.revocations.receive(from, message)
        return this.gate.renewed(from, message.ticket)
      case 'cutoffs':
        return this.cutoffs.receive(from, message)
      case 'island':
        return this.islands.receive(from, message)
      case 'clock':
        // A message without a time asks for this peer's time.
        return message.wallMs === 0
          ? this.clocks.tell(from, message.askedMs)
          : this.clocks.told(from, message)
      case 'visit':
        return this.member?.hosting.visit(from, message)
      case 'list-changed':
        return this.followers.pushed(from, message)
      default:
        return this.serve(from, message)
    }
  }

  /** Takes a message of a peer that is no member. Returns it if it is a request to be served. */
  protected abstract fromClient(from: PeerId, message: Message): Message | undefined

  /** Takes a message about the copies that this peer holds. */
  protected abstract serve(from: PeerId, message: OwnerMessage): void

  /** Call when a connection to an admitted peer has opened. `greeting` is from its hello. */
  connected(peer: PeerId, greeting: Greeting | undefined): void {
    if (greeting?.version !== undefined) this.wireVersions.set(peer, greeting.version)
    const isMember = this.gate.connected(peer, greeting)
    this.clocks.tell(peer)
    this.revocations.connected(peer)
    this.cutoffs.connected(peer)
    this.islands.connected(peer)
    if (!isMember) return
    this.absence.met(peer, greeting?.timeMs)
    this.recognition.connected(peer, greeting?.member, greeting?.members)
    this.detector.connected(peer)
    this.reviewFeeds()
    this.rooms.review(peer)
  }

  disconnected(peer: PeerId): void {
    this.wireVersions.delete(peer)
    this.gate.disconnected(peer)
    this.recognition.disconnected(peer)
    this.clocks.disconnected(peer)
    this.islands.disconnected(peer)
    this.detector.disconnected(peer)
    if (this.view.get(peer) === undefined) this.detector.forget(peer)
    this.followers.disconnected(peer)
    for (const lease of this.watches.leases.values()) lease.unsent(peer)
    this.rooms.review(peer)
    // A put may go on waiting for a peer that is suspected to be down, as long as an answer can
    // still come over their connection. That connection is gone now.
    for (const put of this.putRequests()) put.unreachable(peer)
  }

  /**
   * Sets the servers through which a client reaches the other members. With none, it connects
   * directly. A member that thereby becomes *distant* (this peer keeps no standing connection to
   * it) counts as reachable until the next dial.
   */
  useGateways(gateways: readonly PeerId[]): void {
    const before = this.view.present.map(peer => ({
      peer,
      wasDistant: this.neighbourhood.isDistant(peer),
      wasReachable: this.isReachable(peer)
    }))
    this.neighbourhood.useGateways(gateways)
    for (const { peer, wasDistant, wasReachable } of before) {
      if (!wasDistant && this.neighbourhood.isDistant(peer)) this.detector.trust(peer)
      else if (wasReachable && !this.isReachable(peer)) this.reachabilityChanged(peer, false)
    }
  }

  /** Call when the time has reached `io.deadline()`. */
  wake(): void {
    this.io.wake()
  }

  // Events of one machine that concern others.

  abstract viewsAgreed(): void

  /**
   * Called when this peer's storage turns out to have been rolled back, as by a restore from a
   * backup. `replica` is its new replica id.
   */
  abstract rolledBack(replica: ReplicaId): void

  reachabilityChanged(peer: PeerId, reachable: boolean): void {
    this.io.report({ type: 'reachability', peer, reachable })
    this.rooms.review(peer)
    if (reachable) this.peerReachable(peer)
    else {
      this.rpc.unreachable(peer)
      this.peerUnreachable(peer)
    }
    this.reviewFeeds()
  }

  membersChanged(peers: readonly PeerId[]): void {
    const { areOtherRings, reachableAgain } = this.neighbourhood.update(this.view, peers)
    if (areOtherRings) {
      this.ringsChanged()
      for (const request of this.openRequests()) request.ringChanged?.()
      this.reviewFeeds()
    }
    for (const peer of reachableAgain) this.detector.trust(peer)
  }

  protected peerReachable(peer: PeerId): void {
    for (const request of this.openRequests()) request.reachable(peer)
  }

  protected peerUnreachable(peer: PeerId): void {
    for (const request of this.openRequests()) request.unreachable(peer)
  }

  protected ringsChanged(): void {
    this.rooms.review()
  }

  protected reviewFeeds(): void {
    this.followers.review()
  }

  protected *openRequests(): Iterable<OpenRequest> {
    yield* this.putRequests()
    for (const open of [this.reads.byCall, this.watches.leases]) yield* open.values()
  }

  // The cluster as this peer sees it.

  get view(): MembershipView {
    return this.membership.view
  }

  get status(): MemberStatus {
    return this.membership.status
  }

  /** True while a member joins, leaves, or changes its weight or zone. */
  get isMoving(): boolean {
    const { serving, next } = this.rings()
    return serving !== next
  }

  ring(): Ring {
    return this.neighbourhood.rings.next
  }

  rings(): ViewRings {
    return this.neighbourhood.rings
  }

  opinion(peer: PeerId): 'self' | 'reachable' | 'suspect' | 'unknown' {
    return peer === this.self ? 'self' : this.detector.opinion(peer)
  }

  isReachable(peer: PeerId): boolean {
    return peer === this.self || this.detector.isReachable(peer)
  }

  isDurable(peer: PeerId): boolean {
    return this.view.get(peer)?.durable === true
  }

  isJoining(peer: PeerId): boolean {
    return this.view.get(peer)?.status === 'joining'
  }

  isLeaving(): boolean {
    return this.status === 'leaving'
  }

  /** True while this peer rejoins after a long absence (`absence/rejoin.ts`). */
  isClosed(): boolean {
    return this.absence.rejoin !== undefined
  }
}
