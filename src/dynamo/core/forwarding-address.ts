/**
 * The key and the value of a *forwarding address*, which says where an entry has moved
 * (`move-traces.ts`). Only the engine needs this file, and a page loads that other one at once.
 */
import { toMapKey } from './bytes/bytes.ts'
import { encodeUtf8 } from './bytes/codec.ts'
import { forwardingPlacesMax, keyBytesMax } from './limits.ts'
import { isEntryPath, type EntryPath } from './move-traces.ts'
import { itemKey, partsOf } from './ring/two-part-key.ts'

/** The key of an entry, or `undefined` if the path is no valid key of two parts. */
export function keyAt([list, id]: EntryPath): Uint8Array | undefined {
  const [listBytes, idBytes] = [encodeUtf8(list), encodeUtf8(id)]
  if (list === '' || id === '' || listBytes.length + idBytes.length > keyBytesMax) return undefined
  const key = itemKey(listBytes, idBytes)
  return key.length <= keyBytesMax ? key : undefined
}

/**
 * No list of an app ends with this suffix, because `collection.in()` writes a backslash only before
 * another backslash or a colon, and here one comes before `@`.
 */
const addressesSuffix = String.raw`:\@moved.1`

/** The list with the forwarding addresses of the entries of `list`. */
export const addressListOf = (list: string): string => list + addressesSuffix

export const isAddressList = (list: string): boolean => list.endsWith(addressesSuffix)

export const isAddressKey = (key: Uint8Array): boolean =>
  isAddressList(toMapKey(partsOf(key)?.[0] ?? key))

/**
 * Reads the siblings of a forwarding address. Returns the places to which entries of that id have
 * moved, the latest first, and at most `forwardingPlacesMax` of them. A move that writes a new
 * address passes its own destination as `first`, which then leads the list. The stored places are
 * only hints, because anybody who may write the entry may write its address too. A malformed
 * sibling is ignored.
 */
export function placesIn(
  siblings: readonly { readonly text: string | undefined; readonly hybridTime: number }[],
  ...first: readonly EntryPath[]
): readonly EntryPath[] {
  const named = siblings
    .toSorted((a, b) => b.hybridTime - a.hybridTime)
    .flatMap(({ text }) => {
      try {
        return (JSON.parse(text ?? '') as readonly unknown[]).filter(isEntryPath)
      } catch {
        return []
      }
    })
  const distinct = new Map([...first, ...named].map(place => [JSON.stringify(place), place]))
  return [...distinct.values()].slice(0, forwardingPlacesMax)
}
