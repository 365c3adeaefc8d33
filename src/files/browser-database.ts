/**
 * The IndexedDB database of a device's files, which all tabs share. Each file has a *row* of
 * metadata and a *blob* of bytes. An open transaction blocks the transactions of other tabs, and an
 * open connection blocks a sign-out. So a tab gives up both before it is frozen.
 */
import { openDB, unwrap, type DBSchema, type IDBPDatabase, type IDBPTransaction } from 'idb'
import { deleteDatabase, withTimeout } from '../adapters/indexeddb/connection.ts'
import { abort } from '../adapters/indexeddb/transactions.ts'
import { areBlobsRefused } from './blob-probe.ts'
import { closedError, type Device, type Row } from './device.ts'

/**
 * Blobs have their own object store, because changing a row would otherwise write its blob again. A
 * window whose IndexedDB refuses `Blob` values stores an `ArrayBuffer` in their place.
 */
interface Schema extends DBSchema {
  rows: { key: string; value: Row }
  blobs: { key: string; value: Blob | ArrayBuffer | true }
}
type Connection = IDBPDatabase<Schema>
type Transaction<Mode extends IDBTransactionMode> = IDBPTransaction<Schema, ['rows', 'blobs'], Mode>

/**
 * A sign-out stores this key among the blobs. While it is there, no tab can add a file, so a
 * download that ends late leaves nothing behind. It lasts until the database is deleted.
 */
const clearedKey = 'cleared'

export const databaseNameOf = (storage: string): string => `dynamesh-files:${storage}`

export class BrowserDatabase implements Pick<Device, 'rows' | 'read' | 'add' | 'change' | 'clear'> {
  readonly #name: string
  readonly #onDeleted: () => void
  readonly #closed = new AbortController()
  /**
   * The write transactions that have not been committed yet. They would stay open while this tab is
   * frozen, and block the other tabs, so `#freeze` aborts them.
   */
  readonly #unfinished = new Set<{ abort(): void }>()
  #opening: Promise<Connection> | undefined
  #connection: Connection | undefined
  #areBlobsRefused: Promise<boolean> | undefined
  #isFrozen = false
  /**
   * True from a disconnect until the next connection. Meanwhile this tab is not notified if another
   * tab deletes the database.
   */
  #wasDisconnected = false

  constructor(name: string, onDeleted: () => void) {
    this.#name = name
    this.#onDeleted = onDeleted
    // Both events are fired at the document, and do not bubble.
    const options = { capture: true, signal: this.#closed.signal }
    addEventListener('freeze', () => this.#freeze(), options)
    addEventListener('resume', () => (this.#isFrozen = false), options)
  }

  /**
   * Opens the database. If the browser ended between a sign-out and the database's deletion, this
   * removes the sign-out's marker.
   */
  async open(): Promise<void> {
    if (await this.#reading(reading => reading.objectStore('blobs').count(clearedKey)))
      await this.#writing(async (writing, commit) => {
        await commit(writing.objectStore('blobs').delete(clearedKey))
      })
  }

  rows(): Promise<Row[]> {
    return this.#reading(reading => reading.objectStore('rows').getAll())
  }

  async read(path: string): ReturnType<Device['read']> {
    const [row, blob] = await this.#reading(reading =>
      Promise.all([reading.objectStore('rows').get(path), reading.objectStore('blobs').get(path)])
    )
    if (row === undefined || typeof blob !== 'object') return undefined
    return { row, blob: blob instanceof Blob ? blob : new Blob([blob]) }
  }

  async add(row: Row, blob: Blob): Promise<void> {
    const stored = (await (this.#areBlobsRefused ??= areBlobsRefused()))
      ? await blob.arrayBuffer()
      : blob
    return this.#writing(async (writing, commit) => {
      const rows = writing.objectStore('rows')
      const blobs = writing.objectStore('blobs')
      const [isThere, isCleared] = await Promise.all([
        rows.count(row.path),
        blobs.count(clearedKey)
      ])
      if (isCleared) throw closedError()
      if (!isThere) await commit(rows.put(row), blobs.put(stored, row.path))
    })
  }

  change(path: string, change: (row: Row) => Row | undefined): Promise<void> {
    return this.#writing(async (writing, commit) => {
      const rows = writing.objectStore('rows')
      const blobs = writing.objectStore('blobs')
      const before = await rows.get(path)
      const after = before && change(before)
      await (after ? commit(rows.put(after)) : commit(rows.delete(path), blobs.delete(path)))
    })
  }

