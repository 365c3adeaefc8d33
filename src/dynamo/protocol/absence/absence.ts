/**
 * Detects that this peer was away for longer than tombstones are kept (compare Cassandra's
 * `gc_grace_seconds`). The others may then have garbage-collected, or *reaped*, deletes that this
 * peer never got, so its copies could resurrect deleted values.
 *
 * The other owners refuse such values, but this peer must not show them to its callers either. So
 * each peer records up to which cluster time (`membership/cluster-time.ts`) it knows all deletes.
 * Every handshake (*hello*) carries the cluster time. If that is later by nearly the grace period,
 * the peer *doubts* its copies: it stops serving them until it has learnt the missed deletes
 * (`rejoin.ts`). A client holds no copies, so it only counts the absence.
 *
 * Say that Ada's server is off for a week, and the grace period is a day. Ben deleted "red" on the
 * second day, and the tombstone is gone. Ada's first hello shows that the cluster time is a week
 * ahead of hers, so she stops serving until she knows that "red" was deleted.
 *
 * The peer is thus in one of two states. While it is in contact, `#heard` moves
 * `#deletesKnownUntilMs` forward. While it doubts, `rejoin` is set: `#beginDoubt` sets it, and
 * `decided` clears it again.
 *
 * This class also writes the *checkpoint*, the stored row from which the next start learns how far
 * this peer had got.
 *
 * In rare cases a returning peer must *discard* its old copies and fetch them again (`discard.ts`).
 * So that a discard loses nothing, the checkpoint has two more things:
 *
 * - The *vouchers* are the other owners that are known to hold all of this peer's copies of a
 *   partition, and so could refill it.
 * - `confirmedMs` is a cluster time. A put that this peer has coordinated since then may have
 *   reached no other peer, and have no hint yet. So a discard keeps such a write.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import {
  contactKey,
  decodeCheckpoint,
  encodeCheckpoint,
  type ContactCheckpoint
} from '../membership/contact-checkpoint.ts'
import type { OpenPuts } from '../requests/open-puts.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { Rejoin, RejoinDependencies } from './rejoin.ts'
import { Vouchers } from './vouchers.ts'
import { ceilingAt } from '../../core/ceiling.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'

/**
 * Every `tick`, this peer checks whether its checkpoint is stale. The checkpoint is stale once the
 * cluster time has advanced by `checkpoint`, at the latest, which bounds what a crash forgets.
 * `confirmedMs` stays `margin` behind the finished puts, so that their hints have time to reach the
 * disk.
 */
const absenceMs = { tick: 5000, checkpoint: 300_000, margin: 2000 } as const

export interface AbsenceDependencies extends Pick<
  RejoinDependencies,
  'io' | 'routing' | 'membership' | 'detector' | 'time'
> {
  /** The parts that only a peer with copies has. It is `undefined` on a client. */
  readonly member:
    | (Pick<RejoinDependencies, 'gaps' | 'graves' | 'transfer'> & {
        readonly coordinator: OpenPuts
        rejoinAfterAbsence(reportedMs: number, isResumed: boolean): Rejoin
      })
    | undefined
}

export class Absence extends Machine<AbsenceDependencies> {
  /** The other owners that are known to hold all of this peer's copies, by partition. */
  readonly vouchers: Vouchers
  /** Set while this peer doubts its copies: some may have been deleted during its absence. */
  rejoin: Rejoin | undefined
  /**
   * Long absences in this run. Anything remembered from before one may have been deleted and reaped
   * since.
   */
  count = 0
  /** Every put that was coordinated here up to this cluster time has its copies or its hints. */
  confirmedMs: number
  /** The cluster time up to which this peer knows all deletes. */
  #deletesKnownUntilMs: number
  #checkpoint: ContactCheckpoint | undefined
  /** True if the last run ended while it still doubted its copies. */
  #wasInDoubt: boolean
  /**
   * True once this peer has been in contact for so long that anti-entropy has delivered the writes
   * which its last run left without copies or hints. Until then, `confirmedMs` stands still.
   */
  #hasAntiEntropyRun = false
  /** When the present unbroken contact with other members began. */
  #contactSinceMs = 0
  #lastHeardFrom: PeerId | undefined
  /**
   * An absence longer than this raises doubt. It is seven eighths of the grace period, which leaves
   * a margin for the lag of the times in a checkpoint.
   */
  readonly #absenceMsMax = Math.floor((this.dependencies.time.graceMs * 7) / 8)
  /** Time in contact after which anti-entropy has brought what this peer had missed. */
  readonly #antiEntropyMs = Math.floor(this.dependencies.time.graceMs / 24)

