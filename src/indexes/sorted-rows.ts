/**
 * A sorted set of texts (*rows*), stored as a B+ tree of two levels: a *head*, which lists the
 * pages, and the pages. The head and each page are one IndexedDB *record*. IndexedDB's cost depends
 * on the number of records, so a page holds hundreds of rows, and a query loads only the pages of
 * its range.
 *
 * Changes stay in memory until `commit`. Several tabs share the records, so each commit replaces a
 * random *revision* by a compare-and-swap. If Ada's second tab has committed since her first one
 * read the head, the first tab's next commit or load of a page throws {@link Superseded}, and that
 * tab must load the set anew. The caller runs one call at a time.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import type { IndexRecords } from '../store/extension/index-records.ts'
import type { Span } from './key-order.ts'

/** A page is split in halves or more once its rows have this many characters. */
const pageCharactersMax = 32_768
const cachedPagesMax = 64

/** Another tab has committed, or the records were deleted, so this tab's copy of the head is outdated. */
export class Superseded extends Error {}

interface Head<State> {
  readonly state: State
  /** For each page in order, its lower bound and its number. */
  readonly pages: readonly (readonly [from: string, number: number])[]
}

interface Page {
  readonly from: string
  readonly number: number
  /** Sorted, and never changed in place. It is `undefined` while the page is not loaded. */
  rows: readonly string[] | undefined
  /** The rows that have been added (true) or removed (false), and are not in `rows` yet. */
  edits: Map<string, boolean> | undefined
  isDirty: boolean
}

/**
 * Long work calls this often. Once its time slice is over, it returns a pause in which the browser
 * can draw.
 */
export type MaybeYield = () => Promise<void> | undefined

export class SortedRows<State> {
  /** The caller's own data, which is committed with the rows. */
  state: State
  readonly #records: IndexRecords
  readonly #prefix: string
  #revision: string | undefined
  #pages: Page[] = []
  #nextNumber = 0
  /** The pages that the next commit deletes. */
  #droppedNumbers: number[] = []
  /** True if the next commit must first delete all stored records of this set. */
  #isCleared = false
  /** The loaded pages, the least recently used first. */
  readonly #cached = new Set<Page>()

  /** Makes an empty set. `load` replaces it by the stored one. */
  constructor(records: IndexRecords, prefix: string, state: State) {
    this.#records = records
    this.#prefix = prefix
    this.state = state
    this.clear()
  }

