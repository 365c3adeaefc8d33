/** Cuts long work into slices, so that a page can draw between them. */
import type { Clock } from '../../ports/clock.ts'
import { pause } from './wait.ts'

const sliceMs = 12

/** Returns a function to await after each small step. It pauses when a slice is used up, and otherwise costs next to nothing. */
export function breather(clock: Clock): () => Promise<void> | undefined {
  let untilMs = clock.monotonicMs() + sliceMs
  return () => {
    if (clock.monotonicMs() < untilMs) return undefined
    return pause(clock, 0).then(() => void (untilMs = clock.monotonicMs() + sliceMs))
  }
}

/** Runs the steps of a generator, and pauses only where a slice is used up. So short work is done at once, before anything else can run. */
export async function inSlices(clock: Clock, steps: Iterator<undefined>, signal: AbortSignal): Promise<void> {
  const breathe = breather(clock)
  while (!signal.aborted && steps.next().done !== true) {
    const paused = breathe()
    if (paused !== undefined) await paused
  }
}
