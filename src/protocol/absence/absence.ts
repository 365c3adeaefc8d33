/**
 * Whether this peer was away for so long that deletes may have been forgotten without it.
 *
 * Tombstones are reaped by the owners of a key. A peer that was taken out of the ring meanwhile still holds what they deleted, and would bring it
 * back. So each peer notes until which cluster time (`cluster-time.ts`) it knows all deletes. Every hello says what time it is; where that is later by
 * nearly the grace, this peer *doubts* its copies: it tells nobody of them until it has asked the members it can reach. Those that are that far ahead,
 * and hold what they own, have lived on without it: where one of them held all that was here (`vouchers.ts`), it is there, or was deleted, and the copies
 * here are discarded (`discard.ts`). Other copies are kept.
 *
 * Not covered: peers that were cut off together, and so were in contact all the time.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { contactKey, decodeNote, encodeNote, type ContactNote } from '../membership/contact-note.ts'
import { sendRequest, type Effect } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { Routing } from '../partition/routing.ts'
import type { Tokens } from '../machine/tokens.ts'
import { Vouchers } from './vouchers.ts'

/** Times, in milliseconds. */
const absenceMs = {
  /** How often the note is looked at. */
  look: 5000,
  /** Longest time in contact that a crash may take from the note. */
  note: 300_000,
  /** Time until a question is asked again, doubled each time up to the longest. */
  ask: 500,
  askLongest: 8000,
  /** Wait, after the first answer, for members that have not answered. */
  patience: 10_000,
  /** Time for the hints of a put that ended to be durable. */
  margin: 2000
} as const

export interface AbsenceParts {
  readonly routing: Routing
  readonly detector: Pick<FailureDetector, 'isConnected'>
  readonly tokens: Tokens
  readonly time: ClusterTime
  /** The note as read from {@link contactKey}. */
  readonly note: Uint8Array | undefined
  /** True while this peer is a full member, with all that it owns. */
  isWhole(): boolean
  /** True when this peer knows the members again that another one knows. */
  knowsMembers(): boolean
  /** True while the ring has been worked through: its owners have what this peer does not own. */
  isSettled(): boolean
  /** Cluster times of the last put that was coordinated here, and of the oldest that may lack copies and hints. */
  puts(now: Instant): { readonly lastMs: number; readonly openSinceMs: number }
  /** This peer was away for long, and has met a member. */
  doubted(now: Instant, effects: Effect[]): void
  /** The members were asked: these have lived on without this peer. */
  decided(now: Instant, livedOn: ReadonlySet<PeerId>, effects: Effect[]): void
}

/** A question to the members, and who has answered it. */
interface Doubt {
  readonly id: number
  /** Latest cluster time that was heard of. */
  toldMs: number
  /** Members whose answer says enough. */
  readonly answered: Set<PeerId>
  readonly livedOn: Set<PeerId>
  firstAnswerMs: number
  askAfterMs: number
}

export class Absence {
  readonly #parts: AbsenceParts
  /** See {@link ContactNote}. */
  #knownMs = 0
  #confirmedMs = 0
  /** True for a peer that knows of no earlier contact: it was not away. */
  #isNew = false
  /** True once comparisons in the background had time to find what the last run did not get rid of. */
  #hasSettled = false
  /** Beginning of the contact that goes on, by the monotonic clock. */
  #contactSinceMs = 0
  #heardFrom: PeerId | undefined
  #noted: ContactNote | undefined
  #lookAtMs = Number.POSITIVE_INFINITY
  #doubt: Doubt | undefined
  readonly #vouchers: Vouchers
  #isResumed = false

  constructor(parts: AbsenceParts) {
    this.#parts = parts
    this.#noted = decodeNote(parts.note)
    this.#vouchers = new Vouchers(parts.routing, this.#noted?.vouchers ?? new Map())
  }

  start(now: Instant): void {
    this.#isNew = this.#noted === undefined
    const { knownMs, confirmedMs, isInDoubt } = this.#noted ?? { knownMs: 0, confirmedMs: 0, isInDoubt: false }
    this.#isResumed = isInDoubt
    this.#knownMs = knownMs
    this.#confirmedMs = confirmedMs
    this.#lookAtMs = now.ms
    this.#noteAlone(now)
  }

  /** True when this peer was stopped while it doubted: it has met others since it knew the ring of before. */
  get isResumed(): boolean {
    return this.#isResumed
  }

  /** Partitions that one of these peers held all of, as far as it was here. */
  vouchedFor(isThere: (peer: PeerId) => boolean): ReadonlySet<number> {
    return this.#vouchers.partitionsOf(isThere)
  }

