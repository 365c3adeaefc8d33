/**
 * A user's timeout as the delay of a timer. Node.js fires a timer of more than 24.8 days at once,
 * so a longer timeout is cut to that length.
 */
export function timerDelay(timeoutMs: number): number {
  return Math.min(timeoutMs, 2 ** 31 - 1)
}
