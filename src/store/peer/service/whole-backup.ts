/**
 * Decides whether this peer's backup holds all of its group's data.
 *
 * Ben has joined a group, and exports a backup when he has downloaded half of it. A device that
 * imports this backup must not believe that it has everything, and so call its *first sync*
 * complete. So a backup says whether it is whole.
 */
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import {
  mailboxCheckpointPrefix,
  metaKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { Run } from '../../engine/driver/run.ts'

export async function isBackupWhole(run: Run): Promise<boolean> {
  const { options, protocol, isFrozen } = run
  const { firstSync } = protocol.syncProgress
  if (!isFullyReplicated(options) || firstSync === 'complete') return true
  // The founder of a group has nobody to sync with, so her first sync stays `'none'`, unless the
  // app has passed `founder: true`. A device may be the founder if nobody has invited it, and its
  // data is not moving to a new link (`isFrozen`). If it has reached the group's mailbox at the
  // relay and found nobody else's data there, its data counts as the whole group (`wholeness.ts`),
  // and so does its backup.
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
