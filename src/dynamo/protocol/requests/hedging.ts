/**
 * Decides when to *hedge* a put: to send it to a second coordinator because the first is slow (Dean
 * and Barroso, "The Tail at Scale", 2013).
 *
 * Say that a tab has sent a put to Ada. The tab's *patience*, the wait after which a put counts as
 * late (`coordinator-health.ts`), runs out without an answer. It then sends the same request to
 * Ben, another owner, and takes the first acknowledgement. Each of the two collects a whole quorum
 * by itself. Both attempts have the same request id, so readers still see one write (the folder's
 * `README.md` has the details).
 *
 * {@link HedgeTimer} finds the moment, and {@link HedgeBudget} limits how many puts are hedged.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { callsAtOnceMax } from '../../core/limits.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import { waits } from '../partition/routing.ts'
import { patienceMsMin, type CoordinatorHealth } from './coordinator-health.ts'

/**
 * A put with a larger value is not hedged. Its upload takes time anyway, and a second upload would
 * only compete with the first for the link.
 */
export const hedgedBytesMax = 8192

/**
 * The tokens of `HedgeBudget`: how many it starts with, how many it can hold, and how many it earns
 * for each put and for each millisecond.
 */
const budget = { first: 8, most: callsAtOnceMax / 4, perPut: 0.01, perMs: 1 / 20_000 } as const
/** A timer that fires later than this shows that the caller itself was busy. */
const ownDelayMs = 10

/**
 * A token bucket that earns a hedge for a hundred puts, and a few each minute for a caller that
 * writes seldom. In an overloaded ring every put is late, and hedging all would double the load.
 */
export class HedgeBudget {
  #tokens: number = budget.first
  #earnedAtMs: number | undefined

  /**
   * To be called for each put. Time alone refills the bucket only up to `budget.first`, and puts
   * fill it up to `budget.most`.
   */
  earn(nowMs: number): void {
    const byTime = (nowMs - (this.#earnedAtMs ?? nowMs)) * budget.perMs
    this.#earnedAtMs = nowMs
    if (this.#tokens < budget.first) this.#tokens = Math.min(this.#tokens + byTime, budget.first)
    this.#tokens = Math.min(this.#tokens + budget.perPut, budget.most)
  }

  /**
   * Takes a token for each of a page's `puts`, or returns false. A coordinator may hang with more puts open than there are
   * tokens. If another owner is known to be quick, the ring is not overloaded, and hedging them all
   * is safe. The caller then passes `mayBorrow`, and the bucket goes into debt, which later puts
   * pay back.
   */
  take(puts: number, mayBorrow: boolean): boolean {
    if (this.#tokens < (mayBorrow ? puts - budget.most : puts)) return false
    this.#tokens -= puts
    return true
  }
}

export interface HedgeTimerDependencies {
  readonly io: Io
  readonly self: PeerId
  readonly health: CoordinatorHealth
}

/**
 * Watches one attempt of a put, and calls `hedge` once that attempt is late. `hedge` returns `'not
 * yet'` if it cannot send the put now, as when the budget is empty, and is then tried again.
 */
export class HedgeTimer extends Machine<HedgeTimerDependencies> {
  readonly #coordinator: PeerId
  readonly #owners: readonly PeerId[]
  readonly #hedge: () => 'done' | 'not yet'
  readonly #sinceMs = this.nowMs
  readonly #timer = new Timer(this.io, () => this.#check())
  #checkAtMs = 0
  #state: 'timely' | 'reading replies' | 'late' = 'timely'

  constructor(
    dependencies: HedgeTimerDependencies,
    coordinator: PeerId,
    owners: readonly PeerId[],
    hedge: () => 'done' | 'not yet'
  ) {
    super(dependencies)
    this.#coordinator = coordinator
    this.#owners = owners
    this.#hedge = hedge
    this.#checkAfter(dependencies.health.patienceMs(owners) ?? patienceMsMin)
  }

  stop(): void {
    this.#timer.stop()
  }

  /**
   * Runs on the timer. The attempt is `timely` until the patience is over, and then `late`. If the
   * timer itself fires late, a short pause for `reading replies` comes in between.
   */
  #check(): void {
    const { self, health } = this.dependencies
    const waitedMs = this.nowMs - this.#sinceMs
    if (this.#state !== 'late') {
      // The patience is computed from the times of other puts, so it may have changed since the
      // last check. A peer that has had no answer yet has no patience, and uses `waits.replyMs`
      // instead. The patience may also shrink during the wait. To notice that, the pause until the
      // next check is never longer than the time waited so far.
      const leftMs = (health.patienceMs(this.#owners) ?? waits.replyMs) - waitedMs
      if (leftMs >= 1) return this.#checkAfter(Math.min(leftMs, waitedMs))
      // If this timer fired late, this peer itself was busy, and the answer may be waiting unread
      // in the socket. So the coordinator gets a moment more before it counts as late.
      if (this.#state === 'timely' && this.nowMs - this.#checkAtMs > ownDelayMs) {
        this.#state = 'reading replies'
        return this.#checkAfter(ownDelayMs)
      }
      this.#state = 'late'
      if (this.#coordinator !== self) health.late(this.#coordinator)
    }
    // Only a put whose coordinator is *avoided* for being slow is hedged. A remote coordinator has
    // just been marked so. If this peer coordinates and its own disk is healthy, the put is waiting
    // for the replicas, and any other coordinator would wait for them too.
    if (!health.isAvoided(this.#coordinator, this.#owners) || this.#hedge() === 'not yet')
      this.#checkAfter(waitedMs / 4)
  }

  #checkAfter(ms: number): void {
    this.#checkAtMs = this.nowMs + Math.ceil(ms)
    this.#timer.at(this.#checkAtMs)
  }
}
