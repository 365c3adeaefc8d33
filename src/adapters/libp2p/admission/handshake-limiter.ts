/**
 * Rate-limits the handshakes of unauthenticated peers, for `pending-connections.ts`. A handshake
 * takes 7 to 18 ms of a peer's only thread, and can cost an attacker almost nothing. So a
 * connection needs a *permit* to begin one, and permits are shared out fairly, so that members are
 * still served during a flood.
 *
 * A permit goes first to an address that has had no handshake within `cooldownMs`. Among those, the
 * order is:
 *
 * - a *familiar* address, which is one that a member has come from;
 * - an address that was *passed over*, because a connection of it has left without a permit;
 * - the newest address, because the oldest connections are about to time out.
 *
 * If all waiting addresses have had a handshake lately, they are served round-robin.
 *
 * An address may be that of a proxy with many clients. Its permit goes to the client that has the
 * fewest connections waiting. So if Ben has opened a hundred connections and Ada one, Ada is served
 * first. Permits alternate between that client's newest and oldest connection. If they always went
 * to the newest, somebody who keeps connecting would get them all.
 *
 * In this file, `host` is the remote IP address or network of a connection.
 */
import {
  familiarHostsMax,
  handshakesAtOnceMax,
  handshakesPerSecondMax
} from '../../../dynamo/core/limits.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'

const permitIntervalMs = 1000 / handshakesPerSecondMax
/** After this time without a handshake, an address has priority again. */
const cooldownMs = 10_000

interface Waiter {
  /** The client's network as a proxy names it, or empty if no proxy does. */
  readonly client: string
  readonly begin: () => void
}

export class HandshakeLimiter {
  readonly #clock: Clock
  readonly #isFamiliar: (host: string) => boolean
  readonly #waiting = new Map<string, Set<Waiter>>()
  /** When addresses had their last handshake. */
  readonly #lastHandshakeMs = new RecentMap<string, number>(familiarHostsMax)
  /**
   * The addresses of connections that have left without a permit. They have priority next time, so
   * a newcomer does not depend on luck.
   */
  readonly #passedOver = new RecentMap<string, true>(familiarHostsMax)
  /**
   * The time until which the handshakes so far have used up the rate limit. Each permit moves it on
   * by `permitIntervalMs`.
   */
  #paidUntilMs = 0
  /** Addresses whose last permit went to their newest connection. */
  readonly #lastServedNewest = new RecentMap<string, true>(familiarHostsMax)
  /** When each peer's permit was last refunded. */
  readonly #lastRefundMs = new RecentMap<string, number>(familiarHostsMax)
  #cancelTimer: (() => void) | undefined

  constructor(clock: Clock, isFamiliar: (host: string) => boolean = () => false) {
    this.#clock = clock
    this.#isFamiliar = isFamiliar
  }

  /**
   * Calls `begin` when this connection gets a permit, which is at once under low load. Returns a
   * function that cancels the wait.
   */
  wait(host: string, begin: () => void, client = ''): () => void {
    const waiter = { client, begin }
    const waiters = this.#waiting.get(host) ?? new Set()
    this.#waiting.set(host, waiters.add(waiter))
    if (this.#cancelTimer === undefined) this.#grantDuePermits()
    return () => this.#remove(host, waiter)
  }

  /**
   * Refunds the permit of a handshake whose peer was admitted, because the rate limit is meant only
   * for handshakes that admit nobody. A peer gets at most one refund in `cooldownMs`, so one that
   * keeps reconnecting is still limited.
   */
  refund(peer: string): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - (this.#lastRefundMs.get(peer) ?? Number.NEGATIVE_INFINITY) < cooldownMs) return
    this.#lastRefundMs.set(peer, nowMs)
    this.#paidUntilMs -= permitIntervalMs
    this.#grantDuePermits()
  }

  #grantDuePermits(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    while (this.#waiting.size > 0) {
      const nowMs = this.#clock.monotonicMs()
      // This allows a burst of `handshakesAtOnceMax` handshakes ahead of the rate.
      const earliestMs = this.#paidUntilMs - (handshakesAtOnceMax - 1) * permitIntervalMs
      if (earliestMs > nowMs) {
        this.#cancelTimer = this.#clock.schedule(earliestMs - nowMs, () => this.#grantDuePermits())
        return
      }
      this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + permitIntervalMs
      this.#grantPermit(this.#nextHost(nowMs), nowMs)
    }
  }

  #nextHost(nowMs: number): string {
    const hosts = [...this.#waiting.keys()]
    const cooledDown = hosts.filter(
      host => nowMs - (this.#lastHandshakeMs.get(host) ?? Number.NEGATIVE_INFINITY) >= cooldownMs
    )
    const passedOver = cooledDown.findLast(host => this.#passedOver.get(host) === true)
    return (
      cooledDown.find(host => this.#isFamiliar(host)) ??
      passedOver ??
      cooledDown.at(-1) ??
      // All have had a handshake lately, so they are served round-robin.
      hosts[0] ??
      ''
    )
  }

  #grantPermit(host: string, nowMs: number): void {
    const waiters = this.#waiting.get(host) ?? new Set()
    // The connections of the client that has the fewest waiting, oldest first.
    const [fewest = []] = byClient(waiters).sort((a, b) => a.length - b.length)
    const wasNewest = this.#lastServedNewest.take(host) === true
    if (!wasNewest) this.#lastServedNewest.set(host, true)
    const next = fewest.at(wasNewest ? 0 : -1)
    // An address that has more connections waiting goes to the end of the map, for the round-robin.
    this.#waiting.delete(host)
    if (next !== undefined) waiters.delete(next)
    if (waiters.size > 0) this.#waiting.set(host, waiters)
    this.#lastHandshakeMs.set(host, nowMs)
    this.#passedOver.take(host)
    next?.begin()
  }

  #remove(host: string, waiter: Waiter): void {
    const waiters = this.#waiting.get(host)
    // A connection that leaves while it still waits has got no permit.
    if (waiters?.delete(waiter) === true) this.#passedOver.set(host, true)
    if (waiters?.size === 0) this.#waiting.delete(host)
  }
}

/** Groups the connections by client, and keeps their order. */
export function byClient<Connection extends Pick<Waiter, 'client'>>(
  connections: Iterable<Connection>
): (readonly Connection[])[] {
  const clients = new Map<string, Connection[]>()
  for (const connection of connections) {
    const ofClient = clients.get(connection.client)
    if (ofClient === undefined) clients.set(connection.client, [connection])
    else ofClient.push(connection)
  }
  return [...clients.values()]
}
