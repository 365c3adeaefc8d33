/**
 * Lists the per-tab databases that `tab-storage.ts` has made. Only a running peer needs that, so it
 * is kept out of a page's first script.
 */
import { browserTabsMax } from '../../dynamo/core/limits.ts'
import type { Storage } from '../../dynamo/ports/storage.ts'
import {
  borrowedStorage,
  indexedDbStorage,
  type IndexedDbStorageOptions
} from './indexeddb-storage.ts'
import { numbered } from './tab-storage.ts'

/**
 * The storages of all tabs that ever had one of this name, from the tab with the number `first` on.
 * Those of tabs that are open are refused with `ERR_STORE_LOCKED`, at once unless `lockWaitMs` is
 * given.
 *
 * Without `lockWaitMs` the storages are *borrowed*: they give up their locks if this tab is frozen.
 * Only a sign-out gives `lockWaitMs`. It must not lose its storages halfway, so it gets ordinary
 * ones.
 */
export async function storagesOfTabs(
  name: string,
  options: IndexedDbStorageOptions = {},
  first = 1
): Promise<readonly Storage[]> {
  const databases = new Set((await indexedDB.databases()).map(database => database.name))
  const numbers = Array.from({ length: browserTabsMax - first + 1 }, (_, index) => first + index)
  const storageOf = (options.lockWaitMs ?? 0) === 0 ? borrowedStorage : indexedDbStorage
  return numbers
    .map(number => storageOf(numbered(name, number), options))
    .filter(storage => databases.has(storage.status().location))
}
