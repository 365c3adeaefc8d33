/**
 * Retries the downloads of a restore, so that one failure among thousands does not start it over.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Bucket } from '../support/bucket.ts'
import { isTransient } from '../support/bucket-calls.ts'
import { pause } from '../support/pause.ts'
import { reasonOf } from '../support/text.ts'
import { names } from './format.ts'
import { SealedBucket } from './sealed-bucket.ts'

export interface RetryOptions {
  readonly clock: Clock
  readonly warn: (message: string) => void
  readonly signal?: AbortSignal | undefined
}

const outageMsMax = 600_000
/**
 * An object counts as missing if its reads keep failing while the rest of the bucket answers. But
 * providers throttle by the prefix of a name, so a healthy object that is throttled looks just like
 * that. So for this long, a throttled read does not count as a failure of its object.
 */
const throttledMsMax = 120_000
const retryMs = 2000
const failuresMax = 3

const isThrottled = (error: unknown): boolean =>
  isStoreError(error) && [429, 503].includes(Number(error.details['status']))

/**
 * Wraps the bucket's reads. A failed read is followed by a read of the *label*, the small object
 * that every backup has. If that fails too, the bucket is away, and the restore waits. If only the
 * object keeps failing, it counts as missing, so the restore names it and `--skip-damaged` leaves
 * it out.
 */
export function withRetryingReads(
  { bucket, cipher }: SealedBucket,
  { clock, warn, signal }: RetryOptions
): SealedBucket {
  let isAway = false
  async function isAnswering(): Promise<boolean> {
    try {
      await bucket.read(names.label)
      isAway = false
    } catch (error) {
      if (!isAway) warn(`The restore waits for up to ten minutes. ${reasonOf(error)}`)
      isAway = true
    }
    return !isAway
  }
  const read: Bucket['read'] = async name => {
    const startMs = clock.monotonicMs()
    // `failures` counts the failures in a row that are the object's own fault. An outage of the
    // bucket, or throttling, resets it.
    for (let failures = 0; failures < failuresMax;) {
      if (signal?.aborted === true) throw new StoreError('ERR_ABORTED', 'Interrupted.')
      try {
        return await bucket.read(name)
      } catch (error) {
        const waitedMs = clock.monotonicMs() - startMs
        const mayPass = isThrottled(error) && waitedMs < throttledMsMax
        const isFaultOfObject = (await isAnswering()) && !mayPass
        failures = isFaultOfObject ? failures + 1 : 0
        if (failures === failuresMax) warn(`${name} is unreadable. ${reasonOf(error)}`)
        else if (waitedMs > outageMsMax) throw error
        else if (failures === 0 || isTransient(error)) await pause(clock, retryMs)
      }
    }
    return undefined
  }
  return new SealedBucket({ ...bucket, read }, cipher)
}
