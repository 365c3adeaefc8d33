/**
 * Marks a folder as a dynamesh storage and records the *label* of its format, which is a version
 * number (`dynamo/core/stored-format.ts`).
 *
 * The file `FORMAT` is written first and read before anything else is touched, so a folder of a
 * newer format, or one that holds something else, is left exactly as it was found. Once the
 * database exists, the line `has rows` is added to that file. From then on a missing database
 * counts as lost and is not recreated.
 *
 * LevelDB's file lock keeps other processes out, but a second open within this process would break
 * it. That open fails and closes its descriptor of the lock file, and POSIX then releases the whole
 * process's lock. So each opener first *claims* the folder in a set in memory (`claimed`), and a
 * second opener is turned away before LevelDB is touched. Worker threads do not see each other's
 * claims: one storage belongs to one thread.
 */
import { readFile, readdir, realpath, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { randomUUID } from 'node:crypto'
import { StoreError } from '../../dynamo/core/errors.ts'
import { readableSince, storedLabel, unknownFormatError } from '../../dynamo/core/stored-format.ts'
import { atomicWrite } from './atomic-write.ts'
import { unlessMissing } from './filesystem-error.ts'
import { rowsFolder } from './level-engine.ts'
import { findLevelFiles } from './salvage/level-files.ts'
import { makeFolder, syncFolder } from './make-folder.ts'
import { lockedError } from '../rows/lifecycle.ts'

const FORMAT_FILE = 'FORMAT'
const FORMAT_DRAFT = 'FORMAT.draft'
const ROWS_LINE = 'has rows\n'

/**
 * Folders in use by storages of this process, by device and inode: two spellings of one folder are
 * one folder.
 */
const claimed = new Set<string>()

/** A folder that nobody else in this process may open until it is released. */
export interface FolderClaim {
  /** The folder's canonical path. */
  readonly path: string
  /** True once there was a database in it. */
  readonly hasRows: boolean
  /**
   * True if `FORMAT` has the current label, and records that there is a database. Otherwise
   * {@link markHasRows} must be called before anything is written.
   */
  readonly isFormatCurrent: boolean
  release(): void
}

/**
 * Creates `folder` or recognises it as a storage, and claims it.
 *
 * @throws `ERR_STORE_LOCKED` while another storage of this process has it, `ERR_STORE_VERSION`,
 * `ERR_CONFIG`, `ERR_RECORD_CORRUPT`
 */
export async function claimFolder(folder: string): Promise<FolderClaim> {
  await makeFolder(folder).catch((error: unknown) => {
    throw error instanceof Error && 'code' in error && error.code === 'EEXIST'
      ? fileError(folder)
      : error
  })
  return claimWith(folder, async path => {
    const isNew = (await readFormat(path)) === undefined && (await isUnclaimed(path))
    if (isNew) await writeFormat(path, formatText())
    const format = (await readFormat(path)) ?? ''
    checkFormat(path, format)
    return {
      hasRows: format.endsWith(ROWS_LINE),
      isFormatCurrent: format === formatText() + ROWS_LINE
    }
  })
}

/**
 * Claims a folder for its repair. A missing or damaged `FORMAT` is accepted, and is listed in
 * `problems`. A folder of a newer format is still refused.
 */
export async function claimForRepair(
  folder: string
): Promise<FolderClaim & { readonly problems: readonly string[] }> {
  const problems: string[] = []
  const claim = await claimWith(folder, async path => {
    const format = await readFormat(path)
    if (format !== undefined && FORMAT.test(format)) checkFormat(path, format)
    else problems.push(`${FORMAT_FILE} is ${format === undefined ? 'missing' : 'damaged'}`)
    return { hasRows: true, isFormatCurrent: false }
  })
  return { ...claim, problems }
}

/** Records in `FORMAT` that there is a database in the folder. */
export async function markHasRows({ path }: Pick<FolderClaim, 'path'>): Promise<void> {
  await writeFormat(path, formatText() + ROWS_LINE)
}

async function claimWith(
  folder: string,
  inspect: (path: string) => Promise<Pick<FolderClaim, 'hasRows' | 'isFormatCurrent'>>
): Promise<FolderClaim> {
  const path = await realpath(folder)
  const { dev, ino } = await stat(path, { bigint: true })
  const identity = `${dev}:${ino}`
  if (claimed.has(identity)) throw lockedError(folder, 'this process has it open')
  claimed.add(identity)
  const release = (): void => void claimed.delete(identity)
  try {
    return { path, ...(await inspect(path)), release }
  } catch (error) {
    release()
    throw error
  }
}

function readFormat(path: string): Promise<string | undefined> {
  return unlessMissing(readFile(join(path, FORMAT_FILE), 'utf8'))
}

/** Captures the format's label, and the earliest release that reads it. */
const FORMAT = /^dynamesh storage format (\d{1,9})\nneeds dynamesh >= ([\w.+-]{1,32})\n/

function checkFormat(path: string, format: string): void {
  const match = FORMAT.exec(format)
  if (match === null) throw formatError(path, 'damaged')
  const label = Number(match[1])
  if (label > storedLabel) throw unknownFormatError(path, label, match[2], { folder: path })
}

function formatError(path: string, state: 'damaged' | 'missing'): StoreError {
  const message = `The file ${join(path, FORMAT_FILE)} is ${state}. Nothing was changed. Put it back, or run "npx dynamesh salvage --data ${path}", which writes it again.`
  return new StoreError('ERR_RECORD_CORRUPT', message, {
    details: { folder: path, file: FORMAT_FILE }
  })
}

function fileError(folder: string): StoreError {
  return new StoreError(
    'ERR_CONFIG',
    `${folder} is a file. Choose a folder for the storage; nothing was changed.`,
    { details: { folder } }
  )
}

/**
 * Returns true for an empty folder, and false if another process has written `FORMAT` meanwhile.
 * Throws if the folder has other contents. Hidden files, and what file systems leave behind, do not
 * count.
 */
async function isUnclaimed(path: string): Promise<boolean> {
  const names = await readdir(path)
  if (names.includes(FORMAT_FILE)) return false
  const foreign = names.filter(
    name => !name.startsWith('.') && name !== 'lost+found' && !name.startsWith(FORMAT_DRAFT)
  )
  if (foreign.length === 0) return true
  if (foreign.includes(rowsFolder) && (await findLevelFiles(join(path, rowsFolder))).hasRows)
    throw formatError(path, 'missing')
  const found = foreign.slice(0, 3)
  const message = `The folder ${path} is not a dynamesh storage: it holds ${found.join(', ')}. Choose an empty or a new folder; nothing was changed.`
  throw new StoreError('ERR_CONFIG', message, { details: { folder: path, found } })
}

/** A crash leaves either no format file or a whole one. */
async function writeFormat(path: string, text: string): Promise<void> {
  const draft = join(path, `${FORMAT_DRAFT}.${randomUUID()}`)
  await atomicWrite(join(path, FORMAT_FILE), text, { draft, mode: 0o666 })
  await syncFolder(dirname(path))
}

function formatText(): string {
  return `dynamesh storage format ${storedLabel}\nneeds dynamesh >= ${readableSince}\n`
}
