/** Long work on a list, cut into slices so that a page can draw between them. */
import type { Clock } from '../../ports/clock.ts'
import { breather } from '../runtime/breather.ts'

/**
 * Runs the steps of a generator, and pauses only where a slice is used up. So short work is done at
 * once, before anything else can run.
 */
export async function inSlices(
  clock: Clock,
  steps: Iterator<undefined>,
  signal: AbortSignal
): Promise<void> {
  const breathe = breather(clock)
  while (!signal.aborted && steps.next().done !== true) {
    const paused = breathe()
    if (paused !== undefined) await paused
  }
}
