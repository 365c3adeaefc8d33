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
 * One coordinator serves a whole *page* of puts of one partition (`put-pages.ts`). They share their
 * messages, their deadline and their tally, and each gets its own dot and answer. If a peer takes
 * only some of them, it is replaced as if it had refused all, and still counts for those it took.
 *
 * The *tally* says which peers were asked, are pending, or have acknowledged. A put is *settled*
 * once its caller has the answer, and *ends* once no reply is pending. While the membership changes
 * there are two rings, the *serving* one and the *next*, and the owners of both get the write.
 */
import { appended, filtered, none, without } from '../../core/containers/short-list.ts'
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { pagePutsMax } from '../../core/limits.ts'
import { acknowledge, ask, isShort, wasAsked, type QuorumTally } from '../../core/quorum-tally.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import { hintsStored } from '../handoff/hint-index.ts'
import type { HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import { spawn } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { firstReachable, waits } from '../partition/routing.ts'
import type { MintedWrite } from '../replica/replica-operation.ts'
import type { UnsharedWrites } from '../serverless/unshared-writes.ts'
import {
  type KeyCopy,
  type MessageOf,
  type PutAnswer,
  type PutCall,
  type PutStatus,
  type ReplicaStatus,
  nothingWritten
} from '../wire/messages.ts'
import { collecting, copiesIn, readsPages, replicatedOf, statusesIn } from '../wire/pages.ts'
import type { WireVersions } from '../wire/versions.ts'
import type { DeferredCopies } from './deferred-copies.ts'
import type { FailoverBudget } from './failover-budget.ts'
import type { LoadShedding } from './load-shedding.ts'
import type { LocalCommit } from './local-commit.ts'
import { QuorumRequest, type RequestDependencies } from './quorum-request.ts'
import { sendingPlan, type SendingPlan } from './sending-plan.ts'
import { assertQuorum, hasWriteQuorum } from './write-quorum.ts'

/** A larger value is not sent back to the peer that forwarded it, because that peer still has it. */
const echoedValueBytesMax = 4096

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
    putEnded(put: CoordinatedPut): void
    pageEnded(page: PutCoordinator): void
  }
  readonly wireVersions: WireVersions
  readonly deferredCopies: DeferredCopies
  readonly unshared: UnsharedWrites
}

/** One put of a page. */
export class CoordinatedPut {
  readonly page: PutCoordinator
  readonly key: Uint8Array
  /** The name under which a retry finds this put. */
  readonly name: string
  /** The callbacks that wait for the answer. A retry of the same put adds one. */
  readonly callers: ((answer: PutAnswer) => void)[] = []
  write: MintedWrite | undefined
  isSettled = false
  /** True if the local replica has not stored it. */
  isRefused = false
  /** True once a peer has stored a conditional put, and may hold another write beside it. */
  isDoubted = false
  /** The peers that have stored this write, although they have refused others of its page. */
  takenBy: readonly PeerId[] = none

  constructor(page: PutCoordinator, key: Uint8Array, name: string) {
    this.page = page
    this.key = key
    this.name = name
  }
}

/** The part of an answer that is the same for all puts with the same tally. */
type Verdict = Pick<PutAnswer, 'status' | 'acknowledged' | 'hinted' | 'isOverload'>

