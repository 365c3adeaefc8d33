/**
 * Scrubbing: a slow walk over everything that is stored, so that a row that rotted is found while other owners still have it, and not only when
 * somebody asks for it.
 *
 * The storage checks each row that it reads, so reading is all there is to do; what is found is mended by `damaged-rows.ts`. A page of a few
 * rows every few seconds costs a disk nothing that anybody would notice (about 3 rows a second), and passes a million keys, two rows
 * each, in a week. A row that is lost on all of its owners within one such walk stays lost.
 *
 * A copy may also be gone without a trace, while its index row stays: then the sums say that all is well, and no exchange brings it back. So for each index row
 * its copy is read, one at a time, as copies may be large.
 */
import { scrubPageBytes, scrubPageRows } from '../../core/limits.ts'
import type { Effect, ScannedRow } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import { indexedKeys } from '../partition/index-rows.ts'
import { indexOperation } from '../partition/key-index.ts'
import { prefixes, rowKey } from '../machine/storage-layout.ts'

/** Pause between two pages. */
const pageEveryMs = 10_000
const EVERYTHING: Uint8Array = new Uint8Array(0)

export class Scrub {
  readonly #lost: (now: Instant, storageKey: Uint8Array, effects: Effect[]) => void
  /** Keys of the last page's index rows whose copies are still to be looked for. */
  #indexed: Uint8Array[] = []
  #after: Uint8Array | undefined
  #rowsMax = 1
  #pageAtMs = Number.POSITIVE_INFINITY

  /** `lost` is told of copies that are gone while their index rows are there. */
  constructor(lost: (now: Instant, storageKey: Uint8Array, effects: Effect[]) => void) {
    this.#lost = lost
  }

  start(now: Instant): void {
    this.#pageAtMs = now.ms + pageEveryMs
  }

  deadline(): number {
    return this.#pageAtMs
  }

  /** Asks for the next page. */
  wake(_now: Instant, effects: Effect[]): void {
    this.#pageAtMs = Number.POSITIVE_INFINITY
    const page = { prefix: EVERYTHING, after: this.#after, limit: this.#rowsMax }
    effects.push({ kind: 'scan', ...page, done: (now, rows, out) => this.#scanned(now, rows, out), fail: now => this.start(now) })
  }

  #scanned(now: Instant, rows: readonly ScannedRow[], effects: Effect[]): void {
    const bytes = rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
    this.#after = rows.length < this.#rowsMax ? undefined : rows.at(-1)?.key
    this.#rowsMax = rowsThatFit(bytes / Math.max(rows.length, 1), this.#rowsMax)
    this.#indexed = indexedKeys(rows.filter(({ key }) => key[0] === prefixes.index[0])).map(({ key }) => key)
    this.#next(now, effects)
  }

  /** Looks for the next copy; then the page is done. */
  #next(now: Instant, effects: Effect[]): void {
    const key = this.#indexed.pop()
    if (key === undefined) return this.start(now)
    effects.push({
      kind: 'read',
      keys: [rowKey(key), indexOperation(key, undefined).key],
      done: (at, [copy, index], out) => {
        if (copy === undefined && index !== undefined) this.#lost(at, rowKey(key), out)
        this.#next(at, out)
      },
      fail: at => this.start(at)
    })
  }
}

/** Pages grow while their rows are small: a page of the largest rows must not fill the memory. */
function rowsThatFit(meanRowBytes: number, before: number): number {
  return Math.max(1, Math.min(before * 4, scrubPageRows, Math.floor(scrubPageBytes / Math.max(meanRowBytes, 1))))
}
