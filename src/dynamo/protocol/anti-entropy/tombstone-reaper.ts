/**
 * Garbage collection of tombstones, called reaping as in Riak. A delete is kept for
 * `tombstoneGraceMs`, so that it meets every copy of the value. Then all owners drop it together.
 *
 * It takes two phases. The first owner finds the tombstones that are due, and asks the other owners
 * whether they hold exactly the same record. If all do, it orders them to drop it, and drops its
 * own copy last. An interrupted round therefore leaves the tombstone at the first owner, which asks
 * again. An owner drops the record only if it is unchanged, so a concurrent write stays.
 *
 * Nothing is reaped while an owner is away, the ring is changing, or an owner holds a hint for the
 * key. Other peers may still hold the value, so each owner keeps a grave (`replica/graves.ts`).
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { reapBatchMax } from '../../core/limits.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import type { HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { decodeNumber, prefixes, type LocalRow } from '../machine/storage-layout.ts'
import { all, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { Rpc } from '../membership/rpc.ts'
import { ownersOf, positionOf, type Routing } from '../partition/routing.ts'
import { graveOf } from '../replica/grave-keys.ts'
import type { Graves } from '../replica/graves.ts'
import type { ReapedKeys } from '../replica/reaped-keys.ts'
import type { Replica } from '../replica/replica.ts'
import type { RowChange } from '../replica/row-operation.ts'
import { countedFrom, deletedAtMs, parseTombstoneKey } from '../replica/tombstone-index.ts'
import type { MessageOf, ReapEntry } from '../wire/messages.ts'

/**
 * Bounds of the time between two scans, which is a 24th of the grace period; the pause between
 * pages; the time for a reply.
 */
const reapMs = { scanMin: 1000, scanMax: 600_000, page: 50, reply: 2000 } as const
/** How often a question and an order are sent to an owner. */
const attemptsMax = { question: 3, order: 5 } as const

export interface TombstoneReaperDependencies {
  readonly rpc: Rpc
  readonly routing: Routing
  readonly replica: Replica
  readonly hints: Pick<HintedHandoff, 'holds'>
  readonly reaped: ReapedKeys
  readonly graves: Pick<Graves, 'add'>
  readonly time: ClusterTime
  /** True while this peer is up and no copies move. */
  readonly isSteady: boolean
}

export class TombstoneReaper extends Machine<TombstoneReaperDependencies> {
  *run(): Task {
    const everyMs = Math.min(
      Math.max(Math.floor(this.dependencies.time.graceMs / 24), reapMs.scanMin),
      reapMs.scanMax
    )
    for (let after: Uint8Array | undefined; ;) {
      yield* this.io.sleep(everyMs)
      while (this.dependencies.isSteady) {
        const rows: readonly ScannedRow[] | undefined = yield* this.io.scan({
          prefix: prefixes.tombstone,
          after,
          limit: reapBatchMax
        })
        if (rows === undefined) break
        const old: readonly ScannedRow[] = rows.filter(({ key }) =>
          this.#isOld(parseTombstoneKey(key)?.atMs ?? 0)
        )
        after = old[reapBatchMax - 1]?.key
        const again = this.dependencies.reaped
          .takeHeldElsewhere()
          .filter(({ key }) => this.#isMine(key))
        const due = yield* all(old, row => this.#entryIfDue(row))
        yield* this.#reap(
          [...again, ...due.filter(entry => entry !== undefined)].slice(0, reapBatchMax)
        )
        if (after === undefined) break
        yield* this.io.sleep(reapMs.page)
      }
    }
  }

  /**
   * Replies to the first owner with the entries that are held here, or, to an order, with those
   * that are gone.
   */
  *answer(from: PeerId, message: MessageOf<'reap'>): Task {
    const { routing, isSteady } = this.dependencies
    const isTheirs = ({ key }: ReapEntry): boolean =>
      ownersOf(routing, key)[0] === from && ownersOf(routing, key).includes(routing.self)
    const entries =
      isSteady && message.ring === routing.ring().digest ? message.entries.filter(isTheirs) : []
    const results = yield* message.isOrder
      ? this.#bury(entries, from)
      : all(entries, entry => this.#agrees(entry, from))
    this.io.send(
      from,
      { ...message, type: 'reaped', entries: entries.filter((_, index) => results[index]) },
      'bulk'
    )
  }

  /** A delete without a time is aged by the first owner alone. */
  #isOld(atMs: number): boolean {
    const { time } = this.dependencies
    return atMs === 0 || atMs + time.graceMs <= time.at(this.io.now)
  }

  /** True when this peer is the first owner of the key, and may reap it now. */
  #isMine(key: Uint8Array): boolean {
    const { routing, hints, replica } = this.dependencies
    const [first, ...others] = ownersOf(routing, key)
    const areUp = others.every(owner => routing.isReachable(owner) && !routing.isJoining(owner))
    return first === routing.self && areUp && !hints.holds(key) && !replica.isBusy(key)
  }

