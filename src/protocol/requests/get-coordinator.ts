/**
 * Coordinates a get (the paper, section 4.5): ask the first N reachable of the preference list, answer at R replies with everything
 * merged, keep listening, and repair those that turned out stale and own the key by then. While somebody joins or leaves, R owners of each of the two rings
 * must answer (`membership/rings.ts`).
 *
 * A fallback that holds nothing does not count as "not found": it only counts once an owner, or someone who does hold the key, has
 * answered too. The same holds for an owner in the serving ring that has not got all copies yet. An owner that does not take itself for one sees other
 * rings: the views are compared. Both are asked again soon.
 */
import { DeadlineQueue } from '../../core/deadline-queue.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { listeningGetsMax } from '../../core/limits.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { acknowledge, ask, askAgain, fail, isShort, quorumTally, wasAsked, type QuorumTally } from '../../core/quorum-tally.ts'
import { isDeleted, recordHashBytes, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isWhole, sizesOnly } from '../../core/versions/record-values.ts'
import { sendBulk, sendRequest, type Effect, type GetOutcome } from '../machine/effect.ts'
import { Gathering, hasAll, hasEvent, standingOf, type Reply, type Standing } from './gathering.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Instant } from '../machine/instant.ts'
import type { MessageOf } from '../wire/messages.ts'
import { readRepairs } from './read-repair.ts'
import type { Replica } from '../replica/replica.ts'
import { ownersInBoth, type Rings } from '../membership/rings.ts'
import { firstReachable, partitionOfKey, waits, type Routing } from '../partition/routing.ts'
import type { Tokens } from '../machine/tokens.ts'

/** What a caller asks for. */
export interface GetCall {
  readonly key: Uint8Array
  readonly r: number
  readonly sloppy: boolean
  readonly timeoutMs: number
  /** What the caller has read before: values that are in it do not travel again. */
  readonly known?: WholeRecord | undefined
}

interface PendingGet {
  readonly call: number
  readonly id: number
  readonly get: GetCall
  readonly partition: number
  rings: Rings
  r: number
  readonly deadlineMs: number
  readonly waitUntilMs: number
  /** When each peer was asked last, by which message, 0 once it has answered, and whether it was an owner then. */
  readonly asked: Map<PeerId, { readonly atMs: number; readonly id: number; readonly isOwner: boolean }>
  /** When it is looked whether answers are overdue. */
  reviewAtMs: number
  /** Peers that were given up. Their answers count still. */
  readonly late: Set<PeerId>
  readonly replies: Map<PeerId, Reply>
  readonly gathering: Gathering
  /** When owners that did not vouch for their copies are asked again, and the pause before the next time. */
  tryAtMs: number
  pauseMs: number
  tally: QuorumTally
  /** Somebody had too much to do for it. */
  isRefused: boolean
  settled: boolean
}

export interface GetCoordinatorParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly detector: FailureDetector
  readonly replica: Replica
  /** Begins to compare views with a peer that sees another ring. */
  compareViews(peer: PeerId, effects: Effect[]): void
}

export class GetCoordinator {
  readonly #parts: GetCoordinatorParts
  readonly #pending = new Map<number, PendingGet>()
  readonly #ids = new Map<number, number>()
  /** Gets that were answered and still listen, in the order of their answers. */
  readonly #listening = new Set<PendingGet>()
  /** Gets to be looked at, by id. */
  readonly #due = new DeadlineQueue<number>()

  constructor(parts: GetCoordinatorParts) {
    this.#parts = parts
  }

  /** Gets that wait for replies, or still listen for them. */
  get active(): number {
    return this.#pending.size + this.#ids.size + this.#listening.size
  }

