/**
 * Read-ahead for many keys in ascending order, as a transfer of copies to another peer reads them.
 * Small rows are stored in *pages*, which are IndexedDB records of many sorted rows. Such keys
 * mostly share a few pages, and without read-ahead each key would fetch its page again.
 */
import { compareBytes } from '../../dynamo/core/bytes/bytes.ts'

const ascendingKeysMin = 32
/**
 * Every twelfth key is read first. A page has more rows than that, unless they are nearly large
 * enough for records of their own.
 */
const stride = 12

/** The few keys to read first, which bring the pages of the others into the cache. */
export function keysToReadAhead(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  const ascends = (key: Uint8Array, index: number): boolean =>
    compareBytes(keys[index - 1] ?? key, key) <= 0
  if (keys.length < ascendingKeysMin || !keys.every(ascends)) return []
  return keys.filter((_key, index) => (keys.length - 1 - index) % stride === 0)
}
