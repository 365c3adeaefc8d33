/**
 * Coordinates a put (the paper, sections 4.5 and 4.6): mint a dot, write it here and at the other
 * N-1 peers at the same time, and answer at W durable acknowledgements from distinct peers. This
 * peer and a durable one must be among them. In a stream of puts, copies that W does not need leave
 * in batches (`deferred-copies.ts`).
 *
 * An owner that cannot take the write is replaced by the next reachable peer of the preference
 * list, which keeps a hint. If no peer is left, the coordinator keeps the hint itself. So an
 * acknowledged write is on its way to every owner. Past the limit of hints, anti-entropy takes over.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { assert } from '../../core/errors.ts'
import { requestOf, type PeerId, type RequestId } from '../../core/identifiers.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { rememberedRequestsMax } from '../../core/limits.ts'
import { ask, wasAsked, type QuorumTally } from '../../core/quorum-tally.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { filtered, none, without } from '../../core/containers/short-list.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import type { Dot } from '../../core/versions/dot.ts'
import { nothingSeen } from '../../core/versions/record.ts'
import type { CompanionWrite } from '../../core/write-check.ts'
import { hintsStored } from '../handoff/hint-index.ts'
import type { HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { Effect } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { spawn } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { firstReachable, partitionOfKey, waits } from '../partition/routing.ts'
import type {
  Admits,
  MintedWrite,
  MintListener,
  ReplicaOperations
} from '../replica/replica-operation.ts'
import type { RowWrite } from '../replica/row-operation.ts'
import { type MessageOf, type PutCall, type PutStatus, nothingWritten } from '../wire/messages.ts'
import { quorumIn, QuorumRequest, type RequestDependencies } from './quorum-request.ts'
import { sendingPlan, type SendingPlan } from './sending-plan.ts'
import { lingerMsMax } from './affinity.ts'
import type { DeferredCopies } from './deferred-copies.ts'
import type { UnsharedWrites } from '../serverless/unshared-writes.ts'

/** Largest value that is sent back to the peer that forwarded it, or that waits for a batch. */
const smallValueBytesMax = 4096
/** More open puts than this share messages and commits without waiting. */
const lingeringPutsMax = 64
/** With less time left, a put could not wait for a batch if the needed owner hangs. */
const lingeringTimeoutMsMin = 10 * lingerMsMax

const companionTimeoutMs = 10_000

export interface PutCheck {
  readonly admits: Admits
  /** The companion writes of the write that was admitted last (`dynamo/core/write-check.ts`). */
  readonly companions: () => readonly CompanionWrite[]
}

const unchecked: PutCheck = { admits: () => true, companions: () => none }

export type PutAnswer = Omit<MessageOf<'put-result'>, 'type' | 'id'>

export interface PutCoordinatorDependencies extends RequestDependencies {
  readonly inspector: { wrote(key: Uint8Array, siblings: number): void } | undefined
  readonly time: ClusterTime
  readonly admission: AdmissionControl
  readonly operations: ReplicaOperations
  readonly hints: HintedHandoff
  readonly coordinator: PutCoordinator
  readonly deferredCopies: DeferredCopies
  readonly unshared: UnsharedWrites
  readonly logs: { countAwaited(key: Uint8Array): boolean }
}

/** All puts that are coordinated here. */
export class PutCoordinator extends Machine<PutCoordinatorDependencies> {
  /** By message id. */
  readonly open: InFlightMap<number, Coordination> = new InFlightMap()
  /** Answers of acknowledged puts, by request and key. */
  readonly remembered: RecentMap<string, PutAnswer> = new RecentMap(rememberedRequestsMax)
  /** Cluster time of the latest put. */
  lastMs = 0
  /**
   * After a failed write the disk here goes first. A write that it refuses is then unknown
   * elsewhere, and another peer can coordinate.
   */
  hasDiskFailed = false
  readonly #byName = new InFlightMap<string, Coordination>()

  /** All puts that began before this cluster time have their copies or their hints. */
  get openSinceMs(): number {
    return this.open.oldest?.startedClusterMs ?? this.dependencies.time.at(this.io.now)
  }

