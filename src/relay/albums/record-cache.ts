/**
 * An LRU cache of album *records*, each of which lists one group's files at a relay (`record.ts`).
 * An evicted record is read from the bucket again.
 *
 * Records differ in size, so the cache is limited by their *entries*. A record has an entry for
 * each file, for each unfinished upload, and for each *borrower*, which is another album that uses
 * its files.
 */
import type { Base } from './record-format.ts'
import type { AlbumRecord } from './record.ts'

/** An entry takes about 300 bytes. */
const entriesMax = 100_000
/** Even an empty record takes memory, which counts as this many entries. */
const overheadEntries = 16

export interface Loaded {
  readonly record: AlbumRecord
  /**
   * The snapshot of the record's list of files that lies in the bucket. Saving the record writes
   * only the differences from this snapshot.
   */
  readonly base: Base
}

const entriesOf = ({ record }: Loaded): number =>
  overheadEntries + record.files.size + record.uploads.size + record.borrowers.size

export class RecordCache {
  readonly #byId = new Map<string, Loaded>()
  /** The sum of `entriesOf` over the cache. Records are immutable, so their sizes do not change. */
  #entries = 0

  get(id: string): Loaded | undefined {
    const loaded = this.#byId.get(id)
    // Inserting the record again makes it the most recently used.
    if (loaded !== undefined) this.set(id, loaded)
    return loaded
  }

  set(id: string, loaded: Loaded): void {
    this.delete(id)
    this.#entries += entriesOf(loaded)
    for (const oldest of this.#byId.keys()) {
      if (this.#entries <= entriesMax) break
      this.delete(oldest)
    }
    this.#byId.set(id, loaded)
  }

  delete(id: string): void {
    const loaded = this.#byId.get(id)
    if (loaded !== undefined) this.#entries -= entriesOf(loaded)
    this.#byId.delete(id)
  }
}
