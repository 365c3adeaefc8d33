/**
 * Drops the copies of a partition that this peer does not own any more, once every owner has confirmed them.
 *
 * Key by key, in turn with whatever else happens to the key: a copy that a hint stands for stays until that is delivered, and goes with it.
 * One partition at a time, a page at a time: what a peer gives up must not keep it from serving. A partition that is cut short, by a
 * crash or a change of the ring, is offered and dropped again as far as it is still there.
 */
import { transferPageRows } from '../../core/limits.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { Effect, ScannedRow } from '../machine/effect.ts'
import type { HintedHandoff } from './hinted-handoff.ts'
import { forAll, type Ended } from '../machine/for-all.ts'
import type { Instant } from '../machine/instant.ts'
import { indexedKeys, indexRange, type IndexedKey } from '../partition/index-rows.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import type { Replica } from '../replica/replica.ts'
import type { RowOperation } from '../replica/row-operation.ts'
import { isInCharge, type Routing } from '../partition/routing.ts'
import { prefixes } from '../machine/storage-layout.ts'

/** Pause after the storage failed. */
const retryAfterMs = 1000

/** A partition that is being dropped. */
interface Drop {
  readonly partition: number
  after: Uint8Array
  readonly before: Uint8Array | undefined
}

export interface DroppingParts {
  readonly routing: Routing
  readonly hints: HintedHandoff
  readonly replica: Replica
  readonly index: KeyIndex
  readonly admission: AdmissionControl
  /** Nothing is left of a partition but what hints stand for. */
  dropped(now: Instant, partition: number, effects: Effect[]): void
}

export class Dropping {
  readonly #parts: DroppingParts
  #queue: Drop[] = []
  #retryAtMs = Number.POSITIVE_INFINITY

  constructor(parts: DroppingParts) {
    this.#parts = parts
  }

  get isIdle(): boolean {
    return this.#queue.length === 0
  }

  /** Ends all that is under way: the ring changed. */
  stop(): void {
    this.#queue = []
    this.#retryAtMs = Number.POSITIVE_INFINITY
  }

  /** Drops a partition when its turn comes. */
  add(partition: number, effects: Effect[]): void {
    this.#queue.push({ partition, ...indexRange(this.#parts.index.trie.partitionBits, partition) })
    if (this.#queue.length === 1) this.#scan(effects)
  }

  deadline(): number {
    return this.#retryAtMs
  }

  wake(now: Instant, effects: Effect[]): void {
    this.#retryAtMs = Number.POSITIVE_INFINITY
    this.#goOn(now, effects)
  }

  #scanned(now: Instant, drop: Drop, rows: readonly ScannedRow[], effects: Effect[]): void {
    if (this.#queue[0] !== drop) return
    this.#parts.admission.spend(rows.length)
    const start = ({ key }: IndexedKey, ended: Ended): void => this.#parts.replica.change(now, key, this.#drop(key, drop, ended), effects)
    const done: Ended = (at, allDone, out) => {
      if (this.#queue[0] !== drop) return
      const last = rows.length === transferPageRows ? rows.at(-1) : undefined
      if (!allDone) this.#retryAtMs = at.ms + retryAfterMs
      else if (last === undefined) this.#end(at, drop, out)
      else {
        drop.after = last.key
        this.#goOn(at, out)
      }
    }
    forAll(now, indexedKeys(rows), start, done, effects)
  }

  #drop(key: Uint8Array, drop: Drop, done: Ended): RowOperation {
    const { hints, routing } = this.#parts
    // The ring may have changed since: then who owns the key now has not confirmed it.
    const stays = (): boolean => isInCharge(routing, key) || hints.holds(key) || this.#queue[0] !== drop
    return {
      from: undefined,
      apply: (_now, row) => ({ row: stays() ? row : undefined, operations: [], then: [] }),
      settled: (now, effects) => done(now, true, effects),
      fail: (now, _failure, effects) => done(now, false, effects)
    }
  }

  #end(now: Instant, drop: Drop, effects: Effect[]): void {
    this.#queue.shift()
    this.#goOn(now, effects)
    this.#parts.dropped(now, drop.partition, effects)
  }

  /** Goes on now, or as soon as requests leave room for it. */
  #goOn(now: Instant, effects: Effect[]): void {
    const { admission } = this.#parts
    if (this.#queue.length === 0) return
    if (admission.mayStart(now)) this.#scan(effects)
    else this.#retryAtMs = now.ms + admission.waitMs(now)
  }

  #scan(effects: Effect[]): void {
    const [drop] = this.#queue
    if (drop === undefined) return
    const fail = (now: Instant): void => {
      if (this.#queue[0] === drop) this.#retryAtMs = now.ms + retryAfterMs
    }
    const page = { prefix: prefixes.index, after: drop.after, before: drop.before, limit: transferPageRows }
    effects.push({ kind: 'scan', ...page, done: (now, rows, out) => this.#scanned(now, drop, rows, out), fail })
  }
}
