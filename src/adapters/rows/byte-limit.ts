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
   * Returns `ERR_QUOTA` if a storage of `bytes` may not grow by `growth`, and otherwise
   * `undefined`. Beyond the limit there is a reserve for urgent writes, such as deletes.
   * `reserveShare`, from 0 to 1, says how much of that reserve this write may use.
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
