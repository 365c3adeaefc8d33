/**
 * Rebuilds a database of the first format, which had one object store `rows` with a record for each
 * row. Only such a database loads this module. It carries the rows over byte for byte; the store
 * above migrates their contents.
 *
 * The present format needs other object stores, and IndexedDB adds those only when the database's
 * version is raised. But the version must stay 1: an earlier release refuses a higher one, so the
 * app could not be rolled back.
 *
 * So `setAside` copies the rows to a temporary database, the *copy*, and deletes the old database.
 * The caller creates a new one under the old name, and `takeBack` writes the rows into it. At every
 * moment one of the two has all rows, and each tab that opens the storage looks for the copy, and
 * finishes the rebuild. So a tab may be closed at any point.
 */
import { openDB, unwrap, type IDBPDatabase } from 'idb'
import { scanPageBytes } from '../../../dynamo/core/limits.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { lockedError } from '../../rows/lifecycle.ts'
import { decodeRow } from '../../rows/row-checksum.ts'
import { connectToCopy, copyNameOf, deleteDatabase, withTimeout, writing } from '../connection.ts'
import { isQuotaExceeded } from '../indexeddb-error.ts'
import { reading, resultOf } from '../requests.ts'
import { recordOf, unreadableRow } from '../stored-rows.ts'

/**
 * A row may have megabytes, so the first page has few rows. Pages grow only while rows are small.
 */
const PAGE_ROWS = { first: 4, max: 128 } as const

type StoredRow = readonly [key: Uint8Array<ArrayBuffer>, row: Uint8Array]

/**
 * Copies the rows of the open database `old`, and deletes it. Without space for the copy, `old`
 * keeps all its rows.
 */
export async function setAside(old: IDBPDatabase, logger: Logger | undefined): Promise<void> {
  let isNew = false
  const opening = openDB(copyNameOf(old.name), 1, {
    upgrade(database) {
      isNew = true
      database.createObjectStore('rows')
    },
    blocking: () => void opening.then(connection => connection.close())
  })
  // The copy is not cleared first. Say that an earlier attempt has copied and deleted the database,
  // and a tab with the old release has then created an empty one under the same name. That one is
  // `old` here, and the rows from before exist only in the copy.
  const copy = await withTimeout(opening, old.name)
  try {
    const epoch = await takeOver(old)
    for await (const rows of pagesOf(old, percent =>
      logger?.warn('the rows of an earlier database are being copied', { percent })
    ))
      await writing(copy, ['rows'], async transaction =>
        Promise.all(rows.map(async ([key, row]) => transaction.objectStore('rows').put(row, key)))
      )
    // `takeOver` has raised the epoch, a fencing token. If it has changed again, another tab has
    // taken over. That tab may delete this database and create a new one under the same name. So
    // nothing is awaited between this check and the request for the deletion, which could otherwise
    // hit the new database.
    if ((await old.get('meta', 'epoch')) !== epoch)
      throw lockedError(old.name, 'another tab has taken it over')
    await deleteDatabase(old)
  } catch (error) {
    if (isNew && isQuotaExceeded(error)) await deleteDatabase(copy)
    throw error
  } finally {
    copy.close()
  }
}

/** The new database, as it is filled. */
export interface Rebuilt extends Pick<Storage, 'write'> {
  /** Those of `keys` that have a row. */
  existing(keys: readonly Uint8Array[]): Promise<readonly Uint8Array[]>
  /** Records durably that rows were damaged, and so left out. */
  recordLoss(): Promise<void>
}

/**
 * Writes the copied rows, if there are any, into the new database, and deletes the copy. A row that
 * is there already stays.
 */
export async function takeBack(
  storage: Rebuilt,
  location: string,
  logger: Logger | undefined
): Promise<void> {
  const copy = await connectToCopy(location)
  if (copy === undefined) return
  copy.addEventListener('versionchange', () => copy.close())
  try {
    let isWhole = true
    for await (const rows of pagesOf(copy, percent =>
      logger?.warn('the rows of an earlier database are being restored', { percent })
    )) {
      const existing = new Set(await storage.existing(rows.map(([key]) => key)))
      const batch: StorageOperation[] = []
      for (const [key, row] of rows.filter(([each]) => !existing.has(each))) {
        const value = decodeRow(key, row)
        if (value === undefined) isWhole = false
        else batch.push({ type: 'put', key, value })
      }
      await storage.write(batch)
    }
    if (!isWhole) await storage.recordLoss()
    // The copy is emptied before it is deleted, because another tab can delay a deletion. A later
    // start would then find the copy, and bring back rows that the peer has deleted since.
    await writing(copy, ['rows'], transaction => transaction.objectStore('rows').clear())
    await deleteDatabase(copy)
  } finally {
    copy.close()
  }
}

/**
 * Increments the database's *epoch*, a fencing token. Each commit of the first release checks it,
 * so a tab that still runs that release acknowledges no more writes.
 */
function takeOver(old: IDBPDatabase): Promise<number> {
  return writing(old, ['meta'], async transaction => {
    const meta = transaction.objectStore('meta')
    const epoch = Number((await meta.get('epoch')) ?? 0) + 1
    await meta.put(epoch, 'epoch')
    return epoch
  })
}

/** All records of `rows`, a page at a time. `onProgress` is called at every ten percent. */
async function* pagesOf(
  database: IDBPDatabase,
  onProgress: (percent: number) => void
): AsyncGenerator<readonly StoredRow[], void, undefined> {
  const total = await database.count('rows')
  let done = 0
  let reportedPercent = Number.NEGATIVE_INFINITY
  let rowsMax: number = PAGE_ROWS.first
  for (let remaining: IDBKeyRange | undefined; ;) {
    const rows = await pageOf(unwrap(database), remaining, rowsMax)
    const last = rows.at(-1)
    if (last === undefined) return
    const percent = Math.floor((done / total) * 10) * 10
    if (percent > reportedPercent) {
      reportedPercent = percent
      onProgress(percent)
    }
    yield rows
    const bytes = rows.reduce((sum, [, row]) => sum + row.length, 1)
    rowsMax = Math.max(
      1,
      Math.min(rowsMax * 4, PAGE_ROWS.max, Math.floor((scanPageBytes * rows.length) / bytes))
    )
    done += rows.length
    remaining = IDBKeyRange.lowerBound(last[0], true)
  }
}

/**
 * Reads a page of records with one request. If the browser cannot read one of them, that whole
 * request fails. Each record is then read by itself, so that only the unreadable one is lost.
 */
async function pageOf(
  connection: IDBDatabase,
  remaining: IDBKeyRange | undefined,
  rowsMax: number
): Promise<readonly StoredRow[]> {
  const read = <Result>(query: (rows: IDBObjectStore) => Promise<Result>): Promise<Result> =>
    reading(connection, 'rows', transaction => query(transaction.objectStore('rows')))
  const [keys, bulkRecords] = await read(rows =>
    Promise.all([
      resultOf(rows.getAllKeys(remaining, rowsMax)),
      resultOf<unknown[]>(rows.getAll(remaining, rowsMax)).catch(() => undefined)
    ])
  )
  const records =
    bulkRecords ?? (await read(rows => Promise.all(keys.map(key => recordOf(rows, key)))))
  return keys.map((key, index) => {
    const record = records[index]
    return [
      new Uint8Array(key as ArrayBuffer),
      record instanceof Uint8Array ? record : unreadableRow
    ]
  })
}
