/**
 * One IndexedDB connection of `indexeddb-storage.ts`, and the transactions that it needs: to open,
 * read, commit and erase.
 *
 * A commit appends its small rows to a write-ahead log, and checkpoints later move them into
 * *pages* of sorted rows. A *record* in this file is one item of an IndexedDB object store. A large
 * row has a record of its own (`stored-rows.ts`).
 *
 * - An *opener* is a tab's use of the storage from `open` to `close`.
 * - Its *epoch* is a fencing token: a number that each new opener raises. Say that Ada's first tab
 *   freezes, and her second takes over. When the first wakes, its commits must fail.
 * - The *reserve* is a record of filler bytes, which is deleted at the quota to make space for
 *   deletes.
 *
 * The *total*, or *accounted bytes*, is the size of all keys and values, which counts against the
 * storage's limit. A row's `text` is its key as a string. The *quota* is the browser's own limit
 * for the site.
 *
 * The object store `meta` holds the epoch, the reserve, whether the storage is open, whether rows
 * were lost, and rows that were found damaged.
 *
 * IndexedDB commits a transaction by itself as soon as no request is pending. So inside a
 * transaction, this file awaits nothing but that transaction's own requests. In Chromium a write
 * does not even await those: it makes all its requests and calls `commit()` synchronously. If the
 * transaction needed its tab to run again and that tab hung, it would stay open, and block the next
 * opener.
 */
import { unwrap, type IDBPDatabase } from 'idb'
import { pooledBytes } from '../../dynamo/core/bytes/pooled-bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { browserReserveBytes } from '../../dynamo/core/limits.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import { systemRandom } from '../system/system-random.ts'
import { lockedError } from '../rows/lifecycle.ts'
import { encodeRow } from '../rows/row-writing.ts'
import { connect, deleteDatabase, STORES, writing } from './connection.ts'
import { isFirstFormat } from './earlier-releases/earlier-database.ts'
import { rebuilding } from './earlier-releases/rebuilding.ts'
import { evictedError } from './evicted-error.ts'
import { isQuotaExceeded } from './indexeddb-error.ts'
import { LogReader, type LogRecord } from './log-reader.ts'
import type { PackedRow } from './packed-rows.ts'
import { packedBytes } from './row-packing.ts'
import { largeKeysMax, recover, type Recovered } from './recovery.ts'
import { resultOf } from './requests.ts'
import { abort, completion, unwatched } from './transactions.ts'
import { bytesPerTaskMax, rowsPerTaskMax, turn } from './turns.ts'
import { binaryKey, DamagedPage, readRows, type InMemory } from './stored-rows.ts'
import { readScanChunk, type ScanChunk, type ChunkRequest } from './scan-chunks.ts'
import { seal, type Write, type WriteAheadLog } from './write-ahead-log.ts'

/**
 * Each new opener stores the previous epoch as a key in `meta`, which makes the previous opener's
 * commits fail (`passFence`). Only the latest of those keys are kept, up to this number. An opener
 * so old that its key is gone is no longer stopped by that key. But each commit also reads the
 * current epoch, so that opener still gets an error, and never takes a commit for successful.
 */
const FENCES_MAX = 1024

/** A row whose key and value have more bytes gets a record of its own. */
export const SMALL_ROW_BYTES_MAX = 2048

/**
 * How a commit is fenced, so that it fails if another opener has taken over:
 *
 * - `key`: a new opener stores the old epoch as a key in `meta`. The commit tries to add its own
 *   epoch as a key, which fails if that key exists ({@link passFence}). That nearly doubles the
 *   time of a commit.
 * - `seal`: a new opener *seals* the log, by adding an empty entry under the next number. The old
 *   opener's commit adds its entry under that same number, and so fails. This needs no further
 *   request, and is used for a commit that does nothing but append to the log.
 * - `epoch`: the transaction stays open until it has read the stored epoch, and is aborted if that
 *   has changed. It is used at the quota, because it needs no free space.
 */
type Fence = 'key' | 'seal' | 'epoch'

