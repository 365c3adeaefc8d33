/**
 * Moves a device's record of a group to a new invite link, and leaves the device's data behind.
 *
 * Ada has removed Cy, and later lets her in again. Cy's storage may have edits from after the
 * removal, which must not reach the group unasked. So that storage is *set aside*: the next start
 * saves Cy's unsent edits without sending them (`../edits/unsent-edits.ts`), deletes the storage,
 * and begins with an empty one.
 *
 * To bring that about, the record lists Cy's old links as *abandoned*. `movedTo`, which makes every
 * move to a new link, sets the storage aside if it moves from an abandoned link. Cy's devices share
 * the list. Her laptop may still be at an earlier link than her phone, so the earlier links are
 * listed too, and the laptop also leaves its data behind.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { KnownGroup } from './host.ts'
import { withoutLostKeys } from './lockout-keys.ts'
import {
  boundedUnion,
  membershipOf,
  movedTo,
  rosterOf,
  withKeyState,
  withMembership
} from './membership.ts'
import { isOut, isShutOut } from './removal.ts'
import { linkIdOf } from '../formats/roster.ts'

/**
 * Returns the group's record, moved to `invite`, which must be a link that the device has never
 * had. It abandons the device's present link, and those in `replaces`, which has the ids of the
 * group's earlier links.
 */
export function movedAside(
  group: KnownGroup,
  invite: Invite,
  replaces?: readonly string[]
): KnownGroup {
  return movedTo(withAbandonedLinks(group, replaces), invite)
}

/** Returns the record of a person who was out, moved to the link with which she joins again. */
export function movedBack(
  group: KnownGroup,
  invite: Invite,
  replaces?: readonly string[]
): KnownGroup {
  return movedTo(readyToReturn(group, replaces), invite)
}

/**
 * Leaves behind what a person who is out must not bring back: the keys of a lost device, and her
 * edits. If nobody has decided that she is out, her edits come along (`removal.ts`).
 */
export function readyToReturn(group: KnownGroup, replaces?: readonly string[]): KnownGroup {
  if (!isOut(group)) return group
  const marked = isShutOut(group) ? withAbandonedLinks(group, replaces) : group
  return withKeyState(marked, withoutLostKeys(membershipOf(group)))
}

/** Lists the device's present link as abandoned, and the links in `replaces`. */
function withAbandonedLinks(
  group: KnownGroup,
  replaces: readonly string[] = rosterOf(group)?.replaces ?? []
): KnownGroup {
  const links = [linkIdOf(group.invite), ...replaces]
  return withMembership(group, {
    abandoned: boundedUnion(links, membershipOf(group).abandoned ?? [])
  })
}
