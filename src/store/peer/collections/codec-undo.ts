/**
 * Recognises the undo of a delete in a collection with a codec. Ada deletes a guest's door code by
 * mistake, and puts it back. A put that names no expiry would make that code permanent, so it is
 * refused (`named-expiry.ts`). For that, a page remembers a checksum of each expiring value that it
 * has just deleted. A data type remembers the whole entry (`../../crdt/deleted-entries.ts`).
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

  /** The format of the entry under `key`, with this memory. */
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
        const expiresAtMs = keptExpiryMs(siblings)
        if (hasValue(siblings)) this.#deleted.take(JSON.stringify(key))
        if (expiresAtMs === 0) return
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
