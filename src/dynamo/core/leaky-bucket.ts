/**
 * A leaky-bucket rate limiter, with a burst of two seconds' worth. One use may overdraw it, so
 * nothing is too large.
 *
 * Once it is spent, it stays so until a second's worth is free. A read is several messages, and
 * single ones let through would be wasted.
 */
export class LeakyBucket {
  #used = 0
  #atMs = 0
  #isSpent = false

  /**
   * The time until something may be used; 0 for now. The rate is an argument, because a new ticket
   * may change it.
   */
  waitMs(nowMs: number, perSecond: number): number {
    this.#used = Math.max(this.#used - ((nowMs - this.#atMs) * perSecond) / 1000, 0)
    this.#atMs = nowMs
    this.#isSpent = this.#isSpent ? this.#used > perSecond : this.#used >= 2 * perSecond
    return this.#isSpent ? Math.ceil((this.#used / perSecond - 1) * 1000) : 0
  }

  use(amount: number): void {
    this.#used += amount
  }
}
