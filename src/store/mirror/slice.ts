/** Cuts long work into slices, so that a page can draw and take input in between. */
import type { Clock } from '../../ports/clock.ts'
import type { SiblingInfo } from '../api/requests.ts'

const sliceMs = 10
/**
 * The clock is read after this much work. So a short list is never cut, however busy the machine
 * is.
 */
const checkEveryBytes = 65_536
/** What a row costs beside its values. */
const rowBytes = 256

export class Slice {
  readonly #clock: Clock
  readonly #startMs: number
  #uncheckedBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startMs = clock.monotonicMs()
  }

  /** Counts the work on one row, and says whether the slice is over. */
  isOverAfter(siblings: readonly SiblingInfo[] = []): boolean {
    this.#uncheckedBytes += siblings.reduce(
      (bytes, { value }) => bytes + (value?.length ?? 0),
      rowBytes
    )
    if (this.#uncheckedBytes < checkEveryBytes) return false
    this.#uncheckedBytes = 0
    return this.#clock.monotonicMs() - this.#startMs >= sliceMs
  }
}
