/**
 * Finds the most requested keys of the last one to two minutes, in bounded memory, by the algorithm
 * of Misra and Gries (1982). There is one table for the current minute, and one for the previous.
 *
 * A table has at most `hotKeysMax` keys. A request raises its key's `score`. If the key is new and
 * the table is full, every score is lowered instead, and the keys that reach 0 are dropped. So a
 * request costs one map lookup, amortized. A count is never too high, and is too low by at most the
 * sum of all counts divided by `hotKeysMax`.
 *
 * All items of a list lie in one partition, so their requests all go to the same owners. A list can
 * thus overload those owners although no single item is hot. A request for an item therefore counts
 * for its list too.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { hotKeysMax } from '../../core/limits.ts'
import { listNameOf, prefixName } from '../../core/ring/two-part-key.ts'
import type { KeyStats } from '../wire/messages.ts'

const minuteMs = 60_000

type Tally = Record<'score' | 'reads' | 'writes' | 'conflicts', number>

export class HotKeys {
  #current = new Map<string, Tally>()
  #previous = new Map<string, Tally>()
  #minuteStartMs = Number.NEGATIVE_INFINITY

  count(nowMs: number, key: Uint8Array, kind: 'reads' | 'writes', isConflict = false): void {
    this.#rotateIfDue(nowMs)
    const name = toMapKey(key)
    this.#add(name, kind, isConflict)
    const list = listNameOf(name)
    if (list !== undefined) this.#add(prefixName(list), kind, false)
  }

  #add(name: string, kind: 'reads' | 'writes', isConflict: boolean): void {
    let tally = this.#current.get(name)
    if (tally === undefined) {
      if (this.#current.size >= hotKeysMax) return this.#decrementAll()
      tally = { score: 0, reads: 0, writes: 0, conflicts: 0 }
      this.#current.set(name, tally)
    }
    tally.score += 1
    tally[kind] += 1
    if (isConflict) tally.conflicts += 1
  }

  /** Returns the requests per minute of each key in the tables, rounded up. */
  rates(nowMs: number): readonly KeyStats[] {
    this.#rotateIfDue(nowMs)
    const minutes = this.#previous.size === 0 ? 1 : 1 + (nowMs - this.#minuteStartMs) / minuteMs
    const total = (name: string, kind: keyof Tally): number =>
      (this.#previous.get(name)?.[kind] ?? 0) + (this.#current.get(name)?.[kind] ?? 0)
    return [...new Set([...this.#previous.keys(), ...this.#current.keys()])].map(name => {
      const rate = (kind: keyof Tally): number => Math.ceil(total(name, kind) / minutes)
      const key = Uint8Array.from(name, character => character.charCodeAt(0))
      return {
        key,
        reads: rate('reads'),
        writes: rate('writes'),
        conflicts: rate('conflicts'),
        // `KeyStats` also has a key's size, which this class does not measure.
        bytes: 0,
        siblings: 0
      }
    })
  }

  /**
   * Lowers every score by one, and drops the keys that reach 0. That makes space in a full table.
   */
  #decrementAll(): void {
    for (const [name, tally] of this.#current) if (--tally.score === 0) this.#current.delete(name)
  }

  #rotateIfDue(nowMs: number): void {
    if (nowMs - this.#minuteStartMs < minuteMs) return
    const isNext = nowMs - this.#minuteStartMs < 2 * minuteMs
    this.#previous = isNext ? this.#current : new Map<string, Tally>()
    this.#current = new Map()
    this.#minuteStartMs = isNext ? this.#minuteStartMs + minuteMs : nowMs
  }
}
