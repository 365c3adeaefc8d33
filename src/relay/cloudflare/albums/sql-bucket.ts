/**
 * Stores an album's files in the SQLite database of a Durable Object, behind the interface of a
 * *bucket*: a store of named byte strings (*objects*). The table is made at the first write, so a
 * client that reads albums with invented ids causes nothing to be stored.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import type { BucketObject } from '../../../store/support/bucket.ts'
import type { AlbumBucket } from '../../albums/host.ts'
import type { ObjectStorage } from '../runtime/types.ts'

/** A larger object is split into several rows, because a row has at most 2 MB. */
const rowBytes = 1_500_000

export class SqlBucket implements AlbumBucket {
  readonly #storage: ObjectStorage
  #hasTable: boolean

  constructor(storage: ObjectStorage) {
    this.#storage = storage
    const query = "SELECT 1 FROM sqlite_master WHERE name = 'objects'"
    this.#hasTable = storage.sql.exec(query).toArray().length > 0
  }

  get isUnused(): boolean {
    return !this.#hasTable
  }

  async replace(name: string, bytes: Uint8Array): Promise<void> {
    const { sql } = this.#storage
    this.#storage.transactionSync(() => {
      if (!this.#hasTable)
        sql.exec(
          'CREATE TABLE objects (name TEXT, start INTEGER, bytes BLOB, UNIQUE (name, start))'
        )
      sql.exec('DELETE FROM objects WHERE name = ?', name)
      // An empty object gets one row too, so that it can be read and listed.
      for (let start = 0; start === 0 || start < bytes.length; start += rowBytes)
        sql.exec(
          'INSERT INTO objects VALUES (?, ?, ?)',
          name,
          start,
          bytes.subarray(start, start + rowBytes)
        )
    })
    this.#hasTable = true
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    const rows = this.#rows('SELECT bytes FROM objects WHERE name = ? ORDER BY start', name)
    if (rows.length === 0) return undefined
    return concatBytes(...rows.map(row => new Uint8Array(row['bytes'] as ArrayBuffer)))
  }

  /** Albums never use an object's date, so no date is stored. */
  async list(prefix: string): Promise<readonly BucketObject[]> {
    const query = 'SELECT name FROM objects WHERE name > ? AND name < ? AND start = 0'
    // `~` is the last printable ASCII character, so it ends the range of names with this prefix.
    const rows = this.#rows(query, prefix, `${prefix}~`)
    return rows.map(row => ({ name: String(row['name']), storedAtMs: 0 }))
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) this.#rows('DELETE FROM objects WHERE name = ?', name)
  }

  async drop(): Promise<void> {
    await this.#storage.deleteAll()
    this.#hasTable = false
    await this.#storage.deleteAlarm()
  }

  #rows(query: string, ...values: readonly string[]): readonly Readonly<Record<string, unknown>>[] {
    return this.#hasTable ? this.#storage.sql.exec(query, ...values).toArray() : []
  }
}
