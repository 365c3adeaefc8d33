/**
 * Reads the write-ahead log of a database in IndexedDB (`stored-rows.ts`), and caches its entries.
 *
 * The log may have megabytes, and is needed twice at a start. A web page reads it to draw its first
 * rows (`read-only-rows.ts`), and the peer reads it a moment later, when its code has loaded. An
 * entry never changes, so the two share a reader, whose `read` fetches only the entries after the
 * last known one. If that last entry has changed, the database was replaced, and `read` starts
 * again without the cache.
 *
 * They also share the reader's cache of the database's pages (`page-cache.ts`). That cache is
 * cleared when the log has a new first entry, because a checkpoint has then moved rows into pages.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { unpack, type Packed } from './packed-rows.ts'
import { PageCache } from './page-cache.ts'
import { reading, resultOf } from './requests.ts'

/** The entries by their numbers, in order; `undefined` for a damaged one. */
export type LogEntries = ReadonlyMap<number, Packed | undefined>

/** An entry as it is stored. */
export interface LogRecord {
  readonly number: number
  readonly bytes: unknown
}

interface KnownLog {
  readonly entries: LogEntries
  /** The number of the first entry that counts, as the last checkpoint has stored it. */
  readonly first: number
  /** While the last entry is stored with these bytes, the database is still the same one. */
  readonly last: LogRecord
}

export class LogReader {
  readonly pages: PageCache = new PageCache()
  #known: KnownLog | undefined

  /** `seen` is an entry that the caller has just read, which may save reading it again. */
  async read(connection: IDBDatabase, seen?: LogRecord): Promise<LogEntries> {
    const known = this.#known
    const hasSeenKnownLast = known !== undefined && isSame(seen, known.last)
    // This reads the numbers of all entries, the contents of the new ones, and `first`. The last
    // known entry is fetched again to compare it, unless the caller has just done that.
    const [numbers, records, stored = 0] = await reading(
      connection,
      ['log', 'meta'],
      transaction => {
        const log = transaction.objectStore('log')
        // If the second argument is true, the range leaves out the last known entry.
        const unread = IDBKeyRange.lowerBound(known?.last.number ?? 0, hasSeenKnownLast)
        return Promise.all([
          resultOf(log.getAllKeys()) as Promise<number[]>,
          resultOf(log.getAll(unread)) as Promise<Uint8Array[]>,
          resultOf<unknown>(transaction.objectStore('meta').get('first'))
        ])
      }
    )
    const first = Number(stored)
    // Only the newest entries were fetched, so the records belong to the last of the numbers.
    const fetched = new Map(records.map((record, at) => [numbers.at(at - records.length), record]))
    const entries = new Map(
      numbers
        // A storage loses the database when a newer storage opens it, but may still append an entry
        // afterwards. An entry below `first` is such a late write. It was never acknowledged, so it
        // is skipped.
        .filter(number => number >= first)
        .map(number => [
          number,
          fetched.has(number) ? unpack(fetched.get(number)) : known?.entries.get(number)
        ])
    )
    const isIntact = ![...entries.values()].includes(undefined)
    const recordAt = (number = 0): LogRecord => ({ number, bytes: fetched.get(number) })
    this.#known = undefined
    if (known?.first !== first) this.pages.clear()
    if (known !== undefined) {
      const isSameDatabase = hasSeenKnownLast || isSame(recordAt(known.last.number), known.last)
      // The cache was dropped above, so this call reads all entries from the disk, and recurses no
      // further. That is also done if an entry seems damaged. Recovery deletes a damaged entry for
      // good, so that verdict must not rest on the cache.
      if (!isIntact || !isSameDatabase) return this.read(connection)
    }
    if (isIntact && records.length > 0)
      this.#known = { entries, first, last: recordAt(numbers.at(-1)) }
    return entries
  }
}

function isSame(one: LogRecord | undefined, { number, bytes }: LogRecord): boolean {
  return (
    one?.number === number &&
    one.bytes instanceof Uint8Array &&
    bytes instanceof Uint8Array &&
    equalBytes(one.bytes, bytes)
  )
}
