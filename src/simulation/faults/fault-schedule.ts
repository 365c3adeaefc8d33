/**
 * The schedule of a simulation's faults: a list that the seed decides, entry by entry. Every entry
 * draws from a random generator of its own, so leaving one out changes nothing about the others.
 * `shrink.ts` relies on that to reduce a failing run to the few faults that cause its failure.
 */
import type { Prng } from '../../dynamo/core/prng.ts'
import type { FaultKind } from './fault-kinds.ts'

export interface ScheduledFault<Kind extends string = FaultKind> {
  /** Its place in the schedule, from 1. */
  readonly number: number
  readonly kind: Kind
  /** Time since the entry before it. */
  readonly afterMs: number
  /** Draws all parameters of this fault. */
  readonly random: Prng
}

/** A fault of the schedule that happened. */
export interface FiredFault<Kind extends string = FaultKind> {
  readonly number: number
  readonly kind: Kind
  readonly atMs: number
  /** A description for people: whom the fault has hit, and for how long. */
  readonly what: string
}

export class FaultSchedule<Kind extends string = FaultKind> {
  readonly #random: Prng
  readonly #kinds: readonly Kind[]
  readonly #everyMs: number
  readonly #only: ReadonlySet<number> | undefined

  /**
   * Faults of `kinds`, `everyMs` apart on average. Of these, only those with a number in `only`
   * happen.
   */
  constructor(
    random: Prng,
    kinds: readonly Kind[],
    everyMs: number,
    only: ReadonlySet<number> | undefined
  ) {
    this.#random = random
    this.#kinds = kinds
    this.#everyMs = everyMs
    this.#only = only
  }

  /** The entry with this number; `undefined` when no kind of fault may happen. */
  entry(number: number): ScheduledFault<Kind> | undefined {
    const random = this.#random.fork(`${number}`)
    const afterMs = 1 + random.below(this.#everyMs * 2)
    const kind = this.#kinds[random.below(this.#kinds.length)]
    return kind === undefined ? undefined : { number, kind, afterMs, random }
  }

  /** False for an entry that is left out. */
  happens(number: number): boolean {
    return this.#only?.has(number) ?? true
  }
}
