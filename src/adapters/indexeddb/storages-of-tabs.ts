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
 * Returns the storages of this name that exist in the browser, from the tab number `first` on. They
 * are not opened yet. Opening one that an open tab uses fails with `ERR_STORE_LOCKED`, at once or
 * after `lockWaitMs`.
 *
 * Without `lockWaitMs` the storages are *borrowed*: they release their locks if the browser freezes
 * this tab, so that another tab can send their unsent writes. Only a sign-out gives `lockWaitMs`.
 * It must not lose the locks halfway through its work, so it gets ordinary storages.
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
