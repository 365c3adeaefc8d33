/**
 * The settings and rate limiters that the Worker and its Durable Objects share, if they run in the
 * same *isolate*, which is one of the JavaScript instances in which Cloudflare runs the code. The
 * settings and limiters are kept at module level, so they survive when Cloudflare hibernates an
 * idle Durable Object.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Admit } from '../../admission/admit-hook.ts'
import type { FileLimits } from '../../albums/limits.ts'
import type { ByteQuota } from '../../limits/byte-quota.ts'
import type { RelayLimits, RelayPolicy } from '../../limits/policy.ts'
import type { TokenBuckets } from '../../limits/token-buckets.ts'
import type { MailboxLimits } from '../../mailboxes/limits.ts'
import type { PushContext } from '../../push/push-server.ts'

export const dayMs = 86_400_000

/**
 * All groups share the daily allowance of one Cloudflare account. These limits keep a single
 * address or group from using it up.
 */
export interface DailyLimits {
  /**
   * Requests of one address in a day. Twenty WebSocket messages count as one request, and so does
   * each second that a Durable Object takes to answer. The count is approximate. Requests for files
   * are refused once half of the limit is used, so that edits still get through. The default fits
   * about 2,000 visits, or 100 hours of pages that poll. Raise it for a school or an office behind
   * one NAT.
   * @default 30000
   */
  readonly addressDailyRequestsMax: number
  /**
   * Appends to one mailbox in a day of UTC. The count is exact. With the default, one group can use
   * about a third of the database row writes that Cloudflare's free plan allows in a day. Raise it
   * for a group that writes every second.
   * @default 10000
   */
  readonly mailboxDailyAppendsMax: number
}

/**
 * How much a WebSocket message, and a millisecond of a Durable Object's time, count in the daily
 * limit of requests. Cloudflare bills twenty messages as one request. Its free plan includes about
 * one second of an object's time for each request that it includes, so a second counts as a request
 * too.
 */
export const requestCost = { message: 0.05, awakeMs: 0.001 } as const

export interface RelayContext extends RelayPolicy {
  readonly path: string
  readonly limits: RelayLimits & MailboxLimits & DailyLimits
  /** The limits of files, or `undefined` if files are off. */
  readonly files: FileLimits | undefined
  readonly admit: Admit | undefined
  readonly push: PushContext | undefined
  readonly metrics: boolean
  readonly clock: Clock
  readonly quota: ByteQuota
  /** The traffic of files is counted apart, so that it cannot use up the quota of edits. */
  readonly fileQuota: ByteQuota
  /** The daily requests of each address. */
  readonly requests: TokenBuckets
  readonly report: (failure: unknown) => void
}
