/**
 * Recovery after an absence that was longer than tombstones are kept. The peer *doubts* its copies,
 * because some may have been deleted meanwhile. It learns the members, and fetches the *graves* of
 * its partitions, which are the records of garbage-collected (*reaped*) tombstones. By those it
 * drops exactly the deleted writes (`grave-exchange.ts`). Then it joins again.
 *
 * A member whose graves do not reach back to the beginning of the absence cannot name all deletes.
 * It is called *graveless*: it ran a release without graves, or has forgotten old ones. Say that
 * Ada returns with a value that the graveless Ben lacks. Either the value was deleted, or Ben has
 * never received it. But if Ada recorded before she left that Ben held all her copies of that
 * partition, then he did receive it, and it must have been deleted. Ben is then said to *vouch* for
 * the partition (`vouchers.ts`). Ada *discards* all her old copies of it (`discard.ts`), and Ben
 * sends her those that still exist. Copies are discarded in no other case.
 *
 * While a peer doubts, it is *closed*: it serves no request for its copies, and counts as joining.
 * Its hints are still delivered. Its callers' writes go to other coordinators, or are kept here
 * with a hint for every owner.
 *
 * `absence.ts` calls `begin`. Then `#ask` pings the members, `replied` collects their answers,
 * `#decideIfReady` ends the asking, and `#dropDeleted` ends the doubt.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Completion } from '../handoff/completion.ts'
import { Machine, Timer } from '../machine/io.ts'
import { spawn, type Task } from '../machine/task.ts'
import { otherMembers } from '../partition/routing.ts'
import type { EpochLease } from '../replica/epoch-lease.ts'
import type { OpenReads } from '../requests/open-reads.ts'
import type { MessageOf } from '../wire/messages.ts'
import { discard } from './discard.ts'
import type { GraveExchange, GraveExchangeDependencies } from './grave-exchange.ts'
import type { Vouchers } from './vouchers.ts'

/**
 * `ask` and `askMax` are the first and the longest pause before members are asked again. `others`
 * is the wait for the other members after the first reply.
 */
const rejoinMs = { ask: 500, askMax: 8000, others: 10_000 } as const

export interface RejoinDependencies extends GraveExchangeDependencies {
  readonly graveExchange: GraveExchange
  readonly completion: Completion
  readonly lease: EpochLease
  readonly reads: OpenReads
  readonly absence: GraveExchangeDependencies['absence'] & {
    /** Every put that was coordinated here up to this cluster time has its copies or hints. */
    readonly confirmedMs: number
    readonly vouchers: Vouchers
    isFarAhead(timeMs: number): boolean
    decided(): void
  }
}

