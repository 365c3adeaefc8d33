/**
 * A peer that can hold copies. It adds the owners' side of the protocol: the replica, coordinating
 * puts, serving reads and feeds, handoff and anti-entropy. The page of a client does not load it.
 *
 * This class only wires the parts together. Each field is a state machine that gets this peer as
 * its dependencies. `serve` routes each message to its machine, and the other methods pass one
 * machine's events on to the others. A *grave* is what owners keep of a delete after its tombstone
 * is dropped. A *gap* is a partition of which this owner may lack copies.
 */
import type { PeerId, ReplicaId } from '../../core/identifiers.ts'
import { Departure } from '../absence/departure.ts'
import { GraveExchange } from '../absence/grave-exchange.ts'
import { Rejoin } from '../absence/rejoin.ts'
import { Operator } from '../access/operator.ts'
import { Quotas } from '../access/quotas.ts'
import { Rights } from '../access/rights.ts'
import { AntiEntropy } from '../anti-entropy/anti-entropy.ts'
import { DamagedCopies } from '../anti-entropy/damaged-copies.ts'
import { scrub } from '../anti-entropy/scrub.ts'
import { TombstoneReaper } from '../anti-entropy/tombstone-reaper.ts'
import { FeedServer } from '../feed/feed-server.ts'
import { ListLogs } from '../feed/list-logs.ts'
import { ListSizes } from '../feed/list-sizes.ts'
import { LivePages } from '../feed/live-pages.ts'
import { Completion } from '../handoff/completion.ts'
import { Gaps } from '../handoff/gaps.ts'
import { HintedHandoff } from '../handoff/hinted-handoff.ts'
import { MoveTally } from '../handoff/move-tally.ts'
import { PlacementChange } from '../handoff/placement-change.ts'
import { receiveHandoff } from '../handoff/receiver.ts'
import { Sender } from '../handoff/sender.ts'
import { Transfer } from '../handoff/transfer.ts'
import { UnsentCopies } from '../handoff/unsent-copies.ts'
import type { Inspector } from '../inspection/inspector.ts'
import { AdmissionControl } from '../machine/admission-control.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { spawn } from '../machine/task.ts'
import { Evictions } from '../membership/evictions.ts'
import { ViewNotifier } from '../membership/view-notifier.ts'
import { Gossip } from '../membership/gossip.ts'
import { saveMintingId } from '../membership/left-minting-id.ts'
import { Settling } from '../membership/settling.ts'
import { ComparisonServer } from '../partition/comparison-server.ts'
import { Comparisons } from '../partition/comparison.ts'
import { KeyIndex } from '../partition/key-index.ts'
import { isFullReplica, partitionOfKey } from '../partition/routing.ts'
import { Hosting } from '../presence/hosting.ts'
import { EpochLease } from '../replica/epoch-lease.ts'
import { Graves } from '../replica/graves.ts'
import { ReapedKeys } from '../replica/reaped-keys.ts'
import { ReplicaOperations } from '../replica/replica-operation.ts'
import { Replica } from '../replica/replica.ts'
import { Reserves } from '../replica/reserves.ts'
import { ValueReader } from '../replica/value-reader.ts'
import { BackupFlushes } from '../requests/backup-flushes.ts'
import { CheckedPuts } from '../requests/checked-puts.ts'
import { FailoverBudget, failoversAtOnceMax } from '../requests/failover-budget.ts'
import { LoadShedding } from '../requests/load-shedding.ts'
import { OpenPuts } from '../requests/open-puts.ts'
import { RangeServer } from '../requests/range-server.ts'
import { ReadRepair } from '../requests/read-repair.ts'
import { ReplicaServer } from '../requests/replica-server.ts'
import { DeferredCopies } from '../requests/deferred-copies.ts'
import { WatchServer } from '../requests/watch-server.ts'
import type { Message, MessageOf, Reply } from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import {
  CommonPeer,
  type OpenRequest,
  type OwnerMessage,
  type RingPeerOptions
} from './common-peer.ts'
import { VisitUpkeep } from '../serverless/visit-upkeep.ts'
import { CatchUp } from '../serverless/catch-up.ts'
import { FirstSync } from '../serverless/first-sync.ts'
import { Lineage } from '../serverless/lineage.ts'
import { UnsharedWrites } from '../serverless/unshared-writes.ts'

/** The requests that a peer refuses while it does not serve its copies. */
type CopyRequest = MessageOf<
  | 'forward-put'
  | 'replicate'
  | 'fetch'
  | 'fetch-range'
  | 'follow-list'
  | 'handoff'
  | 'inspect'
  | 'compare'
