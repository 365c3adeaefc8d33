/**
 * Retries a write to IndexedDB after freeing space, if the browser has refused it for its quota.
 *
 * All databases of a site share one quota, so Ada's cached photos in one can keep her edit out of
 * another. What can be fetched or built again makes room for the edit. First cached files are
 * evicted, and if that is not enough, the indexes are deleted.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { deleteIndexes } from './index-databases.ts'
import { isQuotaExceeded } from './indexeddb-error.ts'

/**
 * `retrying` runs a write, and evicts cached files if the disk is full. The code for files sets
 * this hook, so that a page without files need not load the eviction.
 */
export const fullDisk: { retrying?: typeof freeingSpaceIfFull } = {}

/** Runs `write`, and runs it again if the disk was full and a cache has made space. */
export async function freeingSpaceIfFull<Result>(write: () => Promise<Result>): Promise<Result> {
  try {
    return await (fullDisk.retrying?.(write) ?? write())
  } catch (error) {
    const isFull = isQuotaExceeded(isStoreError(error) ? error.cause : error)
    // `() => true` chooses the indexes of all storages of this site.
    if (isFull && (await deleteIndexes(() => true))) return write()
    throw error
  }
}
