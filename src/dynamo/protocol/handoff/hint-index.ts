/**
 * The in-memory index of hinted handoff, by target and key. A hint says that this peer *owes* its
 * copy of a key to the target: it has yet to deliver it. `hinted-handoff.ts` extends this class,
 * and does the delivering.
 *
 * A hint is also a storage row, which is written in one batch with the record of its key. So
 * `store` and `remove` only return the row's operation, and the caller adds it to that batch. The
 * index changes at once. `written` reports the end of the batch, and undoes the change if it has
 * failed.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { Counts } from '../../core/containers/counts.ts'
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { hintBytesPerTargetMax, optionalHintsMax } from '../../core/limits.ts'
import { mapped } from '../../core/containers/short-list.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import type { BatchOperation, Effect, ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { decodeNumber, encodeNumber } from '../machine/storage-layout.ts'
import { hintKey, parseHintKey } from './hint-keys.ts'

/** Estimated size of a hint's own row. */
const hintRowBytes = 64

export interface Hint {
  readonly key: Uint8Array
  /** The size of the key, the record's values and the hint's own row. */
  readonly bytes: number
  /** Monotonic time since which the target is owed this key. Not durable. */
  readonly sinceMs: number
  /**
   * What the target is known to hold of the key: exactly this record, or some unknown version. A
   * delivery uses it to leave out values that the target has. It is only in memory, since losing it
   * only makes a delivery larger.
   */
  held: StoredRecord | 'some-version' | undefined
}

export class HintIndex<Dependencies> extends Machine<Dependencies> {
  /** A target's hints are in the order in which they are delivered. */
  readonly targets: Map<PeerId, { readonly hints: Map<string, Hint>; bytes: number }> = new Map()
  /** True when hints were added since deliveries were last started. */
  hasNewHints = false
  /** Bytes of hints for one target. The simulator lowers it. */
  bytesMax: number = hintBytesPerTargetMax
  readonly #targetsByKey = new Counts<string>()
  /** Counts, by target, the removed hints whose deletion is not durable yet. */
  readonly #deleting = new Counts<PeerId>()
  /** An undo log: for each key, the hints that its pending write has replaced. */
  readonly #undo = new Map<
    string,
    { readonly target: PeerId; readonly before: Hint | undefined; readonly isRemoved: boolean }[]
  >()

