/**
 * Rate-limits handshakes with strangers, so that members are still served. Each takes 7 to 18 ms of a peer's only thread, and can cost an
 * attacker almost nothing. The priority is: addresses that members came from, then those that were passed over before, then those without a
 * recent turn. Among equals the newest goes first, because the oldest are about to time out.
 */
import { familiarHostsMax, handshakesAtOnceMax, handshakesPerSecondMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import type { Clock } from '../../ports/clock.ts'

const everyMs = 1000 / handshakesPerSecondMax
/** Time after which an address counts as new again. */
const forgetTurnMs = 10_000

export class HandshakeTurns {
  readonly #clock: Clock
  readonly #isFamiliar: (host: string) => boolean
  readonly #waiting = new Map<string, Set<() => void>>()
  /** When addresses had their last turn. */
  readonly #turnsMs = new RecentMap<string, number>(familiarHostsMax)
  /** Addresses that got no turn. They have priority next time, so a newcomer does not depend on luck. */
  readonly #passedOver = new RecentMap<string, true>(familiarHostsMax)
  /** The time until which started handshakes have used up the rate limit. */
  #paidUntilMs = 0
  #isTimed = false

  constructor(clock: Clock, isFamiliar: (host: string) => boolean = () => false) {
    this.#clock = clock
    this.#isFamiliar = isFamiliar
  }

  /** Calls `begin` at this stranger's turn, at once under low load. Returns a function that cancels the wait. */
  wait(host: string, begin: () => void): () => void {
    const ofHost = this.#waiting.get(host) ?? new Set()
    this.#waiting.set(host, ofHost.add(begin))
    if (!this.#isTimed) this.#next()
    return () => this.#remove(host, begin)
  }

  #next(): void {
    this.#isTimed = false
    while (this.#waiting.size > 0) {
      const nowMs = this.#clock.monotonicMs()
      const earliestMs = this.#paidUntilMs - (handshakesAtOnceMax - 1) * everyMs
      if (earliestMs > nowMs) {
        this.#isTimed = true
        this.#clock.schedule(earliestMs - nowMs, () => this.#next())
        return
      }
      this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + everyMs
      this.#begin(this.#nextHost(nowMs), nowMs)
    }
  }

  #nextHost(nowMs: number): string {
    const hosts = [...this.#waiting.keys()]
    const rested = hosts.filter(host => nowMs - (this.#turnsMs.get(host) ?? Number.NEGATIVE_INFINITY) >= forgetTurnMs)
    const again = rested.findLast(host => this.#passedOver.get(host) === true)
    return rested.find(host => this.#isFamiliar(host)) ?? again ?? rested.at(-1) ?? hosts[0] ?? ''
  }

  #begin(host: string, nowMs: number): void {
    const ofHost = this.#waiting.get(host) ?? new Set()
    const latest = [...ofHost].at(-1)
    this.#waiting.delete(host)
    if (latest !== undefined) ofHost.delete(latest)
    if (ofHost.size > 0) this.#waiting.set(host, ofHost)
    this.#turnsMs.set(host, nowMs)
    this.#passedOver.take(host)
    latest?.()
  }

  #remove(host: string, begin: () => void): void {
    const ofHost = this.#waiting.get(host)
    if (ofHost?.delete(begin) === true) this.#passedOver.set(host, true)
    if (ofHost?.size === 0) this.#waiting.delete(host)
  }
}
