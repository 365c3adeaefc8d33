/**
 * Access control for presence channels, or *rooms*: which of them a client's grants (`grants.ts`)
 * let it read or publish to. Only servers check that, so it is kept out of a page's first script.
 */
import { documentOf } from '../document-log.ts'
import { isLogEnding } from '../log-keys.ts'
import { itemKey, partsOf } from '../ring/two-part-key.ts'
import { roomKey } from '../room-key.ts'
import {
  allRooms,
  exactGrantsOf,
  grantsAdding,
  grantsKey,
  grantsOver,
  isForRooms,
  SLASH,
  type Grant,
  type Right
} from './grants.ts'

/**
 * True if the grants give this right in the room. There are two ways: a grant for rooms names it,
 * or an ordinary grant covers the stored key that has the room's name. So whoever may read the key
 * `hall` also sees who is in the room `hall`.
 */
export function grantsRoom(grants: readonly Grant[], right: Right, room: Uint8Array): boolean {
  const key = storedKeyOf(room)
  // A client publishes only its own state in a room. So any write grant is enough, even one that is
  // limited to the holder's own entries (`grantsAdding`).
  const isCovered = right === 'read' ? grantsKey(grants, right, key) : grantsAdding(grants, key)
  return isCovered || grantsRoomKey(grants, right, roomKey(room))
}

/**
 * The cursors of an entry's Yjs document are in a room that has the name of the document's log.
 * That room counts as an item of the log, so it is open only to those who may open the entry's list.
 */
function storedKeyOf(room: Uint8Array): Uint8Array {
  const edit = itemKey(room, Uint8Array.of(SLASH))
  const document = documentOf(edit)
  return document !== undefined && partsOf(document) !== undefined ? edit : room
}

/**
 * True if `key` is the key of a room that a grant for rooms opens. `:presence:hall` opens the room
 * `hall`, `:presence:hall/` the rooms whose names begin with `hall/`, and `:presence` all. The
 * cursors of the Yjs document `hall` are shared in a room whose name adds the ending `:@yjs`, and
 * the grant for `hall` opens that room too.
 */
function grantsRoomKey(grants: readonly Grant[], right: Right, key: Uint8Array): boolean {
  // Each grant that gets here has a prefix that `key` begins with, so lengths tell the cases apart.
  const opens = ({ prefix }: Grant): boolean => {
    const isThisRoom = prefix.length === key.length
    const isAllRooms = prefix.length === allRooms.length
    const isParent = prefix.at(-1) === SLASH
    return isThisRoom || isAllRooms || isParent || isLogEnding(key.subarray(prefix.length))
  }
  return [...grantsOver(grants, key), ...exactGrantsOf(grants, key)].some(
    grant => isForRooms(grant) && opens(grant) && grant[right]
  )
}
