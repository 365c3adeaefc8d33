/**
 * Which keys a client may read and write.
 *
 * A grant names a prefix of paths. The path of a plain key is the key, and that of `[list, item]` is `list/item`. A prefix ends only at a
 * separator, `/` or `:`, so `user:4` covers `user:4/cart` and `['user:4', 'cart']`, and nothing of `user:42`.
 */
import { concatBytes, equalBytes } from '../bytes.ts'
import { partsOf } from '../ring/two-part-key.ts'

/** Rights to the keys under `prefix`; an empty one stands for all keys. */
export interface Grant {
  readonly prefix: Uint8Array
  readonly read: boolean
  readonly write: boolean
}

export type Right = 'read' | 'write'

const [SLASH, COLON] = [0x2f, 0x3a]

export function grantsKey(grants: readonly Grant[], right: Right, key: Uint8Array): boolean {
  const parts = partsOf(key)
  return grantsPath(grants, right, parts === undefined ? key : concatBytes(parts[0], Uint8Array.of(SLASH), parts[1]))
}

/** True if all items of a list may be read. `prefix` must be a whole `listPrefix`: a part of one would select other lists. */
export function grantsList(grants: readonly Grant[], prefix: Uint8Array): boolean {
  const parts = partsOf(concatBytes(prefix, Uint8Array.of(SLASH)))
  return parts?.[1].length === 1 && grantsPath(grants, 'read', concatBytes(...parts))
}

function grantsPath(grants: readonly Grant[], right: Right, path: Uint8Array): boolean {
  return grants.some(grant => grant[right] && isUnder(path, grant.prefix))
}

function isUnder(path: Uint8Array, prefix: Uint8Array): boolean {
  const [last = SLASH, next = SLASH] = [prefix.at(-1), path[prefix.length]]
  return (last === SLASH || next === SLASH || next === COLON) && equalBytes(path.subarray(0, prefix.length), prefix)
}
