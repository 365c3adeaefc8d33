/**
 * An upper bound, the *ceiling*, for the logical clocks that peers adopt from each other and then
 * increment. There are three: the *stamps* in a context, which are counters that tell which actors
 * wrote last, the incarnation numbers of members, and the cluster time.
 *
 * A fixed bound would not do. Ada, a malicious peer, could send a value that is exactly at the
 * bound. Ben would adopt it, and could never increment it again. The ceiling therefore rises with
 * the wall clock, so a moment later there is room above Ada's value.
 *
 * None of the three clocks is a date: each counts up from near zero. So honest values stay below
 * `ceilingMin`, and the wall clock matters only after such an attack.
 */

/**
 * The lowest ceiling, which applies while the wall clock is at 1970 or before. It is 35 years of
 * milliseconds.
 */
const ceilingMin = 2 ** 40

/**
 * A clock value of this size or more is forged, because it is far above any ceiling. No honest peer
 * makes one, or passes one on.
 */
export const forgedMin: number = 2 ** 52

/** Returns the highest clock value that is accepted at the wall clock time `wallMs`. */
export function ceilingAt(wallMs: number): number {
  return ceilingMin + (wallMs > 0 ? Math.min(Math.floor(wallMs), forgedMin / 4) : 0)
}
