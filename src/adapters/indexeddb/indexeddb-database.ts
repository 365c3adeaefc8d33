/**
 * One connection to the database of a storage, and the few transactions that the storage needs.
 *
 * `stored-rows.ts` says where the rows are. `meta` holds the epoch of the current opener, whether it is open, whether rows were lost, rows
 * that were found damaged, and a reserve of space. The version of the database is the format of its contents.
 *
 * A transaction commits by itself as soon as it has nothing to do, so nothing but its own requests is awaited inside one. In Chromium a
 * write is committed in the task that begins it. One that waits for its tab locks out the next opener if that tab hangs.
 */
import { pooledBytes } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { browserReserveBytes } from '../../core/limits.ts'
import { systemRandom } from '../system/system-random.ts'
import { lockedError } from '../rows/lifecycle.ts'
import { encodeRow } from '../rows/row-checksum.ts'
import { isConnectionLost, isQuotaExceeded, unavailableError } from './indexeddb-error.ts'
import { packedBytes, type PackedRow } from './packed-rows.ts'
import { recover, type Recovered } from './recovery.ts'
import { completion, reading, resultOf } from './requests.ts'
import { binaryKey, DamagedPage, readRows, readStretch, type Stretch, type Wanted } from './stored-rows.ts'
import { seal, type Write, type WriteAheadLog } from './write-ahead-log.ts'

/** Format of the database's contents that this code writes and reads. */
const FORMAT_VERSION = 1
/** First release of dynamesh that reads it; told to people who have an older one. */
const READABLE_SINCE = '0.1.0'
/** Browsers have been seen to leave an open request unanswered for ever. */
const OPEN_TIMEOUT_MS = 10_000
/** How long `erase` waits for other tabs to close the emptied database. */
const DELETE_WAIT_MS = 2000

/** Earlier openers whose fence is kept. An older one is still refused its acknowledgement. */
const FENCES_MAX = 1024

/** A row whose key and value have more bytes gets a record of its own. */
export const SMALL_ROW_BYTES_MAX = 2048

const STORES = ['log', 'pages', 'large', 'meta']

/**
 * What stops the write of an opener that was replaced. `key`: see {@link passFence}; it nearly doubles the time of a commit. `seal`: the
 * number of its log entry is taken. `epoch`: it waits to read the epoch, which needs no room.
 */
type Fence = 'key' | 'seal' | 'epoch'

/** What a commit does to one row. */
export interface RowChange {
  readonly key: Uint8Array
  /** `undefined` deletes the row. */
  readonly value: Uint8Array | undefined
  /** Accounted bytes of the row so far, 0 when absent. */
  readonly bytesBefore: number
  /** The row so far, if it was found damaged. It is kept aside. */
  readonly damaged: Uint8Array | undefined
}

export interface DatabaseOptions {
  readonly name: string
  /** Epoch of an opener that lost its connection and comes back, or `undefined` for a new opener. */
  readonly epoch: number | undefined
  /** The browser closed the connection, or somebody wants to delete the database. */
  readonly onLost: (database: IndexedDbDatabase) => void
}

/** One connection of one opener. */
export class IndexedDbDatabase {
  readonly #connection: IDBDatabase
  readonly #location: string
  readonly #log: WriteAheadLog
  readonly #waiting = new Set<(error: DOMException) => void>()
  /** Number of this opener: each commit checks that no later one has taken over. */
  readonly epoch: number
  /** Accounted bytes when the connection was made. */
  readonly total: number
  /** True if the last opener did not close cleanly. */
  readonly wasLeftOpen: boolean
  /** True if damaged records were dropped, and no write has been committed since. */
  hasLostRows: boolean
  #hasReserve: boolean
  /** False while there is surely none, which saves a read one of its two requests. */
  #hasLargeRows: boolean
  #isDamaged = false
  /** A commit of large rows. Reads wait for it, or they would see those before its small rows. */
  #largeCommit: Promise<unknown> | undefined

