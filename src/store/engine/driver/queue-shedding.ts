/**
 * Load shedding for the call queue. If calls keep arriving faster than they are served, the excess
 * fails however long it waits. So the queue should refuse the excess soon, and not at its timeout.
 *
 * Calls are shed only in a *lasting* overload, which has two signs. The first refusal comes while
 * the number of open calls is still growing. And refusals then go on for a second, while other
 * calls are served. Not all lateness is of that kind. In these cases, for example, nothing is
 * shed, and every call keeps its whole timeout:
 *
 * | the calls are late because of | why that is no lasting overload                               |
 * | ----------------------------- | ------------------------------------------------------------- |
 * | a batch that was too large    | The rest of it fails at one moment.                           |
 * | a cluster that has stalled    | It serves nothing, and may serve all at once when it goes on. |
 * | an import with 200 workers    | Its open calls stay at 200. Quick errors would waste retries. |
 *
 * Even in a lasting overload, only the excess is shed, and the queue keeps about as much work as it
 * can serve in time. A shorter queue would also refuse calls that it could have served. Their
 * callers would retry, and those retries could keep the shedding going after the load has fallen.
 */

/**
 * The timings of a *streak*, in which one call after another is refused for overload. A streak
 * begins only if the number of open calls has grown within the last `grown` ms. It is a lasting
 * overload once it has gone on for `lasting` ms, and it ends after `quiet` ms without a refusal.
 */
const streakMs = { grown: 1000, lasting: 1000, quiet: 1000 } as const
/** A cluster that has served nothing for this long has stalled. */
const stalledMs = 1000
/**
 * In a lasting overload, a new call is excess if it would wait for more than this share of the time
 * that it can spare, which is its timeout less the usual latency.
 */
const filledShare = 0.7
/**
 * The part of its timeout that an excess call waits before it is refused. Without that wait, a
 * caller that retries at once would spin.
 */
const excessWaitShare = 0.1
/** The rate at which the queue begins work (`#workPerMs`) is an average over about this time. */
const rateWindowMs = 2000

/** Refusals that followed each other closely. */
interface Streak {
  readonly firstMs: number
  readonly lastMs: number
}

export class QueueShedding {
  /**
   * Each class of timeouts ({@link classOf}) has its own streak, so that an impatient caller's
   * refusals cost a patient caller nothing.
   */
  readonly #streaks = new Map<number, Streak>()
  /** When a call was last served. */
  #servedMs = Number.NEGATIVE_INFINITY
  /** The moving average of the latency, over about 16 calls. */
  #latencyMs = 0
  #workPerMs = 0
  /**
   * The most calls that were open at once since the queue was last empty, and when that peak was
   * reached.
   */
  readonly #peak = { calls: 0, atMs: Number.NEGATIVE_INFINITY }

  /** A call has come, and so many are open now. `isFirst` is true if no other call waits. */
  joined(nowMs: number, openCalls: number, isFirst: boolean): void {
    // A call that finds the queue empty resets the peak, and does not count as growth.
    if (!isFirst && openCalls <= this.#peak.calls) return
    this.#peak.calls = openCalls
    if (!isFirst) this.#peak.atMs = nowMs
  }

  served(nowMs: number, tookMs: number): void {
    this.#servedMs = nowMs
    this.#latencyMs += (tookMs - this.#latencyMs) / 16
  }

  /** The queue has begun this much work in the last `elapsedMs`, while other calls waited. */
  drained(work: number, elapsedMs: number): void {
    this.#workPerMs += (work - this.#workPerMs * elapsedMs) / (rateWindowMs + elapsedMs)
  }

  /** The queue or the cluster has refused a call with this timeout, because of an overload. */
  refused(nowMs: number, timeoutMs: number): void {
    if (this.#hasStalled(nowMs)) return
    const streak = this.#streakOf(nowMs, timeoutMs)
    if (streak === undefined && nowMs - this.#peak.atMs >= streakMs.grown) return
    this.#streaks.set(classOf(timeoutMs), { firstMs: streak?.firstMs ?? nowMs, lastMs: nowMs })
  }

  /**
   * True if a new call is unlikely to be served in time. `workAhead` is the work that the queue
   * would begin before it.
   */
  isExcess(nowMs: number, timeoutMs: number, workAhead: number): boolean {
    if (!this.#isLasting(nowMs, timeoutMs)) return false
    return workAhead > filledShare * (timeoutMs - this.#latencyMs) * this.#workPerMs
  }

  /**
   * True if an excess call must be refused now: it has waited for its share of the timeout, and the
   * overload is still there.
   */
  isDue(nowMs: number, timeoutMs: number, waitedMs: number): boolean {
    return waitedMs >= excessWaitShare * timeoutMs && this.#isLasting(nowMs, timeoutMs)
  }

  #isLasting(nowMs: number, timeoutMs: number): boolean {
    const streak = this.#streakOf(nowMs, timeoutMs)
    if (streak === undefined || this.#hasStalled(nowMs)) return false
    return streak.lastMs - streak.firstMs >= streakMs.lasting
  }

  #hasStalled(nowMs: number): boolean {
    return nowMs - this.#servedMs >= stalledMs
  }

  #streakOf(nowMs: number, timeoutMs: number): Streak | undefined {
    const streak = this.#streaks.get(classOf(timeoutMs))
    return streak !== undefined && nowMs - streak.lastMs < streakMs.quiet ? streak : undefined
  }
}

/** Timeouts from one power of two to the next are alike. So there are about twenty classes. */
function classOf(timeoutMs: number): number {
  return Math.clz32(timeoutMs)
}