  /** True when the oldest put has spent half of its time waiting for the disk here. */
  get isStalled(): boolean {
    const oldest = this.open.oldest
    return (
      oldest?.isBeingWritten === true && this.nowMs > (oldest.startedMs + oldest.deadlineMs) / 2
    )
  }

  /**
   * Coordinates a put of a caller at `from`. A retry gets the answer of the first attempt. If it
   * needs another quorum, it runs by itself: it finds the same dot, and counts its own
   * acknowledgements.
   */
  start(
    from: PeerId,
    put: PutCall,
    done: (answer: PutAnswer) => void,
    check: PutCheck = unchecked
  ): void {
    const ring = this.dependencies.routing.ring()
    const partition = partitionOfKey(ring, put.key)
    // Callers may use one request id for several keys.
    const name = put.request + toMapKey(put.key)
    const remembered = this.remembered.get(name)
    const underway = this.#byName.get(name)
    const quorumFor = (n: number): number =>
      Math.max(quorumIn(ring, partition, put.w), Math.min(put.w, n))
    const repeated = (answer: PutAnswer): void => done({ ...answer, wallTime: 0 })
    if (remembered !== undefined && remembered.acknowledged.length >= quorumFor(remembered.n))
      return repeated(remembered)
    if (
      underway?.isSettled === false &&
      underway.tally.needed === quorumFor(underway.firstOwners.length)
    )
      return void underway.callers.push(repeated)
    const coordination = new Coordination(this.dependencies, from, put, name, partition)
    coordination.callers.push(done)
    this.lastMs = coordination.startedClusterMs
    this.open.set(coordination.id, coordination)
    this.#byName.set(name, coordination)
    coordination.start(check)
  }

  /**
   * A companion, such as a history record, is a put that nobody waits for. Its rows go into the
   * commit of the write `beside`.
   */
  startCompanion(companion: CompanionWrite, beside: Dot, request: RequestId): RowWrite | undefined {
    const { routing } = this.dependencies
    const put = {
      key: companion.key,
      value: companion.value,
      expiresAtMs: companion.expiresAtMs,
      seen: nothingSeen,
      request: requestOf(request, companion.value),
      w: 1,
      sloppy: true,
      timeoutMs: companionTimeoutMs,
      isUpdate: false,
      madeAtMs: 0,
      series: none
    }
    const partition = partitionOfKey(routing.ring(), companion.key)
    const coordination = new Coordination(this.dependencies, routing.self, put, '', partition)
    this.open.set(coordination.id, coordination)
    const { onStored, staysCached = false } = companion
    if (onStored !== undefined)
      coordination.callers.push(({ status }) => (status === 'ok' ? onStored() : undefined))
    return coordination.startBeside(beside, staysCached)
  }

  ended(coordination: Coordination, name: string): void {
    this.open.delete(coordination.id)
    if (this.#byName.get(name) === coordination) this.#byName.delete(name)
  }
}

/** One put, from its start until every owner has the write or a hint for it exists. */
class Coordination extends QuorumRequest<PutCoordinatorDependencies> {
  readonly replyType = 'replicated'
  readonly callers: ((answer: PutAnswer) => void)[] = []
  readonly startedClusterMs: number = this.dependencies.time.at(this.io.now)
  /** Owners in the next ring when the put began. */
  readonly firstOwners: readonly PeerId[] = this.dependencies.routing.ring().owners(this.partition)
  readonly id: number = this.expect<'replicated'>(this)
  readonly #from: PeerId
  readonly #put: PutCall
  readonly #name: string
  readonly #plan: SendingPlan
  /**
   * Owners in either ring at any time since then. Any other peer that has the write is a fallback.
   */
  #everOwners = this.owners
  /** Owners that do not know yet that they are owners. */
  readonly #unaware: PeerId[] = []
  #write: MintedWrite | undefined
  #isReplicating = false
  #isCompanion = false
  /** True while the peer that forwarded a large value is taken to have it still. */
  #hasOwnValue: boolean

  constructor(
    dependencies: PutCoordinatorDependencies,
    from: PeerId,
    put: PutCall,
    name: string,
    partition: number
  ) {
    super(dependencies, partition, put.w, put.timeoutMs)
    this.#from = from
    this.#put = put
    this.#name = name
    this.#plan = sendingPlan(dependencies.routing, partition, put.sloppy)
    this.#hasOwnValue =
      from !== dependencies.routing.self && (put.value?.length ?? 0) > smallValueBytesMax
  }

