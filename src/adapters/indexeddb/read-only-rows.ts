/**
 * Reads the rows of a database without its lock and without an epoch. It creates nothing, and
 * leaves no connection open.
 */
import { unwrap } from 'idb'
import type { Storage } from '../../ports/storage.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { connectIfThere } from './connection.ts'
import { damagedError, unavailableError } from './indexeddb-error.ts'
import { LogReader } from './log-reader.ts'
import { reading, resultOf } from './requests.ts'
import { readRows, type InMemory, type LoggedRows } from './stored-rows.ts'
import { readStretch, stretches, type ReadStretch } from './stretches.ts'

/**
 * A database that does not exist has no rows. A read fails if a peer writes meanwhile: then that
 * peer can be asked.
 */
export function readOnlyRows(
  location: string,
  logReader = new LogReader()
): Pick<Storage, 'read' | 'scan' | 'scanPages'> {
  let log = Promise.resolve(NO_LOG)
  const using = async <Result>(
    read: (connection: IDBDatabase, inMemory: InMemory) => Promise<Result>
  ): Promise<Result | undefined> => {
    const database = await connectIfThere(location)
    if (database === undefined) return undefined
    const connection = unwrap(database)
    try {
      // One after the other, so that a page that begins with many reads loads the log once.
      const followed = log.then(known => current(connection, logReader, known))
      log = followed.catch(() => NO_LOG)
      const { rows, last } = await followed
      const result = await read(connection, {
        logged: rows,
        cache: logReader.pages,
        isEarly: true,
        hasLargeRows: true
      })
      const later = await reading(connection, 'log', transaction =>
        resultOf(transaction.objectStore('log').getKey(IDBKeyRange.lowerBound(last + 1)))
      )
      if (later !== undefined) throw new Error('Rows have changed while they were read.')
      return result
    } catch (error) {
      throw unavailableError(location, error)
    } finally {
      connection.close()
    }
  }
  const checked = (key: Uint8Array, row: Uint8Array): Uint8Array => {
    const value = decodeRow(key, row)
    if (value === undefined) throw damagedError(location, key)
    return value
  }
  const next: ReadStretch = wanted =>
    using((connection, inMemory) =>
      readStretch(connection, inMemory, wanted, keys => readRows(connection, inMemory, keys))
    )
  const scanPages: NonNullable<Storage['scanPages']> = range => stretches(range, next, checked)
  return {
    read: async keys => {
      const rows = await using((connection, inMemory) => readRows(connection, inMemory, keys))
      return keys.map((key, index) => rows?.[index] && checked(key, rows[index]))
    },
    scanPages,
    async *scan(range) {
      for await (const rows of scanPages(range)) yield* rows
    }
  }
}

/** The log as it was last read, with the number of its last entry, and the numbers of all. */
interface KnownLog {
  readonly rows: LoggedRows
  readonly last: number
  readonly numbers: string
}

const NO_LOG: KnownLog = { rows: new Map(), last: 0, numbers: '' }

/** Reads the log again only if an entry has come or gone. */
async function current(
  connection: IDBDatabase,
  logReader: LogReader,
  known: KnownLog
): Promise<KnownLog> {
  const keys = await reading(connection, 'log', of => resultOf(of.objectStore('log').getAllKeys()))
  const numbers = keys.map(Number).join()
  if (numbers === known.numbers) return known
  const log = await logReader.read(connection)
  const rows = [...log.values()].flatMap(entry => {
    if (entry === undefined) throw new Error('An entry of the log is damaged.')
    return entry.rows
  })
  return { rows: new Map(rows), last: [...log.keys()].at(-1) ?? 0, numbers }
}
