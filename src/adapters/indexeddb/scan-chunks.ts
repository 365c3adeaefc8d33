/**
 * Range scans of a storage in IndexedDB. A scan is read in *chunks*, each of which has the next few
 * rows. `scanChunks` is the loop of a whole scan, and `readScanChunk` reads one chunk.
 *
 * A *row* is one key with its value, and a *record* is one object that IndexedDB stores. A chunk
 * merges the rows of three sources (`stored-rows.ts`):
 * - The write-ahead log has the newest small rows. All of it is in memory.
 * - A *page* is a record with many sorted small rows. It is stored under the key of its last row.
 * - A large row is a record of its own.
 *
 * Each source is read only up to a limit. A chunk's *horizon* is the key up to which all three have
 * been read. The chunk ends there, and the next chunk begins after that key.
 *
 * In the code, a `text` is a key as a string (`toMapKey`). A `PackedRow` is the pair of such a text
 * and the row's bytes, which are `undefined` for a deletion. `isEarly` is true while the app reads
 * its first rows to draw them, before any tab runs the peer. Such a scan leaves the pages that it
 * has read in the cache, because the peer needs them a moment later.
 */
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { scanPageBytes, scanPageRows } from '../../dynamo/core/limits.ts'
import type { ScanRange, StorageRow } from '../../dynamo/ports/storage.ts'
import { scanBounds } from '../rows/scan-bounds.ts'
import type { PackedRow } from './packed-rows.ts'
import { after, type Page } from './page-cache.ts'
import { resultOf } from './requests.ts'
import {
  binaryKey,
  concatPages,
  recordOf,
  rowsOfPage,
  textOf,
  type InMemory
} from './stored-rows.ts'

/** A row as it is stored, whose checksum has not been verified yet. */
export type StoredRow = readonly [key: Uint8Array, row: Uint8Array]

/** Some rows of a scan. */
export interface ScanChunk {
  readonly rows: readonly StoredRow[]
  /** What is left of the scan, if anything. */
  readonly rest: ScanRange | undefined
}

export interface ChunkRequest {
  readonly range: ScanRange
  /** The most records to read from each object store. A page is one record with many rows. */
  readonly records: number
  readonly rowsMax: number
}

/** Reads one chunk. Resolves to `undefined` if the database does not exist. */
export type ReadScanChunk = (wanted: ChunkRequest) => Promise<ScanChunk | undefined>

/** Records that a scan asks each store for at a time. */
const RECORDS = { first: 4, max: 128 }

/**
 * Reads one chunk: the first rows of `range`, out of at most `records` records of each object
 * store. The rows are copies, and `range.limit` is ignored. Of the large rows, only the keys are
 * read at first. `read` then fetches those that have made it into the chunk.
 */
export async function readScanChunk(
  connection: IDBDatabase,
  inMemory: InMemory,
  { range, records, rowsMax }: ChunkRequest,
  read: (keys: readonly Uint8Array[]) => Promise<readonly (Uint8Array | undefined)[]>
): Promise<ScanChunk> {
  const bounds = scanBounds(range)
  if (bounds === undefined) return { rows: [], rest: undefined }
  const { isBackwards = false } = range
  // `isBehind` says that the scan excludes the key `from`, and so begins at the very next key.
  const start = bounds.isBehind ? after(toMapKey(bounds.from)) : toMapKey(bounds.from)
  // An empty range is answered here, as when it begins after a key and ends at the very next one.
  if (bounds.end !== undefined && start >= toMapKey(bounds.end))
    return { rows: [], rest: undefined }
  const span = { start, end: bounds.end && toMapKey(bounds.end), isBackwards, records }
  const isInRange = (text: string): boolean =>
    text >= start && (span.end === undefined || text < span.end)
  const loggedInRange: PackedRow[] = []
  const { logged } = inMemory
  for (const text of logged.keysAround?.(start, span.end) ?? logged.keys())
    if (isInRange(text)) loggedInRange.push([text, logged.get(text)])
  const mayHaveLarge = !inMemory.largeKeys || [...inMemory.largeKeys].some(isInRange)
  const [pages, large] = await readStores(connection, inMemory, span, mayHaveLarge)

  const order = (a: string, b: string): number => {
    const ascending = a < b ? -1 : 1
    return isBackwards ? -ascending : ascending
  }
  // Say that the pages were read up to the key "m", and the large rows up to "f". A large row "g"
  // may exist unread, so the chunk is complete only up to "f", the nearer of the two keys.
  const largeHorizon = large[records - 1]
  let [horizon] = [pages.horizon, largeHorizon].filter(text => text !== undefined).sort(order)
  const isWithinHorizon = (text: string): boolean =>
    horizon === undefined || text === horizon || order(text, horizon) < 0
  const byKey = (a: PackedRow, b: PackedRow): number => (a[0] === b[0] ? 0 : order(a[0], b[0]))
  const loggedRows = loggedInRange.filter(row => isWithinHorizon(row[0])).sort(byKey)
  // Cutting off the rows past the limit brings the horizon nearer.
  const cutToLimit = (sorted: PackedRow[]): void => {
    if (sorted.splice(rowsMax).length > 0) horizon = sorted.at(-1)?.[0]
  }
  cutToLimit(loggedRows)
  // The sort is stable, so a key's logged row follows its row of a page, and supersedes it.
  const found = pages.rows
    .concat(loggedRows)
    .filter(row => isInRange(row[0]) && isWithinHorizon(row[0]))
    .sort(byKey)
    .filter(isNewestAndNotDeleted)
  // From here on, a key without a row stands for a large row that is still to be read.
  for (const text of large) if (isWithinHorizon(text)) found.push([text, undefined])
  if (large.length > 0) found.sort(byKey)
  cutToLimit(found)
  // The cache may drop the pages that this chunk has passed.
  if (!inMemory.isEarly)
    inMemory.cache.release(
      pages.cached.filter(({ last }) => isInRange(last) && isWithinHorizon(last))
    )
  const largeKeys = found.filter(row => row[1] === undefined).map(row => fromMapKey(row[0]))
  const rows = storedRows(found, await read(largeKeys))
  if (horizon === undefined) return { rows, rest: undefined }
  return { rows, rest: { ...range, [isBackwards ? 'before' : 'after']: fromMapKey(horizon) } }
}

