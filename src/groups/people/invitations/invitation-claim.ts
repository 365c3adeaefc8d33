/**
 * The guest's side of an invitation. Two links are involved. The *invitation* is a link that admits
 * one person, by giving her the *group's link*. The code calls the group's link `invite`. It has
 * the secret that the members share, the group's relays, and the id of its owner. That owner signs
 * the *roster*, which lists the group's people and announces each new link.
 *
 * Ada has invited Ben. The invitation leads to a compare-and-swap *register* at a relay
 * (`invitation-register.ts`), in which Ada has left an *offer* with the group's link. Ben's device
 * reads the offer, and replaces it by a *claim* with his public key. Then nobody else can use the
 * invitation. When an owner next opens the group, her device reads the claim, and adds Ben to the
 * roster. Ben's device takes three steps:
 *
 * 1. Store the claim, Ben's key pair and the group's link on the device, as a *pending claim*.
 * 2. Write the claim by a compare-and-swap. The device goes on only if the register has this claim.
 * 3. Add the group to the device, and delete the pending claim.
 *
 * After a crash, the next start or the next opening of the invitation goes on from the pending
 * claim. So Ben is never left with a used invitation and no group. His device may know the group
 * already, for example because he was removed from it: `offered-link.ts` finds that out.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { usesLink } from '../../../store/peer/left-links.ts'
import type { KnownGroup, PendingClaim, PeopleHost } from '../records/host.ts'
import type { InvitationFields } from './invitation-link.ts'
import {
  invitationEntriesIn,
  isOpenIn,
  type InvitationAddress
} from '../formats/invitation-list.ts'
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
import { rankIn, roleRanks, type Ending } from '../formats/roster.ts'
import { movedBack } from '../records/set-aside.ts'
import { refuseIfLockedOut } from '../rosters/missed-lockout.ts'
import { hasSameJsonText } from '../../../dynamo/core/json-shapes.ts'
import { standingOf, type Standing } from './offered-link.ts'

const pendingClaimsMax = 16
const groupsMax = 1000

/** Claims an invitation, and resolves to the id of its group on this device. */
export async function acceptInvitation(
  host: PeopleHost,
  { secret, relay }: InvitationFields
): Promise<string> {
  // Both are derived from the secret in the invitation. `access` is the secret for reading and
  // writing the register. `guest` is the invitation's key pair, and not Ben's own. It decrypts the
  // offer and signs the claim, and its id is the invitation's id.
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
    // The *standing* says what this device knows of the offered group: Ben is `present` in it, he
    // was `removed`, the offer is `outdated` because the group has a newer link, or the group is
    // `new` here.
    const standing = await standingOf(host, terms.invite)
    if (standing.kind === 'present' && isForAnother(standing.group, guest.id, terms))
      return standing.group.id
    if (standing.kind === 'outdated') throw notReadyError()
    if (register.nowMs >= terms.expiresAtMs) throw endedError('expired')
    if (standing.kind === 'removed') await refuseIfLockedOut(host, standing.group)
    // A person who is in the group claims with her present key, and anybody else with a new one.
    const key = standing.kind === 'present' ? ownKeyIn(standing.group) : undefined
    // Anybody who has the group's link can make an offer. Eve could offer Ben that link with
    // herself as the owner, so that his device follows her rosters. If he is `present`, his device
    // keeps the owner and the relays that it knows. If the group is `new`, the device has no record
    // that Eve could redirect. But if he was `removed`, it is about to move its record of the group
    // to the offered link. So the pending claim then gets `standing.invite` in place of
    // `terms.invite`. That is the same link, with the owner and the relays of the group's signed
    // roster.
    //
    // `replaces` has the ids of the group's earlier links, also from that roster. Ben may have gone
    // on editing under one of them after his removal. The group has never accepted those edits, so
    // his devices must not bring them to the new link (`atOfferedLink`).
    const confirmed = standing.kind === 'removed' && {
      invite: standing.invite,
      replaces: standing.replaces
    }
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
    if (hasSameJsonText(found, pending.claim)) await addGroup(host, pending)
    else if (found !== undefined && found.state !== 'open') await dropPending(host, pending.id)
  }
}

/**
 * Writes this guest's claim again if the relay has lost it. An owner adds the guest to the roster
 * only when she reads that claim, so it is needed for as long as the roster lists the invitation as
 * open.
 *
 * Call it only after a check of the roster has shown that the group's link is current. If Ben has
 * been removed, his device still has the old roster, in which his invitation may be open. Without
 * that check, his page would still ask the relay for his claim, although the page of a removed
 * person should make no request.
 */
export async function keepClaim(host: PeopleHost, id: string): Promise<void> {
  const group = await groupWithId(host, id)
  const { invitation } = membershipOf(group)
  if (invitation === undefined || !isOpenIn(rosterOf(group), invitation.id)) return
  const register = new InvitationRegister(host, invitation)
  const reading = await register.readLeniently()
  if (!hasSameJsonText(reading.document, invitation.claim))
    await register.replace(reading, invitation.claim)
}

