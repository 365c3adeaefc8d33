/**
 * Point-in-time restore from the continuous backup, into an app's folder or into a new server. A
 * *restore point* is the state of the backup at one moment, and is read by `store/backup/`. It has
 * the store's records in *blocks*, and the rows that name the app's files (`file-chunks.ts`).
 *
 * An app is restored in two steps. `restoreFolder` writes its files into the folder, and its store
 * as one backup file beside them. Once the peer runs, `importUnpacked` imports that file. A server
 * of `dynamesh start` has no files, and `restoreServer` imports the blocks directly.
 *
 * A *label* is the small file that marks a folder as an app's, or a bucket as a backup. A server's
 * *checkpoint* is its local record of where it stands in the backup. Each server writes its own log
 * to the backup, its *stream*, in numbered *segments*, and only while it holds the *backup lease*.
 * The checkpoint's `noted` is the number of the last segment that the server has, and is missing if
 * there was none.
 *
 * A restore point is described by three fields. `ends` has the number of the last segment of each
 * stream. `origin` is the same as `ends` for the latest state, and is `'chosen'` if an operator has
 * picked an earlier time or a backup file. `mark` says from which time on writes may be lost, so
 * that devices check what they have written since.
 */
import { replicaPolicy } from '../../../app/policy/replica-policy.ts'
import { createReadStream, existsSync } from 'node:fs'
import { link, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { makePrivateFolder, syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { readBackup } from '../../../store/sync/device/backup-reader.ts'
import { someRows } from '../../../store/engine/disk/storage-state.ts'
import { runOf } from '../../../store/peer/service/direct-link.ts'
import { rowKinds } from '../../../store/backup/format.ts'
import { awaitLeaseExpiry } from '../../../store/backup/lease.ts'
import { RestorePoint } from '../../../store/backup/restore-point.ts'
import { readCheckpoint, writeCheckpoint } from '../../../store/backup/checkpoint.ts'
import { withRetryingReads } from '../../../store/backup/retrying-reads.ts'
import { withProgress } from '../../../store/backup/progress.ts'
import { throwIfAborted, timeText, type RestoreOptions } from '../../../store/backup/replay.ts'
import { restoreBlocks } from '../../../store/backup/restore-blocks.ts'
import type { BackupSettings } from '../../../store/support/bucket.ts'
import { markRestored } from '../../../store/support/restore-mark.ts'
import { forEachConcurrently } from '../../../store/support/semaphore.ts'
import { earlierStagingFolders, fillFolder } from '../app-folder/filling.ts'
import { appNames } from '../app-folder/layout.ts'
import { sealedBucketOf } from './cipher.ts'
import { filesOf, type SavedFile } from './file-chunks.ts'
import type { BackupStart } from './server-backup.ts'
import { SpillingRows } from './spilling-rows.ts'

const filesAtOnce = 8
const isUpload = (name: string): boolean => name.startsWith(`${appNames.uploads}/`)

/** A restore point that has been found, and whose entries and files are yet to be read. */
export class FoundBackup {
  readonly cluster: string
  readonly restorePoint: RestorePoint
  readonly #options: RestoreOptions
  #filesDone = 0

  constructor(cluster: string, restorePoint: RestorePoint, options: RestoreOptions) {
    this.cluster = cluster
    this.restorePoint = restorePoint
    this.#options = options
  }

  /** The files are known once the blocks of the restore point have been read. */
  files(): ReadonlyMap<string, SavedFile> {
    return filesOf(this.#options.sealed, this.restorePoint)
  }

  async eachFile(take: (name: string, file: SavedFile) => Promise<void>): Promise<void> {
    const { skipsDamage, gap } = this.#options
    await forEachConcurrently(this.files(), filesAtOnce, async ([name, file]) => {
      throwIfAborted(this.#options)
      await take(name, file).catch((error: unknown) => {
        const isDamage = isStoreError(error) && error.code === 'ERR_BACKUP_CORRUPT'
        if (!isDamage || !skipsDamage) throw error
        gap(`The file ${name} is damaged or missing. It was left out.`)
      })
      this.#filesDone++
    })
  }

  /** Writes the folder of an app into the empty folder `staging`. */
  async unpack(staging: string): Promise<void> {
    const { restorePoint, cluster } = this
    const writeOptions = { mode: 0o600, flush: true }
    // The store is written as a backup file, which the next start imports (`importUnpacked`).
    const store = restorePoint.asBackup(cluster, restorePoint.blocksToRestore(replicaPolicy))
    await writeFile(join(staging, appNames.restored), store, writeOptions)
    await writeFile(
      join(staging, appNames.origin),
      JSON.stringify({
        origin: restorePoint.origin,
        ends: restorePoint.ends,
        mark: restorePoint.mark
      }),
      writeOptions
    )

    const parents = new Set<string>()
    // A name stays in this set if its file is damaged, and the restore skips damage.
    const unwritten = new Set<string>()
    const earlierFolders = await earlierStagingFolders(staging)
    await this.eachFile(async (name, file) => {
      const { read, changedAtMs } = file
      if (name.split(/[/\\]/).includes('..'))
        throw new StoreError('ERR_BACKUP_CORRUPT', 'The backup has a file outside its folder.')
      const path = join(staging, name)
      await makePrivateFolder(dirname(path))
      parents.add(dirname(path))
      if (isUpload(name))
        for (const earlier of earlierFolders)
          if (await linkIfWhole(join(earlier, name), path, file)) return
      unwritten.add(name)
      await writeFile(path, read(), writeOptions)
      unwritten.delete(name)
      // The file gets its original time, by which the clean-up of old uploads judges its age.
      await utimes(path, changedAtMs / 1000, changedAtMs / 1000)
    })
    // A half-written file is deleted, and so is an upload's receipt in `uploads/.arrived/`. Without
    // the receipt, its device sends the upload again.
    for (const name of unwritten)
      for (const path of [name, name.replace(/^uploads\//, 'uploads/.arrived/')])
        await rm(join(staging, path), { force: true })
    for (const parent of parents) await syncFolder(parent)
  }

  /** Logs the progress of the restore for as long as `work` lasts. */
  withProgress(warn: BackupStart['warn'], work: Promise<void>): Promise<void> {
    const { restorePoint } = this
    const describe = (): string =>
      `Restoring from ${this.#options.sealed.bucket.location}: ${counted(restorePoint.copies, 'record')}, ` +
      `and ${this.#filesDone} of ${counted(restorePoint.files.size, 'file')}.`
    return withProgress({ clock: systemClock(), warn }, describe, work)
  }

  /** For the log. */
  get summary(): string {
    const { atMs, copies, files } = this.restorePoint
    return (
      `Restored from ${this.#options.sealed.bucket.location} as of ${timeText(atMs)}: ` +
      `${counted(copies, 'record')} and ${counted(files.size, 'file')}.`
    )
  }
}

/**
 * Reuses an upload that an interrupted restore has staged completely, by a hard link. An upload
 * never changes, and a restore sets its time only when all its bytes are on the disk.
 */
async function linkIfWhole(from: string, to: string, file: SavedFile): Promise<boolean> {
  try {
    const { size, mtimeMs } = await stat(from)
    if (size !== file.bytes || Math.round(mtimeMs) !== file.changedAtMs) return false
    await link(from, to)
    return true
  } catch {
    // The earlier restore has not come so far, or the disk has no links.
    return false
  }
}

/** Finds the wanted restore point, or returns `undefined` if there is no backup. */
export async function findRestorePoint(
  backup: BackupSettings,
  wanted: Omit<RestoreOptions, 'sealed'> &
    Pick<BackupStart, 'warn'> & { readonly cluster?: string | undefined }
): Promise<FoundBackup | undefined> {
  // The first read is not retried, so that a wrong setting fails at once. Once the bucket has
  // answered, later reads are retried.
  const direct = sealedBucketOf(backup)
  const cluster = (await direct.readLabel(wanted.cluster)) ?? wanted.cluster
  const sealed = withRetryingReads(direct, { ...wanted, clock: systemClock() })
  const options = { ...wanted, sealed, newRowMap: () => new SpillingRows() }
  const restorePoint = cluster === undefined ? undefined : await RestorePoint.read(options)
  return restorePoint && new FoundBackup(cluster as string, restorePoint, options)
}

/** The latest restore point, once no other server holds the backup lease. */
async function latestRestorePoint(
  start: BackupStart,
  cluster: string
): Promise<FoundBackup | undefined> {
  const { backup, warn } = start
  const sealed = sealedBucketOf(backup)
  const clock = systemClock()
  const { location } = backup.bucket
  async function find(): Promise<FoundBackup | undefined> {
    const hasLabel = (await sealed.readLabel(cluster)) !== undefined
    const below = hasLabel ? undefined : await sealed.backupBelow(cluster)
    if (below !== undefined) throw parentLocationError(location, below)
    await awaitLeaseExpiry({ ...start, sealed, clock })
    return findRestorePoint(backup, { cluster, gap: warn, warn })
  }
  const describe = (): string => `This server has no data, and waits for the backup in ${location}.`
  return withProgress({ clock, warn }, describe, find())
}

const parentLocationError = (location: string, below: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `There is no backup in ${location}, but this app has one in ${location}/${below}. Name that in ` +
      'DYNAMESH_BACKUP. To begin without data, name an empty place. Nothing was changed.'
  )

/** Restores the folder of an app that has no store. Does nothing if there is no backup. */
export async function restoreFolder(
  start: BackupStart,
  { folder, cluster }: { readonly folder: string; readonly cluster: string }
): Promise<void> {
  const hasLabel = (): boolean => existsSync(join(folder, appNames.label))
  const hadLabel = hasLabel()
  const found = await latestRestorePoint(start, cluster)
  if (found === undefined) return
  await fillFolder(folder, async staging => {
    await found.withProgress(start.warn, found.unpack(staging))
    // The two checks below are for a folder that was not yet an app's. They refuse if another
    // process has restored it meanwhile, or if the app has created files there that the backup
    // would overwrite. A folder that already had a label has only lost its store, or holds a
    // restore that was cut off. Files are expected in such a folder, so it is not checked.
    if (hadLabel) return
    if (hasLabel())
      throw new StoreError(
        'ERR_STORE_LOCKED',
        `Another process has restored ${folder} meanwhile. Run one process on a folder.`
      )
    mustNotOverwriteAppFiles(folder, found)
  })
  start.warn(`${folder} had no store. ${found.summary}`)
}

function mustNotOverwriteAppFiles(folder: string, found: FoundBackup): void {
  for (const name of found.files().keys()) {
    const isAppFile = name !== appNames.key && !isUpload(name)
    if (isAppFile && existsSync(join(folder, name))) throw fileExistsError(join(folder, name))
  }
}

const fileExistsError = (file: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `The backup has a file for ${file}, which is there already. Let the app open its own files ` +
      'only after "await startServer", delete that file, and start again. Nothing was changed.'
  )

/**
 * Imports the backup file of the store that `unpack` has left in the folder, and returns true.
 *
 * `unpack` also leaves a description of its restore point. If that description is missing, the
 * backup file is from an archive of `dynamesh backup`, which an operator has restored. This
 * function then imports nothing and returns false, and the caller must import the backup file.
 */
export async function importUnpacked(
  peer: Peer,
  { folder, backup }: { readonly folder: string; readonly backup: BackupSettings | undefined }
): Promise<boolean> {
  const text = await unlessMissing(readFile(join(folder, appNames.origin), 'utf8'))
  const {
    origin = 'chosen',
    ends,
    mark
  } = JSON.parse(text ?? '{}') as Partial<Pick<RestorePoint, 'origin' | 'ends' | 'mark'>>
  // This server needs the checkpoint when it later acquires the backup lease. `origin` says what it
  // was restored from. If the operator has chosen an earlier point, `replaces` says up to where she
  // has agreed to give up the streams, so that no later segment is lost. A server without a backup
  // setting only looks at the data, and needs no checkpoint.
  if (backup !== undefined) await writeCheckpoint(runOf(peer).storage, { origin, replaces: ends })
  if (text === undefined) return false
  await restoreBlocks(peer, readBackup(createReadStream(join(folder, appNames.restored))))
  await markRestored(peer, mark)
  return true
}

/**
 * Restores a server of `dynamesh start` that has no data, and knows no other durable member. It
 * also repeats a restore that was cut off.
 */
export async function restoreServer(start: BackupStart, peer: Peer): Promise<void> {
  const { storage } = runOf(peer)
  const { isRestoring, noted } = await readCheckpoint(storage)
  const isAlone = peer.members().every(({ self, durable }) => self || !durable)
  const isNew = noted === undefined && isAlone && (await someRows(storage, prefixes.row)) === 0
  const found = isRestoring || isNew ? await latestRestorePoint(start, peer.cluster) : undefined
  if (found === undefined) return
  await writeCheckpoint(storage, { isRestoring: true })
  const blocks = found.restorePoint.blocks(key => !key.startsWith(rowKinds.file))
  await found.withProgress(start.warn, restoreBlocks(peer, blocks))
  await markRestored(peer, found.restorePoint.mark)
  await writeCheckpoint(storage, { origin: found.restorePoint.origin })
  start.warn(`The folder was empty. ${found.summary}`)
}
