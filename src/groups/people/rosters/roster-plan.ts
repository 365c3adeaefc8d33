/**
 * Turns a *plan* into a *roster*. The plan is what an owner has decided: who stays in the group,
 * with which role, and at which relays. The roster is her signed announcement of a new invite link,
 * *sealed* (encrypted) for each of those people (`../formats/roster.ts`).
 *
 * The owners share the *owners' key*, which the roster seals for each of them. If Ada demotes Ben,
 * he still has that key, and could sign rosters for good. So a new link with other owners comes
 * with a new key.
 */
import { assert, StoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Role } from '../../api/people.ts'
import type { Environment } from '../../../store/support/environment.ts'
import { pause } from '../../../store/support/pause.ts'
import { hide, namesKeyOf } from '../keys/hidden-text.ts'
import {
  invitationEntriesIn,
  entryOf,
  isOpen,
  ownedInvitations,
  type OwnedInvitation
} from '../formats/invitation-list.ts'
import type { KnownGroup } from '../records/host.ts'
import {
  forwardsOf,
  idsIn,
  isOwnersKeyPersonal,
  isSameRegister,
  membershipOf,
  ownersKeyOf,
  ownIdIn
} from '../records/membership.ts'
import { newKeyPair, type KeyPair, type Randomness } from '../keys/person-key.ts'
import {
  formerIdsPerPersonMax,
  formerRegistersMax,
  historyOf,
  isRoster,
  linkIdOf,
  listedIn,
  nextLink,
  ownersIn,
  roleRanks,
  sealLink,
  sealOwnersKey,
  type ListedPerson,
  type PersonEntry,
  type RegisterAddress,
  type Roster
} from '../formats/roster.ts'

const peoplePerSlice = 8

export interface Plan {
  /** The people who stay. */
  readonly people: readonly ListedPerson[]
  readonly relays: readonly string[]
  /**
   * The invitations to carry over. `withInvitations` fills this field, once the owner's change has
   * been made to the rest of the plan.
   */
  readonly invitations: readonly OwnedInvitation[]
}

/** A roster that is ready to be committed. */
export interface Draft {
  readonly roster: Roster
  /**
   * Is set if the roster names a new owners' key. A relay stores rosters in a *register*, a
   * document that is named after the key which signs them. The new key's register must get this
   * roster too.
   */
  readonly newKey?: KeyPair
}

/** Returns the roster of a link that replaces none. It lists only the founder. */
export function firstRoster(
  invite: Invite,
  founder: string,
  ownersKey: KeyPair,
  random: Randomness
): Roster {
  const entry = personEntryOf({ id: founder, role: 'owner' }, invite, ownersKey, random)
  assert(entry !== undefined, "a founder's id is no key")
  return {
    format: 2,
    link: linkIdOf(invite),
    replaces: [],
    owner: ownersKey.id,
    maker: founder,
    relays: invite.relays,
    people: [entry],
    invitations: []
  }
}

/**
 * Makes a new link, and the roster that announces it. `parents` are the rosters that it follows.
 * There are two of them if it merges a fork (`mergedPlan`).
 */
export async function draftOf(
  group: KnownGroup,
  parents: readonly Roster[],
  { people: planned, relays, invitations }: Plan,
  environment: Environment
): Promise<Draft> {
  // A person who loses a device replaces her keys, and so gets a new id. The lost device still has
  // the key of her former id, so no link is sealed for that id.
  const formerIds = new Set(planned.flatMap(person => person.formerIds ?? []))
  const people = planned.filter(({ id }) => !formerIds.has(id))
  const keepsKey =
    !isOwnersKeyPersonal(group) && parents.every(each => hasSameOwners(each, people, invitations))
  const keptKey = keepsKey ? ownersKeyOf(group) : undefined
  const ownersKey = keptKey ?? newKeyPair(environment)
  const invite = { ...nextLink(group.invite, environment), relays, roster: ownersKey.id }
  const entries = await sealInSlices(environment, people, person =>
    personEntryOf(person, invite, ownersKey, environment)
  )
  if (ownerIdsOf(entries).length === 0)
    throw new StoreError('ERR_USAGE', 'A group needs an owner. Make somebody else an owner first.')
  const roster: Roster = {
    format: 2,
    link: linkIdOf(invite),
    replaces: historyOf(group.invite, parents),
    owner: ownersKey.id,
    maker: makerAmong(people, group),
    relays,
    people: entries,
    invitations: invitations.map(each => entryOf(each, invite, ownersKey, environment)),
    formerRegisters: registersBefore({ signer: ownersKey.id, relays }, group)
  }
  // A roster that its readers refuse would stop the group for good.
  if (!isRoster(roster))
    throw new StoreError('ERR_QUOTA', 'Nothing was changed: the group has too many people.')
  return keptKey === undefined ? { roster, newKey: ownersKey } : { roster }
}

/** Returns the group's registers up to now, newest first, except the `next` one. */
function registersBefore(next: RegisterAddress, group: KnownGroup): readonly RegisterAddress[] {
  const { roster: signer = '', relays } = group.invite
  return [{ signer, relays }, ...forwardsOf(group)]
    .map(each => ({ signer: each.signer, relays: each.relays }))
    .filter(each => !isSameRegister(each, next))
    .slice(0, formerRegistersMax)
}