  /** `checkpoint` is from {@link contactKey}. */
  constructor(dependencies: AbsenceDependencies, checkpoint: Uint8Array | undefined) {
    super(dependencies)
    this.#checkpoint = decodeCheckpoint(checkpoint)
    this.#wasInDoubt = this.#checkpoint?.isInDoubt ?? false
    this.#deletesKnownUntilMs = this.#checkpoint?.knownMs ?? 0
    this.confirmedMs = this.#checkpoint?.confirmedMs ?? 0
    this.vouchers = new Vouchers(dependencies.routing, this.#checkpoint?.vouchers ?? new Map())
  }

  *run(): Task {
    this.#advanceIfAlone()
    for (yield* this.io.sleep(0); ; yield* this.io.sleep(absenceMs.tick)) {
      if (this.rejoin === undefined) this.#tick()
      else if (this.#checkpoint === undefined) this.#writeCheckpoint()
    }
  }

  /**
   * Records that another owner holds all of this peer's copies in these partitions. That is written
   * at once, because a tab may be closed a moment later.
   */
  heldBy(peer: PeerId, partitions: readonly number[]): void {
    if (this.rejoin === undefined && this.vouchers.add(peer, partitions)) this.#writeCheckpoint()
  }

  /**
   * Records that another owner has missed a write, and gets no hint for it. That owner is no
   * voucher any more: if it lacks a value later, that does not prove that the value was deleted.
   */
  missedBy(peer: PeerId): void {
    if (this.vouchers.remove(peer)) this.#writeCheckpoint()
  }

  /**
   * Called first for every message and every new connection. `helloMs` is the cluster time of a
   * hello.
   */
  met(from: PeerId, helloMs?: number): void {
    if (this.dependencies.membership.status === 'left') return
    if (this.rejoin === undefined) this.#heard(from, helloMs !== undefined)
    else if (helloMs !== undefined) this.rejoin.timer.after(0)
    if (helloMs !== undefined) this.#onClusterTime(helloMs)
  }

  /**
   * Answers a ping. The pong tells a returning peer how far back the records of deletes here reach
   * (`gravesMs`), and whether this member could refill its copies (`mayVouch`, `gaps`).
   */
  pinged(from: PeerId, { id, timeMs, missed }: MessageOf<'ping'>): void {
    const { routing, membership, member, detector, time } = this.dependencies
    if (timeMs > 0) this.#onClusterTime(timeMs)
    // Nobody pings a client.
    if (member === undefined) return
    const { gaps, graves } = member
    const mayVouch = !routing.isClosed() && membership.status === 'up'
    // `missed` lists the members that the sender is about to evict for their silence. The pong
    // tells it which of them are still connected here.
    const seen = missed.filter(peer => detector.isConnected(peer))
    const nowMs = time.at(this.io.now)
    const gravesMs = Math.max(nowMs - graves.sinceMs, 0)
    this.io.send(from, {
      type: 'pong',
      id,
      timeMs: nowMs,
      mayVouch,
      seen,
      gaps: gaps.unfilled,
      gravesMs
    })
  }

  ponged(from: PeerId, pong: MessageOf<'pong'>): void {
    if (pong.timeMs > 0) this.#onClusterTime(pong.timeMs)
    this.rejoin?.replied(from, pong)
  }

  /** True if a cluster time is so late that deletes which this peer has missed may be reaped. */
  isFarAhead(timeMs: number): boolean {
    return timeMs - this.#deletesKnownUntilMs > this.#absenceMsMax
  }

  /**
   * Ends the doubt: this peer knows all deletes up to its present cluster time.
   *
   * That time has stood still during the doubt, so the other members may be ahead by now.
   * `ClusterTime` notices that it was stopped, and stamps no write with a cluster time until a
   * member has reported one again.
   */
  decided(): void {
    this.rejoin = undefined
    this.#wasInDoubt = false
    this.#markDeletesKnown()
    this.rewriteCheckpoint()
  }

  /** The next tick writes the checkpoint, whatever the disk was thought to hold. */
  rewriteCheckpoint(): void {
    this.#checkpoint = undefined
  }

  /** True if the ring has no member other than this peer. */
  get #isAlone(): boolean {
    const { routing } = this.dependencies
    return routing.ring().members.length === (routing.ring().isMember(routing.self) ? 1 : 0)
  }

  /**
   * Marks all deletes as known if this peer is the whole cluster, and so cannot be away from it.
   * Otherwise it would doubt its copies when it meets a member, and might discard them. A discard
   * spares the copies that have hints, but writes that were made with no other owner have none, and
   * exist only here.
   */
  #advanceIfAlone(): void {
    if (this.#isAlone) this.#markDeletesKnown()
  }

  #markDeletesKnown(): void {
    this.dependencies.time.heard(this.io.now)
    this.#contactSinceMs = this.nowMs
    this.#deletesKnownUntilMs = this.dependencies.time.latestMs
  }