>

export class MemberPeer extends CommonPeer {
  readonly member: MemberPeer = this
  readonly quotas: Quotas = new Quotas(this)
  readonly rights: Rights = new Rights(this)
  /**
   * With an operator's ticket, this revokes peers, and issues *cutoffs*, which end the tickets that
   * a client has got so far.
   */
  readonly operator: Operator = new Operator(this)
  /** The presence rooms that live in this peer's memory. */
  readonly hosting: Hosting = new Hosting(this)
  readonly readRepair: ReadRepair = new ReadRepair(this)
  /** Counts the records that would be lost with this peer's storage. */
  readonly unsent: UnsentCopies = new UnsentCopies(this)
  /** Reserves a share of the replica's limits, so that a flooding peer cannot block all writes. */
  readonly reserves: Reserves = new Reserves(this)
  readonly admission: AdmissionControl = new AdmissionControl(this)
  readonly shedding: LoadShedding = new LoadShedding(this)
  /** Limits how often an overloaded coordinator replaces a slow owner by a fallback. */
  readonly fallbacks: FailoverBudget = new FailoverBudget(this.io, failoversAtOnceMax.ofCoordinator)
  readonly catchUp: CatchUp = new CatchUp(this)
  readonly backupFlushes: BackupFlushes = new BackupFlushes(this)
  readonly placementChange: PlacementChange = new PlacementChange(this)
  /** Tracks whether a full replica has writes of its own that nobody else has stored. */
  readonly unshared: UnsharedWrites
  readonly firstSync: FirstSync
  /** Tracks the partitions whose data this peer never received, in a ring without servers. */
  readonly lineage: Lineage
  readonly gossip: Gossip
  readonly evictions: Evictions
  readonly settling: Settling
  readonly index: KeyIndex
  readonly comparisons: Comparisons
  readonly comparisonServer: ComparisonServer
  readonly replica: Replica
  readonly values: ValueReader
  /** Gives out the number, or *epoch*, under which each new copy of a key counts its writes. */
  readonly lease: EpochLease
  readonly reaped: ReapedKeys
  readonly operations: ReplicaOperations
  readonly hints: HintedHandoff
  readonly moves: MoveTally
  readonly sender: Sender
  readonly gaps: Gaps
  readonly transfer: Transfer
  readonly entryPeers: readonly string[]
  /** Finds out when a join or a leave has moved all its copies. */
  readonly completion: Completion
  /** The puts that this peer coordinates. `checked` first runs them through the app's validator. */
  readonly coordinator: OpenPuts
  readonly checked: CheckedPuts
  readonly deferredCopies: DeferredCopies
  readonly logs: ListLogs
  readonly listSizes: ListSizes
  readonly livePages: LivePages
  readonly graves: Graves
  readonly graveExchange: GraveExchange
  readonly departure: Departure
  readonly reaper: TombstoneReaper
  readonly damagedCopies: DamagedCopies
  /** Set by platforms that serve operators. */
  inspector: Inspector | undefined
  readonly #viewNotifier: ViewNotifier = new ViewNotifier(this)
  readonly #placement: RingPeerOptions['placement']
  readonly #server: ReplicaServer
  readonly #rangeServer: RangeServer
  readonly #watchServer: WatchServer
  readonly #feedServer: FeedServer
  readonly #upkeep: VisitUpkeep = new VisitUpkeep(this)

  constructor(options: RingPeerOptions) {
    super(options)
    const { own } = options
    this.#placement = options.placement
    this.gossip = new Gossip(this, options)
    this.evictions = new Evictions(this, options)
    this.settling = new Settling(this, options.configuration.replicas, options.settling)
    this.index = new KeyIndex(this.io, options.configuration.partitions, options.hashes, () =>
      isFullReplica(this.routing)
    )
    this.comparisons = new Comparisons(this)
    this.comparisonServer = new ComparisonServer(this)
    this.replica = new Replica(this, this.partBytesMax)
    this.values = new ValueReader(this)
    this.lease = new EpochLease(this, options.epochLease)
    this.reaped = new ReapedKeys(this)
    this.graves = new Graves(this, options.gravesBytesMax)
    this.graveExchange = new GraveExchange(this)
    this.operations = new ReplicaOperations(this, options.mintingId ?? own.replica, options)
    this.hints = new HintedHandoff(this)
    this.moves = new MoveTally(this)
    this.sender = new Sender(this)
    this.gaps = new Gaps(this)
    this.transfer = new Transfer(this, options.settledRing)
    this.firstSync = new FirstSync(
      this,
      own.replica,
      options.firstSyncRows,
      options.joinsGroup === true
    )
    this.lineage = new Lineage(this, options.unreceivedRow)
    this.unshared = new UnsharedWrites(this, options.unsharedRow)
    this.entryPeers = options.entryPeers ?? []
    this.completion = new Completion(this)
    this.coordinator = new OpenPuts(this)
    this.checked = new CheckedPuts(this)
    this.deferredCopies = new DeferredCopies(this)
    this.logs = new ListLogs(this, options.epochLease, options.hashes)
    this.index.hashes.trailers = this.logs
    this.listSizes = new ListSizes(this)
    this.livePages = new LivePages(this)
    this.departure = new Departure(this)
    this.damagedCopies = new DamagedCopies(this)
    this.#server = new ReplicaServer(this)
    this.#rangeServer = new RangeServer(this)
    this.#watchServer = new WatchServer(this)
    this.#feedServer = new FeedServer(this)
    this.reaper = new TombstoneReaper(this)
    for (const row of options.hintRows) this.hints.restore(row)
  }

