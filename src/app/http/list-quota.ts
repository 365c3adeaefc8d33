/**
 * Enforces `itemsMax` for HTTP writes: the number of items that a login's permission (*grant*)
 * allows in one list. The peers that store the list see only this server's peer and not its users,
 * so the items are counted here.
 *
 * A write that adds an item holds the list's mutex while it counts and writes. That mutex is local
 * to this process, so two writers at different servers may both take the last free place, and
 * exceed the quota. The `itemsMax` in a page's ticket has the same weakness.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { itemsMaxOf, type Grant } from '../../dynamo/core/members/grants.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { Peer } from '../../store/api/peer.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { stepBytes, stepItems } from './pages.ts'

export class ListQuota {
  readonly #peer: Peer
  readonly #mutex = new KeyedMutex<string>()

  constructor(peer: Peer) {
    this.#peer = peer
  }

  /**
   * Makes a write that may add `key` to its list. The list is counted in several range reads, and
   * `onRead` is called for each, so that the caller can charge it to the user's rate limit. Throws
   * `ERR_LIST_FULL`.
   */
  async adding<Result>(
    grants: readonly Grant[],
    key: Uint8Array,
    onRead: () => void,
    write: () => Promise<Result>
  ): Promise<Result> {
    const itemsMax = itemsMaxOf(grants, key)
    const list = partsOf(key)?.[0]
    if (itemsMax === undefined || list === undefined || (await this.#exists(key))) return write()
    return this.#mutex.run(toMapKey(list), async () => {
      // An earlier holder of the mutex may have added this very item.
      if (!(await this.#hasAtLeast(list, itemsMax, onRead)) || (await this.#exists(key)))
        return write()
      throw new StoreError(
        'ERR_LIST_FULL',
        `The list has as many items as this login allows (${itemsMax}). Delete one first.`
      )
    })
  }

  async #exists(key: Uint8Array): Promise<boolean> {
    return (await this.#peer.get(key)).values.length > 0
  }

  async #hasAtLeast(list: Uint8Array, items: number, onRead: () => void): Promise<boolean> {
    let missing = items
    let from: Uint8Array | undefined
    do {
      onRead()
      const { entries, next, isWhole } = await this.#peer.range(list, {
        from,
        firstPage: {},
        limit: Math.min(missing, stepItems),
        bytesMax: stepBytes
      })
      if (!isWhole)
        throw new StoreError(
          'ERR_NOT_KNOWN_YET',
          'The items of this list cannot be counted while its owners are away.'
        )
      missing -= entries.length
      from = next
    } while (missing > 0 && from !== undefined)
    return missing <= 0
  }
}
