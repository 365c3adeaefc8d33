/**
 * What an opener finds: it replays the log, whose last entry has the byte total.
 *
 * That total is sure only while the reserve is there, because at the quota large rows are deleted without an entry. Otherwise all records
 * are counted. Damaged ones are dropped then, and `lost` says so until a write has followed.
 */
import { valueBytesOf } from '../rows/row-checksum.ts'
import { unpack, type PackedRow } from './packed-rows.ts'
import { completion, firstRecords, largeRow, reading, readLog, resultOf, textOf, type Found } from './stored-rows.ts'
import { WriteAheadLog } from './write-ahead-log.ts'

/** Records that are counted at a time. Large rows may have megabytes. */
const RECORDS_AT_ONCE = 64

export interface Recovered {
  readonly log: WriteAheadLog
  /** Accounted bytes. */
  readonly total: number
  readonly hasReserve: boolean
  readonly hasLargeRows: boolean
  readonly hasLostRows: boolean
}

type Place = readonly [store: string, key: IDBValidKey]

/** Earlier openers must be fenced already. */
export async function recover(connection: IDBDatabase): Promise<Recovered> {
  const has = (store: string, key: IDBValidKey | IDBKeyRange): Promise<boolean> =>
    reading(connection, store, async of => (await resultOf(of.objectStore(store).getKey(key))) !== undefined)
  const [entries, hasReserve, wasLost, hasLargeRows] = await Promise.all([
    readLog(connection, 0),
    has('meta', 'reserve'),
    has('meta', 'lost'),
    has('large', IDBKeyRange.lowerBound(0))
  ])
  const log = new WriteAheadLog()
  const damaged: Place[] = []
  for (const [number, entry] of entries) {
    log.replay(number, entry ?? { rows: [] })
    if (entry === undefined) damaged.push(['log', number])
  }
  const logged = hasReserve && !wasLost && damaged.length === 0 ? entries.at(-1)?.[1]?.total : undefined
  const total = logged ?? (await count(connection, log, damaged))
  if (damaged.length > 0) await drop(connection, damaged)
  return { log, total, hasReserve, hasLargeRows, hasLostRows: wasLost || damaged.length > 0 }
}

/** The accounted bytes of all rows. Adds the damaged pages to `damaged`. */
async function count(connection: IDBDatabase, log: WriteAheadLog, damaged: Place[]): Promise<number> {
  let total = 0
  const add = ([text, row]: PackedRow): void => {
    if (row !== undefined) total += text.length + valueBytesOf(row)
  }
  for (const row of log.rows) add(row)
  for await (const [key, row] of recordsOf(connection, 'large')) add([textOf(key), largeRow(row)])
  for await (const [key, page] of recordsOf(connection, 'pages')) {
    const rows = unpack(page)?.rows
    if (rows === undefined) damaged.push(['pages', key])
    for (const row of rows ?? []) if (!log.rows.has(row[0])) add(row)
  }
  return total
}

async function* recordsOf(connection: IDBDatabase, store: string): AsyncGenerator<Found, void, undefined> {
  for (let last: Found | undefined; ;) {
    const ahead = last && IDBKeyRange.lowerBound(last[0], true)
    const records = await reading(connection, store, of => firstRecords(of.objectStore(store), ahead, RECORDS_AT_ONCE))
    yield* records
    last = records[RECORDS_AT_ONCE - 1]
    if (last === undefined) return
  }
}

async function drop(connection: IDBDatabase, damaged: readonly Place[]): Promise<void> {
  const transaction = connection.transaction(['log', 'pages', 'meta'], 'readwrite', { durability: 'strict' })
  for (const [store, key] of damaged) transaction.objectStore(store).delete(key)
  transaction.objectStore('meta').put(0, 'lost')
  await completion(transaction)
}