  waiting(): readonly {
    readonly target: PeerId
    readonly count: number
    readonly bytes: number
  }[] {
    const targets = new Set([...this.targets.keys(), ...this.#deleting.keys()])
    return [...targets].map(target => ({
      target,
      count: this.count(target),
      bytes: this.targets.get(target)?.bytes ?? 0
    }))
  }

  /** A hint that was removed counts until its deletion is durable. */
  count(target: PeerId): number {
    return (this.targets.get(target)?.hints.size ?? 0) + (this.#deleting.get(target) ?? 0)
  }

  find(target: PeerId, key: Uint8Array): Hint | undefined {
    return this.targets.get(target)?.hints.get(toMapKey(key))
  }

  /** Bytes of the key and the values that a hint stands for; 0 without a hint. */
  sizeOf(target: PeerId, key: Uint8Array): number {
    return (this.find(target, key)?.bytes ?? hintRowBytes) - hintRowBytes
  }

  /** True while a hint needs the copy of `key` here. */
  holds(key: Uint8Array): boolean {
    return this.targets.size > 0 && this.#targetsByKey.has(toMapKey(key))
  }

  /**
   * True if the target's hints may grow by `moreBytes`. This limits only *optional* hints. A hint
   * is optional if this peer keeps its copy of the key even without the hint, as a durable owner
   * does. Leaving such a hint out loses no data, because the copy can still be sent later.
   */
  hasCapacity(target: PeerId, moreBytes: number = hintRowBytes): boolean {
    const usedBytes = this.targets.get(target)?.bytes ?? 0
    return usedBytes + moreBytes <= this.bytesMax && this.count(target) < optionalHintsMax
  }

  /** The bytes of a target's hints, and how many more a hint for this record would make them. */
  protected growth(
    target: PeerId,
    key: Uint8Array,
    record: StoredRecord
  ): { readonly used: number; readonly more: number } {
    const more =
      key.length + valueBytes(record) + hintRowBytes - (this.find(target, key)?.bytes ?? 0)
    return { used: this.targets.get(target)?.bytes ?? 0, more }
  }

  /** Takes over a hint row that was found at the start. */
  restore(row: ScannedRow): void {
    const parsed = parseHintKey(row.key)
    if (parsed !== undefined)
      this.#set(parsed.target, toMapKey(parsed.key), {
        key: parsed.key,
        bytes: decodeNumber(row.value),
        sinceMs: this.nowMs,
        held: undefined
      })
  }

  /** Adds hints. Returns their rows, which must be written with the key's row. */
  store(
    targets: readonly PeerId[],
    key: Uint8Array,
    record: StoredRecord,
    held?: Hint['held']
  ): readonly BatchOperation[] {
    return mapped(targets, target => {
      const bytes = key.length + valueBytes(record) + hintRowBytes
      this.hasNewHints = true
      const before = this.find(target, key)
      this.#change(target, key, {
        // The key may be a view of a large message, which a hint must not keep alive for days.
        key: before?.key ?? new Uint8Array(key),
        bytes,
        sinceMs: before?.sinceMs ?? this.nowMs,
        held: held ?? before?.held
      })
      return { type: 'put', key: hintKey(target, key), value: encodeNumber(bytes) }
    })
  }

  /**
   * Call when the pending write of `key` has ended. If it failed, its changes of hints are undone.
   */
  written(key: Uint8Array, isDurable: boolean): void {
    if (this.#undo.size === 0) return
    const name = toMapKey(key)
    for (const { target, before, isRemoved } of this.#undo.get(name)?.reverse() ?? []) {
      assert(!isRemoved || this.#deleting.has(target), 'the deletion of a hint ended twice')
      if (isRemoved) this.#deleting.add(target, -1)
      if (!isDurable) this.#set(target, name, before)
    }
    this.#undo.delete(name)
  }

  /** Removes a hint. Returns the deletion of its row, which must be written with the key's row. */
  protected remove(target: PeerId, key: Uint8Array): BatchOperation {
    this.#change(target, key, undefined)
    this.#deleting.add(target, 1)
    return { type: 'delete', key: hintKey(target, key) }
  }

  /** Moves a hint behind the others of its target, so that it does not block them. */
  protected defer(target: PeerId, key: Uint8Array): void {
    const hints = this.targets.get(target)?.hints
    const hint = this.find(target, key)
    if (hint !== undefined && hints?.delete(toMapKey(key)) === true) hints.set(toMapKey(key), hint)
  }

  #change(target: PeerId, key: Uint8Array, hint: Hint | undefined): void {
    const name = toMapKey(key)
    const undo = this.#undo.get(name) ?? []
    undo.push({ target, before: this.find(target, key), isRemoved: hint === undefined })
    this.#undo.set(name, undo)
    this.#set(target, name, hint)
  }

  #set(target: PeerId, name: string, hint: Hint | undefined): void {
    const entry = this.targets.get(target) ?? { hints: new Map<string, Hint>(), bytes: 0 }
    const before = entry.hints.get(name)
    if (hint === undefined) entry.hints.delete(name)
    else entry.hints.set(name, hint)
    entry.bytes += (hint?.bytes ?? 0) - (before?.bytes ?? 0)
    this.#targetsByKey.add(name, Number(hint !== undefined) - Number(before !== undefined))
    if (entry.hints.size > 0) this.targets.set(target, entry)
    else this.targets.delete(target)
  }
}

/** The events that say that these hints are durable. */
export function hintsStored(targets: readonly PeerId[], key: Uint8Array): readonly Effect[] {
  return mapped(targets, target => ({
    kind: 'report',
    event: { type: 'hint-stored', target, key }
  }))
}
