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
 * Returns the record at the link `invite`, with its storage marked for that treatment, which is
 * called *setting it aside*. `invite` must be a link that the device has never had.
 *
 * The device's present link, and the earlier links in `replaces`, are recorded as *abandoned*.
 * `movedTo` takes no data along from an abandoned link. Cy's devices share that list, so her
 * laptop, which may be at any of those links, leaves its data behind too.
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