  /**
   * True until the copy here is durable. It is replicated even if the caller stops waiting before
   * that.
   */
  get isBeingWritten(): boolean {
    return this.tally.pending.includes(this.dependencies.routing.self)
  }

  start(check: PutCheck): void {
    this.dependencies.operations.mint(this.#from, this.#put, this.#begin(check))
  }

  startBeside(write: Dot, staysCached: boolean): RowWrite | undefined {
    this.#isCompanion = true
    return this.dependencies.operations.mintCompanion(
      this.#put,
      write,
      staysCached,
      this.#begin(unchecked)
    )
  }

  #begin({ admits, companions }: PutCheck): MintListener {
    const { routing, hints, coordinator, unshared } = this.dependencies
    const { key, request } = this.#put
    let companionRows: readonly RowWrite[] = none
    let { ownHints } = this.#plan
    this.tally = ask(this.tally, routing.self)
    this.reviewBy(this.waitUntilMs)
    return {
      admits,
      takesHints: record =>
        this.firstOwners.includes(routing.self) ||
        hints.takes({ peer: this.#from, as: 'own' }, ownHints, key, record),
      hints: record => {
        const own = hints.store(ownHints, key, record)
        const marks = this.#from === routing.self ? unshared.began(this.id, key) : none
        if (companionRows === none && marks === none) return own
        return [...own, ...marks, ...companionRows.flatMap(({ batch }) => batch)]
      },
      minted: (write, record) => {
        this.#write = write
        ownHints = hints.toHint(ownHints, key, record)
        this.dependencies.inspector?.wrote(key, write.siblings)
        for (const companion of companions())
          companionRows = companionRows.concat(
            coordinator.startCompanion(companion, write.dot, request) ?? []
          )
        // Only the disk here takes a write and its companions as one, so they leave after it has.
        // Companions leave first, so an owner that gets the write has them if this peer is lost.
        const sharesCommit = this.#isCompanion || companionRows !== none
        if (!sharesCommit && !coordinator.hasDiskFailed) this.#replicate()
        const own = acknowledgement(routing.self, this.id, key, ownHints)
        return companionRows === none
          ? own
          : [...companionRows.flatMap(({ then = none }) => then), ...own]
      },
      settled: () => companionRows.forEach(({ done }) => done?.()),
      refused: reason => this.#refuse(reason),
      fail: failure => {
        for (const { fail } of companionRows) fail?.(failure === 'full' ? failure : 'failed')
        coordinator.hasDiskFailed = true
        // A dot in the answer says that other peers may have the write.
        if (this.sentAtMs.size === 0) this.#write = undefined
        this.#refuse(failure)
      }
    }
  }

  /** A replica replied; this peer's own does so too. */
  replied(from: PeerId, { status }: MessageOf<'replicated'>): void {
    const { routing, admission, coordinator, deferredCopies } = this.dependencies
    if (!wasAsked(this.tally, from)) return
    this.recordReply(from, status === 'ok')
    // The caller has waited for this reply, so the peer's copies are not deferred: a faster owner
    // may hang or refuse.
    if (!this.isSettled) deferredCopies.release(from)
    if (status === 'failed' && from === this.#from && this.#hasOwnValue) {
      // Its caller has stopped waiting, so it has forgotten the value.
      this.#hasOwnValue = false
      return this.#sendTo(from)
    }
    if (
      status === 'not-owner' &&
      !this.#put.sloppy &&
      this.nowMs < this.waitUntilMs &&
      this.owners.includes(from)
    ) {
      this.#unaware.push(from)
      return this.reviewBy(this.nowMs + waits.disagreementMs)
    }
    const served = this.#plan.recipients.get(from) ?? []
    if (
      status === 'not-owner' &&
      this.owners.includes(from) &&
      served.some(owner => owner !== from)
    ) {
      // It may not know the joining owner yet, and still takes the write for itself.
      this.replace(from)
      this.#plan.recipients.set(from, [])
      return this.#sendTo(from)
    }
    if (status !== 'ok') return this.giveUp(from)
    if (from === routing.self) {
      assert(this.#write !== undefined, 'a coordinator acknowledged a write that it had not minted')
      admission.served(this.nowMs - this.startedMs)
      coordinator.hasDiskFailed = false
      if (!this.#isReplicating) this.#replicate()
      this.reviewBy(this.nowMs + waits.replyMs)
    } else this.dependencies.unshared.acknowledged(this.id, from)
    this.checkQuorum()
  }

  /** A put that still waits is sent to an owner that does not have it. */
  reachable(peer: PeerId): void {
    const { routing } = this.dependencies
    const { pending, acknowledged } = this.tally
    if (
      this.isSettled ||
      !routing.isReachable(peer) ||
      pending.includes(peer) ||
      acknowledged.includes(peer)
    )
      return
    if (!this.owners.includes(peer)) return
    this.#plan.recipients.set(peer, routing.ring().isOwner(peer, this.partition) ? [peer] : [])
    this.#sendTo(peer)
  }

  ringChanged(): void {
    this.#everOwners = [...new Set([...this.#everOwners, ...this.owners])]
    for (const owner of this.owners) if (!wasAsked(this.tally, owner)) this.reachable(owner)
    this.checkQuorum()
  }

  override end(): void {
    super.end()
    this.dependencies.unshared.ended(this.id)
    this.dependencies.coordinator.ended(this, this.#name)
  }

  protected checkQuorum(): void {
    const { acknowledged, pending } = this.tally
    const isDurable = (peer: PeerId): boolean => this.dependencies.routing.isDurable(peer)
    if (this.isSettled || this.#hasQuorum()) {
      if (!this.isBeingWritten && (acknowledged.some(isDurable) || !pending.some(isDurable)))
        this.#settle('ok')
    } else if (pending.length === 0 && !this.keepsWaiting()) this.#settle('quorum')
    if (pending.length === 0 && this.isSettled) this.end()
  }

  /**
   * The next fallback takes the write for the owners that `peer` was to serve. Without one, the
   * hints are kept here.
   */
  protected replace(peer: PeerId): void {
    const { routing } = this.dependencies
    const { recipients } = this.#plan
    const unserved = recipients.get(peer) ?? []
    recipients.delete(peer)
    if (unserved.length === 0) return
    const used = new Set([
      ...this.firstOwners,
      ...this.sentAtMs.keys(),
      ...recipients.keys(),
      routing.self
    ])
    const [fallback] = this.#put.sloppy
      ? firstReachable(routing, this.partition, 1, false, used)
      : []
    if (fallback === undefined) return this.#keepHints(unserved)
    recipients.set(fallback, unserved)
    this.#sendTo(fallback)
  }

  protected retry(): void {
    for (const owner of this.#unaware.splice(0)) this.#sendTo(owner)
  }

  protected expire(): void {
    for (const peer of this.tally.pending) this.#keepHints(this.#plan.recipients.get(peer) ?? [])
    this.#settle(this.#hasQuorum() ? 'ok' : 'quorum')
    if (!this.isBeingWritten) this.end()
  }

  /** However slow a link is, a fallback gets the second half of the caller's time. */
  protected override overdueAtMs(peer: PeerId, sentAtMs: number): number {
    return Math.min(
      super.overdueAtMs(peer, sentAtMs),
      Math.max(sentAtMs + waits.replyMs, (this.startedMs + this.deadlineMs) / 2)
    )
  }

  /**
   * True when W peers hold the write, and W in each of the two rings. Fallbacks count in both
   * rings, former owners in neither. Once no other owner can reply, any W peers make a sloppy
   * quorum.
   */
  #hasQuorum(): boolean {
    const { acknowledged, pending, needed } = this.tally
    const rings = this.dependencies.routing.rings()
    const mayReply = (owner: PeerId): boolean =>
      this.nowMs < this.deadlineMs &&
      (pending.includes(owner) || (this.nowMs < this.waitUntilMs && this.mayStillConnect(owner)))
    const hasQuorumIn = (ring: Ring): boolean => {
      const owners = ring.owners(this.partition)
      const held = acknowledged.filter(
        peer => owners.includes(peer) || !this.#everOwners.includes(peer)
      ).length
      return (
        held >= Math.min(this.#put.w, owners.length) || (this.#put.sloppy && !owners.some(mayReply))
      )
    }
    return (
      acknowledged.length >= needed &&
      hasQuorumIn(rings.next) &&
      (rings.serving === rings.next || hasQuorumIn(rings.serving))
    )
  }

  #replicate(): void {
    this.#isReplicating = true
    const deferred: readonly PeerId[] = this.#isCompanion ? none : this.#deferredOwners()
    for (const peer of this.#plan.recipients.keys()) this.#sendTo(peer, deferred.includes(peer))
  }

  /**
   * One other peer always gets the write at once. A large value gains nothing from a batch, and a
   * changing ring needs more owners. A teammate may be watching the list at any owner.
   */
  #deferredOwners(): readonly PeerId[] {
    const { routing, deferredCopies, coordinator, logs } = this.dependencies
    const { serving, next } = routing.rings()
    if (
      coordinator.open.size > lingeringPutsMax ||
      (this.#put.value?.length ?? 0) > smallValueBytesMax
    )
      return none
    if (serving !== next || this.deadlineMs - this.nowMs < lingeringTimeoutMsMin) return none
    if (logs.countAwaited(this.#put.key)) return none
    const reached = this.firstOwners.filter(owner => this.#plan.recipients.has(owner))
    return deferredCopies.among(reached, Math.max(this.#put.w - 1, 1))
  }

  #sendTo(peer: PeerId, isDeferred = false): void {
    if (this.#write === undefined || !this.#isReplicating) return
    const { delta } = this.#write
    const hintFor = without(this.#plan.recipients.get(peer) ?? none, peer)
    const record = peer === this.#from && this.#hasOwnValue ? sizesOnly(delta) : delta
    this.tally = ask(this.tally, peer)
    // A retry has no time of its own, and passes on what others wrote.
    const isOwn = this.#from === this.dependencies.routing.self && this.#write.wallTime > 0
    const send = (): void =>
      this.send(peer, {
        type: 'replicate',
        id: this.id,
        key: this.#put.key,
        record,
        hintFor,
        isOwn
      })
    if (isDeferred) return this.dependencies.deferredCopies.send(peer, send)
    this.dependencies.deferredCopies.release(peer)
    send()
  }

  /**
   * If this fails, the peers that acknowledged still have the write. Read repair and anti-entropy
   * do the rest.
   */
  #keepHints(owners: readonly PeerId[]): void {
    if (this.#write !== undefined) spawn(this.dependencies.hints.keepMissed(owners, this.#put.key))
  }

  #refuse(status: PutStatus): void {
    this.#settle(status)
    this.end()
  }

  #settle(status: PutStatus): void {
    if (this.isSettled) return
    this.isSettled = true
    const { dot, stamp, wallTime, siblings } = this.#write ?? nothingWritten
    // A copy without spare capacity, because the answer is remembered.
    const acknowledged = this.tally.acknowledged.slice()
    if (status === 'ok') assertQuorum(this.tally)
    const hinted = filtered(acknowledged, peer => !this.#everOwners.includes(peer))
    const answer = {
      status,
      dot,
      stamp,
      wallTime,
      acknowledged,
      hinted,
      siblings,
      n: this.firstOwners.length,
      reason: undefined
    }
    const { self } = this.dependencies.routing
    // An answer to a caller here cannot get lost, and an owner's record detects a retry.
    if (status === 'ok' && (this.#from !== self || !this.firstOwners.includes(self)))
      this.dependencies.coordinator.remembered.set(this.#name, answer)
    for (const done of this.callers.splice(0)) done(answer)
  }
}

/** What a replica says once a write and its hints are durable. */
export function acknowledgement(
  to: PeerId,
  id: number,
  key: Uint8Array,
  hintFor: readonly PeerId[]
): readonly Effect[] {
  return [
    { kind: 'send', to, lane: 'request', message: { type: 'replicated', id, status: 'ok' } },
    ...hintsStored(hintFor, key)
  ]
}

/** Call before a caller is told that its write has a quorum. */
export function assertQuorum({ needed, acknowledged }: QuorumTally): void {
  assert(acknowledged.length >= needed, 'a write succeeded with fewer acknowledgements than W')
  assert(
    acknowledged.every((peer, place) => acknowledged.indexOf(peer) === place),
    'one peer counted twice in a quorum'
  )
}
