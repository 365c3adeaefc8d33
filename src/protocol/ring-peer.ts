/**
 * One peer of the ring. It holds the state machines, and passes each message and each event to
 * those that it concerns.
 *
 * It is synchronous, and has no clock, randomness or I/O of its own. Every call belongs to a step
 * that `store/engine/driver.ts` began with `io.begin`, in production and in the simulator alike.
 */
import { isStoreError } from '../core/errors.ts'
import type { PeerId, ReplicaId } from '../core/identifiers.ts'
import { InFlightMap } from '../core/containers/in-flight-map.ts'
import type { MemberStatus } from '../core/members/member-record.ts'
import type { MembershipView } from '../core/members/membership-view.ts'
import type { Prng } from '../core/prng.ts'
import type { Ring } from '../core/ring/ring.ts'
import { Absence } from './absence/absence.ts'
import { Departure } from './absence/departure.ts'
import { GraveExchange } from './absence/grave-exchange.ts'
import { Cutoffs, type CutoffsOptions } from './access/cutoffs.ts'
import { Gate } from './access/gate.ts'
import { Quotas } from './access/quotas.ts'
import { Revocations, type RevocationsOptions } from './access/revocations.ts'
import { AntiEntropy } from './anti-entropy/anti-entropy.ts'
import { DamagedRows } from './anti-entropy/damaged-rows.ts'
import { scrub } from './anti-entropy/scrub.ts'
import { TombstoneReaper } from './anti-entropy/tombstone-reaper.ts'
import { FeedServer } from './feed/feed-server.ts'
import { Followers } from './feed/followers.ts'
import { ListLogs } from './feed/list-logs.ts'
import { ListSizes } from './feed/list-sizes.ts'
import { LivePages } from './feed/live-pages.ts'
import { Completion } from './handoff/completion.ts'
import { Gaps } from './handoff/gaps.ts'
import { HintedHandoff } from './handoff/hinted-handoff.ts'
import { MoveTally } from './handoff/move-tally.ts'
import { receiveHandoff } from './handoff/receiver.ts'
import { Sender } from './handoff/sender.ts'
import { Transfer } from './handoff/transfer.ts'
import type { Inspector } from './inspection/inspector.ts'
import { AdmissionControl } from './machine/admission-control.ts'
import type { BatchOperation, ScannedRow } from './machine/effect.ts'
import { Io } from './machine/io.ts'
import { spawn } from './machine/task.ts'
import { ClientViews } from './membership/client-views.ts'
import { ClusterTime } from './membership/cluster-time.ts'
import { FailureDetector } from './membership/failure-detector.ts'
import type { ClusterConfiguration, Greeting } from './membership/hello.ts'
import { Membership, type MembershipOptions } from './membership/membership.ts'
import { Neighbourhood, type NeighbourhoodOptions } from './membership/neighbourhood.ts'
import { Recognition } from './membership/recognition.ts'
import type { Rings } from './membership/rings.ts'
import { Rpc } from './membership/rpc.ts'
import { Settling } from './membership/settling.ts'
import { ComparisonServer } from './partition/comparison-server.ts'
import { Comparisons } from './partition/comparison.ts'
import { KeyIndex } from './partition/key-index.ts'
import type { StoredSums } from './partition/partition-sums.ts'
import { Rooms } from './presence/rooms.ts'
import { partitionOfKey, type Routing } from './partition/routing.ts'
import { EpochLease } from './replica/epoch-lease.ts'
import { Graves } from './replica/graves.ts'
import { ReapedKeys } from './replica/reaped-keys.ts'
import { ReplicaOperations } from './replica/replica-operation.ts'
import { Replica } from './replica/replica.ts'
import { ValueReader } from './replica/value-rows.ts'
import { Affinity } from './requests/affinity.ts'
import { OpenReads } from './requests/open-reads.ts'
import { PutCoordinator } from './requests/put-coordinator.ts'
import { PutRequest } from './requests/put-request.ts'
import { RangeServer } from './requests/range-server.ts'
import { ReplicaServer } from './requests/replica-server.ts'
import { SpareCopies } from './requests/spare-copies.ts'
import { WatchRequests } from './requests/watch-requests.ts'
import { WatchServer } from './requests/watch-server.ts'
import { isReply, type Message, type PutCall, type Reply } from './wire/messages.ts'
import { refusalOf } from './wire/refusals.ts'
import { WireVersions } from './wire/versions.ts'
import { ServerClocks } from './membership/server-clocks.ts'
import { Witness } from './machine/witness.ts'
import { Reserves } from './replica/reserves.ts'
import { Equivocations } from './replica/equivocations.ts'
import { forgeryIn } from './replica/forged-messages.ts'

