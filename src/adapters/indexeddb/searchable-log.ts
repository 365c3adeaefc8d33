/**
 * The rows of the write-ahead log in memory, with a sorted list of their keys for scans. Without
 * that list each short scan would compare the bounds with thousands of logged keys. Sorting costs
 * as much as dozens of such passes, so it is done only where scans are frequent.
 */

/** So many scans pass over the unsorted keys before those are sorted. */
const scansPerSort = 32
/** So few unsorted keys are not worth a sort, and so many show that nobody scans any more. */
const unsortedKeys = { min: 128, max: 4096 } as const

export class SearchableLog extends Map<string, Uint8Array | undefined> {
  /** Both lists may have keys that were deleted since, and a key may be in both. */
  #sorted: readonly string[] | undefined
  #unsorted: string[] = []
  #scans = 0

  override set(text: string, row: Uint8Array | undefined): this {
    if (this.#sorted && !this.has(text) && this.#unsorted.push(text) > unsortedKeys.max)
      this.#setSorted(undefined)
    return super.set(text, row)
  }

  /** Has each key from `start` on and before `end` once, and may have other keys of the log. */
  keysAround(start: string, end: string | undefined): Iterable<string> {
    const isWorthSorting = (this.#sorted ? this.#unsorted.length : this.size) > unsortedKeys.min
    if (isWorthSorting && ++this.#scans >= scansPerSort) {
      // A sort is fast for keys that are mostly in order already.
      const keys = this.#sorted ? new Set(this.#sorted.concat(this.#unsorted)) : this.keys()
      this.#setSorted([...keys].filter(text => this.has(text)).sort())
    }
    const sorted = this.#sorted
    if (sorted === undefined) return this.keys()
    const near = sorted
      .slice(countBelow(sorted, start), end === undefined ? undefined : countBelow(sorted, end))
      .concat(this.#unsorted.filter(text => text >= start && (end === undefined || text < end)))
    return new Set(near.filter(text => this.has(text)))
  }

  #setSorted(sorted: readonly string[] | undefined): void {
    this.#sorted = sorted
    this.#unsorted = []
    this.#scans = 0
  }
}

function countBelow(sorted: readonly string[], text: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as string) < text) low = middle + 1
    else high = middle
  }
  return low
}
