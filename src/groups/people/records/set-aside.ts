/**
 * Moves a group's record to a new link without its data. That is for a member who becomes a viewer,
 * and for a removed person who is invited again: her edits must not arrive unasked. The next start
 * *sets them aside* in the record (`unsent-edits.ts`), deletes the old storage, and begins empty.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { KnownGroup } from './host.ts'
import { boundedUnion, membershipOf, movedTo, rosterOf, withMembership } from './membership.ts'
import { linkIdOf } from '../formats/roster.ts'

/**
 * Works like `movedTo`, and keeps no storage. `invite` must be a link that the group has never had.
 * The links that it `replaces` become *abandoned*, which tells the person's other devices to do the
 * same. Such a device may be at a link that this one has skipped.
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