/** Who a peer is, what its storage holds, and its limits. */
export interface RingPeerOptions
  extends
    MembershipOptions,
    RevocationsOptions,
    CutoffsOptions,
    Pick<NeighbourhoodOptions, 'ringOf' | 'neighboursMax'> {
  readonly configuration: ClusterConfiguration
  /** First epoch that was never leased. */
  readonly epochLease: number
  /** Digest of the settled ring, or empty. */
  readonly settledRing: string
  /** Replica id for new dots; see `membership/minting-id.ts`. @default the own one */
  readonly mintingId?: ReplicaId
  readonly hintRows: readonly ScannedRow[]
  readonly sums: StoredSums
  /** From `contactKey`. */
  readonly contactRow: Uint8Array | undefined
  /** @default `gravesBytesMaxDefault` */
  readonly gravesBytesMax?: number
  /** Storage keys of the rows that the start found damaged. */
  readonly damagedRows?: readonly Uint8Array[]
  /** Rows of the store that never change. They are written again if they are found damaged. */
  readonly fixedRows?: readonly BatchOperation[]
  /** The peers to join by: their ids, or their addresses where those have none. */
  readonly entryPeers?: readonly string[]
  readonly keysMax?: number
  /** Bytes of values in one part of a record. @default `partBytesMaxDefault` */
  readonly partBytesMax?: number
  /** Age at which a tombstone that all owners hold is reaped. */
  readonly tombstoneGraceMs: number
}

/** A request or a lease that waits for other peers. */
interface OpenRequest {
  reachable(peer: PeerId): void
  unreachable(peer: PeerId): void
  ringChanged?(): void
}

export class RingPeer implements Routing {
  readonly self: PeerId
  readonly routing: Routing = this
  readonly io: Io
  readonly random: Prng
  readonly fixedRows: readonly BatchOperation[]
  readonly witness: Witness
  readonly reserves: Reserves
  readonly equivocations: Equivocations
  readonly admission: AdmissionControl
  readonly gate: Gate
  readonly revocations: Revocations
  readonly cutoffs: Cutoffs
  readonly quotas: Quotas = new Quotas(this)
  readonly time: ClusterTime
  readonly clocks: ServerClocks
  readonly detector: FailureDetector
  readonly rpc: Rpc
  readonly neighbourhood: Neighbourhood
  readonly membership: Membership
  readonly clientViews: ClientViews
  readonly recognition: Recognition
  readonly settling: Settling
  readonly index: KeyIndex
  readonly comparisons: Comparisons
  readonly comparisonServer: ComparisonServer
  readonly replica: Replica
  readonly values: ValueReader
  readonly lease: EpochLease
  readonly reaped: ReapedKeys
  readonly operations: ReplicaOperations
  readonly hints: HintedHandoff
  readonly moves: MoveTally
  readonly sender: Sender
  readonly gaps: Gaps
  readonly transfer: Transfer
  readonly entryPeers: readonly string[]
  readonly completion: Completion
  readonly coordinator: PutCoordinator
  readonly spares: SpareCopies
  readonly puts: InFlightMap<number, PutRequest> = new InFlightMap()
  readonly affinity: Affinity | undefined
  readonly reads: OpenReads
  readonly watches: WatchRequests
  readonly logs: ListLogs
  readonly listSizes: ListSizes
  readonly livePages: LivePages
  readonly followers: Followers
  readonly rooms: Rooms
  readonly graves: Graves
  readonly graveExchange: GraveExchange
  readonly absence: Absence
  readonly departure: Departure
  readonly damaged: DamagedRows
  readonly wireVersions: WireVersions = new WireVersions()
  /** Set by platforms that serve operators. */
  inspector: Inspector | undefined
  readonly #server: ReplicaServer
  readonly #rangeServer: RangeServer
  readonly #watchServer: WatchServer
  readonly #feedServer: FeedServer
  readonly #reaper: TombstoneReaper
  readonly #damagedAtStart: readonly Uint8Array[]

