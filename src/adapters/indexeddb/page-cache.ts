/**
 * A FIFO cache of the database's *pages*, the records that each hold a run of sorted rows
 * (`stored-rows.ts`). It saves requests to IndexedDB in two cases. A read brings a whole page, and
 * neighbouring keys are often read together. And what an app has read to draw its first rows, the
 * peer reads again a moment later.
 *
 * A write does not invalidate a cached page, because it goes to the write-ahead log, and readers
 * look there first. Say that a cached page has `a = 1`, and a commit logs `a = 2`. Readers get 2
 * from the log. Only when a *checkpoint* moves `a` from the log into the pages on the disk would
 * they get the stale 1, so the checkpoint calls `outdate`. A cached page stands for a range of
 * keys, and not for one record on the disk. So it stays valid even if the same rows are divided
 * into other pages there.
 *
 * A `text` is a row's key as a string (`toMapKey`), which compares in the same order as its bytes.
 */
import { cachedPagesMax, earlyPagesMax } from '../../dynamo/core/limits.ts'
import type { PackedRow } from './packed-rows.ts'

/**
 * All small rows whose keys are from `from` to `last`, both included. A large row has an IndexedDB
 * record of its own, and is in no page.
 */
export interface Page {
  readonly from: string
  readonly last: string
  readonly rows: readonly PackedRow[]
}

export class PageCache {
  #pages: Page[] = []
  #invalidations = 0

  /**
   * Returns the cached page whose range covers this key. The latest page is tried first, because
   * keys are often read in their order.
   */
  at(text: string): Page | undefined {
    return this.#pages.findLast(({ from, last }) => from <= text && text <= last)
  }

  /** Up to `count` pages from `text` on, with no gap between them. None begins at `end` or later. */
  following(text: string, end: string | undefined, count: number): readonly Page[] {
    const pages: Page[] = []
    for (let next = text; pages.length < count;) {
      const page = end === undefined || next < end ? this.at(next) : undefined
      if (page === undefined) break
      pages.push(page)
      next = after(page.last)
    }
    return pages
  }

  /**
   * Call this before a read of the disk, and give each page that the read finds to the returned
   * function, which caches it. `from` is the key at which the read has looked for the page. Say
   * that a read from "c" finds a page that begins with "f". Then there is no row from "c" up to
   * "f", so the cached page answers for those keys too.
   *
   * The function does nothing if a checkpoint has come between, because the page may be stale.
   * `isEarly` is true for reads before the peer runs, which may cache more pages.
   */
  filler(isEarly = false): (from: string, rows: readonly PackedRow[]) => void {
    const invalidations = this.#invalidations
    return (from, rows) => {
      const first = rows[0]?.[0]
      const last = rows.at(-1)?.[0]
      if (first === undefined || last === undefined || invalidations !== this.#invalidations) return
      const known = this.#pages.find(page => page.last === last)
      if (known !== undefined && known.from <= from) return
      this.release(known === undefined ? [] : [known])
      if (this.#pages.length >= (isEarly ? earlyPagesMax : cachedPagesMax)) this.#pages.shift()
      this.#pages.push({ from: from < first ? from : first, last, rows })
    }
  }

  /** Evicts pages that will hardly be read again. */
  release(pages: readonly Page[]): void {
    if (pages.length > 0) this.#pages = this.#pages.filter(page => !pages.includes(page))
  }

  /**
   * Evicts the pages that overlap the keys from `first` to `last`. A checkpoint calls this when it
   * has moved rows with such keys from the log into pages.
   */
  outdate(first: string, last: string): void {
    this.#invalidations += 1
    this.#pages = this.#pages.filter(page => page.last < first || last < page.from)
  }

  clear(): void {
    this.#invalidations += 1
    this.#pages = []
  }
}

/** The first key after this one. */
export function after(text: string): string {
  return `${text}\0`
}