/** A page of puts, from its start until every owner has each write or a hint for it exists. */
export class PutCoordinator extends QuorumRequest<PutCoordinatorDependencies> {
  readonly replyType = 'replicated'
  readonly startedClusterMs: number = this.dependencies.time.at(this.io.now)
  /** Owners in the next ring when the put began. */
  readonly firstOwners: readonly PeerId[] = this.dependencies.routing.ring().owners(this.partition)
  readonly id: number = this.expect<'replicated'>(this)
  /** The caller's peer. */
  readonly #from: PeerId
  /** The first put. It stands for all in the fields that they share. */
  readonly #put: PutCall
  /** Once a message has left, this list stays as it is, because the replies go by its order. */
  #puts: CoordinatedPut[] = []
  /** How many puts still lack their dot, how many are not durable here yet, and how many will be. */
  readonly #count = { unminted: 0, unstored: 0, taken: 0 }
  /** True until {@link close}, while further puts may join. */
  #isGathering = true
  #mayDeferCopies = true
  /** True if the writes are replicated only once they are durable here. */
  #waitsForDisk = false
  /** True if the disk here has failed for one of the puts. */
  #hasDiskFailed = false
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
    from: PeerId,
    put: PutCall,
    partition: number
  ) {
    super(dependencies, partition, put.w, put.timeoutMs)
    this.#from = from
    this.#put = put
    this.#plan = sendingPlan(dependencies.routing, partition, put.sloppy)
    this.#callerHasValue =
      from !== dependencies.routing.self && (put.value?.length ?? 0) > echoedValueBytesMax
    this.tally = ask(this.tally, dependencies.routing.self)
    this.reviewBy(this.waitUntilMs)
  }

  get size(): number {
    return this.#puts.length
  }

  /** True if the put may join this page, which must still be gathering. */
  takes(
    from: PeerId,
    { w, sloppy, timeoutMs, isConditional }: PutCall,
    partition: number
  ): boolean {
    const first = this.#put
    const isAlike =
      w === first.w &&
      sloppy === first.sloppy &&
      timeoutMs === first.timeoutMs &&
      isConditional === first.isConditional
    const hasSpace = this.#puts.length < pagePutsMax && !this.#callerHasValue
    return isAlike && hasSpace && from === this.#from && partition === this.partition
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
  add(put: CoordinatedPut, call: PutCall, commit: LocalCommit): void {
    const { routing, hints, coordinator, unshared, inspector } = this.dependencies
    const { key } = put
    let { ownHints } = this.#plan
    this.#puts.push(put)
    this.#count.unminted += 1
    this.#count.unstored += 1
    this.#count.taken += 1
    this.#mayDeferCopies &&= commit.mayDeferCopies && this.#puts.length === 1
    commit.mint(this.#from, call, {
      minted: (write, record) => {
        // The replica runs a refused operation again if the key's copy is being dropped.
        if (put.isRefused) return none
        put.write = write
        this.#count.unminted -= 1
        ownHints = hints.toHint(ownHints, key, record)
        inspector?.wrote(key, write.siblings)
        // Step 2 usually begins with the last dot, so that all N disks write at the same time. It
        // waits for the local disk if that disk has failed lately. It also waits if a write is not
        // `'alone'` in its commit, because the app has added further writes, such as a history
        // record. If that commit failed here, other peers could be left with the history of a write
        // that never happened.
        if (commit.complete(write.dot) !== 'alone' || coordinator.hasDiskFailed)
          this.#waitsForDisk = true
        this.#replicateIfMinted()
        const message = replicatedOf(this.id, ['ok'])
        return [
          { kind: 'send', to: routing.self, lane: 'request', message },
          ...hintsStored(ownHints, key)
        ]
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
      refused: reason => this.#refuse(put, reason),
      fail: failure => {
        coordinator.hasDiskFailed = this.#hasDiskFailed = true
        this.#refuse(put, failure)
      }
    })
  }

  /** Call after the last {@link add}. */
  close(): void {
    this.#isGathering = false
    if (this.#count.taken === 0) this.end()
    else this.#replicateIfMinted()
  }

  /** Answers a put that the local replica does not store. The others of the page go on. */
  #refuse(put: CoordinatedPut, status: PutStatus): void {
    // The replica may refuse a put, and then fail in a commit that it has shared with other writes.
    if (put.isRefused) return
    put.isRefused = true
    if (put.write === undefined) this.#count.unminted -= 1
    this.#count.unstored -= 1
    this.#count.taken -= 1
    // A dot in the answer tells the caller that other peers may have the write. If it was sent to
    // nobody, the write is forgotten here, so that the answer has no dot, and it is never sent.
    if (this.sentAtMs.size === 0) {
      put.write = undefined
      this.#puts = this.#puts.filter(other => other !== put)
    }
    this.#answer(put, this.#verdictOf(this.#tallyOf(put), status))
    this.dependencies.coordinator.putEnded(put)
    if (this.#isGathering) return
    if (this.#count.taken === 0) this.end()
    else if (this.#count.unstored === 0) this.#onReply(this.dependencies.routing.self, 'ok')
    else this.#replicateIfMinted()
  }

  #storedLocally(): void {
    const { admission, coordinator } = this.dependencies
    assert(this.#count.unminted === 0, 'a coordinator acknowledged a write that it had not minted')
    for (let put = 0; put < this.#count.taken; put++) admission.served(this.nowMs - this.startedMs)
    coordinator.hasDiskFailed = this.#hasDiskFailed
    if (!this.#isReplicating) this.#replicate()
    this.reviewBy(this.nowMs + waits.replyMs)
  }

  // Step 2: send the writes to the other replicas.

  #replicateIfMinted(): void {
    const mustWait = this.#isGathering || this.#waitsForDisk || this.#count.unminted > 0
    if (!mustWait && !this.#isReplicating) this.#replicate()
  }

  #replicate(): void {
    const { recipients } = this.#plan
    this.#isReplicating = true
    const reached = this.firstOwners.filter(owner => recipients.has(owner))
    // The copy for an owner that the quorum does not need may be held back, to be sent with others.
    const deferred: readonly PeerId[] = this.#mayDeferCopies
      ? this.dependencies.deferredCopies.among(reached, this.#put, this.deadlineMs)
      : none
    for (const peer of recipients.keys()) this.#sendTo(peer, deferred.includes(peer))
  }

  #sendTo(peer: PeerId, isDeferred = false): void {
    if (this.#puts.length === 0 || !this.#isReplicating) return
    const { routing, deferredCopies } = this.dependencies
    const hintFor = without(this.#plan.recipients.get(peer) ?? none, peer)
    const omitsValue = peer === this.#from && this.#callerHasValue
    const [first, ...more] = this.#puts.map(({ key, write }): KeyCopy => {
      const { delta } = write as MintedWrite
      return { key, record: omitsValue ? sizesOnly(delta) : delta }
    })
    const { key, record } = first as KeyCopy
    this.tally = ask(this.tally, peer)
    // With `isOwn`, this peer declares itself the author of the writes: it has just minted them for
    // a caller of its own. A dot must name only one value. If a peer sends two values under one dot,
    // both as its own, the receiver accuses that peer of cheating. A peer that only passes on the
    // writes of others is not accused. So `isOwn` is false for a retry of a stored write, which has
    // the `wallTime` 0, because its record may hold what others wrote.
    const isOwn = this.#from === routing.self && this.#puts.every(put => put.write?.wallTime !== 0)
    const send = (): void =>
      this.#sendPage(peer, {
        type: 'replicate',
        id: this.id,
        key,
        record,
        hintFor,
        isOwn,
        timeoutMs: Math.max(Math.floor(this.deadlineMs - this.nowMs), 1),
        more,
        isConditional: this.#put.isConditional === true
      })
    if (isDeferred) return deferredCopies.send(peer, send)
    deferredCopies.release(peer)
    send()
  }

  /** A peer that reads no pages gets a message for each write, and its replies are joined. */
  #sendPage(peer: PeerId, page: MessageOf<'replicate'>): void {
    if (page.more.length === 0 || readsPages(this.dependencies.wireVersions, peer))
      return this.send(peer, page)
    const copies = copiesIn(page)
    const collect = collecting<ReplicaStatus>(copies.length, statuses =>
      this.replied(peer, replicatedOf(this.id, statuses))
    )
    for (const [index, { key, record }] of copies.entries()) {
      const id = this.expect<'replicated'>({
        replyType: 'replicated',
        replied: (from, { status }) => (from === peer ? collect(index, status) : undefined),
        unsent: () => this.unsent(peer)
      })
      this.send(peer, { ...page, id, key, record, more: none })
    }
  }

  // Step 3: answer each caller at W acknowledgements.

  /** The local replica replies like any other, but for each write by itself. */
  replied(from: PeerId, reply: MessageOf<'replicated'>): void {
    if (!wasAsked(this.tally, from)) return
    if (from === this.dependencies.routing.self) {
      if (--this.#count.unstored === 0) this.#onReply(from, 'ok')
      return
    }
    const statuses = statusesIn(reply)
    if (statuses.length !== this.#puts.length) return this.#onReply(from, 'failed')
    if (this.#put.isConditional === true)
      for (const [index, put] of this.#puts.entries())
        put.isDoubted ||= statuses[index] === 'ok' && !reply.alone.includes(index)
    const refusal = statuses.find(status => status !== 'ok')
    if (refusal !== undefined)
      for (const [index, put] of this.#puts.entries())
        if (statuses[index] === 'ok') put.takenBy = appended(without(put.takenBy, from), from)
    this.#onReply(from, refusal ?? 'ok')
  }

  #onReply(from: PeerId, status: ReplicaStatus): void {
    const { routing, unshared, deferredCopies } = this.dependencies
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
   * Answers the callers whose outcome is known. W acknowledgements are not always enough. A success
   * also waits until the local copy is durable, and until one server has acknowledged, for as long
   * as a server's reply is pending.
   */
  protected checkQuorum(): void {
    const isReplyPending = this.tally.pending.length > 0
    this.#settle(tally => {
      if (!this.#hasQuorum(tally))
        return isReplyPending || this.keepsWaiting() ? undefined : 'quorum'
      return this.isBeingWritten || this.#awaitsFirstServer(tally) ? undefined : 'ok'
    })
    if (!isReplyPending && this.isSettled) this.end()
  }

  /** True if no server has acknowledged the write yet, and a server's reply is pending. */
  #awaitsFirstServer({ acknowledged, pending }: QuorumTally): boolean {
    const isServer = (peer: PeerId): boolean => this.dependencies.routing.isDurable(peer)
    return !acknowledged.some(isServer) && pending.some(isServer)
  }

  #hasQuorum(tally: QuorumTally): boolean {
    const { serving, next } = this.dependencies.routing.rings()
    const mayReply = (owner: PeerId): boolean =>
      tally.pending.includes(owner) ||
      (this.nowMs < this.waitUntilMs && this.mayStillConnect(owner))
    return hasWriteQuorum(tally, {
      w: this.#put.w,
      sloppy: this.#put.sloppy,
      serving: serving.owners(this.partition),
      next: next.owners(this.partition),
      everOwners: this.#everOwners,
      awaited: this.nowMs < this.deadlineMs ? filtered(this.owners, mayReply) : none
    })
  }

  /** The page's own tally, unless a peer has taken only some of its puts. */
  #tallyOf({ takenBy }: CoordinatedPut): QuorumTally {
    return takenBy.reduce((tally, peer) => acknowledge(tally, peer), this.tally)
  }

  /** Answers each open put for whose tally `statusOf` has a status. */
  #settle(statusOf: (tally: QuorumTally) => PutStatus | undefined): void {
    if (this.isSettled) return
    let last: { tally: QuorumTally; verdict: Verdict | undefined } | undefined
    for (const put of this.#puts) {
      if (put.isSettled) continue
      const tally = this.#tallyOf(put)
      if (last?.tally !== tally) {
        const status = statusOf(tally)
        last = { tally, verdict: status && this.#verdictOf(tally, status) }
      }
      if (last.verdict !== undefined) this.#answer(put, last.verdict)
    }
    this.isSettled = this.#puts.every(({ isSettled }) => isSettled)
  }

  #verdictOf(tally: QuorumTally, status: PutStatus): Verdict {
    // A copy without spare capacity, because the answer is remembered.
    const acknowledged = tally.acknowledged.slice()
    if (status === 'ok') assertQuorum(tally)
    const hinted = filtered(acknowledged, peer => !this.#everOwners.includes(peer))
    return {
      status,
      acknowledged,
      hinted,
      isOverload: status === 'quorum' && this.#isOverload(tally)
    }
  }

  #answer(put: CoordinatedPut, { status, acknowledged, hinted, isOverload }: Verdict): void {
    if (put.isSettled) return
    put.isSettled = true
    const { routing } = this.dependencies
    const { serving, next } = routing.rings()
    const { dot, stamp, wallTime, siblings } = put.write ?? nothingWritten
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
      isOverload,
      // A retry has met no condition, and a read during a ring change asks the owners of both rings.
      isAlone:
        this.#put.isConditional === true && !put.isDoubted && wallTime > 0 && serving === next
    }
    // The answer is remembered for a retry. An owner need not do that for its own caller: the
    // answer cannot get lost, and the stored record detects a retry.
    const isOwnersOwnPut = this.#from === routing.self && this.firstOwners.includes(routing.self)
    if (status === 'ok' && !isOwnersOwnPut)
      this.dependencies.coordinator.remembered.set(put.name, answer)
    for (const done of put.callers.splice(0)) done(answer)
  }

  /**
   * Returns true if a put has missed its quorum because owners are overloaded, and not because they
   * are away.
   */
  #isOverload({ acknowledged }: QuorumTally): boolean {
    const { routing, shedding } = this.dependencies
    const isSlow = (owner: PeerId): boolean =>
      routing.isReachable(owner) && !acknowledged.includes(owner)
    const isRingBusy = this.#wasShed || shedding.isBacklogged || shedding.isRecovering
    return isRingBusy && routing.isDurable(routing.self) && this.owners.some(isSlow)
  }

  override end(): void {
    const { unshared, coordinator } = this.dependencies
    super.end()
    unshared.ended(this.id)
    for (const put of this.#puts) coordinator.putEnded(put)
    coordinator.pageEnded(this)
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
    return !(shedding.isBacklogged && shedding.isRecovering) || fallbacks.take(this.#puts.length)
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
    this.#settle(tally => (this.#hasQuorum(tally) ? 'ok' : 'quorum'))
    if (this.isBeingWritten) this.dependencies.shedding.exceeded(this.#put.timeoutMs)
    else this.end()
  }

  /**
   * Stores hints here for owners that have missed the write. If this fails, the peers that
   * acknowledged still have the write, and read repair and anti-entropy do the rest.
   */
  #keepHints(owners: readonly PeerId[]): void {
    for (const { key, write } of this.#puts)
      if (write !== undefined) spawn(this.dependencies.hints.keepMissed(owners, key))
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
