/**
 * A user's timeout as the delay of a timer. A timer of more than 24.8 days would fire at once, so
 * it waits for that long instead.
 */
export function timerDelay(timeoutMs: number): number {
  return Math.min(timeoutMs, 2 ** 31 - 1)
}
