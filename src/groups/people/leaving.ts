/**
 * Tells a group that a person has left it, which she does when her last device *forgets* the group.
 *
 * Her keys sign a *farewell* (`keys/farewell.ts`), which cannot be taken back. So it is sent only
 * after the group has been deleted from the device, and once her *keyring* shows that no linked
 * device has the group. Until a relay has taken it, it waits in her record, without any secret of
 * the group.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { isReadOnly } from '../../store/peer/derived-invites.ts'
import { atMost } from '../../store/support/wait.ts'
import { currentEntries, farewellCardOf } from './cards/directory.ts'
import { farewellAddressOf, postFarewells } from './cards/farewell-register.ts'
import { readDirectory } from './cards/signed-cards.ts'
import { isOpen } from './formats/invitation-list.ts'
import { isAppended } from './formats/register.ts'
import { isOnSilentDevice } from './former-ids.ts'
import { invitationsOf, syncInvitations } from './invitations/invitation-sync.ts'
import { needsNewLink, withdraw } from './invitations/inviting.ts'
import { sendLoneCard } from './joining.ts'
import { readWholeKeyring } from './keyrings/keyring-sync.ts'
import { farewellOf, farewellsPerCardMax } from './keys/farewell.ts'
import { listMembers, notePeople, publishFarewells } from './owners/people-watch.ts'
import { leaveAnOwner, successionOf } from './owners/succession.ts'
import type {
  KnownGroup,
  OwnPerson,
  PeopleHost,
  SignedSuccession,
  UnsentFarewell
} from './records/host.ts'
import {
  groupWithId,
  idsIn,
  isOwner,
  isUnlistedViewer,
  membershipOf,
  ownIdIn,
  wasInvited
} from './records/membership.ts'
import { logOf, rosterRegisters } from './rosters/roster-log.ts'
import { checkRoster } from './rosters/roster-sync.ts'

/** `forget` must also end on a dead connection. */
export const leavingMsMax = 10_000
const unsentFarewellsMax = 32
const heirsMax = 8

/** False for somebody who has no id in the group, has only opened a read-only link, or is out. */
function mayBeListed(group: KnownGroup): boolean {
  const { isRemoved, isAwaited } = membershipOf(group).link
  if (ownIdIn(group) === undefined) return false
  return isRemoved ? isAwaited === true : wasInvited(group) || !isUnlistedViewer(group)
}

/**
 * Rejects if the group still counts on this person as an owner. It checks the roster first, since
 * only the roster shows whether the group was just handed to her. With `isForced` it never rejects,
 * and instead prepares the group for her heir (`owners/succession.ts`).
 */
export async function prepareLeaving(
  host: PeopleHost,
  id: string,
  isForced: boolean,
  replaceLink: () => Promise<void>
): Promise<void> {
  const known = await groupWithId(host, id)
  if (!mayBeListed(known) || membershipOf(known).link.isRemoved) return
  try {
    if (!(await atMost(host.environment, leavingMsMax, checkRoster(host, id))))
      throw new StoreError('ERR_MAILBOX', 'No relay has answered.')
    if (!isOwner(await groupWithId(host, id)) || (await isOnAnotherDevice(host, known))) return
    await catchUp(host, id)
  } catch (cause) {
    if (isForced) return
    if (isOwner(known)) await mustNotBeNeeded(host, id)
    // A group that no relay has ever had has no other people.
    if (isOwner(known) && !(await hasReachedRelay(host, id))) return
    throw new StoreError(
      'ERR_MAILBOX',
      'Nothing was deleted: only the relay can tell whether the group needs this person as its owner. Try again when it is online, or say force: true, which also gives up unsent edits.',
      { cause, details: { needsForce: true } }
    )
  }
  if (!isForced) return mustNotBeNeeded(host, id)
  await prepareForHeir(host, id, replaceLink).catch((error: unknown) =>
    host.warn('the group may be left without an owner', error)
  )
}

async function hasReachedRelay(host: PeopleHost, id: string): Promise<boolean> {
  const { seen, roster } = membershipOf(await groupWithId(host, id)).link
  return roster !== undefined && (seen.length > 0 || roster.replaces.length > 0)
}

