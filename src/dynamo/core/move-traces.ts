/**
 * What a move leaves at its source, so that a concurrent edit can follow the entry
 * (`store/peer/collections/README.md`). There are two traces, and both last `moveFollowedMs`:
 *
 * - The tombstone says that it is that of a move. It has no payload, so it says that by an expiry
 *   that no write can name. A peer that does not know this sees the delete of an expired value.
 * - The *forwarding address* says where the entry went. It has the entry's id, in a list that is
 *   named after the entry's list, so a grant for the entry covers it too.
 */

/** The `expiresAtMs` of a move's tombstone. */
export const moveTombstone = {
  /** Edits follow the entry. */
  followed: 1,
  /** The entry has gone to other users, such as another team, and has left no address. */
  closed: 2
} as const

export function isMoveTombstone({
  value,
  expiresAtMs
}: {
  readonly value: unknown
  readonly expiresAtMs?: number | undefined
}): boolean {
  const isKind = expiresAtMs === moveTombstone.followed || expiresAtMs === moveTombstone.closed
  return isKind && value === undefined
}

/** In a scope, a backslash only escapes itself or a colon. So `in()` never gives such a name. */
const addressesSuffix = String.raw`:\@moved.1`

/** The list with the forwarding addresses of the entries of `list`. */
export const addressListOf = (list: string): string => list + addressesSuffix

export const isAddressList = (list: string): boolean => list.endsWith(addressesSuffix)
