/**
 * Where the rows of a database are, and how they are read.
 *
 * A request to IndexedDB costs about the same for 30 bytes as for some kB, and more than all else
 * that a put does. So small rows share records:
 *
 * - `log`, by number: the write-ahead log. A commit adds one entry with all its small rows. Whoever
 *   reads has the log in memory.
 * - `pages`, by the last key in them: sorted rows. Checkpoints move rows here from the log
 *   (`write-ahead-log.ts`). The log is newer.
 * - `large`, by key: one row each. A key has a row either here or in the other two.
 */
import { scanPageBytes, scanPageRows } from '../../core/limits.ts'
import type { ScanRange, StorageRow } from '../../ports/storage.ts'
import { keyBytes, keyText, scanBounds } from '../rows/key-text.ts'
import { isUnreadable } from './indexeddb-error.ts'
import { after, type Page, type PageCache } from './page-cache.ts'
import { unpack, type PackedRow } from './packed-rows.ts'
import { reading, resultOf } from './requests.ts'

/** The latest change of each key in the log, by its text. */
export type LoggedRows = ReadonlyMap<string, Uint8Array | undefined>

/** What a reader has in memory. */
export interface InMemory {
  readonly logged: LoggedRows
  readonly cache: PageCache
  /** True before the engine runs. Scans then leave their pages in the cache for it. */
  readonly isEarly: boolean
  /** False if there is surely no large row. */
  readonly hasLargeRows: boolean
}

/** A row as stored, still to be checked. */
export type StoredRow = readonly [key: Uint8Array, row: Uint8Array]

/** Some rows of a scan. */
export interface Stretch {
  readonly rows: readonly StoredRow[]
  /** What is left of the scan, if anything. */
  readonly rest: ScanRange | undefined
}

export interface Wanted {
  readonly range: ScanRange
  readonly records: number
}

/** `undefined` where there is no database. */
export type ReadStretch = (wanted: Wanted) => Promise<Stretch | undefined>

/** Thrown at a page whose head is damaged: nobody can tell which rows it had. */
export class DamagedPage extends Error {}

/**
 * Stands for a record that the browser cannot read back. It fails the check of a row, and of a
 * page.
 */
export const unreadableRow: Uint8Array = new Uint8Array(0)

/** Records that a scan asks each store for at a time. */
const RECORDS = { first: 4, max: 128 }

/** The stored rows of `keys`, all as they were at this call. They are copies. */
export async function readRows(
  connection: IDBDatabase,
  { logged, cache, isEarly, hasLargeRows }: InMemory,
  keys: readonly Uint8Array[]
): Promise<(Uint8Array | undefined)[]> {
  const texts = keys.map(keyText)
  const pageRows = texts.map(text => (logged.has(text) ? [] : cache.at(text)?.rows))
  const known = texts.map((text, at) => logged.get(text)?.slice() ?? rowIn(pageRows[at], text))
  if (!known.includes(undefined)) return known
  const fill = cache.filler(isEarly)
  return reading(connection, ['pages', 'large'], transaction => {
    const [pages, large] = [transaction.objectStore('pages'), transaction.objectStore('large')]
    const rowOf = async (text: string, isPageKnown: boolean): Promise<Uint8Array | undefined> => {
      const key = binaryKey(text)
      const [page, own] = await Promise.all([
        isPageKnown ? undefined : recordOf(pages, IDBKeyRange.lowerBound(key)),
        hasLargeRows ? recordOf(large, key) : undefined
      ])
      const rows = rowsOfPage(page)
      fill(text, rows)
      return rowIn(rows, text) ?? own
    }
    return Promise.all(
      texts.map(async (text, at) => known[at] ?? rowOf(text, pageRows[at] !== undefined))
    )
  })
}

function rowIn(rows: readonly PackedRow[] | undefined, text: string): Uint8Array | undefined {
  return rows?.find(([other]) => other === text)?.[1]?.slice()
}

