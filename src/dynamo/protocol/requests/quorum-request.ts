/**
 * The base class of read and write coordinators: a scatter-gather request with a deadline. It asks
 * several peers, and replaces each one that refuses, becomes unreachable or times out. A late reply
 * still counts.
 *
 * The `tally` lists each asked peer as pending, acknowledged or failed. A subclass sends the
 * requests, and decides in `checkQuorum`. One timer runs the *review*, which gives up the overdue
 * peers, and ends the request at its deadline.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { acknowledge, fail, quorumTally, type QuorumTally } from '../../core/quorum-tally.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { ownersInBoth } from '../membership/rings.ts'
import type { Rpc, Waiter } from '../membership/rpc.ts'
import { waits, type Routing } from '../partition/routing.ts'
import type { Message, Reply } from '../wire/messages.ts'

export interface RequestDependencies {
  readonly io: Io
  readonly rpc: Rpc
  readonly gate: { readonly isClient: boolean }
  readonly routing: Routing
  readonly detector: FailureDetector
}

export abstract class QuorumRequest<
  Dependencies extends RequestDependencies
> extends Machine<Dependencies> {
  readonly startedMs: number = this.nowMs
  readonly deadlineMs: number
  tally: QuorumTally
  /** True once the caller has its answer. The request may still wait for the other replies. */
  isSettled = false
  protected readonly partition: number
  /**
   * Until this time, about a second after its start, a request with too few replies does not fail,
   * but waits for unreachable peers to come back.
   */
  protected readonly waitUntilMs: number
  protected readonly sentAtMs: Map<PeerId, number> = new Map()
  /** Peers that were given up and may still reply. */
  #givenUpPeers: Set<PeerId> | undefined
  readonly #ids: number[] = []
  readonly #timer = new Timer(this.io, () => this.#review())
  #hasEnded = false

  constructor(dependencies: Dependencies, partition: number, quorum: number, timeoutMs: number) {
    super(dependencies)
    this.partition = partition
    this.tally = quorumTally(quorumIn(dependencies.routing.ring(), partition, quorum))
    this.deadlineMs = this.nowMs + timeoutMs
    this.waitUntilMs = this.nowMs + Math.min(waits.replyMs, timeoutMs)
  }

  /** Called when the message to a peer could not be sent, so no late reply can come. */
  unsent(peer: PeerId): void {
    if (this.tally.pending.includes(peer)) this.giveUp(peer)
  }

  unreachable(peer: PeerId): void {
    if (this.#hasEnded || !this.tally.pending.includes(peer)) return
    this.#givenUpPeers = (this.#givenUpPeers ?? new Set()).add(peer)
    this.giveUp(peer)
  }

  end(): void {
    this.#hasEnded = true
    this.#timer.stop()
    for (const id of this.#ids) this.dependencies.rpc.forget(id)
  }

  /** Answers the caller or ends the request, if the replies allow it. */
  protected abstract checkQuorum(): void
  /** Asks another peer in the place of this one. */
  protected abstract replace(peer: PeerId): void
  /**
   * Asks again those owners whose replies could not be used, such as one that did not know yet that
   * it is an owner. Each review calls this.
   */
  protected abstract retry(): void
  protected abstract expire(): void

  /** The partition's owners in both rings: before and after the joins and leaves under way. */
  protected get owners(): readonly PeerId[] {
    return ownersInBoth(this.dependencies.routing.rings(), this.partition)
  }

  /** A message id whose replies go to the waiter until this request ends. */
  protected expect<Type extends Reply['type']>(waiter: Waiter<Type>): number {
    const id = this.dependencies.rpc.expect(waiter)
    this.#ids.push(id)
    return id
  }

  protected send(peer: PeerId, message: Message): void {
    this.sentAtMs.set(peer, this.nowMs)
    this.reviewBy(this.nowMs + waits.replyMs)
    this.io.send(peer, message)
  }

  /**
   * Records a reply. `isServed` is false if the peer has answered with a failure, such as an
   * overload. Such a reply counts neither for the quorum, nor for the peer's round-trip estimate.
   */
  protected recordReply(peer: PeerId, isServed: boolean): void {
    const { routing, detector } = this.dependencies
    this.#givenUpPeers?.delete(peer)
    if (!isServed) return
    this.tally = acknowledge(this.tally, peer)
    if (peer !== routing.self)
      detector.times.replied(this.io.now, peer, this.sentAtMs.get(peer) ?? this.nowMs)
  }

  protected giveUp(peer: PeerId): void {
    this.tally = fail(this.tally, peer)
    this.replace(peer)
    this.checkQuorum()
  }

  protected overdueAtMs(peer: PeerId, sentAtMs: number): number {
    return this.dependencies.detector.times.dueMs(peer, sentAtMs, waits.replyMs)
  }

  /** Makes sure that `#review` runs by this time. */
  protected reviewBy(atMs: number): void {
    if (!this.#hasEnded)
      this.#timer.by(this.nowMs < this.deadlineMs ? Math.min(atMs, this.deadlineMs) : atMs)
  }

  /** True shortly after this peer's start, for another peer that has not connected yet. */
  protected mayStillConnect(peer: PeerId): boolean {
    return peer !== this.dependencies.routing.self && this.dependencies.detector.isAwaited(peer)
  }

  /**
   * A subclass calls this when it has no further peer to ask. It schedules the next review, and
   * returns true if a reply may still come. That is so before `waitUntilMs`, while a peer that was
   * given up is still connected, or while an owner has yet to connect after this peer's start.
   */
  protected keepsWaiting(): boolean {
    const isEarly = this.nowMs < this.waitUntilMs
    this.reviewBy(isEarly ? this.waitUntilMs : this.nowMs + waits.replyMs)
    const { routing, detector } = this.dependencies
    const mayReplyLate = (peer: PeerId): boolean =>
      peer === routing.self || detector.isConnected(peer)
    return (
      isEarly ||
      [...(this.#givenUpPeers ?? [])].some(mayReplyLate) ||
      this.owners.some(peer => this.mayStillConnect(peer))
    )
  }

  /** Runs on the timer: ends the request at its deadline, or else gives up the overdue peers. */
  #review(): void {
    if (this.nowMs >= this.deadlineMs) return this.expire()
    this.retry()
    const sentMs = (peer: PeerId): number => this.sentAtMs.get(peer) ?? this.nowMs
    const dueMs = (peer: PeerId): number => this.overdueAtMs(peer, sentMs(peer))
    const overdue = this.tally.pending.filter(peer => dueMs(peer) <= this.nowMs)
    for (const peer of overdue) {
      this.dependencies.detector.missed(peer, sentMs(peer))
      // This gives the peer up, and checks the quorum.
      this.unreachable(peer)
    }
    if (overdue.length === 0) this.checkQuorum()
    const nextLimitMs = this.nowMs < this.waitUntilMs ? this.waitUntilMs : this.deadlineMs
    this.reviewBy(Math.min(nextLimitMs, ...this.tally.pending.map(dueMs)))
  }
}

/** Returns R or W, reduced to the number of owners that exist. */
export function quorumIn(ring: Ring, partition: number, wanted: number): number {
  return Math.min(wanted, Math.max(ring.owners(partition).length, 1))
}
