/**
 * Keeps the undo of a delete from making an expiring value permanent. Say that a guest's door code
 * expires on Sunday. Ada deletes it by mistake, and puts the same value back without naming an
 * expiry. The entry is empty by then, so her put looks like a new value that never expires.
 *
 * So a page remembers the checksum and the expiry of each value that it has just deleted.
 * If the same value is soon put under the same key, this memory reports the old expiry. The caller
 * then refuses the put, unless Ada names an expiry (`mustNameExpiryOfUndo` in `named-expiry.ts`).
 * Any other put is let through. The undo of a value without an expiry is reported too, so that it
 * takes an expiry which somebody has named meanwhile (`dynamo/core/versions/put-expiry.ts`).
 *
 * A collection stores its values either by a *codec*, which is the app's own encoding to bytes, or
 * as a *data type*, which is a CRDT. This file is for codecs. For a data type, the page remembers
 * the whole deleted entry elsewhere (`../../crdt/deleted-entries.ts`).
 */
import { crc32 } from '../../../dynamo/core/bytes/crc32.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { editedEntriesMax } from '../../../dynamo/core/limits.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { Codec } from '../../api/collections.ts'
import { isRecent } from '../../crdt/moves.ts'
import { hasValue } from '../mirror/edits.ts'
import type { Format } from './formats.ts'

interface Deleted {
  readonly checksum: number
  readonly expiresAtMs: number
  readonly atMs: number
}

export class CodecUndo {
  readonly #deleted = new RecentMap<string, Deleted>(editedEntriesMax)

  /**
   * Adds this memory to a *format*, the object through which a collection turns an entry's siblings
   * into a value, and a value into bytes (`formats.ts`). The result serves the entry under `key`.
   * Its `noteDelete` is called with the siblings that a delete removes. Its `expiryOfUndone`
   * returns the old expiry if a put of `value` undoes that delete.
   */
  of<Value>(
    key: readonly string[],
    format: Format<Value>,
    codec: Codec<Value>,
    nowMs: () => number
  ): Format<Value> {
    const checksumOf = (value: unknown): number => crc32(codec.encode(value as Value))
    return {
      ...format,
      noteDelete: siblings => {
        if (!hasValue(siblings)) return
        this.#deleted.take(JSON.stringify(key))
        const expiresAtMs = keptExpiryMs(siblings)
        try {
          const checksum = checksumOf(format.read(siblings).value)
          this.#deleted.set(JSON.stringify(key), { checksum, expiresAtMs, atMs: nowMs() })
        } catch {
          // Nobody can put back a value that cannot be encoded.
        }
      },
      expiryOfUndone: (siblings, value) => {
        if (this.#deleted.size === 0 || hasValue(siblings)) return undefined
        const deleted = this.#deleted.get(JSON.stringify(key))
        const isUndo = isRecent(deleted?.atMs, nowMs()) && deleted?.checksum === checksumOf(value)
        return isUndo ? deleted.expiresAtMs : undefined
      }
    }
  }
}
