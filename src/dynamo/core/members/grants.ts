/**
 * Access control by key prefix: which keys a client may read and write.
 *
 * A grant names a prefix of paths. The path of a plain key is the key, and that of `[list, item]`
 * is `list/item`. A prefix ends only at a separator, `/` or `:`, so `user:4` covers `user:4/cart`
 * and `['user:4', 'cart']`, and nothing of `user:42`. A slash inside a list's scope is no separator,
 * so it does not cover the list `user:4/x` either. Nor does a grant for that list cover the item
 * `['user:4', 'x']`, which has the same path (`listBytes` in `grant-lookup.ts`).
 *
 * Three kinds of grant cover less. An exact grant covers one key. A grant for rooms, such as
 * `:presence:hall`, covers no key and no list. A grant for own entries lets its holder write only
 * the items that end in her *author suffix*, such as `~ada`, which is the grant's field `ending`.
 * So the key proves the author, and no value has to be read.
 */
import { equalBytes, toMapKey } from '../bytes/bytes.ts'
import { entryOfWrite } from '../log-keys.ts'
import { isAddressList } from '../forwarding-address.ts'
import { partsOf } from '../ring/two-part-key.ts'
import {
  grantsOver,
  grantsOverKey,
  indexOf,
  isForRooms,
  missesList,
  type Grant
} from './grant-lookup.ts'

export {
  accountsPrefix,
  allRooms,
  endsInsideScope,
  exactGrantsOf,
  grantsList,
  grantsOver,
  isForRooms,
  SLASH,
  type Grant
} from './grant-lookup.ts'

export type Right = 'read' | 'write'

const TILDE = 0x7e

export function grantsKey(grants: readonly Grant[], right: Right, key: Uint8Array): boolean {
  return grantsOverKey(grants, key).some(grant => {
    if (right === 'read') return grant.read
    return grant.write && (grant.ending === undefined || isOwn(key, grant.ending))
  })
}

/**
 * Returns true if a grant allows writing at this key, even if only the holder's own entries. That
 * is enough for things that are always the holder's own: her state in a presence room, and the
 * files that she uploads.
 */
export function grantsAdding(grants: readonly Grant[], key: Uint8Array): boolean {
  return grantsOverKey(grants, key).some(({ write }) => write)
}

/**
 * True if the entry that a write of `key` changes has the author suffix `ending`, such as `~ada`.
 */
function isOwn(key: Uint8Array, ending: Uint8Array): boolean {
  const id = entryOfWrite(key)
  const hasSuffix = (name: Uint8Array): boolean => equalBytes(name.subarray(-ending.length), ending)
  // The edits of a Yjs document are the items of a list, its *log*, and `id` is then the id of the
  // document. The item's own id is checked too. Otherwise Ada could add an item that ends in `~ben`
  // to her document's log, and whoever reads that log as a list would take it for Ben's.
  const item = partsOf(key)?.[1] ?? key
  return id !== undefined && hasSuffix(id) && (!item.includes(TILDE) || hasSuffix(item))
}

/**
 * The item limit of the list that contains this key, if any. Of the grants that set a limit, the
 * one with the longest prefix counts.
 */
export function itemsMaxOf(grants: readonly Grant[], key: Uint8Array): number | undefined {
  const list = indexOf(grants).hasItemLimits ? partsOf(key)?.[0] : undefined
  // An entry that is moved leaves a *forwarding address* in a list of such addresses
  // (`../move-traces.ts`). That list has no limit: a list of ten items may have had more than ten
  // moves, and the addresses expire by themselves.
  if (list === undefined || isAddressList(toMapKey(list))) return undefined
  // `grantsOverKey` puts the grant with the longest prefix last.
  return grantsOverKey(grants, key).findLast(({ itemsMax }) => itemsMax !== undefined)?.itemsMax
}

/** True if `after` lets its holder read all keys that `before` did. */
export function keepsReading(before: readonly Grant[], after: readonly Grant[]): boolean {
  return before
    .filter(grant => grant.read && !isForRooms(grant))
    .every(grant =>
      grant.exact ? grantsKey(after, 'read', grant.prefix) : readsAllUnder(after, grant)
    )
}

function readsAllUnder(grants: readonly Grant[], { prefix, listBytes }: Grant): boolean {
  const isForSameLists = (grant: Grant): boolean =>
    listBytes === undefined
      ? grant.listBytes === undefined
      : !missesList(prefix.subarray(0, listBytes), grant)
  return grantsOver(grants, prefix).some(
    grant => grant.read && !isForRooms(grant) && isForSameLists(grant)
  )
}

/**
 * True if a grant has a *label*, which tells the app's validator who the holder is. Writes under
 * such a ticket must be validated, so a server without a validator takes none.
 */
export function hasLabels(grants: readonly Grant[]): boolean {
  return indexOf(grants).hasLabels
}
