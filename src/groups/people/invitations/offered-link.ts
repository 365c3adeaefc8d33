/**
 * Works out whether the invite link in an invitation belongs to a group that the guest's device
 * knows already (`invitation-claim.ts`).
 *
 * Ada has removed Ben, and later invites him again. His device still has the group under its old
 * link, and must move that record to the offered link. But an offer is no proof. Eve, who was
 * removed too, can make an invitation to a link of her own that claims to continue the group. So
 * the device trusts only the group's *rosters*, the owners' signed announcements of each new link.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { checkRoster, followAtRelays } from '../rosters/roster-sync.ts'
import { groupWithId, hasLeft, membershipOf } from '../records/membership.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { linkIdOf } from '../formats/roster.ts'
import { newestRoster } from '../rosters/roster-chain.ts'
import { usesLink } from '../../../store/peer/left-links.ts'

/**
 * The standing of the guest, Ben, in the group of an offered link. `invite` is the link to use.
 *
 * - `present`: he is in that group already.
 * - `removed`: he was removed, and the rosters confirm the offered link. `replaces` has the ids of
 *   the links before it.
 * - `outdated`: he was removed, and the offered link is an old one. An owner has yet to renew the
 *   offer.
 * - `new`: no group on this device is known to be that of the link.
 */
export type Standing =
  | {
      readonly kind: 'present' | 'removed'
      readonly group: KnownGroup
      readonly invite: Invite
      readonly replaces?: readonly string[]
    }
  | { readonly kind: 'outdated' | 'new' }

/**
 * Finds the guest's standing in the group of the `offered` link.
 *
 * It is called twice: before Ben *claims* the invitation, which uses it up, and again before his
 * device joins. Say that Ada replaces the link between the two calls. The offered link is then an
 * old one, but `outdated` would leave Ben with a used invitation and no group.
 *
 * So the second call passes the `replaces` that the first has returned, as `confirmedReplaces`.
 * That argument says that the rosters had confirmed the offered link when he claimed it, and he
 * then still gets the standing `removed`.
 */
export async function standingOf(
  host: PeopleHost,
  offered: Invite,
  confirmedReplaces?: readonly string[]
): Promise<Standing> {
  // The cluster name of a group's first link stays in all its later links. Anybody can copy it into
  // an offer, so it only selects the groups to check.
  const firstClusterOf = ({ firstCluster, cluster }: Invite): string => firstCluster ?? cluster
  const candidates = (await host.groups.read()).filter(
    group => firstClusterOf(group.invite) === firstClusterOf(offered) || usesLink(group, offered)
  )
  for (const { id } of candidates) {
    const { group, reader } = await refreshedGroup(host, id, offered)
    const standing = membershipOf(group).link.isRemoved
      ? await standingOfRemoved(reader, group, offered, confirmedReplaces)
      : standingOfPresent(group, offered)
    if (standing !== undefined) return standing
  }
  return { kind: 'new' }
}

/** Returns `undefined` if the offered link is none of this group's. */
function standingOfPresent(group: KnownGroup, offered: Invite): Standing | undefined {
  if (!hasHadLink(group, offered)) return undefined
  // A viewer may be offered the writable form of her link. She takes only its secret, and keeps the
  // owner and the relays that she knows, because anybody who has the link can make an offer.
  const gainsWriting = linkIdOf(group.invite) === linkIdOf(offered) && isReadOnly(group.invite)
  const { secret, cluster } = offered
  const invite = gainsWriting ? { ...group.invite, secret, cluster } : group.invite
  return { kind: 'present', group, invite }
}

/** Resolves to `undefined` if the offered link is none of this group's. */
async function standingOfRemoved(
  reader: PeopleHost,
  group: KnownGroup,
  offered: Invite,
  confirmedReplaces: readonly string[] | undefined
): Promise<Standing | undefined> {
  const link = linkIdOf(offered)
  const { roster } = (await newestRoster(reader, group)) ?? {}
  if (hasHadLink(group, offered)) return { kind: 'outdated' }
  if (roster?.replaces.includes(link) === true) {
    if (confirmedReplaces === undefined) return { kind: 'outdated' }
    // The link has changed since Ben claimed the invitation. He waits at the claimed link until an
    // owner lists him in a roster.
    return { kind: 'removed', group, invite: offered, replaces: confirmedReplaces }
  }
  if (roster?.link !== link) return undefined
  // The owner and the relays come from the signed roster, and not from the offer.
  const invite = { ...offered, roster: roster.owner, relays: roster.relays }
  return { kind: 'removed', group, invite, replaces: roster.replaces }
}

function hasHadLink(group: KnownGroup, offered: Invite): boolean {
  const isCurrent = linkIdOf(group.invite) === linkIdOf(offered)
  return isCurrent || hasLeft(group, offered) || usesLink(group, offered)
}

/**
 * Brings the device's record of the group up to date with the rosters, and returns it. It also
 * returns `reader`, the `PeopleHost` (the device's access to relays) through which the caller
 * should read further rosters. Normally that is `host` itself.
 *
 * The group may have changed relays since Ben's removal, and the relays that he knows may be off.
 * So if those do not lead to the offered link, and the offer names only other relays, the rosters
 * are read there, and `reader` uses the offered relays.
 */
async function refreshedGroup(
  host: PeopleHost,
  id: string,
  offered: Invite
): Promise<{ readonly group: KnownGroup; readonly reader: PeopleHost }> {
  const [checked] = await Promise.allSettled([checkRoster(host, id)])
  const group = await groupWithId(host, id)
  const relays = host.relays ?? offered.relays
  const sharesRelay = relays.some(relay => (host.relays ?? group.invite.relays).includes(relay))
  if (checked.status === 'rejected') {
    if (sharesRelay) throw checked.reason
  } else if (sharesRelay || hasHadLink(group, offered) || membershipOf(group).link.isRemoved)
    return { group, reader: host }
  return { group: await followAtRelays(host, id, relays), reader: { ...host, relays } }
}
