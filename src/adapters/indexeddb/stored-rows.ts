/**
 * The layout of a storage's rows in IndexedDB, and the lookup of rows by their keys. A *row* is one
 * key with its value, and a *record* is one object that IndexedDB stores.
 *
 * A request to IndexedDB costs about the same for 30 bytes as for some kB, and is the largest cost
 * of a put. So small rows share records. Three object stores hold the rows:
 *
 * - `log` is the write-ahead log, keyed by ascending numbers. A commit adds one entry with all its
 *   small rows. Every reader has the whole log in memory.
 * - `pages` holds runs of sorted small rows, each stored under its last key. A *checkpoint* moves
 *   rows here from the log (`write-ahead-log.ts`). If both have a key, the log's row is the newer.
 * - `large` has one record for each large row, under the row's key. A key has its row either here
 *   or in the other two stores.
 *
 * The code calls a key's string form (`toMapKey`) its `text`.
 */
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isUnreadable } from './indexeddb-error.ts'
import type { PageCache } from './page-cache.ts'
import { unpack, type PackedRow } from './packed-rows.ts'
import { reading, resultOf } from './requests.ts'
import type { SearchableLog } from './searchable-log.ts'

/** The latest row of each key in the log, by its text. `undefined` stands for a deleted row. */
export type LoggedRows = ReadonlyMap<string, Uint8Array | undefined> &
  Partial<Pick<SearchableLog, 'keysAround'>>

/** What a reader has in memory. */
export interface InMemory {
  readonly logged: LoggedRows
  readonly cache: PageCache
  /**
   * True while a web page reads before its peer runs. Scans then leave their pages in the cache,
   * because the peer will read them again.
   */
  readonly isEarly: boolean
  /**
   * The only keys that may have a large row. If it is missing, any key may, and each read that
   * misses the log asks for one.
   */
  readonly largeKeys?: ReadonlySet<string> | undefined
}

/** Thrown at a page whose header is damaged: nobody can tell which rows it had. */
export class DamagedPage extends Error {}

/**
 * A placeholder for a record that the browser cannot read back. It is valid neither as a row nor as
 * a page, so callers treat it as they treat any other damage.
 */
export const unreadableRow: Uint8Array = new Uint8Array(0)

/** Returns a copy of the stored row of each key, all as they were at the time of this call. */
export async function readRows(
  connection: IDBDatabase,
  { logged, cache, isEarly, largeKeys }: InMemory,
  keys: readonly Uint8Array[]
): Promise<(Uint8Array | undefined)[]> {
  const texts = keys.map(toMapKey)
  // For each key, the rows of its cached page, or `undefined` if that page is not cached. A key in
  // the log needs no page, so it gets an empty list.
  const pageRows = texts.map(text => (logged.has(text) ? [] : cache.at(text)?.rows))
  const fromMemory = texts.map((text, at) => logged.get(text)?.slice() ?? rowIn(pageRows[at], text))
  const mayBeLarge = (text: string): boolean => largeKeys?.has(text) !== false
  if (texts.every((text, at) => fromMemory[at] ?? (pageRows[at] && !mayBeLarge(text))))
    return fromMemory
  // `fill` puts a page that is read here into the cache.
  const fill = cache.filler(isEarly)
  return reading(connection, ['pages', 'large'], transaction => {
    const pages = transaction.objectStore('pages')
    const large = transaction.objectStore('large')
    // A page is stored under its last key, so a row's page is the first record at or after the
    // row's key. If that page is known and lacks the row, only a large row is left to look for.
    const rowOf = async (text: string, isPageKnown: boolean): Promise<Uint8Array | undefined> => {
      const key = binaryKey(text)
      const [page, largeRow] = await Promise.all([
        isPageKnown ? undefined : recordOf(pages, IDBKeyRange.lowerBound(key)),
        mayBeLarge(text) ? recordOf(large, key) : undefined
      ])
      const rows = rowsOfPage(page)
      fill(text, rows)
      return rowIn(rows, text) ?? largeRow
    }
    return Promise.all(
      texts.map(async (text, at) => fromMemory[at] ?? rowOf(text, pageRows[at] !== undefined))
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

/** The rows of a page; none for `undefined`. Throws {@link DamagedPage}. */
export function rowsOfPage(page: unknown): readonly PackedRow[] {
  const rows = page === undefined ? [] : unpack(page)?.rows
  if (rows === undefined) throw new DamagedPage()
  return rows
}

/** Concatenates the pages. `flat` would take several times as long. */
export function concatPages(pages: readonly (readonly PackedRow[])[]): readonly PackedRow[] {
  return ([] as PackedRow[]).concat(...pages)
}

/** What IndexedDB takes as the key with this text. */
export function binaryKey(text: string): Uint8Array<ArrayBuffer> {
  return fromMapKey(text) as Uint8Array<ArrayBuffer>
}

export function textOf(key: unknown): string {
  return toMapKey(new Uint8Array(key as ArrayBuffer))
}
