/**
 * Dots for edits of counters, sets and maps. An actor may go on only from its own last edit, or it would overwrite that edit's count.
 *
 * So a device stores its last dot for each such key before the edit is sent. If the value read lacks that dot (a stale read, a failed
 * write, a delete), a new actor begins. Otherwise one actor serves a device across reloads, and the value does not grow.
 */
import { concatBytes, toHex } from '../core/bytes.ts'
import type { Random } from '../ports/random.ts'
import type { Storage } from '../ports/storage.ts'
import { prefixes } from '../protocol/machine/storage-layout.ts'
import { textOf, utf8 } from './text.ts'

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
    const [replica, actor = '', last] = (stored && textOf(stored))?.split(' ') ?? []
    const dot = replica === replicaId && seen.get(actor) === Number(last) ? { actor, counter: Number(last) + 1 } : fresh
    await storage.write([{ type: 'put', key: row, value: utf8(`${replicaId} ${dot.actor} ${dot.counter}`) }])
    return dot
  } catch {
    // A new actor is always safe, and other peers can still take the write.
    return fresh
  }
}
