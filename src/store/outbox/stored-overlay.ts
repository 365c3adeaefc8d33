/** The outbox as its rows have it, for a page that reads before any tab runs the peer. */
import type { Storage } from '../../ports/storage.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import type { OwnWrites } from '../local/overlay.ts'
import { Entries } from './entries.ts'
import type { RefusalReason } from './entry.ts'
import { decodeEntry } from './entry-row.ts'

/**
 * Delivered writes that the kept copies have are left out, because only a running peer can tell
 * their age.
 */
export async function storedOverlay(rows: Pick<Storage, 'scan'>): Promise<OwnWrites> {
  const entries = new Entries(() => true)
  for await (const row of rows.scan({ prefix: prefixes.outbox })) {
    const entry = decodeEntry(row)
    if (entry !== undefined && (entry.stage !== 'delivered' || entry.isUnread)) entries.add(entry)
  }
  return entries
}

/** True if an entry waits for a server, or was refused for one of these reasons. */
export async function hasUnsentEntries(
  rows: Pick<Storage, 'scan'>,
  refused: readonly RefusalReason[] = []
): Promise<boolean> {
  for await (const row of rows.scan({ prefix: prefixes.outbox })) {
    const { stage, reason } = decodeEntry(row) ?? {}
    if (stage === 'waiting' || stage === 'held' || refused.some(each => each === reason))
      return true
  }
  return false
}
