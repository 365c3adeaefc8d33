/**
 * A rate limiter with a token bucket for each key. A full bucket holds the tokens of one period,
 * and it refills at an even rate.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'

/**
 * How many keys' buckets are remembered. A key is usually an IP address. Its bucket is kept after
 * its connections have closed, or a client could get a full bucket just by reconnecting.
 */
const rememberedKeysMax = 65_536

interface Bucket {
  /** How many tokens the bucket lacked at the time `atMs`. A full bucket has 0. */
  used: number
  atMs: number
}

export class TokenBuckets {
  readonly #capacity: number
  readonly #periodMs: number
  readonly #clock: Clock
  readonly #buckets = new RecentMap<string, Bucket>(rememberedKeysMax)

  constructor(capacity: number, periodMs: number, clock: Clock) {
    this.#capacity = capacity
    this.#periodMs = periodMs
    this.#clock = clock
  }

  has(key: string, tokens: number): boolean {
    return this.#refilled(key).used + tokens <= this.#capacity
  }

  /** Takes the tokens even if the bucket has too few. Later refills pay off the debt. */
  take(key: string, tokens: number): void {
    this.#refilled(key).used += tokens
  }

  tryTake(key: string, tokens: number): boolean {
    if (!this.has(key, tokens)) return false
    this.take(key, tokens)
    return true
  }

  #refilled(key: string): Bucket {
    const nowMs = this.#clock.monotonicMs()
    let bucket = this.#buckets.get(key)
    if (bucket === undefined) {
      bucket = { used: 0, atMs: nowMs }
      this.#buckets.set(key, bucket)
    }
    // Time can seem to run backwards in a Cloudflare Worker, where each request has a clock of its
    // own that stands still while code runs.
    const passedMs = Math.max(nowMs - bucket.atMs, 0)
    bucket.used = Math.max(0, bucket.used - (passedMs * this.#capacity) / this.#periodMs)
    bucket.atMs += passedMs
    return bucket
  }
}