/**
 * True if this device has joined the group by this invitation, and is still in it.
 *
 * Say that Ben claims his invitation just as Ada replaces the group's link. Her new roster has no
 * link for him, so his device marks him as removed. But that roster shows his invitation as open,
 * so an owner will add him at her next visit. `isAwaited` marks this case, in which Ben counts as
 * joined.
 */
function hasJoinedBy(group: KnownGroup, invitationId: string): boolean {
  const { invitation, link } = membershipOf(group)
  return invitation?.id === invitationId && (link.isRemoved !== true || link.isAwaited === true)
}

/**
 * Handles a register that has no offer. Resolves to the group's id if the claim there is this
 * person's own, from before a crash or from another of her devices. Otherwise it throws.
 */
async function finishOrRefuse(
  host: PeopleHost,
  invitationId: string,
  found: Exclude<InvitationState, { state: 'open' }> | undefined
): Promise<string> {
  if (found === undefined) throw notReadyError()
  const pending = (await host.person.read()).claims?.find(({ claim }) =>
    hasSameJsonText(claim, found)
  )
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
 * Decides what happens when a person who is in the group already opens an invitation. As a rule she
 * claims it, which uses it up. Otherwise she could save it, and come back by it after her removal.
 *
 * This returns true in the two cases in which the invitation is meant for somebody else, and so
 * stays unclaimed:
 *
 * - She has made the invitation herself, as when Ada tries out the one that she will send to Ben.
 * - The invitation offers a lower role than she has.
 */
function isForAnother(group: KnownGroup, invitationId: string, { role }: Terms): boolean {
  const [roster, self] = [rosterOf(group), ownIdIn(group) ?? '']
  if (
    invitationEntriesIn(roster).some(({ id, inviter }) => id === invitationId && inviter === self)
  )
    return true
  // Her link gives her a role even while the roster does not list her. The higher role counts.
  const byLink = roleRanks[isReadOnly(group.invite) ? 'viewer' : 'member']
  return Math.max(byLink, rankIn(roster, self)) > roleRanks[role]
}

function ownKeyIn(group: KnownGroup): KeyPair | undefined {
  return membershipOf(group).keys.find(({ id }) => id === ownIdIn(group))
}

/**
 * Step 1. Two tabs that open one invitation share one pending claim and its key, so whichever tab
 * wins the compare-and-swap has won it for both.
 *
 * `token` is a secret from inside the offer. The claim is authenticated with it, which shows the
 * owners that its writer has opened the offer. `name` is what the inviter has called the guest.
 */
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
      ...(replaces && { replaces }),
      ...(host.folders && { folders: host.folders })
    }
    const others = person.claims?.filter(each => each !== earlier) ?? []
    return { ...person, claims: [pending, ...others].slice(0, pendingClaimsMax) }
  })
  return claims[0] as PendingClaim
}

/** Step 3. It is idempotent, and resolves to the group's id on this device. */
async function addGroup(host: PeopleHost, pending: PendingClaim): Promise<string> {
  const { key, invite, name, replaces, folders, ...invitation } = pending
  const standing = await standingOf(host, invite, replaces)
  const isJoined = (group: KnownGroup): boolean =>
    membershipOf(group).invitation?.id === invitation.id
  const asGuest = (group: KnownGroup): KnownGroup =>
    withMembership(withKeys(group, [key]), { invitation })
  const groups = await host.groups.update(known => {
    // Another tab may have added the group, or have moved it, since `standingOf` looked.
    if (known.some(isJoined)) return known
    const isSameGroup = (group: KnownGroup): boolean =>
      'group' in standing ? group.id === standing.group.id : usesLink(group, invite)
    const latest = known.find(isSameGroup)
    if (latest !== undefined) return withGroup(known, asGuest(atOfferedLink(latest, standing)))
    const id = toHex(host.environment.randomBytes(8))
    return [
      ...known,
      asGuest({ id, name: '', invite, movingFrom: [], ...(folders && { folders }) })
    ]
  })
  // If Ben has never had a name (version 0), he gets the one that his inviter has entered.
  await host.person.update(person =>
    person.name.version === 0 ? { ...person, name: { text: name, version: 1 } } : person
  )
  await dropPending(host, invitation.id)
  return (groups.find(isJoined) as KnownGroup).id
}

/**
 * Moves a known group to the offered link, unless another tab has moved it meanwhile. If Ben was
 * removed, his storage may have edits from after the removal. `movedBack` keeps those out of the
 * group, and saves them so that he can hand them to an owner.
 */
function atOfferedLink(group: KnownGroup, standing: Standing): KnownGroup {
  if (!('group' in standing)) return group
  const { cluster } = group.invite
  if (cluster !== standing.group.invite.cluster || cluster === standing.invite.cluster) return group
  return standing.kind === 'removed'
    ? movedBack(group, standing.invite, standing.replaces)
    : movedTo(group, standing.invite)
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

/**
 * A relay that has lost an invitation cannot tell whether it was open. Owners put back only those
 * whose time is not over, since a roster forgets the others. So the advice covers both cases.
 */
function notReadyError(): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    'This invitation is not ready at the relay, or has expired. Open the link again once an owner has opened the group. If that does not help, ask for a new one.'
  )
}
