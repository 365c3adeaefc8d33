/**
 * A storage that lives in memory: for tests, demonstrations and peers that keep nothing.
 *
 * The rows last as long as the storage object. They survive its `close()` and `open()`, as a disk
 * survives a restart. Keys are sorted lazily: a write only appends its key, and the next scan
 * merges the new keys into the sorted list. In this file, a `text` is a key as a string
 * (`toMapKey`).
 */
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../../dynamo/ports/storage.ts'
import { CommitPlan, refuseBeyond } from '../rows/commit-plan.ts'
import { scanBounds } from '../rows/scan-bounds.ts'
import { Lifecycle } from '../rows/lifecycle.ts'

/** Options of {@link memoryStorage}. */
export interface MemoryStorageOptions {
  /**
   * Most bytes of keys and values; a growing write past it is refused with `ERR_QUOTA`.
   * @default unlimited
   */
  readonly bytesMax?: number
}

/**
 * A storage in memory. Nothing of it outlives the returned object.
 *
 * @example await createPeer({ cluster: 'shop', storage: memoryStorage() })
 */
export function memoryStorage(options: MemoryStorageOptions = {}): Storage {
  return new MemoryStorage(options.bytesMax)
}

class MemoryStorage implements Storage {
  readonly #lifecycle = new Lifecycle('memory')
  readonly #rows = new Map<string, Uint8Array>()
  readonly #index = new SortedKeys(text => this.#rows.has(text))
  readonly #bytesMax: number | undefined
  #bytes = 0

  constructor(bytesMax: number | undefined) {
    this.#bytesMax = bytesMax
  }

  async open(): Promise<void> {
    await this.#lifecycle.open(async () => undefined)
  }

  async close(): Promise<void> {
    await this.#lifecycle.close(async () => undefined)
  }

  async read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#lifecycle.assertOpen()
    return keys.map(key => this.#rows.get(toMapKey(key))?.slice())
  }

  async write(batch: readonly StorageOperation[]): Promise<void> {
    this.#lifecycle.assertOpen()
    const plan = new CommitPlan({
      bytes: this.#bytes,
      refuse: refuseBeyond(this.#bytesMax),
      rowBytes: (key, text) => this.#rowBytes(key, text)
    })
    const refusal = plan.admit(batch)
    if (refusal !== undefined) throw refusal
    for (const operation of batch) this.#apply(operation)
    this.#bytes = plan.bytes
  }

  async *scan(range: ScanRange): AsyncGenerator<StorageRow, void, undefined> {
    this.#lifecycle.assertOpen()
    const bounds = scanBounds(range)
    if (bounds === undefined) return
    const end = bounds.end === undefined ? undefined : toMapKey(bounds.end)
    let left = range.limit ?? Infinity
    for (const text of this.#index.between(
      toMapKey(bounds.from),
      bounds.isBehind,
      end,
      range.isBackwards === true
    )) {
      if (left <= 0) return
      this.#lifecycle.assertOpen()
      const value = this.#rows.get(text)
      if (value === undefined) continue
      left--
      yield { key: fromMapKey(text), value: value.slice() }
    }
  }

  status(): StorageStatus {
    return {
      location: 'memory',
      persistent: false,
      bytes: this.#bytes,
      bytesMax: this.#bytesMax,
      recovered: 0
    }
  }

  #rowBytes(key: Uint8Array, text: string): number {
    const value = this.#rows.get(text)
    return value === undefined ? 0 : key.length + value.length
  }

  #apply(operation: StorageOperation): void {
    const text = toMapKey(operation.key)
    if (operation.type === 'put') {
      if (!this.#rows.has(text)) this.#index.add(text)
      this.#rows.set(text, new Uint8Array(operation.value))
    } else if (this.#rows.delete(text)) this.#index.remove()
  }
}

/**
 * Up to this many new keys are inserted one by one. Each insertion copies the sorted list, but a
 * few copies are far cheaper than the merge in `#refresh`, which checks every key.
 */
const insertedMax = 16

/**
 * The storage's keys, which are sorted only when a scan needs them. New keys wait in `#added`. A
 * deleted key is only counted, and stays in the list until `#refresh` finds that it no longer
 * exists.
 */
class SortedKeys {
  readonly #exists: (text: string) => boolean
  #sorted: readonly string[] = []
  #added: string[] = []
  #removed = 0

  constructor(exists: (text: string) => boolean) {
    this.#exists = exists
  }

  add(text: string): void {
    this.#added.push(text)
  }

  remove(): void {
    this.#removed++
  }

  /**
   * Yields the keys from `from` up to, but not including, `end`. With `isBehind`, `from` itself is
   * left out too. Keys that were deleted may still be among the results.
   */
  *between(
    from: string,
    isBehind: boolean,
    end: string | undefined,
    isBackwards: boolean
  ): Generator<string, void, undefined> {
    if (this.#added.length > insertedMax || this.#removed > this.#sorted.length / 2) this.#refresh()
    for (const text of this.#added.splice(0)) this.#insert(text)
    const sorted = this.#sorted
    const start = lowerBound(sorted, from)
    const first = start + Number(isBehind && sorted[start] === from)
    const stop = end === undefined ? sorted.length : lowerBound(sorted, end)
    for (let step = 0; step < stop - first; step++)
      yield sorted[isBackwards ? stop - 1 - step : first + step] as string
  }

  /** Inserts a key into a copy of the list, because scans that are under way hold the old one. */
  #insert(text: string): void {
    const place = lowerBound(this.#sorted, text)
    if (this.#sorted[place] !== text) this.#sorted = this.#sorted.toSpliced(place, 0, text)
  }

  /** Merges the new keys into the sorted list, and leaves out those that were removed. */
  #refresh(): void {
    const added = this.#added.sort()
    const merged: string[] = []
    let next = 0
    const append = (text: string): void => {
      if (text !== merged.at(-1) && this.#exists(text)) merged.push(text)
    }
    for (const text of this.#sorted) {
      while (next < added.length && (added[next] as string) <= text) append(added[next++] as string)
      append(text)
    }
    while (next < added.length) append(added[next++] as string)
    this.#sorted = merged
    this.#added = []
    this.#removed = 0
  }
}

/** Index of the first text that is not less than `text`. */
function lowerBound(sorted: readonly string[], text: string): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as string) < text) low = middle + 1
    else high = middle
  }
  return low
}
