/**
 * Reads the *outbox*, the device's queue of unsent writes, straight from the database, for callers
 * that have no running peer. Nothing here writes.
 *
 * Say that Ada edits a task offline, and reloads. Her page draws from the database before the peer
 * has started (`peer/tabs/early-reads.ts`). The cached copy of the task lacks her edit, so the page
 * needs the *overlay*: her own writes, which are shown on top of the cached copies.
 */
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { OwnWrites } from '../local/overlay.ts'
import { Entries } from './entries.ts'
import type { RefusalReason } from './entry-state.ts'
import { decodeEntry } from './entry-row.ts'

/**
 * Loads the overlay. It includes acknowledged writes, because a page may have ended before it
 * stored them in the cache.
 *
 * But it hides an old acknowledged write. Say that Ada writes a task, and Ben later deletes it.
 * After `tombstoneGraceMs` his tombstone may be garbage-collected. Nothing would then supersede her
 * write, and she would see the deleted task again. So a write is hidden well before that can
 * happen: half of `tombstoneGraceMs` after its acknowledgement.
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

/**
 * True if an entry waits for a server, or was refused for one of the reasons in `refused`. A `held`
 * entry still waits for a server, because only peers that are not durable have acknowledged it.
 */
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
