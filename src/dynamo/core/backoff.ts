/** Capped exponential backoff. It only computes delays: the caller brings the clock and the randomness. */

export interface Backoff {
  /** The first delay, which must be above zero. */
  readonly firstMs: number
  readonly longestMs: number
}

/** The delay after so many failures in a row: `firstMs` after one, twice that after two. */
export function backoffMs(failures: number, { firstMs, longestMs }: Backoff): number {
  return Math.min(firstMs * 2 ** (failures - 1), longestMs)
}

/**
 * A random delay between half and all of `backoffMs`, so that two callers who have failed together
 * do not retry together. It must take exactly one random byte. Otherwise all later random numbers
 * of a simulation would shift, and saved seeds would no longer replay the same run.
 */
export function jitteredBackoffMs(
  random: { randomBytes(count: number): Uint8Array },
  failures: number,
  backoff: Backoff
): number {
  const [byte = 0] = random.randomBytes(1)
  return Math.ceil(backoffMs(failures, backoff) * (0.5 + byte / 512))
}
