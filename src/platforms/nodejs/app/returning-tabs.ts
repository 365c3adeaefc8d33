/**
 * Staggers reconnects after a restart, against a thundering herd. After a deploy all tabs come back
 * at once, and their handshakes would keep the app's own routes waiting. Before it connects, each
 * tab asks the server for the list of peers. `nextWaitMs` decides for each such request whether the
 * tab may go on. If the server is busy, the answer is a time at which to ask again. The waiting is
 * up to the tab, and one that has unsent work cuts it short.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'

/**
 * Tabs are staggered only for this long after the start. Otherwise anybody could delay them by
 * asking for the list, which needs no login.
 */
const afterStartMs = 300_000
/**
 * Tabs are told to wait while this many handshakes are running, because the app's own routes wait
 * behind those.
 */
const handshakesMax = 8
/**
 * Detects a burst of requests for the list. A handshake begins some round trips after that request,
 * so counting handshakes would react too late.
 *
 * The requests fill a leaky bucket, which holds `tabsMax` and drains one in each `drainMs`.
 * Normally a level of `tabsMin` counts as a burst. While tabs that were told to wait are still to
 * come back, only the higher level `whileQueueing` does. The timers of those tabs are not exact, so
 * several may return together, and they should not be sent away again for that.
 */
const burst = { tabsMin: 5, whileQueueing: 20, tabsMax: 40, drainMs: 20 } as const
/**
 * The shortest wait, the distance between two tabs' retries, and the longest wait. That distance
 * exceeds `drainMs`, so the retries are no burst themselves.
 */
const retryAfterMs = { first: 1000, apart: 30, last: 30_000 } as const
/**
 * While tabs queue, the event loop must be idle for `idleMs` between two of them. Node.js accepts
 * one new connection in each round of its loop, so otherwise the app's own requests would pile up.
 * A process that is never idle still admits a tab after `apartMsMax`.
 */
const idleGap = { idleMs: 10, apartMsMax: 250 } as const

export interface Load {
  readonly handshakes: number
  /** For how long the event loop has been idle since its start. */
  readonly idleMs: number
}

export class ReturningTabs {
  readonly #clock: Clock
  readonly #load: () => Load
  readonly #startedMs: number
  /**
   * A leaky bucket: the time at which the requests so far will have drained, one in each `drainMs`.
   */
  #drainedAtMs = 0
  /** The latest time at which a tab was told to come back. Until then, tabs are *queueing*. */
  #lastRetryAtMs = 0
  #lastAdmitted = { atMs: 0, idleMs: 0 }

  constructor(clock: Clock, load: () => Load) {
    this.#clock = clock
    this.#load = load
    this.#startedMs = clock.monotonicMs()
  }

  /**
   * Counts a tab that asks for the list, and returns how long it must wait. It may connect now if
   * that is 0.
   */
  nextWaitMs(): number {
    const nowMs = this.#clock.monotonicMs() - this.#startedMs
    if (nowMs >= afterStartMs) return 0
    const recent = Math.max(this.#drainedAtMs - nowMs, 0) / burst.drainMs
    this.#drainedAtMs = nowMs + Math.min(recent + 1, burst.tabsMax) * burst.drainMs
    const { handshakes, idleMs } = this.#load()
    const isQueueing = this.#lastRetryAtMs > nowMs
    const needsIdleGap =
      isQueueing &&
      idleMs - this.#lastAdmitted.idleMs < idleGap.idleMs &&
      nowMs - this.#lastAdmitted.atMs < idleGap.apartMsMax
    const isBurst = recent >= (isQueueing ? burst.whileQueueing : burst.tabsMin)
    if (!isBurst && handshakes < handshakesMax && !needsIdleGap) {
      this.#lastAdmitted = { atMs: nowMs, idleMs }
      return 0
    }
    const waitMs = Math.min(
      Math.max(this.#lastRetryAtMs + retryAfterMs.apart - nowMs, retryAfterMs.first),
      retryAfterMs.last
    )
    this.#lastRetryAtMs = nowMs + waitMs
    return Math.round(waitMs)
  }
}