  constructor(options: RingPeerOptions) {
    const { own, contactRow } = options
    this.self = options.signer.peerId
    this.random = options.random
    this.io = new Io(options.random.fork('tokens').uint32())
    this.fixedRows = options.fixedRows ?? []
    this.witness = new Witness(this)
    this.reserves = new Reserves(this)
    this.equivocations = new Equivocations(this)
    this.admission = new AdmissionControl(this)
    this.gate = new Gate(this, options)
    this.revocations = new Revocations(this, options)
    this.cutoffs = new Cutoffs(this, options)
    this.time = new ClusterTime(contactRow, options.tombstoneGraceMs)
    this.clocks = new ServerClocks(this)
    this.detector = new FailureDetector(this)
    this.rpc = new Rpc(this)
    this.neighbourhood = new Neighbourhood(this, options)
    this.membership = new Membership(this, options)
    this.clientViews = new ClientViews(this)
    this.recognition = new Recognition(this)
    this.settling = new Settling(this, options.settling)
    this.index = new KeyIndex(this.io, options.configuration.partitions, options.sums)
    this.comparisons = new Comparisons(this)
    this.comparisonServer = new ComparisonServer(this)
    this.replica = new Replica(this, options.partBytesMax)
    this.values = new ValueReader(this)
    this.lease = new EpochLease(this, options.epochLease)
    this.reaped = new ReapedKeys(this)
    this.graves = new Graves(this, options.gravesBytesMax)
    this.graveExchange = new GraveExchange(this)
    this.operations = new ReplicaOperations(this, options.mintingId ?? own.replica, options.keysMax)
    this.hints = new HintedHandoff(this)
    this.moves = new MoveTally(this)
    this.sender = new Sender(this)
    this.gaps = new Gaps(this)
    this.transfer = new Transfer(this, options.settledRing)
    this.entryPeers = options.entryPeers ?? []
    this.completion = new Completion(this)
    this.coordinator = new PutCoordinator(this)
    this.affinity = own.durable ? undefined : new Affinity()
    this.spares = new SpareCopies(this)
    this.reads = new OpenReads(this)
    this.watches = new WatchRequests(this)
    this.logs = new ListLogs(this, options.epochLease)
    this.listSizes = new ListSizes(this)
    this.livePages = new LivePages(this)
    this.followers = new Followers(this)
    this.rooms = new Rooms(this)
    this.absence = new Absence(this, contactRow)
    this.departure = new Departure(this)
    this.damaged = new DamagedRows(this)
    this.#server = new ReplicaServer(this)
    this.#rangeServer = new RangeServer(this)
    this.#watchServer = new WatchServer(this)
    this.#feedServer = new FeedServer(this)
    this.#reaper = new TombstoneReaper(this)
    this.#damagedAtStart = options.damagedRows ?? []
    for (const row of options.hintRows) this.hints.restore(row)
  }