/** What a commit does to one row. */
export interface RowChange {
  readonly key: Uint8Array
  /** `undefined` deletes the row. */
  readonly value: Uint8Array | undefined
  /** Accounted bytes of the row so far, 0 when absent. */
  readonly bytesBefore: number
  /** The bytes of the row so far, if they were found damaged. The commit keeps them in `meta`. */
  readonly damaged: Uint8Array | undefined
}

export interface DatabaseOptions {
  readonly name: string
  /**
   * Epoch of an opener that lost its connection and comes back, or `undefined` for a new opener.
   */
  readonly epoch: number | undefined
  /** The browser closed the connection, or somebody wants to delete the database. */
  readonly onLost: (database: IndexedDbDatabase) => void
  /** Is told how far the rebuilding of an earlier database has got. */
  readonly logger: Logger | undefined
  /**
   * The log's reader, if this tab has read the log before it opens the storage. That reader has
   * cached most entries.
   */
  readonly logReader?: LogReader | undefined
}

/** One connection of one opener. */
export class IndexedDbDatabase {
  readonly #wrapped: IDBPDatabase
  /** The same connection without the wrapper of the `idb` library, for reads and commits. */
  readonly #connection: IDBDatabase
  readonly #location: string
  readonly #log: WriteAheadLog
  readonly #pendingRejects = new Set<(error: DOMException) => void>()
  /** The fencing token of this opener: each commit checks that no later opener has taken over. */
  readonly epoch: number
  /** Accounted bytes when the connection was made. */
  readonly total: number
  /** True if the last opener did not close cleanly. */
  readonly wasLeftOpen: boolean
  /** True if damaged records were dropped, and no write has been committed since. */
  hasLostRows: boolean
  #hasReserve: boolean
  /**
   * The keys that may have a large row, while they are few. A read of any other key saves one of
   * its two requests.
   */
  #largeKeys: Set<string> | undefined
  /** True once a page was found damaged. From then on this connection refuses reads and commits. */
  #isDamaged = false
  /**
   * The commit under way, if it has large rows. Reads wait for it. Otherwise they could see its
   * large rows on the disk before its small rows are in the log in memory.
   */
  #largeCommit: Promise<unknown> | undefined

