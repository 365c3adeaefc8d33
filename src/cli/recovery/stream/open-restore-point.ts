/**
 * Finds the *restore point* that a command's flags name: a point in time of the continuous backup.
 * The command reads the backup's bucket directly. A running server only tells it how to reach that
 * bucket.
 */
import { backupSettingsOf } from '../../../app/server/backup/options.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { findRestorePoint, type FoundBackup } from '../../../platforms/nodejs/backup/restoring.ts'
import type { BackupAccess } from '../../../platforms/nodejs/backup/server-backup.ts'
import { isOverNetwork } from '../../access/cluster-options.ts'
import { dataFolder, localAccess } from '../../access/open-access.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { timeIn } from './time.ts'

export interface OpenRestorePoint {
  readonly found: FoundBackup
  readonly location: string
  /** The server that writes this backup, if it runs on --data. */
  readonly running: BackupAccess | undefined
  /** What the restore point may lack. The list grows while the backup is read. */
  readonly gaps: readonly string[]
}

/**
 * Asks the server that runs on --data for its backup, if there is one. The result tells how to read
 * that backup. The server first uploads its pending changes. `damaged` names objects of the backup
 * that a check has found damaged, and makes the server upload a new snapshot too.
 */
export async function runningBackup(
  invocation: Invocation,
  terminal: Terminal,
  damaged?: readonly string[]
): Promise<BackupAccess | undefined> {
  if (isOverNetwork(invocation, terminal)) return undefined
  try {
    return await (await localAccess(invocation, terminal)).backup(damaged)
  } catch (error) {
    // Either no server answers in that folder, or it is of an older release without this operation.
    if (isStoreError(error) && /^ERR_(NETWORK|WIRE_UNSUPPORTED)$/.test(error.code)) return undefined
    throw error
  }
}

export async function openRestorePoint(
  invocation: Invocation,
  terminal: Terminal
): Promise<OpenRestorePoint> {
  const atMs = timeIn(invocation.text('at') ?? 'now', Date.now())
  const running = invocation.has('backup') ? undefined : await runningBackup(invocation, terminal)
  const data = dataFolder(invocation, terminal)
  const backup = backupSettingsOf(running?.options ?? invocation.text('backup'), {
    variables: terminal.environment,
    data
  })
  if (backup === undefined)
    throw usageError(
      `No server with a continuous backup runs on ${data}. Name its folder with --data, or set ` +
        'DYNAMESH_BACKUP and DYNAMESH_BACKUP_SECRET, or give a FILE.'
    )
  // An operator who tests her saved copy of the secret must not think that it has worked, when the
  // server's was used.
  const localSecret = terminal.environment['DYNAMESH_BACKUP_SECRET']?.trim() ?? ''
  if (running !== undefined && localSecret !== '' && localSecret !== backup.secret)
    terminal.note(
      'warning: DYNAMESH_BACKUP_SECRET differs from the secret of the running server, which is used here.'
    )
  const gaps: string[] = []
  const warn = (message: string): void => terminal.note(`warning: ${message}`)
  const gap = (message: string): void => {
    gaps.push(message)
    warn(message)
  }
  const skipsDamage = invocation.switch('skip-damaged')
  const signal = terminal.interrupted
  // `restore --old-accounts` also takes accounts, passwords and logins back. `undo` calls this
  // function too, and does not have that flag.
  const takesOldAccounts =
    'old-accounts' in invocation.command.flags && invocation.switch('old-accounts')
  const found = await findRestorePoint(backup, {
    atMs,
    takesOldAccounts,
    skipsDamage,
    gap,
    warn,
    signal
  })
  const { location } = running?.status ?? backup.bucket
  if (found !== undefined) return { found, location, running, gaps }
  throw new StoreError('ERR_NOT_FOUND', `There is no backup in ${location}. Check its name.`)
}
