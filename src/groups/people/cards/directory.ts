/**
 * Works out who is in a group, from two sources.
 * - The *roster* is the owner's signed announcement of the group's current invite link, and lists
 *   the people who were given that link (`../formats/roster.ts`). Only the roster gives roles.
 * - The *directory* is a list in the group's own data. Under each link, each device writes a *card*
 *   into it, with its peer id, and its person's key and name. Any member can write any card.
 *
 * A person is a member if the roster lists her, or if she has a card under the current link. So Ben
 * joins by opening the link and writing a card. When Ada removes Cy, the group gets a new link,
 * whose id Cy cannot predict, so no card that Cy wrote beforehand brings her back. Cards are never
 * deleted, because they also name the writers of old edits.
 *
 * Two more rules keep a person from being listed twice. If she has several keys, their cards point
 * to one *main id* by `sameAs`. If she has left and rejoined under a new key, her card retires the
 * old id by a signed *farewell* (`../keys/farewell.ts`).
 *
 * A group begins with one owner and no roles. Once it has *roles* (owner, member and viewer), its
 * roster has format 2, and several rules here are stricter. `withRoles` is that roster, if there is
 * one. `directoryOf` decides who is a member, and `peopleOf` adds the names that a page shows.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupPeople, Person } from '../../api/people.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { farewellsPerCardMax, retiredIds, type Farewell } from '../keys/farewell.ts'
import { laterText, noText, type Card, type KnownGroup, type PeopleHost } from '../records/host.ts'
import { shownInvitations } from '../formats/invitation-list.ts'
import { lockoutsField } from '../records/lockout-request.ts'
import {
  highestId,
  idsOf,
  membershipOf,
  ownIdIn,
  preferredId,
  rosterOf,
  rosterWithRolesOf
} from '../records/membership.ts'
import { isKey } from '../keys/person-key.ts'
import {
  linkIdOf,
  listedIn,
  nameLengthMax,
  ownersIn,
  peopleIn,
  peopleMax,
  type ListedPerson,
  type RosterTwo
} from '../formats/roster.ts'
import { sameAsSignatures, signedClaims, type SameAsClaim } from '../keys/same-person.ts'
import {
  isCount,
  isFormatOne,
  listOf,
  objectOf,
  optional,
  parsed,
  textUpTo
} from '../../../dynamo/core/json-shapes.ts'

export const directoryList = 'dynamesh.people'
export const directoryEntriesMax = 10_000

/**
 * An unsigned copy of a roster's people. Any member can write such a copy, so it serves only for
 * display, on a device that has no roster yet.
 */
interface RosterCopy {
  readonly format: 1
  readonly link: string
  readonly people: readonly string[]
}

export const isCard = objectOf<Card>({
  format: isFormatOne,
  person: isKey,
  name: objectOf({ text: textUpTo(nameLengthMax), version: isCount }),
  device: textUpTo(128),
  link: textUpTo(32),
  sameAs: optional(isKey),
  signatures: optional(listOf(textUpTo(128), 2)),
  signature: optional(textUpTo(128)),
  farewells: optional(
    listOf(objectOf<Farewell>({ id: isKey, signature: textUpTo(128) }), farewellsPerCardMax)
  )
})

const isRosterCopy = objectOf<RosterCopy>({
  format: isFormatOne,
  link: textUpTo(32),
  people: listOf(isKey, peopleMax)
})

/** Returns the cards that this device should write: one card for each key of its person. */
export function ownCards(
  group: KnownGroup,
  shared: Pick<Card, 'name' | 'device' | 'link'>,
  farewells: readonly Farewell[]
): readonly Card[] {
  const self = ownIdIn(group)
  const { keys } = membershipOf(group)
  const main = keys.find(({ id }) => id === self)
  return keys.map(key => ({
    format: 1,
    person: key.id,
    ...shared,
    ...(main !== undefined &&
      key !== main && {
        sameAs: main.id,
        // Only a group with roles (a roster of format 2) needs the signatures. They are always
        // added, because a device may write its card before it has read the roster.
        signatures: sameAsSignatures(key, main)
      }),
    ...(key === main && farewells.length > 0 && { farewells })
  }))
}

