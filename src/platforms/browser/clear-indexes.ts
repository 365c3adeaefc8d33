/** Implements `Platform.clearIndexes` on the IndexedDB database that has a storage's indexes. */
import { connectIfThere } from '../../adapters/indexeddb/existing-database.ts'
import { indexDatabaseOf } from '../../adapters/indexeddb/index-databases.ts'
import { completion } from '../../adapters/indexeddb/transactions.ts'

/** The database itself stays, since a tab whose connection was closed stores no index again. */
export async function clearIndexes(location: string): Promise<void> {
  const database = await connectIfThere(indexDatabaseOf(location))
  if (database === undefined) return
  try {
    const names = [...database.objectStoreNames]
    const transaction = database.transaction(names, 'readwrite')
    for (const name of names) transaction.objectStore(name).clear()
    await completion(transaction)
  } finally {
    database.close()
  }
}
