/** Estimates how long a new write would wait for this peer's disk, from the writes before it. */
import { InFlightMap } from '../../core/containers/in-flight-map.ts'

export class DiskWait {
  readonly #open = new InFlightMap<number, { readonly sinceMs: number }>()
  #lastNumber = 0
  #latestMs = 0
  #beforeLatestMs = 0

  /** Returns the number for {@link ended}. */
  began(nowMs: number): number {
    this.#open.set(++this.#lastNumber, { sinceMs: nowMs })
    return this.#lastNumber
  }

  ended(nowMs: number, number: number): void {
    this.#beforeLatestMs = this.#latestMs
    this.#latestMs = nowMs - (this.#open.get(number)?.sinceMs ?? nowMs)
    this.#open.delete(number)
  }

  /** A disk that hangs shows in its oldest open write. One slow write that has ended is no trend. */
  expectedMs(nowMs: number): number {
    const openMs = nowMs - (this.#open.oldest?.sinceMs ?? nowMs)
    return Math.max(openMs, Math.min(this.#latestMs, this.#beforeLatestMs))
  }
}
