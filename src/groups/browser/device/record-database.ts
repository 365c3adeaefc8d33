/**
 * Opens an IndexedDB database that has one object store of small records, keyed by `id`. Groups,
 * people and notifications each keep their records in such a database.
 */
import { freeingSpaceIfFull } from '../../../adapters/indexeddb/full-disk.ts'
import { unavailableError } from '../../../adapters/indexeddb/indexeddb-error.ts'
import { resultOf } from '../../../adapters/indexeddb/requests.ts'
import { abort, completion } from '../../../adapters/indexeddb/transactions.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { checkBrowser } from '../../../store/support/browser-check.ts'

const format = 1

/**
 * Throws if this page cannot run a peer, so that no group is stored that could never be opened
 * here.
 */
export function checkPage(): void {
  checkBrowser()
  if (globalThis.navigator?.locks === undefined)
    throw new StoreError(
      'ERR_INSECURE_CONTEXT',
      'Groups need a browser and a secure context: serve this page over https, or from localhost.'
    )
}

/** Runs `write` in one durable transaction, which is aborted if `write` rejects. */
export function writing<Result>(
  name: string,
  store: string,
  write: (transaction: IDBTransaction) => Promise<Result>
): Promise<Result> {
  const transact = async (database: IDBDatabase): Promise<Result> => {
    const transaction = database.transaction(store, 'readwrite', { durability: 'strict' })
    try {
      const [result] = await Promise.all([write(transaction), completion(transaction)])
      return result
    } catch (error) {
      abort(transaction)
      throw error
    }
  }
  return freeingSpaceIfFull(() => withDatabase(name, store, transact))
}

/**
 * Opens the database for one use. No connection stays open, so no connection can be lost while a
 * phone sleeps.
 */
export async function withDatabase<Result>(
  name: string,
  store: string,
  use: (database: IDBDatabase) => Promise<Result>
): Promise<Result> {
  checkPage()
  try {
    const opening = indexedDB.open(name, format)
    opening.onupgradeneeded = () => opening.result.createObjectStore(store, { keyPath: 'id' })
    const database = await resultOf(opening)
    return await use(database).finally(() => database.close())
  } catch (error) {
    throw unavailableError(name, error)
  }
}
