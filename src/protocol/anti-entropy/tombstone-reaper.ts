/**
 * Reaps tombstones: a delete is kept for `tombstoneGrace`, so that every copy of the value meets it, and is then forgotten by all owners together.
 *
 * The first owner of a partition finds what is due (`tombstone-index.ts`) and asks the other owners, many keys at a time, whether they hold the very
 * same record. Only when all N do, it tells them to drop it, and drops its own copy last: a round that is cut short anywhere leaves a tombstone
 * at the first owner, which asks again. Each owner drops the record only if it still is that one, so a write that comes in between stays.
 *
 * Nothing is reaped while an owner is away, while the ring is being worked through, or while a hint for the key is held by an owner. A hint elsewhere
 * that comes home after the grace may bring a deleted value back: an acknowledged write outranks a delete (the paper, section 4.4).
 */
import { toMapKey } from '../../core/bytes.ts'
import { reapBatchMax } from '../../core/limits.ts'
import { recordHash } from '../../core/versions/record.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { sendBulk, type BatchOperation, type Effect, type ScannedRow } from '../machine/effect.ts'
import type { HintedHandoff } from '../handoff/hinted-handoff.ts'
import { forAll, type Ended } from '../machine/for-all.ts'
import type { Instant } from '../machine/instant.ts'
import type { ReapEntry, ReapMessage } from '../wire/messages.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { Replica } from '../replica/replica.ts'
import type { RowOperation } from '../replica/row-operation.ts'
import { ownersOf, type Routing } from '../partition/routing.ts'
import { decodeNumber, prefixes, type LocalRow } from '../machine/storage-layout.ts'
import type { ReapedKeys } from '../replica/reaped-keys.ts'
import { countedFrom, deletedAtMs, parseTombstoneKey, tombstoneKey, type Tombstone } from '../replica/tombstone-index.ts'
import type { Tokens } from '../machine/tokens.ts'

/** Times of reaping, in milliseconds. */
const reapMs = {
  /** Most and least time between two looks at what is due: a 24th of the grace within these. */
  lookMost: 600_000,
  lookLeast: 1000,
  /** Pause before the next page of what is due. */
  page: 50,
  /** Wait for the answers to a question, and for those to an order, which is repeated meanwhile. */
  ask: 5000,
  drop: 10_000,
  again: 2000
} as const

export interface TombstoneReaperParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly replica: Replica
  readonly hints: HintedHandoff
  readonly reaped: ReapedKeys
  readonly time: ClusterTime
  /** True while this peer may take part: it is a full member and the ring is worked through. */
  mayReap(): boolean
}

interface Reaping extends ReapEntry {
  /** Owners that have not agreed, or not dropped it, yet. */
  readonly open: Set<PeerId>
}

interface Round {
  readonly id: number
  readonly ring: string
  phase: 'ask' | 'drop'
  endsAtMs: number
  againAtMs: number
  /** Owners that have not answered the question. */
  readonly silent: Set<PeerId>
  entries: Map<string, Reaping>
}

export class TombstoneReaper {
  readonly #parts: TombstoneReaperParts
  #lookAtMs = Number.POSITIVE_INFINITY
  /** Last row of what is due that was looked at; `undefined` to begin again. */
  #after: Uint8Array | undefined
  #round: Round | undefined

  constructor(parts: TombstoneReaperParts) {
    this.#parts = parts
  }

  start(now: Instant): void {
    this.#lookAtMs = now.ms + this.#everyMs()
  }

