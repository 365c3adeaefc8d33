/** Brings a moment of the streams into the folder of an app, or into a new server. */
import { createReadStream, existsSync } from 'node:fs'
import { readFile, rm, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { makePrivateFolder, syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { isStoreError, StoreError } from '../../../core/errors.ts'
import { counted } from '../../../core/text/counted.ts'
import { prefixes } from '../../../protocol/machine/storage-layout.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { readBackup } from '../../../store/device/backup-reader.ts'
import { someRows } from '../../../store/disk/storage-state.ts'
import { runOf } from '../../../store/service/direct-link.ts'
import { rowKinds } from '../../../store/stream/format.ts'
import { untilFree } from '../../../store/stream/holding.ts'
import { Moment } from '../../../store/stream/moment.ts'
import { readNote, writeNote } from '../../../store/stream/note.ts'
import { mustGoOn, timeText, type Reading } from '../../../store/stream/replay.ts'
import { takeInBlocks } from '../../../store/stream/take-in.ts'
import type { BackupSettings } from '../../../support/bucket.ts'
import { markRestored } from '../../../support/restore-mark.ts'
import { fillFolder } from '../app/filling.ts'
import { appNames } from '../app/layout.ts'
import { sealedBucketOf } from './cipher.ts'
import { filesOf, type SavedFile } from './file-bytes.ts'
import type { BackupStart } from './server-backup.ts'
import { Slots } from './slots.ts'
import { SpillingRows } from './spilling-rows.ts'

/** A moment that has been found, and whose entries and files are yet to be read. */
export class Found {
  readonly cluster: string
  readonly moment: Moment
  readonly #reading: Reading

  constructor(cluster: string, moment: Moment, reading: Reading) {
    this.cluster = cluster
    this.moment = moment
    this.#reading = reading
  }

  /** They are known once the moment's blocks have been read. */
  files(): ReadonlyMap<string, SavedFile> {
    return filesOf(this.#reading.sealed, this.moment)
  }

  async eachFile(take: (name: string, file: SavedFile) => Promise<void>): Promise<void> {
    const { skipsDamage, gap } = this.#reading
    await Slots.each(this.files(), 8, ([name, file]) => {
      mustGoOn(this.#reading)
      return take(name, file).catch((error: unknown) => {
        if (!skipsDamage || !isStoreError(error) || error.code !== 'ERR_BACKUP_CORRUPT') throw error
        gap(`The file ${name} is damaged or missing. It was left out.`)
      })
    })
  }

  /** Writes the folder of an app into the empty folder `draft`. */
  async unpack(draft: string): Promise<void> {
    const { moment, cluster } = this
    const whole = { mode: 0o600, flush: true }
    const store = moment.asBackup(cluster, moment.blocksToRestore())
    await writeFile(join(draft, appNames.restored), store, whole)
    await writeFile(
      join(draft, appNames.origin),
      JSON.stringify({ origin: moment.origin, mark: moment.mark }),
      whole
    )
    const [parents, lost] = [new Set<string>(), new Set<string>()]
    await this.eachFile(async (name, { read, changedAtMs }) => {
      if (name.split(/[/\\]/).includes('..'))
        throw new StoreError('ERR_BACKUP_CORRUPT', 'The backup has a file outside its folder.')
      const path = join(draft, name)
      await makePrivateFolder(dirname(path))
      parents.add(dirname(path))
      lost.add(name)
      await writeFile(path, read(), whole)
      lost.delete(name)
      // A sweep of old uploads goes by this time.
      await utimes(path, changedAtMs / 1000, changedAtMs / 1000)
    })
    // Without its mark, a lost upload is sent again by its device.
    for (const name of lost)
      for (const path of [name, name.replace(/^uploads\//, '$&.arrived/')])
        await rm(join(draft, path), { force: true })
    for (const parent of parents) await syncFolder(parent)
  }

  /** For the log. */
  get summary(): string {
    const { atMs, copies, files } = this.moment
    return (
      `Restored from ${this.#reading.sealed.bucket.location} as of ${timeText(atMs)}: ` +
      `${counted(copies, 'record')} and ${counted(files.size, 'file')}.`
    )
  }
}

/** `undefined` if there is no backup. */
export async function findMoment(
  backup: BackupSettings,
  wanted: Omit<Reading, 'sealed'> & { readonly cluster?: string | undefined }
): Promise<Found | undefined> {
  const reading = { ...wanted, sealed: sealedBucketOf(backup), newRowMap: () => new SpillingRows() }
  const cluster = (await reading.sealed.readLabel(wanted.cluster)) ?? wanted.cluster
  const moment = cluster === undefined ? undefined : await Moment.read(reading)
  return moment && new Found(cluster as string, moment, reading)
}

/** The last moment, once no other server writes. */
async function lastMoment(start: BackupStart, cluster: string): Promise<Found | undefined> {
  const sealed = sealedBucketOf(start.backup)
  await sealed.readLabel(cluster)
  await untilFree({ ...start, sealed, clock: systemClock() })
  return findMoment(start.backup, { cluster, gap: start.warn })
}

/** For the folder of an app without a store. Does nothing if there is no backup. */
export async function restoreFolder(
  start: BackupStart,
  { folder, cluster }: { readonly folder: string; readonly cluster: string }
): Promise<void> {
  const hasLabel = (): boolean => existsSync(join(folder, appNames.label))
  const hadLabel = hasLabel()
  const found = await lastMoment(start, cluster)
  if (found === undefined) return
  await fillFolder(folder, async draft => {
    await found.unpack(draft)
    // A folder with a label has lost only its store, or a restore was cut off in it.
    if (hadLabel) return
    if (hasLabel())
      throw new StoreError(
        'ERR_STORE_LOCKED',
        `Another process has restored ${folder} meanwhile. Run one process on a folder.`
      )
    for (const name of found.files().keys())
      if (!/^(key$|uploads\/)/.test(name) && existsSync(join(folder, name)))
        throw inTheWayError(join(folder, name))
  })
  start.warn(`${folder} had no store. ${found.summary}`)
}

const inTheWayError = (file: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `The backup has a file for ${file}, which is there already. Let the app open its own files ` +
      'only after "await startServer", delete that file, and start again. Nothing was changed.'
  )

/** Takes in the store that `unpack` has left. False if it is that of a backup file. */
export async function takeInUnpacked(
  peer: Peer,
  { folder, backup }: { readonly folder: string; readonly backup: BackupSettings | undefined }
): Promise<boolean> {
  const text = await unlessMissing(readFile(join(folder, appNames.origin), 'utf8'))
  const { origin = 'chosen', mark } = JSON.parse(text ?? '{}') as Partial<
    Pick<Moment, 'origin' | 'mark'>
  >
  // A copy that was restored only to be looked at gets no right to the streams.
  if (backup !== undefined) await writeNote(runOf(peer).storage, { origin })
  if (text === undefined) return false
  await takeInBlocks(peer, readBackup(createReadStream(join(folder, appNames.restored))))
  await markRestored(peer, mark)
  return true
}

/** For a server of `dynamesh start` that has nothing, and knows nobody who has. */
export async function restoreServer(start: BackupStart, peer: Peer): Promise<void> {
  const { storage } = runOf(peer)
  const { isRestoring, noted } = await readNote(storage)
  const isAlone = peer.members().every(({ self, durable }) => self || !durable)
  const isNew = noted === undefined && isAlone && (await someRows(storage, prefixes.row)) === 0
  const found = isRestoring || isNew ? await lastMoment(start, peer.cluster) : undefined
  if (found === undefined) return
  await writeNote(storage, { isRestoring: true })
  await takeInBlocks(
    peer,
    found.moment.blocks(key => !key.startsWith(rowKinds.file))
  )
  await markRestored(peer, found.moment.mark)
  await writeNote(storage, { origin: found.moment.origin })
  start.warn(`The folder was empty. ${found.summary}`)
}
