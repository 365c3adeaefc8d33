/**
 * A map for values that live for milliseconds, such as open requests. It iterates in the order of
 * insertion.
 *
 * It exists for V8's garbage collector. A `Map` replaces its hash table after many deletions, and
 * the old tables keep their values alive until the next full garbage collection. So every finished
 * request would survive into the old generation, with all that it refers to. Here each value is
 * wrapped in a cell, which `delete` empties, so an old table keeps only empty cells alive.
 */
export class InFlightMap<Key, Value extends object> {
  readonly #cells = new Map<Key, Cell<Value>>()

  get size(): number {
    return this.#cells.size
  }

  get oldest(): Value | undefined {
    return this.#cells.values().next().value?.value
  }

  get(key: Key): Value | undefined {
    return this.#cells.get(key)?.value
  }

  set(key: Key, value: Value): void {
    this.#cells.set(key, new Cell(value))
  }

  delete(key: Key): boolean {
    const cell = this.#cells.get(key)
    if (cell === undefined) return false
    cell.value = undefined
    return this.#cells.delete(key)
  }

  *values(): IterableIterator<Value> {
    for (const { value } of this.#cells.values()) yield value as Value
  }

  *[Symbol.iterator](): IterableIterator<readonly [Key, Value]> {
    for (const [key, { value }] of this.#cells) yield [key, value as Value]
  }
}

/** Not an object literal, which V8 may decide to allocate in the old generation for good. */
class Cell<Value> {
  value: Value | undefined

  constructor(value: Value) {
    this.value = value
  }
}
