/**
 * An app's SQLite files, such as its accounts. A plain copy of one that is in use can be torn.
 *
 * With a write-ahead log, SQLite's own reader disturbs no writer. Without one, even its shortest
 * read makes a write fail with "database is locked". So such a file is copied without a lock, and
 * the copy counts only if nothing was written meanwhile. Node.js has that reader only from 22.16 on,
 * so earlier versions copy a file with a log in the same way, together with the log.
 */
import { execFile } from 'node:child_process'
import { constants, existsSync } from 'node:fs'
import { copyFile, open, realpath, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { holdStillMsMax } from '../../../platforms/nodejs/control/frame.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { LocalAccess } from '../../access/access.ts'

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
    else if (existsSync(`${copy}-wal`)) await checkpoint(copy)
  } catch (cause) {
    const message = `The database ${file} cannot be saved: ${reasonOf(cause)}. Let no transaction stay open. A database that is written all the time needs Node.js 22.16 or newer.`
    throw new StoreError('ERR_IO', message, { cause })
  }
  return copy
}

/** False for a file whose write-ahead log SQLite can read, and for one that another process keeps writing. */
async function copyBetweenWrites(
  file: string,
  copy: string,
  app: Pick<LocalAccess, 'holdStill'>
): Promise<boolean> {
  let [tookMs, heldUntilMs] = [0, 0]
  for (let attempt = 0; attempt < attemptsMax && tookMs < holdStillMsMax; attempt++) {
    for (const stale of [copy, `${copy}-wal`]) await rm(stale, { force: true })
    if (existsSync(`${file}-wal`) && hasReader()) return false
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
    await unlessMissing(copyFile(`${file}-wal`, `${copy}-wal`))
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
  const log = await unlessMissing(stat(`${file}-wal`, { bigint: true }))
  const state = [ino, size, mtimeNs, ctimeNs, header?.join(), log?.size, log?.mtimeNs]
  return isWriting ? undefined : state.join()
}

const hasReader = (): boolean => 'backup' in Object(process.getBuiltinModule('node:sqlite'))

/** Moves the copied log into the copied database. Node.js 22.12 has SQLite only behind a flag. */
async function checkpoint(copy: string): Promise<void> {
  const script = `const database = new (require('node:sqlite').DatabaseSync)(process.argv[1])
    database.exec('pragma wal_checkpoint(truncate)')
    database.close()`
  await promisify(execFile)(process.execPath, ['--experimental-sqlite', '-e', script, copy])
}

async function headOf(file: string, bytes: number): Promise<Buffer | undefined> {
  await using handle = await unlessMissing(open(file))
  return (await handle?.read(Buffer.alloc(bytes)))?.buffer
}

async function copyAsReader(file: string, copy: string): Promise<void> {
  for (const stale of [copy, `${copy}-wal`]) await rm(stale, { force: true })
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
