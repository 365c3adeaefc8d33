/**
 * Guesses which puts of a collection make a new entry. Such a put needs no read of its own: it is
 * sent as a *conditional* put, which the coordinator refuses if it holds the key (`update.ts`).
 *
 * A wrong guess costs a round trip to that coordinator. So a list is guessed to get new entries
 * only until a put finds an entry there, and again once a put finds none.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { listNameOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import type { Outbox } from '../outbox/outbox.ts'

const listsMax = 1024

export class NewEntries {
  readonly #run: Run
  readonly #outbox: Outbox
  /** The lists whose last put has found an entry. */
  readonly #overwritten = new RecentMap<string | undefined, true>(listsMax)

  constructor(run: Run, outbox: Outbox) {
    this.#run = run
    this.#outbox = outbox
  }

  /**
   * True if the put is likely to make a new entry, and its acknowledgements can stand in for its
   * read. A device is left out: it reads nothing for a list that it shows, and must not send a
   * write that its outbox lacks. So is a retry, which only a read can recognise.
   */
  isLikely(key: Uint8Array, request: CheckedRequestOptions): boolean {
    const { named, r, w } = request
    const isOwnCall = request.call === undefined && request.requestId === undefined
    if (this.#outbox.isDevice || !isOwnCall || named.includes('r') || w < r) return false
    if (this.#outbox.has(key) || this.#outbox.takes(key, request)) return false
    const isOverwritten = this.#overwritten.get(listNameOf(toMapKey(key))) === true
    return !isOverwritten && this.#run.protocol.takesConditionalPut(key)
  }

  /** Call when a put has learnt whether its key was there before. */
  found(key: Uint8Array, hasExisted: boolean): void {
    const list = listNameOf(toMapKey(key))
    if (hasExisted) this.#overwritten.set(list, true)
    else this.#overwritten.take(list)
  }
}
