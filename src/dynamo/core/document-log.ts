/**
 * The edits of a Yjs document are the items of a list, its *log*. That list is named after the
 * document's key (`log-name.ts`).
 *
 * The name is the key's *path*, followed by `:@yjs`. The path of a plain key is the key itself, and
 * that of `['a', 'b']` is `a/b`. A grant for a path also covers what follows it after a colon, so
 * every grant that covers the key covers the log too.
 *
 * The keys `'a/b'` and `['a', 'b']` have the same path. So for a two-part key, the name ends with
 * the length of the first part, and their logs are `a/b:@yjs` and `a/b:@yjs.1`.
 */
import { toMapKey } from './bytes/bytes.ts'
import { itemKey, partsOf } from './ring/two-part-key.ts'

export const logMarker = ':@yjs'
const AT_SIGN = 0x40
const SLASH = 0x2f

/** True for a name that `logOf` gives. It ends in `:@yjs`, `:@yjs.LENGTH` or `:@yjs#HASH`. */
export function isLogName(list: string): boolean {
  return /:@yjs(\.\d+|#\w+)?$/.test(list)
}

/**
 * The key of the document whose log has this item. It is `undefined` for any other key, and if the
 * path was truncated.
 */
export function documentOf(key: Uint8Array): Uint8Array | undefined {
  const list = partsOf(key)?.[0]
  // A fast path: this runs for every write of a device, and few list names contain `@`.
  if (list === undefined || !list.includes(AT_SIGN)) return undefined
  const found = /:@yjs(?:\.(\d+))?$/.exec(toMapKey(list))
  if (found === null) return undefined
  const path = list.subarray(0, found.index)
  const [, lengthDigits] = found
  if (lengthDigits === undefined) return path
  const length = Number(lengthDigits)
  // The number must point at a slash, as `logOf` makes it. A client can choose any name for a list,
  // and a grant may let Ben write only the entries whose ids end in `~ben`. Without this check, the
  // list `notes:x~ben:@yjs.5` would pass for the log of his entry `['notes', 'x~ben']`, although
  // that entry's log is `notes/x~ben:@yjs.5`.
  const isAtSlash = path[length] === SLASH && String(length) === lengthDigits
  return isAtSlash ? itemKey(path.subarray(0, length), path.subarray(length + 1)) : undefined
}

/**
 * Given the key of an item of a log, returns the key of the log's document. For any other key it
 * returns `undefined`. The argument and the result are strings with one character for each byte
 * ({@link toMapKey}).
 */
export function documentNamed(name: string): string | undefined {
  const document = name.includes(logMarker)
    ? documentOf(Uint8Array.from(name, character => character.charCodeAt(0)))
    : undefined
  return document && toMapKey(document)
}