  start(now: Instant, call: number, get: GetCall, effects: Effect[]): void {
    const { routing, tokens } = this.#parts
    const rings = routing.rings()
    const partition = partitionOfKey(rings.next, get.key)
    const n = Math.max(rings.next.owners(partition).length, 1)
    const r = Math.min(get.r, n)
    const waitUntilMs = now.ms + Math.min(waits.patienceMs, get.timeoutMs)
    const pending: PendingGet = {
      call,
      id: tokens.next(),
      get,
      partition,
      rings,
      r,
      deadlineMs: now.ms + get.timeoutMs,
      waitUntilMs,
      asked: new Map(),
      reviewAtMs: Number.POSITIVE_INFINITY,
      late: new Set(),
      replies: new Map(),
      gathering: new Gathering(this.#parts.detector.times, get.known),
      tryAtMs: Number.POSITIVE_INFINITY,
      pauseMs: waits.disagreementMs,
      tally: quorumTally(r),
      isRefused: false,
      settled: false
    }
    this.#pending.set(pending.id, pending)
    this.#ids.set(call, pending.id)
    this.#due.add(pending.deadlineMs, pending.id)
    const first = firstReachable(routing, partition, n, !get.sloppy, NOBODY)
    const others = ownersInBoth(rings, partition).filter(owner => routing.isReachable(owner))
    for (const peer of new Set([...first, ...others])) this.#ask(now, pending, peer, effects)
    this.#judge(now, pending, effects)
  }

  /** This peer doubts its copies: gets that may have counted one begin again, and those that were answered repair nobody by it. */
  doubted(now: Instant, effects: Effect[]): void {
    for (const { id } of [...this.#listening]) this.#forget(id)
    for (const { id, call, get, deadlineMs } of new Set(this.#pending.values())) {
      this.#forget(id)
      this.start(now, call, { ...get, timeoutMs: Math.max(deadlineMs - now.ms, 1) }, effects)
    }
  }

  /** One of the rings changed: gets that wait for answers go on by the new ones. */
  ringChanged(now: Instant, effects: Effect[]): void {
    for (const pending of new Set(this.#pending.values())) {
      this.#tryAgain(now, pending, effects)
      this.#judge(now, pending, effects)
    }
  }

  /** The caller does not wait any longer. */
  abandon(call: number): void {
    const id = this.#ids.get(call)
    if (id !== undefined) this.#forget(id)
  }

  fetched(now: Instant, from: PeerId, message: MessageOf<'fetched'>, effects: Effect[]): void {
    const pending = this.#pending.get(message.id)
    const isAnswered = message.status === 'ok' || message.status === 'not-owner'
    // Whoever gave its copy away meanwhile has no further values of it: another is asked, and this one not again at once.
    const hasCopy = isAnswered && message.record !== undefined
    if (pending?.gathering.ended(message.id, from, hasCopy) === true) return this.#gathered(now, pending, from, message, effects)
    const asked = pending?.asked.get(from)
    // A repeated answer may be older than the one that counted.
    if (pending === undefined || asked?.id !== message.id || !wasAsked(pending.tally, from)) return
    pending.late.delete(from)
    if (message.status === 'overloaded') pending.isRefused = true
    if (!isAnswered) return this.#gaveUp(now, pending, from, effects)
    if (from !== this.#parts.routing.self) this.#parts.detector.times.replied(now, from, asked.atMs)
    pending.asked.set(from, { ...asked, id: 0 })
    if (message.id !== pending.id) this.#pending.delete(message.id)
    const standing = standingOf(message, asked.isOwner || ownersOf(pending).includes(from))
    this.#note(pending, from, message, standing)
    pending.tally = acknowledge(pending.tally, from)
    // Once one of the two views is the newer one for both, it is asked again. A peer that has only just met others learns nothing from itself.
    if (standing === 'not-owner' && from !== this.#parts.routing.self) this.#parts.compareViews(from, effects)
    if (this.#isToAskAgain(pending, from)) this.#tryLater(now, pending)
    this.#judge(now, pending, effects)
  }

  /** A fetch did not even leave. */
  unsent(now: Instant, peer: PeerId, message: MessageOf<'fetch'>, effects: Effect[]): void {
    const pending = this.#pending.get(message.id)
    if (pending?.gathering.ended(message.id, peer, false) === true) {
      this.#pending.delete(message.id)
      this.#judge(now, pending, effects)
    } else if (pending?.tally.pending.includes(peer) === true) this.#gaveUp(now, pending, peer, effects)
  }

  /** A peer is back: a get that is short of answers asks it, and each that is not answered where it is an owner. */
  reachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    for (const pending of this.#pending.values()) {
      if (pending.settled) continue
      this.#refill(now, pending, effects)
      const isOwner = ownersOf(pending).includes(peer)
      if (isOwner && !wasAsked(pending.tally, peer)) this.#ask(now, pending, peer, effects)
    }
  }

  unreachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    for (const pending of this.#pending.values()) {
      if (pending.tally.pending.includes(peer)) this.#isLate(now, pending, peer, effects)
    }
  }

  deadline(): number {
    return this.#due.next()
  }

  wake(now: Instant, effects: Effect[]): void {
    for (let due = this.#due.takeDue(now.ms); due !== undefined; due = this.#due.takeDue(now.ms)) {
      const pending = this.#pending.get(due)
      if (pending === undefined) continue
      if (now.ms >= pending.deadlineMs) this.#expire(pending, effects)
      else this.#review(now, pending, effects)
    }
  }

  /** Gives up whoever should have answered by now. */
  #review(now: Instant, pending: PendingGet, effects: Effect[]): void {
    if (pending.tryAtMs <= now.ms) this.#tryAgain(now, pending, effects)
    const dueMs = (peer: PeerId): number =>
      this.#parts.detector.times.dueMs(peer, pending.asked.get(peer)?.atMs ?? now.ms, waits.patienceMs)
    const silent = pending.tally.pending.filter(peer => dueMs(peer) <= now.ms)
    for (const peer of silent) if (pending.tally.pending.includes(peer)) this.#missed(now, pending, peer, effects)
    if (silent.length === 0) this.#judge(now, pending, effects)
    this.#reviewAt(now, pending, Math.min(...pending.tally.pending.map(dueMs)))
  }

  #reviewAt(now: Instant, pending: PendingGet, atMs: number): void {
    if (atMs === Number.POSITIVE_INFINITY || (pending.reviewAtMs > now.ms && pending.reviewAtMs <= atMs)) return
    pending.reviewAtMs = atMs
    this.#due.add(atMs, pending.id)
  }

  #ask(now: Instant, pending: PendingGet, peer: PeerId, effects: Effect[]): void {
    // A second question has a number of its own, so that a late answer to the first is not taken for one to it.
    const isAgain = pending.asked.has(peer)
    const id = isAgain ? this.#parts.tokens.next() : pending.id
    if (isAgain) this.#pending.set(id, pending)
    pending.tally = isAgain ? askAgain(pending.tally, peer) : ask(pending.tally, peer)
    this.#reviewAt(now, pending, now.ms + waits.patienceMs)
    pending.asked.set(peer, { atMs: now.ms, id, isOwner: ownersOf(pending).includes(peer) })
    sendRequest(effects, peer, { type: 'fetch', id, key: pending.get.key, from: undefined, known: hashOf(pending.get), waitMs: 0 })
  }

  /** Owners that do not vouch for their copies may do so soon. */
  #tryLater(now: Instant, pending: PendingGet): void {
    const atMs = now.ms + pending.pauseMs
    if (pending.settled || pending.tryAtMs !== Number.POSITIVE_INFINITY || atMs >= pending.waitUntilMs) return
    pending.tryAtMs = atMs
    pending.pauseMs *= 2
    this.#due.add(atMs, pending.id)
  }

  #tryAgain(now: Instant, pending: PendingGet, effects: Effect[]): void {
    const { routing } = this.#parts
    pending.tryAtMs = Number.POSITIVE_INFINITY
    if (pending.settled) return
    pending.rings = routing.rings()
    pending.r = Math.min(pending.get.r, Math.max(pending.rings.next.owners(pending.partition).length, 1))
    for (const owner of ownersOf(pending)) {
      const isOpen = pending.tally.pending.includes(owner) || pending.tally.failed.includes(owner)
      if (!isOpen && pending.replies.get(owner)?.standing !== 'whole' && routing.isReachable(owner)) this.#ask(now, pending, owner, effects)
    }
  }

  #missed(now: Instant, pending: PendingGet, peer: PeerId, effects: Effect[]): void {
    this.#parts.detector.missed(now, peer, pending.asked.get(peer)?.atMs ?? now.ms, effects)
    if (pending.tally.pending.includes(peer)) this.#isLate(now, pending, peer, effects)
  }

