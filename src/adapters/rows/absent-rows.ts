/**
 * Tells that a row is absent without asking the database engine, by a Bloom filter of all keys
 * (`key-filter.ts`). The storages on LevelDB and on IndexedDB both use it. Without it, each put of
 * a new key would pay for two lookups in the engine that find nothing.
 *
 * A storage opens without a filter. One is built by a scan in the background, once the lookups that
 * found nothing have cost about as much as the scan will. A filter that has filled up lets more and
 * more such lookups through, so the same rule then builds a new one.
 *
 * The filter must have every key, because a row that it lacks would be read as absent. So the scan
 * is checked against the *accounted bytes*, the storage's running total of all keys and values. If
 * that total is 1,000 and the rows that the scan found add up to 990, then the scan has missed a
 * row, and its filter is thrown away.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { keyFilterBytesMax, keyFilterChangesMax } from '../../dynamo/core/limits.ts'
import type { Storage } from '../../dynamo/ports/storage.ts'
import { KeyFilter } from './key-filter.ts'

/**
 * A scan is due after `missesMin` lookups that found nothing, and not before one such lookup for
 * every `bytesPerMiss` stored bytes. A scan reads that many bytes for the cost of one lookup.
 */
const missesMin = 64
const bytesPerMiss = 256
const filterBytesMin = 512 * 1024

interface Scan {
  readonly filter: KeyFilter
  /**
   * The rows ahead of the scan that have changed since it began. Say that a row of 10 bytes grows
   * to 50. The total at the scan's start had 10 for it, so `changing` takes 10 off `bytesLeft`, and
   * the scan takes nothing off when it finds the row.
   */
  readonly changed: Set<string>
  /** The last key that the scan has passed. */
  reached: string | undefined
  /** The accounted bytes that the scan has yet to find. They must be 0 at its end. */
  bytesLeft: number
}

export class AbsentRows {
  readonly #storage: Pick<Storage, 'scan' | 'status'>
  #filter: KeyFilter | undefined
  #scan: Scan | undefined
  /** The lookups since the last scan that found nothing, and that a filter could have saved. */
  #misses = 0

  constructor(storage: Pick<Storage, 'scan' | 'status'>) {
    this.#storage = storage
  }

  /** True if the key is among the absent rows: the storage certainly has no row for it. */
  has(key: Uint8Array): boolean {
    return this.#filter?.mayHave(key) === false
  }

  /**
   * Starts a scan if one is due, and otherwise returns `undefined`. The storage must call this
   * between two commits, while its total matches its rows. The promise resolves when the scan has
   * ended, and never rejects.
   */
  refresh(): Promise<void> | undefined {
    if (this.#scan !== undefined || this.#misses < missesMin) return undefined
    const { bytes } = this.#storage.status()
    if (this.#misses < bytes / bytesPerMiss) return undefined
    // The filter gets a sixteenth of the stored bytes, rounded up to a power of two.
    const wantedBytes = 2 ** Math.ceil(Math.log2(bytes / 16))
    const filterBytes = Math.min(Math.max(wantedBytes, filterBytesMin), keyFilterBytesMax)
    this.#scan = {
      // `KeyFilter` takes its size in words of four bytes.
      filter: new KeyFilter(filterBytes / 4),
      changed: new Set(),
      reached: undefined,
      bytesLeft: bytes
    }
    return this.#build(this.#scan)
  }

  /**
   * To be called before a row is written or deleted. Returns the row's present accounted bytes: 0
   * if the filter knows that it is absent, and otherwise the result of `lookUp`. `text` is the key
   * as a string, by `toMapKey`.
   */
  changing(
    key: Uint8Array,
    text: string,
    lookUp: (key: Uint8Array, text: string) => number
  ): number {
    const isAbsent = this.has(key)
    const bytes = isAbsent ? 0 : lookUp(key, text)
    if (!isAbsent && bytes === 0) this.#misses += 1
    this.#filter?.add(key)
    const scan = this.#scan
    if (scan === undefined) return bytes
    scan.filter.add(key)
    const isAheadOfScan = scan.reached === undefined || text > scan.reached
    if (isAheadOfScan && !scan.changed.has(text)) {
      scan.bytesLeft -= bytes
      if (scan.changed.add(text).size > keyFilterChangesMax) this.#endScan()
    }
    return bytes
  }

  /** Drops the filter and any scan. An engine that is opened again may hold other rows. */
  clear(): void {
    this.#filter = undefined
    this.#endScan()
  }

  async #build(scan: Scan): Promise<void> {
    try {
      for await (const { key, value } of this.#storage.scan({ prefix: new Uint8Array(0) })) {
        if (this.#scan !== scan) return
        scan.filter.add(key)
        scan.reached = toMapKey(key)
        const isCountedAlready = scan.changed.delete(scan.reached)
        if (!isCountedAlready) scan.bytesLeft -= key.length + value.length
      }
      if (this.#scan === scan && scan.bytesLeft === 0) this.#filter = scan.filter
    } catch {
      // The storage is closed or a row is damaged. Lookups go on without a new filter.
    }
    if (this.#scan === scan) this.#endScan()
  }

  #endScan(): void {
    this.#scan = undefined
    this.#misses = 0
  }
}
