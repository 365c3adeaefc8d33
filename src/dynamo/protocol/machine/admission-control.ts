/**
 * Admission control (the paper, section 6.5): background work gets the capacity that requests
 * leave.
 *
 * A peer measures how long requests wait for its own disk, event loop and processor. While at most
 * one in a hundred waits longer than the *target* (`foregroundTargetMs`), the background rate grows
 * a little every half second. Otherwise it is halved, as in TCP congestion control. Without
 * requests it doubles.
 *
 * The unit of work is a record; large records count more. A minimum rate lets every join finish,
 * even on a machine that is too slow for its requests alone.
 *
 * The rate feeds a token bucket, the *allowance*. Background work waits in `acquire` until that is
 * positive, and then reports its cost to `spend`.
 *
 * Work under way is never stopped, so it may cost more than was left. The allowance then becomes
 * negative. That debt is the *excess*, and it delays the next start.
 */
import {
  backgroundRecordsPerSecondMax,
  backgroundRecordsPerSecondMin,
  foregroundTargetMs,
  hintBatchMax
} from '../../core/limits.ts'
import { Machine } from './io.ts'
import type { Task } from './task.ts'

const intervalMs = 500
/** Records a second that are added after an interval that met the target. */
const increase = 250
/** Seconds of work that may start at once after an idle time. It also bounds the excess. */
const burstSeconds = 0.25
/** An interval meets the target if at most one in this many requests exceeds it. */
const servedPerSlow = 100
/** Requests in one interval from which a peer counts as busy. */
const busyServed = 25
/** Bytes that count as a record. */
const recordBytes = 4096

export function workOf(records: number, bytes: number): number {
  return records + bytes / recordBytes
}

export class AdmissionControl extends Machine {
  #perSecond = backgroundRecordsPerSecondMax
  /** Records that may be started now; negative after an excess. */
  #allowance = hintBatchMax
  #refilledMs = Number.NEGATIVE_INFINITY
  #intervalStartMs = Number.NEGATIVE_INFINITY
  #served = 0
  #slow = 0
  #wasBusy = false

  get recordsPerSecond(): number {
    return this.#perSecond
  }

  /** True while there are few requests, and they meet the target. */
  get isQuiet(): boolean {
    this.#endIntervalIfDue(this.nowMs)
    return (
      !this.#wasBusy &&
      this.#served < busyServed &&
      this.#slow === 0 &&
      this.#perSecond === backgroundRecordsPerSecondMax
    )
  }

  /** Records how long a request waited for the replica here. */
  served(waitMs: number): void {
    this.#endIntervalIfDue(this.nowMs)
    this.#served += 1
    if (waitMs > foregroundTargetMs) this.#slow += 1
  }

  mayStart(): boolean {
    this.#endIntervalIfDue(this.nowMs)
    this.#refill(this.nowMs)
    return this.#allowance > 0
  }

  waitMs(): number {
    return this.mayStart() ? 0 : Math.ceil(((1 - this.#allowance) / this.#perSecond) * 1000)
  }

  *acquire(): Task {
    while (!this.mayStart()) yield* this.io.sleep(this.waitMs())
  }

  spend(work: number): void {
    this.#allowance = Math.max(this.#allowance - work, -this.#burst)
  }

  get #burst(): number {
    return Math.max(this.#perSecond * burstSeconds, hintBatchMax)
  }

  #refill(nowMs: number): void {
    const sinceMs = Math.max(nowMs - this.#refilledMs, 0)
    this.#refilledMs = nowMs
    this.#allowance = Math.min(this.#allowance + (sinceMs / 1000) * this.#perSecond, this.#burst)
  }

  #endIntervalIfDue(nowMs: number): void {
    if (nowMs - this.#intervalStartMs >= intervalMs) this.#adjust(nowMs)
  }

  /**
   * Ends an interval, and adjusts the rate. It is a method of its own, so that its rare branches
   * are not compiled into every request.
   */
  #adjust(nowMs: number): void {
    const intervals = Math.floor((nowMs - this.#intervalStartMs) / intervalMs)
    this.#refill(nowMs)
    this.#intervalStartMs = nowMs
    // No timer ends an interval: the next call does. So if several intervals have passed, no
    // request came in any but the first. The rate then doubles for each of them.
    if (this.#served === 0 || intervals > 1)
      this.#setRate(this.#perSecond * 2 ** Math.min(intervals, 10))
    else if (this.#slow * servedPerSlow > this.#served) this.#setRate(this.#perSecond / 2)
    else this.#setRate(this.#perSecond + increase)
    this.#wasBusy = intervals === 1 && this.#served >= busyServed
    this.#served = 0
    this.#slow = 0
  }

  #setRate(perSecond: number): void {
    this.#perSecond = Math.min(
      Math.max(perSecond, backgroundRecordsPerSecondMin),
      backgroundRecordsPerSecondMax
    )
  }
}
