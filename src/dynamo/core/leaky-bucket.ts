/**
 * A leaky-bucket rate limiter, used for the quotas of clients among other things. A caller asks
 * `waitMs` whether it may go on, and then charges what it has used with `use`. Each use fills the
 * bucket, which drains at the allowed rate and holds two seconds' worth. A single use is allowed to
 * overfill the bucket, so no request is too large to pass.
 *
 * The limiter has hysteresis: once the bucket is full, it refuses everything until a second's worth
 * is free again. At 100 requests a second, Ada is stopped at a level of 200, and may go on at 100.
 * The reason is that one read takes several messages. If the bucket let a single message through
 * whenever it had room for one, the read's other messages would be refused, and it would fail
 * anyway.
 */
export class LeakyBucket {
  #level = 0
  #drainedAtMs = 0
  #isExhausted = false

  /**
   * Returns how long the caller must wait before its next use, or 0 if it may go on now. The rate
   * is an argument, because a client's new access ticket may change it.
   */
  waitMs(nowMs: number, perSecond: number): number {
    this.#level = Math.max(this.#level - ((nowMs - this.#drainedAtMs) * perSecond) / 1000, 0)
    this.#drainedAtMs = nowMs
    if (this.#isExhausted) this.#isExhausted = this.#level > perSecond
    else this.#isExhausted = this.#level >= 2 * perSecond
    return this.#isExhausted ? Math.ceil((this.#level / perSecond - 1) * 1000) : 0
  }

  use(amount: number): void {
    this.#level += amount
  }
}
