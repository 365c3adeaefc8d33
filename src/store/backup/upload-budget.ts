/**
 * Limits the rate at which the continuous backup uploads its log *segments*, because each request
 * costs money. It uses two token buckets (rate limiters, not storage buckets), which refill at the
 * same rate and differ in size.
 *
 * Some work on a server, such as an action, goes on only when its commits are in the backup, so
 * that a restore cannot lose them. Normally an upload needs a token from each bucket. Once the
 * small one is empty, all such work shares about one segment a second, as in a group commit.
 *
 * That would be too slow for a *backlog*. Say that Ada's device brings 600 offline actions. Each
 * waits until the one before is backed up, so they cannot share a segment, and would take ten
 * minutes. So during a backlog only the large token bucket counts, which holds the requests that
 * quiet times have left unused.
 */

const burstMax = 20
/**
 * The large token bucket holds an hour's requests, at one a second. That covers all the actions
 * that one device can have waiting, even if each of them needs an upload of its own.
 */
const backlogBurstMax = 3600

export class UploadBudget {
  /** How many backlogs are being worked off. */
  backlogs = 0
  readonly #intervalMs: number
  /** When each bucket has its next token. The further that is in the past, the fuller it is. */
  readonly #tokenAtMs = { small: -Infinity, large: -Infinity }

  /** `intervalMs` is the least average time between two uploads. */
  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs
  }

  get allowedAtMs(): number {
    const { small, large } = this.#tokenAtMs
    return this.backlogs > 0 ? large : Math.max(small, large)
  }

  spend(nowMs: number): void {
    const afterOne = (tokenAtMs: number, capacity: number): number =>
      Math.max(tokenAtMs, nowMs - capacity * this.#intervalMs) + this.#intervalMs
    this.#tokenAtMs.large = afterOne(this.#tokenAtMs.large, backlogBurstMax)
    if (this.backlogs === 0) this.#tokenAtMs.small = afterOne(this.#tokenAtMs.small, burstMax)
  }
}
