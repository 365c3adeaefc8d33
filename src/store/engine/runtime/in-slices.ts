/** Runs a generator in time slices. Only the engine needs this file, unlike `time-slice.ts`. */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { TimeSlice } from './time-slice.ts'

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
