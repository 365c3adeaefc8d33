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
 * `directoryOf` decides who is a member, and `peopleOf` adds the names that a page shows.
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
  idsOf,
  mainIdAmong,
  membershipOf,
  ownIdIn,
  roleOf,
  rosterOf
} from '../records/membership.ts'
import { isKey } from '../keys/person-key.ts'
import {
  linkIdOf,
  listedIn,
  nameLengthMax,
  peopleIn,
  peopleMax,
  type ListedPerson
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
      key !== main && { sameAs: main.id, signatures: sameAsSignatures(key, main) }),
    ...(key === main && farewells.length > 0 && { farewells })
  }))
}

/** Returns the name of a card's item. It begins with the link, so that one range has a link's cards. */
export function cardItemOf({ link, device, person }: Card): string {
  return `${link} ${device} ${person.slice(0, 8)}`
}

export async function writeCard(peer: Peer, card: Card): Promise<void> {
  await writeDirectoryItem(peer, cardItemOf(card), JSON.stringify(card))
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
  const names = new Map(Array.from(memberIds, id => [id, noText]))
  const personByDevice = new Map<string, string>()
  for (const { person, name, device } of cards) {
    const id = mainIdOf(person)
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
      isOwner: role === 'owner',
      isMember: memberIds.has(id),
      ...(role && { role, formerIds })
    }
  })
  const byId = new Map(all.map(person => [person.id, person]))
  return {
    members: all.filter(({ isMember }) => isMember),
    personOf: (id = '') => byId.get(mainIdOf(id)) ?? byId.get(personByDevice.get(id) ?? ''),
    invitations: shownInvitations(rosterOf(group), group.invite),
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
  const cards = entries.flatMap(({ texts }) => texts.flatMap(text => parsed(text, isCard) ?? []))
  const link = linkIdOf(group.invite)
  const present = withoutRetired(
    cards.filter(card => card.link === link),
    listedIdsOf(group, cards),
    group
  )
  const mainIdOf = signedMainIdsIn(present.cards, group)
  const candidates = [...present.listed, ...present.cards.map(({ person }) => person)]
  const ids = orderedMemberIds(group, candidates.map(mainIdOf))
  return { cards, memberIds: new Set(ids), people: listedPeople(group, ids, mainIdOf), mainIdOf }
}

/**
 * Returns the ids that are members without a card under the current link. Without a roster that is
 * at most the founder (`roleOf`). The id in the link may also be a shared key whose roster has not
 * arrived, so it counts only if it is known as a person's.
 */
function listedIdsOf(group: KnownGroup, cards: readonly Card[]): readonly string[] {
  const roster = rosterOf(group)
  if (roster !== undefined) return peopleIn(roster)
  const people = [...idsOf(membershipOf(group).keys), ...cards.map(({ person }) => person)]
  return people.filter(id => id === group.invite.roster).slice(0, 1)
}

/** Returns the ids without duplicates, the owners first. */
function orderedMemberIds(group: KnownGroup, ids: readonly string[]): readonly string[] {
  const { keys, link } = membershipOf(group)
  // Say that this is Cy's device, and Cy has been removed. The device never gets the new link, and
  // under the old link Cy still has a card. Her own page must not list her as a member because of
  // that card.
  const isRemovedSelf = (id: string): boolean =>
    link.isRemoved === true && keys.some(key => key.id === id)
  // A card may name the key that the owners share, which is no person.
  const isSharedKey = (id: string): boolean =>
    id === group.invite.roster && roleOf(group, id) === undefined
  const members = [...new Set(ids)].filter(id => !isRemovedSelf(id) && !isSharedKey(id))
  const owners = members.filter(id => roleOf(group, id) === 'owner')
  return [...new Set([...owners, ...members])].slice(0, peopleMax)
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
  const roster = rosterOf(group)
  const entries = roster ? listedIn(roster, group.invite) : []
  const entryById = new Map(entries.map(entry => [entry.id, entry]))
  const withFormerIds = entries.filter(entry => entry.formerIds)
  return ids.map(id => {
    const formerIds = withFormerIds.flatMap(entry =>
      mainIdOf(entry.id) === id ? (entry.formerIds ?? []) : []
    )
    return { id, role: roleOf(group, id) ?? 'member', name: entryById.get(id)?.name, formerIds }
  })
}

/**
 * Leaves out the ids whose farewell is on a card, with their cards and those of their further keys.
 * An owner's id is never retired.
 */
function withoutRetired(
  cards: readonly Card[],
  listed: readonly string[],
  group: KnownGroup
): { readonly cards: readonly Card[]; readonly listed: readonly string[] } {
  const present = new Set([...listed, ...cards.map(({ person }) => person)])
  const retired = retiredIds(
    cards
      .flatMap(card => card.farewells ?? [])
      .filter(({ id }) => present.has(id) && roleOf(group, id) !== 'owner')
  )
  return {
    cards: cards.filter(
      ({ person, sameAs = person }) => !retired.has(person) && !retired.has(sameAs)
    ),
    listed: listed.filter(id => !retired.has(id))
  }
}

/**
 * Maps keys to main ids. A `sameAs` counts only if both keys have signed
 * it. A person who has lost a device gets a new id by a *lockout*, and her old id maps to the new
 * one. A signature of the old id counts for nothing, because the thief of the device may have its
 * key.
 */
function signedMainIdsIn(cards: readonly Card[], group: KnownGroup): Directory['mainIdOf'] {
  const successors = new Map(
    rosterOf(group)?.people.flatMap(({ id, formerIds = [] }) =>
      formerIds.map(former => [former, id] as const)
    )
  )
  const claims = signedClaims(
    cards.filter(
      ({ person, sameAs = person }) => !successors.has(person) && !successors.has(sameAs)
    )
  )
  const mainIdOf = mainIdsIn(claims, ids => mainIdAmong(ids, group))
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