async function isOnAnotherDevice(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const membership = membershipOf(group)
  const [ids, ownCopies] = [idsIn(membership), [group.id, ...membership.mergedIds]]
  const entries = (await readWholeKeyring(host))?.groups ?? []
  return entries.some(
    entry =>
      idsIn(entry).some(id => ids.includes(id)) &&
      entry.copies.some(copy => !ownCopies.includes(copy))
  )
}

/** Reads the newest claims, cards and farewells, and lists the guests who have come. */
async function catchUp(host: PeopleHost, id: string): Promise<void> {
  await syncInvitations(host, id, 'open')
  await host.during(id, async peer => {
    await peer.refillMailbox()
    const group = await groupWithId(host, id)
    await publishFarewells(host, group, peer)
    await notePeople(host, group, await currentEntries(peer, group))
  })
}

/** Says in which ways the group counts on this person, who is an owner. */
async function needsOf(host: PeopleHost, id: string) {
  const group = await groupWithId(host, id)
  const ownIds = idsIn(membershipOf(group))
  const entries = await host.during(id, peer => currentEntries(peer, group))
  const { people, leavers } = await readDirectory(host, group, entries)
  const others = people.filter(each => !ownIds.includes(each.id) && !leavers.has(each.id))
  const hasOtherOwner = others.some(({ role }) => role === 'owner')
  return {
    isLastOwner: others.length > 0 && !hasOtherOwner,
    // An invitation ends when its inviter stops being an owner, and only an owner admits its guest.
    invitations: invitationsOf(group).filter(
      each => isOpen(each) && (!hasOtherOwner || ownIds.includes(each.inviter))
    )
  }
}

async function mustNotBeNeeded(host: PeopleHost, id: string): Promise<void> {
  const { isLastOwner, invitations } = await needsOf(host, id)
  const hasOpenInvitations = invitations.length > 0
  if (!isLastOwner && !hasOpenInvitations) return
  throw new StoreError(
    'ERR_USAGE',
    isLastOwner
      ? 'Nothing was deleted: this person is the only owner. Hand the group over first, or say force: true, which makes a member the owner if there is one.'
      : 'Nothing was deleted: an invitation is still open, and would end. Wait for its guest or withdraw it, or say force: true.',
    { details: { isLastOwner, hasOpenInvitations } }
  )
}

async function prepareForHeir(
  host: PeopleHost,
  id: string,
  replaceLink: () => Promise<void>
): Promise<void> {
  for (const invitation of (await needsOf(host, id)).invitations)
    await withdraw(host, id, invitation.id).catch((error: unknown) =>
      host.warn('an invitation is not withdrawn', error)
    )
  if (!(await needsOf(host, id)).isLastOwner) return
  // Only a listed member can inherit, and only an owners' key that is no person's own key.
  const group = await groupWithId(host, id)
  if (needsNewLink(group, 'owner')) await replaceLink()
  else await listMembers(host, group, await host.during(id, peer => currentEntries(peer, group)))
}

/** Signs all that the group must be told, while the device still has the keys. */
export async function unsentFarewellOf(
  host: PeopleHost,
  group: KnownGroup
): Promise<UnsentFarewell | undefined> {
  if (!mayBeListed(group)) return undefined
  const farewells = membershipOf(group).keys.slice(0, farewellsPerCardMax).map(farewellOf)
  const successions = await signedSuccessions(host, group)
  return { ...farewellAddressOf(group), farewells, ...(successions.length > 0 && { successions }) }
}

/** Offline, Ada cannot know whether her heir Ben has left too. So she also signs for the next in line. */
async function signedSuccessions(
  host: PeopleHost,
  group: KnownGroup
): Promise<readonly SignedSuccession[]> {
  const { roster: signer = '', relays } = group.invite
  const names = logOf(group, signer).map(({ name }) => name)
  const signed: SignedSuccession[] = []
  while (signed.length < heirsMax) {
    const earlierHeirs = signed.map(({ heir }) => heir)
    const succession = successionOf(host, group, earlierHeirs)
    const [register] = succession ? rosterRegisters(host, group, { signer, relays }) : []
    if (succession === undefined || register === undefined) break
    const base64Url = toBase64Url(await register.signAppend(names, succession.roster))
    signed.push({ heir: succession.heir, signer, base64Url })
  }
  return signed
}

