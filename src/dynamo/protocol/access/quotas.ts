/**
 * Rate-limits each client by the quotas in its ticket, and tracks the heaviest clients.
 *
 * A *ticket* is a client's signed access token. A client has one account here, both for what this
 * peer serves itself and for what it forwards to other servers as the client's *gateway*. The
 * account outlasts a connection, so that a client cannot reset its quota by reconnecting.
 */
import { LeakyBucket } from '../../core/leaky-bucket.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { clientsMax, forwardedClientsMax, upkeepPerSecondMax } from '../../core/limits.ts'
import { limitsOf, type TicketTerms } from '../../core/members/ticket.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { bytesAtHand } from '../../core/versions/record-excerpts.ts'
import type { ClientStats } from '../wire/messages.ts'
import type { ClientRequest } from './client-requests.ts'

/**
 * A *frame* is one encoded message, as a gateway forwards it. A large frame counts as several
 * requests: one more for each `requestBytes` that it has beyond the key and value that it writes.
 */
export const requestBytes: number = 16 * 1024
const minuteMs = 60_000

class Account {
  readonly requests = new LeakyBucket()
  readonly writtenBytes = new LeakyBucket()
  /** Limits the frames that are no requests, such as hellos and pings. */
  readonly upkeep = new LeakyBucket()
  /**
   * Counters that decay exponentially, with a time constant of one minute. At a steady rate, each
   * shows about the amount of one minute.
   */
  readonly recent = { requests: 0, bytes: 0, refused: 0 }
  #decayedAtMs = 0

  /** Lets the recent counters decay for the time since the last call. */
  fade(nowMs: number): void {
    const share = Math.exp((this.#decayedAtMs - nowMs) / minuteMs)
    this.#decayedAtMs = nowMs
    this.recent.requests *= share
    this.recent.bytes *= share
    this.recent.refused *= share
  }
}

export interface QuotasDependencies {
  readonly gate: { readonly clients: ReadonlyMap<PeerId, { readonly terms: TicketTerms }> }
  ring(): { owners(partition: number): readonly PeerId[] }
}

/**
 * The protocol knows the time only during one of its steps, and a gateway also calls this class
 * between steps. So the methods take the time as an argument.
 */
export class Quotas {
  readonly #dependencies: QuotasDependencies
  readonly #accounts = new RecentMap<PeerId, Account>(clientsMax + forwardedClientsMax)

  constructor(dependencies: QuotasDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Counts a request. False if it is past the client's limits. A gateway also gives the size of the
   * frame.
   */
  takes(client: PeerId, request: ClientRequest, nowMs: number, frameBytes = 0): boolean {
    const terms = this.#dependencies.gate.clients.get(client)?.terms
    if (terms === undefined) return false
    const { requestsPerSecond, writtenBytesPerSecond } = limitsOf(terms)
    const account = this.#accountOf(client)
    const bytes = writtenBytesOf(request)
    const requests =
      this.#weightOf(request) + Math.floor(Math.max(frameBytes - bytes, 0) / requestBytes)
    account.fade(nowMs)
    account.recent.requests += requests
    if (
      account.requests.waitMs(nowMs, requestsPerSecond) > 0 ||
      (bytes > 0 && account.writtenBytes.waitMs(nowMs, writtenBytesPerSecond) > 0)
    ) {
      account.recent.refused += requests
      return false
    }
    account.requests.use(requests)
    account.writtenBytes.use(bytes)
    account.recent.bytes += bytes
    return true
  }

  /**
   * Counts a forwarded frame that is no request. Hellos, pings and new tickets must pass also while
   * a client is past its limits.
   */
  takesControlFrame(client: PeerId, nowMs: number, frameBytes: number): boolean {
    const { upkeep } = this.#accountOf(client)
    if (upkeep.waitMs(nowMs, upkeepPerSecondMax) > 0) return false
    upkeep.use(1 + frameBytes / requestBytes)
    return true
  }

  /** What each client has asked for in about a minute. */
  rates(nowMs: number): readonly ClientStats[] {
    return [...this.#accounts.entries()].map(([peer, account]) => {
      account.fade(nowMs)
      const { requests, bytes, refused } = account.recent
      return {
        peer,
        requests: Math.round(requests),
        bytes: Math.round(bytes),
        refused: Math.round(refused)
      }
    })
  }

  /**
   * Returns how many requests this message counts as. A read goes to every owner, so with three
   * owners each of its messages counts as a third.
   */
  #weightOf(request: ClientRequest): number {
    if (request.type === 'handoff') return request.entries.length
    if (request.type === 'forward-put') return 1 + request.more.length
    // A `fetch` with `waitMs` above 0 renews a watch, and is no read.
    const isRead =
      request.type === 'fetch-range' || (request.type === 'fetch' && request.waitMs === 0)
    return isRead ? 1 / Math.max(this.#dependencies.ring().owners(0).length, 1) : 1
  }

  #accountOf(client: PeerId): Account {
    const known = this.#accounts.get(client)
    if (known !== undefined) return known
    const account = new Account()
    this.#accounts.set(client, account)
    return account
  }
}

function writtenBytesOf(request: ClientRequest): number {
  if (request.type === 'forward-put')
    return [request, ...request.more].reduce(
      (sum, { key, value }) => sum + key.length + (value?.length ?? 0),
      0
    )
  return request.type === 'handoff'
    ? request.entries.reduce((sum, { key, record }) => sum + key.length + bytesAtHand(record), 0)
    : 0
}
