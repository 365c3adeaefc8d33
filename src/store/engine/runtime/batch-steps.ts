/** Cooperative scheduling for a large batch: cuts the work on its writes into steps. */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { pause } from '../../support/pause.ts'

/** The writes of a batch that one step takes up, in 10 ms or so. */
export const writesPerStep = 512
/**
 * The most by which the outbox's attempts in flight grow in one task. A full replica coordinates its
 * writes itself, so a whole window of them would hold a page's main thread for too long.
 */
export const attemptsPerTaskMax = 24

/**
 * Calls `act` for each write. Writes that fit into one step are done at once. With more, each step
 * is a task of its own, and the result is a promise for the end of the last. Steps are counted and
 * not timed, so that a simulated run has them too.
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
