/**
 * Turns the copies that the replica is about to drop into kept copies. The replica waits for that,
 * so no crash falls between the two.
 */
import type { StoredRecord } from '../../core/versions/record.ts'
import { valueBytes } from '../../core/versions/record-size.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import type { Drop } from '../../protocol/machine/effect.ts'
import type { LocalView } from './local-view.ts'

export class DroppedCopies {
  readonly #view: Pick<LocalView, 'kept' | 'stored'>
  /** Large copies take turns, so that only one of them is in memory. */
  #large: Promise<unknown> = Promise.resolve()

  constructor(view: Pick<LocalView, 'kept' | 'stored'>) {
    this.#view = view
  }

  /**
   * Resolves when the disk has the kept copy, or no longer claims that the list is whole, or has
   * failed to.
   */
  async keep({ key, record, cause }: Drop): Promise<void> {
    const { kept } = this.#view
    if (cause === 'deleted') return
    await kept.load()
    if (cause === 'maybe-deleted') kept.invalidateListOf(key)
    else if (isWhole(record)) await kept.keepDropped(key, record)
    else {
      const turn = this.#large.then(() => this.#keepLarge(key, record))
      this.#large = turn.catch(() => undefined)
      await turn
    }
    await kept.committed(key)
  }

  /** Large values have rows of their own. */
  async #keepLarge(key: Uint8Array, record: StoredRecord): Promise<void> {
    const { kept, stored } = this.#view
    const whole = kept.hasRoom(valueBytes(record)) ? await stored.replica(key) : undefined
    if (whole?.siblings.length === record.siblings.length) await kept.keepDropped(key, whole)
    else kept.invalidateListOf(key)
  }
}
