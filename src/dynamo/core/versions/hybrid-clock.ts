/**
 * A hybrid logical clock gives the timestamp of a write, for last-write-wins and for display. It
 * never decides causality.
 *
 * The timestamp is the coordinator's wall clock, raised if necessary to just past that of every
 * sibling that stays beside the write. So a write wins over all values of the key that its
 * coordinator holds, whatever the clocks say. No other state is kept, so correcting a clock takes
 * effect at once. (This is the clock of Kulkarni et al. 2014, but for each key, not for each peer.)
 *
 * A wrong clock can still do two things. First, of two concurrent writes at different coordinators,
 * the earlier may win.
 *
 * Second, a write is not dated after the values that it supersedes. If a coordinator's clock is set
 * back between two of Ada's writes, her second write can get a lower time than her first. A replica
 * drops the first write all the same, because the context covers it. But a reader that has both
 * values, and does not know yet that one supersedes the other, can only compare their times, and
 * takes the first for the latest.
 *
 * A time is one number: milliseconds since 1970 times 1024, plus a count within the millisecond.
 */
const EVENTS_PER_MS = 1024
const WALL_MS_MAX = Math.floor(Number.MAX_SAFE_INTEGER / EVENTS_PER_MS)

/** The time of a write at `wallMs`, beside siblings with these times. */
export function hybridTime(wallMs: number, beside: readonly number[]): number {
  let latest = fromWall(wallMs)
  for (const time of beside) latest = Math.max(latest, time + 1)
  return Math.min(latest, Number.MAX_SAFE_INTEGER)
}

/** Milliseconds since 1970 of a hybrid time. */
export function wallTimeMs(time: number): number {
  return Math.floor(time / EVENTS_PER_MS)
}

/** Hybrid time of a wall clock reading, clamped to the valid range. */
function fromWall(wallMs: number): number {
  const sane = Number.isFinite(wallMs) ? Math.min(Math.max(Math.floor(wallMs), 0), WALL_MS_MAX) : 0
  return sane * EVENTS_PER_MS
}
