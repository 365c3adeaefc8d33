/**
 * Entries whose rows wait a moment, because they will probably be outdated by then. That saves a
 * stream of puts most of its commits.
 */
import { InFlightMap } from '../../core/in-flight-map.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Entry } from './entry.ts'

export class Lingering {
  readonly #clock: Clock
  readonly #waitMs: number
  readonly #due: (entry: Entry) => void
  /**
   * Those that came since the timer was set, and those that came before. One timer for all costs
   * less than one for each.
   */
  #young = new InFlightMap<number, Entry>()
  #old = new InFlightMap<number, Entry>()
  #cancel: (() => void) | undefined

  /** An entry is `due` after `waitMs` at the earliest, and after twice that at the latest. */
  constructor(clock: Clock, waitMs: number, due: (entry: Entry) => void) {
    this.#clock = clock
    this.#waitMs = waitMs
    this.#due = due
  }

  add(entry: Entry): void {
    this.#young.set(entry.number, entry)
    this.#cancel ??= this.#clock.schedule(this.#waitMs, () => this.#age())
  }

  delete({ number }: Entry): void {
    if (this.#cancel !== undefined && !this.#young.delete(number)) this.#old.delete(number)
  }

  /** Makes all entries due now. */
  release(): void {
    while (this.#cancel !== undefined) this.#age()
  }

  #age(): void {
    const due = this.#old
    this.#old = this.#young
    this.#young = new InFlightMap()
    this.#cancel?.()
    this.#cancel =
      this.#old.size === 0 ? undefined : this.#clock.schedule(this.#waitMs, () => this.#age())
    for (const entry of due.values()) this.#due(entry)
  }
}