  async load(): Promise<void> {
    const [revision, stored] = await this.#records.read([this.#key('revision'), this.#key('head')])
    this.#revision = revision as string | undefined
    if (stored === undefined) return
    const { state, pages } = stored as Head<State>
    this.clear()
    this.state = state
    this.#isCleared = false
    this.#pages = pages.map(([from, number]) => {
      this.#nextNumber = Math.max(this.#nextNumber, number + 1)
      return { from, number, rows: undefined, edits: undefined, isDirty: false }
    })
  }

  clear(): void {
    this.#cached.clear()
    this.#droppedNumbers = []
    this.#isCleared = true
    this.#pages = [this.#newPage('', [])]
  }

  /** Adds or removes a row, without loading its page. */
  set(row: string, isPresent: boolean): void {
    const page = this.#pages[this.#indexOf(row)] as Page
    ;(page.edits ??= new Map()).set(row, isPresent)
    page.isDirty = true
  }

  /** Yields the rows of a span, a page at a time. */
  async *read({ from, to }: Span, isReverse = false): AsyncGenerator<readonly string[]> {
    if (from >= to) return
    const pages = this.#pages.slice(this.#indexOf(from), this.#indexOf(to) + 1)
    for (const page of isReverse ? pages.reverse() : pages) {
      const rows = await this.#rowsOf(page)
      const found = rows.slice(
        countWhile(rows, row => row < from),
        countWhile(rows, row => row < to)
      )
      yield isReverse ? found.reverse() : found
    }
  }

  /** `revision` must differ from that of every other commit. */
  async commit(revision: string, maybeYield: MaybeYield): Promise<void> {
    const pages: Page[] = []
    for (const page of this.#pages) {
      if (page.isDirty) pages.push(...this.#split(page, await this.#rowsOf(page)))
      else pages.push(page)
      await maybeYield()
    }
    this.#pages = pages
    const dirty = pages.filter(({ isDirty }) => isDirty)
    const head: Head<State> = {
      state: this.state,
      pages: pages.map(({ from, number }) => [from, number])
    }
    const isWritten = await this.#records.write({
      expected: [this.#key('revision'), this.#revision],
      clearedPrefix: this.#isCleared ? this.#prefix : undefined,
      records: [
        ...this.#droppedNumbers.map(number => [this.#key(number), undefined] as const),
        ...dirty.map(({ number, rows }) => [this.#key(number), rows] as const),
        [this.#key('head'), head],
        [this.#key('revision'), revision]
      ]
    })
    if (!isWritten) throw new Superseded()
    this.#revision = revision
    this.#isCleared = false
    this.#droppedNumbers = []
    for (const page of dirty) page.isDirty = false
  }

  /** Unloads the least recently used pages beyond the size of the cache. A changed page stays. */
  trim(): void {
    for (const page of this.#cached) {
      if (this.#cached.size <= cachedPagesMax) return
      if (page.isDirty) continue
      page.rows = undefined
      this.#cached.delete(page)
    }
  }

  #key(part: string | number): string {
    return `${this.#prefix}${part}`
  }

  /** The position of the page in which this row belongs. */
  #indexOf(row: string): number {
    return countWhile(this.#pages, ({ from }) => from <= row) - 1
  }

  #newPage(from: string, rows: readonly string[]): Page {
    const page = { from, number: this.#nextNumber++, rows, edits: undefined, isDirty: true }
    this.#cached.add(page)
    return page
  }

  /** Loads the page if need be, applies its pending edits, and marks it as recently used. */
  async #rowsOf(page: Page): Promise<readonly string[]> {
    let rows = page.rows ?? (await this.#load(page))
    const { edits } = page
    if (edits !== undefined) {
      const merged = rows.filter(row => !edits.has(row))
      for (const [row, isPresent] of edits) if (isPresent) merged.push(row)
      rows = merged.sort()
    }
    page.rows = rows
    page.edits = undefined
    this.#cached.delete(page)
    this.#cached.add(page)
    return rows
  }

  async #load({ number }: Page): Promise<readonly string[]> {
    const [revision, rows] = await this.#records.read([this.#key('revision'), this.#key(number)])
    if (revision !== this.#revision) throw new Superseded()
    if (Array.isArray(rows)) return rows as string[]
    throw new StoreError('ERR_RECORD_CORRUPT', 'A page of an index is missing. It is built again.')
  }

  /** The pages that take the place of a changed one: none if it is empty, or several if too large. */
  #split(page: Page, rows: readonly string[]): readonly Page[] {
    // The first page, whose lower bound is `''`, stays even when it has no rows, so that every
    // possible row has a page to go into.
    const isEmpty = rows.length === 0 && page.from !== ''
    if (!isEmpty && rows.reduce((sum, row) => sum + row.length, 0) <= pageCharactersMax)
      return [page]
    this.#cached.delete(page)
    this.#droppedNumbers.push(page.number)
    const parts: Page[] = []
    for (let start = 0, end = 0; start < rows.length; start = end) {
      for (let size = 0; end < rows.length && size < pageCharactersMax / 2; end++)
        size += (rows[end] as string).length
      const from =
        start === 0 ? page.from : separator(rows[start - 1] as string, rows[start] as string)
      parts.push(this.#newPage(from, rows.slice(start, end)))
    }
    return parts
  }
}

/** The shortest beginning of `high` that sorts after `low`. It keeps the head small. */
function separator(low: string, high: string): string {
  let length = 0
  while (low[length] === high[length]) length++
  return high.slice(0, length + 1)
}

/** A binary search for the number of leading items for which the condition holds. */
export function countWhile<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (holds(items[middle] as Item)) low = middle + 1
    else high = middle
  }
  return low
}