  /** Another owner holds all that is here of these partitions. That is kept at once: a tab may be closed a moment later. */
  heldBy(now: Instant, peer: PeerId, partitions: readonly number[], effects: Effect[]): void {
    if (this.#doubt === undefined && this.#vouchers.add(peer, partitions)) this.#keep(now, effects)
  }

  /** True while this peer may tell nobody of its copies. */
  get isDoubtful(): boolean {
    return this.#doubt !== undefined
  }

  /** Everything that was coordinated here until this cluster time has its copies or its hints. */
  get confirmedMs(): number {
    return this.#confirmedMs
  }

  /** A member was heard of, or connected: called before anything is made of it. `theirMs` is the cluster time that a hello tells. */
  met(now: Instant, from: PeerId, theirMs: number | undefined, effects: Effect[]): void {
    if (this.#doubt === undefined) {
      this.#noteAlone(now)
      this.#heard(now, from, theirMs !== undefined, effects)
    } else if (theirMs !== undefined) {
      // Who comes while this peer asks is asked at once: it may have been away as well.
      this.#lookAtMs = now.ms
    }
    if (theirMs !== undefined) this.#told(now, theirMs, effects)
  }

  receive(now: Instant, from: PeerId, message: MessageOf<'ping'> | MessageOf<'pong'>, effects: Effect[]): void {
    if (message.timeMs > 0) this.#told(now, message.timeMs, effects)
    if (message.type === 'ping') this.#answer(now, from, message, effects)
    else this.#take(now, from, message, effects)
  }

  deadline(): number {
    return this.#lookAtMs
  }

  wake(now: Instant, effects: Effect[]): void {
    if (this.#doubt !== undefined) {
      if (this.#noted === undefined) this.#keep(now, effects)
      return this.#ask(now, this.#doubt, effects)
    }
    this.#lookAtMs = now.ms + absenceMs.look
    this.#noteAlone(now)
    if (this.#parts.isSettled()) this.#vouchers.prune()
    this.#note(now, effects)
  }

  /** The note on the disk is damaged: the next look writes it again. */
  noteAgain(): void {
    this.#noted = undefined
  }

  /** Absence that raises doubt: less than the grace by what notes may lag. */
  get #limitMs(): number {
    return Math.floor((this.#parts.time.graceMs * 7) / 8)
  }

  /** Time in contact after which comparisons in the background have found what this peer had missed. */
  get #settleMs(): number {
    return Math.floor(this.#parts.time.graceMs / 24)
  }

  /** True where the ring has no other members: asked for with each message, so the list of the others is not made for it. */
  get #isAlone(): boolean {
    const { routing } = this.#parts
    const ring = routing.ring()
    return ring.members.length === (ring.isMember(routing.self) ? 1 : 0)
  }

  /** Other members of the ring. */
  #others(): readonly PeerId[] {
    const { routing } = this.#parts
    return routing.ring().members.flatMap(({ peerId }) => (peerId === routing.self ? [] : [peerId]))
  }

  /**
   * Who is the whole cluster is in contact with it. What it has taken alone has no hints, also when the others turn out to be there after all: it must not
   * doubt its copies because of the time before.
   */
  #noteAlone(now: Instant): void {
    if (!this.#isAlone) return
    this.#parts.time.heard(now)
    this.#contactSinceMs = now.ms
    this.#knownMs = this.#parts.time.latestMs
  }

  #heard(now: Instant, from: PeerId, isGreeted: boolean, effects: Effect[]): void {
    const { time } = this.#parts
    this.#heardFrom = from
    if (!time.isRunning(now)) this.#contactSinceMs = now.ms
    const silentMs = time.heard(now)
    // A peer that stood still may find its connections as they were, and nobody says hello again.
    if (silentMs > this.#limitMs && !isGreeted) return this.#doubtAll(now, time.latestMs, effects)
    if (now.ms - this.#contactSinceMs < this.#settleMs) return
    this.#hasSettled = true
    this.#knownMs = Math.max(this.#knownMs, time.latestMs - this.#settleMs)
  }

  /** Another member says what cluster time it is. */
  #told(now: Instant, theirMs: number, effects: Effect[]): void {
    if (this.#doubt !== undefined) {
      this.#doubt.toldMs = Math.max(this.#doubt.toldMs, theirMs)
      return
    }
    if (this.#isNew || this.#isAlone) this.#knownMs = Math.max(this.#knownMs, theirMs)
    else if (theirMs - this.#knownMs > this.#limitMs) return this.#doubtAll(now, theirMs, effects)
    this.#isNew = false
    this.#parts.time.follow(theirMs)
  }

  #doubtAll(now: Instant, toldMs: number, effects: Effect[]): void {
    const { tokens, time } = this.#parts
    this.#doubt = {
      id: tokens.next(),
      toldMs,
      answered: new Set(),
      livedOn: new Set(),
      firstAnswerMs: Number.POSITIVE_INFINITY,
      askAfterMs: absenceMs.ask
    }
    time.stop()
    this.#lookAtMs = now.ms
    this.#keep(now, effects)
    this.#parts.doubted(now, effects)
  }

  #ask(now: Instant, doubt: Doubt, effects: Effect[]): void {
    this.#lookAtMs = now.ms + doubt.askAfterMs
    doubt.askAfterMs = Math.min(doubt.askAfterMs * 2, absenceMs.askLongest)
    for (const peer of this.#others()) {
      if (doubt.answered.has(peer) || !this.#parts.routing.isReachable(peer)) continue
      sendRequest(effects, peer, { type: 'ping', id: doubt.id, timeMs: doubt.toldMs, missed: [] })
    }
    this.#judge(now, doubt, effects)
  }

  #answer(now: Instant, to: PeerId, { id, missed }: MessageOf<'ping'>, effects: Effect[]): void {
    const seen = missed.filter(peer => this.#parts.detector.isConnected(peer))
    sendRequest(effects, to, { type: 'pong', id, timeMs: this.#parts.time.at(now), isWhole: this.#parts.isWhole(), seen })
  }

  #take(now: Instant, from: PeerId, { id, timeMs, isWhole }: MessageOf<'pong'>, effects: Effect[]): void {
    const doubt = this.#doubt
    if (doubt?.id !== id || !this.#others().includes(from)) return
    const livedOn = timeMs - this.#knownMs > this.#limitMs
    // One that doubts its own copies, or lacks some, cannot vouch for them yet: it is asked again.
    if (!livedOn || isWhole) doubt.answered.add(from)
    if (livedOn && isWhole) doubt.livedOn.add(from)
    if (doubt.firstAnswerMs === Number.POSITIVE_INFINITY) this.#lookAtMs = Math.min(this.#lookAtMs, now.ms + absenceMs.patience)
    doubt.firstAnswerMs = Math.min(doubt.firstAnswerMs, now.ms)
    this.#judge(now, doubt, effects)
  }

  /** Decides when everybody has answered, or nobody else answers for a while. Nobody waits for one that joins. */
  #judge(now: Instant, doubt: Doubt, effects: Effect[]): void {
    const haveAll =
      this.#parts.knowsMembers() && this.#others().every(peer => doubt.answered.has(peer) || this.#parts.routing.isJoining(peer))
    if (haveAll || now.ms - doubt.firstAnswerMs >= absenceMs.patience) this.#decide(now, doubt, effects)
  }

  #decide(now: Instant, { livedOn, toldMs }: Doubt, effects: Effect[]): void {
    const { time, routing } = this.#parts
    this.#doubt = undefined
    // What was told may be old by now: no write is dated by it before the next member tells its time.
    time.follow(toldMs)
    time.heard(now)
    this.#knownMs = time.latestMs
    this.#contactSinceMs = now.ms
    this.#lookAtMs = now.ms + absenceMs.look
    // One that has gone again could not refill this peer.
    const there = new Set([...livedOn].filter(peer => routing.isReachable(peer)))
    this.#isResumed = false
    this.noteAgain()
    this.#parts.decided(now, there, effects)
  }

  /** Keeps the note when it would tell much more than the last one, and then compares the time with whoever was heard last. */
  #note(now: Instant, effects: Effect[]): void {
    const { time, tokens, puts } = this.#parts
    const { lastMs, openSinceMs } = puts(now)
    const before = this.#noted
    const isStale = before === undefined || time.at(now) - before.timeMs >= Math.min(this.#settleMs, absenceMs.note)
    if ((isStale || !time.isShared) && this.#heardFrom !== undefined)
      sendRequest(effects, this.#heardFrom, { type: 'ping', id: tokens.next(), timeMs: time.at(now), missed: [] })
    if (!isStale && (lastMs < before.confirmedMs || !this.#hasSettled)) return
    if (this.#hasSettled) this.#confirmedMs = Math.max(openSinceMs - absenceMs.margin, this.#confirmedMs)
    this.#keep(now, effects)
  }

  #keep(now: Instant, effects: Effect[]): void {
    const { time } = this.#parts
    this.#noted = {
      timeMs: time.at(now),
      countedMs: time.counted(now),
      knownMs: this.#knownMs,
      confirmedMs: this.#confirmedMs,
      isInDoubt: this.#doubt !== undefined,
      vouchers: this.#vouchers.all
    }
    effects.push({ kind: 'write', batch: [{ type: 'put', key: contactKey, value: encodeNote(this.#noted) }], fail: () => this.noteAgain() })
  }
}
