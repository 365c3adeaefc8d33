/**
 * The guest's side of an invitation. Her device opens the *offer* in the invitation's register, and
 * replaces it by a *claim* with her own public key (`invitation-register.ts`). It takes three steps:
 *
 * 1. Store the claim, its key and the offered link on the device, as a *pending claim*.
 * 2. Write the claim by a compare-and-swap. The link is used only if the register has this claim.
 * 3. Add the group to the device, and delete the pending claim.
 *
 * After a crash, the next start or the next opening of the link goes on from the pending claim. So
 * nobody is left with a used invitation and no group.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { usesLink } from '../../../store/peer/left-links.ts'
import type { KnownGroup, PendingClaim, PeopleHost } from '../records/host.ts'
import type { InvitationFields } from './invitation-link.ts'
import { entriesIn, isOpenIn, type InvitationAddress } from '../formats/invitation-list.ts'
import {
  claimOf,
  InvitationRegister,
  secretsOf,
  termsOf,
  type InvitationState,
  type Terms
} from './invitation-register.ts'
import {
  groupWithId,
  hasLeft,
  membershipOf,
  movedTo,
  ownIdIn,
  rosterOf,
  withGroup,
  withKeys,
  withMembership
} from '../records/membership.ts'
import { newKeyPair, type KeyPair } from '../keys/person-key.ts'
import { attemptsMax, busyError } from '../formats/register.ts'
import { newestRoster } from '../rosters/roster-chain.ts'
import { checkRoster } from '../rosters/roster-sync.ts'
import { linkIdOf, rankIn, roleRanks, type Ending } from '../formats/roster.ts'
import { movedAside } from '../records/set-aside.ts'
import { isSameJson } from '../../../dynamo/core/json-shapes.ts'

const pendingClaimsMax = 16
const groupsMax = 1000

/** Claims an invitation, and resolves to the id of its group on this device. */
export async function acceptInvitation(
  host: PeopleHost,
  { secret, relay }: InvitationFields
): Promise<string> {
  const { guest, access } = secretsOf(secret)
  const register = new InvitationRegister(host, { access, relay })
  const joined = (await host.groups.read()).find(group => hasJoinedBy(group, guest.id))
  if (joined !== undefined) return joined.id
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const reading = await register.read()
    const { document: found } = reading
    if (found?.state !== 'open') return finishOrRefuse(host, guest.id, found)
    const terms = termsOf(found, guest)
    if (terms === undefined) throw endedError('withdrawn')
    const known = await placeOf(host, terms.invite)
    if (known.kind === 'present' && isForAnother(known.group, guest.id, terms))
      return known.group.id
    if (known.kind === 'outdated') throw notReadyError()
    if (host.environment.wallMs() >= terms.expiresAtMs) throw endedError('expired')
    const key = known.kind === 'present' ? ownKeyIn(known.group) : undefined
    const confirmed = known.kind === 'removed' && { invite: known.invite, replaces: known.replaces }
    const pending = await storePending(
      host,
      guest,
      { access, relay },
      { ...terms, ...confirmed },
      key
    )
    if (await register.replace(reading, pending.claim)) return addGroup(host, pending)
  }
  throw busyError()
}

/** Adds the groups of the claims that a crash has interrupted. It claims nothing itself. */
export async function resumeClaims(host: PeopleHost): Promise<void> {
  for (const pending of (await host.person.read()).claims ?? []) {
    const { document: found } = await new InvitationRegister(host, pending).read()
    if (isSameJson(found, pending.claim)) await addGroup(host, pending)
    else if (found !== undefined && found.state !== 'open') await dropPending(host, pending.id)
  }
}

/**
 * Puts this person's claim back if a relay has lost it before an owner saw it. Call it only while the
 * group's link is current, so that a removed person's page asks for nothing.
 */
export async function keepClaim(host: PeopleHost, id: string): Promise<void> {
  const group = await groupWithId(host, id)
  const { invitation } = membershipOf(group)
  if (invitation === undefined || !isOpenIn(rosterOf(group), invitation.id)) return
  const register = new InvitationRegister(host, invitation)
  const reading = await register.readLeniently()
  if (!isSameJson(reading.document, invitation.claim))
    await register.replace(reading, invitation.claim)
}

