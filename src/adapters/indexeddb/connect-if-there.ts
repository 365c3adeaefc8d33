/** Opens a database without creating or upgrading it. A page loads this file before the engine. */
import { openDB, type IDBPDatabase } from 'idb'
import { unavailableError } from './indexeddb-error.ts'
import { unwatched } from './requests.ts'

/** Opens a database of any version; `undefined` if there is none. */
export async function connectIfThere(name: string): Promise<IDBPDatabase | undefined> {
  let isAbsent = false
  try {
    return await openDB(name, undefined, {
      upgrade(_database, _oldVersion, _newVersion, transaction) {
        isAbsent = true
        void unwatched(transaction.done)
        transaction.abort()
      }
    })
  } catch (error) {
    if (isAbsent) return undefined
    throw unavailableError(name, error)
  }
}
