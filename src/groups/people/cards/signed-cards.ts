/**
 * Signs and verifies *cards*. A card is a device's entry in the group's list of people, the
 * *directory*, and says whose device it is and what she is called (`directory.ts`).
 *
 * Any member can write any card, so Eve could rename Ada, or pass her own device off as Ada's. So
 * Ada signs her cards, and readers follow three rules:
 *
 * - For a person's name and for the owner of a device, a signed card outranks each unsigned one.
 * - A person can have several keys, and a card's `sameAs` names another key of the same person.
 *   That claim counts only if both keys have signed it.
 * - A *farewell* counts only if the key that it retires has signed it.
 *
 * An unsigned card still lists its person, because old pages write no other kind.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupPeople, Person } from '../../api/people.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { utf8 } from '../../../store/support/text.ts'
import {
  directoryEntriesMax,
  directoryList,
  directoryOf,
  isCard,
  itemsFrom,
  mainIdsIn,
  peopleOf,
  writeCard,
  type Directory
} from './directory.ts'
import {
  laterText,
  noText,
  type Card,
  type KnownGroup,
  type PeopleHost,
  type VersionedText
} from '../records/host.ts'
import { membershipOf, rosterOf } from '../records/membership.ts'
import { signedFarewells } from '../keys/farewell.ts'
import { isKey } from '../keys/person-key.ts'
import { formerIdsIn, linkIdOf, listedIn } from '../formats/roster.ts'
import { isSignedByBoth } from '../keys/same-person.ts'
import { librarySignatures, verifierOf, type Verify } from '../keys/signatures.ts'
import { hasSameJsonText, parsed } from '../../../dynamo/core/json-shapes.ts'
import { originOf } from './signing.ts'

type Platform = Pick<PeopleHost, 'signatures'>
type Entries = readonly Pick<RangeEntry, 'texts'>[]

/**
 * Returns the text that a card's signature covers. It leaves out the group's invite link. A device
 * writes its card again under each new link, and one verification then serves all those cards.
 * Because it does not cover the link, a signature says nothing about who is a member.
 */
function cardStatement(group: KnownGroup, { person, name, device, sameAs }: Card): string {
  const fields = [originOf(group), person, name.text, name.version, device, sameAs ?? null]
  return `dynamesh card 1 ${JSON.stringify(fields)}`
}

/** Signs one of this device's own cards, with the key of the person that it names. */
export async function signCard(
  { signatures = librarySignatures }: Platform,
  group: KnownGroup,
  card: Card
): Promise<Card> {
  const key = membershipOf(group).keys.find(({ id }) => id === card.person)
  if (key === undefined) return card
  return { ...card, signature: toHex(await signatures.sign(key, utf8(cardStatement(group, card)))) }
}

/**
 * Writes those of this device's cards that the directory lacks in signed form. That signs a card of
 * an old page, and puts back a card that another member has replaced or deleted.
 *
 * Only a card that this replica has written counts, and not the early card of a first visit
 * (`../joining.ts`). The cards' writers tell which replicas belong to members
 * (`../edits/member-dots.ts`).
 */
export async function keepCards(
  host: Platform,
  peer: Peer,
  group: KnownGroup,
  link: Invite,
  cards: readonly Card[]
): Promise<void> {
  const range = itemsFrom(`${linkIdOf(link)} ${peer.peerId} `)
  const own = (await peer.range(directoryList, range)).entries
    .flatMap(({ siblings }) => siblings)
    .filter(({ writerReplica }) => writerReplica === peer.replicaId)
    .flatMap(({ text }) => parsed(text, isCard) ?? [])
  // Safari's signatures are randomized, so a stored signature is verified, and not compared.
  const stored = await signedAmong(host, group, own)
  const contentOf = (card: Card): unknown => [cardStatement(group, card), card.link, card.farewells]
  for (const card of cards)
    if (!stored.some(each => hasSameJsonText(contentOf(each), contentOf(card))))
      await writeCard(peer, await signCard(host, group, card))
}

/** Parses the directory's entries, and works out who is a member from what they prove. */
export async function readDirectory(
  host: Platform,
  group: KnownGroup,
  entries: Entries
): Promise<Directory> {
  const verify = verifierOf(host.signatures)
  const cards: Card[] = []
  // One card is verified at a time, so that a long directory does not block the page's main thread.
  for (const card of cardsIn(entries)) cards.push(await provenCard(card, verify))
  const directory = directoryOf(group, cards)
  return entries.length < directoryEntriesMax ? directory : { ...directory, isFlooded: true }
}

