/**
 * The errors of a server that cannot acquire the backup's lease (`lease.ts`), or has lost it. Its
 * folder and the bucket may each have changes that the other lacks, so no message advises deleting
 * either.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

const locked = (message: string): StoreError => new StoreError('ERR_STORE_LOCKED', message)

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

export const foreignError = (location: string): StoreError =>
  locked(
    `The backup in ${location} belongs to a server that this one has not joined. ${advice} ` +
      'A server without data needs none of that: start it again when another server answers. If none is ' +
      'left, start it once with no way to join, such as --join or --lan, and it restores itself.'
  )

export const olderError = (location: string): StoreError =>
  locked(
    `The backup in ${location} has newer data than this server's folder. Move the folder aside and ` +
      'keep it, and the server restores itself from the backup.'
  )

export const outdatedRestoreError = (location: string): StoreError =>
  locked(
    `The backup in ${location} has newer data: another server has written it since this folder was ` +
      'restored. To look at this copy, unset DYNAMESH_BACKUP. To replace that server on purpose, ' +
      'stop it first, and then restore again into an empty folder.'
  )

export const takenOverError = (location: string): StoreError =>
  locked(`Another server has taken over the backup in ${location}, so this one stops. ${advice}`)
