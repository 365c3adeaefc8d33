/**
 * Waiting for a state that has no event. Vitest's own functions give up after a second, which a
 * busy machine may take for anything.
 */
import { vi } from 'vitest'
import { patienceMs } from './patience.ts'

/** Asks until the answer is truthy, and returns it. */
export function until<Answer>(
  ask: () => Answer | Promise<Answer>
): ReturnType<typeof vi.waitUntil<Answer>> {
  return vi.waitUntil(ask, { timeout: patienceMs })
}

/** Repeats a check until it does not throw. */
export function eventually<Result>(
  check: () => Result | Promise<Result>,
  intervalMs = 50
): Promise<Result> {
  return vi.waitFor(check, { timeout: patienceMs, interval: intervalMs })
}
