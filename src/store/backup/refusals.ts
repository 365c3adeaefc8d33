/**
 * The errors of a server that may not write its continuous backup. The server streams the changes
 * of its data folder to a bucket, whose `location` the variable DYNAMESH_BACKUP names. It needs a
 * lease for that (`lease.ts`), so that no two servers write the same log. The first four errors say
 * why it cannot acquire the lease, and the last one that it has lost it.
 *
 * The folder and the bucket may each have changes that the other lacks, so no message advises
 * deleting either.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

const locked = (message: string): StoreError => new StoreError('ERR_STORE_LOCKED', message)

/** Another server holds the lease, and keeps renewing it while this one waits. */
export const heldError = (location: string): StoreError =>
  locked(
    `Another server is running, and writes the backup in ${location}. If this is a second copy of ` +
      'the app, such as on a laptop, unset DYNAMESH_BACKUP. If it replaces that server, stop that ' +
      'one first, and start on an empty folder. If it is to run beside it, let it join that server.'
  )

const advice =
  'Keep this folder, which may have changes that the backup lacks. To go on with it, name an empty ' +
  'place in DYNAMESH_BACKUP. To see what the backup has, run "dynamesh restore --at now" into ' +
  'another folder.'

/**
 * The bucket has only the logs of servers that are no members of this server's cluster, and this
 * folder was not restored from it. An example is a second app that was given the same location.
 */
export const foreignError = (location: string): StoreError =>
  locked(
    `The backup in ${location} belongs to a server that this one has not joined. ${advice} ` +
      'A server without data needs none of that: start it again when another server answers. If none is ' +
      'left, start it once with no way to join, such as --join or --lan, and it restores itself.'
  )

/**
 * The bucket has a later state of this very server than its folder has. So the folder is an old
 * copy, as after a rollback of the disk to a snapshot. The server would otherwise continue the
 * backup from outdated data.
 */
export const olderError = (location: string): StoreError =>
  locked(
    `The backup in ${location} has newer data than this server's folder. Move the folder aside and ` +
      'keep it, and the server restores itself from the backup.'
  )

/**
 * This folder was restored from the backup of another server, which has written more since. Say
 * that Ada restores the backup on her laptop, while the real server goes on running. Her copy lacks
 * its later writes, so it must not take over the backup. Here the newer data is another server's,
 * whereas with `olderError` it is this server's own.
 */
export const outdatedRestoreError = (location: string): StoreError =>
  locked(
    `The backup in ${location} has newer data: another server has written it since this folder was ` +
      'restored. To look at this copy, unset DYNAMESH_BACKUP. To replace that server on purpose, ' +
      'stop it first, and then restore again into an empty folder.'
  )

/** This server was writing the backup, and finds that another one has acquired its lease. */
export const takenOverError = (location: string): StoreError =>
  locked(`Another server has taken over the backup in ${location}, so this one stops. ${advice}`)
