/**
 * When the handshakes of strangers are made. Each takes 7 to 18 ms of a peer's only thread, and costs the other end as little as it likes: so they are
 * bounded for each second, and members are served meanwhile. Where more want one, addresses that members came from are first, then those that waited in vain before,
 * then those that had no turn lately. Of equals the latest comes first: those who have waited for long are about to give up.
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
  /** Addresses that went without a turn: else each try of a newcomer would be a matter of luck. */
  readonly #passedOver = new RecentMap<string, true>(familiarHostsMax)
  /** When the handshakes that were begun will have had their time. */
  #paidUntilMs = 0
  #isTimed = false

  constructor(clock: Clock, isFamiliar: (host: string) => boolean = () => false) {
    this.#clock = clock
    this.#isFamiliar = isFamiliar
  }

  /** Calls `begin` when it is the turn of this stranger, at once where few want one. Returns how to wait no longer. */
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
