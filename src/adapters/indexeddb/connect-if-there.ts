/**
 * Opens a database without creating or upgrading it. A page loads this file before the engine, so
 * it does without `idb`.
 */
import { unavailableError } from './indexeddb-error.ts'
import { resultOf } from './requests.ts'

/** Opens a database of any version; `undefined` if there is none. */
export async function connectIfThere(name: string): Promise<IDBDatabase | undefined> {
  let isAbsent = false
  try {
    const request = indexedDB.open(name)
    request.onupgradeneeded = () => {
      isAbsent = true
      request.transaction?.abort()
    }
    return await resultOf(request)
  } catch (error) {
    if (isAbsent) return undefined
    throw unavailableError(name, error)
  }
}
