/**
 * The progress of one range read, which returns one *page* of a list's items. `ranges.ts` may need
 * several requests to the owners to fill that page, and passes each key that it has read to
 * `advance`.
 *
 * Invariant: each key of the range is either still within `remaining`, or has been read. A key that
 * has been read is in the page unless it is deleted. So the page may end after any key, and the
 * next page neither skips nor repeats an item.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { itemKey } from '../../../dynamo/core/ring/two-part-key.ts'
import { valueBytes } from '../../../dynamo/core/versions/record.ts'
import type { RangeOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { RangeCall } from '../../../dynamo/protocol/requests/range-coordinator.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { hasValue, itemOf, type StoredRange } from '../local/stored-view.ts'
import type { Reading } from './reads.ts'

/** Items that were found, and where the next ones begin. */
export interface RangeReading extends StoredRange, Pick<Reading, 'from' | 'r' | 'n'> {
  readonly status: RangeOutcome['status']
  readonly replied: readonly string[]
}

export type Bounds = Pick<RangeCall, 'from' | 'before'>

/**
 * The states of a scan, which passes through them in this order:
 *
 * - `unstarted`: no key has been read.
 * - `partial`: some keys have been read, perhaps only deleted ones, and the page takes more.
 * - `full`: the page has reached its limit of items or bytes.
 */
type ScanState = 'unstarted' | 'partial' | 'full'

export class RangeScan {
  state: ScanState = 'unstarted'
  readonly items: RangeReading['items'][number][] = []
  readonly #range: CheckedRange
  readonly #bounds: Bounds
  /** The last key that has been read. */
  #lastKey: Uint8Array | undefined
  #valueBytes = 0
  /** The peers that took part in every answer so far. */
  #replied: readonly string[] | undefined
  /** `'owners'` only if every answer so far came from the owners. */
  #from: Reading['from'] = 'owners'

  constructor(range: CheckedRange) {
    const { list, from, to } = range
    this.#range = range
    this.#bounds = { from: from && itemKey(list, from), before: to && itemKey(list, to) }
  }

  get remaining(): Bounds {
    const key = this.#lastKey
    if (key === undefined) return this.#bounds
    return this.#range.reverse
      ? { ...this.#bounds, before: key }
      : { ...this.#bounds, from: concatBytes(key, zeroByte) }
  }

  /**
   * Records who has given an answer that the page relies on. Here `from` is the answer's source,
   * and not a bound of the range: `'owners'`, or `'kept'` for this device's own copy, which may be
   * stale.
   */
  addSource(from: Reading['from'], replied: readonly string[]): void {
    if (replied !== this.#replied)
      this.#replied = this.#replied?.filter(peer => replied.includes(peer)) ?? replied
    if (from === 'kept') this.#from = 'kept'
  }

  /** Moves past the next key of the range. */
  advance(key: Uint8Array, { record, from, replied }: Reading): void {
    const { limit, bytesMax = Infinity } = this.#range
    this.state = 'partial'
    this.#lastKey = key
    // The source is recorded for each key, because a large item is fetched by a request of its own.
    // The peers that answer that request may differ from those that answered for the rest of the
    // page.
    this.addSource(from, replied)
    if (!hasValue(record)) return
    this.items.push({ key, record })
    this.#valueBytes += valueBytes(record)
    if (this.items.length >= limit || this.#valueBytes >= bytesMax) this.state = 'full'
  }

  /**
   * `next` is where the following page begins, or `undefined` at the end of the range. The page
   * says `isWhole`, because by the invariant above it skips no item.
   */
  page({ r, n }: Pick<Reading, 'r' | 'n'>, next: Uint8Array | undefined): RangeReading {
    const replied = this.#replied ?? []
    return { status: 'ok', from: this.#from, items: this.items, next, isWhole: true, replied, r, n }
  }

  /**
   * Ends a `partial` scan early. The following page begins with the remaining keys, so its cursor
   * is the bound that `advance` has moved: `from`, or `before` in a reverse scan.
   */
  partialPage(quorum: Pick<Reading, 'r' | 'n'>): RangeReading {
    const { from, before } = this.remaining
    return this.page(quorum, itemOf((this.#range.reverse ? before : from) as Uint8Array).slice())
  }
}

/** Appended to a key, it gives the very next key. */
const zeroByte = Uint8Array.of(0)