/** Builds the value of `groups.people.of`. */
export async function believedPeople(
  host: Platform,
  group: KnownGroup,
  entries: Entries
): Promise<GroupPeople> {
  const directory = await readDirectory(host, group, entries)
  // A *lockout* gives a person a new key after she has lost a device. The thief of that device
  // still has the old key, so a signature by a former id is void.
  const formerIds = new Set(formerIdsIn(rosterOf(group)))
  const cards = cardsIn(entries).filter(({ person }) => !formerIds.has(person))
  const signed = (await signedAmong(host, group, cards)).map(withSafeDevice)
  return withSignedCards(group, directory, signed)
}

function cardsIn(entries: Entries): readonly Card[] {
  return entries.flatMap(({ texts }) => texts.flatMap(text => parsed(text, isCard) ?? []))
}

async function signedAmong(
  host: Platform,
  group: KnownGroup,
  cards: readonly Card[]
): Promise<readonly Card[]> {
  const verify = verifierOf(host.signatures)
  const signed: Card[] = []
  for (const card of cards)
    if (await verify(card.person, cardStatement(group, card), card.signature)) signed.push(card)
  return signed
}

/** Returns the card without a `sameAs` or a farewell that is unproven. */
async function provenCard(card: Card, verify: Verify): Promise<Card> {
  const { sameAs, farewells, ...plain } = withSafeDevice(card)
  return {
    ...plain,
    ...(sameAs !== undefined && (await isSignedByBoth(card, verify)) && { sameAs }),
    ...(farewells && { farewells: await signedFarewells(farewells, verify) })
  }
}

/**
 * `personOf` takes the id of a person or of a device. If Eve's card could give Ada's id as its
 * device, Ada's edits would be shown under Eve's name. So a device that has the form of a person's
 * id is dropped.
 */
function withSafeDevice(card: Card): Card {
  return isKey(card.device) ? { ...card, device: 'none' } : card
}

/** Lists the directory's people, and lets the cards that are `signed` outrank the others. */
function withSignedCards(
  group: KnownGroup,
  directory: Directory,
  signed: readonly Card[]
): GroupPeople {
  const people = peopleOf(group, directory)
  const names = new Map<string, VersionedText>()
  const claimantsByDevice = new Map<string, Set<Person>>()
  for (const { person, name, device } of signed) {
    const claimant = people.personOf(person)
    if (claimant === undefined) continue
    names.set(claimant.id, laterText(names.get(claimant.id) ?? noText, name))
    claimantsByDevice.set(device, (claimantsByDevice.get(device) ?? new Set()).add(claimant))
  }
  const ownerAmong = deviceOwners(directory)
  const roster = rosterOf(group)
  const listed = roster ? listedIn(roster, group.invite) : []
  const nameOf = ({ id, name, role }: Person): string => {
    const signedName = names.get(id)?.text
    // A viewer writes no card, so her name comes from the roster. So does an empty name.
    if (signedName === undefined || role === 'viewer') return name
    return signedName || (listed.find(each => each.id === id)?.name ?? '')
  }
  // A person is made once, so that `members` and `personOf` give the same object.
  const made = new Map<string, Person>()
  const named = (person: Person): Person => {
    const name = nameOf(person)
    const isNameSigned = names.get(person.id)?.text === name
    const result = made.get(person.id) ?? { ...person, name, isNameSigned }
    made.set(person.id, result)
    return result
  }
  return {
    ...people,
    members: people.members.map(named),
    personOf: (id = '') => {
      const claimants = claimantsByDevice.get(id)
      const person = claimants ? ownerAmong([...claimants]) : people.personOf(id)
      return person && named(person)
    }
  }
}

/**
 * A card is signed by a person's key and not by its device, so anybody can claim any device. If both
 * Ada and Eve claim one device, it belongs to neither. But Ben's device may have had several keys of
 * his, which the cards of an earlier link prove to be one person's. After a removal, no roster has
 * the ids from before his lockout, and only their name still shows that they are his.
 */
function deviceOwners({ cards }: Directory): (claimants: readonly Person[]) => Person | undefined {
  const rootOf = mainIdsIn(cards, ([first]) => first)
  return claimants => {
    const owner = claimants.find(({ isMember }) => isMember) ?? claimants[0]
    const isSamePerson = ({ id, name, isMember }: Person): boolean =>
      owner !== undefined && (rootOf(id) === rootOf(owner.id) || (!isMember && name === owner.name))
    return claimants.every(isSamePerson) ? owner : undefined
  }
}
