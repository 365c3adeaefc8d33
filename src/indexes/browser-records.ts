/**
 * Implements `IndexRecords`, the small key-value store that holds a device's indexes, on IndexedDB.
 *
 * The indexes of one peer's storage have a database of their own, which all tabs share. It is only
 * a cache of what the peer stores. So its writes need not be durable, and a sign-out or a full disk
 * can delete it at any time.
 */
import { connectIfThere } from '../adapters/indexeddb/existing-database.ts'
import { indexDatabaseOf } from '../adapters/indexeddb/index-databases.ts'
import { reading, resultOf } from '../adapters/indexeddb/requests.ts'
import { abort, completion, unwatched } from '../adapters/indexeddb/transactions.ts'
import type { IndexRecords, RecordChange } from '../store/extension/index-records.ts'

const storeName = 'records'
/** A `put` serializes its value at once, so a large commit is spread over several tasks. */
const putsPerTask = 16

const rangeOf = (prefix: string): IDBKeyRange => IDBKeyRange.bound(prefix, `${prefix}\uffff`)

export function browserRecords(location: string): IndexRecords {
  const name = indexDatabaseOf(location)
  let connection: Promise<IDBDatabase | undefined> | undefined
  let isClosed = false
  /**
   * Returns the connection, or `undefined` if there is no database. Only a write sets `mayCreate`.
   * A read may come before the peer has created its own storage, and must not create the database
   * of the indexes ahead of it.
   *
   * A connection that was closed is not replaced. If Ada signs out in another tab, that tab deletes
   * the database, and this tab must not create her indexes anew.
   */
  const connect = (mayCreate: boolean): Promise<IDBDatabase | undefined> =>
    (connection = Promise.resolve(connection).then(async database => {
      if (database !== undefined || isClosed) return database
      return closingOnRequest(await (mayCreate ? create(name) : connectIfThere(name)))
    }))
  const read = async <Result>(
    ask: (store: IDBObjectStore) => Promise<Result[]>
  ): Promise<Result[]> => {
    const database = await connect(false)
    if (database === undefined) return []
    return reading(database, storeName, transaction => ask(transaction.objectStore(storeName)))
  }
  return {
    read: keys => read(store => Promise.all(keys.map(key => resultOf<unknown>(store.get(key))))),
    keys: prefix => read(store => resultOf(store.getAllKeys(rangeOf(prefix))) as Promise<string[]>),
    write: async change => {
      const database = await connect(true)
      return database !== undefined && write(database, change)
    },
    close: async () => {
      isClosed = true
      ;(await connection)?.close()
    }
  }
}

/** Closes the connection when another tab wants to delete the database, which would else wait. */
function closingOnRequest(database: IDBDatabase | undefined): IDBDatabase | undefined {
  database?.addEventListener('versionchange', () => database.close())
  return database
}

function create(name: string): Promise<IDBDatabase> {
  const opening = indexedDB.open(name, 1)
  opening.onupgradeneeded = () => opening.result.createObjectStore(storeName)
  return resultOf(opening)
}

/**
 * Makes all changes in one transaction. Resolves to false, and writes nothing, if the record that
 * `expected` names has another value. That is a compare-and-swap.
 */
async function write(
  database: IDBDatabase,
  { expected, clearedPrefix, records }: RecordChange
): Promise<boolean> {
  // If a power cut loses this write, the index catches up from the list's change feed again.
  const transaction = database.transaction(storeName, 'readwrite', { durability: 'relaxed' })
  const done = unwatched(completion(transaction))
  const store = transaction.objectStore(storeName)
  try {
    if (expected !== undefined && (await resultOf<unknown>(store.get(expected[0]))) !== expected[1])
      return false
    if (clearedPrefix !== undefined) store.delete(rangeOf(clearedPrefix))
    for (const [at, [key, value]] of records.entries()) {
      const request: IDBRequest = value === undefined ? store.delete(key) : store.put(value, key)
      if ((at + 1) % putsPerTask === 0) await resultOf(request)
    }
    transaction.commit()
  } catch (error) {
    abort(transaction)
    throw transaction.error ?? error
  }
  await done
  return true
}
