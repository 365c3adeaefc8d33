/**
 * A sorted map for the items of a watched list, in ascending or descending order. A *row* here is
 * whatever the caller keeps for one item, and no row of the storage. The map's key is the row's
 * *name*: the item's bytes as a string with one character for each byte (`toMapKey`), which sorts
 * like the bytes.
 *
 * A *cursor* is a boundary between two names, such as the point where the next page of a range
 * begins. It is written as a string: the names that are less than it lie on one side, and all
 * others on the other side. Going forwards, the cursor after "b" is "b\0", the lowest name above
 * "b". Going backwards, the names after "b" are those less than "b", so the cursor is "b" itself.
 */

export interface Order {
  /** The cursors before the first name and after the last. */
  readonly start: string
  readonly end: string
  precedes(name: string, other: string): boolean
  isBefore(name: string, cursor: string): boolean
  /** The cursor just after a name. */
  after(name: string): string
}

/** Sorts after every name, because the characters of a name are at most 0xff. */
const aboveAll = '\u0100'

export const forwards: Order = {
  start: '',
  end: aboveAll,
  precedes: (name, other) => name < other,
  isBefore: (name, cursor) => name < cursor,
  after: name => `${name}\0`
}

export const backwards: Order = {
  start: aboveAll,
  end: '',
  precedes: (name, other) => name > other,
  isBefore: (name, cursor) => name >= cursor,
  after: name => name
}

export class SortedRows<Row> {
  readonly #order: Order
  #names: string[] = []
  #rows: Row[] = []
  #copy: readonly Row[] | undefined

  constructor(order: Order) {
    this.#order = order
  }

  get names(): readonly string[] {
    return this.#names
  }

  /** The rows in an array that never changes. It is the same array until the rows change. */
  get all(): readonly Row[] {
    return (this.#copy ??= this.#rows.slice())
  }

  get(name: string): Row | undefined {
    const index = this.#placeOf(name)
    return this.#names[index] === name ? this.#rows[index] : undefined
  }

  /** `undefined` removes the row. */
  set(name: string, row: Row | undefined): void {
    const index = this.#placeOf(name)
    const isThere = this.#names[index] === name
    if (row === (isThere ? this.#rows[index] : undefined)) return
    this.#copy = undefined
    if (row === undefined) {
      this.#names.splice(index, 1)
      this.#rows.splice(index, 1)
    } else if (isThere) this.#rows[index] = row
    else {
      this.#names.splice(index, 0, name)
      this.#rows.splice(index, 0, row)
    }
  }

  countBefore(cursor: string): number {
    return this.#count(name => this.#order.isBefore(name, cursor))
  }

  /** Removes the rows that lie beyond a cursor. */
  cutAt(cursor: string): void {
    const count = this.countBefore(cursor)
    if (count === this.#names.length) return
    this.#names.length = this.#rows.length = count
    this.#copy = undefined
  }

  /** Removes many rows in one pass, and returns their names. */
  removeAll(isGone: (row: Row, name: string) => boolean): readonly string[] {
    const stays = this.#rows.map((row, index) => !isGone(row, this.#names[index] as string))
    const gone = this.#names.filter((_, index) => stays[index] === false)
    this.#names = this.#names.filter((_, index) => stays[index])
    this.#rows = this.#rows.filter((_, index) => stays[index])
    this.#copy = undefined
    return gone
  }

  #placeOf(name: string): number {
    return this.#count(each => this.#order.precedes(each, name))
  }

  /**
   * A binary search for the number of leading names for which `holds` is true. A list is loaded in
   * order, so the last name is tried first.
   */
  #count(holds: (name: string) => boolean): number {
    let low = 0
    let high = this.#names.length
    for (let middle = high - 1; low < high; middle = (low + high) >> 1) {
      if (holds(this.#names[middle] as string)) low = middle + 1
      else high = middle
    }
    return low
  }
}
