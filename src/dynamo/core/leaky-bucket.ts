/**
 * A leaky-bucket rate limiter, with a burst of two seconds' worth. One use may overdraw the bucket,
 * so no request is too large to pass.
 *
 * It has hysteresis: once exhausted, it stays so until a second's worth is free. A read takes
 * several messages, so letting single messages through would waste them.
 */
export class LeakyBucket {
  #used = 0
  #atMs = 0
  #isExhausted = false

  /**
   * The time until something may be used; 0 for now. The rate is an argument, because a new ticket
   * may change it.
   */
  waitMs(nowMs: number, perSecond: number): number {
    this.#used = Math.max(this.#used - ((nowMs - this.#atMs) * perSecond) / 1000, 0)
    this.#atMs = nowMs
    this.#isExhausted = this.#isExhausted ? this.#used > perSecond : this.#used >= 2 * perSecond
    return this.#isExhausted ? Math.ceil((this.#used / perSecond - 1) * 1000) : 0
  }

  use(amount: number): void {
    this.#used += amount
  }
}