  deadline(): number {
    if (this.#round === undefined) return this.#lookAtMs
    return Math.min(this.#round.endsAtMs, this.#round.againAtMs)
  }

  wake(now: Instant, effects: Effect[]): void {
    const round = this.#round
    if (round === undefined) {
      if (this.#lookAtMs <= now.ms) this.#look(now, effects)
    } else if (round.endsAtMs <= now.ms) this.#timeOut(now, round, effects)
    else if (round.againAtMs <= now.ms) this.#tell(now, round, effects)
  }

  receive(now: Instant, from: PeerId, message: ReapMessage, effects: Effect[]): void {
    const { type, isOrder } = message
    if (type === 'reap') return isOrder ? this.#told(now, from, message, effects) : this.#asked(now, from, message, effects)
    return isOrder ? this.#dropped(now, from, message, effects) : this.#agreed(now, from, message, effects)
  }

  #scanned(now: Instant, rows: readonly ScannedRow[], effects: Effect[]): void {
    const old = rows.filter(({ key }) => this.#isOld(now, parseTombstoneKey(key)?.atMs ?? 0))
    this.#after = rows.length === reapBatchMax && old.length === rows.length ? rows.at(-1)?.key : undefined
    const due = old.filter(row => this.#isCounted(now, row, effects)).flatMap(({ key }) => parseTombstoneKey(key) ?? [])
    const found: ReapEntry[] = this.#parts.reaped.takeHeldElsewhere().filter(({ key }) => this.#isMine(key))
    const look = ({ key, atMs }: Tombstone, ended: Ended): void => {
      const take = (at: Instant, row: LocalRow | undefined, out: Effect[]): void => {
        if (row !== undefined && deletedAtMs(row.record) === atMs) found.push({ key, hash: recordHash(row.record) })
        else this.#correct(at, { key, atMs }, () => [], out)
        ended(at, true, out)
      }
      this.#parts.replica.read(now, key, { from: undefined, done: take, fail: (at, _failure, out) => ended(at, false, out) }, effects)
    }
    const mine = due.filter(({ key }) => this.#isMine(key))
    forAll(now, mine, look, (at, _isDone, out) => this.#begin(at, found, out), effects)
  }

  #everyMs(): number {
    return Math.min(Math.max(Math.floor(this.#parts.time.graceMs / 24), reapMs.lookLeast), reapMs.lookMost)
  }

  /** A delete without a time is counted by who reaps it alone. */
  #isOld(now: Instant, atMs: number): boolean {
    const { time } = this.#parts
    return atMs === 0 || atMs + time.graceMs <= time.at(now)
  }

  /** True for a delete with a time, and for one without that was first looked at here a grace ago. */
  #isCounted(now: Instant, { key: storageKey, value }: ScannedRow, effects: Effect[]): boolean {
    const tombstone = parseTombstoneKey(storageKey)
    if (tombstone?.atMs !== 0) return true
    const { time } = this.#parts
    const sinceMs = decodeNumber(value)
    if (sinceMs > 0) return sinceMs + time.graceMs <= time.counted(now)
    this.#correct(now, tombstone, at => [countedFrom(storageKey, time.counted(at))], effects)
    return false
  }

  #look(now: Instant, effects: Effect[]): void {
    if (!this.#parts.mayReap()) return this.start(now)
    this.#lookAtMs = Number.POSITIVE_INFINITY
    const page = { prefix: prefixes.tombstone, after: this.#after, limit: reapBatchMax }
    effects.push({ kind: 'scan', ...page, done: (at, rows, out) => this.#scanned(at, rows, out), fail: at => this.start(at) })
  }

  /** True when this peer has to reap a key, and may. */
  #isMine(key: Uint8Array): boolean {
    const { routing } = this.#parts
    const [first, ...others] = ownersOf(routing, key)
    const areThere = others.every(owner => routing.isReachable(owner) && !routing.isJoining(owner))
    return first === routing.self && areThere && this.#isQuiet(key)
  }

  /** True while nothing is going on with a key here. */
  #isQuiet(key: Uint8Array): boolean {
    return !this.#parts.hints.holds(key) && !this.#parts.replica.isBusy(key)
  }

  /**
   * Writes `rows` for a tombstone row that is right. One whose record is another by now goes: it was found just before a write, or left behind when a damaged
   * record was lost. In turn with whatever else happens to the key: else the row could outlive its tombstone.
   */
  #correct(now: Instant, { key, atMs }: Tombstone, rows: (now: Instant) => readonly BatchOperation[], effects: Effect[]): void {
    const operation: RowOperation = {
      from: undefined,
      apply: (at, row) => {
        const isRight = row !== undefined && deletedAtMs(row.record) === atMs
        return { row, operations: isRight ? rows(at) : [{ type: 'delete', key: tombstoneKey(atMs, key) }], then: [] }
      },
      fail: () => undefined
    }
    this.#parts.replica.change(now, key, operation, effects)
  }

  #begin(now: Instant, found: readonly ReapEntry[], effects: Effect[]): void {
    const { routing, tokens } = this.#parts
    this.#lookAtMs = now.ms + (this.#after === undefined ? this.#everyMs() : reapMs.page)
    const entries = new Map<string, Reaping>()
    const silent = new Set<PeerId>()
    for (const entry of found.slice(0, reapBatchMax)) {
      const others = ownersOf(routing, entry.key).filter(owner => owner !== routing.self)
      for (const owner of others) silent.add(owner)
      entries.set(toMapKey(entry.key), { ...entry, open: new Set(others) })
    }
    if (entries.size === 0) return
    this.#round = {
      id: tokens.next(),
      ring: routing.ring().digest,
      phase: 'ask',
      endsAtMs: now.ms + reapMs.ask,
      againAtMs: now.ms,
      silent,
      entries
    }
    if (silent.size === 0) this.#order(now, this.#round, effects)
    else this.#tell(now, this.#round, effects)
  }

  /** Sends each owner what it has not answered yet. */
  #tell(now: Instant, round: Round, effects: Effect[]): void {
    const { id, ring, phase, entries } = round
    round.againAtMs = now.ms + reapMs.again
    const byOwner = new Map<PeerId, ReapEntry[]>()
    for (const { key, hash, open } of entries.values()) {
      for (const owner of open) {
        const list = byOwner.get(owner) ?? []
        list.push({ key, hash })
        byOwner.set(owner, list)
      }
    }
    for (const [to, list] of byOwner) {
      if (phase === 'ask' && !round.silent.has(to)) continue
      sendBulk(effects, to, { type: 'reap', id, ring, entries: list, isOrder: phase === 'drop' })
    }
  }

  #timeOut(now: Instant, round: Round, effects: Effect[]): void {
    if (round.phase === 'ask') this.#order(now, round, effects)
    else this.#end(effects)
  }

  /** Orders to drop what all owners agreed about; the rest is asked about another time. */
  #order(now: Instant, round: Round, effects: Effect[]): void {
    const { routing } = this.#parts
    round.entries = new Map([...round.entries].filter(([, { open }]) => open.size === 0))
    round.phase = 'drop'
    round.endsAtMs = now.ms + reapMs.drop
    if (routing.ring().digest !== round.ring) round.entries.clear()
    for (const { key, hash, open } of round.entries.values()) {
      for (const owner of ownersOf(routing, key)) if (owner !== routing.self) open.add(owner)
      if (open.size === 0) this.#dropOwn(now, round, { key, hash }, effects)
    }
    if (round.entries.size === 0) this.#end(effects)
    else this.#tell(now, round, effects)
  }

  #end(effects: Effect[]): void {
    const left = this.#round?.entries.size ?? 0
    this.#round = undefined
    if (left > 0) effects.push({ kind: 'report', event: { type: 'counted', name: 'tombstone.interrupted' } })
  }

