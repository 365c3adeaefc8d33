/**
 * Names and deletes the IndexedDB database that has the indexes of a peer's storage
 * (`indexes/README.md`). An index has words from its user's entries, so it must go when she signs
 * out. She may do that on a page that has never loaded the code in `indexes/`. That is why the
 * deletion is part of the storage adapter.
 */
import { resultOf } from './requests.ts'

const prefix = 'dynamesh-indexes:'
/** A suspended tab can block a deletion for ever, so nobody waits longer than this. */
const deletionMsMax = 2000

/** `location` is the name of the storage's own database. */
export const indexDatabaseOf = (location: string): string => prefix + location

/**
 * Deletes the indexes of each storage that `isChosen` picks. `isStorageThere` says whether the
 * storage's own database still exists. Resolves to false if there were no indexes to delete, or the
 * deletion has failed. Never rejects.
 */
export async function deleteIndexes(
  isChosen: (location: string, isStorageThere: boolean) => boolean
): Promise<boolean> {
  try {
    const names = (await indexedDB.databases()).map(({ name = '' }) => name)
    const deletions = names
      .filter(name => name.startsWith(prefix))
      .map(name => name.slice(prefix.length))
      .filter(location => isChosen(location, names.includes(location)))
      .map(location => resultOf(indexedDB.deleteDatabase(indexDatabaseOf(location))))
    if (deletions.length === 0) return false
    await Promise.race([Promise.all(deletions), new Promise(end => setTimeout(end, deletionMsMax))])
    return true
  } catch {
    // The next start deletes the indexes of a storage that has gone.
    return false
  }
}