  /**
   * Also starts the ageing of an undated delete, and deletes a tombstone row that has outlived its
   * record.
   */
  *#entryIfDue({ key: storageKey, value }: ScannedRow): Task<ReapEntry | undefined> {
    const { replica, time } = this.dependencies
    const tombstone = parseTombstoneKey(storageKey)
    if (tombstone === undefined) return undefined
    const { key, atMs } = tombstone
    const isUncounted = atMs === 0 && decodeNumber(value) === 0
    const isDue = atMs > 0 || decodeNumber(value) + time.graceMs <= time.counted(this.io.now)
    if (!isUncounted && (!isDue || !this.#isMine(key))) return undefined
    let entry: ReapEntry | undefined
    const isDurable = yield* replica.update(key, row => {
      if (row === undefined || deletedAtMs(row.record) !== atMs)
        return { row, operations: [{ type: 'delete', key: storageKey }] }
      if (isUncounted)
        return { row, operations: [countedFrom(storageKey, time.counted(this.io.now))] }
      entry = { key, hash: recordHash(row.record) }
      return { row }
    })
    return isDurable ? entry : undefined
  }

  *#reap(entries: readonly ReapEntry[]): Task {
    const { routing } = this.dependencies
    const ring = routing.ring().digest
    const agreed = yield* this.#acceptedByAll(ring, entries, false)
    if (routing.ring().digest !== ring) return
    const dropped = yield* this.#acceptedByAll(ring, agreed, true)
    if (dropped.length < agreed.length) this.io.count('tombstone.interrupted')
    // The orders may have taken seconds, and an owner that has joined meanwhile was not asked.
    if (routing.ring().digest === ring) yield* this.#bury(dropped, undefined)
  }

  *#acceptedByAll(
    ring: string,
    entries: readonly ReapEntry[],
    isOrder: boolean
  ): Task<readonly ReapEntry[]> {
    const { routing } = this.dependencies
    const owners = entries.map(({ key }) => ownersOf(routing, key))
    const others = [...new Set(owners.flat())].filter(owner => owner !== routing.self)
    const ownedBy = (owner: PeerId): readonly ReapEntry[] =>
      entries.filter((_, index) => owners[index]?.includes(owner))
    const refused = new Set(
      (yield* all(others, owner => this.#refusedBy(owner, ring, ownedBy(owner), isOrder))).flat()
    )
    return entries.filter(entry => !refused.has(entry))
  }

  /** A question is repeated until the owner replies, an order until it has dropped everything. */
  *#refusedBy(
    owner: PeerId,
    ring: string,
    asked: readonly ReapEntry[],
    isOrder: boolean
  ): Task<readonly ReapEntry[]> {
    const nameOf = ({ key, hash }: ReapEntry): string => hash + toMapKey(key)
    let entries = asked
    for (let attempt = 1; ; attempt++) {
      const againAtMs = this.nowMs + reapMs.reply
      const reply = yield* this.dependencies.rpc.call(
        owner,
        id => ({ type: 'reap', id, ring, entries, isOrder }),
        'reaped',
        reapMs.reply
      )
      const accepted = new Set(typeof reply === 'string' ? [] : reply.entries.map(nameOf))
      entries = entries.filter(entry => !accepted.has(nameOf(entry)))
      const isAnswered = isOrder ? entries.length === 0 : typeof reply !== 'string'
      if (isAnswered || attempt === attemptsMax[isOrder ? 'order' : 'question']) return entries
      yield* this.io.sleep(againAtMs - this.nowMs)
    }
  }

  *#agrees(entry: ReapEntry, from: PeerId): Task<boolean> {
    const { replica, reaped } = this.dependencies
    const row = yield* replica.load(entry.key, from)
    if (row === undefined) return reaped.holds(entry.key, entry.hash)
    return row !== 'failed' && this.#isReapable(entry, row) && !replica.isBusy(entry.key)
  }

  #isReapable({ key, hash }: ReapEntry, { record }: LocalRow): boolean {
    const atMs = deletedAtMs(record)
    return (
      atMs !== undefined &&
      this.#isOld(atMs) &&
      recordHash(record) === hash &&
      !this.dependencies.hints.holds(key)
    )
  }

  /**
   * Replaces tombstones by *graves*, the small records by which a deleted write is recognised if it
   * arrives later. Tells which tombstones are gone. On a full disk they are dropped without graves.
   */
  *#bury(entries: readonly ReapEntry[], from: PeerId | undefined): Task<readonly boolean[]> {
    const { replica, graves, time } = this.dependencies
    const rows = yield* all(entries, ({ key }) => replica.load(key, from))
    const newGraves = entries.map((entry, index) => {
      const row = rows[index]
      const isDue = typeof row === 'object' && this.#isReapable(entry, row)
      return isDue ? graveOf(positionOf(entry.key), row.record, time.at(this.io.now)) : undefined
    })
    const due = newGraves.filter(grave => grave !== undefined)
    if (due.length > 0 && (yield* graves.add(due)) === 'failed') return []
    const dropped = yield* all(
      entries.filter((_, index) => newGraves[index] !== undefined),
      entry => this.#drop(entry, from)
    )
    return entries.map((_, index) =>
      newGraves[index] === undefined ? rows[index] === undefined : dropped.shift() === true
    )
  }

  /** Drops the record if it is still the one that all agreed on. True when it is gone. */
  *#drop(entry: ReapEntry, from: PeerId | undefined): Task<boolean> {
    const { replica, reaped } = this.dependencies
    const { key } = entry
    const found = { isAbsent: false, isReaped: false }
    const drop = (row: LocalRow | undefined): RowChange => {
      found.isAbsent = row === undefined
      if (row === undefined || !this.#isReapable(entry, row)) return { row }
      found.isReaped = true
      reaped.add(key, row.record)
      return {
        row: undefined,
        then: [{ kind: 'report', event: { type: 'tombstone-reaped', key, record: row.record } }]
      }
    }
    const isDurable = yield* replica.update(key, drop, from)
    if (!isDurable && found.isReaped) reaped.undo(key)
    return isDurable && (found.isAbsent || found.isReaped)
  }
}
