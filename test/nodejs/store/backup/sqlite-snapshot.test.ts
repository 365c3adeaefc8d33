import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { runInThisContext } from 'node:vm'
import { expect, onTestFinished, test } from 'vitest'
import {
  sqliteSnapshotSource,
  type SqliteSnapshot
} from '../../../../src/platforms/nodejs/backup/sqlite-snapshot.ts'
import { temporaryFolder } from '../../../setup/peers.ts'

const snapshot = runInThisContext(sqliteSnapshotSource) as SqliteSnapshot

async function openDatabase(journalMode: string) {
  const folder = await temporaryFolder()
  const file = join(folder, 'app.db')
  const database = new DatabaseSync(file)
  onTestFinished(() => database.close())
  database.exec(`pragma synchronous = off; pragma journal_mode = ${journalMode};
    create table users (name); insert into users values ('ada')`)
  return { database, file, copy: join(folder, 'copy') }
}

function usersIn(file: string): unknown[] {
  using database = new DatabaseSync(file)
  return database
    .prepare('select name from users')
    .all()
    .map(({ name }) => name)
}

test('a reader copies the commits in the log, and neither an open transaction nor a stale log', async () => {
  const { database, file, copy } = await openDatabase('wal')
  await snapshot.copyUnlocked(file, copy, 0)
  database.exec("insert into users values ('bob'); begin; insert into users values ('half')")
  expect(snapshot.hasReadableWal(file)).toBe(true)
  await snapshot.copyAsReader(file, copy, 0)
  expect(usersIn(copy)).toEqual(['ada', 'bob'])
})

test.for(['wal', 'delete', 'persist'])(
  'a commit voids an unlocked copy in the mode %s',
  async mode => {
    const { database, file, copy } = await openDatabase(mode)
    const copying = snapshot.copyUnlocked(file, copy, 0)
    database.exec("insert into users values ('bob')")
    expect(await copying).toBe(false)
    expect(await snapshot.copyUnlocked(file, copy, 0)).toBe(true)
    expect(usersIn(copy)).toEqual(['ada', 'bob'])
  }
)

test('a transaction that has spilled pages into the file voids an unlocked copy', async () => {
  const { database, file, copy } = await openDatabase('delete')
  database.exec('pragma cache_size = 1; begin; insert into users values (randomblob(500000))')
  expect(snapshot.isMidCommit(file)).toBe(true)
  expect(await snapshot.copyUnlocked(file, copy, 0)).toBe(false)
})
