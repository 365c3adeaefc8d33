/**
 * Finds the *grants* that cover a key or a list. A grant is a client's permission for a prefix of
 * *paths*, and the path of `[list, item]` is `list/item` (`grants.ts` has the rules). The lookup is
 * a file of its own, because a page needs it to read its cached copies before the engine has
 * loaded.
 */
import { concatBytes, equalBytes, toMapKey } from '../bytes/bytes.ts'
import { documentOf, isLogName } from '../document-log.ts'
import { partsOf } from '../ring/two-part-key.ts'
import { isRoomKey, roomKey } from '../room-key.ts'

/**
 * Rights to the keys under `prefix`. An empty prefix stands for all keys, except those of the
 * users' login accounts (`accountsPrefix`).
 */
export interface Grant {
  readonly prefix: Uint8Array
  readonly read: boolean
  readonly write: boolean
  /** The most items that each list under the prefix may have. */
  readonly itemsMax?: number
  /**
   * If set, the grant covers exactly one key, and `prefix` has that key's bytes. A path could not
   * name one key, because the plain key `a/b` and the item `['a', 'b']` have the same path.
   */
  readonly exact?: true
  /**
   * How many bytes of `prefix` are the name of a list. It is set where the path cannot tell:
   * `notes:ada/drafts` may be the list of the user `ada/drafts`, or the item `drafts` of Ada's list.
   */
  readonly listBytes?: number
  /** If set, `write` covers only the items whose ids have this author suffix, such as `~ada`. */
  readonly ending?: Uint8Array
  /**
   * Only a grant without `write` has a label. The label tells the application's validator
   * (`write-check.ts`) who the holder is. A server without a validator takes no write under a
   * ticket that has a label.
   */
  readonly label?: Uint8Array
}

export const SLASH = 0x2f
const COLON = 0x3a

/** The names of the lists of `dynamesh/better-auth` begin with this prefix. */
export const accountsPrefix = '@accounts:'

/** The prefix of a grant for all presence rooms. It is `:presence`, without the last colon. */
export const allRooms: Uint8Array = roomKey(new Uint8Array()).subarray(0, -1)

/**
 * True if all items of a list may be read. Unlike a grant's prefix, this `prefix` is no path. It is
 * the bytes with which all keys of that list begin (`listPrefix` in `../ring/two-part-key.ts`).
 * Anything else gives false, because a shorter prefix would select other lists too.
 */
export function grantsList(grants: readonly Grant[], prefix: Uint8Array): boolean {
  // With a slash appended, a whole prefix parses as the key of an item whose id is that slash.
  const key = concatBytes(prefix, Uint8Array.of(SLASH))
  const parts = partsOf(key)
  if (parts === undefined) return false
  const [list, item] = parts
  const isWholePrefix = item.length === 1
  return (
    isWholePrefix &&
    grantsOver(grants, concatBytes(list, item)).some(
      grant => grant.read && !isForRooms(grant) && !missesListOf(key, grant)
    )
  )
}

/**
 * True if a grant's prefix ends in the middle of one of the list's scopes. A user may call herself
 * `ada/work`, and her list is then `notes:ada/work`. Ada's prefix `notes:ada` ends before a slash of
 * that name, and must not cover it. Only a colon leads to a list below hers.
 */
export function endsInsideScope(list: Uint8Array, { prefix, exact }: Grant): boolean {
  return (
    !exact && prefix.length < list.length && list[prefix.length] !== COLON && prefix.includes(COLON)
  )
}

/** True if a grant is not meant for this list, although its prefix begins an item's path there. */
export function missesList(list: Uint8Array, grant: Grant): boolean {
  const { prefix, listBytes } = grant
  if (listBytes === undefined) return endsInsideScope(list, grant)
  // A grant for items covers one list. A grant for a list also covers those that are nested in it.
  return listBytes < prefix.length
    ? list.length !== listBytes
    : list.length < listBytes || endsInsideScope(list, grant)
}

