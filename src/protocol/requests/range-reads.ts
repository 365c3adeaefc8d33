/**
 * Reads a list in order, a page at a time, with one quorum: each of R owners says what it holds of the range, and the answers are merged.
 *
 * While somebody joins or leaves, R owners of each of the two rings must answer (`membership/rings.ts`), and those of the serving ring must lack nothing. One that
 * does not take itself for an owner sees other rings: the views are compared. Both are asked again. In the place of an owner that is away the next peer of the
 * preference list is asked; it counts beside an owner, as does an owner that still lacks copies when the others had time to answer.
 */
import { toMapKey } from '../../core/bytes.ts'
import { DeadlineQueue } from '../../core/deadline-queue.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { emptyRecord } from '../../core/versions/record.ts'
import { mergeWithValues } from '../../core/versions/record-values.ts'
import { sendRequest, type Effect, type RangeOutcome } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Tokens } from '../machine/tokens.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import { ownersInBoth } from '../membership/rings.ts'
import { firstReachable, partitionOfList, waits, type Routing } from '../partition/routing.ts'
import { hasAll } from './gathering.ts'

/** What a caller asks for: see the message `fetch-range`. */
export interface RangeCall extends Pick<MessageOf<'fetch-range'>, 'list' | 'from' | 'before' | 'limit' | 'isBackwards'> {
  readonly r: number
  readonly sloppy: boolean
  readonly timeoutMs: number
}

interface PendingRange {
  readonly call: number
  readonly range: RangeCall
  readonly partition: number
  readonly deadlineMs: number
  /** When each peer was asked last. */
  readonly asked: Map<PeerId, number>
  readonly replies: Map<PeerId, MessageOf<'fetched-range'>>
}

export interface RangeReadsParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly detector: Pick<FailureDetector, 'times' | 'missed'>
  compareViews(peer: PeerId, effects: Effect[]): void
}

export class RangeReads {
  readonly #parts: RangeReadsParts
  readonly #pending = new Map<number, PendingRange>()
  readonly #due = new DeadlineQueue<number>()

  constructor(parts: RangeReadsParts) {
    this.#parts = parts
  }

  get active(): number {
    return this.#pending.size
  }

  start(now: Instant, call: number, range: RangeCall, effects: Effect[]): void {
    const { routing, tokens } = this.#parts
    const partition = partitionOfList(routing.ring(), range.list)
    const pending = { call, range, partition, deadlineMs: now.ms + range.timeoutMs, asked: new Map(), replies: new Map() }
    const id = tokens.next()
    this.#pending.set(id, pending)
    this.#goOn(now, id, pending, effects)
  }

