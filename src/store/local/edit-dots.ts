/**
 * Dots for edits of counters, sets and maps. An actor may go on only from its own last edit, or it would overwrite that edit's count.
 *
 * So a device stores its last dot for each such key before the edit is sent. If the value read lacks that dot (a stale read, a failed
 * write, a delete), a new actor begins. Otherwise one actor serves a device across reloads, and the value does not grow.
 */
import { concatBytes, toHex } from '../../core/bytes.ts'
import type { Random } from '../../ports/random.ts'
import type { Storage } from '../../ports/storage.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import { rowCodec, text, uint } from '../../protocol/wire/fields.ts'

export const editRow = rowCodec('an edit dot', { replicaId: text(1, 16), actor: text(2, 16), counter: uint(3) })

export interface EditDot {
  readonly actor: string
  readonly counter: number
}

/** The next dot for a value that has `seen` these actors. Calls for one key must not overlap. */
export async function nextEditDot(
  { storage, random }: { readonly storage: Storage; readonly random: Random },
  replicaId: string,
  key: Uint8Array,
  seen: ReadonlyMap<string, number>
): Promise<EditDot> {
  const row = concatBytes(prefixes.edit, key)
  const fresh = { actor: toHex(random.bytes(8)), counter: 1 }
  try {
    const [stored] = await storage.read([row])
    const last = stored && editRow.decode(stored)
    const dot =
      last?.replicaId === replicaId && seen.get(last.actor) === last.counter ? { actor: last.actor, counter: last.counter + 1 } : fresh
    await storage.write([{ type: 'put', key: row, value: editRow.encode({ replicaId, ...dot }) }])
    return dot
  } catch {
    // A new actor is always safe, and other peers can still take the write.
    return fresh
  }
}