/** The same for the list of a key. An edit of a Yjs document counts for the document's list. */
function missesListOf(key: Uint8Array, grant: Grant): boolean {
  const list = partsOf(key)?.[0]
  // A fast path: this runs for every request, and most grants end with the name of the list.
  if (list === undefined || (grant.listBytes === undefined && !endsInsideScope(list, grant)))
    return false
  if (!isLogName(toMapKey(list))) return missesList(list, grant)
  const document = documentOf(key)
  // A truncated path does not tell the document's list.
  if (document === undefined) return grant.listBytes !== undefined
  const listOfDocument = partsOf(document)?.[0]
  return listOfDocument !== undefined && missesList(listOfDocument, grant)
}

/** True for a grant that opens presence channels (*rooms*), and so covers no stored key. */
export function isForRooms({ prefix }: Grant): boolean {
  return isRoomKey(prefix) || equalBytes(prefix, allRooms)
}

function pathOf(key: Uint8Array): Uint8Array {
  const parts = partsOf(key)
  return parts === undefined ? key : concatBytes(parts[0], Uint8Array.of(SLASH), parts[1])
}

/** The grants that cover a key, the narrowest last. */
export function grantsOverKey(grants: readonly Grant[], key: Uint8Array): readonly Grant[] {
  return [...grantsOver(grants, pathOf(key)), ...exactGrantsOf(grants, key)].filter(
    grant => !isForRooms(grant) && !missesListOf(key, grant)
  )
}

export function exactGrantsOf(grants: readonly Grant[], key: Uint8Array): readonly Grant[] {
  const { byKey } = indexOf(grants)
  return byKey.size === 0 ? [] : (byKey.get(toMapKey(key)) ?? [])
}

/**
 * The grants whose prefix begins a path. It looks up each place where a prefix may end, so it costs
 * the same however many grants there are.
 */
export function grantsOver(grants: readonly Grant[], path: Uint8Array): readonly Grant[] {
  const { byPrefix, lengths } = indexOf(grants)
  const name = toMapKey(path)
  const found: Grant[] = []
  // The empty prefix does not cover the accounts. A page that may read everything must still get no
  // password hash and no token.
  const shortest = name.startsWith(accountsPrefix) ? 1 : 0
  for (let length = shortest; length <= path.length; length++) {
    // A prefix covers a path only if it ends at a separator: just after a slash, or just before a
    // slash or a colon. So `tasks` covers `tasks/1` and `tasks:home/1`, but not `tasks2/1`. The
    // empty prefix and the whole path always count as ending at a separator.
    const last = length === 0 ? SLASH : path[length - 1]
    const next = length === path.length ? SLASH : path[length]
    const isAtSeparator = last === SLASH || next === SLASH || next === COLON
    if (isAtSeparator && lengths.has(length))
      found.push(...(byPrefix.get(name.slice(0, length)) ?? []))
  }
  return found
}

interface GrantIndex {
  readonly byPrefix: ReadonlyMap<string, readonly Grant[]>
  /** The exact grants, which are not in `byPrefix`. */
  readonly byKey: ReadonlyMap<string, readonly Grant[]>
  /**
   * The lengths of the prefixes. A key that is full of separators must not cost a lookup for each.
   */
  readonly lengths: ReadonlySet<number>
  readonly hasItemLimits: boolean
  readonly hasLabels: boolean
}

const indexes = new WeakMap<readonly Grant[], GrantIndex>()

/** Builds the index of a ticket's grants at the first call, and caches it. */
export function indexOf(grants: readonly Grant[]): GrantIndex {
  const known = indexes.get(grants)
  if (known !== undefined) return known
  const byPrefix = new Map<string, readonly Grant[]>()
  const byKey = new Map<string, readonly Grant[]>()
  for (const grant of grants) {
    const map = grant.exact ? byKey : byPrefix
    const name = toMapKey(grant.prefix)
    map.set(name, (map.get(name) ?? []).concat(grant))
  }
  const index = {
    byPrefix,
    byKey,
    lengths: new Set(grants.map(({ prefix }) => prefix.length)),
    hasItemLimits: grants.some(({ itemsMax }) => itemsMax !== undefined),
    hasLabels: grants.some(({ label }) => label !== undefined)
  }
  indexes.set(grants, index)
  return index
}