/** Returns the name of a card's item. It begins with the link, so that one range has a link's cards. */
export function cardItemOf({ link, device, person }: Card): string {
  return `${link} ${device} ${person.slice(0, 8)}`
}

export async function writeCard(peer: Peer, card: Card): Promise<void> {
  await write(peer, cardItemOf(card), card)
}

/**
 * Copies the roster's people into the directory after a change of owner. Relays store each roster
 * under the key of its signer. Ada hands the group to Ben by a roster that she signs, so it lies
 * under her key. A newcomer knows only the new link, which names Ben, and so looks for a roster
 * under his key. Until Ben's next visit there is none, so the newcomer's page shows this copy.
 */
export async function writeRosterCopy(peer: Peer, group: KnownGroup): Promise<void> {
  const { roster, signer } = membershipOf(group).link
  if (roster === undefined || roster.owner === signer) return
  await write(peer, roster.link, { format: 1, link: roster.link, people: peopleIn(roster) })
}

function write(peer: Peer, item: string, value: Card | RosterCopy): Promise<unknown> {
  return writeDirectoryItem(peer, item, JSON.stringify(value))
}

/** Replaces an item. A newcomer cannot read it yet, and writes beside whatever is there. */
export async function writeDirectoryItem(peer: Peer, item: string, text: string): Promise<unknown> {
  const options = { until: 'saved here' } as const
  try {
    return await peer.update([directoryList, item], () => text, options)
  } catch (error) {
    if (!isStoreError(error) || error.code !== 'ERR_NOT_KNOWN_YET') throw error
    return peer.put([directoryList, item], null, text, options)
  }
}

/** Reads the directory's entries under the current link. No other entry decides who is a member. */
export async function currentEntries(
  peer: Peer,
  { invite }: KnownGroup
): Promise<readonly RangeEntry[]> {
  const from = `${linkIdOf(invite)} `
  const range = { from, to: `${from}~`, limit: directoryEntriesMax }
  return (await peer.range(directoryList, range)).entries
}

/** Reads the directory's entries under all links. */
export async function allEntries(peer: Peer): Promise<readonly RangeEntry[]> {
  return (await peer.range(directoryList, { limit: directoryEntriesMax })).entries
}

/**
 * Builds the value of `groups.people.of`. With the option `history`, signed cards outrank unsigned
 * ones (`signed-cards.ts`).
 */
export async function believedPeople(
  { signedCards }: PeopleHost,
  group: KnownGroup,
  entries: readonly RangeEntry[]
): Promise<GroupPeople> {
  return signedCards?.peopleOf(group, entries) ?? peopleOf(group, entries)
}

