/**
 * The base class of a get and of a range read: their sloppy quorum (the paper, section 4.5). It
 * asks the first N reachable peers of the preference list, and answers at R replies. A subclass
 * builds the requests and merges the replies.
 *
 * While a member joins or leaves, there are two rings: the *serving* ring from before the change,
 * and the *next* ring. R owners of each must reply, because a write may have reached only a quorum
 * of either. `#hasReadQuorum` has the whole rule.
 *
 * Two kinds of reply do not count yet, so their owner is asked again soon. An owner with *gaps* has
 * not received all copies of the partition, so its "not found" proves nothing. An owner that
 * answers `not-owner` has another list of the cluster's members, so the two peers also compare
 * their lists.
 *
 * This class extends `QuorumRequest`, and inherits three fields that matter here. `tally` says
 * which of the asked peers are pending, have replied or have failed. `isSettled` is true once the
 * caller has its answer. Until `waitUntilMs`, about a second after its start, a read that lacks
 * replies waits for peers to come back.
 */
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { replicasMax } from '../../core/limits.ts'
import { askAgain, isShort, wasAsked } from '../../core/quorum-tally.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { covers } from '../../core/versions/causal-context.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { CallOutcome, QuorumOutcome } from '../machine/effect.ts'
import type { Membership } from '../membership/membership.ts'
import { areUnproven, firstReachable, isFullReplica, waits } from '../partition/routing.ts'
import type { Message, MessageOf } from '../wire/messages.ts'
import { quorumIn, QuorumRequest, type RequestDependencies } from './quorum-request.ts'
import type { Witness } from '../machine/witness.ts'
import type { ReadRepair } from './read-repair.ts'
import type { Equivocations } from '../replica/equivocations.ts'
import type { Orphans } from '../serverless/orphans.ts'

export interface ReadCall {
  readonly r: number
  readonly sloppy: boolean
  readonly timeoutMs: number
}

export interface ReadDependencies extends RequestDependencies {
  readonly membership: Pick<Membership, 'compare'>
  readonly neighbourhood: { isBehindGateway(peer: PeerId): boolean }
  readonly partBytesMax: number
  readonly member:
    | { readonly deferredCopies: { release(peer: PeerId): void }; readonly readRepair: ReadRepair }
    | undefined
  readonly heldSiblingsMax: number
  readonly orphans: Orphans
  readonly witness: Witness
  readonly equivocations: Equivocations
  readonly reads: {
    again(call: number): void
    answered(call: number, outcome: CallOutcome): void
    ended(call: number): void
  }
}

/**
 * How a peer replied: as an owner with all copies or with gaps, as an owner that denies being one,
 * or as a fallback.
 */
type ReplyKind = 'complete' | 'gaps' | 'not-owner' | 'fallback'
type ReadReply = MessageOf<'fetched' | 'fetched-range'>

export abstract class QuorumRead<
  Call extends ReadCall,
  Answer extends ReadReply
