/**
 * Cooperative scheduling: cuts long work into time slices, so that a page can draw and take input
 * between them.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { pause } from '../../support/pause.ts'

const sliceMs = 12
/** {@link TimeSlice.isOverAfterRow} reads the clock after this much work. */
const checkEveryBytes = 65_536
/** What a row costs beside its values. */
const rowBytes = 256

export class TimeSlice {
  readonly #clock: Clock
  #endMs: number
  #uncheckedBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#endMs = clock.monotonicMs() + sliceMs
  }

  /**
   * To be awaited after each small step. If the slice is over, it pauses and begins the next one.
   * Otherwise it returns no promise, and costs next to nothing.
   */
  pauseIfOver(): Promise<void> | undefined {
    if (!this.#isOver()) return undefined
    return pause(this.#clock, 0).then(() => {
      this.#endMs = this.#clock.monotonicMs() + sliceMs
    })
  }

  /**
   * Counts the work on one row whose values have this size, and says whether the slice is over. It
   * is never over within the first 64 KiB, so a short list is drawn in one piece even on a busy
   * machine.
   */
  isOverAfterRow(valueBytes = 0): boolean {
    this.#uncheckedBytes += rowBytes + valueBytes
    if (this.#uncheckedBytes < checkEveryBytes) return false
    this.#uncheckedBytes = 0
    return this.#isOver()
  }

  /** {@link pauseIfOver} for rows, which are too many to read the clock after each. */
  pauseAfterRow(valueBytes = 0): Promise<void> | undefined {
    return this.isOverAfterRow(valueBytes) ? this.pauseIfOver() : undefined
  }

  #isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs
  }
}
