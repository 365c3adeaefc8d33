/**
 * One peer of the ring: composes the machines, hands each message to the one it is for, and tells them of each other's news.
 *
 * Synchronous, without clock, randomness or I/O of its own: the driver in `store/` and the simulator both run exactly this.
 */
import { isStoreError } from '../core/errors.ts'
import type { PeerId, ReplicaId } from '../core/identifiers.ts'
import type { MemberRecord, MemberStatus } from '../core/members/member-record.ts'
import type { MembershipView } from '../core/members/membership-view.ts'
import type { Ring } from '../core/ring/ring.ts'
import { ClusterTime } from './membership/cluster-time.ts'
import { AdmissionControl } from './machine/admission-control.ts'
import { AntiEntropy, type AntiEntropyParts } from './anti-entropy/anti-entropy.ts'
import { Comparisons } from './partition/comparison.ts'
import { DamagedRows } from './anti-entropy/damaged-rows.ts'
import type { Effect, Timed } from './machine/effect.ts'
import { Departure } from './absence/departure.ts'
import { dispatch, dispatchReachability, dispatchUnsent, type Receivers } from './dispatch.ts'
import { EpochLease } from './replica/epoch-lease.ts'
import { FailureDetector } from './membership/failure-detector.ts'
import { RangeReads, type RangeCall } from './requests/range-reads.ts'
import { RangeServer } from './requests/range-server.ts'
import { GetCoordinator, type GetCall } from './requests/get-coordinator.ts'
import { HintedHandoff } from './handoff/hinted-handoff.ts'
import type { Instant } from './machine/instant.ts'
import type { Greeting } from './membership/hello.ts'
import { KeyIndex } from './partition/key-index.ts'
import { Membership } from './membership/membership.ts'
import type { Message, PutCall } from './wire/messages.ts'
import type { Rings } from './membership/rings.ts'
import type { MoveProgress } from './machine/move-progress.ts'
import { Moving } from './handoff/moving.ts'
import { Neighbourhood } from './membership/neighbourhood.ts'
import { PutCoordinator } from './requests/put-coordinator.ts'
import { PutRequests } from './requests/put-request.ts'
import { Rejoin } from './absence/rejoin.ts'
import { Replica, type ReplicaListener } from './replica/replica.ts'
import { ReplicaOperations } from './replica/replica-operation.ts'
import { ReplicaServer } from './requests/replica-server.ts'
import { WatchRequests } from './requests/watch-requests.ts'
import { WatchServer } from './requests/watch-server.ts'
import type { RingPeerOptions } from './ring-peer-options.ts'
import { partitionOfKey, type Routing } from './partition/routing.ts'
import { ReapedKeys } from './replica/reaped-keys.ts'
import { TombstoneReaper } from './anti-entropy/tombstone-reaper.ts'
import { Scrub } from './anti-entropy/scrub.ts'
import { Tokens } from './machine/tokens.ts'
import { keepers } from './membership/wanted-peers.ts'

export class RingPeer implements Timed, Routing {
  readonly self: PeerId
  readonly background: AdmissionControl = new AdmissionControl()
  /** What deletes and absences are measured by. */
  readonly time: ClusterTime
  readonly #neighbourhood: Neighbourhood
  readonly #tokens: Tokens
  readonly #detector: FailureDetector
  readonly #replica: Replica
  readonly #receivers: Receivers
  readonly #hints: HintedHandoff
  readonly #puts: PutRequests
  readonly #putCoordinator: PutCoordinator
  readonly #gets: GetCoordinator
  readonly #membership: Membership
  readonly #moving: Moving
  readonly #antiEntropy: AntiEntropy
  readonly #reaper: TombstoneReaper
  readonly #rejoin: Rejoin
  readonly #departure: Departure
  readonly #index: KeyIndex
  readonly #lease: EpochLease
  readonly #scrub: Scrub
  readonly #damaged: DamagedRows
  readonly #damagedAtStart: readonly Uint8Array[]
  readonly #operations: ReplicaOperations
  readonly #timed: readonly Timed[]

