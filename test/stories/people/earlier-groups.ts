/**
 * Makes groups as the releases 0.9.0 and 0.10.0 have stored them. Their link names the founder's own
 * key, and has no roster until it changes. A removal or a handover then wrote a roster of format 1.
 */
import type { KnownGroup, PeopleHost } from '../../../src/groups/people/records/host.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import {
  historyOf,
  linkIdOf,
  nextLink,
  sealLink,
  type Roster
} from '../../../src/groups/people/formats/roster.ts'
import type { RosterOne } from '../../../src/groups/people/formats/stored-roster.ts'
import { newKeyPair, type Randomness } from '../../../src/groups/people/keys/person-key.ts'
import { rosterOf, withKeys } from '../../../src/groups/people/records/membership.ts'
import { checkRoster } from '../../../src/groups/people/rosters/roster-sync.ts'

export function ownedWithoutRoster(group: KnownGroup, random: Randomness): KnownGroup {
  const key = newKeyPair(random)
  return withKeys({ ...group, invite: { ...group.invite, roster: key.id } }, [key])
}

/** Makes a new link, and returns the roster of format 1 that announces it. */
export function rosterOfFormatOne(
  invite: Invite,
  parents: readonly Roster[],
  { people, owner, relays }: Pick<Roster, 'owner' | 'relays'> & { people: readonly string[] },
  random: Randomness
): Roster {
  const next = nextLink(invite, random)
  const roster: RosterOne = {
    format: 1,
    link: linkIdOf(next),
    replaces: historyOf(invite, parents),
    owner,
    relays,
    people: people.map(id => ({ id, sealed: sealLink(next, 'member', id, random) ?? '' }))
  }
  // A register writes its document as it is.
  return roster as Roster
}

/** The owner's device announces a new link in format 1, and follows it. */
export async function changeInFormatOne(
  device: { readonly app: { readonly host: PeopleHost }; readonly group: KnownGroup },
  people: readonly string[],
  owner = device.group.invite.roster ?? ''
): Promise<void> {
  const { host } = device.app
  const { group, readings } = await checkRoster(host, device.group.id)
  const [parent, { relays }] = [rosterOf(group), group.invite]
  const plan = { people, owner, relays }
  const roster = rosterOfFormatOne(group.invite, parent ? [parent] : [], plan, host.environment)
  for (const { register, names } of readings) await register.append(names, roster)
  await checkRoster(host, group.id)
}
