/** Checks the backup of an app, and unpacks it into an empty folder. */
import { createReadStream } from 'node:fs'
import { mkdtemp, open, readdir, rename, rm, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pipeline, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { createGunzip } from 'node:zlib'
import { createTarDecoder, type ParsedTarEntry } from 'modern-tar'
import { unlessMissing } from '../../adapters/filesystem/filesystem-error.ts'
import { makeFolder, syncFile, syncFolder } from '../../adapters/filesystem/make-folder.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { appNames, labelIn, type AppLabel } from '../../platforms/nodejs/app/layout.ts'
import { reasonOf } from '../../support/text.ts'
import { checkBackup, type BackupSummary } from '../report/backup-summary.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { isKeyOf, type AppSummary } from './summary.ts'

const smallFileBytesMax = 4096

/** Reads all of it. Throws `ERR_BACKUP_CORRUPT`. */
export async function checkApp(file: string, terminal: Terminal): Promise<AppSummary> {
  let label: AppLabel | undefined
  let store: BackupSummary | undefined
  let [takenAt, key, files] = ['', '', 0]
  try {
    for await (const { header, body } of entriesOf(file, terminal)) {
      const isSmall = header.size <= smallFileBytesMax
      if (label === undefined) {
        label = labelIn(isSmall ? await text(body) : '', file)
        continue
      }
      takenAt = header.mtime?.toISOString() ?? takenAt
      if (header.name === appNames.restored) store = await checkBackup(body, terminal, 'checking')
      else if (header.name === appNames.key && isSmall) key = await text(body)
      else await body.pipeTo(new WritableStream())
      if (header.name !== appNames.restored) terminal.redraw(`checking: ${++files} files`)
    }
  } catch (error) {
    throw isStoreError(error) ? error : damaged(file, reasonOf(error))
  } finally {
    terminal.redraw('')
  }
  if (label === undefined) throw damaged(file, 'it is empty')
  const { cluster } = label
  const hasKey = await isKeyOf(key, label)
  return { cluster, takenAt: store?.takenAt ?? takenAt, copies: store?.copies, files, hasKey }
}

/** Throws unless a restore may fill the folder. What an interrupted restore has left does not count. */
export async function mustBeEmpty(folder: string): Promise<void> {
  const names = (await unlessMissing(readdir(folder))) ?? []
  const found = names.filter(name => !name.startsWith('.') && name !== 'lost+found')
  if (found.length === 0) return
  throw new StoreError(
    'ERR_CONFIG',
    `The backup of an app is restored into an empty folder, but ${folder} has ${found.slice(0, 3).join(', ')}. Stop the app and move that folder away, or name a new one with --data. Nothing was changed.`
  )
}

/**
 * The files wait in a hidden folder until all are on the disk. The label moves first and the store
 * last, so that no app starts on a part of them: a label without a store counts as a lost volume.
 */
export async function unpackApp(file: string, folder: string, terminal: Terminal): Promise<void> {
  await makeFolder(folder)
  const draft = await mkdtemp(join(folder, '.restoring-'))
  try {
    const parents = new Set<string>()
    let files = 0
    for await (const { header, body } of entriesOf(file, terminal)) {
      const path = join(draft, header.name)
      if (!parents.has(dirname(path))) await makeFolder(dirname(path))
      parents.add(dirname(path))
      await using handle = await open(path, 'wx', 0o600)
      for await (const part of body) await handle.appendFile(part)
      // A sweep of old uploads goes by this time.
      if (header.mtime !== undefined) await utimes(path, header.mtime, header.mtime)
      await syncFile(handle)
      terminal.redraw(`restoring: ${++files} files`)
    }
    for (const parent of parents) await syncFolder(parent)
    await mustBeEmpty(folder)
    const rank = (name: string): number =>
      Number(name === appNames.restored) - Number(name === appNames.label)
    for (const name of (await readdir(draft)).sort((one, other) => rank(one) - rank(other))) {
      await rename(join(draft, name), join(folder, name))
      await syncFolder(folder)
    }
  } finally {
    terminal.redraw('')
    await rm(draft, { recursive: true, force: true })
  }
}

async function* entriesOf(file: string, terminal: Terminal): AsyncGenerator<ParsedTarEntry> {
  // A failure of the pipeline reaches the loop below, which reads its last stream.
  const bytes = pipeline(createReadStream(file), createGunzip(), () => undefined)
  const archive = Readable.toWeb(bytes) as ReadableStream<Uint8Array>
  for await (const entry of archive.pipeThrough(createTarDecoder({ strict: true }))) {
    if (terminal.interrupted.aborted)
      throw new StoreError('ERR_ABORTED', 'Interrupted; nothing was changed.')
    const { name, type } = entry.header
    if (type !== 'file' || name.split(/[/\\]/).some(part => /^\.{0,2}$/.test(part)))
      throw damaged(file, `it has the entry ${JSON.stringify(name)}, which no backup has`)
    yield entry
  }
}

const damaged = (file: string, why: string): StoreError =>
  new StoreError(
    'ERR_BACKUP_CORRUPT',
    `${file} is damaged or cut short: ${why}. Use another copy. Nothing was changed.`
  )
