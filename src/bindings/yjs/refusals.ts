/**
 * Follows the writes to a log that the owners refused after their saves had resolved, as can happen
 * to edits that were made offline.
 *
 * A `Doc` cannot take an edit back, and its later edits build on it. If the application discards
 * such a write, those would be stored and yet never be shown to anybody. So when a refusal has
 * ended in whatever way, a `Doc` that has the edit is saved whole.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import type { RefusedWrite } from '../../store/api/sync.ts'
import { parsedName, type ItemName } from './log-items.ts'
import type { DocParts } from './parts.ts'

export interface RefusalEvents {
  /** True if the `Doc` may have the edits of this record. */
  hasMet(name: ItemName): boolean
  saveWhole(): void
  logIsFull(): void
}

export class Refusals {
  #writes: readonly RefusedWrite[] = []
  #isWholeDue = false

  constructor({ peer, log, items, failures, signal }: DocParts, events: RefusalEvents) {
    const isOfLog = ({ keys }: RefusedWrite): boolean =>
      keys.some(key => equalBytes(partsOf(key)?.[0] ?? new Uint8Array(), log))
    const isInDoc = ({ item, values }: RefusedWrite): boolean => {
      const name = parsedName(item)
      return (
        values[0] !== undefined &&
        name?.generation === 0 &&
        (name.writer === items.writer || events.hasMet(name))
      )
    }
    const unsubscribe = peer.refused().subscribe(all => {
      this.#writes = all.filter(isOfLog)
      this.#isWholeDue ||= this.#writes.some(isInDoc)
      const [first] = this.#writes
      if (this.#ofFullLog().length > 0) events.logIsFull()
      if (first !== undefined) return void failures.began('refusal', first.error)
      if (this.#isWholeDue) events.saveWhole()
      this.#isWholeDue = false
      failures.passed('refusal')
    })
    signal.addEventListener('abort', unsubscribe)
  }

  /**
   * Sends again what was refused only because the log had too many items. If that fails, it stays
   * listed.
   */
  madeRoom(): void {
    for (const write of this.#ofFullLog()) write.retry().catch(() => undefined)
  }

  #ofFullLog(): readonly RefusedWrite[] {
    return this.#writes.filter(({ error }) => error.code === 'ERR_LIST_FULL')
  }
}
