/** Opens a database without `idb`, which a page then need not load before its first rows. */
import { unavailableError } from './indexeddb-error.ts'
import { resultOf } from './requests.ts'

/**
 * Opens a database of any version, without creating or upgrading it. `undefined` if there is none.
 */
export async function connectIfThere(name: string): Promise<IDBDatabase | undefined> {
  let isAbsent = false
  try {
    const opening = indexedDB.open(name)
    opening.onupgradeneeded = () => {
      isAbsent = true
      opening.transaction?.abort()
    }
    return await resultOf(opening)
  } catch (error) {
    if (isAbsent) return undefined
    throw unavailableError(name, error)
  }
}