  start(): void {
    spawn(this.clocks.load())
    this.detector.start()
    this.lease.renew()
    spawn(this.absence.run())
    this.graves.start()
    this.firstSync.start()
    this.membership.start()
    this.transfer.start()
    this.revocations.start()
    // The argument says that this is a restart: the peer is up already, and knows other members.
    this.#feedServer.start(this.status === 'up' && this.view.size > 1)
    this.cutoffs.start()
    new AntiEntropy(this).start()
    this.#upkeep.schedule()
    for (const task of [
      this.logs.run(),
      this.index.run(),
      this.reaper.run(),
      scrub(this.io, this.damaged, this.damagedCopies)
    ])
      spawn(task)
    this.damaged.found(this.damagedAtStart)
    if (this.#placement !== undefined) spawn(this.placementChange.run(this.#placement))
  }

  leave(heirs: readonly PeerId[]): void {
    this.departure.begin(heirs)
  }

  protected fromClient(from: PeerId, message: Message): Message | undefined {
    return this.rights.fromClient(from, message)
  }

  protected override dispatch(from: PeerId, message: Exclude<Message, Reply>): void {
    this.inspector?.received(message)
    super.dispatch(from, message)
  }

  protected serve(from: PeerId, message: OwnerMessage): void {
    // A peer is *closed* while it rejoins after a long absence, because it doubts its copies.
    const isServing = !this.isClosed() && this.status !== 'left'
    // These messages are handled even by a peer that does not serve its copies.
    switch (message.type) {
      case 'transfer-done':
        // The peer `from` has finished giving its copies, which several machines may wait for.
        this.catchUp.given(from, message)
        this.firstSync.received(from, message.source)
        this.lineage.given(message)
        this.#upkeep.schedule()
        return this.completion.given(from, message)
      case 'transfer-query':
        return isServing ? this.completion.queried(from, message) : undefined
      case 'compare-graves':
        return this.graveExchange.compared(from, message)
      case 'fetch-graves':
        return spawn(this.graveExchange.give(from, message))
      case 'flush-backup':
        return this.backupFlushes.answer(from, message)
      case 'gaps-query':
        return this.placementChange.answer(from, message)
      case 'stray-put':
        return this.#server.expectStray(message)
      case 'reap':
        return spawn(this.reaper.answer(from, message))
      default:
        if (isServing) return this.#serveCopies(from, message)
        return this.io.send(
          from,
          refusalOf(message, message.type === 'forward-put' ? 'not-owner' : 'failed')
        )
    }
  }

  #serveCopies(from: PeerId, message: CopyRequest): void {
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
        return spawn(this.shedding.handoff(receiveHandoff(this, from, message)))
      case 'inspect':
        return this.inspector === undefined
          ? this.io.send(from, refusalOf(message, 'failed'))
          : spawn(this.inspector.answer(from, message))
      case 'compare':
        return spawn(this.comparisonServer.answer(from, message))
    }
  }

  override disconnected(peer: PeerId): void {
    super.disconnected(peer)
    this.livePages.disconnected(peer)
  }

  override wake(): void {
    super.wake()
    this.hints.pump()
    this.departure.check()
  }

  /**
   * Call when a write has become durable: new hints can be delivered, and a join or a leave may be
   * complete.
   */
  written(): void {
    if (this.hints.hasNewHints) this.hints.pump()
    this.completion.answerQueries()
    this.departure.check()
  }

  /** Returns the last write of a run, which lets the next run mint its dots under the same id. */
  mintingIdRow(startedWallMs: number): BatchOperation {
    const { operations, membership } = this
    return saveMintingId(
      { mintingId: operations.mintingId, member: membership.record },
      startedWallMs
    )
  }

  // Events of one machine that concern others.

  override reachabilityChanged(peer: PeerId, reachable: boolean): void {
    super.reachabilityChanged(peer, reachable)
    this.hints.pump()
  }

  override membersChanged(peers: readonly PeerId[]): void {
    super.membersChanged(peers)
    this.#viewNotifier.changed()
    this.unshared.membersChanged(peers)
    this.settling.check()
  }

  protected override peerReachable(peer: PeerId): void {
    super.peerReachable(peer)
    this.sender.reachable(peer)
    // Without a server, the peer that is back may hold writes that exist nowhere else, and may be
    // gone again in seconds. So it is asked at once for all that this peer lacks.
    if (isFullReplica(this) || this.lineage.isLacking || this.meetsAtRelays)
      this.catchUp.begin(peer)
    this.completion.queryAgain()
  }

  protected override peerUnreachable(peer: PeerId): void {
    this.transfer.unreachable(peer)
    this.#watchServer.unreachable(peer)
    super.peerUnreachable(peer)
  }

  protected override ringsChanged(): void {
    for (const machine of [
      this.comparisons,
      this.moves,
      this.comparisonServer,
      this.graveExchange,
      this.gaps,
      this.lineage,
      this.catchUp,
      this.transfer
    ])
      machine.ringChanged()
    this.transfer.settle()
    if (this.lineage.isLacking)
      for (const peer of this.detector.connectedPeers()) this.catchUp.begin(peer)
    super.ringsChanged()
    this.completion.queryAgain()
    this.hints.pump()
  }

  protected override reviewFeeds(): void {
    this.livePages.review()
    super.reviewFeeds()
  }

  protected override *openRequests(): Iterable<OpenRequest> {
    yield* this.coordinator.open.values()
    yield* super.openRequests()
  }

  viewsAgreed(): void {
    this.settling.check()
    if (this.absence.rejoin !== undefined) this.absence.rejoin.knowsMembers = true
    if (!this.isClosed()) this.completion.begin()
  }

  /** Called when the transfers that a join or a leave has waited for are complete. */
  completed(): void {
    // If this peer is leaving, all reachable members now know that, so it is *dismissed*.
    this.departure.isDismissed ||= this.departure.isUnderWay
    this.departure.check()
    if (this.status !== 'joining' || this.isClosed()) return
    this.membership.setStatus('up')
  }

  /**
   * Called when the disk turns out to be an older state of itself, as after the restore of a
   * snapshot. The disk then lacks some copies, and nothing tells which, so this peer asks the other
   * owners for all its partitions again. Its counters have gone back too, and would give a new
   * write the dot of an earlier one. So from now on it writes under the new id `replica`.
   */
  rolledBack(replica: ReplicaId): void {
    this.operations.mintingId = replica
    this.io.report({ type: 'rolled-back' })
    this.gaps.doubtAll('rollback')
    this.transfer.unsettle()
  }

  /** Called when the disk has lost a copy, or one of its values. */
  copyLost(key: Uint8Array): void {
    this.logs.invalidateTally(key)
    this.gaps.lost(partitionOfKey(this.ring(), key))
    // The ring stops counting as settled, also on the disk. So if this peer stops before the copy
    // is back, the next start asks for it.
    this.transfer.unsettle()
  }

  gravesChanged(): void {
    this.graveExchange.gravesChanged()
    this.gravesConfirmed()
  }

  /** A join or a leave may have waited for the records of old deletes (`replica/graves.ts`). */
  gravesConfirmed(): void {
    this.completion.answerQueries()
    this.departure.check()
  }

  copyChanged(key: Uint8Array): void {
    this.listSizes.written(key)
    this.#watchServer.changed(key)
    this.watches.changed(key)
  }

  /**
   * Begins the recovery of a peer that was away for longer than tombstones are kept, and so may
   * hold deleted values. `reportedMs` is the cluster time that another member has reported.
   * `isResumed` is true if the last run stopped in the middle of such a recovery.
   */
  rejoinAfterAbsence(reportedMs: number, isResumed: boolean): Rejoin {
    return new Rejoin(this, reportedMs, isResumed)
  }

  /** Also true while copies still move to or from this peer. */
  override get isMoving(): boolean {
    return (
      super.isMoving ||
      this.placementChange.isUnderWay ||
      this.transfer.isRunning ||
      this.gaps.isFilling
    )
  }

  /** True while this peer is up, serves its copies, and no copies move. */
  get isSteady(): boolean {
    return this.status === 'up' && !this.isMoving && !this.isClosed()
  }
}
