/**
 * Speeds up a read of many keys, as of a batch or of a transfer of copies to another peer.
 *
 * Small rows are stored in *pages*, which are IndexedDB records of many sorted rows, so
 * neighbouring keys mostly share a page. If all keys were read at once while their page is not
 * cached yet, each would fetch that page for itself. So the storage first reads a sample of the
 * keys, which brings their pages into its cache, and only then reads all of the keys.
 */
import { compareBytes } from '../../dynamo/core/bytes/bytes.ts'

const keysMin = 32
/**
 * Every twelfth key is read first. A page has more rows than that, unless they are nearly large
 * enough for records of their own.
 */
const stride = 12

/** The few keys to read first, which bring the pages of the others into the cache. */
export function keysToReadAhead(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  if (keys.length < keysMin) return []
  return keys
    .toSorted(compareBytes)
    .filter((_key, index) => (keys.length - 1 - index) % stride === 0)
}
