/**
 * Keys of simulated clients, written as text: `list/item` is the key of two parts `[list, item]`,
 * any other text is a key by itself.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'

export function bytesOfKey(key: string): Uint8Array {
  const slash = key.indexOf('/')
  return slash < 0
    ? encodeUtf8(key)
    : itemKey(encodeUtf8(key.slice(0, slash)), encodeUtf8(key.slice(slash + 1)))
}
