/**
 * An upper bound for the logical clocks that peers adopt from each other and then increment:
 * stamps, incarnations and the cluster time.
 *
 * A malicious peer could jump to any fixed limit, so that nobody could increment the clock again.
 * The ceiling therefore rises with the wall clock. Honest values stay below its minimum, so the
 * wall clock matters only after such an attack.
 */

/** The ceiling of a clock that is at 1970 or before: 35 years of milliseconds. */
const ceilingMin = 2 ** 40

/** Far above the ceiling of any clock. No honest peer makes such a number, or passes it on. */
export const forgedMin: number = 2 ** 52

export function ceilingAt(wallMs: number): number {
  return ceilingMin + (wallMs > 0 ? Math.min(Math.floor(wallMs), forgedMin / 4) : 0)
}
