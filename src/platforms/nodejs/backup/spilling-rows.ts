/**
 * A map of rows that spills to a temporary SQLite file when it outgrows its memory. A restore uses
 * it for the rows that have changed since the backup's last snapshot, which it reads from the
 * *segments* of the backup's log. Those can be many: an app that has just imported a million
 * entries has them all in segments, and must still restore itself on a small machine.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Row } from '../../../store/backup/format.ts'
import type { RowMap } from '../../../store/backup/replay.ts'
import { reasonOf } from '../../../store/support/text.ts'

/** What a row takes in a `Map`, beside its key and value. */
const overheadBytes = 300

export class SpillingRows implements RowMap {
  #rows: RowMap = new Map()
  #freeBytes: number

  constructor(memoryBytesMax: number = 16 * 1024 * 1024) {
    this.#freeBytes = memoryBytesMax
  }

  get(key: string): Uint8Array | undefined {
    return this.#rows.get(key)
  }

  set(key: string, value: Uint8Array): void {
    this.#freeBytes -= key.length + value.length + overheadBytes
    try {
      if (this.#freeBytes < 0) this.#spill()
      this.#rows.set(key, value)
    } catch (cause) {
      throw new StoreError(
        'ERR_IO',
        `The changes of the backup do not fit into a temporary file: ${reasonOf(cause)}. ` +
          'Name a folder with a free gigabyte in TMPDIR.',
        { cause }
      )
    }
  }

  delete(key: string): void {
    this.#rows.delete(key)
  }

  clear(): void {
    this.#rows.clear()
    this.#rows = new Map()
  }

  [Symbol.iterator](): Iterator<Row> {
    return this.#rows[Symbol.iterator]()
  }

  #spill(): void {
    this.#freeBytes = Infinity
    const sqlite = process.getBuiltinModule('node:sqlite')
    // A database without a name is private to this process, and is gone even after a crash.
    const stored = new StoredRows(new sqlite.DatabaseSync(''))
    for (const [key, value] of this.#rows) stored.set(key, value)
    this.#rows = stored
  }
}

/** A key may have a zero byte, at which SQLite would end a text. */
const bytesOf = (key: string): Uint8Array => Buffer.from(key, 'latin1')

/**
 * The rows in SQLite. They need not outlast the process, so all writes share one transaction that
 * is never committed. `clear` closes the database, which deletes it, so it must be the last call.
 */
class StoredRows implements RowMap {
  readonly #database: DatabaseSync
  readonly #sql: Readonly<Record<'get' | 'set' | 'delete' | 'all', StatementSync>>

  constructor(database: DatabaseSync) {
    database.exec('create table changed (key blob primary key, value blob); begin')
    this.#database = database
    this.#sql = {
      get: database.prepare('select value from changed where key = ?'),
      // Node.js may bind an empty array as null.
      set: database.prepare("replace into changed values (?, coalesce(?, x''))"),
      delete: database.prepare('delete from changed where key = ?'),
      all: database.prepare('select key, value from changed')
    }
  }

  get(key: string): Uint8Array | undefined {
    return this.#sql.get.get(bytesOf(key))?.['value'] as Uint8Array | undefined
  }

  set(key: string, value: Uint8Array): void {
    this.#sql.set.run(bytesOf(key), value)
  }

  delete(key: string): void {
    this.#sql.delete.run(bytesOf(key))
  }

  clear(): void {
    this.#database.close()
  }

  *[Symbol.iterator](): Iterator<Row> {
    for (const { key, value } of this.#sql.all.iterate())
      yield [Buffer.from(key as Uint8Array).toString('latin1'), value as Uint8Array]
  }
}
