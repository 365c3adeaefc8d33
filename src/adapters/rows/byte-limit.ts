/**
 * The limit on the bytes of keys and values in a storage on LevelDB or IndexedDB. It can be lifted
 * for a while. A migration needs that, because it holds old and new rows side by side, and would
 * otherwise fail in a storage that is nearly full.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import { refuseBeyond } from './commit-plan.ts'

export class ByteLimit {
  /** `undefined` for no limit. */
  readonly bytesMax: number | undefined
  #isLifted = false

  constructor(bytesMax: number | undefined) {
    this.bytesMax = bytesMax
  }

  /**
   * Returns the error that refuses a growth from `bytes` by `growth`, or `undefined` if the storage
   * may grow. The write may use the fraction `reserveShare` of a reserve beyond the limit.
   */
  refuse(bytes: number, growth: number, reserveShare: number): StoreError | undefined {
    return this.#isLifted ? undefined : refuseBeyond(this.bytesMax)(bytes, growth, reserveShare)
  }

  /** Runs `work`. Until it has ended, no write is refused, whoever makes it. */
  async liftedFor(work: () => Promise<void>): Promise<void> {
    this.#isLifted = true
    try {
      await work()
    } finally {
      this.#isLifted = false
    }
  }
}
