/**
 * A relay's queue of Web Push messages. A *notice* is a member's encrypted message to her group,
 * and a *push* is its delivery to one subscribed device. The relay posts each push to the *push
 * service* of that device's browser, at a URL called the *endpoint*.
 *
 * The queue debounces bursts: a push waits until no further notice has come for `quietMs`, and a
 * later notice replaces the waiting one. So a device has at most one waiting push for each group. A
 * failed post is retried with backoff.
 *
 * The queue is only in memory, so a crash loses the notices of the last seconds. It loses no edit.
 */
import { backoffMs } from '../../dynamo/core/backoff.ts'
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { pause } from '../../store/support/pause.ts'
import { Semaphore } from '../../store/support/semaphore.ts'
import { atMost } from '../../store/support/wait.ts'
import { contactOf, serviceOf, type PushSettings } from './options.ts'
import type { Subscriber } from './subscribers.ts'
import type { VapidTokens } from './vapid-tokens.ts'
import { postPush, type PushAnswer } from './web-push.ts'

export interface DeliveryDependencies {
  readonly settings: PushSettings
  readonly tokens: VapidTokens
  readonly clock: Clock
  /** A push is dropped if it would wait longer than this for its next attempt. */
  readonly waitMsMax: number
  /** Removes a subscription that its push service has ended. */
  readonly gone: (id: string, subscriber: Subscriber) => Promise<void>
  readonly report: (failure: unknown) => void
}

interface Delivery {
  /** The id of the group's mailbox. */
  readonly id: string
  subscriber: Subscriber
  /** The sealed notice. It is `undefined` once the notice is sent or cancelled. */
  notice: string | undefined
  /** The times at which the first and the last notice of the current burst arrived. */
  firstMs: number
  lastMs: number
}

export const pushResults = ['sent', 'gone', 'throttled', 'failed', 'refused', 'dropped'] as const

/**
 * The limit of waiting pushes, each of which takes about 3 kB. Each service has its own limit, so a
 * service that is down does not block the other services.
 */
const serviceBacklogMax = 4096
const servicePostsAtOnce = 32
/** A burst that never pauses delays its push by at most this many times `quietMs`. */
const burstQuietTimesMax = 5
const attemptsMax = 5
const retryBackoff = { firstMs: 2000, longestMs: 30_000 }
const retryAfterMsMax = 86_400_000

export class Deliveries {
  readonly results: Counts<(typeof pushResults)[number]> = new Counts()
  readonly #dependencies: DeliveryDependencies
  /** The waiting pushes, by mailbox and device. */
  readonly #waiting = new Map<
    string,
    { readonly delivery: Delivery; readonly done: Promise<void> }
  >()
  /** For each service, how many pushes are waiting. */
  readonly #backlogs = new Counts<string>()
  /** For each service, the semaphore that limits concurrent posts. */
  readonly #posts = new Map<string, Semaphore>()
  /** For each endpoint, the time that its last `Retry-After` has named. */
  readonly #notBeforeMs = new RecentMap<string, number>(serviceBacklogMax)
  /**
   * `stop` aborts these in turn. `#stopping` ends the waits for a backoff or for the end of a
   * burst. `#stopped` then aborts the posts that are still under way.
   */
  readonly #stopping = new AbortController()
  readonly #stopped = new AbortController()

  constructor(dependencies: DeliveryDependencies) {
    this.#dependencies = dependencies
  }

  get size(): number {
    return this.#waiting.size
  }

  /**
   * False if a notice already waits for this subscriber. A new notice would only replace that one,
   * and so cause no further push.
   */
  needsNewPush(id: string, { device }: Pick<Subscriber, 'device'>): boolean {
    return this.#waiting.get(keyOf(id, device))?.delivery.notice === undefined
  }

