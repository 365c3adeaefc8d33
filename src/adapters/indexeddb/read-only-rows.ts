/**
 * Reads the rows of a database without its lock and without an epoch. It creates nothing, and
 * leaves no connection open.
 */
import { unwrap } from 'idb'
import type { Storage } from '../../ports/storage.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { connectIfThere } from './connection.ts'
import { damagedError, unavailableError } from './indexeddb-error.ts'
import { LogReader, type LogEntries } from './log-reader.ts'
import { reading, resultOf } from './requests.ts'
import {
  readRows,
  readStretch,
  stretches,
  type LoggedRows,
  type ReadStretch
} from './stored-rows.ts'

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
    read: (connection: IDBDatabase, logged: LoggedRows) => Promise<Result>
  ): Promise<Result | undefined> => {
    const database = await connectIfThere(location)
    if (database === undefined) return undefined
    const connection = unwrap(database)
    try {
      // One after the other, so that a page that begins with many reads loads the log once.
      const followed = log.then(async known => replayed(await logReader.read(connection), known))
      log = followed.catch(() => NO_LOG)
      const { rows, last } = await followed
      const result = await read(connection, rows)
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
    using((connection, logged) =>
      readStretch(connection, logged, wanted, keys => readRows(connection, logged, keys))
    )
  const scanPages: NonNullable<Storage['scanPages']> = range => stretches(range, next, checked)
  return {
    read: async keys => {
      const rows = await using((connection, logged) => readRows(connection, logged, keys))
      return keys.map((key, index) => rows?.[index] && checked(key, rows[index]))
    },
    scanPages,
    async *scan(range) {
      for await (const rows of scanPages(range)) yield* rows
    }
  }
}

/** The log as it was last read, with the number and the byte total of its last entry. */
interface KnownLog {
  readonly rows: LoggedRows
  readonly last: number
  readonly total: number
}

const NO_LOG: KnownLog = { rows: new Map(), last: 0, total: 0 }

/** Collects the rows again, unless the last entry is still the same. */
function replayed(log: LogEntries, known: KnownLog): KnownLog {
  const [last = 0, { total = 0 } = {}] = [...log].at(-1) ?? []
  if (last === known.last && total === known.total) return known
  const rows = [...log.values()].flatMap(entry => {
    if (entry === undefined) throw new Error('An entry of the log is damaged.')
    return entry.rows
  })
  return { rows: new Map(rows), last, total }
}