/** Filters sorted rows, among which the last row of each key is its newest. */
function isNewestAndNotDeleted(row: PackedRow, at: number, sorted: readonly PackedRow[]): boolean {
  return row[1] !== undefined && row[0] !== sorted[at + 1]?.[0]
}

/**
 * Copies the small rows, and gives each key without one the next of the `large` rows. The copies
 * share one buffer, because a buffer for each row would cause long pauses of the garbage collector.
 */
function storedRows(
  found: readonly PackedRow[],
  large: readonly (Uint8Array | undefined)[]
): readonly StoredRow[] {
  const copies = new Uint8Array(found.reduce((bytes, row) => bytes + (row[1]?.length ?? 0), 0))
  const rows: StoredRow[] = []
  let end = 0
  let largeAt = 0
  for (const [text, small] of found) {
    let row: Uint8Array | undefined
    if (small === undefined) row = large[largeAt++]
    else {
      row = copies.subarray(end, end + small.length)
      row.set(small)
      end += small.length
    }
    if (row !== undefined) rows.push([fromMapKey(text), row])
  }
  return rows
}

/** The keys of a chunk: from `start` on, and before `end`. */
interface Span {
  readonly start: string
  readonly end: string | undefined
  readonly isBackwards: boolean
  readonly records: number
}

interface PagesOfSpan {
  /** Some may be outside the span. */
  readonly rows: readonly PackedRow[]
  /** The last key of the last page, if the span has more pages. */
  readonly horizon: string | undefined
  /** The pages that the cache has given. */
  readonly cached: readonly Page[]
}

/** The first pages and large keys of a span. Cached pages alone need no transaction. */
async function readStores(
  connection: IDBDatabase,
  inMemory: InMemory,
  span: Span,
  mayHaveLarge: boolean
): Promise<readonly [PagesOfSpan, large: readonly string[]]> {
  const cached = cachedPagesIn(inMemory, span)
  if (cached !== undefined && !mayHaveLarge) return [cached, []]
  const transaction = connection.transaction(['pages', 'large'])
  const asked = Promise.all([
    cached ?? pagesIn(transaction.objectStore('pages'), inMemory, span),
    mayHaveLarge ? largeKeysIn(transaction.objectStore('large'), span) : []
  ])
  // Forwards, all requests have been made by now. Backwards, a cursor still makes further ones.
  if (!span.isBackwards) transaction.commit()
  return asked
}

function cachedPagesIn(
  { cache }: InMemory,
  { start, end, isBackwards, records }: Span
): PagesOfSpan | undefined {
  const cached = isBackwards ? [] : cache.following(start, end, records)
  const last = cached.at(-1)?.last
  if (last === undefined) return undefined
  const horizon = end === undefined || last < end ? last : undefined
  return { rows: concatPages(cached.map(page => page.rows)), horizon, cached }
}

