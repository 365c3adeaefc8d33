/**
 * Stores one mailbox in SQLite. Cloudflare bills each row that is read or written, so all names of
 * the mailbox's segments share one row, and no table has an index. The tables are made at the first
 * write, so a client that reads mailboxes with invented ids stores nothing.
 *
 * A *mailbox* is a group's log of encrypted *segments*, and its *listing* is their names. The
 * *ledger* is the object that shares out the relay's space among all mailboxes.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { assert } from '../../../dynamo/core/errors.ts'
import { segmentNumberOf } from '../../../relay-formats/listing.ts'
import type { ObjectStorage } from '../runtime/types.ts'
import type { Reservation } from './ledger-object.ts'

export interface MailboxRecord {
  readonly id: string
  readonly names: readonly string[]
  /**
   * The space that this mailbox may use, which is at least the size of its segments. The ledger's
   * own count for this mailbox is never lower than this.
   */
  readonly reservation: Reservation
  /** The last day with a read or a write, counted from 1970. */
  readonly usedDay: number
  readonly appendsOfDay: number
}

const format = 1
/** A row has at most 2 MB, so a segment lies in chunks with consecutive keys. */
const chunkBytes = 2 ** 20
/** Segment number n has this many keys of the table `chunks` to itself, from n × 16 on. */
const keysOfSegment = 16

export class MailboxTables {
  readonly #storage: ObjectStorage
  #record: MailboxRecord | undefined

  constructor(storage: ObjectStorage) {
    this.#storage = storage
    const { sql } = storage
    if (sql.exec("SELECT 1 FROM sqlite_master WHERE name = 'mailbox'").toArray().length === 0)
      return
    const [row] = sql.exec('SELECT format, record FROM mailbox').toArray()
    assert(row?.['format'] === format, 'no later release has written this mailbox')
    this.#record = JSON.parse(String(row['record'])) as MailboxRecord
  }

  get record(): MailboxRecord | undefined {
    return this.#record
  }

  read(name: string): Uint8Array {
    const query = 'SELECT bytes FROM chunks WHERE key BETWEEN ? AND ? ORDER BY key'
    const rows = this.#storage.sql.exec(query, ...keyRangeOf(name)).toArray()
    return concatBytes(...rows.map(row => new Uint8Array(row['bytes'] as ArrayBuffer)))
  }

  /**
   * Stores `record` and its newest segment `head`, and deletes the segments that `record` does not
   * list, all in one transaction.
   */
  write(record: MailboxRecord, head?: Uint8Array): void {
    const { sql } = this.#storage
    const listed = new Set(record.names)
    this.#storage.transactionSync(() => {
      if (this.#record === undefined)
        sql.exec(`
          CREATE TABLE mailbox (format INTEGER PRIMARY KEY, record TEXT);
          CREATE TABLE chunks (key INTEGER PRIMARY KEY, bytes BLOB)`)
      for (const name of this.#record?.names ?? [])
        if (!listed.has(name))
          sql.exec('DELETE FROM chunks WHERE key BETWEEN ? AND ?', ...keyRangeOf(name))
      if (head !== undefined) this.#insert(record.names.at(-1) ?? '', head)
      sql.exec('REPLACE INTO mailbox VALUES (?, ?)', format, JSON.stringify(record))
    })
    this.#record = record
  }

  async drop(): Promise<void> {
    await this.#storage.deleteAll()
    this.#record = undefined
    await this.#storage.deleteAlarm()
  }

  #insert(name: string, segment: Uint8Array): void {
    assert(segment.length <= keysOfSegment * chunkBytes, 'a segment fits into its range of keys')
    let [key] = keyRangeOf(name)
    for (let offset = 0; offset < segment.length; offset += chunkBytes)
      this.#storage.sql.exec(
        'INSERT INTO chunks VALUES (?, ?)',
        key++,
        segment.subarray(offset, offset + chunkBytes)
      )
  }
}

function keyRangeOf(name: string): readonly [first: number, last: number] {
  const first = segmentNumberOf(name) * keysOfSegment
  return [first, first + keysOfSegment - 1]
}
