/**
 * Signs and verifies *cards*. A card is a device's entry in the group's list of people, the
 * *directory*, and says whose device it is and what she is called (`directory.ts`). This file is
 * loaded only in an app with the option `history`.
 *
 * Any member can write any card, so Eve could rename Ada, or pass her own device off as Ada's. With
 * this option, Ada signs her cards, and readers follow two rules:
 *
 * - For a person's name and for the owner of a device, a signed card outranks each unsigned one.
 * - A person can have several keys, and a card's `sameAs` names another key of the same person.
 *   That claim counts only if both keys have signed it.
 *
 * An unsigned card still lists its person, because pages without the option write no other kind.
 */
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupPeople, Person } from '../../api/people.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { utf8 } from '../../../store/support/text.ts'
import { currentEntries, isCard, peopleOf, writeCard } from './directory.ts'
import {
  laterText,
  noText,
  type Card,
  type CardSigning,
  type KnownGroup,
  type VersionedText
} from '../records/host.ts'
import { membershipOf, rosterOf } from '../records/membership.ts'
import { isKey } from '../keys/person-key.ts'
import { formerIdsIn, listedIn } from '../formats/roster.ts'
import { sameAsStatement } from '../keys/same-person.ts'
import { hasSameJsonText, parsed } from '../../../dynamo/core/json-shapes.ts'
import { originOf, type Signatures } from './signing.ts'

/**
 * One reading of the directory verifies at most this many distinct signatures, and takes the rest
 * as missing. A card has one signature, or three with `sameAs`, so only a flood of cards reaches
 * the bound.
 */
export const signaturesMax = 2000

type Verify = (id: string, statement: string, signature: string | undefined) => Promise<boolean>

/**
 * Returns the text that a card's signature covers. It leaves out the group's invite link. A device
 * writes its card again under each new link, and one verification then serves all those cards.
 * Because it does not cover the link, a signature says nothing about who is a member.
 */
function cardStatement(group: KnownGroup, { person, name, device, sameAs }: Card): string {
  const fields = [originOf(group), person, name.text, name.version, device, sameAs ?? null]
  return `dynamesh card 1 ${JSON.stringify(fields)}`
}

export class SignedCards implements CardSigning {
  readonly #signatures: Signatures
  /** Caches the results of verifications, oldest first, since each change rereads the directory. */
  readonly #verdicts = new Map<string, Promise<boolean>>()

  constructor(signatures: Signatures) {
    this.#signatures = signatures
  }