  private constructor(
    connection: IDBPDatabase,
    location: string,
    acquired: AcquiredEpoch,
    recovered: Recovered
  ) {
    this.#wrapped = connection
    this.#connection = unwrap(connection)
    this.#location = location
    this.#log = recovered.log
    this.epoch = acquired.epoch
    this.total = recovered.total
    this.wasLeftOpen = acquired.wasLeftOpen
    this.hasLostRows = recovered.hasLostRows
    this.#hasReserve = recovered.hasReserve
    this.#largeKeys = recovered.largeKeys
    connection.addEventListener('close', () => {
      for (const reject of this.#pendingRejects)
        reject(new DOMException('The browser closed the connection.', 'AbortError'))
    })
  }

  /**
   * Runs `work`, and rejects if the browser closes the connection meanwhile. Without this, `work`
   * could hang: once the connection is closed, Chromium fires no more events for a transaction on
   * which `commit()` was called.
   */
  run<Result>(work: (database: IndexedDbDatabase) => Promise<Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#pendingRejects.add(reject)
    work(this)
      .catch((error: unknown) => this.#handleDamagedPage(error))
      .then(resolve, reject)
    return promise.finally(() => this.#pendingRejects.delete(reject))
  }

  /** Opens the database, or creates it for a new opener. */
  static async open(options: DatabaseOptions): Promise<IndexedDbDatabase> {
    let database: IndexedDbDatabase | undefined
    const connection = await connectCurrent(options, () => {
      if (database !== undefined) options.onLost(database)
    })
    try {
      if (!STORES.every(store => connection.objectStoreNames.contains(store)))
        throw foreignError(options.name)
      const acquired = await acquireEpoch(connection, options)
      const recovered = await recover(
        unwrap(connection),
        options.logReader ?? new LogReader(),
        acquired.sealed
      )
      // A peer asks whether rows were lost only when it starts. An opener that merely reconnects
      // would go on without noticing the loss, so it gets an error.
      if (recovered.hasLostRows && options.epoch !== undefined) throw damagedPageError(options.name)
      database = new IndexedDbDatabase(connection, options.name, acquired, recovered)
      return database
    } catch (error) {
      connection.close()
      throw error
    }
  }

  /** Records a clean close, unless a later opener has taken over. */
  async leave(): Promise<void> {
    const { store, done } = this.#wrapped.transaction('meta', 'readwrite', {
      durability: 'relaxed'
    })
    void unwatched(done)
    if ((await store.get('open')) === this.epoch) await store.delete('open')
    await done
  }

  /** Records that rows are missing. Openers report that until the next commit. */
  async recordLoss(): Promise<void> {
    await writing(this.#wrapped, ['meta'], transaction =>
      transaction.objectStore('meta').put(0, 'lost')
    )
    this.hasLostRows = true
  }

  /**
   * Deletes the database, unless a later opener has taken over. A tab that hangs with an open
   * connection delays the deletion for as long as it hangs, so the object stores are emptied first.
   */
  async erase(): Promise<void> {
    let deleted: Promise<void> | undefined
    await writing(this.#wrapped, STORES, async transaction => {
      const epoch: unknown = await transaction.objectStore('meta').get('epoch')
      if (epoch !== this.epoch) throw this.#fencedError(epoch === undefined)
      const cleared = STORES.map(store => transaction.objectStore(store).clear())
      // The deletion is requested in the same task as the check of the epoch. So a tab that opens
      // the database after the check has to wait until it is deleted.
      deleted = unwatched(deleteDatabase(this.#wrapped))
      await Promise.all(cleared)
    })
    await deleted
  }

  close(): void {
    this.#connection.close()
  }

  get #inMemory(): InMemory {
    const { rows: logged, cache } = this.#log
    return { logged, cache, isEarly: false, largeKeys: this.#largeKeys }
  }

  /** Stored rows of `keys`. */
  read(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#reading(connection => readRows(connection, this.#inMemory, keys))
  }

  /** The first rows of a scan. */
  chunk(wanted: ChunkRequest): Promise<ScanChunk> {
    return this.#reading(connection =>
      readScanChunk(connection, this.#inMemory, wanted, keys => this.read(keys))
    )
  }

  /**
   * Applies `changes`, by key text, atomically. Resolves when all of it is on the disk, as far as
   * the browser tells. Commits must not overlap.
   *
   * At its quota the browser allows only transactions that delete records. That is enough to delete
   * large rows. But the deletion of a small row is a new entry in the log, so the reserve is
   * deleted to make space for that entry. The next commit that finds space writes the reserve
   * again.
   */
  async commit(changes: ReadonlyMap<string, RowChange>, total: number): Promise<void> {
    const isDeleting = [...changes.values()].every(({ value }) => value === undefined)
    const { rows, large, freedSmallBytes } = splitBySize(changes)
    const largeBytes = large.reduce((sum, [, , row]) => sum + (row?.length ?? 0), 0)
    if (rows.length > rowsPerTaskMax || largeBytes > bytesPerTaskMax) await turn()
    try {
      const bytes = rows.reduce((sum, row) => sum + packedBytes(row), freedSmallBytes)
      // Before a commit adds to the log, it does a share of the checkpoint's work. There are three
      // cases:
      // - The reserve exists, which is the usual case. The share is in proportion to this commit's
      //   bytes, so the checkpoint keeps pace with the writes.
      // - The reserve is gone, so the database is at its quota, and this commit only deletes. It
      //   skips the checkpoint, which would take the space that is left.
      // - The reserve is gone, and this commit has a put. It runs the checkpoint to its end, to
      //   free all the space that it can.
      if (this.#hasReserve || !isDeleting)
        await this.#log.advanceCheckpoint(
          this.#connection,
          this.#fencedWrite,
          this.#hasReserve ? bytes : Infinity
        )
      await this.#apply({ rows, large, total, hasSpace: true })
      this.#hasReserve = true
      this.hasLostRows = false
    } catch (error) {
      // A commit that only deletes is tried again in the space of the reserve. If it deletes only
      // large rows, it writes no log entry at all.
      if (!isQuotaExceeded(error) || !isDeleting) throw error
      await this.#releaseReserve()
      await this.#apply({
        rows: freedSmallBytes > 0 ? rows : undefined,
        large,
        total,
        hasSpace: false
      })
    }
    this.#log.freed(freedSmallBytes)
  }

