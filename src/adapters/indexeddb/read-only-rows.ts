/**
 * Lets a web page read a database before any tab runs the peer, so that it can draw its first rows
 * early. `browser-start.ts` uses it. It creates no database, and leaves no connection open.
 *
 * The reads are optimistic: they take no lock, and keep no writer out. Say that Ada's first tab is
 * reading while her second tab starts the peer, which commits. The first tab could see a mix of old
 * and new rows. So after each read it checks that the write-ahead log (`stored-rows.ts`) still has
 * the same entries, and repeats the read if it has not.
 */
import type { Storage } from '../../dynamo/ports/storage.ts'
import { decodeRow } from '../rows/row-checksum.ts'
import { connectIfThere } from './existing-database.ts'
import { damagedError, unavailableError } from './indexeddb-error.ts'
import { LogReader } from './log-reader.ts'
import { reading, resultOf } from './requests.ts'
import { readRows, type InMemory, type LoggedRows } from './stored-rows.ts'
import { readScanChunk, scanChunks, type ReadScanChunk } from './scan-chunks.ts'

/**
 * How often a read is tried. A peer that is starting makes only a few commits. A peer that makes
 * more is running, and the page can ask it for the rows.
 */
const ATTEMPTS_MAX = 8
/** Each chunk of a scan opens the database and checks its log, so chunks are larger here. */
const CHUNK_SCALE = 4

/**
 * A database that does not exist has no rows. A read is repeated if a peer has written meanwhile,
 * and fails after `ATTEMPTS_MAX` attempts.
 */
export function readOnlyRows(
  location: string,
  logReader = new LogReader()
): Pick<Storage, 'read' | 'scan' | 'scanPages'> {
  // Shared, so that a page that begins with many reads loads the log once.
  let log: Promise<KnownLog> | undefined
  const withConnection = async <Result>(
    read: (connection: IDBDatabase, inMemory: InMemory) => Promise<Result>
  ): Promise<Result | undefined> => {
    const connection = await connectIfThere(location)
    if (connection === undefined) return undefined
    try {
      for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        const known = (log ??= readLog(connection, logReader))
        const { rows: logged, numbers } = await known
        // `isEarly` makes scans leave their pages in the cache, for the peer that starts later.
        const inMemory = { logged, cache: logReader.pages, isEarly: true }
        const result = await read(connection, inMemory)
        if ((await numbersOf(connection)) === numbers) return result
        if (log === known) log = undefined
      }
      throw new Error('Rows keep changing while they are read.')
    } catch (error) {
      log = undefined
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
  const next: ReadScanChunk = wanted =>
    withConnection((connection, inMemory) =>
      readScanChunk(connection, inMemory, wanted, keys => readRows(connection, inMemory, keys))
    )
  const scanPages: NonNullable<Storage['scanPages']> = range =>
    scanChunks(range, next, checked, CHUNK_SCALE)
  return {
    read: async keys => {
      const rows = await withConnection((connection, inMemory) =>
        readRows(connection, inMemory, keys)
      )
      return keys.map((key, index) => rows?.[index] && checked(key, rows[index]))
    },
    scanPages,
    async *scan(range) {
      for await (const rows of scanPages(range)) yield* rows
    }
  }
}

/** The log as it was last read. */
interface KnownLog {
  readonly rows: LoggedRows
  /**
   * The numbers of the log's entries, joined into one string for comparing. They are read before
   * the entries, so a commit between the two reads shows as a change.
   */
  readonly numbers: string
}

async function readLog(connection: IDBDatabase, logReader: LogReader): Promise<KnownLog> {
  const [numbers, entries] = await Promise.all([numbersOf(connection), logReader.read(connection)])
  const rows = [...entries.values()].flatMap(entry => {
    if (entry === undefined) throw new Error('An entry of the log is damaged.')
    return entry.rows
  })
  return { rows: new Map(rows), numbers }
}

async function numbersOf(connection: IDBDatabase): Promise<string> {
  const keys = await reading(connection, 'log', transaction =>
    resultOf(transaction.objectStore('log').getAllKeys())
  )
  return keys.map(Number).join()
}
