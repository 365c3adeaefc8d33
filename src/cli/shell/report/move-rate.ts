/**
 * Estimates the speed and the remaining time for the progress bar of a *move*, in which a peer
 * transfers partitions after a ring change (`move-lines.ts`). Only the last ten seconds count, so a
 * slow start is soon forgotten.
 */

/** `done` is the total that had been moved by `atMs`, in the caller's unit: bytes or partitions. */
interface Sample {
  readonly atMs: number
  readonly done: number
}

/** How far back the rate looks. */
const windowMs = 10_000
/** Shorter times say nothing about a rate. */
const shortestMs = 500

export class MoveRate {
  #samples: Sample[] = []

  /** Records progress. A decrease means that a new task has begun. */
  saw(atMs: number, done: number): void {
    if (done < (this.#samples.at(-1)?.done ?? 0)) this.#samples = []
    this.#samples.push({ atMs, done })
    while (this.#samples.length > 2 && (this.#samples[1]?.atMs ?? atMs) <= atMs - windowMs)
      this.#samples.shift()
  }

  /** Recent rate per second; `undefined` while unknown. */
  get perSecond(): number | undefined {
    const first = this.#samples[0]
    const last = this.#samples.at(-1)
    if (first === undefined || last === undefined || last.atMs - first.atMs < shortestMs)
      return undefined
    return ((last.done - first.done) * 1000) / (last.atMs - first.atMs)
  }

  /**
   * Milliseconds that `left` will take at this rate; `undefined` when the rate is zero or unknown.
   */
  leftMs(left: number): number | undefined {
    const { perSecond } = this
    if (left <= 0) return 0
    return perSecond === undefined || perSecond <= 0 ? undefined : (left * 1000) / perSecond
  }
}
