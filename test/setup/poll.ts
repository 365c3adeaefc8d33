/**
 * Waiting for a state of another process or a tab, which sends no event. Unlike `until.ts`, this
 * needs no Vitest, so the long runs and the benchmarks use it too.
 */
import { setTimeout } from 'node:timers/promises'

type Condition = () => boolean | Promise<boolean>

const usualIntervalMs = 200

/** Asks after each interval, until the answer is true. */
export async function poll(what: string, holds: Condition, withinMs = 120_000): Promise<void> {
  await setTimeout(usualIntervalMs)
  await pollEvery(usualIntervalMs, what, holds, withinMs)
}

/** Also asks at once, as a measurement needs. A function as `what` can say what was seen last. */
export async function pollEvery(
  intervalMs: number,
  what: string | (() => string),
  holds: Condition,
  withinMs = 180_000
): Promise<void> {
  const deadlineMs = performance.now() + withinMs
  while (!(await holds())) {
    if (performance.now() > deadlineMs)
      throw new Error(`waited in vain: ${typeof what === 'string' ? what : what()}`)
    await setTimeout(intervalMs)
  }
}
