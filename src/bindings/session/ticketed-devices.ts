/**
 * The devices of each user that may hold a valid ticket. They are a list in the cluster, so every
 * app server knows them, and they expire with their tickets.
 */
import type { Peer } from '../../store/api/peer.ts'
import { userInKey } from '../../support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'
import { Refusal } from '../http/failures.ts'

/** A user names the peer ids, and each costs the servers a note at every `renew`. */
const itemsMax = 1000

export class TicketedDevices {
  readonly #peer: Peer
  readonly #lifetimeMs: number

  constructor(peer: Peer, lifetimeMs: number) {
    this.#peer = peer
    this.#lifetimeMs = lifetimeMs
  }

  /**
   * A device has one item for each period of a ticket's lifetime. An item is never renewed, so its
   * expiry cannot meet a renewal, and most tickets need no write.
   */
  async add(user: string, peerId: string): Promise<void> {
    const period = Math.floor(Date.now() / this.#lifetimeMs)
    const [list, item] = [listOf(user), `${peerId}:${period}`]
    const items = await this.#itemsOf(list, {})
    if (items.includes(item)) return
    if (items.length >= itemsMax)
      throw new Refusal(429, 'ERR_OVERLOADED', 'Too many devices have tickets of this user.')
    // The last ticket of this period ends with the next one. The third is for clocks that differ.
    await this.#peer.put([list, item], null, '', { expiresAt: (period + 3) * this.#lifetimeMs })
  }

  async endTickets(user: string): Promise<void> {
    const items = await this.#itemsOf(listOf(user), majorityOf(this.#peer).read)
    const peerIds = new Set(items.map(item => item.slice(0, item.lastIndexOf(':'))))
    const options = { lifetimeMs: this.#lifetimeMs }
    await Promise.all([...peerIds].map(peerId => this.#peer.expireTickets(peerId, options)))
  }

  async #itemsOf(list: string, quorum: { r?: number; sloppy?: boolean }): Promise<string[]> {
    // Requests that come at the same moment can pass the bound together.
    const { entries } = await this.#peer.range(list, { ...quorum, limit: 10 * itemsMax })
    return entries.map(({ itemText = '' }) => itemText)
  }
}

const listOf = (user: string): string => `@devices:${userInKey(user)}`
