/**
 * Writes a backup into the storage of a new server. Besides records, a backup has *revocations*,
 * which lock peers out, and *graves*, which keep deleted writes from coming back after their
 * tombstones are gone.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../api/peer.ts'
import type { BackupBlock } from '../sync/device/backup-format.ts'
import { restoreGraves, restoreRevocations } from '../engine/driver/backed-up-state.ts'
import { mergeAll } from '../engine/driver/foreign-copies.ts'
import { isMemberRun } from '../engine/driver/run.ts'
import { runOf } from '../peer/service/direct-link.ts'

/**
 * Restores the blocks, each of which is one batch of the backup's contents. Unlike `peer.import()`,
 * this neither pauses the app's actions nor waits until the other owners have the copies. Neither
 * is needed here, because the new server is still alone.
 */
export async function restoreBlocks(peer: Peer, blocks: AsyncIterable<BackupBlock>): Promise<void> {
  const run = runOf(peer)
  if (!isMemberRun(run)) throw new StoreError('ERR_USAGE', 'Only a server can be restored.')
  for await (const { entries, revocations, graves } of blocks) {
    // The last argument of each call is an abort signal, and there is none here.
    await restoreRevocations(run, revocations, undefined)
    await restoreGraves(run, graves, undefined)
    await mergeAll(run, entries, undefined)
  }
}