/** A seal takes milliseconds, so the page gets a turn after each slice of people. */
export async function sealInSlices(
  clock: Pick<Environment, 'schedule'>,
  people: readonly ListedPerson[],
  seal: (person: ListedPerson) => PersonEntry | undefined
): Promise<readonly PersonEntry[]> {
  const entries: PersonEntry[] = []
  for (const [index, person] of people.entries()) {
    if (index > 0 && index % peoplePerSlice === 0) await pause(clock, 0)
    const entry = seal(person)
    if (entry !== undefined) entries.push(entry)
  }
  return entries
}

/**
 * Seals `invite` for one person, and the owners' key if she is an owner. Returns `undefined` if her
 * id is no valid public key.
 */
export function personEntryOf(
  { id, role, name, formerIds = [] }: ListedPerson,
  invite: Invite,
  ownersKey: KeyPair,
  random: Randomness
): PersonEntry | undefined {
  const sealed = sealLink(invite, role, id, random)
  if (sealed === undefined) return undefined
  return {
    id,
    sealed,
    role,
    ...(name !== undefined && { hiddenName: hide(namesKeyOf(invite), name, random) }),
    ...(formerIds.length > 0 && { formerIds: formerIds.slice(-formerIdsPerPersonMax) }),
    ...(role === 'owner' && { sealedKey: sealOwnersKey(ownersKey, id, linkIdOf(invite), random) })
  }
}

/**
 * True if exactly the people who may know this roster's owners' key are the next owners. If an
 * owner's invitation ends with this change, its guest may know the key, from an amendment that the
 * relay has lost and this device has never seen.
 */
function hasSameOwners(
  roster: Roster,
  next: readonly ListedPerson[],
  invitations: Plan['invitations']
): boolean {
  const staysOpen = (id: string): boolean =>
    invitations.some(each => each.id === id && isOpen(each))
  const endsOwnersInvitation = roster.invitations.some(
    each => each.role === 'owner' && isOpen(each) && !staysOpen(each.id)
  )
  if (endsOwnersInvitation || hasMakerSteppedDown(roster)) return false
  return ownersIn(roster).toSorted().join() === ownerIdsOf(next).toSorted().join()
}

/**
 * True if the person who has made this roster is no owner in it. Say that Ada hands a group over to
 * Ben. Ada's device has generated the roster's link and owners' key, and so knows them. Ben must
 * therefore replace both.
 */
export function hasMakerSteppedDown(roster: Roster | undefined): boolean {
  return roster !== undefined && !ownersIn(roster).includes(roster.maker)
}

/** Returns the id that this device's person has in the next roster. */
function makerAmong(people: readonly ListedPerson[], group: KnownGroup): string {
  const ownIds = idsIn(membershipOf(group))
  const own = ownerIdsOf(people).find(id => ownIds.includes(id))
  return own ?? ownIdIn(group) ?? ''
}

function ownerIdsOf(people: readonly ListedPerson[]): readonly string[] {
  return people.filter(({ role }) => role === 'owner').map(({ id }) => id)
}

/**
 * Returns the plan with another role for one person. A viewer cannot publish her name in the
 * group's data, so the roster carries `name` for her.
 */
export function withRole(plan: Plan, id: string, role: Role, name?: string): Plan {
  const changed = (person: ListedPerson): ListedPerson => ({
    ...person,
    role,
    ...(role === 'viewer' && name !== undefined && { name })
  })
  return { ...plan, people: plan.people.map(each => (each.id === id ? changed(each) : each)) }
}

/**
 * Plans the merge of two rosters that have forked. Ada removes Cy on her phone, the relay loses
 * that roster, and then she removes Ben on her laptop. Both removals must hold. So only the people
 * whom both rosters list stay, each with her lower role. If one roster has given a person a new id,
 * to lock out her lost device, she stays under the new id.
 */
export function mergedPlan(group: KnownGroup, own: Roster, fork: Roster): Plan {
  const others = listedIn(fork, group.invite)
  const people = listedIn(own, group.invite).flatMap(person => {
    const other = others.find(
      each => isSameOrSuccessor(each, person) || isSameOrSuccessor(person, each)
    )
    if (other === undefined) return []
    const role = roleRanks[other.role] < roleRanks[person.role] ? other.role : person.role
    return { ...other, ...person, ...(other.id !== person.id && newerOf(person, other)), role }
  })
  // An invitation stays open only if neither roster has ended it, and its inviter is still an
  // owner. The other roster may have removed the guest, or the owner who has invited her.
  const invitations = ownedInvitations(own, group.invite, ownersKeyOf(group)).map(each => {
    const endingInFork = invitationEntriesIn(fork).find(({ id }) => id === each.id)?.ending
    const endingByInviter = ownerIdsOf(people).includes(each.inviter) ? undefined : 'withdrawn'
    return { ...each, ending: each.ending ?? endingInFork ?? endingByInviter }
  })
  return { people, relays: own.relays, invitations }
}

function isSameOrSuccessor(later: ListedPerson, earlier: ListedPerson): boolean {
  return later.id === earlier.id || later.formerIds?.includes(earlier.id) === true
}

function newerOf(one: ListedPerson, other: ListedPerson): ListedPerson {
  return isSameOrSuccessor(one, other) ? one : other
}
