/**
 * Keeps an owner in a group whose last owner leaves.
 *
 * Leaving and a change of the roster are writes to two registers, so they can cross: Ada hands the
 * group to Ben while he leaves. Therefore each first writes, and then reads what the other writes.
 * At least one of the two sees that no owner is left. Both have the owners' key, so either can name
 * an *heir* by an amendment of the roster, which keeps the link.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Directory } from '../cards/directory.ts'
import { readFarewells } from '../cards/farewell-register.ts'
import { attemptsMax, busyError } from '../formats/register.ts'
import { withEntries } from '../formats/roster-amendment.ts'
import { listedIn, ownersIn, type ListedPerson, type Roster } from '../formats/roster.ts'
import { needsNewLink } from '../invitations/inviting.ts'
import type { KeyPair } from '../keys/person-key.ts'
import type { Card, KnownGroup, PeopleHost } from '../records/host.ts'
import { knownRequests } from '../records/lockout-request.ts'
import {
  groupWithId,
  idsIn,
  isOwner,
  membershipOf,
  ownersKeyOf,
  roleOf,
  rosterOf
} from '../records/membership.ts'
import { rosterRegisters } from '../rosters/roster-log.ts'
import { personEntryOf, type Draft } from '../rosters/roster-plan.ts'
import { amendRoster, checkRoster, repair } from '../rosters/roster-sync.ts'

/** An always-on copy is a member, but nobody can invite or remove through it. */
export const alwaysOnName = 'Always-on copy'

/** An heir is chosen from the roster alone, so that must have the name of each always-on copy. */
export function withCopiesNamed(
  people: readonly ListedPerson[],
  { cards }: Directory
): readonly ListedPerson[] {
  const others = new Set(cards.filter(({ name }) => name.text !== alwaysOnName).map(personOf))
  const copies = new Set(cards.map(personOf).filter(id => !others.has(id)))
  return people.map(each =>
    each.name === undefined && copies.has(each.id) ? { ...each, name: alwaysOnName } : each
  )
}

const personOf = ({ person }: Card): string => person

/**
 * Returns the member who becomes the owner, if all owners are among `leavers`. That is the former
 * owner who has made the roster, or else the member whom it lists first.
 */
function heirIn(group: KnownGroup, leavers: readonly string[]): ListedPerson | undefined {
  const roster = rosterOf(group)
  if (roster === undefined || needsNewLink(group, 'owner')) return undefined
  const staying = listedIn(roster, group.invite).filter(({ id }) => !leavers.includes(id))
  if (staying.some(({ role }) => role === 'owner')) return undefined
  const members = staying.filter(({ role, name }) => role === 'member' && name !== alwaysOnName)
  // While a lockout waits, the thief has that member's key, and could lock her out as an owner.
  const stolenIds = knownRequests(group).flatMap(({ oldIds }) => oldIds)
  const safe = members.filter(({ id }) => !stolenIds.includes(id))
  return safe.find(({ id }) => id === roster.maker) ?? safe[0] ?? members[0]
}

/** Returns the amended roster that has an heir as its owner, if one is needed and there is one. */
function withHeir(
  { environment }: PeopleHost,
  group: KnownGroup,
  leavers: readonly string[],
  ownersKey: KeyPair | undefined
): { readonly roster: Roster; readonly heir: string } | undefined {
  const [roster, heir] = [rosterOf(group), heirIn(group, leavers)]
  if (roster === undefined || heir === undefined || ownersKey === undefined) return undefined
  const entry = personEntryOf({ ...heir, role: 'owner' }, group.invite, ownersKey, environment)
  return (
    entry && { roster: withEntries(roster, { people: [entry], invitations: [] }), heir: heir.id }
  )
}

/** Returns what this device's person must sign if she leaves, as far as the device knows. */
export function successionOf(
  host: PeopleHost,
  group: KnownGroup,
  otherLeavers: readonly string[] = []
): ReturnType<typeof withHeir> {
  if (!isOwner(group)) return undefined
  const membership = membershipOf(group)
  const leavers = [...idsIn(membership), ...(membership.link.seenLeavers ?? []), ...otherLeavers]
  return withHeir(host, group, leavers, ownersKeyOf(group))
}

/** The leaver's side. Call it once her farewell is at a relay. */
export async function leaveAnOwner(host: PeopleHost, id: string): Promise<void> {
  // The heir may be leaving too, so each amendment is followed by another look.
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const { group } = await checkRoster(host, id)
    if (!isOwner(group)) return
    const leavers = (await readFarewells(host, group)).map(farewell => farewell.id)
    if (successionOf(host, group, leavers) === undefined) return
    await amendRoster(
      host,
      id,
      (latest, roster) => successionOf(host, latest, leavers)?.roster ?? roster
    )
  }
  throw busyError()
}

/**
 * The side of the owner who has just committed `draft`, and had the group as `before`. Resolves to
 * an error for her caller if the change has counted on an owner who has left meanwhile.
 */
export async function checkNewOwners(
  host: PeopleHost,
  before: KnownGroup,
  { roster, newKey }: Draft
): Promise<StoreError | undefined> {
  const owners = ownersIn(roster)
  const countedOn = owners.includes(roster.maker)
    ? owners.filter(id => id !== roster.maker && roleOf(before, id) !== 'owner')
    : owners
  if (newKey === undefined || countedOn.length === 0) return undefined
  const leavers = (await readFarewells(host, before)).map(({ id }) => id)
  const hasLeft = (id: string): boolean => leavers.includes(id)
  const hasPromotedLeaver = owners.some(id => hasLeft(id) && roleOf(before, id) !== 'owner')
  if (!hasPromotedLeaver && !owners.every(hasLeft)) return undefined
  const group = await groupWithId(host, before.id)
  const amended = rosterOf(group)?.link === roster.link && withHeir(host, group, leavers, newKey)
  if (amended) {
    const address = { signer: newKey.id, relays: roster.relays, key: newKey }
    await Promise.any(
      rosterRegisters(host, group, address).map(async register =>
        repair({ register, ...(await register.read([])) }, amended.roster)
      )
    )
  }
  return new StoreError(
    'ERR_NOT_FOUND',
    'The person who was to own the group has just left it. Choose somebody else.'
  )
}
