/**
 * A durable counter for *epochs*, as in Riak's per-key actor epochs. Whenever this peer creates its
 * copy of a key, `replica-operation.ts` takes a new epoch for it. The epoch is part of the actor id
 * under which this peer's writes appear in that key's vector clock.
 *
 * Say that Ada writes a key as version Ada:1. The key is deleted, and she drops her copy, but Ben
 * still has the tombstone. If she wrote the key again as Ada:1, Ben would take the new value for
 * the deleted one, and drop it. With a new epoch she writes as another actor, so no version is
 * reused.
 *
 * Epochs are reserved (*leased*) in storage a block at a time, so that a new copy costs no extra
 * write. No crash makes an epoch repeat: the end of a block is durable before its first epoch is
 * used, and a restart begins after the last block.
 *
 * If damage to the storage loses the lease, the peer takes a new replica id, which is also part of
 * the actor id. Its epochs then begin above the highest one among the copies that it still has.
 */
import { assert } from '../../core/errors.ts'
import { epochLeaseSize } from '../../core/limits.ts'
import type { StorageFailure } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { epochLeaseKey } from '../machine/meta-rows.ts'
import { encodeNumber } from '../machine/storage-layout.ts'
import type { Replica } from './replica.ts'

export class EpochLease extends Machine<{ readonly replica: Replica }> {
  #next: number
  #limit: number
  #renewing = false

  /** `leased` is the first epoch that was never leased, as read from {@link epochLeaseKey}. */
  constructor(dependencies: { readonly io: Io; readonly replica: Replica }, leased: number) {
    super(dependencies)
    this.#next = leased
    this.#limit = leased
  }

  /** The epoch that will be given out next. It is higher than that of every existing copy. */
  get next(): number {
    return this.#next
  }

  /**
   * Returns an epoch for a new copy, or `undefined` if the caller must wait until the next block is
   * durable. That block is requested when half of one is left, so waits are rare.
   */
  take(): number | undefined {
    if (this.#limit - this.#next < epochLeaseSize / 2) this.renew()
    if (this.#next >= this.#limit) return undefined
    const epoch = this.#next
    this.#next += 1
    return epoch
  }

  /** Leases a further block, unless that is under way. */
  renew(): void {
    if (this.#renewing) return
    this.#renewing = true
    const blockEnd = this.#limit + epochLeaseSize
    const value = encodeNumber(blockEnd)
    const ended = (failure: StorageFailure | undefined): void => {
      this.#renewing = false
      if (failure === undefined) this.#limit += epochLeaseSize
      assert(this.#limit <= blockEnd, 'epochs are given out beyond the lease on the disk')
      this.dependencies.replica.resume(failure)
    }
    const batch = [{ type: 'put', key: epochLeaseKey, value }] as const
    this.io.emit({ kind: 'write', batch, done: () => ended(undefined), fail: ended })
  }
}
