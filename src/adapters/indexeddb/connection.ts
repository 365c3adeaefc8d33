/**
 * Opens, creates and deletes databases, with `idb`. A storage's database has the number of its data
 * format as its IndexedDB version (`dynamo/core/stored-format.ts`).
 */
import { deleteDB, openDB, unwrap, wrap, type IDBPDatabase, type IDBPTransaction } from 'idb'
import { StoreError } from '../../dynamo/core/errors.ts'
import { readableSince, storedLabel, unknownFormatError } from '../../dynamo/core/stored-format.ts'
import { evictedError } from './evicted-error.ts'
import { connectIfThere } from './existing-database.ts'
import { isConnectionLost } from './connection-error.ts'
import { unavailableError } from './indexeddb-error.ts'
import { abort, unwatched } from './transactions.ts'

/** Browsers have been seen to leave an open request unanswered for ever. */
const OPEN_TIMEOUT_MS = 10_000
/** How long a deletion is awaited while other tabs have the database open. */
const DELETE_WAIT_MS = 2000

/** The object stores of a storage. */
export const STORES: readonly string[] = ['log', 'pages', 'large', 'meta']

/**
 * The database that holds the rows of `location` while that is rebuilt (`first-database.ts`). No
 * storage can have such a name.
 */
export function copyNameOf(location: string): string {
  return `dynamesh-rebuilding:${location}`
}

/** Opens the database that `copyNameOf` names. Resolves to `undefined` if there is none. */
export async function connectToCopy(location: string): Promise<IDBPDatabase | undefined> {
  const copy = await connectIfThere(copyNameOf(location))
  return copy && wrap(copy)
}

export interface ConnectOptions {
  /**
   * False for a tab that had the storage open, has lost its connection, and connects again. If the
   * database is missing then, the browser has removed it, and it must not be created anew.
   */
  readonly mayCreate: boolean
  /** The browser closed the connection, or somebody wants to delete the database. */
  readonly onLost: () => void
}

/** Opens the database of a storage. */
export async function connect(
  name: string,
  { mayCreate, onLost }: ConnectOptions
): Promise<IDBPDatabase> {
  let isGone = false
  try {
    const opening = openDB(name, storedLabel, {
      upgrade(database, oldVersion, _newVersion, transaction) {
        void unwatched(transaction.done)
        // A tab that only reconnects has had the database at this version. If the database needs an
        // upgrade now, it was removed meanwhile, and the abort keeps it from being created again.
        isGone = !mayCreate
        if (isGone) return transaction.abort()
        if (oldVersion === 0) for (const store of STORES) database.createObjectStore(store)
        // `needs` names the oldest release that can read this format. A still older release, which
        // cannot open the database, quotes it in its error (`versionError`).
        void unwatched(transaction.objectStore('meta').put(readableSince, 'needs'))
      },
      blocking: onLost,
      terminated: onLost
    })
    return await withTimeout(opening, name)
  } catch (error) {
    if (isGone) throw evictedError(name)
    if (error instanceof DOMException && error.name === 'VersionError')
      throw await versionError(name)
    // The browser aborts a reconnection while it clears the site's data. That error is passed on as
    // a lost connection, and not reported as a browser without IndexedDB.
    throw !mayCreate && isConnectionLost(error) ? error : unavailableError(name, error)
  }
}

/** Throws `ERR_IDB_UNAVAILABLE` where the platform has no IndexedDB at all. */
export function assertIndexedDb(location: string): void {
  if (typeof indexedDB === 'undefined')
    throw unavailableError(location, new Error('there is none here'))
}

/**
 * Rejects when `opening` takes too long, as it does behind a deletion that another tab holds up.
 */
export async function withTimeout<Connection extends { close(): void }>(
  opening: Promise<Connection>,
  location: string
): Promise<Connection> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const timeout = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => {
      // Close a connection that opens too late, so that it blocks no other opener.
      opening.then(connection => connection.close()).catch(() => undefined)
      const message = `The browser did not open the storage ${location} within ${OPEN_TIMEOUT_MS} ms. Close other tabs of this page and reload.`
      reject(
        new StoreError('ERR_IDB_CONNECTION_LOST', message, {
          details: { location, timeoutMs: OPEN_TIMEOUT_MS }
        })
      )
    }, OPEN_TIMEOUT_MS)
  })
  return Promise.race([opening, timeout]).finally(() => clearTimeout(timer))
}

/**
 * Runs `work` in a transaction that is on the disk when this resolves. `work` must await all its
 * requests, and nothing else.
 */
export async function writing<Result>(
  connection: IDBPDatabase,
  stores: readonly string[],
  work: (transaction: IDBPTransaction<unknown, string[], 'readwrite'>) => Promise<Result>
): Promise<Result> {
  const transaction = connection.transaction([...stores], 'readwrite', { durability: 'strict' })
  try {
    const [result] = await Promise.all([work(transaction), transaction.done])
    return result
  } catch (error) {
    abort(unwrap(transaction))
    // The requests of a transaction that has failed say only that they were aborted. Its own error
    // says why.
    throw transaction.error ?? error
  }
}

/**
 * Closes the connection and deletes its database. A frozen tab that has the database open blocks
 * the deletion, so this waits for at most `DELETE_WAIT_MS`.
 */
export async function deleteDatabase(
  connection: Pick<IDBPDatabase, 'name' | 'close'>
): Promise<void> {
  const deleted = deleteDB(connection.name)
  connection.close()
  await Promise.race([deleted, new Promise(resolve => setTimeout(resolve, DELETE_WAIT_MS))])
}

async function versionError(location: string): Promise<StoreError> {
  const connection = await openDB(location)
  try {
    const needs: unknown = connection.objectStoreNames.contains('meta')
      ? await connection.get('meta', 'needs')
      : undefined
    return unknownFormatError(
      location,
      connection.version,
      typeof needs === 'string' ? needs : undefined
    )
  } finally {
    connection.close()
  }
}
