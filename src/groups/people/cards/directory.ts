/**
 * Works out who is in a group, from two sources.
 * - The *roster* is the owner's signed announcement of the group's current invite link, and lists
 *   the people who were given that link (`../formats/roster.ts`). Only the roster gives roles.
 * - The *directory* is a list in the group's own data. Under each link, each device writes a *card*
 *   into it, with its peer id, and its person's key and name. Any member can write any card.
 *
 * A person is a member if the roster lists her, or if she has a card under the current link. So Ben
 * joins by opening the link and writing a card. When Ada removes Cy, the group gets a new link,
 * whose id Cy cannot predict, so no card that Cy wrote beforehand brings her back. An honest page
 * never deletes a card, because it also names the writer of old edits. Others may, so an owner's
 * device remembers whom it has seen (`../owners/people-watch.ts`).
 *
 * If a person has several keys, their cards point to one *main id* by `sameAs`. If she has left, a
 * card retires her id by a signed *farewell* (`../keys/farewell.ts`).
 *
 * `directoryOf` decides who is a member, and `peopleOf` adds the names that a page shows. Both take
 * cards whose claims are verified, so other files call them through `signed-cards.ts`.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupPeople, Person } from '../../api/people.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { farewellsPerCardMax, isFarewell, type Farewell } from '../keys/farewell.ts'
import { laterText, noText, type Card, type KnownGroup } from '../records/host.ts'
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
import { sameAsSignatures, type SameAsClaim } from '../keys/same-person.ts'
import {
  isCount,
  isFormatOne,
  listOf,
  objectOf,
  optional,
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
  farewells: optional(listOf(isFarewell, farewellsPerCardMax))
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

/** Returns a card that only says that somebody has left. It belongs to no device. */
export function farewellCardOf({ invite }: KnownGroup, farewells: readonly Farewell[]): Card {
  const person = farewells[0]?.id ?? ''
  return { format: 1, person, name: noText, device: 'left', link: linkIdOf(invite), farewells }
}

/**
 * True if this person has cards, and each of them retires a key. One such card proves nothing, since
 * Ben can put his own farewell on a card in Cy's name.
 */
export function isSuccessor(id: string, { cards }: Directory): boolean {
  const own = cards.filter(({ person }) => person === id)
  return own.length > 0 && own.every(({ farewells = [] }) => farewells.length > 0)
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
  return (await peer.range(directoryList, itemsFrom(`${linkIdOf(invite)} `))).entries
}

/** Returns the range of the items that begin with `prefix`. */
export function itemsFrom(prefix: string): { from: string; to: string; limit: number } {
  return { from: prefix, to: `${prefix}~`, limit: directoryEntriesMax }
}

/** Reads the directory's entries under all links. */
export async function allEntries(peer: Peer): Promise<readonly RangeEntry[]> {
  return (await peer.range(directoryList, { limit: directoryEntriesMax })).entries
}

/** Lists the people of a directory, and takes each card's name and device at its word. */
export function peopleOf(group: KnownGroup, directory: Directory): GroupPeople {
  const { cards, memberIds, people, mainIdOf } = directory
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
  /**
   * The ids that have signed a farewell. An owner among them is still one of the `people`, because
   * she may have kept the owners' key.
   */
  readonly leavers: ReadonlySet<string>
  /** True if there are more cards than a group can have, so that a newcomer may be missing. */
  readonly isFlooded: boolean
}

/** Works out who is a member. The cards' `sameAs` and `farewells` must have been verified. */
export function directoryOf(group: KnownGroup, cards: readonly Card[]): Directory {
  const link = linkIdOf(group.invite)
  const { seenPeople = [], seenLeavers = [] } = membershipOf(group).link
  const current = cards.filter(card => card.link === link)
  const farewellIds = current.flatMap(card => card.farewells ?? []).map(({ id }) => id)
  // A device that still has a key has not left, whatever a thief has signed with that key.
  const ownIds = idsOf(membershipOf(group).keys)
  const leavers = new Set([...seenLeavers, ...farewellIds].filter(id => !ownIds.includes(id)))
  const isThere = (id: string): boolean => !leavers.has(id) || roleOf(group, id) === 'owner'
  const present = current.filter(({ person, sameAs = person }) => [person, sameAs].every(isThere))
  const mainIdOf = signedMainIdsIn(present, group)
  const listed = [...listedIdsOf(group, cards), ...seenPeople].filter(isThere)
  const candidates = [...listed, ...present.map(({ person }) => person)]
  const all = orderedMemberIds(group, candidates.map(mainIdOf))
  const ids = all.slice(0, peopleMax)
  const people = listedPeople(group, ids, mainIdOf)
  const isFlooded = all.length > peopleMax
  return { cards, memberIds: new Set(ids), people, mainIdOf, leavers, isFlooded }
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
  return [...new Set([...owners, ...members])]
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
 * Maps keys to main ids. A person who has lost a device gets a new id by a *lockout*, and her old id maps to the new
 * one. A signature of the old id counts for nothing, because the thief of the device may have its
 * key.
 */
function signedMainIdsIn(cards: readonly Card[], group: KnownGroup): Directory['mainIdOf'] {
  const successors = new Map(
    rosterOf(group)?.people.flatMap(({ id, formerIds = [] }) =>
      formerIds.map(former => [former, id] as const)
    )
  )
  const claims = cards.filter(
    ({ person, sameAs = person }) => !successors.has(person) && !successors.has(sameAs)
  )
  // A person's devices choose an id by pointing the cards of her other keys to it.
  const pointing = new Set(claims.filter(({ sameAs }) => sameAs).map(({ person }) => person))
  const mainIdOf = mainIdsIn(claims, ids => mainIdAmong(ids, group, id => !pointing.has(id)))
  return id => mainIdOf(successors.get(id) ?? id)
}

/**
 * Groups the keys of each person by a union-find over `sameAs`, and ignores the direction of
 * `sameAs`. If only one of Ben's two devices has the roster, each device may name its own key as
 * the main key, and Ben must still be listed once.
 */
export function mainIdsIn(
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
