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
import type { PageCache } from './page-cache.ts'
import { unpack, type PackedRow } from './packed-rows.ts'
import { reading, resultOf } from './requests.ts'

/** The latest change of each key in the log, by its text. */
export type LoggedRows = ReadonlyMap<string, Uint8Array | undefined>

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
  logged: LoggedRows,
  keys: readonly Uint8Array[],
  {
    cache,
    hasLargeRows = true
  }: { readonly cache?: PageCache; readonly hasLargeRows?: boolean } = {}
): Promise<(Uint8Array | undefined)[]> {
  const texts = keys.map(keyText)
  const known = texts.map(text => (logged.has(text) ? logged.get(text) : cache?.get(text))?.slice())
  if (!known.includes(undefined)) return known
  return reading(connection, ['pages', 'large'], transaction => {
    const [pages, large] = [transaction.objectStore('pages'), transaction.objectStore('large')]
    const rowOf = async (text: string): Promise<Uint8Array | undefined> => {
      const key = binaryKey(text)
      const [page, own] = await Promise.all([
        logged.has(text) ? undefined : recordOf(pages, IDBKeyRange.lowerBound(key)),
        hasLargeRows ? recordOf(large, key) : undefined
      ])
      const rows = rowsOfPage(page)
      cache?.add(rows)
      return rows.find(([other]) => other === text)?.[1]?.slice() ?? own
    }
    return Promise.all(texts.map(async (text, index) => known[index] ?? rowOf(text)))
  })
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
  logged: LoggedRows,
  { range, records }: Wanted,
  read: (keys: readonly Uint8Array[]) => Promise<readonly (Uint8Array | undefined)[]>
): Promise<Stretch> {
  const bounds = scanBounds(range)
  if (bounds === undefined) return { rows: [], rest: undefined }
  const { isBackwards = false } = range
  const isInRange = isWithin(bounds)
  const recent: PackedRow[] = []
  logged.forEach((row, text) => isInRange(text) && recent.push([text, row]))
  // An array sorts after every binary key.
  const keys = IDBKeyRange.bound(bounds.from, bounds.end ?? [], bounds.isBehind, true)
  const transaction = connection.transaction(['pages', 'large'])
  const [pageStore, largeStore] = [
    transaction.objectStore('pages'),
    transaction.objectStore('large')
  ]
  const asked = [
    isBackwards
      ? walk(pageStore.openCursor(keys, 'prev'), records)
      : resultOf<unknown[]>(pageStore.getAll(keys, records)),
    isBackwards
      ? walk(largeStore.openKeyCursor(keys, 'prev'), records)
      : resultOf(largeStore.getAllKeys(keys, records)),
    // The page after the range may begin within it.
    recordOf(pageStore, IDBKeyRange.lowerBound(bounds.end ?? []))
  ] as const
  if (!isBackwards) transaction.commit()
  const [packedPages, largeKeys, lastPage] = await Promise.all(asked)
  const [pages, large] = [packedPages.map(rowsOfPage), largeKeys.map(textOf)]

  const order = (a: string, b: string): number => (a < b === isBackwards ? 1 : -1)
  // Past the last record of a store that has more, rows may be missing.
  let [horizon] = [pages[records - 1]?.at(-1)?.[0], large[records - 1]]
    .filter(text => text !== undefined)
    .sort(order)
  const isNear = (text: string): boolean =>
    horizon === undefined || text === horizon || order(text, horizon) < 0
  const small = new Map([...pages, rowsOfPage(lastPage)].flat().filter(([text]) => isInRange(text)))
  const nearRecent = recent.filter(([text]) => isNear(text)).sort(([a], [b]) => order(a, b))
  if (nearRecent.splice(scanPageRows).length > 0) horizon = nearRecent.at(-1)?.[0]
  // The log stays in memory, so its rows are copied. The pages were read for this scan alone.
  for (const [text, row] of nearRecent) small.set(text, row?.slice())
  const texts = [...[...small.keys()].filter(text => small.get(text) !== undefined), ...large]
    .filter(isNear)
    .sort(order)
  if (texts.splice(scanPageRows).length > 0) horizon = texts.at(-1)
  const largeRows = [
    ...(await read(texts.filter(text => small.get(text) === undefined).map(keyBytes)))
  ]
  const rows = texts.flatMap((text): StoredRow[] => {
    const row = small.get(text) ?? largeRows.shift()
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

function isWithin(bounds: NonNullable<ReturnType<typeof scanBounds>>): (text: string) => boolean {
  const [from, end] = [keyText(bounds.from), bounds.end && keyText(bounds.end)]
  return text => (bounds.isBehind ? text > from : text >= from) && (end === undefined || text < end)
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
