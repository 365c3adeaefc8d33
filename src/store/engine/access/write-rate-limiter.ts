/**
 * Client-side rate limiting. A device's access token (*ticket*) says how many requests and bytes it
 * may send each second. This slows the sending of the device's queued writes (*outbox*) to less
 * than those rates. So the device sends nothing that the servers would only refuse.
 */
import { LeakyBucket } from '../../../dynamo/core/leaky-bucket.ts'
import { limitsOf, type TicketTerms } from '../../../dynamo/core/members/ticket.ts'

/** The outbox may use this fraction of each rate. The rest is left for reads, watches and rooms. */
const outboxShare = 0.75

export class WriteRateLimiter {
  readonly #requests = new LeakyBucket()
  readonly #bytes = new LeakyBucket()

  /** The time until the next write may be sent, or 0 if it may be sent at once. */
  waitMs(terms: TicketTerms | undefined, nowMs: number): number {
    if (terms?.role !== 'client') return 0
    const { requestsPerSecond, writtenBytesPerSecond } = limitsOf(terms)
    return Math.max(
      this.#requests.waitMs(nowMs, outboxShare * requestsPerSecond),
      this.#bytes.waitMs(nowMs, outboxShare * writtenBytesPerSecond)
    )
  }

  sent(bytes: number): void {
    this.#requests.use(1)
    this.#bytes.use(bytes)
  }
}
