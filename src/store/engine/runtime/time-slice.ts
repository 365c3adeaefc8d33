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

/**
 * Runs the steps of a generator, and pauses only where a slice is over. So short work is done at
 * once, before anything else can run.
 */
export async function inSlices(
  clock: Clock,
  steps: Iterator<undefined>,
  signal: AbortSignal
): Promise<void> {
  const slice = new TimeSlice(clock)
  while (!signal.aborted && steps.next().done !== true) {
    const paused = slice.pauseIfOver()
    if (paused !== undefined) await paused
  }
}

/** The writes of a batch that one step takes up, in 10 ms or so. */
export const writesPerStep = 1024

/**
 * Calls `act` for each write. If they are more than one step takes, each step is a task of its own,
 * and the promise for their end is returned. Steps are counted and not timed, so that a simulated
 * run has them too.
 */
export function inSteps<Write>(
  clock: Clock,
  writes: readonly Write[],
  act: (write: Write) => void
): Promise<void> | undefined {
  const steps = async (): Promise<void> => {
    for (let from = 0; from < writes.length; from += writesPerStep) {
      await pause(clock, 0)
      for (const write of writes.slice(from, from + writesPerStep)) act(write)
    }
  }
  if (writes.length > writesPerStep) return steps()
  for (const write of writes) act(write)
  return undefined
}
