/** Tickets, which are made from a user's list of boards. The actions in `rules.ts` write that list. */
import { isDeepStrictEqual } from 'node:util'
import { flag, issueTicket, text, type Peer } from 'dynamesh'
import { actionGrants } from 'dynamesh/actions'
import { boardsOf, cluster, grantsOf } from '../model.ts'
import { Refusal } from './refusal.ts'

const lifetimeMs = 3_600_000

export class Sharing {
  readonly #peer: Peer
  readonly #key: string

  constructor(peer: Peer, key: string) {
    this.#peer = peer
    this.#key = key
  }

  async ticketFor(user: string, peerId: string): Promise<string> {
    if (!/^\w{52}$/.test(peerId)) throw new Refusal(400, 'That is no peer id.')
    const users = this.#peer.collection('device-users', { of: text() })
    const { value: known = user } = await users.get(peerId)
    if (known !== user) throw new Refusal(403, 'This device belongs to another user.')
    const expiresAt = Date.now() + 2 * lifetimeMs
    await Promise.all([
      users.put(peerId, user, { expiresAt }),
      this.#devicesOf(user).put(peerId, true, { expiresAt })
    ])
    // Another app server may unshare a board and end the tickets just before this one is signed.
    for (let grants = await this.#grantsOf(user); ;) {
      const signed = grants
      const all = [...signed, ...actionGrants(user, peerId)]
      const ticket = issueTicket(this.#key, { cluster, peerId, lifetimeMs, grants: all })
      grants = await this.#grantsOf(user)
      if (isDeepStrictEqual(grants, signed)) return ticket
    }
  }

  async #grantsOf(user: string) {
    return grantsOf(user, (await boardsOf(this.#peer, user).entries()).entries)
  }

  /** The user's devices are told, and fetch tickets with the new grants. */
  async endTickets(user: string): Promise<void> {
    const devices = await this.#devicesOf(user).keys()
    await Promise.all(devices.map(peerId => this.#peer.expireTickets(peerId, { lifetimeMs })))
  }

  #devicesOf(user: string) {
    return this.#peer.collection('devices', { of: flag() }).in(user)
  }
}
