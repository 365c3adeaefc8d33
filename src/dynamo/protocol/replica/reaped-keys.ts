/**
 * A short memory of the deleted keys whose tombstones this peer has just garbage-collected, or
 * *reaped*. It keeps each tombstone's causal context (its vector clock), and `replica-operation.ts`
 * merges incoming records against that context as if the tombstone were still stored.
 *
 * Owners drop a tombstone one after the other, and messages about the key may still be in flight.
 * Say that Ada has dropped hers, and Ben has not yet. Ben could send her the tombstone again, and a
 * delayed repair could bring her the deleted value. So she ignores a write that the remembered
 * context covers. Any other write is new, and is stored.
 *
 * This memory is bounded in time and size, and lost at a restart. Once a key is forgotten here, a
 * tombstone that still arrives is stored and reaped again. A deleted value that still arrives is
 * recognised by the durable record of its delete (`graves.ts`).
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { CausalContext } from '../../core/versions/causal-context.ts'
import { reapBatchMax, reapedRememberedMax, reapedRememberedMs } from '../../core/limits.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import { Machine } from '../machine/io.ts'
import type { ReapEntry } from '../wire/messages.ts'

/** The most record hashes that are remembered for one key. */
const hashesMax = 8

interface Reaped {
  readonly context: CausalContext
  /**
   * Hashes of the reaped record and of covered records that other peers still held, oldest first.
   */
  readonly hashes: Set<string>
  readonly untilMs: number
}

export class ReapedKeys extends Machine {
  /** The reaped keys, oldest first. */
  readonly #keys = new Map<string, Reaped>()
  /**
   * Reaped keys that other peers still hold, for the reaper to try again. A key beyond the limit is
   * left out, and anti-entropy finds it again.
   */
  readonly #held = new Map<string, ReapEntry>()

  add(key: Uint8Array, record: StoredRecord): void {
    const mapKey = toMapKey(key)
    this.#keys.delete(mapKey)
    this.#keys.set(mapKey, {
      context: record.context,
      hashes: new Set([recordHash(record)]),
      untilMs: this.nowMs + reapedRememberedMs
    })
    for (const [oldest, { untilMs }] of this.#keys) {
      if (this.#keys.size <= reapedRememberedMax && untilMs > this.nowMs) break
      this.#keys.delete(oldest)
    }
  }

  /** Takes back an `add`. Call it if the tombstone was not dropped after all. */
  undo(key: Uint8Array): void {
    this.#keys.delete(toMapKey(key))
  }

  /** The context of a recently reaped key, as a record without siblings. */
  contextOf(key: Uint8Array): StoredRecord | undefined {
    if (this.#keys.size === 0) return undefined
    const reaped = this.#current(key)
    return reaped === undefined ? undefined : { context: reaped.context, siblings: [] }
  }

  /**
   * Call when another peer still holds a tombstone that was reaped here. The reaper
   * (`../anti-entropy/tombstone-reaper.ts`) collects such keys by {@link takeHeldElsewhere}, and
   * asks the owners once more to drop them.
   */
  heldElsewhere(key: Uint8Array, record: StoredRecord): void {
    const reaped = this.#current(key)
    if (reaped === undefined) return
    const hash = recordHash(record)
    reaped.hashes.add(hash)
    for (const oldest of reaped.hashes) {
      if (reaped.hashes.size <= hashesMax) break
      reaped.hashes.delete(oldest)
    }
    if (this.#held.size < reapBatchMax) this.#held.set(toMapKey(key), { key, hash })
  }

  takeHeldElsewhere(): readonly ReapEntry[] {
    const held = [...this.#held.values()]
    this.#held.clear()
    return held
  }

  /**
   * True when the record with this hash was reaped here lately, or is covered by one that was. If
   * the owners reap that record again, this peer can then agree although it no longer stores it.
   */
  holds(key: Uint8Array, hash: string): boolean {
    return this.#current(key)?.hashes.has(hash) === true
  }

  #current(key: Uint8Array): Reaped | undefined {
    const reaped = this.#keys.get(toMapKey(key))
    return reaped !== undefined && reaped.untilMs > this.nowMs ? reaped : undefined
  }
}