/** The first record at `keys`, or {@link unreadableRow}. */
export async function recordOf(
  store: IDBObjectStore,
  keys: IDBValidKey | IDBKeyRange
): Promise<Uint8Array | undefined> {
  try {
    const record = await resultOf<unknown>(store.get(keys))
    return record === undefined || record instanceof Uint8Array ? record : unreadableRow
  } catch (error) {
    if (isUnreadable(error)) return unreadableRow
    throw error
  }
}

/**
 * The first rows of a scan, out of at most so many `records` of each store. They are copies.
 * Ignores the scan's limit. Large rows are left to `read`, once it is known which of them are
 * needed.
 */
export async function readStretch(
  connection: IDBDatabase,
  inMemory: InMemory,
  { range, records }: Wanted,
  read: (keys: readonly Uint8Array[]) => Promise<readonly (Uint8Array | undefined)[]>
): Promise<Stretch> {
  const bounds = scanBounds(range)
  if (bounds === undefined) return { rows: [], rest: undefined }
  const { isBackwards = false } = range
  const start = bounds.isBehind ? after(keyText(bounds.from)) : keyText(bounds.from)
  const span = { start, end: bounds.end && keyText(bounds.end), isBackwards, records }
  const isInRange = (text: string): boolean =>
    text >= start && (span.end === undefined || text < span.end)
  const recent: PackedRow[] = []
  inMemory.logged.forEach((row, text) => isInRange(text) && recent.push([text, row]))
  const [pages, large] = await readRecords(connection, inMemory, span)

  const order = (a: string, b: string): number => (a < b === isBackwards ? 1 : -1)
  // Past the last record of a store that has more, rows may be missing.
  let [horizon] = [pages.horizon, large[records - 1]].filter(text => text !== undefined).sort(order)
  const isNear = (text: string): boolean =>
    horizon === undefined || text === horizon || order(text, horizon) < 0
  const small = new Map(pages.rows.filter(([text]) => isInRange(text)))
  const nearRecent = recent.filter(([text]) => isNear(text)).sort(([a], [b]) => order(a, b))
  if (nearRecent.splice(scanPageRows).length > 0) horizon = nearRecent.at(-1)?.[0]
  for (const [text, row] of nearRecent) small.set(text, row)
  const texts = [...[...small.keys()].filter(text => small.get(text) !== undefined), ...large]
    .filter(isNear)
    .sort(order)
  if (texts.splice(scanPageRows).length > 0) horizon = texts.at(-1)
  if (!inMemory.isEarly)
    inMemory.cache.release(pages.cached.filter(({ last }) => isInRange(last) && isNear(last)))
  const largeRows = [
    ...(await read(texts.filter(text => small.get(text) === undefined).map(keyBytes)))
  ]
  const rows = texts.flatMap((text): StoredRow[] => {
    const row = small.get(text)?.slice() ?? largeRows.shift()
    return row === undefined ? [] : [[keyBytes(text), row]]
  })
  return {
    rows,
    rest:
      horizon === undefined
        ? undefined
        : { ...range, [isBackwards ? 'before' : 'after']: keyBytes(horizon) }
  }
}

/** The keys of a stretch: from `start` on, and before `end`. */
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