function hasJoinedBy(group: KnownGroup, invitationId: string): boolean {
  const { invitation, link } = membershipOf(group)
  return invitation?.id === invitationId && (link.isRemoved !== true || link.isAwaited === true)
}

/** Handles a register without an offer. Its claim may be one of this person's. */
async function finishOrRefuse(
  host: PeopleHost,
  invitationId: string,
  found: Exclude<InvitationState, { state: 'open' }> | undefined
): Promise<string> {
  if (found === undefined) throw notReadyError()
  const pending = (await host.person.read()).claims?.find(({ claim }) => isSameJson(claim, found))
  if (pending !== undefined) return addGroup(host, pending)
  await dropPending(host, invitationId)
  if (found.state !== 'claimed') throw endedError(found.state)
  const own = (await host.groups.read()).find(group => {
    const { keys, link } = membershipOf(group)
    return !link.isRemoved && keys.some(({ id }) => id === found.person)
  })
  if (own === undefined) throw endedError('used')
  return own.id
}

/**
 * Says how an offered link relates to the groups of this device.
 *
 * - `present`: the person is in that group already.
 * - `removed`: she was removed, and the group's rosters confirm that `invite` is its current link.
 * - `outdated`: she was removed, and an owner has yet to renew the offer.
 * - `new`: no group is known to be that of the link.
 */
type Place =
  | {
      readonly kind: 'present' | 'removed'
      readonly group: KnownGroup
      readonly invite: Invite
      readonly replaces?: readonly string[]
    }
  | { readonly kind: 'outdated' | 'new' }

async function placeOf(
  host: PeopleHost,
  offered: Invite,
  confirmed?: readonly string[]
): Promise<Place> {
  const link = linkIdOf(offered)
  const originOf = ({ firstCluster, cluster }: Invite): string => firstCluster ?? cluster
  const related = (await host.groups.read()).filter(
    group => originOf(group.invite) === originOf(offered) || usesLink(group, offered)
  )
  for (const { id } of related) {
    const { group, reader } = await relatedGroup(host, id, offered)
    const isAtLink = linkIdOf(group.invite) === link
    const hasHadLink = isAtLink || hasLeft(group, offered) || usesLink(group, offered)
    // Anybody who has had a link can make an invitation, so only its secret is taken on trust. The
    // owner and the relays are those that the device knows already, or that a roster names.
    const { secret, cluster } = offered
    if (!membershipOf(group).link.isRemoved) {
      if (!hasHadLink) continue
      const gainsWriting = isAtLink && isReadOnly(group.invite)
      const invite = gainsWriting ? { ...group.invite, secret, cluster } : group.invite
      return { kind: 'present', group, invite }
    }
    const { roster } = (await newestRoster(reader, group)) ?? {}
    const isReplaced = roster?.replaces.includes(link) === true
    // The link has changed since her claim. She waits at the claimed link, as any guest does.
    if (isReplaced && confirmed && !hasHadLink)
      return { kind: 'removed', group, invite: offered, replaces: confirmed }
    if (hasHadLink || isReplaced) return { kind: 'outdated' }
    if (roster?.link !== link) continue
    const invite = { ...offered, roster: roster.owner, relays: roster.relays }
    return { kind: 'removed', group, invite, replaces: roster.replaces }
  }
  return { kind: 'new' }
}

/**
 * Brings a group's record up to date, and says through which host its later rosters can be read.
 *
 * The group may have left the relays that this device knows, which may be off by now. Then the rosters
 * are read at the offered relays. Anybody can name those, so the record does not follow them.
 */
async function relatedGroup(
  host: PeopleHost,
  id: string,
  offered: Invite
): Promise<{ readonly group: KnownGroup; readonly reader: PeopleHost }> {
  try {
    return { group: (await checkRoster(host, id)).group, reader: host }
  } catch (error) {
    const group = await groupWithId(host, id)
    const knownRelays = host.relays ?? group.invite.relays
    const offeredRelays = host.relays ?? offered.relays
    if (offeredRelays.some(relay => knownRelays.includes(relay))) throw error
    return { group, reader: { ...host, relays: offeredRelays } }
  }
}

/**
 * True if a person of the group must not use this invitation up: she has made it herself and tries its
 * link, or it would lower her role. Anybody else claims it, or she could use it after her removal.
 */
