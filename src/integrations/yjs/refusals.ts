/**
 * Follows the writes of a document that the owners have refused. They wait in `peer.refused()`.
 *
 * A `Doc` cannot take an edit back, and its later edits build on it. If the application discards a
 * refused write, the later edits would be stored, and yet nobody else could apply them. So when a
 * refusal has ended in whatever way, a `Doc` that has the edit is saved whole.
 *
 * A document is stored as a key and a *log*, which is a list of items (`log-items.ts`). An item of
 * generation 0 holds edits, and one of a higher generation holds a snapshot. The key's value, the
 * *manifest*, says which of the items are valid (`manifest.ts`). A *sync* is what connects one open
 * `Doc` to that key and log.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { RefusedWrite } from '../../store/api/sync.ts'
import { parsedName, type ItemName } from './log-items.ts'
import type { DocDependencies } from './dependencies.ts'

/**
 * How often a write that was refused with `ERR_MAX_KEYS` is retried. The servers do not announce
 * that they have space again.
 */
const fullRetryMs = 16_000

export interface RefusalEvents {
  /** True if the `Doc` may have the edits of this item. */
  hasApplied(name: ItemName): boolean
  saveWhole(): void
  /** The owners have refused a write of the document's manifest. */
  keyIsRefused(): void
  /** The log has as many items as the user's grant allows, so it needs a compaction. */
  logIsFull(): void
}

export class Refusals {
  readonly #dependencies: DocDependencies
  #mustSaveWhole = false
  #cancelRetry: (() => void) | undefined

  constructor(dependencies: DocDependencies, events: RefusalEvents) {
    const { peer, key, items, failures, signal } = dependencies
    this.#dependencies = dependencies
    const isOfKey = ({ keys }: RefusedWrite): boolean =>
      keys.some(refusedKey => equalBytes(refusedKey, key))
    /**
     * True for a refused save of edits that the `Doc` has: this sync has written them, or the `Doc`
     * has applied them. Deletes and snapshots bring no new edits, and do not count.
     */
    const isInDoc = ({ item, values }: RefusedWrite): boolean => {
      const name = parsedName(item)
      return (
        values[0] !== undefined &&
        name?.generation === 0 &&
        (name.writer === items.writer || events.hasApplied(name))
      )
    }
    const unsubscribe = peer.refused().subscribe(() => {
      const writes = this.#writes()
      const [first] = writes
      if (writes.some(isOfKey)) events.keyIsRefused()
      // A refused manifest counts too, because the `Doc`'s items are valid only if it lists them.
      this.#mustSaveWhole ||= writes.some(write => isOfKey(write) || isInDoc(write))
      if (this.#refusedWith('ERR_LIST_FULL').length > 0) events.logIsFull()
      if (this.#refusedWith('ERR_MAX_KEYS').length > 0) this.#retryLater()
      if (first !== undefined) {
        failures.raise('refusal', first.error)
        return
      }
      // No refused write is left.
      if (this.#mustSaveWhole) events.saveWhole()
      this.#mustSaveWhole = false
      failures.clear('refusal')
    })
    signal.addEventListener('abort', () => {
      unsubscribe()
      this.#cancelRetry?.()
    })
  }

  /** The error of the oldest refused write. It is known after the sync has stopped, too. */
  get error(): StoreError | undefined {
    return this.#writes()[0]?.error
  }

  /** Sends again what was refused for this reason. If that fails, it stays listed. */
  retry(code: StoreError['code']): void {
    for (const write of this.#refusedWith(code)) write.retry().catch(() => undefined)
  }

  #retryLater(): void {
    this.#cancelRetry ??= this.#dependencies.environment.schedule(fullRetryMs, () => {
      this.#cancelRetry = undefined
      this.retry('ERR_MAX_KEYS')
    })
  }

  #writes(): readonly RefusedWrite[] {
    const { peer, isOwnKey } = this.#dependencies
    return peer
      .refused()
      .snapshot()
      .filter(({ keys }) => keys.some(isOwnKey))
  }

  #refusedWith(code: StoreError['code']): readonly RefusedWrite[] {
    return this.#writes().filter(({ error }) => error.code === code)
  }
}
