/**
 * The limit on the accounted bytes of a storage. A migration lifts it while it holds old and new
 * rows side by side.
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

  /** Why the storage may not grow from `bytes` by `growth`, or `undefined` when it may. */
  refuse(bytes: number, growth: number, reserveShare: number): StoreError | undefined {
    return this.#isLifted ? undefined : refuseBeyond(this.bytesMax)(bytes, growth, reserveShare)
  }

  async liftedFor(work: () => Promise<void>): Promise<void> {
    this.#isLifted = true
    try {
      await work()
    } finally {
      this.#isLifted = false
    }
  }
}
