/**
 * Turns a *plan* into a *roster*. The plan is what an owner has decided: who stays in the group,
 * with which role, and at which relays. The roster is her signed announcement of a new invite link,
 * *sealed* (encrypted) for each of those people (`../formats/roster.ts`).
 *
 * In format 1, the one owner signs with her own key. In format 2, the owners share the *owners'
 * key*, which the roster seals for each of them. If Ada demotes Ben, he still has that key, and
 * could sign rosters for good. So each change of the owners makes a new key.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Role } from '../../api/people.ts'
import type { Environment } from '../../../store/support/environment.ts'
import { pause } from '../../../store/support/pause.ts'
import { hide, namesKeyOf } from '../keys/hidden-text.ts'
import {
  invitationEntriesIn,
  entryOf,
  ownedInvitations,
  type OwnedInvitation
} from '../formats/invitation-list.ts'
import type { KnownGroup } from '../records/host.ts'
import { idsIn, membershipOf, ownersKeyOf, ownIdIn, rosterOf } from '../records/membership.ts'
import { newKeyPair, type KeyPair, type Randomness } from '../keys/person-key.ts'
import {
  formerIdsPerPersonMax,
  historyOf,
  isRoster,
  linkIdOf,
  listedIn,
  nextLink,
  nextRoster,
  ownersIn,
  peopleIn,
  roleRanks,
  sealLink,
  sealOwnersKey,
  type ListedPerson,
  type PersonEntry,
  type Roster,
  type RosterTwo
} from '../formats/roster.ts'

const peoplePerSlice = 8

export interface Plan {
  /** The format of the next roster. A group can move from format 1 to 2, but never back. */
  readonly format: 1 | 2
  /** The people who stay. In format 1, exactly one is an owner, and none is a viewer. */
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

/**
 * Makes a new link, and the roster that announces it. `parents` are the rosters that it follows.
 * There are two of them if it merges a fork (`mergedPlan`).
 */
export async function draftOf(
  group: KnownGroup,
  parents: readonly Roster[],
  plan: Plan,
  environment: Environment
): Promise<Draft> {
  if (plan.format === 2 || rosterOf(group)?.format === 2)
    return draftInFormatTwo(group, parents, plan, environment)
  const [owner = ''] = ownerIdsOf(plan.people)
  const people = plan.people.map(({ id }) => id)
  const roster = nextRoster(
    group.invite,
    parents,
    { people, owner, relays: plan.relays },
    environment
  )
  if (peopleIn(roster).includes(owner)) return { roster }
  throw new StoreError('ERR_NOT_FOUND', 'The new owner must be a member of the group.')
}

async function draftInFormatTwo(
  group: KnownGroup,
  parents: readonly Roster[],
  { people: planned, relays, invitations }: Plan,
  environment: Environment
): Promise<Draft> {
  // A person who loses a device replaces her keys, and so gets a new id. The lost device still has
  // the key of her former id, so no link is sealed for that id.
  const formerIds = new Set(planned.flatMap(person => person.formerIds ?? []))
  const people = planned.filter(({ id }) => !formerIds.has(id))
  const keptKey = keepsOwnersKey(rosterOf(group), people) ? ownersKeyOf(group) : undefined
  const ownersKey = keptKey ?? newKeyPair(environment)
  const invite = { ...nextLink(group.invite, environment), relays, roster: ownersKey.id }
  const link = linkIdOf(invite)
  const entries = await sealInSlices(environment, people, person => {
    const entry = personEntryOf(person, invite, environment)
    if (entry?.role !== 'owner') return entry
    return { ...entry, sealedKey: sealOwnersKey(ownersKey, entry.id, link, environment) }
  })
  if (ownerIdsOf(entries).length === 0)
    throw new StoreError('ERR_USAGE', 'A group needs an owner. Make somebody else an owner first.')
  const roster: RosterTwo = {
    format: 2,
    link,
    replaces: historyOf(group.invite, parents),
    owner: ownersKey.id,
    maker: makerAmong(people, group),
    relays,
    people: entries,
    invitations: invitations.map(each => entryOf(each, invite, ownersKey, environment))
  }
  // A roster that its readers refuse would stop the group for good.
  if (!isRoster(roster))
    throw new StoreError('ERR_QUOTA', 'Nothing was changed: the group has too many people.')
  return keptKey === undefined ? { roster, newKey: ownersKey } : { roster }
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

/** Seals `invite` for one person. Returns `undefined` if her id is no valid public key. */
export function personEntryOf(
  { id, role, name, formerIds = [] }: ListedPerson,
  invite: Invite,
  random: Randomness
): PersonEntry | undefined {
  const sealed = sealLink(invite, role, id, random)
  if (sealed === undefined) return undefined
  return {
    id,
    sealed,
    role,
    ...(name !== undefined && { hiddenName: hide(namesKeyOf(invite), name, random) }),
    ...(formerIds.length > 0 && { formerIds: formerIds.slice(-formerIdsPerPersonMax) })
  }
}

/** True if exactly the people who know the current owners' key are the next owners. */
function keepsOwnersKey(current: Roster | undefined, people: readonly ListedPerson[]): boolean {
  if (current?.format !== 2 || hasMakerSteppedDown(current)) return false
  return ownersIn(current).toSorted().join() === ownerIdsOf(people).toSorted().join()
}

/**
 * True if this roster has format 2, and the person who has made it is no owner in it. Say that Ada
 * hands a group with roles over to Ben. Ada's device has generated the roster's link and owners'
 * key, and so knows them. Ben must therefore replace both.
 */
export function hasMakerSteppedDown(roster: Roster | undefined): boolean {
  return roster?.format === 2 && !ownersIn(roster).includes(roster.maker)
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
  return { format: own.format, people, relays: own.relays, invitations }
}

function isSameOrSuccessor(later: ListedPerson, earlier: ListedPerson): boolean {
  return later.id === earlier.id || later.formerIds?.includes(earlier.id) === true
}

function newerOf(one: ListedPerson, other: ListedPerson): ListedPerson {
  return isSameOrSuccessor(one, other) ? one : other
}