  /**
   * True if an idle moment should go to a checkpoint. It should not at the quota or after a loss,
   * where the next commit must first restore the reserve or clear the record of the loss.
   */
  get shouldShortenLog(): boolean {
    return this.#log.isLong && this.#hasReserve && !this.hasLostRows
  }

  /** Takes the next step of a checkpoint. It must not overlap with a commit. */
  async shortenLog(total: number): Promise<void> {
    if (!this.#log.isInCheckpoint) {
      // A checkpoint never deletes the log's last entry, which may have hundreds of rows. So an
      // empty entry is appended first. That one is then the last, and the checkpoint can delete all
      // entries that have rows.
      await this.#apply({ rows: [], large: [], total, hasSpace: true })
      this.#log.beginCheckpoint()
    }
    await this.#log.advanceCheckpoint(this.#connection, this.#fencedWrite, 0)
  }

  /** Writes one entry of the log and the large rows in one transaction. */
  async #apply({ rows, large, total, hasSpace }: Commit): Promise<void> {
    if (this.#isDamaged) throw damagedPageError(this.#location)
    for (const [text] of large) this.#largeKeys?.add(text)
    if ((this.#largeKeys?.size ?? 0) > largeKeysMax) this.#largeKeys = undefined
    let onCommitted: (() => void) | undefined
    const work = (transaction: IDBTransaction): void => {
      const meta = transaction.objectStore('meta')
      // The reserve is random, because browsers compress.
      if (hasSpace && !this.#hasReserve)
        meta.put(systemRandom().bytes(browserReserveBytes), 'reserve')
      if (hasSpace && this.hasLostRows) meta.delete('lost')
      for (const [text, change, row] of large) {
        if (hasSpace && change.damaged !== undefined) meta.put(change.damaged, binaryKey(text))
        if (row !== undefined) transaction.objectStore('large').put(row, binaryKey(text))
        else transaction.objectStore('large').delete(binaryKey(text))
      }
      onCommitted = rows && this.#log.append(transaction, rows, total)
    }
    // A commit that only appends to the log needs no further fence. If a later opener has taken
    // over, it has sealed the log under the number of this entry, so the append fails.
    const isEntryAlone = large.length === 0 && this.#hasReserve && !this.hasLostRows
    let fence: Fence = 'epoch'
    if (hasSpace) fence = isEntryAlone ? 'seal' : 'key'
    const stores = large.length > 0 ? ['log', 'large'] : ['log']
    const committed = this.#fencedWrite(stores, work, fence).then(() => {
      onCommitted?.()
      for (const [text, , row] of large) if (row === undefined) this.#largeKeys?.delete(text)
    })
    if (large.length > 0)
      this.#largeCommit = committed
        .catch(() => undefined)
        .then(() => (this.#largeCommit = undefined))
    await committed
  }

  /**
   * Deletes the reserve. An opener that finds no reserve does not trust the total in the log, and
   * checks and counts all records (`recovery.ts`).
   */
  async #releaseReserve(): Promise<void> {
    if (this.#hasReserve)
      await this.#fencedWrite(
        [],
        transaction => transaction.objectStore('meta').delete('reserve'),
        'epoch'
      )
    this.#hasReserve = false
  }

  /**
   * Runs `work` in a durable transaction, which fails if a later opener has taken over. Nobody
   * watches the requests of `work`: a failure aborts the transaction.
   */
  readonly #fencedWrite = async (
    stores: readonly string[],
    work: Parameters<Write>[1],
    fence: Fence = 'key'
  ): Promise<void> => {
    const transaction = this.#connection.transaction([...stores, 'meta'], 'readwrite', {
      durability: 'strict'
    })
    const done = unwatched(completion(transaction))
    try {
      const stored = unwatched(resultOf<unknown>(transaction.objectStore('meta').get('epoch')))
      // The fences `key` and `seal` work by a request that fails. In Chromium, that failure aborts
      // the transaction even after `commit()`, so `commit()` can be called at once. Firefox would
      // commit in spite of the failed request. So outside Chromium, and always with the fence
      // `epoch`, the transaction stays open until the stored epoch has been read. If that has
      // changed, the abort below undoes the writes.
      const isFencedByRequest = fence !== 'epoch' && isChromium()
      if (isFencedByRequest && fence === 'key')
        passFence(transaction.objectStore('meta'), this.epoch)
      work(transaction)
      if (isFencedByRequest) transaction.commit()
      // At its quota, Chromium may abort a committed transaction before it has run the requests, and
      // then never answers them.
      const epoch = await Promise.race([stored, done.then(() => stored)])
      if (epoch !== this.epoch) throw this.#fencedError(epoch === undefined)
      await done
    } catch (error) {
      abort(transaction)
      // A `ConstraintError` means that a fence has held: another opener has taken the number of
      // this log entry, or has stored this epoch as a key.
      throw error instanceof DOMException && error.name === 'ConstraintError'
        ? this.#fencedError(false)
        : error
    }
  }

  async #reading<Result>(read: (connection: IDBDatabase) => Promise<Result>): Promise<Result> {
    while (this.#largeCommit !== undefined) await this.#largeCommit
    if (this.#isDamaged) throw damagedPageError(this.#location)
    return read(this.#connection)
  }

  /**
   * After a damaged page any row may be missing. Nothing is served until the next opener has
   * dropped the page and reported the loss. The reserve is deleted here because that makes the next
   * opener check all records.
   */
  async #handleDamagedPage(error: unknown): Promise<never> {
    if (!(error instanceof DamagedPage)) throw error
    this.#isDamaged = true
    await this.#releaseReserve()
    throw damagedPageError(this.#location)
  }

  /**
   * The error for an opener that may no longer write. `isGone` means that the database was deleted.
   */
  #fencedError(isGone: boolean): StoreError {
    return isGone
      ? evictedError(this.#location)
      : lockedError(this.#location, 'another tab has taken it over')
  }
}

interface Commit {
  /**
   * The rows of the log entry, or `undefined` if no entry is written. A large row is logged as
   * absent, which hides an earlier small row with the same key.
   */
  readonly rows: readonly PackedRow[] | undefined
  readonly large: readonly (readonly [
    text: string,
    change: RowChange,
    row?: Uint8Array | undefined
  ])[]
  /** The accounted bytes of the storage after the commit. */
  readonly total: number
  /** False at the quota, where the commit must add as little as it can. */
  readonly hasSpace: boolean
}

/** Divides the changes of a commit between the log and the store of large rows. */
function splitBySize(changes: ReadonlyMap<string, RowChange>): {
  readonly rows: readonly PackedRow[]
  readonly large: Commit['large']
  /** The bytes of the small rows that are deleted. */
  readonly freedSmallBytes: number
} {
  const rows = [...changes].map(([text, change]): PackedRow => [
    text,
    isSmall(bytesAfter(change)) ? storedRow(change, pooledBytes) : undefined
  ])
  const large: Commit['large'][number][] = []
  for (const [text, change] of changes)
    if (isLarge(bytesAfter(change))) large.push([text, change, storedRow(change)])
    else if (isLarge(change.bytesBefore) || change.damaged) large.push([text, change])
  let freedSmallBytes = 0
  for (const { value, bytesBefore } of changes.values())
    if (value === undefined && isSmall(bytesBefore)) freedSmallBytes += bytesBefore
  return { rows, large, freedSmallBytes }
}

const isChromium = (): boolean => 'userAgentData' in navigator

/** An absent row is neither small nor large. */
function bytesAfter({ key, value }: RowChange): number | undefined {
  return value && key.length + value.length
}

function isSmall(bytes: number | undefined): boolean {
  return bytes !== undefined && bytes <= SMALL_ROW_BYTES_MAX
}

function isLarge(bytes: number | undefined): boolean {
  return bytes !== undefined && bytes > SMALL_ROW_BYTES_MAX
}

function storedRow(
  { key, value }: RowChange,
  allocate?: (bytes: number) => Uint8Array
): Uint8Array | undefined {
  return value && encodeRow(key, value, allocate)
}

/**
 * Makes the transaction fail if a later opener has taken over. That opener has stored this one's
 * epoch as a key of `meta`. Adding the same key then fails, and the database itself aborts the
 * transaction. Otherwise the key is added and deleted again.
 */
function passFence(meta: IDBObjectStore, epoch: number): void {
  meta.add(0, epoch)
  meta.delete(epoch)
}

/**
 * Connects to the database. If it has the first stored format, its rows are first moved to a
 * temporary copy, and an empty database of the current format replaces it. `indexeddb-storage.ts`
 * then fills the new database from the copy.
 */
async function connectCurrent(
  { name, epoch, logger }: DatabaseOptions,
  onLost: () => void
): Promise<IDBPDatabase> {
  const mayCreate = epoch === undefined
  const connection = await connect(name, { mayCreate, onLost })
  if (!mayCreate || !isFirstFormat(connection)) return connection
  connection.addEventListener('versionchange', () => connection.close())
  try {
    await (await rebuilding.load(name)).setAside(connection, logger)
  } finally {
    connection.close()
  }
  return connect(name, { mayCreate, onLost })
}

/** The state read when a connection opens. */
interface AcquiredEpoch {
  readonly epoch: number
  readonly wasLeftOpen: boolean
  /** The last entry of the log, if this opener has sealed it. */
  readonly sealed: LogRecord | undefined
}

/** A new opener takes the next epoch; a reconnecting opener must find its own epoch unchanged. */
async function acquireEpoch(
  connection: IDBPDatabase,
  options: DatabaseOptions
): Promise<AcquiredEpoch> {
  try {
    // The last argument is `hasSpace`. At the quota, a second try does without any write.
    return await tryAcquireEpoch(connection, options, true)
  } catch (error) {
    if (!isQuotaExceeded(error)) throw error
    return tryAcquireEpoch(connection, options, false)
  }
}

/**
 * Where there is no space for the next epoch, a new opener shares the last opener's epoch. Then
 * the Web Lock alone keeps others out.
 */
async function tryAcquireEpoch(
  connection: IDBPDatabase,
  { name, epoch: ownEpoch }: DatabaseOptions,
  hasSpace: boolean
): Promise<AcquiredEpoch> {
  const { storedEpoch, ...acquired } = await writing(
    connection,
    ['meta', 'log'],
    async transaction => {
      const meta = transaction.objectStore('meta')
      const [stored, open] = await Promise.all<unknown>([meta.get('epoch'), meta.get('open')])
      const epochBefore = typeof stored === 'number' ? stored : undefined
      const newEpoch = (epochBefore ?? 0) + (hasSpace ? 1 : 0)
      const epoch = ownEpoch ?? newEpoch
      const found = {
        storedEpoch: epochBefore,
        epoch,
        wasLeftOpen: open !== undefined,
        sealed: undefined
      }
      if (ownEpoch !== undefined || !hasSpace) return found
      await Promise.all([
        // The previous epoch is stored as a key, for `passFence`. That is done even if `open` is
        // absent, as after a clean close, because an opener at the quota had no space to write
        // `open`, and may still be running.
        meta.put(0, epoch - 1),
        meta.delete(IDBKeyRange.upperBound(epoch - FENCES_MAX)),
        meta.put(epoch, 'epoch'),
        meta.put(epoch, 'open')
      ])
      return { ...found, sealed: await seal(unwrap(transaction).objectStore('log')) }
    }
  )
  if (ownEpoch !== undefined && storedEpoch === undefined) throw evictedError(name)
  if (ownEpoch !== undefined && storedEpoch !== ownEpoch)
    throw lockedError(name, 'another tab has taken it over')
  return acquired
}

function damagedPageError(location: string): StoreError {
  const message = `A part of the storage ${location} is damaged. Open it again, or reload the page: that part is then dropped, and fetched from other replicas.`
  return new StoreError('ERR_IDB_CONNECTION_LOST', message, { details: { location } })
}

function foreignError(location: string): StoreError {
  const message = `The database ${location} is not a dynamesh storage. Choose another name; nothing was changed.`
  return new StoreError('ERR_CONFIG', message, { details: { location } })
}
