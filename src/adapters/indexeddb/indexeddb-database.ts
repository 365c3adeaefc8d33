/**
 * One connection to the database of a storage, and the few transactions that the storage needs.
 *
 * Rows lie in `rows` by their binary key, with a checksum; `meta` holds the accounted bytes, the epoch of the current opener, whether it is
 * open, and rows that were found damaged. A transaction commits by itself as soon as it has nothing to do, so nothing but its own requests
 * is awaited inside one. The version of the database is the format of its contents.
 *
 * In Chromium a write is committed in the task that begins it. One that waits for its tab locks out the next opener if that tab hangs.
 */
import { deleteDB, openDB, unwrap, type DBSchema, type IDBPDatabase, type IDBPObjectStore, type OpenDBCallbacks } from 'idb'
import { StoreError } from '../../core/errors.ts'
import { scanPageRows } from '../../core/limits.ts'
import { lockedError } from '../rows/lifecycle.ts'
import { damagedError, isConnectionLost, isQuotaExceeded, isUnreadable, unavailableError } from './indexeddb-error.ts'
import type { CommitPlan } from '../rows/commit-plan.ts'
import { encodeRow, valueBytesOf } from '../rows/row-checksum.ts'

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

/** What the type declarations of IndexedDB ask of a binary key. */
type KeyBytes = Uint8Array<ArrayBuffer>

interface Schema extends DBSchema {
  rows: { key: KeyBytes; value: Uint8Array }
  meta: { key: string | number | KeyBytes; value: number | string | Uint8Array }
}

type Connection = IDBPDatabase<Schema>

/** A row as stored, still to be checked. */
export type StoredRow = readonly [key: Uint8Array, row: Uint8Array]

export interface DatabaseOptions {
  readonly name: string
  /** Epoch of an opener that lost its connection and comes back, or `undefined` for a new opener. */
  readonly epoch: number | undefined
  /** The browser closed the connection, or somebody wants to delete the database. */
  readonly onLost: (database: IndexedDbDatabase) => void
}

/** One connection of one opener. */
export class IndexedDbDatabase {
  readonly #connection: Connection
  readonly #location: string
  readonly #waiting = new Set<(error: DOMException) => void>()
  /** Number of this opener: each commit checks that no later one has taken over. */
  readonly epoch: number
  /** Accounted bytes when the connection was made. */
  readonly total: number

  /** True if the last opener did not close cleanly. */
  readonly wasLeftOpen: boolean