export function withUnsentFarewell(person: OwnPerson, unsent?: UnsentFarewell): OwnPerson {
  if (unsent === undefined) return person
  const all = [...othersThan(unsent, person), unsent]
  return { ...person, unsentFarewells: all.slice(-unsentFarewellsMax) }
}

function othersThan(unsent: UnsentFarewell, person: OwnPerson): readonly UnsentFarewell[] {
  const ids = unsent.farewells.map(({ id }) => id)
  return (person.unsentFarewells ?? []).filter(each => !isOfAny(each, ids))
}

function isOfAny({ farewells }: UnsentFarewell, ids: readonly string[]): boolean {
  return farewells.some(({ id }) => ids.includes(id))
}

/**
 * Sends the waiting farewells. `forgotten` is the record of a group that the device has just
 * deleted. If it is given, only that group is told, and its secrets serve one last time.
 */
export async function sendFarewells(
  host: PeopleHost,
  syncKeyring: () => Promise<void>,
  forgotten?: KnownGroup
): Promise<void> {
  const { unsentFarewells = [], formerIds = [], keyrings } = await host.person.read()
  if (unsentFarewells.length === 0) return
  // A crash may have come before the group was deleted.
  const keptIds = (await host.groups.read()).flatMap(group => idsIn(membershipOf(group)))
  const due = unsentFarewells
    .filter(each => !isOfAny(each, keptIds))
    .filter(each => forgotten === undefined || isOfAny(each, idsIn(membershipOf(forgotten))))
  if (due.length === 0) return
  // If two linked devices forget the group at once, one of them sees the other's tombstone.
  await syncKeyring()
  const keyring = await readWholeKeyring(host)
  if (keyring === undefined && keyrings.length > 0) return
  const usedIds = keyring?.groups.flatMap(idsIn) ?? []
  const unsureIds = formerIds
    .filter(each => keyring !== undefined && isOnSilentDevice(each, keyring))
    .map(({ id }) => id)
  const sendings = due.map(async unsent => {
    // The farewell waits until that device's next visit shows whether it still has the group.
    if (!isOfAny(unsent, usedIds) && isOfAny(unsent, unsureIds)) return
    // A linked device that still has the group sends its own farewell when it forgets the group.
    if (!isOfAny(unsent, usedIds)) await sendFarewell(host, unsent, forgotten)
    await host.person.update(person => ({ ...person, unsentFarewells: othersThan(unsent, person) }))
  })
  await Promise.allSettled(sendings)
  await Promise.all(sendings)
}

async function sendFarewell(
  host: PeopleHost,
  unsent: UnsentFarewell,
  forgotten: KnownGroup | undefined
): Promise<void> {
  const { farewells, successions = [], relays } = unsent
  const leavers = await postFarewells(host, unsent, farewells)
  if (forgotten !== undefined) {
    await leaveAnOwner(hostWithOnly(host, forgotten), forgotten.id)
    if (!isReadOnly(forgotten.invite))
      await sendLoneCard(host, forgotten.invite, farewellCardOf(forgotten, farewells))
    return
  }
  const succession = successions.find(({ heir }) => !leavers.some(({ id }) => id === heir))
  const segment = succession && fromBase64Url(succession.base64Url)
  if (succession === undefined || segment === undefined) return
  // A relay refuses the segment if anybody has signed a roster since, who is then an owner.
  await Promise.any(
    (host.relays ?? relays).map(relay =>
      isAppended(host.mailbox(relay, succession.signer), segment)
    )
  )
}

/** Returns a host that has the deleted group in memory, so that it can still follow its rosters. */
function hostWithOnly(host: PeopleHost, group: KnownGroup): PeopleHost {
  let groups: readonly KnownGroup[] = [group]
  return {
    ...host,
    groups: { read: async () => groups, update: async change => (groups = change(groups)) }
  }
}
