/**
 * Composite keys, `[list, item]`. The list is the partition key and the item is the sort key, so a
 * list is read with one quorum.
 *
 * Such a key is one byte string like any other: `0xff · length of the list's name (2 bytes,
 * big-endian) · the name · the item`. UTF-8 never contains 0xff, so no text key looks like it. All
 * keys of a list share a prefix that no other list has. So in every storage the items of a list lie
 * side by side, in their own byte order.
 */
import { partOfBytes } from '../bytes/bytes.ts'

const MARK = 0xff
const headBytes = 3
const noItem = new Uint8Array(0)

/** What the keys of a list begin with. */
export function listPrefix(list: Uint8Array): Uint8Array {
  return itemKey(list, noItem)
}

/** The reverse of {@link listPrefix}. */
export function listOfPrefix(prefix: Uint8Array): Uint8Array {
  return prefix.subarray(headBytes)
}

/** The key of an item. */
export function itemKey(list: Uint8Array, item: Uint8Array): Uint8Array {
  const key = new Uint8Array(headBytes + list.length + item.length)
  key[0] = MARK
  key[1] = list.length >> 8
  key[2] = list.length
  key.set(list, headBytes)
  key.set(item, headBytes + list.length)
  return key
}

/**
 * Splits the key of a list's item into the name of the list and the item. Any other key gives
 * `undefined`.
 *
 * @example const [list, item] = partsOf(key) ?? []
 */
export function partsOf(
  key: Uint8Array
): readonly [list: Uint8Array, item: Uint8Array] | undefined {
  const end = prefixBytesOf(key)
  return end === 0 ? undefined : [partOfBytes(key, headBytes, end), partOfBytes(key, end)]
}

/** The length of an item's {@link listPrefix}, or 0 for any other key. */
export function prefixBytesOf(key: Uint8Array): number {
  if (key[0] !== MARK || key.length <= headBytes) return 0
  const end = headBytes + ((key[1] as number) << 8) + (key[2] as number)
  return end === headBytes || end >= key.length ? 0 : end
}

/**
 * Like {@link partsOf}, but returns only the list's name. The key, `name`, and the result are
 * strings with one character for each byte, as `toMapKey` makes them.
 */
export function listNameOf(name: string): string | undefined {
  if (name.charCodeAt(0) !== MARK || name.length <= headBytes) return undefined
  const end = headBytes + (name.charCodeAt(1) << 8) + name.charCodeAt(2)
  return end === headBytes || end >= name.length ? undefined : name.slice(headBytes, end)
}

/** Like {@link listPrefix}, for strings with one character for each byte (`toMapKey`). */
export function prefixName(list: string): string {
  return String.fromCharCode(MARK, list.length >> 8, list.length & 0xff) + list
}