  private constructor(connection: Connection, location: string, { epoch, total, wasLeftOpen }: Entered) {
    this.#connection = connection
    this.#location = location
    this.epoch = epoch
    this.total = total
    this.wasLeftOpen = wasLeftOpen
    connection.addEventListener('close', () => {
      for (const reject of this.#waiting) reject(new DOMException('The browser closed the connection.', 'AbortError'))
    })
  }

  /** Runs `work`, and rejects if the browser closes the connection. Chromium then never ends a transaction that was told to commit. */
  run<Result>(work: (database: IndexedDbDatabase) => Promise<Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#waiting.add(reject)
    work(this).then(resolve, reject)
    return promise.finally(() => this.#waiting.delete(reject))
  }

  /** Opens the database, or creates it for a new opener. */
  static async open(options: DatabaseOptions): Promise<IndexedDbDatabase> {
    let database: IndexedDbDatabase | undefined
    const connection = await connect(options, () => {
      if (database !== undefined) options.onLost(database)
    })
    try {
      if (!connection.objectStoreNames.contains('rows') || !connection.objectStoreNames.contains('meta')) throw foreignError(options.name)
      database = new IndexedDbDatabase(connection, options.name, await enter(connection, options))
      return database
    } catch (error) {
      connection.close()
      throw error
    }
  }

  /** Records a clean close, unless a later opener has taken over. */
  async leave(): Promise<void> {
    const transaction = this.#connection.transaction('meta', 'readwrite', { durability: 'relaxed' })
    unwatched(transaction.done)
    if ((await transaction.store.get('open')) === this.epoch) await transaction.store.delete('open')
    await transaction.done
  }

  /**
   * Deletes the database, unless a later opener has taken over. A tab that hangs with an open connection delays the deletion for as long
   * as it hangs, so the contents go first.
   */
  async erase(): Promise<void> {
    const transaction = this.#connection.transaction(['rows', 'meta'], 'readwrite', { durability: 'strict' })
    unwatched(transaction.done)
    const epoch = await transaction.objectStore('meta').get('epoch')
    if (epoch !== this.epoch) throw this.#fenced(epoch === undefined)
    for (const store of transaction.objectStoreNames) unwatched(transaction.objectStore(store).clear())
    // Asked for in the task of the check, so that a later opener queues behind it.
    const deleted = deleteDB(this.#location)
    unwatched(deleted)
    this.close()
    await transaction.done
    await Promise.race([deleted, new Promise(resolve => setTimeout(resolve, DELETE_WAIT_MS))])
  }

  close(): void {
    this.#connection.close()
  }

  /** Stored rows of `keys`, or the error of a row that the browser cannot read back. */
  async read(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined | StoreError)[]> {
    const rows = this.#rows()
    return Promise.all(
      keys.map(async key => {
        try {
          return await rows.get(key as KeyBytes)
        } catch (error) {
          if (isUnreadable(error)) return damagedError(this.#location, key, error)
          throw error
        }
      })
    )
  }

  /** The first rows of a range, or its last rows in reverse order. */
  async page(range: IDBKeyRange, rowsMax: number, isBackwards: boolean): Promise<StoredRow[]> {
    const store = this.#rows(isBackwards)
    if (isBackwards) return lastRows(store, range, rowsMax)
    const [keys, rows] = await Promise.all([store.getAllKeys(range, rowsMax), store.getAll(range, rowsMax)])
    return keys.map((key, index) => [new Uint8Array(key), rows[index] as Uint8Array])
  }

  /**
   * Looks up the rows of `unknownKeys`, calls `decide`, and applies what it admitted atomically. Resolves when all of it is on the
   * disk, as far as the browser tells. At its quota the browser allows only deletes. Then nothing else may be `kept`, and the byte total is
   * dropped and recounted later.
   */
  async commit(
    unknownKeys: readonly Uint8Array[],
    decide: (rows: readonly (Uint8Array | undefined)[]) => CommitPlan,
    kept: { readonly aside: ReadonlyMap<string, StoredRow> } | 'nothing'
  ): Promise<CommitPlan> {
    const before = unknownKeys.length > 0 ? this.#rows() : undefined
    const plan = decide(before === undefined ? [] : await Promise.all(unknownKeys.map(key => before.get(key as KeyBytes))))
    const transaction = this.#connection.transaction(['rows', 'meta'], 'readwrite', { durability: 'strict' })
    const done = transaction.done
    unwatched(done)
    try {
      const store = transaction.objectStore('rows')
      const stored = transaction.objectStore('meta').get('epoch')
      unwatched(stored)
      // Firefox goes through with a commit in which a request fails, and at the quota there is no room to pass the fence.
      const isFenced = kept !== 'nothing' && 'userAgentData' in navigator
      if (isFenced) passFence(unwrap(transaction.objectStore('meta')), this.epoch)
      if (plan.operations.length > 0) apply(unwrap(store), unwrap(transaction.objectStore('meta')), plan, kept)
      // Without the fence the transaction waits for the epoch, and the abort below takes the rows back.
      if (isFenced) transaction.commit()
      const epoch = await stored
      if (epoch !== this.epoch) throw this.#fenced(epoch === undefined)
      await done
      return plan
    } catch (error) {
      abort(unwrap(transaction))
      throw error
    }
  }

  /** The rows in a transaction of their own. Its requests fail with it, so nobody needs to watch its end. */
  #rows(hasCursor = false): IDBPObjectStore<Schema, ['rows'], 'rows'> {
    const transaction = this.#connection.transaction('rows')
    unwatched(transaction.done)
    if (!hasCursor) queueMicrotask(() => commitRead(transaction))
    return transaction.store
  }

  #fenced(isGone: boolean): StoreError {
    return isGone ? evictedError(this.#location) : lockedError(this.#location, 'another tab has taken it over')
  }
}

/** Browsers read many rows at once in one direction only. */
async function lastRows(store: IDBPObjectStore<Schema, ['rows'], 'rows'>, range: IDBKeyRange, rowsMax: number): Promise<StoredRow[]> {
  const rows: StoredRow[] = []
  let cursor = await store.openCursor(range, 'prev')
  while (cursor !== null) {
    rows.push([new Uint8Array(cursor.key), cursor.value])
    if (rows.length >= rowsMax) break
    cursor = await cursor.continue()
  }
  return rows
}

/** The next opener stores this one's epoch as a key. Adding that key then fails, and the database itself aborts the transaction. */
function passFence(meta: IDBObjectStore, epoch: number): void {
  meta.add(0, epoch)
  meta.delete(epoch)
}

function commitRead(transaction: Pick<IDBTransaction, 'commit'>): void {
  try {
    transaction.commit()
  } catch {
    // It has failed, and its requests say why.
  }
}

/** Raw requests: a failure aborts their transaction, and a promise for each would cost more than the request. */
function apply(
  rows: IDBObjectStore,
  meta: IDBObjectStore,
  plan: CommitPlan,
  kept: { readonly aside: ReadonlyMap<string, StoredRow> } | 'nothing'
): void {
  if (kept !== 'nothing') for (const [key, row] of kept.aside.values()) meta.put(row, key as KeyBytes)
  for (const operation of plan.operations) {
    const key = operation.key as KeyBytes
    if (operation.type === 'put') rows.put(encodeRow(operation.key, operation.value), key)
    else rows.delete(key)
  }
  if (kept === 'nothing') meta.delete('total')
  else meta.put(plan.bytes, 'total')
}

/** Keeps a failure from being reported as unhandled; whoever awaits the promise still gets it. */
function unwatched(done: Promise<unknown>): void {
  done.catch(() => undefined)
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

async function connect({ name, epoch }: DatabaseOptions, onLost: () => void): Promise<Connection> {
  let isGone = false
  const upgrade: OpenDBCallbacks<Schema>['upgrade'] = (database, _oldVersion, _newVersion, transaction) => {
    isGone = epoch !== undefined
    if (isGone) {
      unwatched(transaction.done)
      transaction.abort()
      return
    }
    database.createObjectStore('rows')
    void database.createObjectStore('meta').put(READABLE_SINCE, 'needs')
  }
  try {
    return await withTimeout(openDB<Schema>(name, FORMAT_VERSION, { upgrade, blocking: onLost, terminated: onLost }), name)
  } catch (error) {
    if (isGone) throw evictedError(name)
    if (error instanceof DOMException && error.name === 'VersionError') throw await versionError(name)
    // The browser aborts a reconnection while it clears the site's data.
    throw epoch !== undefined && isConnectionLost(error) ? error : unavailableError(name, error)
  }
}

async function withTimeout(opening: Promise<Connection>, location: string): Promise<Connection> {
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
  readonly total: number
  readonly wasLeftOpen: boolean
}

/** A new opener takes the next epoch; a reconnecting opener must find its own epoch unchanged. */
async function enter(connection: Connection, options: DatabaseOptions): Promise<Entered> {
  try {
    return await enterWith(connection, options, true)
  } catch (error) {
    if (!isQuotaExceeded(error)) throw error
    return enterWith(connection, options, false)
  }
}

/** Where there is no room for the next epoch, a new opener shares that of the last one: then the lock alone keeps others out. */
async function enterWith(connection: Connection, { name, epoch: own }: DatabaseOptions, hasRoom: boolean): Promise<Entered> {
  const transaction = connection.transaction('meta', 'readwrite', { durability: 'strict' })
  unwatched(transaction.done)
  const meta = transaction.store
  const [stored, total, open] = await Promise.all([meta.get('epoch'), meta.get('total'), meta.get('open')])
  const last = typeof stored === 'number' ? stored : undefined
  const epoch = own ?? (last ?? 0) + (hasRoom ? 1 : 0)
  if (own === undefined && hasRoom) {
    const fence = open === undefined ? [] : [meta.put(0, epoch - 1), meta.delete(IDBKeyRange.upperBound(epoch - FENCES_MAX))]
    await Promise.all([meta.put(epoch, 'epoch'), meta.put(epoch, 'open'), ...fence])
  }
  await transaction.done
  if (own !== undefined && last === undefined) throw evictedError(name)
  if (own !== undefined && last !== own) throw lockedError(name, 'another tab has taken it over')
  return { epoch, total: typeof total === 'number' ? total : await countedBytes(connection), wasLeftOpen: open !== undefined }
}

/** Counts the bytes of all rows. Needed when the database is new, or a commit had no room to store the total. */
async function countedBytes(connection: Connection): Promise<number> {
  let bytes = 0
  let range: IDBKeyRange | undefined
  for (;;) {
    const store = connection.transaction('rows').store
    const [keys, rows] = await Promise.all([store.getAllKeys(range, scanPageRows), store.getAll(range, scanPageRows)])
    for (const [index, key] of keys.entries()) bytes += key.byteLength + valueBytesOf(rows[index] ?? new Uint8Array(0))
    const last = keys.at(-1)
    if (last === undefined || keys.length < scanPageRows) return bytes
    range = IDBKeyRange.lowerBound(last, true)
  }
}

async function versionError(location: string): Promise<StoreError> {
  const connection = await openDB(location)
  const found = connection.version
  const needs: unknown = connection.objectStoreNames.contains('meta') ? await connection.get('meta', 'needs') : undefined
  connection.close()
  const release = typeof needs === 'string' ? `dynamesh ${needs} or newer` : 'a newer dynamesh'
  const message = `The storage ${location} has format ${found}, and this dynamesh reads up to ${FORMAT_VERSION}. Install ${release}; nothing was changed.`
  return new StoreError('ERR_STORE_VERSION', message, { details: { location, found, supported: FORMAT_VERSION, needs } })
}

function evictedError(location: string): StoreError {
  const message = `The browser removed the storage ${location} while it was open: the site's data was cleared, or there was too little room. Opened again, it starts empty.`
  return new StoreError('ERR_STORE_EVICTED', message, { details: { location } })
}

function foreignError(location: string): StoreError {
  const message = `The database ${location} is not a dynamesh storage. Choose another name; nothing was changed.`
  return new StoreError('ERR_CONFIG', message, { details: { location } })
}
