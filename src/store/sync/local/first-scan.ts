/**
 * A short-lived buffer that saves reading the offline cache twice at a start. The start scans all
 * rows of the cache to build its index (`cached-copies.ts`). An app shows its lists just then, and
 * needs the same rows. So the scan leaves them here for a few seconds, and `stored-view.ts` takes a
 * list's rows from here instead of from the disk.
 *
 * Once a row of a list has changed, that list is read from the disk again.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listNameOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { isIn, type Span } from './spans.ts'
import type { RowSource } from './zipped-rows.ts'

/**
 * Limits for the bytes that the scan has buffered, counted over all lists together. If a row takes
 * that total over the limit, the row's list is dropped, and is later read from the disk. The higher
 * limit applies to a list that the app already watches, since any other may never be shown.
 */
const bytesMax = { watched: 128 * 1024 * 1024, other: 16 * 1024 * 1024 }
/** A list that is shown later than this, after the index is complete, is read again too. */
const retentionMs = 5000

interface ScannedRow {
  /** The key as a string. */
  readonly name: string
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export class FirstScan {
  readonly #isWatched: (list: string) => boolean
  /**
   * The rows by the name of their list, in order. `undefined` stands for a list that must be read
   * from the disk.
   */
  #lists: Map<string, ScannedRow[] | undefined> | undefined = new Map()
  #bytes = 0
  #isScanComplete = false
  #cancel: (() => void) | undefined

  constructor(isWatched: (list: string) => boolean) {
    this.#isWatched = isWatched
  }

  add(row: ScannedRow): void {
    const list = listNameOf(row.name)
    if (list === undefined || this.#lists === undefined) return
    if (!this.#lists.has(list)) this.#lists.set(list, [])
    const rows = this.#lists.get(list)
    if (rows === undefined) return
    this.#bytes += row.key.length + row.value.length
    if (this.#bytes <= bytesMax[this.#isWatched(list) ? 'watched' : 'other']) rows.push(row)
    else this.#lists.set(list, undefined)
  }

  /** Call when the copy with this name has changed, or is damaged. */
  outdate(name: string): void {
    const list = this.#lists && listNameOf(name)
    if (list !== undefined) this.#lists?.set(list, undefined)
  }

  /** Call when the scan has reached its end, and the index has its rows. */
  ended(clock: Clock): void {
    this.#isScanComplete = true
    if (this.#bytes === 0) this.release()
    else if (this.#lists !== undefined)
      this.#cancel = clock.schedule(retentionMs, () => this.release())
  }

  /** All rows of a list, if they are here and are still those of the disk. */
  rowsOf(list: Uint8Array): readonly ScannedRow[] | undefined {
    return this.#isScanComplete ? this.#lists?.get(toMapKey(list)) : undefined
  }

  /** Those of {@link rowsOf} that lie in a span, in the order of a read. */
  sourceOf(list: Uint8Array, span: Span, reverse: boolean): RowSource | undefined {
    const rows = this.rowsOf(list)
    return rows && within(rows, span, reverse)
  }

  release(): void {
    this.#cancel?.()
    this.#lists = undefined
  }
}

async function* within(rows: readonly ScannedRow[], span: Span, reverse: boolean): RowSource {
  const inSpan = rows.filter(({ name }) => isIn(span, name))
  // A copy of each key, because callers get it.
  const page = inSpan.map(({ name, key, value }) => ({ name, key: key.slice(), value }))
  yield reverse ? page.reverse() : page
}
