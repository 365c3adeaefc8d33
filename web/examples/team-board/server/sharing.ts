/**
 * Who may use which board. A user's list of boards is the record of that, and each of their tickets
 * is made from it.
 */
import { flag, issueTicket, text, type Peer } from 'dynamesh'
import { accountOf } from '../accounts.ts'
import { boardsOf, cluster, grantsOf, newId, type Board } from '../model.ts'
import { Refusal } from './refusal.ts'

const lifetimeMs = 3_600_000
/** A ticket holds about a thousand grants. */
const boardsMax = 200

export class Sharing {
  readonly #peer: Peer
  readonly #key: string
  #turn: Promise<unknown> = Promise.resolve()

  constructor(peer: Peer, key: string) {
    this.#peer = peer
    this.#key = key
  }

  async ticketFor(user: string, peerId: string): Promise<string> {
    if (!/^\w{52}$/.test(peerId)) throw new Refusal(400, 'That is no peer id.')
    const users = this.#peer.collection('device-users', { of: text() })
    return this.#inTurn(async () => {
      const { value: known = user } = await users.get(peerId)
      if (known !== user) throw new Refusal(403, 'This device belongs to another user.')
      const expiresAt = Date.now() + 2 * lifetimeMs
      await Promise.all([
        users.put(peerId, user, { expiresAt }),
        this.#devicesOf(user).put(peerId, true, { expiresAt })
      ])
      return issueTicket(this.#key, {
        cluster,
        peerId,
        lifetimeMs,
        grants: grantsOf(user, await boardsOf(this.#peer, user).keys())
      })
    })
  }

  /** After a failure, a call with the same `id` makes no second board. */
  async create(owner: string, name: unknown, id = newId()): Promise<string> {
    if (typeof name !== 'string' || name.trim() === '' || name.length > 80)
      throw new Refusal(400, 'A name has 1 to 80 characters.')
    await this.#inTurn(async () => {
      await this.#checkRoom(owner)
      await boardsOf(this.#peer, owner).put(id, { name: name.trim(), owner, members: [owner] })
    })
    await this.#endTickets(owner)
    return id
  }

  /** Shares a board, or unshares it. After a failure, the same call completes what was begun. */
  async setMember(owner: string, id: string, member: string, isMember: boolean): Promise<void> {
    if (accountOf(member) === undefined || member === owner)
      throw new Refusal(400, 'Choose another account.')
    await this.#inTurn(async () => {
      const { value: old } = await boardsOf(this.#peer, owner).get(id)
      if (old?.owner !== owner) throw new Refusal(403, 'Only the owner of a board can share it.')
      const others = old.members.filter(user => user !== member)
      const board: Board = { ...old, members: isMember ? [...others, member] : others }
      await (isMember ? this.#checkRoom(member) : boardsOf(this.#peer, member).delete(id))
      for (const user of board.members) await boardsOf(this.#peer, user).put(id, board)
    })
    await this.#endTickets(member)
  }

  /** The user's devices are told, and fetch tickets with the new grants. */
  async #endTickets(user: string): Promise<void> {
    const devices = await this.#devicesOf(user).keys()
    await Promise.all(devices.map(peerId => this.#peer.expireTickets(peerId, { lifetimeMs })))
  }

  async #checkRoom(user: string): Promise<void> {
    const boards = await boardsOf(this.#peer, user).keys()
    if (boards.length >= boardsMax)
      throw new Refusal(409, `An account has at most ${boardsMax} boards.`)
  }

  #devicesOf(user: string) {
    return this.#peer.collection('devices', { of: flag() }).in(user)
  }

  /**
   * One step at a time, so that no ticket is signed with grants that have changed since they were
   * read.
   */
  #inTurn<Result>(step: () => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(step)
    this.#turn = result.catch(() => undefined)
    return result
  }
}