  abandon(call: number): void {
    for (const [id, pending] of this.#pending) if (pending.call === call) this.#pending.delete(id)
  }

  fetched(now: Instant, from: PeerId, message: MessageOf<'fetched-range'>, effects: Effect[]): void {
    const pending = this.#pending.get(message.id)
    if (pending?.asked.has(from) !== true) return
    if (message.status === 'not-owner' && from !== this.#parts.routing.self && this.#owners(pending).includes(from))
      this.#parts.compareViews(from, effects)
    if (message.status === 'ok' || message.status === 'not-owner') pending.replies.set(from, message)
    this.#goOn(now, message.id, pending, effects)
  }

  deadline(): number {
    return this.#due.next()
  }

  wake(now: Instant, effects: Effect[]): void {
    for (let due = this.#due.takeDue(now.ms); due !== undefined; due = this.#due.takeDue(now.ms)) {
      const pending = this.#pending.get(due)
      if (pending !== undefined) this.#goOn(now, due, pending, effects)
    }
  }

  #owners({ partition }: PendingRange): readonly PeerId[] {
    return ownersInBoth(this.#parts.routing.rings(), partition)
  }

  /** True for an owner in the serving ring that has not got all copies yet. */
  #lacks({ replies, partition }: PendingRange, peer: PeerId): boolean {
    return replies.get(peer)?.hasGaps === true && this.#parts.routing.rings().serving.isOwner(peer, partition)
  }

  /** Answers when the quorum is there or the time is over, and asks whoever is due otherwise. */
  #goOn(now: Instant, id: number, pending: PendingRange, effects: Effect[]): void {
    const { range, replies, deadlineMs, partition } = pending
    const owners = this.#owners(pending)
    const { serving, next } = this.#parts.routing.rings()
    const n = next.owners(partition).length
    const r = Math.min(range.r, Math.max(n, 1))
    const isLate = range.sloppy && now.ms >= deadlineMs - range.timeoutMs + waits.patienceMs
    const isMetIn = (ring: Ring): boolean => {
      const inRing = ring.owners(partition)
      const counted = inRing.filter(peer => replies.get(peer)?.status === 'ok' && (ring !== serving || !this.#lacks(pending, peer))).length
      return counted > 0 && (isLate ? replies.size : counted) >= Math.min(range.r, inRing.length)
    }
    const isMet = isMetIn(serving) && isMetIn(next)
    if (!isMet && now.ms < deadlineMs && this.#ask(now, id, pending, owners, effects)) return
    this.#pending.delete(id)
    const page = isMet
      ? pageOf([...replies.values()], replies.get(this.#parts.routing.self)?.entries ?? [], range)
      : { entries: [], isEnd: false }
    const outcome: RangeOutcome = {
      kind: 'range',
      status: isMet ? 'ok' : 'quorum',
      ...page,
      replied: [...replies.keys()],
      r,
      n
    }
    effects.push({ kind: 'settle', call: pending.call, outcome })
  }

  /** Asks whoever is due. False when the time for peers to come back is over, and there is nobody who may still answer. */
  #ask(now: Instant, id: number, pending: PendingRange, owners: readonly PeerId[], effects: Effect[]): boolean {
    const { range, partition, asked, replies, deadlineMs } = pending
    const { routing, detector } = this.#parts
    const isLate = now.ms >= deadlineMs - range.timeoutMs + waits.patienceMs
    const standIns = isLate && range.sloppy ? firstReachable(routing, partition, owners.length, false, new Set()) : []
    const { list, from, before, limit, isBackwards } = range
    let mayAnswer = false
    for (const peer of new Set([...owners, ...standIns])) {
      const status = replies.get(peer)?.status
      const isAnswered = (status === 'ok' && !this.#lacks(pending, peer)) || (status !== undefined && !owners.includes(peer))
      const askedMs = asked.get(peer) ?? Number.NEGATIVE_INFINITY
      const againMs = status === undefined ? detector.times.dueMs(peer, askedMs, waits.patienceMs) : askedMs + waits.disagreementMs
      if (status === undefined && asked.has(peer) && now.ms >= againMs) detector.missed(now, peer, askedMs, effects)
      if (isAnswered || !routing.isReachable(peer)) continue
      mayAnswer = true
      if (now.ms < againMs) continue
      asked.set(peer, now.ms)
      sendRequest(effects, peer, { type: 'fetch-range', id, list, from, before, limit, isBackwards })
    }
    if (!mayAnswer && isLate) return false
    this.#due.add(Math.min(now.ms + waits.disagreementMs, deadlineMs), id)
    return true
  }
}

/** What all answers together say of the stretch that each of them covers. */
function pageOf(
  replies: readonly MessageOf<'fetched-range'>[],
  own: readonly KeyCopy[],
  { limit, isBackwards }: RangeCall
): Pick<RangeOutcome, 'entries' | 'isEnd'> {
  const copies = new Map<string, KeyCopy>()
  for (const { key, record } of replies.flatMap(({ entries }) => entries)) {
    const name = toMapKey(key)
    copies.set(name, { key, record: mergeWithValues(copies.get(name)?.record ?? emptyRecord, record) })
  }
  const ends = replies.flatMap(({ isEnd, entries }) => (isEnd ? [] : [toMapKey(entries.at(-1)?.key ?? new Uint8Array(0))])).sort()
  const end = isBackwards ? ends.at(-1) : ends[0]
  const names = [...copies.keys()].sort().filter(name => end === undefined || (isBackwards ? name >= end : name <= end))
  const page = (isBackwards ? names.reverse() : names).slice(0, limit)
  const here = new Map(own.map(({ key, record }) => [toMapKey(key), record]))
  const entries = page
    .flatMap(name => copies.get(name) ?? [])
    .map(copy => ({ ...copy, isHere: hasAll(here.get(toMapKey(copy.key)), copy.record) }))
  return { entries, isEnd: end === undefined && page.length === names.length }
}
