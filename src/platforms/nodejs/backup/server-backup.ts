/**
 * Starts and stops the continuous backup of a server under Node.js, with an app's files.
 *
 * The backup is a `BackupStream`, which uploads the peer's commits to a bucket as numbered
 * *segments*. `AppFiles` uploads the files of an app's folder beside them.
 */
import { hash } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { hostname } from 'node:os'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { BackupStatus } from '../../../store/api/backup.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { runOf } from '../../../store/peer/service/direct-link.ts'
import { readCheckpoint, writeCheckpoint } from '../../../store/backup/checkpoint.ts'
import { BackupStream } from '../../../store/backup/stream.ts'
import type { BackupSettings } from '../../../store/support/bucket.ts'
import { anewAdvice, startsAnew } from '../../../store/support/start-anew.ts'
import { AppFiles } from './app-files.ts'
import { sealedBucketOf } from './cipher.ts'

export interface BackupStart {
  readonly backup: BackupSettings
  /** How long to wait for another server to release the backup lease. */
  readonly waitMs: number
  readonly warn: (message: string) => void
}

/** What a command on this machine needs to read the backup by itself. */
export interface BackupAccess extends Pick<BackupSettings, 'filesVariables'> {
  readonly options: { readonly secret?: string | undefined }
  readonly status: BackupStatus
  /** The last segment that the server has uploaded. */
  readonly sent: { readonly id: number; readonly last: number } | undefined
}

export interface ServerBackup {
  readonly uploads: Pick<AppFiles, 'changed' | 'saved'> | undefined
  status(this: void): BackupStatus
  metrics(this: void): string
  /**
   * Uploads the pending changes and whatever the bucket has lost, and returns what a command needs
   * to read the backup. A command that has checked the backup and found damage passes `damaged`,
   * the names of the file objects that it could not read. The server then also uploads a new
   * snapshot.
   */
  access(damaged?: readonly string[]): Promise<BackupAccess>
  /**
   * Stops the backup and the peer. The files are sent first, while the peer still holds its folder.
   * Then the peer stops. The last segment is uploaded only after that, so that the backup has all
   * of the peer's commits. If the backup lacks something after all, this rejects with
   * `ERR_BACKUP_INCOMPLETE` once everything has stopped, so that nobody discards the folder.
   */
  stop(): Promise<void>
}

export type BackedUpPeer = Peer & { readonly backup?: ServerBackup | undefined }

/**
 * Starts the continuous backup of a peer. With `appFolder`, the files of that folder are saved too.
 */
export async function startBackup(
  peer: Peer,
  { backup, waitMs, warn }: BackupStart,
  appFolder?: string
): Promise<ServerBackup> {
  const files = appFolder === undefined ? undefined : new AppFiles(appFolder, backup, () => stream)
  const stream: BackupStream = new BackupStream(peer, {
    sealed: sealedBucketOf(backup),
    clock: systemClock(),
    times: backup,
    place: await folderIdOf(peer.status().storage.location),
    waitMs,
    warn,
    files
  })
  await stream.start()
  return {
    uploads: files,
    status: () => stream.status(),
    metrics: () => stream.metrics(),
    access: async damaged => {
      for (const object of damaged ?? []) files?.noticeDamage(object)
      if (damaged !== undefined) stream.noticeDamage()
      await files?.catchUp()
      await stream.verify()
      return {
        options: await backup.asOptions(),
        status: stream.status(),
        sent: stream.tip,
        filesVariables: backup.filesVariables
      }
    },
    stop: async () => {
      // The changed files begin to go out at once. `drain` may wait for a long verification of the
      // backup, and a supervisor may kill the process before that has ended.
      void files?.sendChangedOwn()
      let isWhole = await stream.drain()
      await files?.stop()
      try {
        await peer.stop()
      } finally {
        if (!(await stream.stop())) isWhole = false
        backup.bucket.close?.()
      }
      const { problems } = stream
      // A server that has lost its lease or its folder has stopped for that reason, and has said so.
      if (problems.has('lease')) return
      if (isWhole && !problems.has('files') && !problems.has('uploads')) return
      const error = incompleteError(stream.status())
      // A framework may stop the app, and drop the error.
      warn(error.message)
      throw error
    }
  }
}

const incompleteError = ({ location, problem }: BackupStatus): StoreError =>
  new StoreError(
    'ERR_BACKUP_INCOMPLETE',
    `The server has stopped, and ${location} may lack some of its data. Keep its folder, and start ` +
      `it again. ${problem?.message ?? ''}`.trimEnd()
  )

/**
 * Call at a start without a backup. If the server had a backup before, its commits from now on are
 * missing from it. This records that gap. If the backup is turned on again, its next segment says
 * so, and a restore can warn of the gap.
 *
 * A deploy may have dropped the variable by mistake, which nobody would notice until the machine is
 * lost. So in production the gap needs a consent, or this throws `ERR_CONFIG`. The recorded gap
 * stands for that consent at later starts. `isDeclined` is true for the option `backup: false`.
 */
export async function recordBackupGap(
  peer: Peer,
  warn: BackupStart['warn'],
  variables: Readonly<Record<string, string | undefined>>,
  isDeclined = false
): Promise<void> {
  const { storage } = runOf(peer)
  const checkpoint = await readCheckpoint(storage)
  // `noted` is the number of a segment, so it is missing if there never was a backup.
  if (checkpoint.noted === undefined || checkpoint.hasGap === true) return
  if (variables['NODE_ENV'] === 'production' && !isDeclined && !startsAnew(variables))
    throw new StoreError(
      'ERR_CONFIG',
      'This server had a continuous backup, and this start names none. Set DYNAMESH_BACKUP again. ' +
        `To go on without a backup, ${anewAdvice()} once, which keeps the folder's data.`
    )
  warn(
    'This server had a continuous backup, and now runs without it. No moment from now on can be ' +
      'restored. If that is a mistake, set DYNAMESH_BACKUP again.'
  )
  // A full disk must not keep a server from starting.
  await writeCheckpoint(storage, { ...checkpoint, hasGap: true }).catch(() => undefined)
}

/**
 * Identifies this folder on this boot of this machine. The backup stores that id with its lease. A
 * server that finds its own id there holds the lock of the very folder that the previous writer
 * used, which proves that the previous writer has ended. A copy of the folder has another id,
 * because its lock proves nothing.
 */
async function folderIdOf(folder: string): Promise<string> {
  const machine = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(hostname)
  const { dev, ino } = await stat(folder)
  return hash('sha256', [machine, dev, ino].join()).slice(0, 16)
}