  #asked(now: Instant, from: PeerId, message: ReapMessage, effects: Effect[]): void {
    const { replica, reaped } = this.#parts
    this.#answer(from, message, effects, (entry, done) => {
      const judge = (at: Instant, row: LocalRow | undefined, out: Effect[]): void => {
        const isGone = row === undefined && reaped.holds(at, entry.key, entry.hash)
        done(isGone || (this.#isReapable(at, entry, row) && !replica.isBusy(entry.key)), out)
      }
      replica.read(now, entry.key, { from, done: judge, fail: (_at, _failure, out) => done(false, out) }, effects)
    })
  }

  #told(now: Instant, from: PeerId, message: ReapMessage, effects: Effect[]): void {
    this.#answer(from, message, effects, (entry, done) =>
      this.#parts.replica.change(now, entry.key, this.#drop(from, entry, done), effects)
    )
  }

  /** Answers with those entries that `judge` accepts, once all were judged; those that are not the sender's to reap are not looked at. */
  #answer(
    to: PeerId,
    message: ReapMessage,
    effects: Effect[],
    judge: (entry: ReapEntry, done: (accepted: boolean, effects: Effect[]) => void) => void
  ): void {
    const { routing } = this.#parts
    const accepted: ReapEntry[] = []
    let open = 1
    const finish = (out: Effect[]): void => {
      open -= 1
      if (open === 0) sendBulk(out, to, { ...message, type: 'reaped', entries: accepted })
    }
    const mayAnswer = message.ring === routing.ring().digest && this.#parts.mayReap()
    for (const entry of mayAnswer ? message.entries : []) {
      const owners = ownersOf(routing, entry.key)
      if (owners[0] !== to || !owners.includes(routing.self)) continue
      open += 1
      judge(entry, (isAccepted, out) => {
        if (isAccepted) accepted.push(entry)
        finish(out)
      })
    }
    finish(effects)
  }

  /** True for a row that is nothing but the tombstone with this hash, which is old enough, and that no hint stands for. */
  #isReapable(now: Instant, { key, hash }: ReapEntry, row: LocalRow | undefined): row is LocalRow {
    const atMs = row === undefined ? undefined : deletedAtMs(row.record)
    if (row === undefined || atMs === undefined || !this.#isOld(now, atMs)) return false
    return recordHash(row.record) === hash && !this.#parts.hints.holds(key)
  }

  /** Drops the record if it still is the one that all agreed about; `done` hears whether it is gone. */
  #drop(from: PeerId | undefined, entry: ReapEntry, done: (gone: boolean, effects: Effect[]) => void): RowOperation {
    const { reaped } = this.#parts
    const { key } = entry
    let isGone = false
    let isNoted = false
    return {
      from,
      apply: (now, row) => {
        isGone = row === undefined
        if (!this.#isReapable(now, entry, row)) return { row, operations: [], then: [] }
        isGone = true
        isNoted = true
        reaped.add(now, key, row.record)
        return { row: undefined, operations: [], then: [{ kind: 'report', event: { type: 'tombstone-reaped', key, record: row.record } }] }
      },
      settled: (_now, effects) => done(isGone, effects),
      fail: (_now, _failure, effects) => {
        // A repeated order that is turned away says nothing of what an earlier one reaped.
        if (isNoted) reaped.undo(key)
        done(false, effects)
      }
    }
  }

  #agreed(now: Instant, from: PeerId, message: ReapMessage, effects: Effect[]): void {
    const round = this.#round
    if (round?.id !== message.id || round.phase !== 'ask' || !round.silent.delete(from)) return
    for (const { key, hash } of message.entries) {
      const entry = round.entries.get(toMapKey(key))
      if (entry?.hash === hash) entry.open.delete(from)
    }
    if (round.silent.size === 0) this.#order(now, round, effects)
  }

  #dropped(now: Instant, from: PeerId, message: ReapMessage, effects: Effect[]): void {
    const round = this.#round
    if (round?.id !== message.id || round.phase !== 'drop') return
    for (const { key, hash } of message.entries) {
      const entry = round.entries.get(toMapKey(key))
      if (entry?.hash === hash && entry.open.delete(from) && entry.open.size === 0) this.#dropOwn(now, round, entry, effects)
    }
  }

  #dropOwn(now: Instant, round: Round, { key, hash }: ReapEntry, effects: Effect[]): void {
    const done = (_isGone: boolean, out: Effect[]): void => {
      round.entries.delete(toMapKey(key))
      if (round.entries.size === 0 && this.#round === round) this.#end(out)
    }
    this.#parts.replica.change(now, key, this.#drop(undefined, { key, hash }, done), effects)
  }
}
