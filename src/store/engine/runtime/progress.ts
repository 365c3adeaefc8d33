/**
 * Helpers for idle timeouts, which count from the last sign of progress, and not from the start of
 * the work.
 *
 * A fixed timeout cannot tell slow from dead. Say that Ada and Ben both call `stop()` while writes
 * are still open. Her old phone stores them slowly, and must not be given up while it advances. His
 * disk hangs, and must not keep `stop()` waiting for ever. So such a wait goes on for as long as
 * the work reports progress (`whileAdvancing`).
 *
 * Some work reports nothing. A disk's commit gets extra time instead (`commitAllowanceMs`), and a
 * busy tab shows that it is alive by reading its clock (`observedClock`).
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { atMost } from '../../support/wait.ts'

/** What an old phone's disk may take for each row of a commit, and for each MiB. */
const diskMs = { row: 5, mebibyte: 500 } as const

/**
 * The extra time that a commit of this size gets, beyond that of a single write. A disk reports no
 * progress while it commits, so a large commit would otherwise look like a hang.
 */
export function commitAllowanceMs(rows: number, bytes = 0): number {
  return Math.max(rows - 1, 0) * diskMs.row + Math.floor(bytes / 2 ** 20) * diskMs.mebibyte
}

/**
 * Waits for `work`, but gives up after `quietMs` without progress. `progressMs` returns the
 * monotonic time of the last progress. It may return a future time, to give a long step its
 * allowance.
 */
export async function whileAdvancing(
  clock: Clock,
  quietMs: number,
  work: Promise<unknown>,
  progressMs: () => number
): Promise<void> {
  const done = work.then(() => true)
  let leftMs = quietMs
  while (leftMs > 0 && (await atMost(clock, leftMs, done)) !== true)
    leftMs = Math.ceil(progressMs() + quietMs - clock.monotonicMs())
}

/**
 * Wraps a clock, so that each reading of it calls `read` with the monotonic time. The election
 * among tabs takes those calls as signs of life. A timer would not do, because none fires during
 * long synchronous work. But such work keeps reading the clock, and a tab that hangs does not.
 */
export function observedClock(clock: Clock, read: (nowMs: number) => void): Clock {
  const monotonicMs = (): number => {
    const nowMs = clock.monotonicMs()
    read(nowMs)
    return nowMs
  }
  return {
    monotonicMs,
    wallMs: () => {
      monotonicMs()
      return clock.wallMs()
    },
    schedule: (delayMs, wake) => clock.schedule(delayMs, wake)
  }
}
