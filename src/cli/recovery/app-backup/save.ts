/**
 * Saves the folder of a running app as a `.tar.gz`: its *label* (a small file with the cluster's
 * name and public key), the store's backup, the app's own files, the uploads, and the manifest
 * (`manifest.ts`).
 *
 * The app keeps running, so the order matters, and the store is read first. Say that Ada signs up,
 * uploads a photo, and then writes an entry that names it. If the backup has her entry, her account
 * and her photo existed before it, so the files that are read later have them. In the other order,
 * the backup could have the entry without the photo.
 */
import { createWriteStream } from 'node:fs'
import { lstat, mkdtemp, open, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { createTarPacker } from 'modern-tar'
import { secretLengthMin } from '../../../app/server/backup/options.ts'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import {
  appNames,
  leftOutTexts,
  savedFilesIn,
  type AppLabel
} from '../../../platforms/nodejs/app-folder/layout.ts'
import { printableJson } from '../../../store/support/escape.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { LocalAccess } from '../../access/access.ts'
import { checkBackup } from '../../shell/report/backup-summary.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { lackedPartitions, lackedUploads, type Lack } from './lacks.ts'
import { sealKey, secretIn, type Manifest } from './manifest.ts'
import { isDatabase, isPartOfDatabase, snapshotOf } from './sqlite.ts'
import { isKeyOf, type AppSummary } from './summary.ts'

export interface Saving {
  readonly folder: string
  readonly label: AppLabel
  readonly access: LocalAccess
  readonly terminal: Terminal
}

type Write = (chunk: Uint8Array) => Promise<void>
/** Resolves to false if the file has been deleted meanwhile. */
type AddFile = (name: string, file: string) => Promise<boolean>

export async function saveApp(saving: Saving, write: Write): Promise<AppSummary> {
  const scratch = await mkdtemp(join(tmpdir(), 'dynamesh-backup-'))
  const { readable, controller } = createTarPacker()
  // Nothing is compressed, because photos do not shrink, and trying would take processor time from
  // the app. Gzip is used only because its checksum reveals a damaged archive.
  const writing = pipeline(readable, createGzip({ level: 0 }), async chunks => {
    for await (const chunk of chunks) await write(chunk as Uint8Array)
  })
  const add: AddFile = async (name, file) => {
    if (saving.terminal.interrupted.aborted)
      throw new StoreError('ERR_ABORTED', 'Interrupted; nothing was changed.')
    await using handle = await unlessMissing(open(file))
    if (handle === undefined) return false
    const { size, mtime } = await handle.stat()
    const entry = controller.add({ name, size, mtime, mode: 0o600 }).getWriter()
    // Only `size` bytes are read, because a log file may grow meanwhile.
    const parts = size === 0 ? [] : handle.createReadStream({ end: size - 1, autoClose: false })
    let bytesLeft = size
    for await (const part of parts as AsyncIterable<Uint8Array>) {
      await entry.write(part)
      bytesLeft -= part.length
    }
    if (bytesLeft > 0)
      throw new StoreError('ERR_IO', `${file} was cut short while it was saved. Try again.`)
    await entry.close()
    return true
  }
  const packing = addAll(saving, scratch, add)
  void packing.then(
    () => controller.finalize(),
    (error: unknown) => controller.error(isStoreError(error) ? error : unsaved(saving, error))
  )
  try {
    await writing
    return await packing
  } finally {
    saving.terminal.redraw('')
    await rm(scratch, { recursive: true, force: true })
  }
}

const unsaved = ({ folder }: Saving, cause: unknown): StoreError =>
  new StoreError('ERR_IO', `${folder} cannot be saved: ${reasonOf(cause)}.`, { cause })

async function addAll(saving: Saving, scratch: string, add: AddFile): Promise<AppSummary> {
  const { folder, label, terminal } = saving
  const takenAt = new Date().toISOString()
  await add(appNames.label, join(folder, appNames.label))
  const lacks = [...(await lackedPartitions(saving.access)), ...lackedUploads(label)]
  const copies = await addStore(saving, join(scratch, 'store'), add)
  // The folder of uploads may be a symbolic link to a disk that is not mounted. `stat` then throws.
  // Without this check, the backup would succeed as if the app had no uploads.
  const uploads = join(folder, appNames.uploads)
  if ((await unlessMissing(lstat(uploads))) !== undefined) await stat(uploads)
  let files = 0
  const leftOut = (name: string, why: string): void =>
    terminal.note(`${printableJson(name)} is not saved: ${why}.`)
  const deadLinks: string[] = []
  const names = savedFilesIn(folder, '', appNames.key, (name, why) => {
    leftOut(name, leftOutTexts[why])
    if (why === 'deadLink') deadLinks.push(name)
  })
  for await (const name of names) {
    const file = join(folder, name)
    // Only the app's own databases get a snapshot. One that a user has uploaded is saved as it is.
    const isAppFile = !name.startsWith(`${appNames.uploads}/`)
    if (isAppFile && isPartOfDatabase(file)) continue
    if (isAppFile && (await isBackup(file))) {
      leftOut(name, 'it is a backup, and would be lost with this folder. Keep it elsewhere')
      continue
    }
    const source =
      isAppFile && isDatabase(file) ? await snapshotOf(file, scratch, saving.access) : file
    if (await add(name, source)) terminal.redraw(`saving: ${++files} files`)
  }
  if (deadLinks.length > 0)
    lacks.push({
      part: 'files',
      text: `Links such as ${printableJson(deadLinks[0])} lead nowhere: mount their disk, or delete them.`
    })

  const key = await savedKey(saving)
  const manifest: Manifest = { format: 2, sealedKey: key.sealed, lacks: [...lacks, ...key.lacks] }
  const manifestFile = join(scratch, appNames.manifest)
  await writeFile(manifestFile, JSON.stringify(manifest))
  await add(appNames.manifest, manifestFile)
  const hasKey = key.sealed !== undefined
  return { cluster: label.cluster, takenAt, copies, files, hasKey, lacks: manifest.lacks }
}

/**
 * Encrypts the app's key with the command's secret, or else with that of the running app's
 * continuous backup. Without a secret, the key is left out. An app that gets its key from a variable has
 * none to save, since its operator keeps that key.
 */
async function savedKey(saving: Saving): Promise<{ sealed?: string; lacks: readonly Lack[] }> {
  const { folder, label, access, terminal } = saving
  const key = (await unlessMissing(readFile(join(folder, appNames.key), 'utf8'))) ?? ''
  if (!(await isKeyOf(key, label))) return { lacks: [] }
  const secret = secretIn(terminal) ?? (await access.backup())?.options.secret ?? ''
  if (secret.length >= secretLengthMin) return { sealed: await sealKey(key, secret), lacks: [] }
  const text =
    "The app's key is left out, since it is saved only encrypted: set DYNAMESH_BACKUP_SECRET to " +
    'what "dynamesh secret" prints, and keep a copy of that off this machine.'
  return { lacks: [{ part: 'key', text }] }
}

/**
 * True for an earlier archive of an app, which is left out, or each backup would contain all
 * earlier ones. Such an archive begins with the magic number of gzip. It is not compressed, so the
 * name of its first file, the label, is in its first bytes as plain text.
 */
async function isBackup(file: string): Promise<boolean> {
  await using handle = await unlessMissing(open(file))
  const head = Buffer.alloc(32)
  await handle?.read(head)
  return head.readUInt16BE() === 0x1f_8b && head.includes(`${appNames.label}\0`)
}

/**
 * Adds the store's backup by way of a temporary file, because a tar entry needs its size first. The
 * entry has the name under which an app's next start imports it (`appNames.restored`). Returns how
 * many copies of keys the backup has, or `undefined` for an app server that stores nothing.
 */
async function addStore(saving: Saving, file: string, add: AddFile): Promise<number | undefined> {
  const { access, terminal } = saving
  if (!(await access.status()).storage.persistent) return undefined
  await pipeline(access.export(), createWriteStream(file, { mode: 0o600 }))
  await using handle = await open(file)
  const { copies } = await checkBackup(handle.createReadStream(), terminal, 'saving')
  await add(appNames.restored, file)
  return copies
}
