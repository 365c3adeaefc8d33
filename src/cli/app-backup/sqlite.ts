/**
 * An app's SQLite files, such as its accounts. A plain copy of one that is in use can be torn.
 *
 * With a write-ahead log, SQLite's own reader disturbs no writer. Without one, even its shortest
 * read makes a write fail with "database is locked". So such a file is copied without a lock, and
 * the copy counts only if nothing was written meanwhile.
 */
import { constants } from 'node:fs'
import { copyFile, open, realpath, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { unlessMissing } from '../../adapters/filesystem/filesystem-error.ts'
import { StoreError } from '../../core/errors.ts'
import { holdStillMsMax } from '../../platforms/nodejs/control/frame.ts'
import { reasonOf } from '../../support/text.ts'
import type { LocalAccess } from '../access/access.ts'

const start = Buffer.from('SQLite format 3\0')
const busyMs = 30_000
/** A file system may give two writes within this time the same time stamp. */
const tickMs = 20
const attemptsMax = 8
const pagesMax = 2 ** 31 - 1

export async function isDatabase(file: string): Promise<boolean> {
  return (await headOf(file, start.length))?.equals(start) === true
}

/** The snapshot of a database has what its logs hold. */
export async function isPartOfDatabase(file: string): Promise<boolean> {
  const [, database] = /^(.+)-(?:wal|shm|journal)$/.exec(file) ?? []
  return database !== undefined && isDatabase(database)
}

/** A copy of the database as it is at one moment. The next call replaces it. */
export async function snapshotOf(
  file: string,
  scratch: string,
  app: Pick<LocalAccess, 'holdStill'>
): Promise<string> {
  const copy = join(scratch, 'database')
  try {
    // SQLite keeps its logs beside the file that a link leads to.
    if (!(await copyBetweenWrites(await realpath(file), copy, app))) await copyAsReader(file, copy)
  } catch (cause) {
    const message = `The database ${file} cannot be saved: ${reasonOf(cause)}. That needs Node.js 22.16 or newer, and no transaction that stays open.`
    throw new StoreError('ERR_IO', message, { cause })
  }
  return copy
}

/** False for a file with a write-ahead log, and for one that another process keeps writing. */
async function copyBetweenWrites(
  file: string,
  copy: string,
  app: Pick<LocalAccess, 'holdStill'>
): Promise<boolean> {
  let [tookMs, heldUntilMs] = [0, 0]
  for (let attempt = 0; attempt < attemptsMax && tookMs < holdStillMsMax; attempt++) {
    if ((await unlessMissing(stat(`${file}-wal`))) !== undefined) return false
    await rm(copy, { force: true })
    // A busy app leaves no gap that is long enough, so its writes are delayed for one copy.
    if (attempt > 1) {
      // The app's users get their answers between two attempts.
      await pause(Math.max(heldUntilMs - performance.now(), 0) + tookMs)
      const forMs = Math.min(tookMs * 2 ** (attempt - 1), holdStillMsMax)
      // An app of an earlier release cannot do that.
      await app.holdStill(forMs).catch(() => undefined)
      heldUntilMs = performance.now() + forMs
    }
    const [startMs, before] = [performance.now(), await stateAtRest(file)]
    await pause(tickMs)
    await copyFile(file, copy, constants.COPYFILE_FICLONE)
    if (before !== undefined && before === (await stateAtRest(file))) return true
    tookMs = Math.ceil(performance.now() - startMs)
  }
  return false
}

/** Changes with each write. `undefined` while a transaction may have written only some pages. */
async function stateAtRest(file: string): Promise<string | undefined> {
  const { ino, size, mtimeNs, ctimeNs } = await stat(file, { bigint: true })
  // The header counts the commits, which helps where times have only whole seconds.
  const header = await headOf(file, 100)
  // SQLite fills in the journal's head before it changes the file, and clears it when it is done.
  const isWriting = (await headOf(`${file}-journal`, 1))?.some(Boolean) === true
  const hasLog = (await unlessMissing(stat(`${file}-wal`))) !== undefined
  return isWriting || hasLog ? undefined : [ino, size, mtimeNs, ctimeNs, header?.join()].join()
}

async function headOf(file: string, bytes: number): Promise<Buffer | undefined> {
  await using handle = await unlessMissing(open(file))
  return (await handle?.read(Buffer.alloc(bytes)))?.buffer
}

async function copyAsReader(file: string, copy: string): Promise<void> {
  await rm(copy, { force: true })
  const { backup, DatabaseSync } = await import('node:sqlite')
  const database = new DatabaseSync(file, { readOnly: true })
  try {
    database.exec(`pragma busy_timeout = ${busyMs}`)
    // A reader's transaction keeps the moment, or each write of the app would restart the copy.
    database.exec('begin; select count(*) from sqlite_schema')
    // `vacuum into` would drop the journal mode, and needs the app's functions for its indexes.
    await backup(database, copy, { rate: pagesMax })
  } finally {
    database.close()
  }
}
