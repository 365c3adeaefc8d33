/** A read-only view of the stored outbox, for a page that reads before any tab runs the peer. */
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { OwnWrites } from '../local/overlay.ts'
import { Entries } from './entries.ts'
import type { RefusalReason } from './entry-state.ts'
import { decodeEntry } from './entry-row.ts'

/**
 * Delivered writes are shown too, because a page may end before it has stored their cached copies.
 * One from more than half a grace period ago may have been deleted and reaped, and is not shown.
 */
export async function storedOverlay(
  rows: Pick<Storage, 'scan'>,
  wallMs: number,
  tombstoneGraceMs: number
): Promise<OwnWrites> {
  const entries = new Entries(
    ({ receipt }) => Math.abs(wallMs - (receipt?.wallMs ?? 0)) >= tombstoneGraceMs / 2
  )
  for await (const row of rows.scan({ prefix: prefixes.outbox })) {
    const entry = decodeEntry(row)
    if (entry !== undefined) entries.add(entry)
  }
  return entries
}

/** True if an entry waits for a server, or was refused for one of these reasons. */
export async function hasUnsentEntries(
  rows: Pick<Storage, 'scan'>,
  refused: readonly RefusalReason[] = []
): Promise<boolean> {
  for await (const row of rows.scan({ prefix: prefixes.outbox })) {
    const state = decodeEntry(row)?.state
    if (state?.stage === 'waiting' || state?.stage === 'held') return true
    if (state?.stage === 'refused' && refused.includes(state.reason)) return true
  }
  return false
}
