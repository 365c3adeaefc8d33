/**
 * The work of `dynamesh accounts import`: copies the accounts of Better Auth from an SQLite file
 * into the store. It is idempotent. Each copied row leaves a marker, so that a second run does not
 * bring back a row that the app has deleted since.
 */
import type { DatabaseSync } from 'node:sqlite'
import { basicSchema, userTable, type Row } from '../../integrations/better-auth/schema.ts'
import { itemsOf, listOf, type Store } from '../../integrations/better-auth/store.ts'
import { Tables } from '../../integrations/better-auth/tables.ts'
import { majorityOf } from '../../app/agree/paxos.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { reasonOf } from '../../store/support/text.ts'

export interface CopyDependencies {
  readonly store: Store
  /** True if the app has erased this user, as `dynamesh erase` does. */
  readonly isErased: (user: string) => Promise<boolean>
  readonly onProgress: (rows: number) => void
}

/** `gone` is a row that the app has deleted since an earlier copy, or one whose user is missing. */
type Outcome = 'added' | 'updated' | 'unchanged' | 'gone' | 'refused'

export interface Copied {
  readonly tables: Readonly<Record<string, Readonly<Record<Outcome, number>>>>
  readonly refused: readonly {
    readonly table: string
    readonly id: string
    readonly reason: string
  }[]
}

/**
 * The tables that are not copied. Logins and verification links were signed with the secret of the
 * app that used the file, and are valid only with that secret.
 */
const skippedTables = new Set(['session', 'verification', 'rateLimit'])
const rowsAtOnce = 32
const refusedNamedMax = 100

export async function copyAccounts(file: string, dependencies: CopyDependencies): Promise<Copied> {
  const { database, names } = await openDatabase(file)
  const tables = new Tables(dependencies.store, basicSchema)
  const counts: Record<string, Record<Outcome, number>> = {}
  const refused: Copied['refused'][number][] = []
  let done = 0
  try {
    await removeErased(dependencies, tables)
    for (const table of names) {
      const count = (counts[table] = { added: 0, updated: 0, unchanged: 0, gone: 0, refused: 0 })
      const copy = (row: Row): Promise<Outcome> =>
        copyRow(dependencies, tables, table, row).catch((error: unknown) => {
          if (!affectsOnlyOneRow(error)) throw error
          if (refused.length < refusedNamedMax)
            refused.push({ table, id: row.id, reason: reasonOf(error) })
          return 'refused'
        })
      for (const rows of pagesOf(database, table)) {
        for (const outcome of await Promise.all(rows.map(copy))) count[outcome]++
        done += rows.length
        dependencies.onProgress(done)
      }
    }
  } finally {
    database.close()
  }
  return { tables: counts, refused }
}

async function copyRow(
  { store, isErased }: CopyDependencies,
  tables: Tables,
  table: string,
  row: Row
): Promise<Outcome> {
  const byId = (name: string, value: unknown): Promise<Row | undefined> =>
    tables.first(name, [{ field: 'id', value }])
  const { read, write } = majorityOf(store.peer)
  const copiedMarker = [copiedList(store), `${table}/${row.id}`] as const
  const wasCopied = (await store.peer.get(copiedMarker, read)).values.length > 0
  const stored = await byId(table, row.id)
  if (stored === undefined) {
    const lacksUser =
      table === userTable
        ? await isErased(row.id)
        : typeof row['userId'] === 'string' && !(await byId(userTable, row['userId']))
    // A row that was copied before and is missing now has been deleted by the app.
    if (wasCopied || lacksUser) return 'gone'
    await tables.insert(table, row)
  }
  if (!wasCopied) await store.peer.put(copiedMarker, null, '', write)
  if (stored === undefined) return 'added'
  // Ada may have changed her password in the store since the last copy, and that password must
  // stay. She may also do so right now, so the update itself checks the date again.
  const updatedAt = String(row['updatedAt'])
  if (String(stored['updatedAt']) >= updatedAt) return 'unchanged'
  const onlyIfOlder = [{ field: 'updatedAt', operator: 'lt', value: updatedAt }] as const
  const updated = await tables.update(table, row.id, onlyIfOlder, old => ({ ...old, ...row }))
  return updated ? 'updated' : 'unchanged'
}

/**
 * Deletes the copied accounts of erased users. Say that an operator copies the accounts, but the
 * app goes on using the SQLite file for a while. Ben is erased in that time. The app deletes his
 * account from the file, and knows nothing of the copy in the store. So the next import must delete
 * that copy.
 */
async function removeErased({ store, isErased }: CopyDependencies, tables: Tables): Promise<void> {
  for await (const { itemText = '' } of itemsOf(store, copiedList(store), userTable)) {
    const user = itemText.slice(userTable.length + 1)
    if (await isErased(user)) await tables.remove(userTable, user, [])
  }
}

/** Each page is one short read, so an app that still writes the file is not held up. */
function* pagesOf(database: DatabaseSync, table: string): Iterable<readonly Row[]> {
  const page = database.prepare(
    `SELECT * FROM "${table}" WHERE id > ? ORDER BY id LIMIT ${rowsAtOnce}`
  )
  for (let rows = page.all(''); rows.length > 0; rows = page.all(rows.at(-1)?.['id'] ?? ''))
    yield rows as Row[]
}

/**
 * Opens the file, and lists the tables to copy, the table of users first. A table whose ids are not
 * texts does not belong to Better Auth.
 */
async function openDatabase(
  file: string
): Promise<{ readonly database: DatabaseSync; readonly names: readonly string[] }> {
  let database: DatabaseSync | undefined
  try {
    const sqlite = await import('node:sqlite')
    database = new sqlite.DatabaseSync(file, { readOnly: true, timeout: 5000 })
    const names = database
      .prepare(
        `SELECT t.name FROM sqlite_schema t, pragma_table_info(t.name) c
         WHERE t.type = 'table' AND c.name = 'id' AND lower(c.type) = 'text'`
      )
      .all()
      .map(({ name }) => String(name))
      .filter(name => /^\w+$/.test(name) && !skippedTables.has(name))
    if (!names.includes(userTable)) throw new Error('it has no table "user" with texts as ids')
    // A file with other names for its columns would give accounts that nobody can log in to.
    // Preparing this statement throws if one of the columns is missing.
    database.prepare('SELECT email, emailVerified, userId, providerId, password FROM user, account')
    return { database, names: [userTable, ...names.filter(name => name !== userTable)] }
  } catch (cause) {
    database?.close()
    throw new StoreError(
      'ERR_USAGE',
      `${file} cannot be read as the accounts of Better Auth: ${reasonOf(cause)}. The starter has them in accounts.db, in its data folder. Nothing was changed.`,
      { cause }
    )
  }
}

const copiedList = (store: Store): string => listOf(store, '@copied')

/** True if a unique value, such as an email address, is taken, or if the row is too large. */
const affectsOnlyOneRow = (error: unknown): boolean =>
  isStoreError(error) && ('taken' in error.details || error.code === 'ERR_VALUE_TOO_LARGE')
