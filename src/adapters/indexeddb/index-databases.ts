/**
 * Names and deletes the IndexedDB database that has the indexes of a peer's storage
 * (`indexes/README.md`). An index has words from its user's entries, so it must go when she signs
 * out. The page on which she does that may never have loaded the code of indexes, so the deleting
 * is here.
 */
import { resultOf } from './requests.ts'

const prefix = 'dynamesh-indexes:'
/** A suspended tab can block a deletion for ever, so nobody waits longer than this. */
const deletionMsMax = 2000

/** `location` is the name of the storage's own database. */
export const indexDatabaseOf = (location: string): string => prefix + location

/** Deletes the indexes of the chosen storages. Resolves to false if they had none. Never rejects. */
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
