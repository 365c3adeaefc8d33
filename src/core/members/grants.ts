/**
 * Which keys a client may read and write.
 *
 * A grant names a prefix of paths. The path of a plain key is the key, and that of `[list, item]` is `list/item`. A prefix ends only at a
 * separator, `/` or `:`, so `user:4` covers `user:4/cart` and `['user:4', 'cart']`, and nothing of `user:42`.
 */
import { concatBytes, toMapKey } from '../bytes.ts'
import { partsOf } from '../ring/two-part-key.ts'

/** Rights to the keys under `prefix`; an empty one stands for all keys. */
export interface Grant {
  readonly prefix: Uint8Array
  readonly read: boolean
  readonly write: boolean
  /** Items that each list under the prefix may have. */
  readonly itemsMax?: number
}

export type Right = 'read' | 'write'

const [SLASH, COLON] = [0x2f, 0x3a]

export function grantsKey(grants: readonly Grant[], right: Right, key: Uint8Array): boolean {
  return grantsPath(grants, right, pathOf(key))
}

/** The bound on the list that this key is an item of, if any. Of the grants that name one, that with the longest prefix counts. */
export function itemsMaxOf(grants: readonly Grant[], key: Uint8Array): number | undefined {
  if (!indexOf(grants).boundsLists || partsOf(key) === undefined) return undefined
  return grantsOver(grants, pathOf(key)).findLast(({ itemsMax }) => itemsMax !== undefined)?.itemsMax
}

/** True if all items of a list may be read. `prefix` must be a whole `listPrefix`: a part of one would select other lists. */
export function grantsList(grants: readonly Grant[], prefix: Uint8Array): boolean {
  const parts = partsOf(concatBytes(prefix, Uint8Array.of(SLASH)))
  return parts?.[1].length === 1 && grantsPath(grants, 'read', concatBytes(...parts))
}

/** True if `after` lets its holder read all that `before` did. */
export function keepsReading(before: readonly Grant[], after: readonly Grant[]): boolean {
  return before.every(({ read, prefix }) => !read || grantsPath(after, 'read', prefix))
}

function pathOf(key: Uint8Array): Uint8Array {
  const parts = partsOf(key)
  return parts === undefined ? key : concatBytes(parts[0], Uint8Array.of(SLASH), parts[1])
}

function grantsPath(grants: readonly Grant[], right: Right, path: Uint8Array): boolean {
  return grantsOver(grants, path).some(grant => grant[right])
}

/** The grants that cover a path. It looks up each place where a prefix may end, so it costs the same however many grants there are. */
function grantsOver(grants: readonly Grant[], path: Uint8Array): readonly Grant[] {
  const { byPrefix, lengths } = indexOf(grants)
  const name = toMapKey(path)
  const found: Grant[] = []
  for (let length = 0; length <= path.length; length++) {
    const [last, next] = [length === 0 ? SLASH : path[length - 1], length === path.length ? SLASH : path[length]]
    if ((last === SLASH || next === SLASH || next === COLON) && lengths.has(length))
      found.push(...(byPrefix.get(name.slice(0, length)) ?? []))
  }
  return found
}

interface Index {
  readonly byPrefix: ReadonlyMap<string, readonly Grant[]>
  /** The lengths of the prefixes. A key that is full of separators must not cost a lookup for each. */
  readonly lengths: ReadonlySet<number>
  readonly boundsLists: boolean
}

const indexes = new WeakMap<readonly Grant[], Index>()

function indexOf(grants: readonly Grant[]): Index {
  const known = indexes.get(grants)
  if (known !== undefined) return known
  const byPrefix = new Map<string, readonly Grant[]>()
  for (const grant of grants) byPrefix.set(toMapKey(grant.prefix), [...(byPrefix.get(toMapKey(grant.prefix)) ?? []), grant])
  const index = {
    byPrefix,
    lengths: new Set(grants.map(({ prefix }) => prefix.length)),
    boundsLists: grants.some(({ itemsMax }) => itemsMax !== undefined)
  }
  indexes.set(grants, index)
  return index
}
