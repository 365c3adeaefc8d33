/**
 * The rows of a simulated disk, by key. They are sorted lazily, and the order is cached until a key
 * is added or removed: most writes replace a row, and a thousand peers scan often.
 */

/**
 * The rows of one kind, such as records or hints. A key's first character says which kind it is.
 * Each kind is sorted by itself, so a new key invalidates only the cached order of its own kind.
 */
interface Kind<Row> {
  readonly rows: Map<string, Row>
  sorted: readonly string[] | undefined
}

export class OrderedRows<Row> {
  readonly #kinds = new Map<string, Kind<Row>>()

  get(key: string): Row | undefined {
    return this.#kinds.get(key.slice(0, 1))?.rows.get(key)
  }

  set(key: string, row: Row): void {
    const name = key.slice(0, 1)
    const kind = this.#kinds.get(name) ?? { rows: new Map<string, Row>(), sorted: undefined }
    if (!kind.rows.has(key)) kind.sorted = undefined
    kind.rows.set(key, row)
    this.#kinds.set(name, kind)
  }

  delete(key: string): void {
    const kind = this.#kinds.get(key.slice(0, 1))
    if (kind?.rows.delete(key) === true) kind.sorted = undefined
  }

  /** All rows with their keys, in any order. */
  entries(): readonly (readonly [string, Row])[] {
    return [...this.#kinds.values()].flatMap(({ rows }) => [...rows])
  }

  /** The rows whose keys begin with `prefix` and come before `before`, the last first. */
  *before(prefix: string, before: string | undefined): Iterable<Row> {
    const kind = this.#kinds.get(prefix.slice(0, 1))
    if (kind === undefined) return
    const { rows } = kind
    const sorted = kind.sorted ?? [...rows.keys()].sort()
    for (const key of sorted.toReversed())
      if (key.startsWith(prefix) && (before === undefined || key < before))
        yield rows.get(key) as Row
  }

  /** In order: the rows whose keys begin with `prefix` and come after `after`. */
  *after(prefix: string, after: string | undefined): Iterable<Row> {
    for (const name of [...this.#kinds.keys()].sort()) {
      const kind = this.#kinds.get(name)
      if (kind === undefined || !(prefix === '' || prefix.startsWith(name))) continue
      kind.sorted ??= [...kind.rows.keys()].sort()
      const { sorted, rows } = kind
      for (let place = firstPlace(sorted, prefix, after); place < sorted.length; place++) {
        const key = sorted[place] as string
        if (!key.startsWith(prefix)) break
        yield rows.get(key) as Row
      }
    }
  }
}

/** Index of the first key that is at least `prefix` and greater than `after`. */
function firstPlace(sorted: readonly string[], prefix: string, after: string | undefined): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >> 1
    const key = sorted[middle] as string
    if (key < prefix || (after !== undefined && key <= after)) low = middle + 1
    else high = middle
  }
  return low
}