  start(): void {
    spawn(this.clocks.load())
    this.detector.start()
    this.lease.renew()
    spawn(this.absence.run())
    this.graves.start()
    this.membership.start()
    this.transfer.start()
    this.revocations.start()
    this.#feedServer.start(this.status === 'up' && this.view.size > 1)
    this.cutoffs.start()
    new AntiEntropy(this).start()
    for (const task of [
      this.logs.run(),
      this.index.run(),
      this.#reaper.run(),
      scrub(this.io, this.damaged)
    ])
      spawn(task)
    this.damaged.found(this.#damagedAtStart)
  }

  put(call: number, put: PutCall): void {
    new PutRequest(this, call, put).start()
  }

  /** The caller has stopped waiting, and gets no `settle` effect. */
  abandon(call: number): void {
    this.reads.byCall.get(call)?.end()
    this.puts.get(call)?.end()
  }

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
      const allowed = isMember ? message : this.gate.fromClient(from, message)
      if (allowed === undefined) return
      if (isReply(allowed)) this.rpc.replied(from, allowed)
      else this.#dispatch(from, allowed)
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      this.io.count(`refused.${error.code}`)
    }
  }

  #dispatch(from: PeerId, message: Exclude<Message, Reply>): void {
    this.inspector?.received(message)
    const isServing = !this.isClosed() && this.status !== 'left'
    switch (message.type) {
      case 'ping':
        return this.absence.pinged(from, message)
      case 'pong':
        this.membership.seen(message.seen)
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
      case 'clock':
        return message.wallMs === 0
          ? this.clocks.tell(from, message.askedMs)
          : this.clocks.told(from, message)
      case 'visit':
        return this.rooms.visit(from, message)
      case 'transfer-done':
        return this.completion.given(from, message)
      case 'transfer-query':
        return isServing ? this.completion.queried(from, message) : undefined
      case 'list-changed':
        return this.followers.pushed(from, message)
      case 'compare-graves':
        return this.graveExchange.compared(from, message)
      case 'fetch-graves':
        return spawn(this.graveExchange.give(from, message))
      case 'reap':
        return spawn(this.#reaper.answer(from, message))
      default:
        if (!isServing)
          return this.io.send(
            from,
            refusalOf(message, message.type === 'forward-put' ? 'not-owner' : 'failed')
          )
    }
    switch (message.type) {
      case 'forward-put':
        return this.#server.coordinate(from, message)
      case 'replicate':
        return this.#server.replicate(from, message)
      case 'fetch':
        return message.waitMs > 0
          ? this.#watchServer.renew(from, message)
          : this.#server.fetch(from, message)
      case 'fetch-range':
        return this.#rangeServer.fetch(from, message)
      case 'follow-list':
        return this.#feedServer.follow(from, message)
      case 'handoff':
        return spawn(receiveHandoff(this, from, message))
      case 'inspect':
        return this.inspector === undefined
          ? this.io.send(from, refusalOf(message, 'failed'))
          : spawn(this.inspector.answer(from, message))
      case 'compare':
        return spawn(this.comparisonServer.answer(from, message))
    }
  }

  /** A connection to an admitted peer opened. `greeting` is from its hello. */
  connected(peer: PeerId, greeting: Greeting | undefined): void {
    if (greeting?.version !== undefined) this.wireVersions.set(peer, greeting.version)
    const isMember = this.gate.connected(peer, greeting)
    this.clocks.tell(peer)
    this.revocations.connected(peer)
    this.cutoffs.connected(peer)
    if (!isMember) return
    this.absence.met(peer, greeting?.timeMs)
    this.recognition.connected(peer, greeting?.member)
    this.detector.connected(peer)
    for (const feeds of [this.livePages, this.followers]) feeds.review()
    this.rooms.review(peer)
  }

  disconnected(peer: PeerId): void {
    this.wireVersions.delete(peer)
    this.gate.disconnected(peer)
    this.recognition.disconnected(peer)
    this.clocks.disconnected(peer)
    this.detector.disconnected(peer)
    if (this.view.get(peer) === undefined) this.detector.forget(peer)
    this.livePages.disconnected(peer)
    this.followers.disconnected(peer)
    for (const lease of this.watches.leases.values()) lease.unsent(peer)
    this.rooms.review(peer)
    // A suspect could still have answered on that connection.
    for (const put of this.puts.values()) put.unreachable(peer)
  }

  /** A client reaches the other members through these, or none of them. */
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

  /** The time has reached `io.deadline()`. */
  wake(): void {
    this.io.wake()
    this.hints.pump()
    this.departure.check()
  }

  /** A write became durable: new hints can be delivered, and a join or a leave may be complete. */
  written(): void {
    if (this.hints.hasNews) this.hints.pump()
    this.completion.answerQueries()
    this.departure.check()
  }

  // Events of one machine that concern others.

  reachabilityChanged(peer: PeerId, reachable: boolean): void {
    this.io.report({ type: 'reachability', peer, reachable })
    this.rooms.review(peer)
    if (reachable) {
      for (const request of this.#openRequests()) request.reachable(peer)
      this.sender.reachable(peer)
      this.completion.queryAgain()
    } else {
      this.rpc.unreachable(peer)
      this.transfer.unreachable(peer)
      this.#watchServer.unreachable(peer)
      for (const request of this.#openRequests()) request.unreachable(peer)
    }
    for (const feeds of [this.livePages, this.followers]) feeds.review()
    this.hints.pump()
  }

  membersChanged(peers: readonly PeerId[]): void {
    const { areOtherRings, hopeful } = this.neighbourhood.update(this.view, peers)
    if (areOtherRings) {
      for (const machine of [
        this.comparisons,
        this.moves,
        this.comparisonServer,
        this.graveExchange,
        this.gaps,
        this.transfer
      ])
        machine.ringChanged()
      this.transfer.settle()
      this.rooms.review()
      this.completion.queryAgain()
      this.hints.pump()
      for (const request of this.#openRequests()) request.ringChanged?.()
      for (const feeds of [this.livePages, this.followers]) feeds.review()
    }
    for (const peer of hopeful) this.detector.trust(peer)
    this.clientViews.changed()
    this.settling.check()
  }

  viewsAgreed(): void {
    this.settling.check()
    if (this.absence.rejoin !== undefined) this.absence.rejoin.knowsMembers = true
    if (!this.isClosed()) this.completion.begin()
  }

  completed(): void {
    this.departure.isDismissed ||= this.departure.isUnderWay
    this.departure.check()
    if (this.status !== 'joining' || this.isClosed()) return
    this.membership.setStatus('up')
  }

  /** The disk is an older state of itself. It has lost dots and copies, and nothing tells which. */
  rolledBack(replica: ReplicaId): void {
    this.operations.mintingId = replica
    this.io.report({ type: 'rolled-back' })
    this.gaps.doubtAll('rollback')
    this.transfer.unsettle()
  }

  /** The disk has lost a copy, or one of its values. */
  copyLost(key: Uint8Array): void {
    this.logs.doubt(key)
    this.gaps.lost(partitionOfKey(this.ring(), key))
    // If this peer stops before the copy is back, the next start asks for it.
    this.transfer.unsettle()
  }

  gravesChanged(): void {
    this.graveExchange.gravesChanged()
    this.gravesConfirmed()
  }

  /** A join or a leave may have waited for graves. */
  gravesConfirmed(): void {
    this.completion.answerQueries()
    this.departure.check()
  }

  copyChanged(key: Uint8Array): void {
    this.listSizes.written(key)
    this.#watchServer.changed(key)
    this.watches.changed(key)
  }

  *#openRequests(): Iterable<OpenRequest> {
    for (const open of [this.coordinator.open, this.puts, this.reads.byCall, this.watches.leases])
      yield* open.values()
  }

  // The cluster as this peer sees it.

  get view(): MembershipView {
    return this.membership.view
  }

  get status(): MemberStatus {
    return this.membership.status
  }

  /** True while a member joins or leaves, or copies still move to or from this peer. */
  get isMoving(): boolean {
    const { serving, next } = this.rings()
    return serving !== next || this.transfer.isRunning || this.gaps.isFilling
  }

  get isSteady(): boolean {
    return this.status === 'up' && !this.isMoving && !this.isClosed()
  }

  ring(): Ring {
    return this.neighbourhood.rings.next
  }

  rings(): Rings {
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

  isClosed(): boolean {
    return this.absence.rejoin !== undefined
  }
}