/** The first pages of a span, and the first keys of its large rows. */
async function readRecords(
  connection: IDBDatabase,
  { cache, isEarly }: InMemory,
  { start, end, isBackwards, records }: Span
): Promise<readonly [PagesOfSpan, large: readonly string[]]> {
  const cached = isBackwards ? [] : cache.following(start, end, records)
  // The page after the span may begin within it.
  const cachedEdge = end === undefined || cached.length > 0 ? [] : cache.at(end)?.rows
  const fill = cache.filler(isEarly)
  // An array sorts after every binary key.
  const endKey = end === undefined ? [] : binaryKey(end)
  const keys = IDBKeyRange.bound(binaryKey(start), endKey, false, true)
  const transaction = connection.transaction(['pages', 'large'])
  const [pageStore, largeStore] = [
    transaction.objectStore('pages'),
    transaction.objectStore('large')
  ]
  const asked = [
    isBackwards
      ? walk(pageStore.openCursor(keys, 'prev'), records)
      : cached.length > 0
        ? []
        : resultOf<unknown[]>(pageStore.getAll(keys, records)),
    isBackwards
      ? walk(largeStore.openKeyCursor(keys, 'prev'), records)
      : resultOf(largeStore.getAllKeys(keys, records)),
    cachedEdge === undefined ? recordOf(pageStore, IDBKeyRange.lowerBound(endKey)) : undefined
  ] as const
  if (!isBackwards) transaction.commit()
  const [packedPages, largeKeys, packedEdge] = await Promise.all(asked)
  const large = largeKeys.map(textOf)
  const last = cached.at(-1)?.last
  if (last !== undefined) {
    const horizon = end === undefined || last < end ? last : undefined
    return [{ rows: cached.flatMap(page => page.rows), horizon, cached }, large]
  }
  const [pages, edge] = [packedPages.map(rowsOfPage), rowsOfPage(packedEdge)]
  if (end !== undefined) fill(end, edge)
  for (const [at, rows] of isEarly ? pages.entries() : []) {
    const before = pages[isBackwards ? at + 1 : at - 1]?.at(-1)?.[0]
    const first = isBackwards ? (rows[0]?.[0] ?? start) : start
    fill(before === undefined ? first : after(before), rows)
  }
  const horizon = pages[records - 1]?.at(-1)?.[0]
  return [{ rows: [...pages, cachedEdge ?? edge].flat(), horizon, cached }, large]
}

/**
 * All rows of a scan, some at a time. Stretches grow while they have few rows and bytes. `checked`
 * gives the value of a row, and throws for a damaged one. The rows before that one come first.
 */
export async function* stretches(
  range: ScanRange,
  read: ReadStretch,
  checked: (key: Uint8Array, row: Uint8Array) => Uint8Array
): AsyncGenerator<readonly StorageRow[], void, undefined> {
  let left = range.limit ?? Number.POSITIVE_INFINITY
  let records = RECORDS.first
  for (let rest: ScanRange | undefined = range; rest !== undefined && left > 0;) {
    const stretch: Stretch | undefined = await read({ range: rest, records })
    const rows = stretch?.rows.slice(0, left) ?? []
    const bytes = rows.reduce((sum, [, row]) => sum + row.length, 0)
    const growth = Math.min(4, scanPageRows / rows.length, scanPageBytes / 4 / bytes)
    records = Math.max(1, Math.min(Math.floor(records * growth), RECORDS.max))
    left -= rows.length
    rest = stretch?.rest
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

/** The rows of a page; none for `undefined`. Throws {@link DamagedPage}. */
export function rowsOfPage(page: unknown): readonly PackedRow[] {
  const rows = page === undefined ? [] : unpack(page)?.rows
  if (rows === undefined) throw new DamagedPage()
  return rows
}

/** What IndexedDB takes as the key with this text. */
export function binaryKey(text: string): Uint8Array<ArrayBuffer> {
  return keyBytes(text) as Uint8Array<ArrayBuffer>
}

export function textOf(key: unknown): string {
  return keyText(new Uint8Array(key as ArrayBuffer))
}

/**
 * The first values of a cursor, or its keys if it has no values. Browsers read many records at once
 * in one direction only.
 */
async function walk<Cursor extends IDBCursor>(
  request: IDBRequest<Cursor | null>,
  count: number
): Promise<readonly unknown[]> {
  const found: unknown[] = []
  for (let cursor = await resultOf(request); cursor !== null; cursor = await resultOf(request)) {
    if (found.push(cursor instanceof IDBCursorWithValue ? cursor.value : cursor.key) === count)
      break
    cursor.continue()
  }
  return found
}
