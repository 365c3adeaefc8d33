/**
 * Takes consistent snapshots of a running app's SQLite files, such as its accounts, for
 * `dynamesh backup`. Each database becomes one file.
 *
 * SQLite can read a database that has a write-ahead log without blocking its writers, so such a
 * database is copied through SQLite. To read a database without such a log, SQLite would take a
 * lock that makes the app's writes fail or wait. So its file is copied without a lock, and the copy
 * counts only if no write came in between. A busy app is asked to delay its writes for that. If all
 * that fails, the database is read under the lock after all.
 */
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as pause } from 'node:timers/promises'
import { runInThisContext } from 'node:vm'
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import {
  sqliteSnapshotSource,
  type SqliteSnapshot
} from '../../../platforms/nodejs/backup/sqlite-snapshot.ts'
import { holdStillMsMax } from '../../../platforms/nodejs/control/frame.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { LocalAccess } from '../../access/access.ts'

/**
 * The functions that copy a database. They are shared with an app's continuous backup, and exist as
 * source text so that the app can run them in a child process. The app needs that, because a
 * process that closes a file loses its POSIX locks on that file, including those that its SQLite
 * holds. This command is a separate process without such locks, so it evaluates the text directly.
 */
const snapshot = runInThisContext(sqliteSnapshotSource) as SqliteSnapshot
const busyMs = 30_000
/** A file system may give two writes within this time the same time stamp. */
const tickMs = 20
const attemptsMax = 8

export const isDatabase = (file: string): boolean => snapshot.isDatabase(file)

/**
 * True for a log or a journal of a database. It is not saved, because the database's snapshot has
 * its content.
 */
export function isPartOfDatabase(file: string): boolean {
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
    const isCopied = await copyBetweenWrites(await realpath(file), copy, app)
    if (!isCopied) await snapshot.copyAsReader(file, copy, busyMs)
    // The database had no write-ahead log when `copyBetweenWrites` looked, but the app may have
    // begun one just afterwards. That log was then copied too, and is folded into the copy.
    else if (existsSync(`${copy}-wal`)) checkpoint(copy)
  } catch (cause) {
    const message = `The database ${file} cannot be saved: ${reasonOf(cause)}. Let no transaction stay open.`
    throw new StoreError('ERR_IO', message, { cause })
  }
  return copy
}

/**
 * Copies a database without a lock, in a gap between two writes. Returns false if it should be read
 * through SQLite instead: because it has a write-ahead log, or because no gap was found.
 */
async function copyBetweenWrites(
  file: string,
  copy: string,
  app: Pick<LocalAccess, 'holdStill'>
): Promise<boolean> {
  let lastCopyMs = 0
  let heldUntilMs = 0
  for (let attempt = 0; attempt < attemptsMax && lastCopyMs < holdStillMsMax; attempt++) {
    if (snapshot.hasReadableWal(file)) return false
    // After two failed attempts, the app is too busy to leave a gap. So it is asked to block its
    // event loop, and with that its writes, for as long as a copy takes.
    if (attempt > 1) {
      // The app answers no request while it holds still. So this waits until the previous hold is
      // over, and then for the length of one copy, in which the app can serve its users.
      await pause(Math.max(heldUntilMs - performance.now(), 0) + lastCopyMs)
      const holdMs = backoffMs(attempt, { firstMs: lastCopyMs, longestMs: holdStillMsMax })
      // An app that has stopped meanwhile cannot be asked, but then it writes nothing either.
      await app.holdStill(holdMs).catch(() => undefined)
      heldUntilMs = performance.now() + holdMs
    }
    const startMs = performance.now()
    if (await snapshot.copyUnlocked(file, copy, tickMs)) return true
    lastCopyMs = Math.ceil(performance.now() - startMs)
  }
  return false
}

/** Moves the copied log into the copied database. */
function checkpoint(copy: string): void {
  const database = new DatabaseSync(copy)
  try {
    database.exec('pragma wal_checkpoint(truncate)')
  } finally {
    database.close()
  }
}
