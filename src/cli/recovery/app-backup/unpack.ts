/**
 * Checks the `.tar.gz` backup of an app (`save.ts`), and unpacks it into an empty folder.
 *
 * The archive has the app's *label*, a small file with the cluster's name and its public key (the
 * `authority`). It also has the backup of the store's data, the uploads, the app's other files,
 * and a manifest with its encrypted private key (`manifest.ts`).
 */
import { open, readdir, stat, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { createTarDecoder, type ParsedTarEntry } from 'modern-tar'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import {
  makePrivateFolder,
  syncFile,
  syncFolder
} from '../../../adapters/filesystem/make-folder.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { fillFolder } from '../../../platforms/nodejs/app-folder/filling.ts'
import {
  appNames,
  isContent,
  labelIn,
  type AppLabel
} from '../../../platforms/nodejs/app-folder/layout.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { checkBackup, type BackupSummary } from '../../shell/report/backup-summary.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { bytesOf } from '../../shell/terminal/backup-file.ts'
import { manifestIn, openKey, secretIn, type Manifest } from './manifest.ts'
import { isKeyOf, type AppSummary } from './summary.ts'

const smallFileBytesMax = 4096

export interface CheckedApp {
  readonly summary: AppSummary
  /** The decrypted key of the manifest. */
  readonly key: string | undefined
}

/**
 * Reads the whole archive. Throws `ERR_BACKUP_CORRUPT` if it is damaged, and `ERR_CONFIG` if its key
 * cannot be decrypted. With `skipsKey`, an encrypted key is left alone.
 */
export async function checkApp(
  file: string,
  terminal: Terminal,
  skipsKey: boolean
): Promise<CheckedApp> {
  // An archive of format 1 has no manifest.
  let manifest: Omit<Manifest, 'format'> = { lacks: [] }
  let label: AppLabel | undefined
  let store: BackupSummary | undefined
  let takenAt = ''
  let plainKey = ''
  let files = 0
  try {
    for await (const { header, body } of entriesOf(file, terminal)) {
      const isSmall = header.size <= smallFileBytesMax
      const smallText = async (): Promise<string> => (isSmall ? text(body) : '')
      if (header.name === appNames.label) {
        label = labelIn(await smallText(), file)
        continue
      }
      if (header.name === appNames.manifest) {
        manifest = manifestIn(await smallText(), file)
        continue
      }
      takenAt = header.mtime?.toISOString() ?? takenAt
      // A backup never has the store's database folder. An archive that has it is a plain copy of
      // an app's folder.
      if (header.name.startsWith(`${appNames.store}/`)) throw noAppError(file)
      // `appNames.restored` is the file with the backup of the store's data, which is checked in
      // depth. The app's other files are only read to their ends, and discarded.
      if (header.name === appNames.restored) store = await checkBackup(body, terminal, 'checking')
      else if (header.name === appNames.key && isSmall) plainKey = await text(body)
      else await body.pipeTo(new WritableStream())
      if (header.name !== appNames.restored) terminal.redraw(`checking: ${++files} files`)
    }
  } catch (error) {
    throw isStoreError(error) ? error : damaged(file, reasonOf(error) || 'it ends too early')
  } finally {
    terminal.redraw('')
  }
  if (label === undefined) throw noAppError(file)
  const { cluster } = label
  const { sealedKey, lacks } = manifest
  const key = skipsKey ? undefined : await decryptedKey(sealedKey, file, terminal)
  const hasKey = await isKeyOf(key ?? plainKey, label)
  takenAt = store?.takenAt ?? takenAt
  return { summary: { cluster, takenAt, copies: store?.copies, files, hasKey, lacks }, key }
}

async function decryptedKey(
  sealedKey: string | undefined,
  file: string,
  terminal: Terminal
): Promise<string | undefined> {
  if (sealedKey === undefined) return undefined
  const secret = secretIn(terminal)
  const key = secret && (await openKey(sealedKey, secret))
  if (key !== undefined) return key
  throw new StoreError(
    'ERR_CONFIG',
    `The app's key in ${file} is encrypted, and DYNAMESH_BACKUP_SECRET is ${secret ? 'another secret' : 'not set'}. Set it as it was for the backup. If that secret is lost, --without key restores all else. Nothing was changed.`
  )
}

/**
 * Refuses to overwrite the backup of an app with another key. After a lost volume, the nightly
 * backup would otherwise replace the only good one by that of an empty app.
 */
export async function mustBeReplaceable(
  file: string,
  { authority }: AppLabel,
  terminal: Terminal
): Promise<void> {
  const earlier = await labelOf(file, terminal).catch(() => undefined)
  if (earlier === undefined || earlier.authority === authority) return
  throw new StoreError(
    'ERR_CONFIG',
    `${file} is the backup of an app with another key, and was not replaced. If the app has lost its volume, restore this backup. Otherwise move it away, or name another file.`
  )
}

/** Reads an archive's label, which `backup` writes first. */
async function labelOf(file: string, terminal: Terminal): Promise<AppLabel | undefined> {
  if (!(await stat(file)).isFile()) return undefined
  for await (const { header, body } of entriesOf(file, terminal)) {
    const isLabel = header.name === appNames.label && header.size <= smallFileBytesMax
    return isLabel ? labelIn(await text(body), file) : undefined
  }
  return undefined
}

/** Throws unless a restore may fill the folder. What an interrupted restore has left does not count. */
export async function mustBeEmpty(folder: string): Promise<void> {
  const names = (await unlessMissing(readdir(folder))) ?? []
  const found = names.filter(isContent)
  if (found.length === 0) return
  throw new StoreError(
    'ERR_CONFIG',
    `The backup of an app is restored into an empty folder, but ${folder} has ${found.slice(0, 3).join(', ')}. Stop the app and move that folder away, or name a new one with --data. To bring back only some data while the app runs, use \`dynamesh undo\`. Nothing was changed.`
  )
}

/** `key` is what `checkApp` has decrypted. */
export async function unpackApp(
  file: string,
  folder: string,
  key: string | undefined,
  terminal: Terminal
): Promise<void> {
  await fillFolder(folder, async staging => {
    const parents = new Set<string>()
    let files = 0
    for await (const { header, body } of entriesOf(file, terminal)) {
      if (header.name === appNames.manifest) {
        await body.pipeTo(new WritableStream())
        continue
      }
      const path = join(staging, header.name)
      if (!parents.has(dirname(path))) await makePrivateFolder(dirname(path))
      parents.add(dirname(path))
      await using handle = await open(path, 'wx', 0o600)
      for await (const part of body) await handle.appendFile(part)
      // The time of modification is kept, because the cleanup of old uploads goes by it.
      if (header.mtime !== undefined) await utimes(path, header.mtime, header.mtime)
      await syncFile(handle)
      terminal.redraw(`restoring: ${++files} files`)
    }
    if (key !== undefined)
      await writeFile(join(staging, appNames.key), key, { mode: 0o600, flush: true })
    for (const parent of parents) await syncFolder(parent)
    // The files are still in `staging`. Something else may have filled the folder meanwhile.
    await mustBeEmpty(folder)
  }).finally(() => terminal.redraw(''))
}

/**
 * Yields an archive's files. It also takes one that somebody has unpacked and packed again, as by
 * `tar -cf FILE .`.
 */
export async function* entriesOf(file: string, terminal: Terminal): AsyncGenerator<ParsedTarEntry> {
  const archive = Readable.toWeb(Readable.from(bytesOf(file))) as ReadableStream<Uint8Array>
  for await (const entry of archive.pipeThrough(createTarDecoder({ strict: true }))) {
    if (terminal.interrupted.aborted)
      throw new StoreError('ERR_ABORTED', 'Interrupted; nothing was changed.')
    const name = entry.header.name.replace(/^\.\//, '')
    const { type } = entry.header
    // The `tar` of macOS adds a file `._NAME` for the attributes of NAME.
    if (type === 'directory' || /(^|\/)\._[^/]*$/.test(name)) {
      await entry.body.pipeTo(new WritableStream())
      continue
    }
    // A part that is empty, `.` or `..` could lead out of the folder.
    if (type !== 'file' || name.split(/[/\\]/).some(part => /^\.{0,2}$/.test(part)))
      throw damaged(file, `it has the entry ${JSON.stringify(name)}, which no backup has`)
    yield { ...entry, header: { ...entry.header, name } }
  }
}

export const noAppError = (file: string): StoreError =>
  new StoreError(
    'ERR_BACKUP_CORRUPT',
    `${file} is no archive of "dynamesh backup", which has ${appNames.label} at its top and no folder "${appNames.store}". If it is a copy of the folder of a stopped app, unpack it with tar. Nothing was changed.`
  )

export const damaged = (file: string, why: string): StoreError =>
  new StoreError(
    'ERR_BACKUP_CORRUPT',
    `${file} is damaged or cut short: ${why}. Use another copy. Nothing was changed.`
  )
