/**
 * Moves a device's record of a group to a new invite link, and leaves the device's data behind.
 *
 * Ada has removed Cy, and later invites her again. Cy's storage may have edits from after her
 * removal, which must not reach the group unasked. So the next start copies her unsent edits out of
 * that storage (`../edits/unsent-edits.ts`), deletes it, and begins with an empty one.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { KnownGroup } from './host.ts'
import { boundedUnion, membershipOf, movedTo, rosterOf, withMembership } from './membership.ts'
import { linkIdOf } from '../formats/roster.ts'

/**
 * Returns the group's record, moved to the link `invite`. The record marks the old storage as *set
 * aside*, so that the next start saves its unsent edits and deletes it. `invite` must be a link
 * that the device has never had.
 *
 * The mark comes from a list of *abandoned* links. This function adds the device's present link to
 * that list, and the earlier links in `replaces`. `movedTo`, the ordinary move to a new link, takes
 * no data along from an abandoned link. Cy's devices share the list, so her laptop, which may be at
 * any of those links, leaves its data behind too.
 */
export function movedAside(
  group: KnownGroup,
  invite: Invite,
  replaces: readonly string[] = rosterOf(group)?.replaces ?? []
): KnownGroup {
  const links = [linkIdOf(group.invite), ...replaces]
  const abandoned = boundedUnion(links, membershipOf(group).abandoned ?? [])
  return movedTo(withMembership(group, { abandoned }), invite)
}