/** Lists the people by the directory's entries, and takes each card at its word. */
export function peopleOf(
  group: KnownGroup,
  entries: readonly Pick<RangeEntry, 'texts'>[]
): GroupPeople {
  const { cards, memberIds, people, mainIdOf } = directoryOf(group, entries)
  const ownIds = idsOf(membershipOf(group).keys)
  const withRoles = rosterWithRolesOf(group)
  // An old edit may name a key of Ben's that is not his main id, and must still show his name. In a
  // group without roles, the `sameAs` of the cards under all links map such keys to main ids. With
  // roles, only signed claims count, which `mainIdOf` has checked.
  const aliases = new Map(
    cards.flatMap(({ person, sameAs }) =>
      sameAs === undefined || memberIds.has(person) ? [] : [[person, sameAs]]
    )
  )
  const aliasOf = withRoles ? mainIdOf : (id: string): string => aliases.get(id) ?? id
  const names = new Map(Array.from(memberIds, id => [id, noText]))
  const personByDevice = new Map<string, string>()
  for (const { person, name, device } of cards) {
    const id = aliasOf(person)
    names.set(id, laterText(names.get(id) ?? noText, name))
    personByDevice.set(device, id)
  }
  const listedById = new Map(people.map(person => [person.id, person]))
  const all = Array.from(names, ([id, { text }]): Person => {
    const { role, name, formerIds = [] } = listedById.get(id) ?? {}
    return {
      id,
      // A viewer writes no card, so no card may rename her.
      name: (role === 'viewer' ? name : text || name) ?? text,
      isSelf: ownIds.includes(id),
      isOwner: withRoles ? role === 'owner' : id === group.invite.roster,
      isMember: memberIds.has(id),
      ...(withRoles && role && { role, formerIds })
    }
  })
  const byId = new Map(all.map(person => [person.id, person]))
  return {
    members: all.filter(({ isMember }) => isMember),
    personOf: (id = '') => byId.get(aliasOf(id)) ?? byId.get(personByDevice.get(id) ?? ''),
    ...(withRoles && { invitations: shownInvitations(withRoles, group.invite) }),
    // An owner also sees who has lost a device, and waits for her new key to be confirmed.
    ...lockoutsField(group, cards)
  }
}

export interface Directory {
  readonly cards: readonly Card[]
  /**
   * The ids of the members, up to `peopleMax`. The owners come first and newcomers last, so that a
   * flood of cards pushes nobody out.
   */
  readonly memberIds: ReadonlySet<string>
  /** The same people in the same order, with their roles. */
  readonly people: readonly ListedPerson[]
  /** Maps any key or former id of a person to the id under which she is listed. */
  readonly mainIdOf: (id: string) => string
}

/** Parses the directory's entries, and works out who is a member. */
export function directoryOf(
  group: KnownGroup,
  entries: readonly Pick<RangeEntry, 'texts'>[]
): Directory {
  const texts = entries.flatMap(entry => entry.texts)
  const cards = texts.flatMap(text => parsed(text, isCard) ?? [])
  const [roster, withRoles] = [rosterOf(group), rosterWithRolesOf(group)]
  const link = linkIdOf(group.invite)
  const { current, listed } = withoutRetired(
    cards.filter(card => card.link === link),
    roster ? peopleIn(roster) : peopleInRosterCopy(texts, link),
    ownerIdsOf(group)
  )
  const mainIdOf = withRoles
    ? signedMainIdsIn(current, withRoles)
    : mainIdsIn(current, ids => preferredId(ids, group.invite.roster, listed))
  const ids = orderedMemberIds(group, [...listed, ...current.map(({ person }) => person)], mainIdOf)
  return { cards, memberIds: new Set(ids), people: listedPeople(group, ids, mainIdOf), mainIdOf }
}

/** Until a group has roles, the field `roster` of its invite is the id of its one owner. */
function ownerIdsOf(group: KnownGroup): readonly string[] {
  const withRoles = rosterWithRolesOf(group)
  return withRoles ? ownersIn(withRoles) : [group.invite.roster ?? []].flat()
}

/** Returns the main ids of the owners, and then those of the `candidates`, without duplicates. */
function orderedMemberIds(
  group: KnownGroup,
  candidates: readonly string[],
  mainIdOf: Directory['mainIdOf']
): readonly string[] {
  const { keys, link } = membershipOf(group)
  const hasRoles = rosterWithRolesOf(group) !== undefined
  // Say that this is Cy's device, and Cy has been removed. The device never gets the new link, and
  // under the old link Cy still has a card. Her own page must not list her as a member because of
  // that card.
  const isRemovedSelf = (id: string): boolean =>
    link.isRemoved === true && keys.some(key => key.id === id)
  // With roles, the invite names the key that the owners share, which is no person.
  const isOwnersKey = (id: string): boolean => hasRoles && id === group.invite.roster
  const owners = hasRoles
    ? ownerIdsOf(group)
        .map(mainIdOf)
        .filter(id => !isRemovedSelf(id))
    : ownerIdsOf(group)
  const others = candidates.map(mainIdOf).filter(id => !isRemovedSelf(id) && !isOwnersKey(id))
  return [...new Set([...owners, ...others])].slice(0, peopleMax)
}

