/**
 * A map for values that live for milliseconds, such as open requests. It iterates in the order of
 * insertion.
 *
 * It exists for V8's garbage collector. A `Map` replaces its hash table after many deletions. A
 * discarded table still points to its values, and may itself be freed only by the next full garbage
 * collection. So every finished request would survive into the old generation, with all that it
 * refers to. Here each value is wrapped in a cell, which `delete` empties, so a discarded table
 * keeps only empty cells alive.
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

  keys(): Iterable<Key> {
    return this.#cells.keys()
  }

  *values(): IterableIterator<Value> {
    for (const { value } of this.#cells.values()) yield value as Value
  }

  *[Symbol.iterator](): IterableIterator<readonly [Key, Value]> {
    for (const [key, { value }] of this.#cells) yield [key, value as Value]
  }
}

/**
 * A cell is an instance of a class, because V8 may decide to allocate all objects of an object
 * literal directly in the old generation (pretenuring).
 */
class Cell<Value> {
  value: Value | undefined

  constructor(value: Value) {
    this.value = value
  }
}