function isForAnother(group: KnownGroup, invitationId: string, { role }: Terms): boolean {
  const [roster, self] = [rosterOf(group), ownIdIn(group) ?? '']
  if (entriesIn(roster).some(({ id, inviter }) => id === invitationId && inviter === self))
    return true
  const byLink = roleRanks[isReadOnly(group.invite) ? 'viewer' : 'member']
  return Math.max(byLink, rankIn(roster, self)) > roleRanks[role]
}

function ownKeyIn(group: KnownGroup): KeyPair | undefined {
  return membershipOf(group).keys.find(({ id }) => id === ownIdIn(group))
}

/** Two tabs that open one link share one key, so whichever wins has claimed it for both. */
async function storePending(
  host: PeopleHost,
  guest: KeyPair,
  address: InvitationAddress,
  { invite, name, token, replaces }: Terms & Pick<PendingClaim, 'replaces'>,
  ownKey: KeyPair | undefined
): Promise<PendingClaim> {
  if ((await host.groups.read()).length >= groupsMax)
    throw new StoreError('ERR_QUOTA', `This device has ${groupsMax} groups. Forget one first.`)
  const { claims = [] } = await host.person.update(person => {
    const earlier = person.claims?.find(({ id }) => id === guest.id)
    const key = earlier?.key ?? ownKey ?? newKeyPair(host.environment)
    const claim = claimOf(key.id, guest, token)
    const pending = {
      id: guest.id,
      ...address,
      claim,
      key,
      invite,
      name,
      ...(replaces && { replaces })
    }
    const others = person.claims?.filter(each => each !== earlier) ?? []
    return { ...person, claims: [pending, ...others].slice(0, pendingClaimsMax) }
  })
  return claims[0] as PendingClaim
}

async function addGroup(host: PeopleHost, pending: PendingClaim): Promise<string> {
  const { key, invite, name, replaces, ...invitation } = pending
  const place = await placeOf(host, invite, replaces)
  const isJoined = (group: KnownGroup): boolean =>
    membershipOf(group).invitation?.id === invitation.id
  const asGuest = (group: KnownGroup): KnownGroup =>
    withMembership(withKeys(group, [key]), { invitation })
  const groups = await host.groups.update(known => {
    // Another tab may have added the group, or have moved it, since `placeOf` looked.
    if (known.some(isJoined)) return known
    const isPlaced = (group: KnownGroup): boolean =>
      'group' in place ? group.id === place.group.id : usesLink(group, invite)
    const latest = known.find(isPlaced)
    if (latest !== undefined) return withGroup(known, asGuest(atPlace(latest, place)))
    const id = toHex(host.environment.randomBytes(8))
    return [...known, asGuest({ id, name: '', invite, movingFrom: [] })]
  })
  await host.person.update(person =>
    person.name.version === 0 ? { ...person, name: { text: name, version: 1 } } : person
  )
  await dropPending(host, invitation.id)
  return (groups.find(isJoined) as KnownGroup).id
}

/** Moves a known group to the offered link. A removed person's unsent edits do not come along. */
function atPlace(group: KnownGroup, place: Place): KnownGroup {
  if (!('group' in place)) return group
  const { cluster } = group.invite
  if (cluster !== place.group.invite.cluster || cluster === place.invite.cluster) return group
  return place.kind === 'removed'
    ? movedAside(group, place.invite, place.replaces)
    : movedTo(group, place.invite)
}

async function dropPending(host: PeopleHost, invitationId: string): Promise<void> {
  await host.person.update(({ claims = [], ...person }) => {
    const others = claims.filter(({ id }) => id !== invitationId)
    return others.length === 0 ? person : { ...person, claims: others }
  })
}

const endings: Readonly<Record<Ending, string>> = {
  used: 'This invitation has been used already, perhaps in another browser.',
  withdrawn: 'This invitation was withdrawn.',
  expired: 'This invitation has expired.'
}

function endedError(ending: Ending): StoreError {
  return new StoreError('ERR_INVITE', `${endings[ending]} Ask for a new one.`, {
    details: { invitation: ending }
  })
}

function notReadyError(): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    'This invitation is not ready at the relay. Open the link again once an owner has opened the group.'
  )
}
