/**
 * Crash recovery, which `indexeddb-database.ts` runs whenever it opens a database. It replays the
 * write-ahead log into memory, and finds the *total*: the bytes of all keys and values.
 *
 * Small rows are first in the `log`, and later in sorted `pages`. Each `large` row is a record of
 * its own (`stored-rows.ts`). A row's `text` is its key as a string.
 *
 * Usually the log's last entry has the total. There are two exceptions, in which all records are
 * counted instead:
 *
 * - The *reserve* is gone. That is a record of filler bytes, which is deleted to make space at the
 *   browser's quota. Large rows are then deleted without a log entry, so the logged total may be
 *   too high.
 * - A record is damaged. It is dropped, and a flag named `lost` is stored in the object store
 *   `meta`. Until a later write removes that flag, each recovery reports `hasLostRows`.
 */
import { valueBytesOf } from '../rows/row-writing.ts'
import type { LogReader, LogRecord } from './log-reader.ts'
import { unpack, type PackedRow } from './packed-rows.ts'
import { reading, resultOf } from './requests.ts'
import { completion } from './transactions.ts'
import { recordOf, textOf } from './stored-rows.ts'
import { WriteAheadLog } from './write-ahead-log.ts'

/** Records that are counted at a time. Large rows may have megabytes. */
const RECORDS_AT_ONCE = 64
/** Each chunk of a scan looks through the known keys of large rows, so they must be few. */
export const largeKeysMax = 1024

export interface Recovered {
  readonly log: WriteAheadLog
  /** The bytes of all keys and values. */
  readonly total: number
  readonly hasReserve: boolean
  /** The keys of all large rows, unless there are more than `largeKeysMax`. */
  readonly largeKeys: Set<string> | undefined
  readonly hasLostRows: boolean
}

type RecordAddress = readonly [store: string, key: IDBValidKey]

/**
 * Replays the log, and repairs what is damaged. Call it only when those who had the database open
 * before can no longer write. `sealed` is the log's last entry, if the caller has read it while
 * shutting them out. It only saves `logReader` from reading that entry again.
 */
export async function recover(
  connection: IDBDatabase,
  logReader: LogReader,
  sealed: LogRecord | undefined
): Promise<Recovered> {
  // `has` is `async`, so that a failure rejects its promise. A synchronous throw would skip the
  // `Promise.all` below, and nobody would wait for the reads that have already begun.
  const has = async (store: string, key: IDBValidKey): Promise<boolean> =>
    reading(
      connection,
      store,
      async transaction =>
        (await resultOf(transaction.objectStore(store).getKey(key))) !== undefined
    )
  const [entries, hasReserve, wasLost, largeKeys] = await Promise.all([
    logReader.read(connection, sealed),
    has('meta', 'reserve'),
    has('meta', 'lost'),
    largeKeysOf(connection)
  ])
  const log = new WriteAheadLog(logReader.pages)
  const damaged: RecordAddress[] = []
  for (const [number, entry] of entries) {
    log.replay(number, entry ?? { rows: [] })
    if (entry === undefined) damaged.push(['log', number])
  }
  const isTotalReliable = hasReserve && !wasLost && damaged.length === 0
  const loggedTotal = isTotalReliable ? [...entries.values()].at(-1)?.total : undefined
  if (loggedTotal !== undefined)
    return { log, total: loggedTotal, hasReserve, largeKeys, hasLostRows: false }
  const counted = await countBytes(connection, log, damaged)
  // The cache may hold a page from before it was damaged on the disk. That copy must go too.
  log.cache.clear()
  const isIntact = damaged.length === 0
  if (!isIntact) await dropDamaged(connection, log, damaged, counted)
  return {
    log,
    total: counted.total,
    hasReserve: hasReserve && isIntact,
    largeKeys,
    hasLostRows: wasLost || !isIntact
  }
}

async function largeKeysOf(connection: IDBDatabase): Promise<Recovered['largeKeys']> {
  const keys = await reading(connection, 'large', transaction =>
    resultOf(transaction.objectStore('large').getAllKeys(undefined, largeKeysMax + 1))
  )
  return keys.length > largeKeysMax ? undefined : new Set(keys.map(textOf))
}

interface Counted {
  readonly total: number
  /**
   * The keys that have both a small row and a large one. The small row is outdated, but the log
   * entry that deleted it was lost.
   */
  readonly outdated: readonly string[]
}

/** Counts the accounted bytes of all rows. Adds the damaged pages to `damaged`. */
async function countBytes(
  connection: IDBDatabase,
  log: WriteAheadLog,
  damaged: RecordAddress[]
): Promise<Counted> {
  let total = 0
  const large = new Set<string>()
  const outdated: string[] = []
  const add = ([text, row]: PackedRow): void => {
    if (row === undefined) return
    if (large.has(text)) outdated.push(text)
    else total += text.length + valueBytesOf(row)
  }
  for await (const [key, row] of recordsOf(connection, 'large')) {
    add([textOf(key), row])
    large.add(textOf(key))
  }
  for (const row of log.rows) add(row)
  for await (const [key, page] of recordsOf(connection, 'pages')) {
    const rows = unpack(page)?.rows
    if (rows === undefined) damaged.push(['pages', key])
    for (const row of rows ?? []) if (!log.rows.has(row[0])) add(row)
  }
  return { total, outdated }
}

/**
 * Yields all records of an object store. It makes one request for each record, so that one that
 * cannot be read hides no other.
 */
async function* recordsOf(
  connection: IDBDatabase,
  store: string
): AsyncGenerator<readonly [IDBValidKey, Uint8Array | undefined]> {
  // A number sorts before every binary key, so 0 starts at the first record.
  for (let last: IDBValidKey | undefined = 0; last !== undefined;) {
    const ahead: IDBKeyRange = IDBKeyRange.lowerBound(last, true)
    const keys = await reading(connection, store, transaction =>
      resultOf(transaction.objectStore(store).getAllKeys(ahead, RECORDS_AT_ONCE))
    )
    yield* await reading(connection, store, transaction =>
      Promise.all(
        keys.map(async key => [key, await recordOf(transaction.objectStore(store), key)] as const)
      )
    )
    last = keys[RECORDS_AT_ONCE - 1]
  }
}

/** Deletes the damaged records and the outdated rows, and records that rows were lost. */
async function dropDamaged(
  connection: IDBDatabase,
  log: WriteAheadLog,
  damaged: readonly RecordAddress[],
  { total, outdated }: Counted
): Promise<void> {
  // The reserve is deleted first. At the quota, that frees the space for the next transaction.
  const releasing = connection.transaction('meta', 'readwrite')
  releasing.objectStore('meta').delete('reserve')
  await completion(releasing)
  const transaction = connection.transaction(['log', 'pages', 'meta'], 'readwrite', {
    durability: 'strict'
  })
  for (const [store, key] of damaged) transaction.objectStore(store).delete(key)
  transaction.objectStore('meta').put(0, 'lost')
  const onCommitted = log.append(
    transaction,
    outdated.map(text => [text, undefined]),
    total
  )
  await completion(transaction)
  onCommitted()
}
