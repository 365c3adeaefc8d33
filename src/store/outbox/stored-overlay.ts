/** The outbox as its rows have it, for a page that reads before any tab runs the peer. */
import type { Storage } from '../../ports/storage.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import type { OwnWrites } from '../local/overlay.ts'
import { Entries } from './entries.ts'
import { decodeEntry } from './entry-row.ts'

/** Delivered writes are left out. The kept copies have them, and only a running peer can tell their age. */
export async function storedOverlay(rows: Pick<Storage, 'scan'>): Promise<OwnWrites> {
  const entries = new Entries(() => true)
  for await (const row of rows.scan({ prefix: prefixes.outbox })) {
    const entry = decodeEntry(row)
    if (entry !== undefined && entry.stage !== 'delivered') entries.add(entry)
  }
  return entries
}

/** True if an entry waits for a server. */
export async function hasUnsentEntries(rows: Pick<Storage, 'scan'>): Promise<boolean> {
  for await (const row of rows.scan({ prefix: prefixes.outbox })) {
    const stage = decodeEntry(row)?.stage
    if (stage === 'waiting' || stage === 'held') return true
  }
  return false
}
