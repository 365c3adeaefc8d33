/** An app's SQLite files, such as its accounts. A plain copy of one that is in use can be torn. */
import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { unlessMissing } from '../../adapters/filesystem/filesystem-error.ts'
import { StoreError } from '../../core/errors.ts'
import { reasonOf } from '../../support/text.ts'

const start = Buffer.from('SQLite format 3\0')
const busyMs = 30_000
const pagesMax = 2 ** 31 - 1

export async function isDatabase(file: string): Promise<boolean> {
  await using handle = await unlessMissing(open(file))
  const read = await handle?.read(Buffer.alloc(start.length))
  return read?.buffer.equals(start) === true
}

/** The snapshot of a database has what its logs hold. */
export async function isPartOfDatabase(file: string): Promise<boolean> {
  const [, database] = /^(.+)-(?:wal|shm|journal)$/.exec(file) ?? []
  return database !== undefined && isDatabase(database)
}

/** A copy of the database as it is at one moment. The next call replaces it. */
export async function snapshotOf(file: string, scratch: string): Promise<string> {
  const copy = join(scratch, 'database')
  await rm(copy, { force: true })
  try {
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
  } catch (cause) {
    const message = `The database ${file} cannot be saved: ${reasonOf(cause)}. That needs Node.js 22.16 or newer, and no transaction that stays open.`
    throw new StoreError('ERR_IO', message, { cause })
  }
  return copy
}
