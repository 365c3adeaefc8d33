/**
 * A registry of each user's devices that may hold a valid *ticket*, a signed access token. It
 * serves to revoke all her tickets when her rights change, and to limit the number of her devices.
 * It is a list in the cluster, so all app servers share it, and its items expire after their
 * tickets.
 *
 * Time is cut into *periods* of one ticket lifetime, and an item's id is `peerId:period`. The write
 * of an item can fail, for example because the servers' storage is *full*. The device is then
 * *unlisted*: it is missing from the list, and only this process remembers it.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { userInKey } from '../../store/support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'
import { HttpError } from '../http/failures.ts'

/**
 * The limits on a user's devices: `connected` to one server by default, and at `most` in all. They
 * are needed because a user can make up any number of peer ids. Each id can hold one of a server's
 * connections, and adds a row to the servers' table of revoked tickets whenever her tickets are
 * ended (`endTickets`).
 */
export const devicesOfUser = { connected: 100, most: 1000 } as const
/** How long a ticket lasts whose device the servers could not record. */
const unlistedLifetimeMs = 60_000
const unlistedUsersMax = 10_000
/**
 * For how many periods an item is kept, counting its own. A ticket that is issued at the end of
 * that period is valid until the end of the next one. The third period allows for clocks that
 * differ.
 */
const retainedPeriods = 3

export class TicketedDevices {
  readonly #peer: Peer
  readonly #lifetimeMs: number
  readonly #devicesMax: number
  /**
   * For each user, the devices that full servers could not record, with the time of their last
   * ticket. Only this app server can end their tickets.
   */
  readonly #unlisted = new RecentMap<string, Map<string, number>>(unlistedUsersMax)
  /**
   * For each user, the number of `add` calls under way, and the devices that they add. Concurrent
   * calls may not see each other's items, so the limit counts these devices too.
   */
  readonly #adding = new Map<string, { requests: number; readonly peerIds: Set<string> }>()

  constructor(peer: Peer, lifetimeMs: number, devicesMax: number) {
    this.#peer = peer
    this.#lifetimeMs = lifetimeMs
    this.#devicesMax = devicesMax
  }

  /**
   * Records a device, and resolves to how long its ticket may last. An item is written once and
   * never renewed, so most tickets need no write.
   *
   * If the write fails, the device still gets a ticket, because a user must get into a full server
   * to free space there. But other app servers cannot revoke that ticket, so it is short.
   */
  async add(user: string, peerId: string): Promise<number> {
    const adding = this.#adding.get(user) ?? { requests: 0, peerIds: new Set<string>() }
    this.#adding.set(user, adding)
    adding.requests += 1
    try {
      return await this.#add(user, peerId, adding.peerIds)
    } finally {
      if (--adding.requests === 0) this.#adding.delete(user)
    }
  }

  async endTickets(user: string): Promise<void> {
    const items = await this.#itemsOf(devicesListOf(user), majorityOf(this.#peer).read)
    const peerIds = new Set(items.map(peerIdOf))
    // An unlisted device's ticket lasts at most `unlistedLifetimeMs`. After twice that time, it is
    // taken to have expired, and is not revoked.
    for (const [peerId, signedMs] of this.#unlistedOf(user))
      if (signedMs + 2 * unlistedLifetimeMs > Date.now()) peerIds.add(peerId)
    const options = { lifetimeMs: this.#lifetimeMs }
    await Promise.all([...peerIds].map(peerId => this.#peer.expireTickets(peerId, options)))
  }

  async #add(user: string, peerId: string, added: Set<string>): Promise<number> {
    const period = Math.floor(Date.now() / this.#lifetimeMs)
    const list = devicesListOf(user)
    const item = `${peerId}:${period}`
    const items = await this.#itemsOf(list, {})
    if (items.includes(item)) return this.#lifetimeMs
    const known = new Set([...items.map(peerIdOf), ...this.#unlistedOf(user).keys(), ...added])
    if (!known.has(peerId) && known.size >= this.#devicesMax)
      throw new HttpError(
        429,
        'ERR_OVERLOADED',
        `${known.size} devices have had tickets of this user lately. ` +
          `Try again later, or set the session's option devicesMax, up to ${devicesOfUser.most}.`
      )
    added.add(peerId)
    const expiresAt = (period + retainedPeriods) * this.#lifetimeMs
    try {
      await this.#peer.put([list, item], null, '', { expiresAt })
      return this.#lifetimeMs
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_CLOSED') throw error
      this.#unlisted.set(user, this.#unlistedOf(user).set(peerId, Date.now()))
      return Math.min(this.#lifetimeMs, unlistedLifetimeMs)
    }
  }

  /**
   * The user's unlisted devices. Each counts towards her limit of devices, so it is remembered for
   * as long as its item would have lasted, although its ticket ends sooner.
   */
  #unlistedOf(user: string): Map<string, number> {
    const devices = this.#unlisted.get(user) ?? new Map<string, number>()
    for (const [peerId, signedMs] of devices)
      if (signedMs + retainedPeriods * this.#lifetimeMs <= Date.now()) devices.delete(peerId)
    return devices
  }

  async #itemsOf(list: string, quorum: { r?: number; sloppy?: boolean }): Promise<string[]> {
    // This reads far more items than a user may have devices. A device has an item for each period,
    // and requests to several app servers at the same moment can exceed the limit together.
    const { entries } = await this.#peer.range(list, { ...quorum, limit: 10 * devicesOfUser.most })
    return entries.map(({ itemText = '' }) => itemText)
  }
}

const peerIdOf = (item: string): string => item.slice(0, item.lastIndexOf(':'))

export const devicesListOf = (user: string): string => `${reservedKeys.devices}${userInKey(user)}`
