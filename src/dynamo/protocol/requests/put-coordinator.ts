/**
 * The coordinator of a put: section 4.5 of the Dynamo paper, with the sloppy quorum of section 4.6.
 *
 * 1. The coordinator gives the new version its vector clock, and writes the version locally.
 * 2. It sends the version to the other N-1 highest-ranked reachable peers (`sending-plan.ts`).
 * 3. When W peers have the version on disk, the write has succeeded (`write-quorum.ts`).
 * 4. If an owner fails, the next peer of the preference list takes its copy, with a hint that names
 *    the owner. If no such fallback is left, the coordinator keeps the hint itself.
 *
 * So an acknowledged write is on its way to every owner. Past the limit of hints, anti-entropy takes
 * over. The class below has these four steps in order, and then the changes of membership.
 *
 * The *tally* says which peers were asked, are pending, or have acknowledged. A put is *settled*
 * once its caller has the answer, and *ends* once no reply is pending. While the membership changes
 * there are two rings, the *serving* one and the *next*, and the owners of both get the write.
 */
import { filtered, none, without } from '../../core/containers/short-list.ts'
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { ask, isShort, wasAsked } from '../../core/quorum-tally.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import { hintsStored } from '../handoff/hint-index.ts'
import type { HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { Effect } from '../machine/effect.ts'
import { spawn } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { firstReachable, waits } from '../partition/routing.ts'
import type { MintedWrite } from '../replica/replica-operation.ts'
import type { UnsharedWrites } from '../serverless/unshared-writes.ts'
import {
  type MessageOf,
  type PutCall,
  type PutStatus,
  type ReplicaStatus,
  nothingWritten
} from '../wire/messages.ts'
import type { DeferredCopies } from './deferred-copies.ts'
import type { FailoverBudget } from './failover-budget.ts'
import type { LoadShedding } from './load-shedding.ts'
import type { LocalCommit } from './local-commit.ts'
import { QuorumRequest, type RequestDependencies } from './quorum-request.ts'
import { sendingPlan, type SendingPlan } from './sending-plan.ts'
import { assertQuorum, hasWriteQuorum } from './write-quorum.ts'

/** A larger value is not sent back to the peer that forwarded it, because that peer still has it. */
const echoedValueBytesMax = 4096

export type PutAnswer = Omit<MessageOf<'put-result'>, 'type' | 'id'>

export interface PutCoordinatorDependencies extends RequestDependencies {
  readonly inspector: { wrote(key: Uint8Array, siblings: number): void } | undefined
  readonly time: ClusterTime
  readonly admission: AdmissionControl
  readonly shedding: LoadShedding
  readonly fallbacks: FailoverBudget
  readonly hints: HintedHandoff
  /** What the puts of this peer share (`open-puts.ts`). */
  readonly coordinator: {
    hasDiskFailed: boolean
    readonly remembered: { set(name: string, answer: PutAnswer): void }
    ended(put: PutCoordinator, name: string): void
  }
  readonly deferredCopies: DeferredCopies
  readonly unshared: UnsharedWrites
}

interface CoordinatedPut {
  /** The caller's peer. */
  readonly from: PeerId
  readonly put: PutCall
  /** The name under which a retry finds this put. */
  readonly name: string
  readonly partition: number
  readonly commit: LocalCommit
}

/** One put, from its start until every owner has the write or a hint for it exists. */
export class PutCoordinator extends QuorumRequest<PutCoordinatorDependencies> {
  readonly replyType = 'replicated'
  /** The callbacks that wait for the answer. A retry of the same put adds one. */
  readonly callers: ((answer: PutAnswer) => void)[] = []
  readonly startedClusterMs: number = this.dependencies.time.at(this.io.now)
  /** Owners in the next ring when the put began. */
  readonly firstOwners: readonly PeerId[] = this.dependencies.routing.ring().owners(this.partition)
  readonly id: number = this.expect<'replicated'>(this)
  readonly #from: PeerId
  readonly #put: PutCall
  readonly #name: string
  readonly #commit: LocalCommit
  /**
   * `recipients` maps each peer that is sent the write to the owners for which it gets that copy:
   * itself if it is an owner, and the absent owner if it is a fallback. `ownHints` are the owners
   * for which the coordinator stores a hint itself.
   */
  readonly #plan: SendingPlan
  /** Owners in either ring at any time since the put began. Any other peer is a fallback. */
  #everOwners = this.owners
  /** Owners that do not know yet that they are owners, because their ring is older. */
  readonly #unawareOwners: PeerId[] = []
  #write: MintedWrite | undefined
  #isReplicating = false
  /** True once a peer has refused its copy because it was overloaded. */
  #wasShed = false
  /**
   * True while the caller's peer is assumed to still have the large value that it has forwarded.
   * Its copy is then sent without the value.
   */
  #callerHasValue: boolean

  constructor(
    dependencies: PutCoordinatorDependencies,
    { from, put, name, partition, commit }: CoordinatedPut
  ) {
    super(dependencies, partition, put.w, put.timeoutMs)
    this.#from = from
    this.#put = put
    this.#name = name
    this.#commit = commit
    this.#plan = sendingPlan(dependencies.routing, partition, put.sloppy)
    this.#callerHasValue =
      from !== dependencies.routing.self && (put.value?.length ?? 0) > echoedValueBytesMax
  }

  /**
   * True until the copy here is durable. It is replicated even if the caller stops waiting before
   * that.
   */
  get isBeingWritten(): boolean {
    return this.tally.pending.includes(this.dependencies.routing.self)
  }

  // Step 1: version the write, and store it locally.

  /** The write's new event in the vector clock is its *dot*, which the local replica *mints*. */
  start(): void {
    const { routing, hints, coordinator, unshared, inspector } = this.dependencies
    const { key } = this.#put
    let { ownHints } = this.#plan
    this.tally = ask(this.tally, routing.self)
    this.reviewBy(this.waitUntilMs)
    this.#commit.mint(this.#from, this.#put, {
      minted: (write, record) => {
        this.#write = write
        ownHints = hints.toHint(ownHints, key, record)
        inspector?.wrote(key, write.siblings)
        // Step 2 usually begins now, so that all N disks write at the same time. It waits for the
        // local disk if that disk has failed lately. It also waits if the write is not `'alone'` in
        // its commit, because the app has added further writes, such as a history record. If that
        // commit failed here, other peers could be left with the history of a write that never
        // happened.
        if (this.#commit.complete(write.dot) === 'alone' && !coordinator.hasDiskFailed)
          this.#replicate()
        return acknowledgement(routing.self, this.id, key, ownHints)
      },
      // An owner stores the write in any case. A coordinator that is no owner refuses it if its
      // hints would exceed their limit.
      takesHints: record =>
        this.firstOwners.includes(routing.self) ||
        hints.takes({ peer: this.#from, as: 'own' }, ownHints, key, record),
      // These rows are stored in one batch with the record. `own` are the hints. `marks` exist only
      // on a full replica. They record that it has a write which no other peer has yet, so that the
      // app can warn its user before she closes the only copy.
      hints: record => {
        const own = hints.store(ownHints, key, record)
        const marks = this.#from === routing.self ? unshared.began(this.id, key) : none
        return marks === none ? own : [...own, ...marks]
      },
      refused: reason => this.#refuse(reason),
      fail: failure => {
        coordinator.hasDiskFailed = true
        // A dot in the answer tells the caller that other peers may have the write. If it was sent
        // to nobody, the write is forgotten here, so that the answer has no dot.
        if (this.sentAtMs.size === 0) this.#write = undefined
        this.#refuse(failure)
      }
    })
  }

  #storedLocally(): void {
    const { admission, coordinator } = this.dependencies
    assert(this.#write !== undefined, 'a coordinator acknowledged a write that it had not minted')
    admission.served(this.nowMs - this.startedMs)
    coordinator.hasDiskFailed = false
    if (!this.#isReplicating) this.#replicate()
    this.reviewBy(this.nowMs + waits.replyMs)
  }

  // Step 2: send the write to the other replicas.

  #replicate(): void {
    const { recipients } = this.#plan
    this.#isReplicating = true
    const reached = this.firstOwners.filter(owner => recipients.has(owner))
    // The copy for an owner that the quorum does not need may be held back, to be sent with others.
    const deferred: readonly PeerId[] = this.#commit.mayDeferCopies
      ? this.dependencies.deferredCopies.among(reached, this.#put, this.deadlineMs)
      : none
    for (const peer of recipients.keys()) this.#sendTo(peer, deferred.includes(peer))
  }

  #sendTo(peer: PeerId, isDeferred = false): void {
    if (this.#write === undefined || !this.#isReplicating) return
    const { delta } = this.#write
    const hintFor = without(this.#plan.recipients.get(peer) ?? none, peer)
    const record = peer === this.#from && this.#callerHasValue ? sizesOnly(delta) : delta
    this.tally = ask(this.tally, peer)
    // With `isOwn`, this peer declares itself the author of the write: it has just minted it for a
    // caller of its own. A dot must name only one value. If a peer sends two values under one dot,
    // both as its own, the receiver accuses that peer of cheating. A peer that only passes on the
    // writes of others is not accused. So `isOwn` is false for a retry of a stored write, which has
    // the `wallTime` 0, because its record may hold what others wrote.
    const isOwn = this.#from === this.dependencies.routing.self && this.#write.wallTime > 0
    const send = (): void =>
      this.send(peer, {
        type: 'replicate',
        id: this.id,
        key: this.#put.key,
        record,
        hintFor,
        isOwn,
        timeoutMs: Math.max(Math.floor(this.deadlineMs - this.nowMs), 1)
      })
    if (isDeferred) return this.dependencies.deferredCopies.send(peer, send)
    this.dependencies.deferredCopies.release(peer)
    send()
  }

  // Step 3: answer the caller at W acknowledgements.

  /** The local replica replies like any other. */
  replied(from: PeerId, { status }: MessageOf<'replicated'>): void {
    const { routing, unshared, deferredCopies } = this.dependencies
    if (!wasAsked(this.tally, from)) return
    this.recordReply(from, status === 'ok')
    // If the put has not been answered yet, its caller was waiting for this peer. The owners that
    // are usually faster may be hanging or refusing, so copies for this peer are no longer held
    // back for batching.
    if (!this.isSettled) deferredCopies.release(from)
    this.#wasShed ||= status === 'overloaded'
    if (status !== 'ok') return this.#refusedBy(from, status)
    if (from === routing.self) this.#storedLocally()
    else unshared.acknowledged(this.id, from)
    this.checkQuorum()
  }

  /**
   * Answers the caller if the outcome is known. W acknowledgements are not always enough. A success
   * also waits until the local copy is durable, and until one server has acknowledged, for as long
   * as a server's reply is pending.
   */
  protected checkQuorum(): void {
    const isReplyPending = this.tally.pending.length > 0
    if (this.isSettled || this.#hasQuorum()) {
      if (!this.isBeingWritten && !this.#awaitsFirstServer()) this.#settle('ok')
    } else if (!isReplyPending && !this.keepsWaiting()) this.#settle('quorum')
    if (!isReplyPending && this.isSettled) this.end()
  }

  /** True if no server has acknowledged the write yet, and a server's reply is pending. */
  #awaitsFirstServer(): boolean {
    const isServer = (peer: PeerId): boolean => this.dependencies.routing.isDurable(peer)
    return !this.tally.acknowledged.some(isServer) && this.tally.pending.some(isServer)
  }

  #hasQuorum(): boolean {
    const { serving, next } = this.dependencies.routing.rings()
    const mayReply = (owner: PeerId): boolean =>
      this.tally.pending.includes(owner) ||
      (this.nowMs < this.waitUntilMs && this.mayStillConnect(owner))
    return hasWriteQuorum(this.tally, {
      w: this.#put.w,
      sloppy: this.#put.sloppy,
      serving: serving.owners(this.partition),
      next: next.owners(this.partition),
      everOwners: this.#everOwners,
      awaited: this.nowMs < this.deadlineMs ? filtered(this.owners, mayReply) : none
    })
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
      reason: undefined,
      isOverload: status === 'quorum' && this.#isOverload()
    }
    const { self } = this.dependencies.routing
    // The answer is remembered for a retry. An owner need not do that for its own caller: the
    // answer cannot get lost, and the stored record detects a retry.
    const isOwnersOwnPut = this.#from === self && this.firstOwners.includes(self)
    if (status === 'ok' && !isOwnersOwnPut)
      this.dependencies.coordinator.remembered.set(this.#name, answer)
    for (const done of this.callers.splice(0)) done(answer)
  }

  /**
   * Returns true if a put has missed its quorum because owners are overloaded, and not because they
   * are away.
   */
  #isOverload(): boolean {
    const { routing, shedding } = this.dependencies
    const isSlow = (owner: PeerId): boolean =>
      routing.isReachable(owner) && !this.tally.acknowledged.includes(owner)
    const isRingBusy = this.#wasShed || shedding.isBacklogged || shedding.isRecovering
    return isRingBusy && routing.isDurable(routing.self) && this.owners.some(isSlow)
  }

  #refuse(status: PutStatus): void {
    this.#settle(status)
    this.end()
  }

  override end(): void {
    super.end()
    this.dependencies.unshared.ended(this.id)
    this.dependencies.coordinator.ended(this, this.#name)
  }

  // Step 4: hinted handoff, for an owner that refuses, is unreachable or stays silent.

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
    // This asks for one peer that is not `used` yet. `false` means that it need not be an owner.
    const [fallback] = this.#put.sloppy
      ? firstReachable(routing, this.partition, 1, false, used)
      : []
    if (fallback === undefined || !this.#mayFailOver(peer)) return this.#keepHints(unserved)
    recipients.set(fallback, unserved)
    this.#sendTo(fallback)
  }

  /**
   * Returns true if a fallback may stand in for the peer `from`. That is always so if `from` is
   * unreachable. But if it is only slow, the whole ring may be overloaded, and a fallback would add
   * to the load.
   *
   * This server judges that by its own disk. It is *backlogged* while writes wait long for that
   * disk, and *recovering* for a while after the backlog has exceeded a write's timeout. In either
   * state, a fallback is worth its load only to a put that would otherwise fail.
   */
  #mayFailOver(from: PeerId): boolean {
    const { routing, shedding, fallbacks } = this.dependencies
    if (!routing.isReachable(from)) return true
    const isQuorumAtRisk = isShort(this.tally)
    if (!isQuorumAtRisk) return !shedding.isBacklogged && !shedding.isRecovering
    // The quorum is at risk. Unless this server is both backlogged and recovering, the slow owner
    // may just have a hung disk, so a fallback is allowed. If it is both, the ring is likely
    // overloaded, and a token bucket (`fallbacks`) limits the extra load.
    return !(shedding.isBacklogged && shedding.isRecovering) || fallbacks.take()
  }

  /** However slow a link is, a fallback gets the second half of the caller's time. */
  protected override overdueAtMs(peer: PeerId, sentAtMs: number): number {
    return Math.min(
      super.overdueAtMs(peer, sentAtMs),
      Math.max(sentAtMs + waits.replyMs, (this.startedMs + this.deadlineMs) / 2)
    )
  }

  /**
   * Answers the caller at the deadline, and stores hints for the peers that have not replied. If
   * the local disk is still writing, the put goes on, so that the write is still replicated.
   */
  protected expire(): void {
    for (const peer of this.tally.pending) this.#keepHints(this.#plan.recipients.get(peer) ?? [])
    this.#settle(this.#hasQuorum() ? 'ok' : 'quorum')
    if (this.isBeingWritten) this.dependencies.shedding.exceeded(this.#put.timeoutMs)
    else this.end()
  }

  /**
   * Stores hints here for owners that have missed the write. If this fails, the peers that
   * acknowledged still have the write, and read repair and anti-entropy do the rest.
   */
  #keepHints(owners: readonly PeerId[]): void {
    if (this.#write !== undefined) spawn(this.dependencies.hints.keepMissed(owners, this.#put.key))
  }

  /**
   * Handles a peer that has refused its copy. Usually `giveUp` replaces that peer, but it is sent
   * the write again in three cases:
   * - It is the caller's peer, and no longer has the large value.
   * - It does not know yet that it is an owner, and the put is *strict*, which means not sloppy.
   * - It may have refused only the hint that came with its copy.
   */
  #refusedBy(from: PeerId, status: ReplicaStatus): void {
    if (status === 'failed' && from === this.#from && this.#callerHasValue) {
      // The caller's peer was sent its copy without the value. But it has stopped waiting for the
      // put, and so has forgotten the value. It is sent the whole copy.
      this.#callerHasValue = false
      return this.#sendTo(from)
    }
    const deniesOwnership = status === 'not-owner' && this.owners.includes(from)
    if (!deniesOwnership) return this.giveUp(from)
    if (!this.#put.sloppy && this.nowMs < this.waitUntilMs) {
      // A strict put has no fallback, so it waits until gossip has told the owner of the new ring.
      this.#unawareOwners.push(from)
      return this.reviewBy(this.nowMs + waits.disagreementMs)
    }
    const served = this.#plan.recipients.get(from) ?? []
    const carriedHint = served.some(owner => owner !== from)
    if (!carriedHint) return this.giveUp(from)
    // This owner was also asked to keep a hint for another peer. It may have refused only because
    // that peer is joining, and is unknown to it. So the hint goes to somebody else, and the owner
    // is sent its copy again without one.
    this.replace(from)
    this.#plan.recipients.set(from, [])
    this.#sendTo(from)
  }

  // Changes of membership while the put is under way.

  /**
   * Call when a peer has become reachable. If it is an owner without the write, and the put still
   * waits, it is sent the write.
   */
  reachable(peer: PeerId): void {
    const { routing } = this.dependencies
    const { pending, acknowledged } = this.tally
    if (this.isSettled || !routing.isReachable(peer)) return
    const isServed = pending.includes(peer) || acknowledged.includes(peer)
    if (isServed || !this.owners.includes(peer)) return
    this.#plan.recipients.set(peer, routing.ring().isOwner(peer, this.partition) ? [peer] : [])
    this.#sendTo(peer)
  }

  ringChanged(): void {
    this.#everOwners = [...new Set([...this.#everOwners, ...this.owners])]
    for (const owner of this.owners) if (!wasAsked(this.tally, owner)) this.reachable(owner)
    this.checkQuorum()
  }

  protected retry(): void {
    for (const owner of this.#unawareOwners.splice(0)) this.#sendTo(owner)
  }
}

/** Returns the effects that a replica emits once a write and its hints are durable. */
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
