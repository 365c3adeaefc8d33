/**
 * A map for values that live for milliseconds, such as open requests. It iterates in the order of
 * insertion.
 *
 * It exists for V8's garbage collector. A `Map` replaces its hash table after many deletions. A
 * discarded table still points to its values, and may itself be freed only by the next full garbage
 * collection. So every finished request would survive into the old generation, with all that it
 * refers to. Here each value is wrapped in a cell, which `delete` empties, so a discarded table
 * keeps only empty cells alive.
 *
 * A `Map` also replaces its table whenever it becomes empty, which would be after each request of a
 * quiet peer. So the map always has one entry, the `placeholder`, whose cell is empty.
 */
export class InFlightMap<Key, Value extends object> {
  readonly #cells = new Map<Key, Cell<Value>>([[placeholder as Key, new Cell<Value>(undefined)]])

  get size(): number {
    return this.#cells.size - 1
  }

  get oldest(): Value | undefined {
    const cells = this.#cells.values()
    cells.next()
    return cells.next().value?.value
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

  keys(): readonly Key[] {
    return [...this.#cells.keys()].slice(1)
  }

  *values(): IterableIterator<Value> {
    for (const { value } of this.#cells.values()) if (value !== undefined) yield value
  }

  *[Symbol.iterator](): IterableIterator<readonly [Key, Value]> {
    for (const [key, { value }] of this.#cells) if (value !== undefined) yield [key, value]
  }
}

const placeholder: unknown = Symbol('placeholder')

/**
 * A cell is an instance of a class, because V8 may decide to allocate all objects of an object
 * literal directly in the old generation (pretenuring).
 */
class Cell<Value> {
  value: Value | undefined

  constructor(value: Value | undefined) {
    this.value = value
  }
}