  private constructor(connection: IDBDatabase, location: string, entered: Entered, recovered: Recovered) {
    this.#connection = connection
    this.#location = location
    this.#log = recovered.log
    this.epoch = entered.epoch
    this.total = recovered.total
    this.wasLeftOpen = entered.wasLeftOpen
    this.hasLostRows = recovered.hasLostRows
    this.#hasReserve = recovered.hasReserve
    this.#hasLargeRows = recovered.hasLargeRows
    connection.addEventListener('close', () => {
      for (const reject of this.#waiting) reject(new DOMException('The browser closed the connection.', 'AbortError'))
    })
  }

  /** Runs `work`, and rejects if the browser closes the connection. Chromium then never ends a transaction that was told to commit. */
  run<Result>(work: (database: IndexedDbDatabase) => Promise<Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#waiting.add(reject)
    work(this)
      .catch((error: unknown) => this.#failed(error))
      .then(resolve, reject)
    return promise.finally(() => this.#waiting.delete(reject))
  }

  /** Opens the database, or creates it for a new opener. */
  static async open(options: DatabaseOptions): Promise<IndexedDbDatabase> {
    let database: IndexedDbDatabase | undefined
    const connection = await connect(options, () => {
      if (database !== undefined) options.onLost(database)
    })
    try {
      if (!STORES.every(store => connection.objectStoreNames.contains(store))) throw foreignError(options.name)
      const entered = await enter(connection, options)
      const recovered = await recover(connection)
      // Only a peer that starts asks whether rows were lost.
      if (recovered.hasLostRows && options.epoch !== undefined) throw damagedPageError(options.name)
      database = new IndexedDbDatabase(connection, options.name, entered, recovered)
      return database
    } catch (error) {
      connection.close()
      throw error
    }
  }

  /** Records a clean close, unless a later opener has taken over. */
  async leave(): Promise<void> {
    const transaction = this.#connection.transaction('meta', 'readwrite', { durability: 'relaxed' })
    const [meta, done] = [transaction.objectStore('meta'), unwatched(completion(transaction))]
    if ((await resultOf(meta.get('open'))) === this.epoch) meta.delete('open')
    await done
  }

  /**
   * Deletes the database, unless a later opener has taken over. A tab that hangs with an open connection delays the deletion for as long
   * as it hangs, so the contents go first.
   */
  async erase(): Promise<void> {
    const transaction = this.#connection.transaction(STORES, 'readwrite', { durability: 'strict' })
    const done = unwatched(completion(transaction))
    const epoch = await resultOf<unknown>(transaction.objectStore('meta').get('epoch'))
    if (epoch !== this.epoch) throw this.#fenced(epoch === undefined)
    for (const store of STORES) transaction.objectStore(store).clear()
    // Asked for in the task of the check, so that a later opener queues behind it.
    const deleted = unwatched(resultOf(indexedDB.deleteDatabase(this.#location)))
    this.close()
    await done
    await Promise.race([deleted, new Promise(resolve => setTimeout(resolve, DELETE_WAIT_MS))])
  }

  close(): void {
    this.#connection.close()
  }

  /** Stored rows of `keys`. */
  read(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#reading(connection =>
      readRows(connection, this.#log.rows, keys, { cache: this.#log.cache, hasLargeRows: this.#hasLargeRows })
    )
  }

  /** The first rows of a scan. */
  stretch(wanted: Wanted): Promise<Stretch> {
    return this.#reading(connection => readStretch(connection, this.#log.rows, wanted, keys => this.read(keys)))
  }

  /**
   * Applies `changes`, by key text, atomically. Resolves when all of it is on the disk, as far as the browser tells. Commits must not overlap.
   *
   * At its quota the browser allows only transactions that delete records. That is enough for large rows. To delete small ones takes an
   * entry in the log, for which the reserve is given up. It is taken again before anything else is written.
   */
  async commit(changes: ReadonlyMap<string, RowChange>, total: number): Promise<void> {
    const isDeleting = [...changes.values()].every(({ value }) => value === undefined)
    const rows = [...changes].map(([text, change]): PackedRow => [
      text,
      isSmall(bytesAfter(change)) ? storedRow(change, pooledBytes) : undefined
    ])
    const large = [...changes].filter(([, change]) => isLarge(change.bytesBefore) || isLarge(bytesAfter(change)) || change.damaged)
    const freed = [...changes.values()].reduce((sum, { value, bytesBefore }) => sum + (!value && isSmall(bytesBefore) ? bytesBefore : 0), 0)
    try {
      const bytes = rows.reduce((sum, row) => sum + packedBytes(row), freed)
      // Without the reserve, deletes need the room that is left. A put needs all the room that a checkpoint can free.
      if (this.#hasReserve || !isDeleting) await this.#log.makeRoom(this.#connection, this.#write, this.#hasReserve ? bytes : Infinity)
      await this.#apply({ rows, large, total, hasRoom: true })
      this.#hasReserve = true
      this.hasLostRows = false
    } catch (error) {
      if (!isQuotaExceeded(error) || !isDeleting) throw error
      await this.#releaseReserve()
      await this.#apply({ rows: freed > 0 ? rows : undefined, large, total, hasRoom: false })
    }
    this.#log.freed(freed)
  }

  async #apply({ rows, large, total, hasRoom }: Commit): Promise<void> {
    if (this.#isDamaged) throw damagedPageError(this.#location)
    this.#hasLargeRows ||= large.length > 0
    let logged: (() => void) | undefined
    const work = (transaction: IDBTransaction): void => {
      const meta = transaction.objectStore('meta')
      // Random, because browsers compress.
      if (hasRoom && !this.#hasReserve) meta.put(systemRandom().bytes(browserReserveBytes), 'reserve')
      if (hasRoom && this.hasLostRows) meta.delete('lost')
      for (const [text, change] of large) {
        if (hasRoom && change.damaged !== undefined) meta.put(change.damaged, binaryKey(text))
        if (isLarge(bytesAfter(change))) transaction.objectStore('large').put(storedRow(change), binaryKey(text))
        else transaction.objectStore('large').delete(binaryKey(text))
      }
      logged = rows && this.#log.append(transaction, rows, total)
    }
    const isEntryAlone = large.length === 0 && this.#hasReserve && !this.hasLostRows
    const fence = hasRoom ? (isEntryAlone ? 'seal' : 'key') : 'epoch'
    const committed = this.#write(large.length > 0 ? ['log', 'large'] : ['log'], work, fence).then(() => logged?.())
    if (large.length > 0) this.#largeCommit = committed.catch(() => undefined).then(() => (this.#largeCommit = undefined))
    await committed
  }

  /** Without the reserve, the next opener checks and counts all records. */
  async #releaseReserve(): Promise<void> {
    if (this.#hasReserve) await this.#write([], transaction => transaction.objectStore('meta').delete('reserve'), 'epoch')
    this.#hasReserve = false
  }

  /** Fails if a later opener has taken over. Nobody watches the requests of `work`: a failure aborts the transaction. */
  readonly #write = async (stores: readonly string[], work: Parameters<Write>[1], fence: Fence = 'key'): Promise<void> => {
    const transaction = this.#connection.transaction([...stores, 'meta'], 'readwrite', { durability: 'strict' })
    const done = unwatched(completion(transaction))
    try {
      const stored = unwatched(resultOf<unknown>(transaction.objectStore('meta').get('epoch')))
      // Firefox goes through with a commit in which a request fails.
      const isFenced = fence !== 'epoch' && 'userAgentData' in navigator
      if (isFenced && fence === 'key') passFence(transaction.objectStore('meta'), this.epoch)
      work(transaction)
      // Without the fence the transaction waits for the epoch, and the abort below takes the rows back.
      if (isFenced) transaction.commit()
      const epoch = await stored
      if (epoch !== this.epoch) throw this.#fenced(epoch === undefined)
      await done
    } catch (error) {
      abort(transaction)
      // An opener that shares this epoch has written the next entry of the log.
      throw error instanceof DOMException && error.name === 'ConstraintError' ? this.#fenced(false) : error
    }
  }

  async #reading<Result>(read: (connection: IDBDatabase) => Promise<Result>): Promise<Result> {
    while (this.#largeCommit !== undefined) await this.#largeCommit
    if (this.#isDamaged) throw damagedPageError(this.#location)
    return read(this.#connection)
  }

  /** After a damaged page any row may be missing. Nothing is served until the next opener has dropped the page and reported the loss. */
  async #failed(error: unknown): Promise<never> {
    if (!(error instanceof DamagedPage)) throw error
    this.#isDamaged = true
    await this.#releaseReserve()
    throw damagedPageError(this.#location)
  }

  #fenced(isGone: boolean): StoreError {
    return isGone ? evictedError(this.#location) : lockedError(this.#location, 'another tab has taken it over')
  }
}

interface Commit {
  /** What is logged, if anything. A large row is logged as absent, which hides a small one of its key. */
  readonly rows: readonly PackedRow[] | undefined
  readonly large: readonly (readonly [text: string, change: RowChange])[]
  readonly total: number
  readonly hasRoom: boolean
}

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

function storedRow({ key, value }: RowChange, allocate?: (bytes: number) => Uint8Array): Uint8Array | undefined {
  return value && encodeRow(key, value, allocate)
}

/** The next opener stores this one's epoch as a key. Adding that key then fails, and the database itself aborts the transaction. */
function passFence(meta: IDBObjectStore, epoch: number): void {
  meta.add(0, epoch)
  meta.delete(epoch)
}

/** Keeps a failure from being reported as unhandled; whoever awaits the promise still gets it. */
function unwatched<Result>(done: Promise<Result>): Promise<Result> {
  done.catch(() => undefined)
  return done
}

/** Does nothing for a transaction that has ended already. */
function abort(transaction: IDBTransaction): void {
  try {
    transaction.abort()
  } catch {
    // The transaction has already ended.
  }
}

/** Throws `ERR_IDB_UNAVAILABLE` where the platform has no IndexedDB at all. */
export function assertIndexedDb(location: string): void {
  if (typeof indexedDB === 'undefined') throw unavailableError(location, new Error('there is none here'))
}

async function connect({ name, epoch }: DatabaseOptions, onLost: () => void): Promise<IDBDatabase> {
  let isGone = false
  try {
    const opening = indexedDB.open(name, FORMAT_VERSION)
    opening.onupgradeneeded = () => {
      isGone = epoch !== undefined
      if (isGone) return opening.transaction?.abort()
      for (const store of STORES) opening.result.createObjectStore(store)
      opening.transaction?.objectStore('meta').put(READABLE_SINCE, 'needs')
    }
    const connection = await withTimeout(resultOf(opening), name)
    for (const event of ['versionchange', 'close']) connection.addEventListener(event, onLost)
    return connection
  } catch (error) {
    if (isGone) throw evictedError(name)
    if (error instanceof DOMException && error.name === 'VersionError') throw await versionError(name)
    // The browser aborts a reconnection while it clears the site's data.
    throw epoch !== undefined && isConnectionLost(error) ? error : unavailableError(name, error)
  }
}

async function withTimeout(opening: Promise<IDBDatabase>, location: string): Promise<IDBDatabase> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const timeout = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => {
      // Close a connection that opens too late, so that it blocks no other opener.
      opening.then(connection => connection.close()).catch(() => undefined)
      const message = `The browser did not open the storage ${location} within ${OPEN_TIMEOUT_MS} ms. Close other tabs of this page and reload.`
      reject(new StoreError('ERR_IDB_CONNECTION_LOST', message, { details: { location, timeoutMs: OPEN_TIMEOUT_MS } }))
    }, OPEN_TIMEOUT_MS)
  })
  return Promise.race([opening, timeout]).finally(() => clearTimeout(timer))
}

/** The state read when a connection opens. */
interface Entered {
  readonly epoch: number
  readonly wasLeftOpen: boolean
}

/** A new opener takes the next epoch; a reconnecting opener must find its own epoch unchanged. */
async function enter(connection: IDBDatabase, options: DatabaseOptions): Promise<Entered> {
  try {
    return await enterWith(connection, options, true)
  } catch (error) {
    if (!isQuotaExceeded(error)) throw error
    return enterWith(connection, options, false)
  }
}

/** Where there is no room for the next epoch, a new opener shares that of the last one: then the lock alone keeps others out. */
async function enterWith(connection: IDBDatabase, { name, epoch: own }: DatabaseOptions, hasRoom: boolean): Promise<Entered> {
  const transaction = connection.transaction(['meta', 'log'], 'readwrite', { durability: 'strict' })
  const [meta, done] = [transaction.objectStore('meta'), unwatched(completion(transaction))]
  const [stored, open] = await Promise.all(['epoch', 'open'].map(key => resultOf<unknown>(meta.get(key))))
  const last = typeof stored === 'number' ? stored : undefined
  const epoch = own ?? (last ?? 0) + (hasRoom ? 1 : 0)
  if (own === undefined && hasRoom) {
    // Also after a clean close: an opener at the quota could not say that it is open.
    meta.put(0, epoch - 1)
    meta.delete(IDBKeyRange.upperBound(epoch - FENCES_MAX))
    for (const key of ['epoch', 'open']) meta.put(epoch, key)
    // If the transaction fails, its own error says why.
    await seal(transaction.objectStore('log')).catch(async (error: unknown) => {
      abort(transaction)
      throw transaction.error ?? error
    })
  }
  await done
  if (own !== undefined && last === undefined) throw evictedError(name)
  if (own !== undefined && last !== own) throw lockedError(name, 'another tab has taken it over')
  return { epoch, wasLeftOpen: open !== undefined }
}

async function versionError(location: string): Promise<StoreError> {
  const connection = await resultOf(indexedDB.open(location))
  const found = connection.version
  const needs: unknown = connection.objectStoreNames.contains('meta')
    ? await reading(connection, 'meta', of => resultOf(of.objectStore('meta').get('needs')))
    : undefined
  connection.close()
  const release = typeof needs === 'string' ? `dynamesh ${needs} or newer` : 'a newer dynamesh'
  const message = `The storage ${location} has format ${found}, and this dynamesh reads up to ${FORMAT_VERSION}. Install ${release}; nothing was changed.`
  return new StoreError('ERR_STORE_VERSION', message, { details: { location, found, supported: FORMAT_VERSION, needs } })
}

function evictedError(location: string): StoreError {
  const message = `The browser removed the storage ${location} while it was open: the site's data was cleared, or there was too little room. Opened again, it starts empty.`
  return new StoreError('ERR_STORE_EVICTED', message, { details: { location } })
}

function damagedPageError(location: string): StoreError {
  const message = `A part of the storage ${location} is damaged. Open it again, or reload the page: that part is then dropped, and fetched from other replicas.`
  return new StoreError('ERR_IDB_CONNECTION_LOST', message, { details: { location } })
}

function foreignError(location: string): StoreError {
  const message = `The database ${location} is not a dynamesh storage. Choose another name; nothing was changed.`
  return new StoreError('ERR_CONFIG', message, { details: { location } })
}
