/**
 * Invalidates all access tokens (*tickets*) that were issued before a restore from a backup. Ben's
 * ticket may grant a team that he joined after the backup, or may have been invalidated since. The
 * restored server knows of neither.
 */
import { lastRestore } from '../../support/restore-mark.ts'
import type { Peer } from '../../api/peer.ts'
import { runOf } from '../service/direct-link.ts'

/**
 * Until this peer stops, it refuses each device with such a ticket, which then fetches a new one.
 * Its hello tells each device of the restore.
 */
export async function endEarlierTickets(peer: Peer): Promise<void> {
  const { atMs, backupAtMs, lostSpansMs = [backupAtMs] } = await lastRestore(peer)
  const { driver, ringPeer, connectivity } = runOf(peer)
  if (atMs > 0) connectivity.ownRestore = { atMs, backupAtMs, lostSpansMs }
  if (atMs > 0) driver.step(() => ringPeer.cutoffs.endAllUntil(atMs))
}