export class Rejoin extends Machine<RejoinDependencies> {
  /** The latest cluster time that a member has reported. */
  reportedMs: number
  /** True once the view was compared with a member's. */
  knowsMembers = false
  readonly timer: Timer = new Timer(this.io, () => this.#ask())
  /** The id of this recovery's pings, by which their pongs are told from other pongs. */
  readonly #pingId = this.io.nextId()
  /**
   * Each new copy gets the next number of a counter, its *epoch*. This was the next one when the
   * doubt began, so a copy of this or a later epoch is newer than the absence.
   */
  readonly #firstEpochToKeep = this.dependencies.lease.next
  /** The membership's fingerprint from before the absence, or empty if that is not known. */
  readonly #membersBefore: string
  readonly #answered = new Set<PeerId>()
  /**
   * Members that have reaped tombstones without this peer and have no graves of them. Each has its
   * *gaps*: the partitions that it has not fully received, and so cannot refill.
   */
  readonly #gapsOfGraveless = new Map<PeerId, ReadonlySet<number>>()
  /** When the wait for further members ends. It is `Infinity` until the first one has replied. */
  #decideAtMs = Number.POSITIVE_INFINITY
  #isDecided = false
  #pauseMs: number = rejoinMs.ask

  /**
   * `isResumed`: the last run ended in doubt, so the stored view is no longer the one from before
   * the absence.
   */
  constructor(dependencies: RejoinDependencies, reportedMs: number, isResumed: boolean) {
    super(dependencies)
    this.reportedMs = reportedMs
    this.#membersBefore = isResumed ? '' : this.#membershipFingerprint()
  }

  begin(): void {
    const { transfer, membership, reads } = this.dependencies
    this.timer.after(0)
    transfer.pause()
    if (membership.status !== 'leaving') membership.setStatus('joining')
    reads.restart()
    this.io.count('absence.doubted')
  }

  replied(from: PeerId, { id, timeMs, gravesMs, mayVouch, gaps }: MessageOf<'pong'>): void {
    if (id !== this.#pingId || !otherMembers(this.dependencies.routing).includes(from)) return
    // The member has the graves of the last `gravesMs`, up to its cluster time `timeMs`. If they
    // begin long after this peer went away (`isFarAhead`), a delete that this peer has missed may
    // have been reaped earlier, and the member has no grave of it.
    const isGraveless = this.dependencies.absence.isFarAhead(timeMs - gravesMs)
    // `mayVouch` says only that the member is up, and does not doubt its own copies. For which
    // partitions it vouches is decided later, in `#partitionsToDiscard`. A graveless member that
    // doubts or lacks copies may be able to refill more partitions in a moment. So it does not
    // count as having answered, and is asked again.
    const canRefillAll = mayVouch && gaps.size === 0
    if (!isGraveless || canRefillAll) this.#answered.add(from)
    if (isGraveless && mayVouch) this.#gapsOfGraveless.set(from, gaps)
    else this.#gapsOfGraveless.delete(from)
    this.#decideAtMs = Math.min(this.#decideAtMs, this.nowMs + rejoinMs.others)
    this.#decideIfReady()
  }

  #ask(): void {
    const { routing } = this.dependencies
    if (this.#isDecided) return
    this.timer.after(this.#pauseMs)
    this.#pauseMs = Math.min(this.#pauseMs * 2, rejoinMs.askMax)
    for (const peer of otherMembers(routing))
      if (!this.#answered.has(peer) && routing.isReachable(peer))
        this.io.send(peer, { type: 'ping', id: this.#pingId, timeMs: this.reportedMs, missed: [] })
    this.#decideIfReady()
  }

  /**
   * Ends the asking, and begins to drop what was deleted. That happens once all members have
   * answered, and this peer has compared its view with a member's. So that the doubt does end,
   * joining members are not waited for, and a leaving peer does not wait for the comparison. At
   * `#decideAtMs`, the peer goes on with the answers that it has.
   */
  #decideIfReady(): void {
    const { routing } = this.dependencies
    const haveAllAnswered = otherMembers(routing).every(
      peer => this.#answered.has(peer) || routing.isJoining(peer)
    )
    if (this.#isDecided) return
    const isInformed = haveAllAnswered && (this.knowsMembers || routing.isLeaving())
    if (!isInformed && this.nowMs < this.#decideAtMs) return
    this.#isDecided = true
    spawn(this.#dropDeleted())
  }

  /**
   * Drops what was deleted during the absence. The doubt ends only afterwards, so a peer that
   * crashes meanwhile begins again.
   */
  *#dropDeleted(): Task {
    const { absence, graveExchange, time, transfer, completion } = this.dependencies
    const partitions = this.#partitionsToDiscard()
    time.follow(this.reportedMs)
    this.io.count(partitions.size === 0 ? 'absence.kept' : 'absence.discarded')
    if (partitions.size > 0)
      yield* discard(this.dependencies, {
        keptFrom: this.#firstEpochToKeep,
        partitions,
        confirmedMs: absence.confirmedMs
      })
    yield* graveExchange.catchUp()
    absence.decided()
    transfer.resume()
    completion.begin()
  }

  /** The partitions for which a reachable member without graves vouches, and has no gap. */
  #partitionsToDiscard(): ReadonlySet<number> {
    const { routing, absence } = this.dependencies
    // Reaping needs the consent of all owners. If the fingerprint is the same, the ring never
    // changed. So this peer was an owner throughout, and nothing of its partitions was reaped
    // without it.
    if (this.knowsMembers && this.#membersBefore === this.#membershipFingerprint()) return new Set()
    return absence.vouchers.partitionsOf((owner, partition) => {
      const gaps = this.#gapsOfGraveless.get(owner)
      // A member that is away again could not refill this peer.
      return routing.isReachable(owner) && gaps !== undefined && !gaps.has(partition)
    })
  }

  /**
   * Returns a text that changes with the ring, and also when a member left or was evicted and the
   * ring is the same again.
   */
  #membershipFingerprint(): string {
    const { view, record } = this.dependencies.membership
    return `${this.dependencies.routing.ring().digest} ${view.lastDepartureNumber} ${record?.incarnation ?? 0}`
  }
}