  constructor(options: RingPeerOptions) {
    const { configuration, signer, own } = options
    this.time = new ClusterTime(options.absenceRows.contact, options.tombstoneGraceMs)
    this.self = signer.peerId
    this.#tokens = new Tokens(options.random.fork('tokens').uint32())
    this.#detector = new FailureDetector(this.#tokens, (now, peer, reachable, effects) => this.#reachability(now, peer, reachable, effects))
    this.#neighbourhood = new Neighbourhood(options, this.#detector)
    this.#index = new KeyIndex(configuration.partitions, options.sums)
    const listener: ReplicaListener = {
      written: (key, isDurable) => this.#hints.written(key, isDurable),
      changed: (now, key, record, effects) => {
        this.#receivers.watchServer.changed(now, key, record, effects)
        this.#receivers.watches.changed(key, effects)
      }
    }
    this.#replica = new Replica(this.#index, listener, options.partBytesMax)
    this.#lease = new EpochLease(options.epochLease, (now, failure, effects) => this.#replica.resume(now, failure, effects))
    const common = { routing: this, tokens: this.#tokens, time: this.time }
    const shared = { ...common, replica: this.#replica, lease: this.#lease, reaped: new ReapedKeys() }
    this.#operations = new ReplicaOperations(
      { ...shared, random: options.random.fork('ids') },
      options.mintingId ?? own.replica,
      options.keysMax
    )
    const parts = { ...shared, operations: this.#operations, admission: this.background, detector: this.#detector }
    this.#hints = new HintedHandoff({ ...parts, isMoving: key => this.#moving.transfer.isMoving(key) })
    for (const { key, value } of options.hintRows) this.#hints.restore(key, value)
    this.#putCoordinator = new PutCoordinator({ ...parts, hints: this.#hints })
    this.#puts = new PutRequests({ ...parts, coordinator: this.#putCoordinator })
    this.#gets = new GetCoordinator({ ...parts, compareViews: (peer, effects) => this.#membership.compare(peer, effects) })
    const comparisons = new Comparisons({ ...parts, index: this.#index })
    const heldBy: AntiEntropyParts['heldBy'] = (...held) => this.#rejoin.heldBy(...held)
    const moved = { ...parts, hints: this.#hints, index: this.#index, neighbourhood: this.#neighbourhood, comparisons, heldBy }
    this.#moving = new Moving(
      {
        ...moved,
        knowsMembers: () => this.#membership.knowsMembers,
        complete: (now, effects) => this.#agreedByAll(now, effects),
        mayLetGo: member => this.view.get(member)?.status !== 'leaving' || this.#membership.isKept(member),
        ownRefill: () => this.#rejoin.refill,
        isAlone: () => this.status === 'joining' && keepers(this.view, this.self).length === 0,
        hasUnmetMembers: () => this.#neighbourhood.concerned().some(peer => this.opinion(peer) === 'unknown'),
        isRefilled: (now, hasGiven) => this.#rejoin.isRefilled(now, hasGiven)
      },
      options.settledRing
    )
    const { transfer, completion, gaps, comparisonServer } = this.#moving
    this.#antiEntropy = new AntiEntropy({
      ...moved,
      random: options.random.fork('anti-entropy'),
      giving: transfer.giving,
      isBusy: peer => transfer.owes(peer) || this.#hints.has(peer)
    })
    this.#reaper = new TombstoneReaper({
      ...parts,
      hints: this.#hints,
      mayReap: () => this.status === 'up' && !this.isMoving && !this.#rejoin.isClosed
    })
    const rejoin = new Rejoin({
      ...parts,
      hints: this.#hints,
      rows: options.absenceRows,
      puts: now => this.#putCoordinator.times(now),
      hasAll: () => gaps.hasAll,
      membership: () => this.#membership,
      transfer: () => transfer,
      completion: () => completion,
      gets: () => this.#gets
    })
    this.#rejoin = rejoin
    this.#membership = new Membership({
      ...options,
      own: rejoin.isClosed ? { ...own, status: 'joining' } : own,
      configuration,
      tokens: this.#tokens,
      connectedPeers: () => this.#detector.connectedPeers(),
      neighbours: () => this.#neighbourhood.neighbours,
      met: (now, effects) => (rejoin.isClosed ? rejoin.agreed() : completion.await(now, effects)),
      changed: (now, peers, effects) => this.#membersChanged(now, peers, effects),
      heard: (now, from, effects) => this.#departure.heard(now, from, effects),
      rolledBack: (now, replica, effects) => {
        this.#operations.rolledBack(replica, effects)
        this.#moving.rolledBack(now, effects)
      }
    })
    const machines = { hints: this.#hints, coordinator: this.#putCoordinator, membership: this.#membership }
    this.#departure = new Departure({ ...parts, ...machines, transfer, completion })
    this.#receivers = {
      ...machines,
      moving: this.#moving,
      puts: this.#puts,
      gets: this.#gets,
      ranges: new RangeReads({ ...parts, compareViews: (peer, effects) => this.#membership.compare(peer, effects) }),
      rangeServer: new RangeServer({ ...parts, gaps }),
      watches: new WatchRequests(parts),
      watchServer: new WatchServer(parts),
      comparisons,
      reaper: this.#reaper,
      rejoin,
      server: new ReplicaServer({ ...moved, comparisonServer, gaps, coordinator: this.#putCoordinator, puts: this.#puts })
    }
    this.#scrub = new Scrub((now, storageKey, effects) => this.damaged(now, [storageKey], effects))
    this.#damaged = new DamagedRows({
      ...parts,
      ...machines,
      fixedRows: options.fixedRows ?? [],
      sums: this.#index.sums,
      rejoin,
      transfer,
      moving: this.#moving
    })
    this.#damagedAtStart = options.damagedRows ?? []
    const { ranges, watches, watchServer } = this.#receivers
    const requests = [this.#gets, ranges, watches, watchServer, this.#putCoordinator, this.#puts]
    const upkeep = [
      comparisons,
      this.#antiEntropy,
      this.#reaper,
      rejoin,
      this.#departure,
      this.#index.loader,
      this.#index.sums,
      this.#scrub
    ]
    this.#timed = [...requests, this.#detector, this.#hints, this.#membership, this.#moving, ...upkeep]
  }

  start(now: Instant, effects: Effect[]): void {
    this.#detector.start(now)
    this.#lease.renew(effects)
    this.#rejoin.start(now, effects)
    this.#membership.start(now, effects)
    this.#moving.start(now, effects)
    this.#index.loader.start(now, effects)
    this.#antiEntropy.start(now)
    this.#reaper.start(now)
    this.#scrub.start(now)
    this.damaged(now, this.#damagedAtStart, effects)
  }

  /** A caller's get; its outcome comes as a `settle` effect with the same number. */
  get(now: Instant, call: number, get: GetCall, effects: Effect[]): void {
    this.#gets.start(now, call, get, effects)
  }

  /** A caller's read of a page of a list; its outcome comes as a `settle` effect with the same number. */
  range(now: Instant, call: number, range: RangeCall, effects: Effect[]): void {
    this.#receivers.ranges.start(now, call, range, effects)
  }

  /** A caller's put; its outcome comes as a `settle` effect with the same number. */
  put(now: Instant, call: number, put: PutCall, effects: Effect[]): void {
    this.#puts.start(now, call, put, effects)
  }

  /** From now on a report `key-news` tells when other peers have something new of a key. */
  follow(now: Instant, key: Uint8Array, effects: Effect[]): void {
    this.#receivers.watches.follow(now, key, effects)
  }

  unfollow(key: Uint8Array): void {
    this.#receivers.watches.unfollow(key)
  }

  /** True while news of a key will be told, or this peer gets them as its owner: else it has to be asked for. */
  isFollowed(key: Uint8Array): boolean {
    return this.#receivers.watches.isFollowed(key)
  }

  /** The caller does not wait any longer: no `settle` will come. A write under way goes on. */
  abandon(call: number): void {
    this.#gets.abandon(call)
    this.#receivers.ranges.abandon(call)
    this.#puts.abandon(call)
  }

  receive(now: Instant, from: PeerId, message: Message, effects: Effect[]): void {
    if (from !== this.self) {
      this.#rejoin.met(now, from, undefined, effects)
      this.#detector.heard(now, from, effects)
    }
    try {
      dispatch(this.#receivers, now, from, message, effects)
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      effects.push({ kind: 'report', event: { type: 'counted', name: `refused.${error.code}` } })
    }
  }

  /** A message could not even be sent: whoever waits for its answer need not wait. */
  unsent(now: Instant, to: PeerId, message: Message, effects: Effect[]): void {
    dispatchUnsent(this.#receivers, now, to, message, effects)
  }

  /** A connection to an admitted peer opened; `greeting` is what its hello said. */
  connected(now: Instant, peer: PeerId, greeting: Greeting | undefined, effects: Effect[]): void {
    this.#rejoin.met(now, peer, greeting?.timeMs, effects)
    this.#membership.connected(now, peer, greeting?.member, effects)
    this.#detector.connected(now, peer, effects)
  }

  /** A part of a large message arrived from a peer, or was taken by it. */
  partMoved(now: Instant, peer: PeerId, effects: Effect[]): void {
    this.#detector.partMoved(now, peer, effects)
  }

  disconnected(now: Instant, peer: PeerId, effects: Effect[]): void {
    this.#detector.disconnected(now, peer, effects)
    this.#receivers.watches.disconnected(now, peer)
    // Whoever was suspected before could still answer on that connection.
    this.#puts.unreachable(now, peer, effects)
  }

  /** A member that no connection is kept to could not be dialled. */
  unreachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    this.#detector.unreachable(now, peer, effects)
  }

  gossip(now: Instant, bytes: Uint8Array, effects: Effect[]): 'accept' | 'ignore' | 'reject' {
    return this.#membership.gossip(now, bytes, effects)
  }

  setAddresses(now: Instant, addresses: readonly string[], effects: Effect[]): void {
    this.#membership.setAddresses(now, addresses, effects)
  }

  /** Begins to leave: reported as `left` once all reachable members know the ring without this peer and every copy has found its owners. */
  leave(now: Instant, effects: Effect[]): void {
    this.#departure.begin(now, effects)
  }

  /** A caller declares another member gone for good; ends with a `settle` effect of the same number. */
  evict(now: Instant, call: number, peer: PeerId, effects: Effect[]): void {
    this.#membership.evict(now, peer, effects, [{ kind: 'settle', call, outcome: { kind: 'evict' } }])
  }

  /** The peer is about to stop in good order: keeps what makes the next start fast. */
  rest(effects: Effect[]): void {
    this.#index.sums.rest(effects)
  }

  wake(now: Instant, effects: Effect[]): void {
    for (const machine of this.#timed) if (machine.deadline() <= now.ms) machine.wake(now, effects)
    this.#departure.finish(now, effects)
  }

  deadline(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const machine of this.#timed) earliest = Math.min(earliest, machine.deadline())
    return earliest
  }

  /** A scan ended. */
  scanned(now: Instant, effects: Effect[]): void {
    this.#hints.pump(now, effects)
  }

  /** A write became durable: hints can be delivered, and a join or a leave may be complete. */
  written(now: Instant, effects: Effect[]): void {
    this.#hints.pumpNews(now, effects)
    this.#moving.completion.answerAskers(now, effects)
    this.#departure.finish(now, effects)
  }

  /** Rows at these storage keys were found damaged: they count as absent. Told before the answer of the read or scan that found them. */
  damaged(now: Instant, storageKeys: readonly Uint8Array[], effects: Effect[]): void {
    this.#damaged.found(now, storageKeys, effects)
  }

  ring(): Ring {
    return this.#neighbourhood.rings.next
  }

  rings(): Rings {
    return this.#neighbourhood.rings
  }

  isReachable(peer: PeerId): boolean {
    return peer === this.self || this.#detector.isReachable(peer)
  }

  /** True for a member that no connection is kept to: one is opened when something is for it. */
  isDistant(peer: PeerId): boolean {
    return this.#neighbourhood.isDistant(peer)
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
    return this.#rejoin.isClosed
  }

  opinion(peer: PeerId): 'self' | 'reachable' | 'suspect' | 'unknown' {
    return peer === this.self ? 'self' : this.#detector.opinion(peer)
  }

  /** True once this peer knows all members that another one knew. */
  get knowsMembers(): boolean {
    return this.#membership.knowsMembers
  }

  get view(): MembershipView {
    return this.#membership.view
  }

  get status(): MemberStatus {
    return this.#membership.status
  }

  get member(): MemberRecord | undefined {
    return this.#membership.record
  }

  get keys(): number {
    return this.#replica.keys
  }

  /** How many keys are stored here of each partition. */
  get counts(): Pick<KeyIndex, 'sizeOf' | 'isComplete'> {
    return this.#index
  }

  get mintingId(): ReplicaId {
    return this.#operations.mintingId
  }

  /** How much of what is bounded is there, by name. */
  get load(): Readonly<Record<'puts' | 'calls' | 'gets' | 'remembered' | 'cached', number>> {
    const [put, calls, gets] = [this.#putCoordinator, this.#puts.active, this.#gets.active + this.#receivers.ranges.active]
    return { puts: put.active, calls, gets, remembered: put.remembered, cached: this.#replica.cached }
  }

  hints(): readonly { readonly target: PeerId; readonly count: number; readonly bytes: number }[] {
    return this.#hints.waiting()
  }

  /** True while a copy of `key` waits here for an owner. */
  owes(key: Uint8Array): boolean {
    return this.#hints.holds(key)
  }

  /** See {@link Rejoin.absences}. */
  get absences(): number {
    return this.#rejoin.absences
  }

  /** How far the last change of the ring has come here. */
  get moves(): MoveProgress {
    return this.#moving.tally.progress
  }

  /** True while somebody joins or leaves, or the last change has not been worked through here. */
  get isMoving(): boolean {
    const { serving, next } = this.rings()
    return serving !== next || this.#moving.transfer.running || this.#moving.gaps.isFilling
  }

  /** True for an owner whose copy of a key may lack what others hold. */
  isIncomplete(key: Uint8Array): boolean {
    return this.#moving.gaps.isIn(partitionOfKey(this.ring(), key))
  }

  #reachability(now: Instant, peer: PeerId, reachable: boolean, effects: Effect[]): void {
    effects.push({ kind: 'report', event: { type: 'reachability', peer, reachable } })
    dispatchReachability(this.#receivers, now, peer, reachable, effects)
  }

  #membersChanged(now: Instant, peers: readonly PeerId[], effects: Effect[]): void {
    const { areOtherRings, hopeful } = this.#neighbourhood.update(this.view, peers, effects)
    if (areOtherRings) {
      this.#receivers.comparisons.ringChanged(now, effects)
      this.#moving.ringChanged(now, effects)
      this.#antiEntropy.ringChanged()
      this.#hints.pump(now, effects)
      this.#putCoordinator.ringChanged(now, effects)
      this.#gets.ringChanged(now, effects)
      this.#receivers.watches.ringChanged(now, effects)
    }
    for (const peer of hopeful) this.#detector.trust(now, peer, effects)
  }

  /** All reachable members have the same ring as this peer, and have given it what it owns. */
  #agreedByAll(now: Instant, effects: Effect[]): void {
    if (this.#departure.isUnderWay) return this.#departure.dismissed(now, effects)
    if (this.status !== 'joining' || this.#rejoin.isClosed) return
    this.#membership.setStatus(now, 'up', effects)
    this.#rejoin.completed(effects)
  }
}
