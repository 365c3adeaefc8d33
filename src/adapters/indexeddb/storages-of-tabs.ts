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
 * A tab opens the storages of closed tabs to send the unsent writes in them. It gives 0 as
 * `lockWaitMs`, and gets *borrowed* storages. Those release their locks if the browser freezes the
 * tab, so that another tab can take the work over. A sign-out is the only caller that waits for the
 * locks. It must not lose them halfway through its work, so it gets ordinary storages.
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