  hasCapacityFor(subscriber: Subscriber): boolean {
    return (this.#backlogs.get(this.#serviceOf(subscriber) ?? '') ?? 0) < serviceBacklogMax
  }

  add(id: string, subscriber: Subscriber, notice: string): void {
    const key = keyOf(id, subscriber.device)
    const nowMs = this.#dependencies.clock.monotonicMs()
    const waiting = this.#waiting.get(key)?.delivery
    const firstMs = waiting?.notice === undefined ? nowMs : waiting.firstMs
    const delivery = { id, subscriber, notice, firstMs, lastMs: nowMs }
    // The running `#deliver` reads the same object, and so sends the new notice.
    if (waiting !== undefined) return void Object.assign(waiting, delivery)
    // The operator may have removed the service from `settings.services` since the device
    // subscribed.
    const service = this.#serviceOf(subscriber)
    if (service === undefined || !this.hasCapacityFor(subscriber))
      return this.results.add('dropped', 1)
    this.#backlogs.add(service, 1)
    this.#waiting.set(key, { delivery, done: this.#deliver(key, delivery, service) })
  }

  cancel(id: string, device: string): void {
    const delivery = this.#waiting.get(keyOf(id, device))?.delivery
    if (delivery !== undefined) delivery.notice = undefined
  }

  /**
   * Sends at once the pushes that wait only for the end of a burst, and drops those that wait for a
   * retry. Posts that are still under way after `timeoutMs` are aborted.
   */
  async stop(timeoutMs: number): Promise<void> {
    this.#stopping.abort()
    const all = Promise.all(Array.from(this.#waiting.values(), ({ done }) => done))
    await atMost(this.#dependencies.clock, timeoutMs, all)
    this.#stopped.abort()
  }

  /**
   * Posts a delivery until no notice is left. `add` puts a later notice into the same object, so
   * one that arrives during a post causes a further round.
   */
  async #deliver(key: string, delivery: Delivery, service: string): Promise<void> {
    const posts = this.#posts.get(service) ?? new Semaphore(servicePostsAtOnce)
    this.#posts.set(service, posts)
    try {
      let failures = 0
      do {
        if (failures >= attemptsMax || !(await this.#untilDue(delivery, failures)))
          return this.results.add('dropped', 1)
        const isSettled = await posts.run(() => this.#attempt(delivery))
        failures = isSettled ? 0 : failures + 1
      } while (delivery.notice !== undefined)
    } catch (failure) {
      this.#dependencies.report(failure)
    } finally {
      this.#waiting.delete(key)
      this.#backlogs.add(service, -1)
    }
  }

  /**
   * Waits for the backoff, and then for the end of the burst. Resolves to false if the push must be
   * dropped, because the backoff is longer than `waitMsMax`, or the relay stops during it.
   */
  async #untilDue(delivery: Delivery, failures: number): Promise<boolean> {
    const { clock, settings, waitMsMax } = this.#dependencies
    const { signal } = this.#stopping
    const retryAtMs = this.#notBeforeMs.get(delivery.subscriber.subscription.endpoint) ?? 0
    const waitMs = Math.max(
      retryAtMs - clock.monotonicMs(),
      failures === 0 ? 0 : backoffMs(failures, retryBackoff)
    )
    if (waitMs > waitMsMax) return false
    if (waitMs > 0) await pause(clock, waitMs, signal)
    if (waitMs > 0 && signal.aborted) return false
    // Each further notice moves `lastMs`, so the loop waits again until the due time stays put.
    const { quietMs } = settings
    for (let awaitedMs = -Infinity; !signal.aborted;) {
      const { firstMs, lastMs } = delivery
      const latestMs = firstMs + burstQuietTimesMax * quietMs
      const dueMs = Math.min(lastMs + quietMs, latestMs)
      if (dueMs <= awaitedMs) break
      await pause(clock, Math.max(dueMs - clock.monotonicMs(), 0), signal)
      awaitedMs = dueMs
    }
    return true
  }

  /** Posts the notice once. Resolves to false if the post has failed and should be retried. */
  async #attempt(delivery: Delivery): Promise<boolean> {
    const { clock, settings, tokens, gone, report } = this.#dependencies
    const { id, subscriber, notice } = delivery
    const { subscription, site } = subscriber
    const service = this.#serviceOf(subscriber)
    delivery.notice = undefined
    if (notice === undefined || service === undefined) return true
    const contact = settings.contact ?? contactOf(site)
    const answer = await postPush(
      { id, subscription, contact, notice },
      tokens,
      clock,
      this.#stopped.signal
    )
    const { result, retryAfterMs = 0 } = answer
    this.results.add(result, 1)
    if (result === 'gone') await gone(id, subscriber).catch(report)
    else if (result !== 'sent') report(serviceError(service, answer))
    const isRetryable = result === 'throttled' || result === 'failed'
    if (!isRetryable) return true
    const notBeforeMs = clock.monotonicMs() + Math.min(retryAfterMs, retryAfterMsMax)
    this.#notBeforeMs.set(subscription.endpoint, notBeforeMs)
    // The notice is tried again, unless a later one has arrived meanwhile.
    delivery.notice ??= notice
    return false
  }

  #serviceOf({ subscription }: Subscriber): string | undefined {
    return serviceOf(subscription.endpoint, this.#dependencies.settings.services)
  }
}

const keyOf = (id: string, device: string): string => id + device

/** An endpoint's URL is a secret, so the error names only its service. */
function serviceError(service: string, { status, reason }: PushAnswer): StoreError {
  const what = status === undefined ? 'cannot be reached' : `answers with status ${status}`
  const why = reason === undefined ? '' : ` (${reason})`
  return new StoreError(
    'ERR_IO',
    `The push service ${service} ${what}${why}. If that lasts, check the relay's clock, its outgoing connections, and the contact of its option push.`
  )
}
