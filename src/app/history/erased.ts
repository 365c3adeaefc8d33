/**
 * Tells whether an entry's team is deleted or its user is erased. Such an entry must get no new
 * record in its history (its audit log), and no call of a hook (the app's trigger after a write).
 * Both would copy its data again.
 *
 * Erasing a user stores a *lockout*, a record that says which of her data is erased. It always
 * covers her private collections. If its flag `entries` is set, it also covers the entries that she
 * has authored in shared collections. The id of such an entry ends in her name.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { Peer } from '../../store/api/peer.ts'
import { userOfId } from '../../store/support/own-id.ts'
import { userOfKey } from '../../store/support/user-name.ts'
import { majorityOf } from '../agree/paxos.ts'
import { erasedKeyOfHash, lockoutIn } from '../members/erasure-orders.ts'
import { aboutId, teamListOf } from '../members/stored.ts'
import type { CheckedCollection } from '../model/checked-model.ts'
import { hashOf, teamOfName } from '../model/ids.ts'

interface EntryName extends Pick<CheckedCollection, 'audience'> {
  readonly list: string
  readonly id: string
}

/**
 * How long an answer is cached. That is safe, because an erasure waits longer than this between the
 * lockout and deleting the data.
 */
const cacheMs = 1000

export class ErasedEntries {
  readonly #peer: Peer
  readonly #signal: AbortSignal | undefined
  readonly #cache = new RecentMap<string, { atMs: number; answer: Promise<boolean> }>(1024)

  constructor(peer: Peer, signal?: AbortSignal) {
    this.#peer = peer
    this.#signal = signal
  }

  async has({ list, id, audience }: EntryName, nowMs: number): Promise<boolean> {
    const team = audience === 'team' ? teamOfName(list) : undefined
    if (team !== undefined && (await this.#cached(team, nowMs, () => this.#isDeleted(team))))
      return true
    const isPrivate = audience === 'private'
    const scope = list.split(/[:/]/)[1] ?? ''
    const user = isPrivate ? userOfKey(scope) : userOfId(id)
    if (user === undefined && !isPrivate) return false
    // The key of a user's lockout is made from the hash of her name. Ada's private list is named
    // after its collection and her scope, which is normally her escaped name. If that name is too
    // long, the scope is `=HASH`. Then `user` is `undefined`, and the hash is what follows the `=`.
    const key = erasedKeyOfHash(user === undefined ? scope.slice(1, 64) : hashOf(user))
    return this.#cached(key + isPrivate, nowMs, async () => {
      const options = { ...majorityOf(this.#peer).read, signal: this.#signal }
      const lock = lockoutIn((await this.#peer.get(key, options)).values)
      return lock !== undefined && (isPrivate || lock.entries)
    })
  }

  async #isDeleted(team: string): Promise<boolean> {
    const options = { ...majorityOf(this.#peer).read, signal: this.#signal }
    const { value: about } = await teamListOf(this.#peer, team).get(aboutId, options)
    // A team's list of members has a row `about` with the team's name. Deleting the team keeps the
    // row, but removes the name from it. Nothing else removes the name.
    return about !== undefined && about.name === undefined
  }

  #cached(name: string, nowMs: number, ask: () => Promise<boolean>): Promise<boolean> {
    const known = this.#cache.get(name)
    if (known !== undefined && Math.abs(nowMs - known.atMs) < cacheMs) return known.answer
    const answer = ask()
    this.#cache.set(name, { atMs: nowMs, answer })
    return answer
  }
}
