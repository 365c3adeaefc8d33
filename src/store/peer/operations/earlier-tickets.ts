/**
 * Invalidates all access tokens (*tickets*) that were issued before a restore from a backup. Such a
 * ticket may grant what the restored data does not. Say that Ben joined a team after the backup was
 * made: his ticket grants that team, although he is no longer in it. Or say that his ticket was
 * invalidated after the backup: the restored server has forgotten that, and would accept it again.
 */
import { lastRestore } from '../../support/restore-mark.ts'
import type { Peer } from '../../api/peer.ts'
import { runOf } from '../service/direct-link.ts'

/**
 * Makes this server refuse each device with such a ticket. The device then fetches a new ticket.
 * The server also tells each device of the restore, in its handshake. Both last only until the
 * server stops, so it calls this at every start.
 */
export async function endEarlierTickets(peer: Peer): Promise<void> {
  // `atMs` is the time of the last restore, or 0 if there was none. `lostSpansMs` tells devices
  // from which periods the restores have lost writes (`../../support/restore-mark.ts`).
  const { atMs, backupAtMs, lostSpansMs = [backupAtMs] } = await lastRestore(peer)
  const { driver, ringPeer, connectivity } = runOf(peer)
  if (atMs > 0) connectivity.ownRestore = { atMs, backupAtMs, lostSpansMs }
  if (atMs > 0) driver.step(() => ringPeer.cutoffs.endAllUntil(atMs))
}
