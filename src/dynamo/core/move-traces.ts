/**
 * Ada moves an entry to another list, while Ben edits it offline at its old place. This file
 * defines the two *traces* that her move leaves at the old place, by which his edit can follow the
 * entry (`store/peer/collections/README.md`). Both last `moveFollowedMs`.
 *
 * - The tombstone is marked as that of a move. A tombstone has no payload, so the mark is an
 *   `expiresAtMs` of 1 to 5, which no ordinary write can have. A peer of 0.10.0 takes it for the
 *   delete of an expired value.
 * - The *forwarding address* is a second key, whose value says where the entry went. That key has
 *   the entry's id, in a list that is named after the entry's list, so a grant for the entry covers
 *   it too (`forwarding-address.ts`).
 *
 * An entry is either of a *data type* (a CRDT), or the value of a *codec*, which is opaque bytes.
 */
import { isAboutExpiry } from './versions/overdue.ts'
import type { Sibling } from './versions/record.ts'

/** The marks of a move's tombstone, which it has as its `expiresAtMs`. */
export const moveTombstone = {
  /** The entry is of a data type, and edits follow it. */
  followed: 1,
  /**
   * A server refuses the edits that have missed the move. The entry has gone to other users, for
   * example, or to a collection whose type lacks some of its fields.
   */
  closed: 2,
  /** The entry is the value of a codec, and edits follow it. */
  ofCodec: 3,
  /**
   * For a move of either kind that had missed another write. A server has refused its tombstone
   * once, and the mover's device has since joined the copies, as far as it may.
   */
  resent: 4,
  resentClosed: 5
} as const

export function isMoveTombstone({
  value,
  expiresAtMs = 0
}: {
  readonly value: unknown
  readonly expiresAtMs?: number | undefined
}): boolean {
  const isMark = expiresAtMs >= moveTombstone.followed && expiresAtMs <= moveTombstone.resentClosed
  return isMark && value === undefined
}

/**
 * Returns the tombstone among `siblings` of a move that `edit` has missed. Ada's move and Ben's edit
 * supersede a common write, the entry that both have read. If Ben has created a new entry under the
 * same id, they have no such write.
 */
export function moveMissedBy(edit: Sibling, siblings: readonly Sibling[]): Sibling | undefined {
  if (edit.value === undefined) return undefined
  return siblings.find(each => isMoveTombstone(each) && supersedeCommonWrite(each, edit))
}

export function supersedeCommonWrite(one: Sibling, other: Sibling): boolean {
  // `superseded` may also have markers (`isAboutExpiry`), which are no writes.
  return one.superseded.some(
    write =>
      !isAboutExpiry(write) && other.superseded.some(({ request }) => request === write.request)
  )
}

/**
 * Like {@link moveMissedBy}, but only for the move of a codec's value. Here `edit` has also missed
 * the move if one replica has stored first `edit` and then the tombstone, as their dots show.
 * `edit` was then a sibling of the moved value, and the move has left it behind.
 */
export function codecMoveMissedBy(
  edit: Sibling,
  siblings: readonly Sibling[]
): Sibling | undefined {
  const marked = siblings.filter(({ expiresAtMs }) => expiresAtMs === moveTombstone.ofCodec)
  const cameAfterEdit = ({ dot, value }: Sibling): boolean =>
    value === undefined && dot.actor === edit.dot.actor && dot.counter > edit.dot.counter
  return moveMissedBy(edit, marked) ?? (edit.value && marked.find(cameAfterEdit))
}

/** The place of an entry. */
export type EntryPath = readonly [list: string, id: string]

export function isEntryPath(given: unknown): given is EntryPath {
  return Array.isArray(given) && given.length === 2 && given.every(part => typeof part === 'string')
}
