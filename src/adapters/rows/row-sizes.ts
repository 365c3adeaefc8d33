/**
 * A cache of the sizes of rows that were lately read or written. A storage keeps an exact total of
 * its bytes, so a commit needs the old size of each row that it replaces (`commit-plan.ts`). The
 * store above reads a record before it writes it, so nearly every write finds that size here, and
 * needs no lookup on the disk.
 *
 * The cache evicts by generations. New entries go into the young map. When that is full, it becomes
 * the old map, and the previous old map is dropped. One `Map` as a queue would be slow: removing
 * its first entry again and again walks over all the entries that were removed before.
 */
import { rowSizesMax } from '../../dynamo/core/limits.ts'

/**
 * A bounded map from a row's key as a string (`toMapKey`) to the bytes of its key and value. A size
 * of 0 means that the row is known to be absent.
 */
export class RowSizes {
  #young = new Map<string, number>()
  #old = new Map<string, number>()

  readonly #rowsMax: number

  constructor(rowsMax: number = rowSizesMax) {
    this.#rowsMax = rowsMax
  }

  /** Returns the size of a row, or `undefined` if the cache does not know it. */
  get(text: string): number | undefined {
    return this.#young.get(text) ?? this.#old.get(text)
  }

  /** Stores the present size of a row. */
  set(text: string, bytes: number): void {
    this.#young.set(text, bytes)
    if (this.#young.size < this.#rowsMax / 2) return
    this.#old = this.#young
    this.#young = new Map()
  }

  /**
   * Call after a commit, with the new sizes of the rows that it has changed. It corrects the rows
   * that the cache has, and adds no others. Most new rows are never written again, so their sizes
   * would never be asked for.
   */
  committed(sizes: ReadonlyMap<string, number>): void {
    sizes.forEach((bytes, text) => {
      if (this.get(text) !== undefined) this.set(text, bytes)
    })
  }

  clear(): void {
    this.#young = new Map()
    this.#old = new Map()
  }
}
