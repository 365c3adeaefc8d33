/**
 * The devices of each user that may hold a valid ticket. They are a list in the cluster, so every
 * app server knows them, and they expire with their tickets.
 */
import { RecentMap } from '../../core/containers/recent-map.ts'
import { isStoreError } from '../../core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { userInKey } from '../../support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'
import { Refusal } from '../http/failures.ts'

/** A user names the peer ids, and each costs the servers a note at every `renew`. */
const itemsMax = 1000
/** How long a ticket lasts whose device the servers could not note. */
const unlistedLifetimeMs = 60_000
const unlistedMax = 100_000

interface Unlisted {
  readonly user: string
  readonly peerId: string
  readonly untilMs: number
}

export class TicketedDevices {
  readonly #peer: Peer
  readonly #lifetimeMs: number
  /** The devices that full servers could not note. Only this app server can end their tickets. */
  readonly #unlisted = new RecentMap<string, Unlisted>(unlistedMax)

  constructor(peer: Peer, lifetimeMs: number) {
    this.#peer = peer
    this.#lifetimeMs = lifetimeMs
  }

  /**
   * A device has one item for each period of a ticket's lifetime. An item is never renewed, so its
   * expiry cannot meet a renewal, and most tickets need no write.
   *
   * Resolves to how long the ticket may last. A user must get into a full server to make room
   * there, but the `renew` of another app server misses her device. So that ticket is short.
   */
  async add(user: string, peerId: string): Promise<number> {
    const period = Math.floor(Date.now() / this.#lifetimeMs)
    const [list, item] = [devicesListOf(user), `${peerId}:${period}`]
    const items = await this.#itemsOf(list, {})
    if (items.includes(item)) return this.#lifetimeMs
    if (items.length >= itemsMax)
      throw new Refusal(429, 'ERR_OVERLOADED', 'Too many devices have tickets of this user.')
    // The last ticket of this period ends with the next one. The third is for clocks that differ.
    const expiresAt = (period + 3) * this.#lifetimeMs
    try {
      await this.#peer.put([list, item], null, '', { expiresAt })
      return this.#lifetimeMs
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_CLOSED') throw error
      const untilMs = Date.now() + 2 * unlistedLifetimeMs
      this.#unlisted.set(`${list}:${peerId}`, { user, peerId, untilMs })
      return Math.min(this.#lifetimeMs, unlistedLifetimeMs)
    }
  }

  async endTickets(user: string): Promise<void> {
    const items = await this.#itemsOf(devicesListOf(user), majorityOf(this.#peer).read)
    const peerIds = new Set(items.map(item => item.slice(0, item.lastIndexOf(':'))))
    for (const [, unlisted] of this.#unlisted.entries())
      if (unlisted.user === user && unlisted.untilMs > Date.now()) peerIds.add(unlisted.peerId)
    const options = { lifetimeMs: this.#lifetimeMs }
    await Promise.all([...peerIds].map(peerId => this.#peer.expireTickets(peerId, options)))
  }

  async #itemsOf(list: string, quorum: { r?: number; sloppy?: boolean }): Promise<string[]> {
    // Requests that come at the same moment can pass the bound together.
    const { entries } = await this.#peer.range(list, { ...quorum, limit: 10 * itemsMax })
    return entries.map(({ itemText = '' }) => itemText)
  }
}

export const devicesListOf = (user: string): string => `@devices:${userInKey(user)}`
