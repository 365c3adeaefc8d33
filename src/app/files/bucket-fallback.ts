/**
 * Chooses the way of a device's bytes when the files are in a bucket: straight by a signed URL, or
 * *proxied* through the app's handler (`server/handler.ts`).
 *
 * A page's Content-Security-Policy, a bucket without CORS and a firewall all block the straight
 * way. A browser reports each of them like a broken link, so the device can only try the other way.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'

/**
 * A device keeps to the handler for so long, because a blocked request may cost a timeout. Then it
 * tries the bucket again, so that one broken link does not load the app's server for good.
 */
const proxiedMs = 600_000

export class BucketFallback {
  #proxiedUntilMs = -Infinity

  /**
   * Runs `transfer` straight, and again proxied if the bucket was not reached. `wasAtBucket` is asked
   * after a failure, and says whether the failed request was one to the bucket.
   */
  async run<Result>(
    transfer: (isProxied: boolean) => Promise<Result>,
    wasAtBucket: () => boolean = () => true
  ): Promise<Result> {
    const isKnownBlocked = performance.now() < this.#proxiedUntilMs
    if (!isKnownBlocked) {
      try {
        return await transfer(false)
      } catch (error) {
        if (!isUnreached(error) || !wasAtBucket()) throw error
      }
    }
    try {
      const result = await transfer(true)
      if (!isKnownBlocked) this.#proxiedUntilMs = performance.now() + proxiedMs
      return result
    } catch (error) {
      if (isUnreached(error)) this.#proxiedUntilMs = -Infinity
      throw error
    }
  }
}

/** An error that S3 itself has sent proves that the way to it is open. */
const isUnreached = (error: unknown): boolean =>
  isStoreError(error) && error.code === 'ERR_NETWORK' && error.details['isOfS3'] !== true
