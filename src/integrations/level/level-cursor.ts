/**
 * Maps the keys and ranges of a Level database to the items of one list, and reads them with a
 * cursor, a page at a time. The cursor has no snapshot.
 */
import { compareBytes, concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { keyBytesMax } from '../../dynamo/core/limits.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { RangeEntry, RangeOptions, RangeResult } from '../../store/api/requests.ts'
import { lastWritten } from '../../store/support/last-write-wins.ts'

/** A range as `abstract-level` passes it. A negative `limit` means none. */
export interface LevelRange {
  readonly gt?: Uint8Array
  readonly gte?: Uint8Array
  readonly lt?: Uint8Array
  readonly lte?: Uint8Array
  readonly reverse: boolean
  readonly limit: number
}

export type LevelEntry = [key: Uint8Array, value: Uint8Array]

/** Level allows the empty key and a list does not, so every item begins with `/`. */
const FIRST = Uint8Array.of(0x2f)
/** The byte after `/`, which sorts after every item. */
const END = Uint8Array.of(0x30)
/** Pages start small and double, because many callers seek and then read only an entry or two. */
const pageItems = { min: 16, max: 256 }

export function itemOf(key: Uint8Array): Uint8Array {
  return concatBytes(FIRST, key)
}

export class LevelCursor {
  readonly #read: (page: RangeOptions) => Promise<RangeResult>
  readonly #from: Uint8Array
  readonly #to: Uint8Array
  readonly #reverse: boolean
  /** Where the next page begins (in reverse: ends); `undefined` after the last. */
  #next: Uint8Array | undefined
  #entries: RangeEntry[] = []
  #limit = pageItems.min

  constructor(
    read: (page: RangeOptions) => Promise<RangeResult>,
    { gt, gte, lt, lte, reverse }: LevelRange
  ) {
    this.#read = read
    this.#from = lowerBound(gte, gt)
    this.#to = upperBound(lte, lt)
    this.#reverse = reverse
    this.#next = reverse ? this.#to : this.#from
  }

  async next(): Promise<LevelEntry | undefined> {
    for (;;) {
      const entry = this.#entries.shift()
      if (entry === undefined) {
        if (this.#next === undefined) return undefined
        await this.#readPage(this.#next)
        continue
      }
      const value = lastWritten(entry.siblings)?.value
      if (value !== undefined) return [entry.item.slice(FIRST.length), value]
    }
  }

  /** As in LevelDB, a target outside of the range ends the cursor. */
  seek(key: Uint8Array): void {
    const item = itemOf(key)
    const isInside = compareBytes(item, this.#from) >= 0 && compareBytes(item, this.#to) < 0
    const start = this.#reverse ? after(key) : item
    this.#next = isInside ? start : undefined
    this.#entries = []
    this.#limit = pageItems.min
  }

  async #readPage(start: Uint8Array): Promise<void> {
    // A bound from Level may have any length. Every item is shorter than `keyBytesMax`, so a bound
    // that is cut to that length selects the same items.
    const from = (this.#reverse ? this.#from : start).subarray(0, keyBytesMax)
    const to = (this.#reverse ? start : this.#to).subarray(0, keyBytesMax)
    const page =
      compareBytes(from, to) < 0
        ? await this.#read({ from, to, reverse: this.#reverse, limit: this.#limit })
        : undefined
    // A Level iterator has no way to say that it gives only a part.
    if (page?.isWhole === false)
      throw new StoreError(
        'ERR_NOT_KNOWN_YET',
        'This device may have only a part of the range. Try again when it is online.'
      )
    this.#entries = [...(page?.entries ?? [])]
    this.#next = page?.next
    this.#limit = Math.min(2 * this.#limit, pageItems.max)
  }
}

function lowerBound(gte: Uint8Array | undefined, gt: Uint8Array | undefined): Uint8Array {
  if (gte !== undefined) return itemOf(gte)
  return gt === undefined ? FIRST : after(gt)
}

function upperBound(lte: Uint8Array | undefined, lt: Uint8Array | undefined): Uint8Array {
  if (lte !== undefined) return after(lte)
  return lt === undefined ? END : itemOf(lt)
}

/** The least item above a key's. */
function after(key: Uint8Array): Uint8Array {
  return concatBytes(itemOf(key), Uint8Array.of(0))
}
