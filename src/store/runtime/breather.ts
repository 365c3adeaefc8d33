/** Cuts long work into slices, so that a page can draw between them. */
import type { Clock } from '../../ports/clock.ts'
import { pause } from './wait.ts'

const sliceMs = 12

/**
 * Returns a function to await after each small step. It pauses when a slice is used up, and
 * otherwise costs next to nothing.
 */
export function breather(clock: Clock): () => Promise<void> | undefined {
  let untilMs = clock.monotonicMs() + sliceMs
  return () => {
    if (clock.monotonicMs() < untilMs) return undefined
    return pause(clock, 0).then(() => void (untilMs = clock.monotonicMs() + sliceMs))
  }
}
