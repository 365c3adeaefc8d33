/**
 * Retries a write to IndexedDB after freeing space, if the browser has refused it for its quota.
 *
 * All databases of a site share one quota, so Ada's cached photos in one can keep her edit out of
 * another. Caches must go first: cached files are evicted, and if that is not enough, the indexes
 * are deleted, which can be built again.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { deleteIndexes } from './index-databases.ts'
import { isQuotaExceeded } from './indexeddb-error.ts'

/** The hook that evicts cached files. A page with files sets it, and no other loads that code. */
export const fullDisk: { retrying?: typeof freeingSpaceIfFull } = {}

/** Runs `write`, and runs it again if the disk was full and a cache has made space. */
export async function freeingSpaceIfFull<Result>(write: () => Promise<Result>): Promise<Result> {
  try {
    return await (fullDisk.retrying?.(write) ?? write())
  } catch (error) {
    const isFull = isQuotaExceeded(isStoreError(error) ? error.cause : error)
    if (isFull && (await deleteIndexes(() => true))) return write()
    throw error
  }
}
