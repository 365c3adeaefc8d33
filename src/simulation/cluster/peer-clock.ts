/**
 * The clock of one simulated peer, with drift and skew: its monotonic time may run fast or slow,
 * and its wall time may be anything. *True time* is the simulation's own virtual time.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Milliseconds since 1970 at the start of every simulation. */
const EPOCH_MS = 1_700_000_000_000

export class PeerClock implements Omit<Clock, 'schedule'> {
  readonly #time: VirtualTime
  /**
   * `#trueMs` is a moment of true time, and `#shownMs` is what this clock showed then. From there
   * it runs at its rate. During a sleep that moment lies in the future, so the clock stands still
   * until then.
   */
  #trueMs = 0
  #shownMs = 0
  #ratePerMille = 1000
  /** Added to the wall time. */
  wallSkewMs: number

  constructor(time: VirtualTime, wallSkewMs: number) {
    this.#time = time
    this.wallSkewMs = wallSkewMs
  }

  /** Milliseconds that this clock counts while 1,000 pass. */
  get ratePerMille(): number {
    return this.#ratePerMille
  }

  set ratePerMille(rate: number) {
    this.#shownMs = this.monotonicMs()
    this.#trueMs = this.#time.nowMs
    this.#ratePerMille = rate
  }

  monotonicMs(): number {
    if (this.#isTrue()) return this.#time.nowMs
    return (
      this.#shownMs + (Math.max(this.#time.nowMs - this.#trueMs, 0) * this.#ratePerMille) / 1000
    )
  }

  /**
   * Suspends the machine. As on many real ones, monotonic time stops and the wall clock is right
   * afterwards.
   */
  sleep(forMs: number): void {
    this.wake()
    this.#shownMs = this.monotonicMs()
    this.#trueMs = this.#time.nowMs + forMs
    // Wall time is computed from monotonic time, so the skew makes up for the time that it stops.
    this.wallSkewMs += forMs
  }

  /** Ends a sleep before its time. */
  wake(): void {
    const leftMs = Math.max(this.#trueMs - this.#time.nowMs, 0)
    this.#trueMs -= leftMs
    this.wallSkewMs -= leftMs
  }

  wallMs(): number {
    return Math.floor(EPOCH_MS + this.monotonicMs() + this.wallSkewMs)
  }

  /**
   * Returns the true time until this clock shows `deadlineMs`. A microsecond is added against
   * rounding errors. A timer that fired just before its deadline would be set again, and would fire
   * again at once.
   */
  trueMsUntil(deadlineMs: number): number {
    if (this.#isTrue()) return deadlineMs - this.#time.nowMs
    return ((deadlineMs - this.monotonicMs()) * 1000) / this.#ratePerMille + 0.001
  }

  /**
   * True for a clock whose monotonic time is true time: it runs at the normal rate, and is neither
   * ahead nor behind.
   */
  #isTrue(): boolean {
    return this.#ratePerMille === 1000 && this.#trueMs === this.#shownMs
  }
}

/**
 * Returns the delay, lengthened to end at a multiple of `grainMs`, as a hidden tab's timers do. A
 * grain of 0 leaves it as it is.
 */
export function throttled(nowMs: number, delayMs: number, grainMs: number): number {
  const atMs = nowMs + Math.max(delayMs, 0)
  return (grainMs === 0 ? atMs : Math.ceil(atMs / grainMs) * grainMs) - nowMs
}