  /** Others are asked in the place of a peer that is silent; what it says later counts. */
  #isLate(now: Instant, pending: PendingGet, peer: PeerId, effects: Effect[]): void {
    pending.late.add(peer)
    this.#gaveUp(now, pending, peer, effects)
  }

  #gaveUp(now: Instant, pending: PendingGet, peer: PeerId, effects: Effect[]): void {
    pending.tally = fail(pending.tally, peer)
    // In a busy cluster nobody is asked who is not needed.
    if (!pending.settled && (!pending.isRefused || isShort(pending.tally))) this.#refill(now, pending, effects)
    this.#judge(now, pending, effects)
  }

  /** Asks further reachable peers until N are asked or have answered. */
  #refill(now: Instant, pending: PendingGet, effects: Effect[]): void {
    const { tally, partition, get } = pending
    const missing = Math.max(ownersOf(pending).length, 1) - tally.pending.length - tally.acknowledged.length
    const asked = new Set([...tally.pending, ...tally.acknowledged, ...tally.failed])
    for (const peer of firstReachable(this.#parts.routing, partition, missing, !get.sloppy, asked)) this.#ask(now, pending, peer, effects)
  }

  #note({ replies, gathering }: PendingGet, from: PeerId, { record }: MessageOf<'fetched'>, standing: Standing): void {
    if (record !== undefined) gathering.add(record)
    replies.set(from, { record: record === undefined || isWhole(record) ? record : sizesOnly(record), standing })
  }

  /** Further values of a large record came, or did not. */
  #gathered(now: Instant, pending: PendingGet, from: PeerId, message: MessageOf<'fetched'>, effects: Effect[]): void {
    this.#pending.delete(message.id)
    const standing = pending.replies.get(from)?.standing
    if (standing !== undefined && message.record !== undefined) this.#note(pending, from, message, standing)
    this.#judge(now, pending, effects)
  }

  /** Asks for the next values of a large record; false when the answer has all of them. */
  #gather(now: Instant, pending: PendingGet, effects: Effect[]): boolean {
    const { gathering, replies, get } = pending
    const { routing, tokens } = this.#parts
    const from = gathering.missing([...replies.values()].map(({ record }) => record))
    if (from === undefined) return false
    const holders = [...replies].flatMap(([peer, { record }]) => (routing.isReachable(peer) && hasEvent(record, from) ? [peer] : []))
    const id = tokens.next()
    const peer = gathering.choose(now, id, holders)
    this.#due.add(gathering.againAtMs, pending.id)
    if (peer === undefined) return true
    this.#pending.set(id, pending)
    sendRequest(effects, peer, { type: 'fetch', id, key: get.key, from, known: undefined, waitMs: 0 })
    return true
  }

  #judge(now: Instant, pending: PendingGet, effects: Effect[]): void {
    if (!pending.settled && this.#isAnswered(now, pending)) {
      if (this.#gather(now, pending, effects)) return
      this.#settle(pending, pending.gathering.answer().isAll ? 'ok' : 'too-large', effects)
    }
    if (pending.tally.pending.length > 0) return
    if (pending.settled) return this.#finish(pending, effects)
    if (this.#isDisputed(pending)) return
    if (this.#askEmptyHanded(now, pending, effects)) return
    // Without a quorum the caller is shown what there is, and that needs its values too.
    if (!pending.isRefused && now.ms >= pending.waitUntilMs && this.#gather(now, pending, effects)) return
    const { detector, routing } = this.#parts
    const isUnmet = (owner: PeerId): boolean => owner !== routing.self && detector.isAwaited(now, owner)
    const mayAnswer = [...pending.late].some(peer => detector.isConnected(peer)) || ownersOf(pending).some(isUnmet)
    if (pending.isRefused || (now.ms >= pending.waitUntilMs && !mayAnswer)) return this.#expire(pending, effects)
    this.#reviewAt(now, pending, now.ms < pending.waitUntilMs ? pending.waitUntilMs : now.ms + waits.patienceMs)
    this.#tryLater(now, pending)
  }

  /** Replies came, but empty fallbacks among them do not count: the next fallback may hold the key. */
  #askEmptyHanded(now: Instant, pending: PendingGet, effects: Effect[]): boolean {
    const { tally, partition, get } = pending
    const asked = new Set([...tally.acknowledged, ...tally.failed])
    const [next] = firstReachable(this.#parts.routing, partition, 1, !get.sloppy, asked)
    if (next === undefined) return false
    this.#ask(now, pending, next, effects)
    return true
  }

  /** True while an owner is about to be asked again. */
  #isDisputed(pending: PendingGet): boolean {
    return pending.tryAtMs !== Number.POSITIVE_INFINITY && ownersOf(pending).some(owner => this.#isToAskAgain(pending, owner))
  }

  /** True for an owner whose answer does not count, and may soon. */
  #isToAskAgain({ replies, rings, partition }: PendingGet, owner: PeerId): boolean {
    const standing = replies.get(owner)?.standing
    return standing === 'not-owner' || (standing === 'lacking' && rings.serving.isOwner(owner, partition))
  }

  /** True while one that joins may answer, or is asked by one: there was no connection yet, and is about to be one. */
  #isAwaited({ tally, replies }: PendingGet, owner: PeerId): boolean {
    const { routing, detector } = this.#parts
    if (tally.failed.includes(owner) || replies.has(owner)) return false
    if (!routing.isJoining(owner) && !routing.isJoining(routing.self)) return false
    return routing.isReachable(owner) || detector.opinion(owner) === 'unknown'
  }

  #expire(pending: PendingGet, effects: Effect[]): void {
    const isInPart = pending.gathering.missing([...pending.replies.values()].map(({ record }) => record)) !== undefined
    const status = isInPart ? 'unfinished' : pending.isRefused ? 'overloaded' : 'quorum'
    if (!pending.settled) this.#settle(pending, status, effects)
    this.#finish(pending, effects)
  }

  #settle(pending: PendingGet, status: GetOutcome['status'], effects: Effect[]): void {
    pending.settled = true
    this.#ids.delete(pending.call)
    const { call, r, rings, partition, replies, gathering } = pending
    effects.push({
      kind: 'settle',
      call,
      outcome: {
        kind: 'get',
        status,
        record: gathering.answer().record,
        isHere: hasAll(replies.get(this.#parts.routing.self)?.record, gathering.record),
        replied: [...replies.keys()],
        r,
        n: rings.next.owners(partition).length
      }
    })
    this.#listening.add(pending)
    const [oldest] = this.#listening
    if (oldest !== undefined && this.#listening.size > listeningGetsMax) this.#finish(oldest, effects)
  }

  #finish(pending: PendingGet, effects: Effect[]): void {
    this.#forget(pending.id)
    const { key } = pending.get
    const replies = new Map([...pending.replies].map(([peer, { record }]) => [peer, record]))
    // The ring may have changed since they were asked: who owns the key no more would refuse the repair, and who owns it by now needs it.
    const owners = this.#parts.routing.ring().owners(pending.partition)
    for (const { target, records } of readRepairs(pending.gathering.record, replies, owners, this.#parts.replica.values.partBytesMax)) {
      // A large record must not hold up requests.
      const send = records.length === 1 ? sendRequest : sendBulk
      for (const record of records) send(effects, target, { type: 'handoff', id: this.#parts.tokens.next(), entries: [{ key, record }] })
      effects.push({ kind: 'report', event: { type: 'repair-sent', target, key } })
    }
  }

  /**
   * True when R owners of each ring have answered: those of the serving ring lack nothing. Fallbacks that hold a value count in both, where no newcomer is
   * about to answer; one that holds a delete does not know what else the owners have. All others count only beside one of them, and not while an owner may still answer. Where nobody else turns up in time, whoever holds the
   * key counts as such a fallback. What an owner of rings before holds stands for nobody: the owners of these may have taken newer writes.
   */
  #isAnswered(now: Instant, pending: PendingGet): boolean {
    const { rings, partition, replies, tally, r, get } = pending
    if (replies.size < r) return false
    const owners = ownersOf(pending)
    const isLate = now.ms >= pending.waitUntilMs
    const isAwaited = !isLate && owners.some(owner => this.#isAwaited(pending, owner))
    const countedIn = (ring: Ring): number =>
      [...replies].filter(([peer, { record, standing }]) => {
        if (ring.isOwner(peer, partition)) return standing === 'whole' || (standing === 'lacking' && ring !== rings.serving)
        return !owners.includes(peer) && hasValue(record) && standing === 'fallback' && !isAwaited
      }).length
    const hasQuorum = (ring: Ring): boolean => countedIn(ring) >= Math.min(get.r, Math.max(ring.owners(partition).length, 1))
    if (hasQuorum(rings.serving) && (rings.serving === rings.next || hasQuorum(rings.next))) return true
    const isHeld = isLate && [...replies.values()].some(({ record }) => hasValue(record))
    if (countedIn(rings.serving) === 0 && !isHeld) return false
    return !isAwaited && !this.#isDisputed(pending) && !owners.some(owner => tally.pending.includes(owner))
  }

  #forget(id: number): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    this.#ids.delete(pending.call)
    this.#listening.delete(pending)
    for (const { id: asked } of pending.asked.values()) this.#pending.delete(asked)
    for (const asked of pending.gathering.numbers) this.#pending.delete(asked)
    this.#pending.delete(pending.id)
  }
}

function ownersOf({ rings, partition }: PendingGet): readonly PeerId[] {
  return ownersInBoth(rings, partition)
}

function hasValue(record: StoredRecord | undefined): boolean {
  return record !== undefined && !isDeleted(record)
}

function hashOf({ known }: GetCall): Uint8Array | undefined {
  return known === undefined ? undefined : recordHashBytes(known)
}

const NOBODY: ReadonlySet<PeerId> = new Set()