> extends QuorumRequest<ReadDependencies> {
  abstract readonly replyType: ReadReply['type']
  readonly asked: Call
  /** The number of the caller's get or range call. `#id` is that of the requests to the peers. */
  readonly #call: number
  readonly #id = this.expect<ReadReply['type']>(this)
  /** The unanswered request to each peer, and whether that peer was an owner when it was sent. */
  readonly #openRequests = new Map<PeerId, { readonly id: number; readonly isOwner: boolean }>()
  readonly #replyKinds = new Map<PeerId, ReplyKind>()
  /**
   * When the owners without a complete reply are asked again, or `Infinity` if that is not planned.
   */
  #retryAtMs = Number.POSITIVE_INFINITY
  #retryPauseMs: number = waits.disagreementMs
  #isOverloaded = false

  constructor(dependencies: ReadDependencies, call: number, asked: Call, partition: number) {
    super(dependencies, partition, asked.r, asked.timeoutMs)
    this.#call = call
    this.asked = asked
  }

  start(): void {
    const { routing } = this.dependencies
    if (this.asked.r === 1 && isFullReplica(routing)) return this.#ask(routing.self)
    this.#askNext(quorumIn(routing.ring(), this.partition, replicasMax))
    for (const owner of this.owners)
      if (routing.isReachable(owner) && !wasAsked(this.tally, owner)) this.#ask(owner)
    this.checkQuorum()
  }

  replied(from: PeerId, reply: ReadReply): void {
    const request = this.#openRequests.get(from)
    if (request?.id !== reply.id) return
    const isServed = reply.status === 'ok' || reply.status === 'not-owner'
    this.recordReply(from, isServed)
    this.#isOverloaded ||= reply.status === 'overloaded'
    if (!isServed) return this.giveUp(from)
    this.#openRequests.delete(from)
    const kind = replyKindOf(reply, request.isOwner || this.owners.includes(from))
    this.#replyKinds.set(from, kind)
    this.addReply(from, reply as Answer)
    if (kind === 'not-owner' && from !== this.dependencies.routing.self)
      this.dependencies.membership.compare(from)
    if (this.#mayCountSoon(from)) this.#retryLater()
    this.checkQuorum()
  }

  reachable(peer: PeerId): void {
    if (this.isSettled) return
    this.#askUpToN()
    if (this.owners.includes(peer) && !wasAsked(this.tally, peer)) this.#ask(peer)
  }

  ringChanged(): void {
    this.#retryAtMs = this.nowMs
    this.retry()
    this.checkQuorum()
  }

  /** Called when the read has all replies that it waits for. */
  finish(): void {
    this.end()
  }

  override end(): void {
    super.end()
    this.dependencies.reads.ended(this.#call)
  }

  /**
   * Takes the reply of `peer` out of the quorum, and returns true, if R other owners in each ring
   * have replied without gaps. A get calls this shortly before its deadline, if `peer` alone has
   * listed a sibling, and has not sent that sibling's value. Otherwise one faulty peer could block
   * every read of the key.
   */
  protected discount(peer: PeerId): boolean {
    const { serving, next } = this.dependencies.routing.rings()
    const others = (ring: Ring): number =>
      ring
        .owners(this.partition)
        .filter(owner => owner !== peer && this.#replyKinds.get(owner) === 'complete').length
    return (
      [serving, next].every(ring => others(ring) >= this.asked.r) && this.#replyKinds.delete(peer)
    )
  }

  /**
   * Call when an owner has lost copies since it replied. Its reply counts again once it has them
   * back.
   */
  protected foundGaps(peer: PeerId): void {
    if (this.#replyKinds.get(peer) !== 'complete') return
    this.#replyKinds.set(peer, 'gaps')
    this.#retryLater()
  }

  /** Restarts the whole read, as when no peer that holds a missing value is reachable any more. */
  protected startAgain(): void {
    this.dependencies.reads.again(this.#call)
  }

  /** Begins the read with these owners alone, in place of `start`. `reachable` asks another. */
  protected startWith(owners: readonly PeerId[]): void {
    for (const owner of owners) this.#ask(owner)
  }

  protected abstract request(id: number, peer: PeerId): Message
  protected abstract addReply(from: PeerId, reply: Answer): void
  /** True when the peer's reply is worth something even if the peer is no owner. */
  protected abstract holdsValue(peer: PeerId): boolean
  /** Asks for values that the replies left out. False when none are missing. */
  protected abstract fetchesValues(): boolean
  protected abstract outcome(quorum: QuorumOutcome): CallOutcome

  /**
   * Moves the read on after each event. With a quorum and all values, the caller is answered. The
   * read itself ends only when no reply is pending any more, and no value is missing.
   */
  protected checkQuorum(): void {
    if (!this.isSettled && this.#hasReadQuorum()) {
      if (this.fetchesValues()) return
      this.#settle('ok')
    }
    if (this.tally.pending.length > 0) return
    if (this.isSettled) return this.fetchesValues() ? undefined : this.finish()
    this.#onRepliesTooFew()
  }

  /** With no quorum and no pending reply, the read asks further peers, waits, or fails. */
  #onRepliesTooFew(): void {
    // The read goes on if an owner is about to be asked again, or if another fallback is left to
    // ask. A fallback without a value does not count, but the next one may hold the key.
    if (this.#isRetrying() || this.#askNext(1)) return
    if (this.#isOverloaded) return this.expire()
    // Without a quorum the caller is shown what there is, and that needs its values too.
    if (this.nowMs >= this.waitUntilMs && this.fetchesValues()) return
    if (this.keepsWaiting()) this.#retryLater()
    else this.expire()
  }

  /** In an overloaded cluster, another peer is asked only if the quorum needs it. */
  protected replace(): void {
    if (!this.isSettled && (!this.#isOverloaded || isShort(this.tally))) this.#askUpToN()
  }

  protected retry(): void {
    if (!this.isSettled && this.tally.pending.length === 0) this.#resend()
    if (this.#retryAtMs > this.nowMs) return this.reviewBy(this.#retryAtMs)
    this.#retryAtMs = Number.POSITIVE_INFINITY
    if (this.isSettled) return
    for (const owner of this.owners) if (this.#isWorthAskingAgain(owner)) this.#ask(owner)
  }

  #isWorthAskingAgain(owner: PeerId): boolean {
    if (this.tally.pending.includes(owner) || this.tally.failed.includes(owner)) return false
    return (
      this.#replyKinds.get(owner) !== 'complete' && this.dependencies.routing.isReachable(owner)
    )
  }

  protected expire(): void {
    if (!this.isSettled) this.#settle(this.#isOverloaded ? 'overloaded' : 'quorum')
    this.finish()
  }

  /**
   * True when the read has enough replies to answer. Not every reply counts for a quorum:
   * `#countedIn` says which do. A strict read needs R replies that count, in each ring.
   *
   * A sloppy read can do with less. It needs R replies of any kind, even if not all of them count,
   * and no other owner may still be expected to reply. In addition, one of these must be true:
   *
   * - At least one of the replies counts in the serving ring.
   * - The wait for peers to come back is over, and at least one of the replies holds a value.
   */
  #hasReadQuorum(): boolean {
    const { partition, owners } = this
    const { serving, next } = this.dependencies.routing.rings()
    if (this.#replyKinds.size < quorumIn(next, partition, this.asked.r)) return false
    if (this.#needsPendingReply()) return false
    const isWaitOver = this.nowMs >= this.waitUntilMs
    const awaitsOwner = !isWaitOver && owners.some(owner => this.#isAboutToConnect(owner))
    const countedIn = (ring: Ring): number => this.#countedIn(ring, awaitsOwner)
    const hasQuorum = (ring: Ring): boolean =>
      countedIn(ring) >= quorumIn(ring, partition, this.asked.r)
    if (hasQuorum(serving) && (serving === next || hasQuorum(next))) return true
    if (!this.asked.sloppy) return false
    const isValueFoundLate =
      isWaitOver && [...this.#replyKinds.keys()].some(peer => this.holdsValue(peer))
    if (countedIn(serving) === 0 && !isValueFoundLate) return false
    const isOwnerPending = owners.some(owner => this.tally.pending.includes(owner))
    return !awaitsOwner && !this.#isRetrying() && !isOwnerPending
  }

  /**
   * Counts the replies for one ring's quorum. An owner's reply counts, but in the serving ring only
   * without gaps. (The next ring's new owners are expected to have gaps, and the serving ring makes
   * up for that.) A fallback has only the writes that it stood in for, so it counts only if it
   * holds a value, and not while an owner is about to connect.
   */
  #countedIn(ring: Ring, awaitsOwner: boolean): number {
    const { partition, owners } = this
    const { serving } = this.dependencies.routing.rings()
    const counts = (peer: PeerId, kind: ReplyKind): boolean => {
      if (ring.isOwner(peer, partition))
        return kind === 'complete' || (kind === 'gaps' && ring !== serving)
      return kind === 'fallback' && !owners.includes(peer) && !awaitsOwner && this.holdsValue(peer)
    }
    let count = 0
    for (const [peer, kind] of this.#replyKinds) if (counts(peer, kind)) count++
    return count
  }

  /**
   * True if the read must wait for a pending reply, although R peers have replied. There are two
   * cases:
   *
   * - A full replica waits for its own reply, because the other members may have just arrived with
   *   nothing.
   * - This peer is a browser that is no full replica, and may have missed writes while it was
   *   closed. Say that Ada reads with R=2, and her own replica and a fallback have replied. Both
   *   may lack the latest write (`areUnproven`), while an owner that has it is about to reply. So
   *   the read waits for the owners that it has asked.
   */
  #needsPendingReply(): boolean {
    const { routing } = this.dependencies
    const { pending } = this.tally
    if (isFullReplica(routing)) return pending.includes(routing.self)
    const own = this.#replyKinds.get(routing.self)
    if (this.asked.r === 1 || own === undefined || routing.isDurable(routing.self)) return false
    const holdsCopies = (): boolean => own === 'complete' && !routing.isJoining(routing.self)
    return (
      this.owners.some(owner => pending.includes(owner)) &&
      areUnproven(routing, this.partition, [...this.#replyKinds.keys()], holdsCopies)
    )
  }

  /**
   * True if an owner has not replied, but its first connection to this peer is probably about to
   * open. That is so just after this peer's start, and while either of the two is joining. The read
   * waits for such an owner. Otherwise a server that restarts would answer from its own stale copy
   * and that of whichever fallback connects first.
   */
  #isAboutToConnect(owner: PeerId): boolean {
    const { routing, detector } = this.dependencies
    if (this.tally.failed.includes(owner) || this.#replyKinds.has(owner)) return false
    if (this.mayStillConnect(owner)) return true
    if (!routing.isJoining(owner) && !routing.isJoining(routing.self)) return false
    return routing.isReachable(owner) || detector.opinion(owner) === 'unknown'
  }

  /** True if the owner's reply does not count now, but is likely to if the owner is asked again. */
  #mayCountSoon(owner: PeerId): boolean {
    const kind = this.#replyKinds.get(owner)
    return (
      kind === 'not-owner' ||
      (kind === 'gaps' && this.dependencies.routing.rings().serving.isOwner(owner, this.partition))
    )
  }

  #isRetrying(): boolean {
    return (
      this.#retryAtMs !== Number.POSITIVE_INFINITY &&
      this.owners.some(owner => this.#mayCountSoon(owner))
    )
  }

  /**
   * With nobody else to ask, a request that may have been lost is sent again. It keeps its id, so a
   * late reply still counts.
   */
  #resend(): void {
    for (const [peer, { id }] of this.#openRequests) {
      const isOverdue = this.overdueAtMs(peer, this.sentAtMs.get(peer) ?? 0) <= this.nowMs
      if (isOverdue && !this.#hasReadQuorum() && this.dependencies.routing.isReachable(peer))
        this.io.send(peer, this.request(id, peer))
    }
  }

  #retryLater(): void {
    const atMs = this.nowMs + this.#retryPauseMs
    // A strict read has no other way to its quorum, so it goes on as long as the caller waits.
    const untilMs = this.asked.sloppy ? this.waitUntilMs : this.deadlineMs
    if (this.isSettled || this.#retryAtMs !== Number.POSITIVE_INFINITY || atMs >= untilMs) return
    this.#retryAtMs = atMs
    this.#retryPauseMs = Math.min(this.#retryPauseMs * 2, waits.replyMs / 2)
    this.reviewBy(atMs)
  }

  #askUpToN(): void {
    this.#askNext(
      Math.max(this.owners.length, 1) - this.tally.pending.length - this.tally.acknowledged.length
    )
  }

  /**
   * Asks up to `count` further peers of the preference list. A strict read asks only owners, and a
   * sloppy read fallbacks too. Returns false if no peer is left to ask.
   */
  #askNext(count: number): boolean {
    const peers = firstReachable(
      this.dependencies.routing,
      this.partition,
      count,
      !this.asked.sloppy,
      this.sentAtMs
    )
    for (const peer of peers) this.#ask(peer)
    return peers.length > 0
  }

  #ask(peer: PeerId): void {
    // A second request has its own id, so that a duplicate of the first reply does not answer it.
    const id = this.sentAtMs.has(peer) ? this.expect<ReadReply['type']>(this) : this.#id
    this.tally = askAgain(this.tally, peer)
    this.#openRequests.set(peer, { id, isOwner: this.owners.includes(peer) })
    // Writes that this peer has held back for `peer` go first, so that its reply can include them.
    this.dependencies.member?.deferredCopies.release(peer)
    this.send(peer, this.request(id, peer))
  }

  #settle(status: QuorumOutcome['status']): void {
    const ring = this.dependencies.routing.ring()
    const r = quorumIn(ring, this.partition, this.asked.r)
    const n = ring.owners(this.partition).length
    assert(
      status !== 'ok' || this.#replyKinds.size >= r,
      'a read succeeded with fewer replies than R'
    )
    this.isSettled = true
    const replied = [...this.#replyKinds.keys()]
    this.dependencies.reads.answered(this.#call, this.outcome({ status, replied, r, n }))
  }
}

function replyKindOf({ status, hasGaps }: ReadReply, isAskedAsOwner: boolean): ReplyKind {
  if (status === 'not-owner') return isAskedAsOwner ? 'not-owner' : 'fallback'
  return hasGaps ? 'gaps' : 'complete'
}

/** True when a copy knows all siblings of the merged record. */
export function hasAll(copy: StoredRecord | undefined, merged: StoredRecord): boolean {
  return copy !== undefined && merged.siblings.every(({ dot }) => covers(copy.context, dot))
}
