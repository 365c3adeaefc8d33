/**
 * A ceiling for numbers that peers adopt from each other and then count on from: stamps,
 * incarnations, the cluster time.
 *
 * A liar could jump to any fixed limit, and leave no room to count on. So the ceiling rises with
 * the wall clock. Honest numbers stay below its lowest value, so without a lie no clock matters.
 */

/** The ceiling of a clock that is at 1970 or before: 35 years of milliseconds. */
const ceilingMin = 2 ** 40

/** Far above the ceiling of any clock. No honest peer makes such a number, or passes it on. */
export const forgedMin: number = 2 ** 52

export function ceilingAt(wallMs: number): number {
  return ceilingMin + (wallMs > 0 ? Math.min(Math.floor(wallMs), forgedMin / 4) : 0)
}
