/**
 * The edits of a Yjs document are the items of a list, its *log*. This file names that list after
 * the document's key.
 *
 * The name is the key's path and a colon, followed by a mark. So every grant that covers the key
 * covers the log too. The keys `'a/b'` and `['a', 'b']` have the same path, so the mark of a
 * two-part key ends with the length of its first part: `a/b:@yjs` and `a/b:@yjs.1`.
 */
import { concatBytes, toHex, toMapKey } from './bytes/bytes.ts'
import { encodeUtf8 } from './bytes/codec.ts'
import { sha256 } from './bytes/hash.ts'
import { itemKey, partsOf } from './ring/two-part-key.ts'

const mark = ':@yjs'
/**
 * A longer path would leave no room for the names of the items. It is cut, and a hash of the key
 * stands for the rest.
 */
const pathBytesMax = 920

/** The name of the list that has the edits of the document at `key`. */
export function logOf(key: Uint8Array): Uint8Array {
  const parts = partsOf(key)
  const path = parts === undefined ? key : concatBytes(parts[0], encodeUtf8('/'), parts[1])
  const ending =
    path.length > pathBytesMax
      ? `#${toHex(sha256(key)).slice(0, 32)}`
      : parts === undefined
        ? ''
        : `.${parts[0].length}`
  return concatBytes(path.subarray(0, pathBytesMax), encodeUtf8(mark + ending))
}

/** True for a name that {@link logOf} gives. */
export function isLogName(list: string): boolean {
  return /:@yjs(\.\d+|#\w+)?$/.test(list)
}

/** True for the bytes that {@link logOf} puts after a path that it has not cut. */
export function isLogEnding(bytes: Uint8Array): boolean {
  return /^:@yjs(\.\d+)?$/.test(toMapKey(bytes))
}

/**
 * The key of the document whose log has this item. It is `undefined` for any other key, and if the
 * path was cut.
 */
export function documentOf(key: Uint8Array): Uint8Array | undefined {
  const list = partsOf(key)?.[0]
  // Every write of a device asks, and few lists have this character.
  const found = list?.includes(0x40) !== true ? null : /:@yjs(?:\.(\d+))?$/.exec(toMapKey(list))
  if (list === undefined || found === null) return undefined
  const path = list.subarray(0, found.index)
  const length = Number(found[1])
  if (found[1] === undefined) return path
  // Otherwise `notes:x~ben:@yjs.7` would pass for the log of an entry whose id ends in `~ben`.
  const isAtSlash = path[length] === 0x2f && String(length) === found[1]
  return isAtSlash ? itemKey(path.subarray(0, length), path.subarray(length + 1)) : undefined
}

/**
 * The id of the entry that a write of this key changes. For an item of a log, that is the id of its
 * document. It is `undefined` for a key of one part, and in a log whose path was cut.
 */
export function entryOfWrite(key: Uint8Array): Uint8Array | undefined {
  const [list, item] = partsOf(key) ?? []
  if (list === undefined || !toMapKey(list).includes(mark)) return item
  const document = documentOf(key)
  return document && partsOf(document)?.[1]
}

/** The same as {@link documentOf} for a key that is given by {@link toMapKey}. */
export function documentNamed(name: string): string | undefined {
  const document = name.includes(mark)
    ? documentOf(Uint8Array.from(name, character => character.charCodeAt(0)))
    : undefined
  return document && toMapKey(document)
}
