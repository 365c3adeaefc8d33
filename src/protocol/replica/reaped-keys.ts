/**
 * What was reaped here a short while ago: the context of each reaped record, by key.
 *
 * Owners drop a tombstone one after the other, and messages about the key may still be under way. Without a memory, a comparison with an owner that
 * drops it a moment later would bring the tombstone back, and a repair that was sent before the delete would bring the value back. Whatever the
 * remembered context covers is gone for good; a write that it does not cover is a new one, and is taken.
 *
 * Bounded in time and number, and lost with the process. What arrives after that is judged like any other record.
 */
import { toMapKey } from '../../core/bytes.ts'
import type { CausalContext } from '../../core/versions/causal-context.ts'
import { reapBatchMax, reapedRememberedMax, reapedRememberedMs } from '../../core/limits.ts'
import { recordHash, type StoredRecord } from '../../core/versions/record.ts'
import { Machine } from '../machine/io.ts'
import type { ReapEntry } from '../wire/messages.ts'

/** Records remembered of one key. */
const hashesMax = 8

interface Reaped {
  readonly context: CausalContext
  /** Records that the context covers: the one that was reaped, and those that others were found to hold still, the oldest first. */
  readonly hashes: Set<string>
  readonly untilMs: number
}

export class ReapedKeys extends Machine {
  /** The oldest first. */
  readonly #keys = new Map<string, Reaped>()
  /** Keys that others still hold; past the bound they are left to the next time that they are compared. */
  readonly #held = new Map<string, ReapEntry>()

  add(key: Uint8Array, record: StoredRecord): void {
    const mapKey = toMapKey(key)
    this.#keys.delete(mapKey)
    this.#keys.set(mapKey, { context: record.context, hashes: new Set([recordHash(record)]), untilMs: this.nowMs + reapedRememberedMs })
    for (const [oldest, { untilMs }] of this.#keys) {
      if (this.#keys.size <= reapedRememberedMax && untilMs > this.nowMs) break
      this.#keys.delete(oldest)
    }
  }

  /** The record was not dropped after all. */
  undo(key: Uint8Array): void {
    this.#keys.delete(toMapKey(key))
  }

  /** Everything that was known of a key that was reaped here lately, as a record without siblings. */
  contextOf(key: Uint8Array): StoredRecord | undefined {
    if (this.#keys.size === 0) return undefined
    const reaped = this.#current(key)
    return reaped === undefined ? undefined : { context: reaped.context, siblings: [] }
  }

  /** Another peer still has, or has again, what was reaped here: {@link takeHeldElsewhere} tells the reaper, which asks once more. */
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

  /** True when the record with this hash was reaped here lately, or is covered by one that was. */
  holds(key: Uint8Array, hash: string): boolean {
    return this.#current(key)?.hashes.has(hash) === true
  }

  #current(key: Uint8Array): Reaped | undefined {
    const reaped = this.#keys.get(toMapKey(key))
    return reaped !== undefined && reaped.untilMs > this.nowMs ? reaped : undefined
  }
}