/**
 * Adds to each id what the roster says of that person. A newcomer whom the roster does not list yet
 * gets the role `member`.
 */
function listedPeople(
  group: KnownGroup,
  ids: readonly string[],
  mainIdOf: Directory['mainIdOf']
): readonly ListedPerson[] {
  const [withRoles, owners] = [rosterWithRolesOf(group), ownerIdsOf(group)]
  const entries = withRoles ? listedIn(withRoles, group.invite) : []
  const entryById = new Map(entries.map(entry => [entry.id, entry]))
  const withFormerIds = entries.filter(entry => entry.formerIds)
  return ids.map(id => {
    const { role = owners.includes(id) ? 'owner' : 'member', name } = entryById.get(id) ?? {}
    const formerIds = withFormerIds.flatMap(entry =>
      mainIdOf(entry.id) === id ? (entry.formerIds ?? []) : []
    )
    return { id, role, name, formerIds }
  })
}

/**
 * Leaves out the ids whose farewell is on a card, with their cards and those of their further keys.
 * An owner's id is never retired.
 */
function withoutRetired(
  cards: readonly Card[],
  listed: readonly string[],
  owners: readonly string[]
): { readonly current: readonly Card[]; readonly listed: readonly string[] } {
  const present = new Set([...listed, ...cards.map(({ person }) => person)])
  const retired = retiredIds(
    cards
      .flatMap(card => card.farewells ?? [])
      .filter(({ id }) => !owners.includes(id) && present.has(id))
  )
  return {
    current: cards.filter(
      ({ person, sameAs = person }) => !retired.has(person) && !retired.has(sameAs)
    ),
    listed: listed.filter(id => !retired.has(id))
  }
}

function peopleInRosterCopy(
  texts: readonly (string | undefined)[],
  link: string
): readonly string[] {
  const copies = texts.map(text => parsed(text, isRosterCopy))
  return copies.find(copy => copy?.link === link)?.people ?? []
}

/**
 * Maps keys to main ids in a group with roles, where `sameAs` counts only if both keys have signed
 * it. A person who has lost a device gets a new id by a *lockout*, and her old id maps to the new
 * one. A signature of the old id counts for nothing, because the thief of the device may have its
 * key.
 */
function signedMainIdsIn(cards: readonly Card[], roster: RosterTwo): Directory['mainIdOf'] {
  const successors = new Map(
    roster.people.flatMap(({ id, formerIds = [] }) =>
      formerIds.map(former => [former, id] as const)
    )
  )
  const claims = signedClaims(
    cards.filter(
      ({ person, sameAs = person }) => !successors.has(person) && !successors.has(sameAs)
    )
  )
  const mainIdOf = mainIdsIn(claims, ids => highestId(ids, roster))
  return id => mainIdOf(successors.get(id) ?? id)
}

/**
 * Groups the keys of each person by a union-find over `sameAs`, and ignores the direction of
 * `sameAs`. If only one of Ben's two devices has the roster, each device may name its own key as
 * the main key, and Ben must still be listed once.
 */
function mainIdsIn(
  claims: readonly SameAsClaim[],
  choose: (ids: readonly string[]) => string | undefined
): Directory['mainIdOf'] {
  const parents = new Map<string, string>()
  const rootOf = (id: string): string => {
    const path = [id]
    for (let next = parents.get(id); next !== undefined; next = parents.get(next)) path.push(next)
    const root = path.pop() ?? id
    for (const each of path) parents.set(each, root)
    return root
  }
  for (const { person, sameAs } of claims) {
    if (sameAs === undefined) continue
    const roots = [person, sameAs].map(rootOf)
    const main = choose(roots) ?? person
    for (const root of roots) if (root !== main) parents.set(root, main)
  }
  return rootOf
}
