/**
 * Keeps one peer's writes of a key in order while they wait for an overload to end
 * (`overload-retries.ts`).
 *
 * Ada saves 1, an overloaded server refuses it, and the write *pauses* before its retry. The
 * overload ends, and she saves 2, which would be stored at once. The retry of 1 would then get the
 * later time, and last-write-wins would show Ben 1. So a write waits for the paused writes of its
 * key that were made before it.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'

export interface OrderedWrite {
  readonly key: Uint8Array
  /** The position of the call among all calls, in the order in which they were made. */
  readonly sequenceNumber: number
  /** True once an overload has refused an attempt of the write. */
  isRefused: boolean
  /** The functions that wake the later writes when the call ends. */
  readonly waiters: Set<() => void>
}

export class PausedWrites {
  readonly #byKey = new Map<string, Set<OrderedWrite>>()

  /**
   * Call when a write begins to pause, either because it was refused, or because it waits for an
   * earlier write. The write is registered, so that later writes of the key wait for it too.
   *
   * A write that merely waits is registered only while the key still has a refused write.
   * Otherwise, on a busy key, each new write would queue behind a waiting one, and the queue would
   * last long after the overload.
   */
  paused(write: OrderedWrite): void {
    const mapKey = toMapKey(write.key)
    const writes = this.#byKey.get(mapKey) ?? new Set()
    if (write.isRefused || [...writes].some(each => each.isRefused))
      this.#byKey.set(mapKey, writes.add(write))
  }

  /** Call when a write has succeeded or finally failed. It wakes those that wait for it. */
  ended(write: OrderedWrite): void {
    if (this.#byKey.size === 0) return
    const mapKey = toMapKey(write.key)
    const writes = this.#byKey.get(mapKey)
    writes?.delete(write)
    if (writes?.size === 0) this.#byKey.delete(mapKey)
    for (const wake of write.waiters) wake()
  }

  /** Returns the latest paused write of the same key that was made before this one. */
  before({ key, sequenceNumber }: OrderedWrite): OrderedWrite | undefined {
    if (this.#byKey.size === 0) return undefined
    let latest: OrderedWrite | undefined
    for (const write of this.#byKey.get(toMapKey(key)) ?? []) {
      const isEarlier = write.sequenceNumber < sequenceNumber
      if (isEarlier && write.sequenceNumber > (latest?.sequenceNumber ?? 0)) latest = write
    }
    return latest
  }
}