  /** Deletes those of the files whose rows still pass `isDeleted`. It works on a full disk too. */
  deleteIf(paths: readonly string[], isDeleted: (row: Row) => boolean): Promise<void> {
    return this.#writing(async (writing, commit) => {
      const rows = writing.objectStore('rows')
      const blobs = writing.objectStore('blobs')
      const found = await Promise.all(paths.map(path => rows.get(path)))
      const deletes = found.flatMap(row =>
        row && isDeleted(row) ? [rows.delete(row.path), blobs.delete(row.path)] : []
      )
      await commit(Promise.all(deletes))
    })
  }

  /**
   * Deletes the database at a sign-out. A tab that hangs can delay that deletion, so the rows and
   * blobs are also cleared, which takes effect at once. `check` is called with the rows first, and
   * may throw to cancel the sign-out.
   */
  async clear(check: (rows: readonly Row[]) => void): Promise<void> {
    let deleted: Promise<void> | undefined
    await this.#writing(async (writing, commit) => {
      const rows = writing.objectStore('rows')
      const blobs = writing.objectStore('blobs')
      check(await rows.getAll())
      // The deletion is requested now, and IndexedDB runs it after this transaction. If it were
      // requested later, it could come after the next login, and delete that login's files.
      deleted = deleteDatabase(writing.db)
      this.close()
      await commit(rows.clear(), blobs.clear(), blobs.put(true, clearedKey))
    }).catch((error: unknown) => {
      // Once the deletion has been requested, a failure to clear the rows is ignored. A full disk
      // may refuse that write, and still deletes the database.
      if (deleted === undefined) throw error
    })
    await deleted
  }

  close(): void {
    this.#closed.abort()
    this.#disconnect()
  }

  #reading<Result>(read: (reading: Transaction<'readonly'>) => Promise<Result>): Promise<Result> {
    return this.#inTransaction('readonly', async reading => {
      const result = read(reading)
      reading.commit()
      return (await Promise.all([result, reading.done]))[0]
    })
  }

  /**
   * Runs `work` in a write transaction. `work` passes its last requests to `commit`. If the tab is
   * frozen before that, the transaction is aborted, and `work` runs again in a new one.
   */
  async #writing(
    work: (
      writing: Transaction<'readwrite'>,
      commit: (...requests: Promise<unknown>[]) => Promise<unknown>
    ) => Promise<void>
  ): Promise<void> {
    const isDone = await this.#inTransaction('readwrite', async writing => {
      let isAborted = false
      const unfinished = {
        abort: (): void => {
          abort(unwrap(writing))
          isAborted = true
        }
      }
      const commit = (...requests: Promise<unknown>[]): Promise<unknown> => {
        this.#unfinished.delete(unfinished)
        writing.commit()
        return Promise.all(requests)
      }
      this.#unfinished.add(unfinished)
      const working = work(writing, commit).finally(() => this.#unfinished.delete(unfinished))
      await Promise.all([working, writing.done]).catch((error: unknown) => {
        if (!isAborted) throw error
      })
      return !isAborted
    })
    if (!isDone) await this.#writing(work)
  }

  /**
   * Calls `use` with a new transaction. The browser may close a connection at any time, and the
   * next call then opens another.
   */
  async #inTransaction<Mode extends IDBTransactionMode, Result>(
    mode: Mode,
    use: (transaction: Transaction<Mode>) => Promise<Result>,
    mayReconnect = true
  ): Promise<Result> {
    for (;;) {
      if (this.#closed.signal.aborted) throw closedError()
      if (this.#connection !== undefined) break
      await (this.#opening ??= this.#connect().finally(() => (this.#opening = undefined)))
    }
    let transaction: Transaction<Mode>
    try {
      transaction = this.#connection.transaction(['rows', 'blobs'], mode, { durability: 'strict' })
    } catch (error) {
      const isClosed = error instanceof DOMException && error.name === 'InvalidStateError'
      if (!isClosed || !mayReconnect) throw error
      // An iPhone may close the connection of an app in the background, and fire no event.
      this.#disconnect()
      return this.#inTransaction(mode, use, false)
    }
    const result = use(transaction)
    // A frozen tab keeps no connection open. The transaction that has begun still finishes.
    if (this.#isFrozen) this.#disconnect()
    return result
  }

  async #connect(): Promise<Connection> {
    let isDeleted = false
    const opening = openDB<Schema>(this.#name, 1, {
      upgrade: (created, _before, _version, transaction) => {
        // If the database is missing at a reconnect, another tab has deleted it at a sign-out. It
        // is not created again, or a late download would leave its bytes on the device.
        isDeleted = this.#wasDisconnected
        transaction.done.catch(() => {})
        if (isDeleted) return transaction.abort()
        created.createObjectStore('rows', { keyPath: 'path' })
        created.createObjectStore('blobs')
      },
      blocking: (_version, next) => {
        this.close()
        // A next version of `null` means that another tab is deleting the database.
        if (next === null) this.#onDeleted()
      },
      terminated: () => (this.#connection = undefined)
    })
    const connection = await withTimeout(opening, this.#name).catch((error: unknown) => {
      if (!isDeleted) throw error
      this.close()
      this.#onDeleted()
      throw closedError()
    })
    this.#connection = connection
    this.#wasDisconnected = false
    if (this.#closed.signal.aborted) this.#disconnect()
    return connection
  }

  #freeze(): void {
    this.#isFrozen = true
    for (const transaction of this.#unfinished) transaction.abort()
    this.#unfinished.clear()
    this.#disconnect()
  }

  /** Closes the connection. The transactions that have begun go on. */
  #disconnect(): void {
    this.#wasDisconnected ||= this.#connection !== undefined
    this.#connection?.close()
    this.#connection = undefined
  }
}
