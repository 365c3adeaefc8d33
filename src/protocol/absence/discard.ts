/**
 * Drops the copies of a peer that was away while deletes were forgotten: those in the partitions that others know about, as far as they were born here
 * before it came back. The other owners refill it.
 *
 * Kept are copies that a hint stands for, and writes that were coordinated here so shortly before the absence that their hints may not have been
 * written: those get their hints now. So nothing that was acknowledged goes before its owners have it; such a write may bring back a value that was
 * deleted meanwhile.
 *
 * What to discard lies in storage until the peer is refilled: a discard that a crash cuts short goes on at the next start.
 */
import { epochOf, type PeerId } from '../../core/identifiers.ts'
import { transferPageRows } from '../../core/limits.ts'
import type { Effect, ScannedRow } from '../machine/effect.ts'
import { hintStored, type HintedHandoff } from '../handoff/hinted-handoff.ts'
import { forAll, type Ended } from '../machine/for-all.ts'
import type { Instant } from '../machine/instant.ts'
import type { Replica } from '../replica/replica.ts'
import type { RowChange, RowOperation } from '../replica/row-operation.ts'
import { ownersOf, partitionOfKey, type Routing } from '../partition/routing.ts'
import { keyOfRow, metaKey, prefixes, type LocalRow } from '../machine/storage-layout.ts'
import { partitionSet, rowCodec, uint } from '../wire/fields.ts'

/** Meta row of a discard's {@link Extent}; there while one is under way, and until the peer is refilled. */
export const discardKey: Uint8Array = metaKey('discard')

/** Pause after the storage failed. */
const retryAfterMs = 1000

/** What is discarded: everything in these partitions that was born before the epoch `keptFrom`, which is 0 when there is nothing to discard. */
interface Extent {
  readonly keptFrom: number
  readonly partitions: ReadonlySet<number>
}

export interface DiscardParts {
  readonly routing: Routing
  readonly replica: Replica
  readonly hints: HintedHandoff
  /** Cluster time until which all that was coordinated here has its copies or its hints. */
  confirmedMs(): number
  done(now: Instant, effects: Effect[]): void
}

export class Discard {
  readonly #parts: DiscardParts
  #extent: Extent
  #isRunning = false
  /** False while the extent is not durable. */
  #isMarked = true
  #after: Uint8Array | undefined
  #retryAtMs = Number.POSITIVE_INFINITY

  /** `stored` as read from {@link discardKey}. */
  constructor(parts: DiscardParts, stored: Uint8Array | undefined) {
    this.#parts = parts
    this.#extent = extentRow.decode(stored) ?? NOTHING
    this.#isRunning = this.#extent.keptFrom > 0
  }

  /** True until all old copies are gone. */
  get isRunning(): boolean {
    return this.#isRunning
  }

  /** Names the discard that this peer has to be refilled after; 0 for none. */
  get refill(): number {
    return this.#extent.keptFrom
  }

  /** Partitions of which copies were discarded. */
  get partitions(): ReadonlySet<number> {
    return this.#extent.partitions
  }

  /** Discards what was born before the epoch `keptFrom` in these partitions. */
  begin(keptFrom: number, partitions: ReadonlySet<number>, effects: Effect[]): void {
    this.#extent = { keptFrom, partitions }
    this.#isRunning = true
    this.#write(effects)
  }

  /** Goes on with a discard that the last run did not end. */
  resume(effects: Effect[]): void {
    if (this.#isRunning) this.#scan(effects)
  }

  /** The peer is refilled. */
  refilled(effects: Effect[]): void {
    if (this.#extent === NOTHING) return
    this.#extent = NOTHING
    // Should this fail, the next start refills this peer once more.
    effects.push({ kind: 'write', batch: [{ type: 'delete', key: discardKey }] })
  }

  deadline(): number {
    return this.#retryAtMs
  }

  wake(_now: Instant, effects: Effect[]): void {
    this.#retryAtMs = Number.POSITIVE_INFINITY
    if (this.#isMarked) this.#scan(effects)
    else this.#write(effects)
  }

  #scanned(now: Instant, rows: readonly ScannedRow[], effects: Effect[]): void {
    const drop = ({ key }: ScannedRow, ended: Ended): void =>
      this.#parts.replica.change(now, keyOfRow(key), this.#drop(keyOfRow(key), ended), effects)
    const done: Ended = (at, allDone, out) => {
      if (allDone) this.#pageDone(at, rows, out)
      else this.#retry(at)
    }
    forAll(now, rows, drop, done, effects)
  }

  #retry(now: Instant): void {
    if (this.#isRunning) this.#retryAtMs = now.ms + retryAfterMs
  }

  #write(effects: Effect[]): void {
    this.#isMarked = false
    const extent = this.#extent
    const done = (_now: Instant, out: Effect[]): void => {
      if (extent !== this.#extent) return
      this.#isMarked = true
      this.#after = undefined
      this.#scan(out)
    }
    effects.push({
      kind: 'write',
      batch: [{ type: 'put', key: discardKey, value: extentRow.encode(extent) }],
      done,
      fail: now => this.#retry(now)
    })
  }

  #scan(effects: Effect[]): void {
    const page = { prefix: prefixes.row, after: this.#after, limit: transferPageRows }
    effects.push({ kind: 'scan', ...page, done: (now, rows, out) => this.#scanned(now, rows, out), fail: now => this.#retry(now) })
  }

  #pageDone(now: Instant, rows: readonly ScannedRow[], effects: Effect[]): void {
    this.#after = rows.at(-1)?.key ?? this.#after
    if (rows.length === transferPageRows) return this.#scan(effects)
    this.#isRunning = false
    this.#parts.done(now, effects)
  }

  #drop(key: Uint8Array, done: Ended): RowOperation {
    return {
      from: undefined,
      apply: (_now, row) => this.#judge(key, row),
      settled: (now, effects) => done(now, true, effects),
      fail: (now, _failure, effects) => done(now, false, effects)
    }
  }

  #judge(key: Uint8Array, row: LocalRow | undefined): RowChange {
    const { hints, routing } = this.#parts
    const { keptFrom, partitions } = this.#extent
    if (row === undefined || row.epoch >= keptFrom || hints.holds(key)) return { row, operations: [], then: [] }
    if (!partitions.has(partitionOfKey(routing.ring(), key))) return { row, operations: [], then: [keptNews(key)] }
    if (!this.#isUnconfirmed(row))
      return { row: undefined, operations: [], then: [{ kind: 'report', event: { type: 'key-discarded', key, record: row.record } }] }
    const owners = ownersOf(routing, key).filter(owner => owner !== routing.self)
    const hinted = owners.map((owner: PeerId) => hintStored(owner, key))
    return { row, operations: hints.store(owners, key, row.record), then: [keptNews(key), ...hinted] }
  }

  /** True for a copy with a write that was coordinated here, under the copy's own epoch, and may be nowhere else, nor owed to anybody. */
  #isUnconfirmed({ epoch, record }: LocalRow): boolean {
    const confirmedMs = this.#parts.confirmedMs()
    return record.siblings.some(({ dot, clusterMs }) => epochOf(dot.actor) === epoch && clusterMs >= confirmedMs)
  }
}

function keptNews(key: Uint8Array): Effect {
  return { kind: 'report', event: { type: 'key-kept', key } }
}

const NOTHING: Extent = { keptFrom: 0, partitions: new Set() }

const extentRow = rowCodec('the extent of a discard', { keptFrom: uint(1), partitions: partitionSet(2) })
