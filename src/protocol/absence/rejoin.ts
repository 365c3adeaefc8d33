/**
 * One return from a long absence. The peer *doubts* its copies until it has asked the members for their cluster time. Members that are
 * far ahead have carried on without it. The partitions that one of them vouches for, and has no gap in, are discarded (`discard.ts`):
 * their copies are at that member, or were deleted. All other copies are kept.
 *
 * While a peer doubts or discards, it is *closed*: it serves no request for its copies, and counts as joining. Its hints are still
 * delivered. Its callers' writes go to other coordinators, or are kept here with a hint for every owner.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine, Timer } from '../machine/io.ts'
import { otherMembers } from '../partition/routing.ts'
import type { EpochLease } from '../replica/epoch-lease.ts'
import type { OpenReads } from '../requests/open-reads.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { Discard, DiscardParts } from './discard.ts'
import type { Vouchers } from './vouchers.ts'

/** First and longest pause before members are asked again, and the wait for the others after the first reply. */
const rejoinMs = { ask: 500, askMax: 8000, others: 10_000 } as const

export interface RejoinParts extends DiscardParts {
  readonly discard: Discard
  readonly lease: EpochLease
  readonly reads: OpenReads
  readonly absence: DiscardParts['absence'] & {
    readonly vouchers: Vouchers
    isFarAhead(timeMs: number): boolean
    decided(timeMs: number): void
  }
}

export class Rejoin extends Machine<RejoinParts> {
  /** The latest cluster time that a member told. */
  toldMs: number
  /** True once the view was compared with a member's. */
  knowsMembers = false
  readonly timer: Timer = new Timer(this.io, () => this.#ask())
  readonly #id = this.io.nextId()
  readonly #statusBefore = this.parts.membership.status
  readonly #keptFrom = this.parts.lease.next
  readonly #membersBefore: string
  readonly #answered = new Set<PeerId>()
  /** Members that have carried on, with their gaps. */
  readonly #carriedOn = new Map<PeerId, ReadonlySet<number>>()
  #decideAtMs = Number.POSITIVE_INFINITY
  #pauseMs: number = rejoinMs.ask

  /** `isResumed`: the last run ended in doubt, so the stored view is no longer the one from before the absence. */
  constructor(parts: RejoinParts, toldMs: number, isResumed: boolean) {
    super(parts)
    this.toldMs = toldMs
    this.#membersBefore = isResumed ? '' : this.#members()
  }

  begin(): void {
    const { transfer, membership, reads } = this.parts
    this.timer.after(0)
    transfer.hold()
    if (this.#statusBefore !== 'leaving') membership.setStatus('joining')
    reads.restart()
    this.io.count('absence.doubted')
  }

  replied(from: PeerId, { id, timeMs, mayVouch, gaps }: MessageOf<'pong'>): void {
    if (id !== this.#id || !otherMembers(this.parts.routing).includes(from)) return
    const isAhead = this.parts.absence.isFarAhead(timeMs)
    // A member that doubts or lacks copies may vouch for more in a moment. It is asked again.
    if (!isAhead || (mayVouch && gaps.size === 0)) this.#answered.add(from)
    if (isAhead && mayVouch) this.#carriedOn.set(from, gaps)
    else this.#carriedOn.delete(from)
    this.#decideAtMs = Math.min(this.#decideAtMs, this.nowMs + rejoinMs.others)
    this.#judge()
  }

  #ask(): void {
    const { routing } = this.parts
    this.timer.after(this.#pauseMs)
    this.#pauseMs = Math.min(this.#pauseMs * 2, rejoinMs.askMax)
    for (const peer of otherMembers(routing))
      if (!this.#answered.has(peer) && routing.isReachable(peer))
        this.io.send(peer, { type: 'ping', id: this.#id, timeMs: this.toldMs, missed: [] })
    this.#judge()
  }

  /** Decides when all members have answered, or the time is over. Joining members are not waited for. */
  #judge(): void {
    const { routing, absence, discard, transfer, membership, completion } = this.parts
    const haveAll = otherMembers(routing).every(peer => this.#answered.has(peer) || routing.isJoining(peer))
    if (!(haveAll && (this.knowsMembers || this.#statusBefore === 'leaving')) && this.nowMs < this.#decideAtMs) return
    this.timer.stop()
    absence.decided(this.toldMs)
    const partitions = this.#partitionsToDiscard()
    this.io.count(partitions.size === 0 ? 'absence.kept' : 'absence.discarded')
    if (partitions.size > 0) return discard.begin({ keptFrom: this.#keptFrom, partitions })
    transfer.release()
    if (membership.status === 'leaving') return
    if (this.#statusBefore === 'joining') completion.begin()
    else membership.setStatus(this.#statusBefore)
  }

  #partitionsToDiscard(): ReadonlySet<number> {
    const { routing, membership, absence } = this.parts
    // Reaping needs all owners. So if the ring never changed, nothing that this peer owns was reaped.
    if (this.knowsMembers && this.#membersBefore === this.#members()) return new Set()
    // A member that is away again could not refill this peer. One that has left gave its copies to the others.
    const there = new Map([...this.#carriedOn].filter(([peer]) => routing.isReachable(peer)))
    const hasHeir = [...there.values()].some(gaps => gaps.size === 0)
    return absence.vouchers.partitionsOf(
      (owner, partition) => there.get(owner)?.has(partition) === false || (hasHeir && membership.view.get(owner)?.status === 'left')
    )
  }

  /** Changes with the ring, and also when a member left or was evicted and the ring is the same again. */
  #members(): string {
    const { view, record } = this.parts.membership
    return `${this.parts.routing.ring().digest} ${view.lastEnding} ${record?.incarnation ?? 0}`
  }
}