/** The first pages of a span. Forwards, all requests are made before this returns. */
async function pagesIn(
  store: IDBObjectStore,
  { cache, isEarly }: InMemory,
  span: Span
): Promise<PagesOfSpan> {
  const { end, isBackwards, records } = span
  const fill = cache.filler(isEarly)
  // A page is stored under its last key, so the request for the span misses a page that begins
  // within the span and ends beyond it. `pageAt(end)` fetches that page.
  const pageAt = async (text: string): Promise<readonly PackedRow[]> =>
    cache.at(text)?.rows ??
    rowsOfPage(await recordOf(store, IDBKeyRange.lowerBound(binaryKey(text))))
  const [packed, pageAtEnd] = await Promise.all([
    isBackwards
      ? readCursor(store.openCursor(keysOf(span), 'prev'), records)
      : resultOf<unknown[]>(store.getAll(keysOf(span), records)),
    end === undefined ? [] : pageAt(end)
  ])
  if (end !== undefined) fill(end, pageAtEnd)
  const pages = packed.map(rowsOfPage)
  if (isEarly) for (const [from, rows] of withLowerBounds(pages, span)) fill(from, rows)
  return {
    rows: concatPages([...pages, pageAtEnd]),
    horizon: pages[records - 1]?.at(-1)?.[0],
    cached: []
  }
}

/**
 * Pairs each page with the lowest key for which it can answer in the cache. The pages were read
 * without a gap, so that is the key after the previous page. For the first page it is the start of
 * the span, or in a backward scan the page's own first key.
 */
function withLowerBounds(
  pages: readonly (readonly PackedRow[])[],
  { start, isBackwards }: Span
): readonly (readonly [from: string, rows: readonly PackedRow[]])[] {
  const ascending = isBackwards ? pages.toReversed() : pages
  const first = (isBackwards ? ascending[0]?.[0]?.[0] : undefined) ?? start
  return ascending.map((rows, at) => {
    const before = ascending[at - 1]?.at(-1)?.[0]
    return [before === undefined ? first : after(before), rows]
  })
}

/** The first keys of a span's large rows. */
async function largeKeysIn(store: IDBObjectStore, span: Span): Promise<readonly string[]> {
  const keys = span.isBackwards
    ? await readCursor(store.openKeyCursor(keysOf(span), 'prev'), span.records)
    : await resultOf(store.getAllKeys(keysOf(span), span.records))
  return keys.map(textOf)
}

function keysOf({ start, end }: Span): IDBKeyRange {
  // An array sorts after every binary key.
  return IDBKeyRange.bound(binaryKey(start), end === undefined ? [] : binaryKey(end), false, true)
}

/**
 * Yields all rows of a scan, one chunk at a time. The first chunk is small, and later ones grow
 * until they reach the limit of rows or of bytes. `scale` multiplies those limits, for a caller
 * whose chunks are expensive, such as one that opens the database for each chunk.
 *
 * `checked` returns the value of a stored row, and throws if the row is damaged. The intact rows
 * before the damaged one are yielded first, and then the error is thrown.
 */
export async function* scanChunks(
  range: ScanRange,
  read: ReadScanChunk,
  checked: (key: Uint8Array, row: Uint8Array) => Uint8Array,
  scale = 1
): AsyncGenerator<readonly StorageRow[], void, undefined> {
  let rowsLeft = range.limit ?? Number.POSITIVE_INFINITY
  let records = RECORDS.first
  let rowsMax = scanPageRows
  for (let rest: ScanRange | undefined = range; rest !== undefined && rowsLeft > 0;) {
    const chunk: ScanChunk | undefined = await read({ range: rest, records, rowsMax })
    const rows = chunk?.rows.slice(0, rowsLeft) ?? []
    const bytes = rows.reduce((sum, [, row]) => sum + row.length, 0)
    rowsMax = scale * scanPageRows
    // The next chunk asks for up to four times the records. But it asks for no more than would give
    // `rowsMax` rows, or a quarter of the limit of bytes, if its records are like this chunk's.
    const growth = Math.min(4, rowsMax / rows.length, (scale * scanPageBytes) / 4 / bytes)
    records = Math.max(1, Math.min(Math.floor(records * growth), RECORDS.max))
    rowsLeft -= rows.length
    rest = chunk?.rest
    const intact: StorageRow[] = []
    try {
      for (const [key, row] of rows) intact.push({ key, value: checked(key, row) })
    } catch (error) {
      yield intact
      throw error
    }
    yield intact
  }
}

/**
 * Returns the first `count` values of a cursor, or its keys if it is a key cursor. A backward scan
 * needs a cursor, because `getAll` reads only forwards.
 */
async function readCursor<Cursor extends IDBCursor>(
  request: IDBRequest<Cursor | null>,
  count: number
): Promise<readonly unknown[]> {
  const found: unknown[] = []
  for (let cursor = await resultOf(request); cursor !== null; cursor = await resultOf(request)) {
    found.push(cursor instanceof IDBCursorWithValue ? cursor.value : cursor.key)
    if (found.length === count) break
    cursor.continue()
  }
  return found
}
