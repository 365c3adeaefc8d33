/**
 * Decides whether this peer's backup holds all of its group's data.
 *
 * Ben has joined a group, and exports a backup when he has downloaded half of it. A device's *first
 * sync* is complete once it has all of the group's data. If Ada imports Ben's backup, her device
 * must not conclude that its first sync is complete. So a backup says whether it is whole.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import {
  mailboxCheckpointPrefix,
  metaKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { Run } from '../../engine/driver/run.ts'

/**
 * Throws if this device lacks data of its group, or still waits to learn that. A frozen device is
 * exempt, since it exports only to move its own data to a new link.
 */
export function mustNotAwaitData({ options, protocol, isFrozen }: Run): void {
  const { firstSync, isNewcomer = false } = protocol.syncProgress
  const mayBeFounder = firstSync === 'none' && !options.invited && !isNewcomer
  if (!isFullyReplicated(options) || firstSync === 'complete' || mayBeFounder || isFrozen) return
  throw new StoreError(
    'ERR_BACKUP_INCOMPLETE',
    "This device has not yet received all of its group's data, so no backup was made. Try again after its first sync."
  )
}

export async function isBackupWhole(run: Run): Promise<boolean> {
  const { options, protocol, isFrozen } = run
  const { firstSync, isNewcomer = false } = protocol.syncProgress
  if (isNewcomer) return false
  if (!isFullyReplicated(options) || firstSync === 'complete') return true
  // The founder of a group has all of its data. But she has nobody to sync with, so her first sync
  // stays `'none'`, unless the app has passed `founder: true`.
  //
  // So a device counts as the founder, and its backup as whole, on three conditions. Nobody has
  // invited it. Its data is not moving to a new link (`isFrozen`). And its first sync is still
  // `'none'` although it has read the group's mailbox at the relay, so it has found nobody else's
  // data there.
  const mayBeFounder = firstSync === 'none' && !options.invited && !isFrozen
  return mayBeFounder && hasReachedMailbox(run)
}

/** A device stores a checkpoint for each mailbox that it has read. */
async function hasReachedMailbox({ storage }: Run): Promise<boolean> {
  const checkpoints = intactRows(
    storage,
    { prefix: metaKey(mailboxCheckpointPrefix) },
    () => undefined
  )
  for await (const _row of checkpoints) return true
  return false
}