  /** Signs one of this device's own cards, with the key of the person that it names. */
  async sign(group: KnownGroup, card: Card): Promise<Card> {
    const signAs = async (id: string, statement: string): Promise<string> => {
      const key = membershipOf(group).keys.find(each => each.id === id)
      return key === undefined ? '' : toHex(await this.#signatures.sign(key, utf8(statement)))
    }
    const { person, sameAs } = card
    const signature = await signAs(person, cardStatement(group, card))
    if (sameAs === undefined) return { ...card, signature }
    const claim = sameAsStatement(person, sameAs)
    const signatures = await Promise.all([person, sameAs].map(id => signAs(id, claim)))
    return { ...card, signatures, signature }
  }

  /**
   * Writes those of this device's cards that the directory lacks in signed form. That signs a card
   * of an earlier visit, and puts back a card that another member has replaced or deleted.
   *
   * Only a card that this replica has written counts, and not the early card of a first visit
   * (`../joining.ts`). The cards' writers tell which replicas belong to members
   * (`../edits/member-dots.ts`).
   */
  async keep(peer: Peer, group: KnownGroup, link: Invite, cards: readonly Card[]): Promise<void> {
    const entries = await currentEntries(peer, { ...group, invite: link })
    const own = entries
      .flatMap(({ siblings }) => siblings)
      .filter(({ writerReplica }) => writerReplica === peer.replicaId)
      .flatMap(({ text }) => parsed(text, isCard) ?? [])
      .filter(({ device }) => device === peer.peerId)
    // Safari's signatures are randomized, so a stored signature is verified, and not compared.
    const verify = this.#verifier()
    const stored = await Promise.all(own.map(card => verifiedCard(group, card, verify)))
    const contentOf = (card: Card): unknown => [
      cardStatement(group, card),
      card.link,
      card.farewells
    ]
    const isStored = (card: Card): boolean =>
      stored.some(
        each => each.signature !== undefined && hasSameJsonText(contentOf(each), contentOf(card))
      )
    for (const card of cards)
      if (!isStored(card)) await writeCard(peer, await this.sign(group, card))
  }

  /** Returns the directory's entries, with all that fails verification taken off their cards. */
  async believed(group: KnownGroup, entries: readonly RangeEntry[]): Promise<RangeEntry[]> {
    const verify = this.#verifier()
    const believed: RangeEntry[] = []
    // One card is verified at a time, so that a long directory does not block the page's main
    // thread.
    for (const entry of entries) {
      const texts: (string | undefined)[] = []
      for (const text of entry.texts) {
        const card = parsed(text, isCard)
        texts.push(card ? JSON.stringify(await verifiedCard(group, card, verify)) : text)
      }
      believed.push({ ...entry, texts })
    }
    return believed
  }

  /** Works like `peopleOf` in `directory.ts`, but a signed name or device wins. */
  async peopleOf(group: KnownGroup, entries: readonly RangeEntry[]): Promise<GroupPeople> {
    const believed = await this.believed(group, entries)
    const signed = believed
      .flatMap(({ texts }) => texts.flatMap(text => parsed(text, isCard) ?? []))
      .filter(({ signature }) => signature !== undefined)
    return withSignedCards(group, peopleOf(group, believed), signed)
  }

  /** Returns a verifier for one reading of the directory, with a budget of `signaturesMax`. */
  #verifier(): Verify {
    const seen = new Set<string>()
    return async (id, statement, signature) => {
      const bytes = fromHex(signature ?? '')
      if (bytes?.length !== 64) return false
      const key = `${id} ${signature} ${statement}`
      if (seen.size >= signaturesMax && !seen.has(key)) return false
      seen.add(key)
      const verdicts = this.#verdicts
      const verdict = verdicts.get(key) ?? this.#signatures.verify(id, utf8(statement), bytes)
      verdicts.set(key, verdict)
      const [oldest = key] = verdicts.keys()
      if (verdicts.size > 4 * signaturesMax) verdicts.delete(oldest)
      return verdict
    }
  }
}

/** Returns the card without a `signature` that is false, and without a `sameAs` that is unproven. */
async function verifiedCard(group: KnownGroup, card: Card, verify: Verify): Promise<Card> {
  const { signature, sameAs, signatures = [], ...plain } = card
  const { person, device } = plain
  // A *lockout* gives a person a new key after she has lost a device. The thief of that device
  // still has the old key, so a signature by a former id is void.
  const isFormerId = formerIdsIn(rosterOf(group)).includes(person)
  const isSigned = !isFormerId && (await verify(person, cardStatement(group, card), signature))
  const isSamePerson =
    sameAs !== undefined &&
    (await verify(person, sameAsStatement(person, sameAs), signatures[0])) &&
    (await verify(sameAs, sameAsStatement(person, sameAs), signatures[1]))
  return {
    ...plain,
    // `personOf` takes the id of a person or of a device. If Eve's card could give Ada's id as its
    // device, Ada's edits would be shown under Eve's name. So a device that has the form of a
    // person's id (`isKey`) is dropped.
    device: isKey(device) ? 'none' : device,
    ...(isSamePerson && { sameAs, signatures }),
    ...(isSigned && signature !== undefined && { signature })
  }
}

/** Corrects `people`, which takes each card at its word, by the cards that are `signed`. */
function withSignedCards(
  group: KnownGroup,
  people: GroupPeople,
  signed: readonly Card[]
): GroupPeople {
  const names = new Map<string, VersionedText>()
  // A card is signed by a person's key and not by its device, so anybody can claim any device. If
  // both Ada and Eve claim one device, it belongs to neither.
  const personByDevice = new Map<string, string | undefined>()
  for (const { person, name, device } of signed) {
    const id = people.personOf(person)?.id ?? person
    names.set(id, laterText(names.get(id) ?? noText, name))
    const isDisputed = personByDevice.has(device) && personByDevice.get(device) !== id
    personByDevice.set(device, isDisputed ? undefined : id)
  }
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
      const personId = personByDevice.has(id) ? personByDevice.get(id) : id
      const person = personId === undefined ? undefined : people.personOf(personId)
      return person && named(person)
    }
  }
}