  #heard(from: PeerId, isHello: boolean): void {
    const { time } = this.dependencies
    this.#advanceIfAlone()
    this.#lastHeardFrom = from
    if (!time.isRunning(this.io.now)) this.#contactSinceMs = this.nowMs
    const silenceMs = time.heard(this.io.now)
    // A laptop that wakes after weeks may find its connections still open. It then gets no hello
    // with the cluster time, so the silence itself must raise the doubt.
    if (silenceMs > this.#absenceMsMax && !isHello) return this.#beginDoubt(time.latestMs)
    // After a long enough unbroken contact, anti-entropy has brought all but the latest deletes.
    if (this.nowMs - this.#contactSinceMs < this.#antiEntropyMs) return
    this.#hasAntiEntropyRun = true
    this.#deletesKnownUntilMs = Math.max(
      this.#deletesKnownUntilMs,
      time.latestMs - this.#antiEntropyMs
    )
  }

  /** Another member tells its cluster time. */
  #onClusterTime(claimedMs: number): void {
    // A forged time is capped, so that the cluster time always has room to advance.
    const timeMs = Math.min(claimedMs, ceilingAt(this.io.now.wallMs))
    if (this.rejoin !== undefined) {
      this.rejoin.reportedMs = Math.max(this.rejoin.reportedMs, timeMs)
      return
    }
    if (this.#isAlone) this.#deletesKnownUntilMs = Math.max(this.#deletesKnownUntilMs, timeMs)
    else if (this.isFarAhead(timeMs)) return this.#beginDoubt(timeMs)
    this.dependencies.time.follow(timeMs)
  }

  #beginDoubt(reportedMs: number): void {
    // A recovery ends with joining the ring again, so a peer that has left must not begin one. Back
    // in the ring, it would acknowledge writes, and then shut down with them.
    if (this.dependencies.membership.status === 'left') return
    this.count += 1
    const { member, time, routing } = this.dependencies
    // A client has no copies to doubt. A full replica goes on serving its copies, as it did while
    // it was away. It learns the missed deletes when it catches up with another member, which sends
    // it their graves.
    if (member === undefined || isFullyReplicated(routing.ring())) {
      // If a silence has raised the doubt, as after a laptop's sleep, `reportedMs` is only this
      // peer's own time. It must not be passed to `follow`, which would take it for the report of
      // another member.
      if (reportedMs > time.latestMs) time.follow(reportedMs)
      return this.decided()
    }
    this.rejoin = member.rejoinAfterAbsence(reportedMs, this.#wasInDoubt)
    time.stop()
    this.#writeCheckpoint()
    this.rejoin.begin()
  }

  /**
   * Writes the checkpoint if it is stale, and compares the cluster time with the member that was
   * heard last.
   */
  #tick(): void {
    const { time, member } = this.dependencies
    this.#advanceIfAlone()
    if (member?.transfer.isRunning !== true) this.vouchers.prune()
    const before = this.#checkpoint
    const timeMs = time.at(this.io.now)
    const isStale =
      before === undefined ||
      timeMs - before.timeMs >= Math.min(this.#antiEntropyMs, absenceMs.checkpoint)
    // `isShared` is false until a member has told its cluster time. The pong to this ping tells it.
    if ((isStale || !time.isShared) && this.#lastHeardFrom !== undefined)
      this.io.send(this.#lastHeardFrom, { type: 'ping', id: this.io.nextId(), timeMs, missed: [] })
    this.#confirmPutsAndSave(timeMs, isStale ? undefined : before)
  }

  /**
   * Moves `confirmedMs` up to the oldest put that is still open, and writes the checkpoint. `fresh`
   * is the stored checkpoint, or `undefined` if that is stale and must be written in any case.
   */
  #confirmPutsAndSave(timeMs: number, fresh: ContactCheckpoint | undefined): void {
    const { member } = this.dependencies
    // `lastMs` is the time of the latest put, and all puts from before `openSinceMs` are finished.
    const { lastMs, openSinceMs } = member?.coordinator ?? { lastMs: 0, openSinceMs: timeMs }
    // A fresh checkpoint is rewritten only to move `confirmedMs`. There is no need if that is past
    // the latest put already, or if it may not move yet.
    if (fresh !== undefined && (lastMs < fresh.confirmedMs || !this.#hasAntiEntropyRun)) return
    if (this.#hasAntiEntropyRun)
      this.confirmedMs = Math.max(openSinceMs - absenceMs.margin, this.confirmedMs)
    this.#writeCheckpoint()
  }

  #writeCheckpoint(): void {
    const { time } = this.dependencies
    const times = {
      timeMs: time.at(this.io.now),
      countedMs: time.counted(this.io.now),
      knownMs: this.#deletesKnownUntilMs,
      confirmedMs: this.confirmedMs
    }
    this.#checkpoint = {
      ...times,
      isInDoubt: this.rejoin !== undefined,
      vouchers: this.vouchers.all
    }
    const checkpoint: BatchOperation = {
      type: 'put',
      key: contactKey,
      value: encodeCheckpoint(this.#checkpoint)
    }
    this.io.emit({
      kind: 'write',
      batch: [checkpoint],
      fail: () => this.rewriteCheckpoint()
    })
  }
}
