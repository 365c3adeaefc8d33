/**
 * Deletes all items of lists. Each delete has the context of its read, so a write that the read did not see stays.
 *
 * That takes many calls, and a write that is called meanwhile must not be deleted by them. So it waits until its list is cleared.
 */
import { toMapKey } from '../../core/bytes.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import type { ClearCollectionOptions, ClearOptions, ClearResult } from '../api/clearing.ts'
import type { KeyPart } from '../api/keys.ts'
import type { Peer } from '../api/peer.ts'
import { partBytes } from '../input/key-input.ts'
import { OptionReader } from '../input/option-reader.ts'
import { checkRequestOptions } from '../input/options.ts'
import { textOf } from '../runtime/text.ts'
import type { Link } from '../service/link.ts'

/** Items that are read, and then deleted together. */
const pageItems = 256

export class Clearings {
  readonly #peer: Pick<Peer, 'range'>
  readonly #link: Link
  /** For each list that is being cleared, the end of that, and of all that waits behind it. */
  readonly #queues = new Map<string, Promise<unknown>>()

  constructor(peer: Pick<Peer, 'range'>, link: Link) {
    this.#peer = peer
    this.#link = link
  }

  async deleteList(list: KeyPart, options: ClearOptions | undefined): Promise<ClearResult> {
    new OptionReader('deleteList options', options, ['w', 'timeoutMs', 'signal']).finish()
    return this.#clear([list], { ...options })
  }

  /** Deletes a collection's own entries, and those of the groups that `options` names. `listOf` gives the list of a group. */
  async clearCollection(
    list: string,
    listOf: (group: string) => string,
    options: ClearCollectionOptions | undefined
  ): Promise<ClearResult> {
    const reader = new OptionReader('clear options', options, ['groups', 'w', 'timeoutMs', 'signal'])
    if (!Array.isArray(reader.get('groups') ?? [])) reader.problem('ERR_OPTIONS', 'groups must be an array of names')
    reader.finish()
    const { groups, ...request } = options ?? {}
    return this.#clear([list, ...(groups ?? []).map(listOf)], request)
  }

  /** True while a write of this key has to wait. */
  holdsBack(key: Uint8Array): boolean {
    return this.#queues.size > 0 && this.#queues.has(listOfKey(key))
  }

  /** Begins a write of this key: at once, or after its list is cleared. */
  inTurn<Result>(key: Uint8Array, write: () => Promise<Result>): Promise<Result> {
    if (!this.holdsBack(key)) return write()
    // In an array, so that the next write waits only until this one has begun.
    return this.#after([listOfKey(key)], () => [write()] as const).then(([writing]) => writing)
  }

  #clear(given: readonly KeyPart[], options: ClearOptions): Promise<ClearResult> {
    const lists = given.map(partBytes)
    const { timeoutMs, signal } = options
    return this.#after(lists.map(toMapKey), async () => {
      let [deleted, isKept] = [0, false]
      let list = lists[0] as Uint8Array
      try {
        // A list that cannot be read stops the call before anything is deleted.
        if (lists.length > 1) for (list of lists) await this.#peer.range(list, { limit: 1, timeoutMs, signal })
        for (list of lists) {
          let next: Uint8Array | undefined
          do {
            const page = await this.#peer.range(list, { from: next, limit: pageItems, timeoutMs, signal })
            const request = checkRequestOptions(this.#link.options, 'delete', options)
            const deletes = page.entries.map(async ({ key, context }) => {
              if ((await this.#link.call('delete', request, key, context, request)).existed) deleted++
            })
            // All deletes of the page end before an error is thrown, so that nothing goes on behind the caller's back.
            await Promise.allSettled(deletes)
            await Promise.all(deletes)
            isKept ||= page.from === 'kept'
            next = page.next
          } while (next !== undefined)
        }
      } catch (error) {
        throw isStoreError(error) ? stoppedAt(textOf(list), deleted, error) : error
      }
      return { deleted, from: isKept ? 'kept' : 'owners' }
    })
  }

  /** Takes a step after all that is queued for these lists. */
  #after<Result>(lists: readonly string[], step: () => Result | Promise<Result>): Promise<Result> {
    const ended: Promise<Result> = Promise.allSettled(lists.flatMap(list => this.#queues.get(list) ?? []))
      .then(step)
      .finally(() => {
        for (const list of lists) if (this.#queues.get(list) === ended) this.#queues.delete(list)
      })
    for (const list of lists) this.#queues.set(list, ended)
    return ended
  }
}

function stoppedAt(list: string | undefined, deleted: number, cause: StoreError): StoreError {
  const { code, message, outcome, details } = cause
  const why = code === 'ERR_NOT_KNOWN_YET' ? 'This device has never read that list. Try again when it is online.' : message
  return new StoreError(code, `The list in details.list was not cleared, after ${deleted} deletes. ${why}`, {
    cause,
    outcome: deleted > 0 ? 'indeterminate' : outcome,
    details: { ...details, list, deleted }
  })
}

/** Empty for a key that is no item of a list. */
function listOfKey(key: Uint8Array): string {
  return toMapKey(partsOf(key)?.[0] ?? new Uint8Array(0))
}
