/**
 * Defines the *roster*, and reads and makes its fields.
 *
 * Whoever has a group's invite *link* can read and write the group. So to remove Cy, Ada, the
 * owner, rotates the link. She announces the new link in a roster, a signed document at the relays,
 * which holds that link once for each person who stays, *sealed* (encrypted) for that person's
 * public key. Ben unseals his copy and moves on. Cy finds none.
 *
 * A roster names all links that it replaces, so rosters are ordered like commits in git: one roster
 * descends from another, or the two have forked.
 *
 * A roster gives each person a role. The owners sign with a shared key, the *owners' key*
 * (`../rosters/roster-plan.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { inviteClusterOf } from '../../../dynamo/core/members/invite-cluster.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Role } from '../../api/people.ts'
import { newSecret } from '../../../store/engine/input/secret.ts'
import { checkedInvite } from '../../../store/engine/invite/invite.ts'
import { deriveKey, readKeyOf } from '../../../store/mailbox/format/key-derivation.ts'
import type { MailboxKeys } from '../../../store/mailbox/format/keys.ts'
import { successorOf } from '../../../store/peer/derived-invites.ts'
import { readOnlyInvite } from '../../../store/peer/read-only-invite.ts'
import { utf8 } from '../../../store/support/text.ts'
import {
  isKey,
  keyBytesOf,
  sealFor,
  unseal,
  type KeyPair,
  type Randomness
} from '../keys/person-key.ts'
import { hiddenLengthMax, namesKeyOf, reveal } from '../keys/hidden-text.ts'
import {
  isCount,
  listOf,
  objectOf,
  optional,
  textUpTo,
  type Check
} from '../../../dynamo/core/json-shapes.ts'

export const peopleMax = 1000
/**
 * A roster names at most this many earlier links. A device that has missed more changes must be
 * sent the new link.
 */
export const historyMax = 1000

export const nameLengthMax = 100
export const formerIdsPerPersonMax = 64
/** A roster lists at most this many invitations, with those that have ended. */
export const invitationEntriesMax = 600

/** A roster names at most this many former registers, and a device remembers as many. */
export const formerRegistersMax = 16

export interface Roster {
  /** Each new roster has format 2. Only `stored-roster.ts` reads format 1. */
  readonly format: 1 | 2
  /** The id of the new link, from {@link linkIdOf}. */
  readonly link: string
  /** The ids of the earlier links, newest first. The roster of a group's first link has none. */
  readonly replaces: readonly string[]
  /** Tells the people who are out which of their edits the group has. */
  readonly lastWrites?: readonly LastWrite[] | undefined
  /** The id of the owners' key, which signs the next roster. */
  readonly owner: string
  /** The id of the person who has made this roster, and so knows its link and its owners' key. */
  readonly maker: string
  readonly relays: readonly string[]
  /** The people who stay, each with the new link sealed for her. */
  readonly people: readonly PersonEntry[]
  readonly invitations: readonly InvitationEntry[]
  /**
   * Where the group's earlier rosters lie, newest first. Ben, who has been away, still looks there.
   * A newcomer learns of those places from this field, so that she can refill them after a loss.
   */
  readonly formerRegisters?: readonly RegisterAddress[] | undefined
}

/** Locates a *register*, the mailbox in which each relay stores the rosters that one key signs. */
export interface RegisterAddress {
  readonly signer: string
  readonly relays: readonly string[]
}

/** A person as a roster lists her, with her name decrypted. */
export interface ListedPerson {
  readonly id: string
  readonly role: Role
  /**
   * Her name, for a person who may not have written it into the group's data herself. A viewer, for
   * example, cannot write.
   */
  readonly name?: string | undefined
  /**
   * The ids that she had before she replaced her keys because a device was lost. Edits that were
   * made under those ids are still shown with her name. No link is sealed for those ids.
   */
  readonly formerIds?: readonly string[] | undefined
}

export interface PersonEntry extends Omit<ListedPerson, 'name'> {
  /** Her name, encrypted for those who have the link (`../keys/hidden-text.ts`). */
  readonly hiddenName?: string | undefined
  /** The new link, sealed for this person. A viewer gets its read-only form. */
  readonly sealed: string
  /** The seed of the owners' key, sealed for this person. Only an owner has it. */
  readonly sealedKey?: string | undefined
}

/** The time of the last write that a roster's maker has of a replica (`../edits/last-writes.ts`). */
export interface LastWrite {
  readonly writer: string
  readonly timeMs: number
}

/** A roster has at most this many `lastWrites`. */
export const lastWritesMax = 100

/** How an invitation has ended. */
export type Ending = 'used' | 'withdrawn' | 'expired'

/** An invitation for one person (`invitation-list.ts`). */
export interface InvitationEntry {
  /**
   * The public half of a key pair that derives from the invitation's link. The group's link is
   * sealed for that key, so that only the invited guest can read it.
   */
  readonly id: string
  readonly role: Role
  readonly expiresAtMs: number
  /** The id of the owner who has made the invitation, and so may know its link. */
  readonly inviter: string
  /** The relay that has the invitation's *register*, the document in which the guest claims it. */
  readonly relay: string
  readonly hiddenName: string
  /**
   * The secret that opens that register, and the token that authenticates what is written into it.
   * Both are encrypted for the owners.
   */
  readonly hiddenSecrets: string
  /** Is missing while the invitation is open. */
  readonly ending?: Ending | undefined
}

export const isEnding = (value: unknown): value is Ending =>
  value === 'used' || value === 'withdrawn' || value === 'expired'

/** A role with a higher rank may do all that a lower one may. */
export const roleRanks: Readonly<Record<Role, number>> = { viewer: 0, member: 1, owner: 2 }

export const isRole = (value: unknown): value is Role =>
  typeof value === 'string' && Object.hasOwn(roleRanks, value)

export const isRelays: Check<readonly string[]> = listOf(textUpTo(2048), 64)

export const linkFields = {
  link: textUpTo(32),
  replaces: listOf(textUpTo(32), historyMax),
  owner: isKey,
  relays: isRelays
}

/** Checks a roster of format 2. */
export const isRoster: Check<Roster> = objectOf<Roster>({
  format: (value): value is 2 => value === 2,
  ...linkFields,
  maker: isKey,
  people: listOf(
    objectOf<PersonEntry>({
      id: isKey,
      sealed: textUpTo(2048),
      role: isRole,
      sealedKey: optional(textUpTo(256)),
      hiddenName: optional(textUpTo(hiddenLengthMax)),
      formerIds: optional(listOf(isKey, formerIdsPerPersonMax))
    }),
    peopleMax
  ),
  invitations: listOf(
    objectOf<InvitationEntry>({
      id: isKey,
      role: isRole,
      expiresAtMs: isCount,
      inviter: isKey,
      relay: textUpTo(2048),
      hiddenName: textUpTo(hiddenLengthMax),
      hiddenSecrets: textUpTo(hiddenLengthMax),
      ending: optional(isEnding)
    }),
    invitationEntriesMax
  ),
  lastWrites: optional(
    listOf(objectOf<LastWrite>({ writer: textUpTo(16), timeMs: isCount }), lastWritesMax)
  ),
  formerRegisters: optional(
    listOf(objectOf<RegisterAddress>({ signer: isKey, relays: isRelays }), formerRegistersMax)
  )
})

/**
 * Returns the id by which rosters name a link. It does not give the link's secret away, and a link
 * and its read-only form have the same id.
 *
 * Not only a roster has a field `replaces`. A link has one too, with a hash of each of the last few
 * links before it, by which it proves that it succeeds them. That hash differs from this id on
 * purpose. Say that Ada has removed Cy. Cy can still read the roster, and so learns the id of the
 * new link. If that id served as the proof, she could make a link of her own that claims to replace
 * the new one. To compute the other hash, she would need the new link itself.
 */
export function linkIdOf({ secret, cluster }: Invite): string {
  const hash = hmacSha256(readKeyOf(secret, cluster), utf8('dynamesh roster link 1'))
  return toHex(hash.subarray(0, 16))
}

/**
 * Returns the keys of the mailbox that has the rosters which the key with the id `signer` signs.
 * The read key derives from the group's first link, so whoever has ever had a link can read the
 * rosters, and learns of her own removal. The result has a signing key only if that key is among
 * `own`, this device's key pairs.
 */
export function rosterKeys(invite: Invite, signer: string, own: readonly KeyPair[]): MailboxKeys {
  const key = own.find(({ id }) => id === signer)
  return {
    id: signer,
    readKey: deriveKey(invite.firstCluster ?? invite.cluster, 'dynamesh roster 1', 'read'),
    signingKey: key && keyBytesOf(key.seed)
  }
}

export function nextLink(invite: Invite, random: Randomness): Invite {
  return successorOf(invite, newSecret({ bytes: count => random.randomBytes(count) }))
}

/** Returns the field `replaces` of a roster that follows `invite` and the `parents`. */
export function historyOf(invite: Invite, parents: readonly Roster[]): readonly string[] {
  const history = [
    linkIdOf(invite),
    ...parents.map(parent => parent.link),
    ...parents.flatMap(parent => parent.replaces)
  ]
  return [...new Set(history)].slice(0, historyMax)
}

/**
 * Seals the form of a link that `role` may have, for the key `id`. The sealed text is the secret and
 * the hashes of the replaced links, with spaces between them.
 */
export function sealLink(
  invite: Invite,
  role: Role,
  id: string,
  random: Randomness
): string | undefined {
  const { secret, replaces = [] } = role === 'viewer' ? readOnlyInvite(invite) : invite
  return sealFor(id, [secret, ...replaces].join(' '), linkIdOf(invite), random)
}

/**
 * Seals the seed of the owners' key for one owner. It is encrypted with other associated data than
 * the link is, so neither sealed text can pass for the other.
 */
export function sealOwnersKey(
  { seed }: KeyPair,
  id: string,
  link: string,
  random: Randomness
): string | undefined {
  return sealFor(id, seed, `owners ${link}`, random)
}

/** Each check of a roster needs the owners' key, and unsealing takes milliseconds. */
const ownersSeeds = new RecentMap<string, string>(256)

function ownersSeedIn(sealed: string, key: KeyPair, link: string): string | undefined {
  const name = `${key.seed} ${link} ${sealed}`
  const seed = ownersSeeds.get(name) ?? unseal(key, sealed, `owners ${link}`)
  if (seed !== undefined) ownersSeeds.set(name, seed)
  return seed
}

/** Unseals the owners' key. Returns `undefined` if it is sealed for none of `keys`. */
export function ownersKeyIn(roster: Roster, keys: readonly KeyPair[]): KeyPair | undefined {
  const [seed] = keys.flatMap(key => {
    const sealed = roster.people.find(({ id }) => id === key.id)?.sealedKey
    return sealed === undefined ? [] : (ownersSeedIn(sealed, key, roster.link) ?? [])
  })
  return isKey(seed) ? { id: roster.owner, seed } : undefined
}

/** Unseals the roster's link. Returns `undefined` if the link is sealed for none of `keys`. */
export function inviteIn(
  roster: Roster,
  old: Invite,
  keys: readonly KeyPair[]
): Invite | undefined {
  // A person who is listed under two keys gets the link of her higher role.
  const byRole = keys.toSorted((a, b) => rankIn(roster, b.id) - rankIn(roster, a.id))
  const [text] = byRole.flatMap(key => {
    const person = roster.people.find(({ id }) => id === key.id)
    return (person && unseal(key, person.sealed, roster.link)) ?? []
  })
  if (text === undefined) return undefined
  const [secret = '', ...replaces] = text.split(' ')
  const invite = checkedInvite('A roster', {
    cluster: inviteClusterOf(secret),
    secret,
    relays: roster.relays,
    replicas: 'all',
    replaces,
    firstCluster: old.firstCluster ?? old.cluster,
    roster: roster.owner
  })
  return linkIdOf(invite) === roster.link ? invite : undefined
}

/** Returns the role of an id, or `undefined` if the roster does not list that id. */
export function roleIn(roster: Roster | undefined, id: string): Role | undefined {
  return roster?.people.find(person => person.id === id)?.role
}

/** Returns the rank of an id's role. An id that is not listed ranks below a viewer. */
export function rankIn(roster: Roster | undefined, id: string): number {
  const role = roleIn(roster, id)
  return role === undefined ? -1 : roleRanks[role]
}

/** Returns the ids that lockouts have replaced. A thief may have their keys. */
export function formerIdsIn(roster: Roster | undefined): readonly string[] {
  return roster?.people.flatMap(({ formerIds = [] }) => formerIds) ?? []
}

export function ownersIn(roster: Roster): readonly string[] {
  return roster.people.filter(({ role }) => role === 'owner').map(({ id }) => id)
}

export function peopleIn(roster: Roster | undefined): readonly string[] {
  return roster?.people.map(({ id }) => id) ?? []
}

/** Returns a roster's people. They have names only if `invite` is that roster's link. */
export function listedIn(roster: Roster, invite: Invite): readonly ListedPerson[] {
  const key = namesKeyOf(invite)
  return roster.people.map(({ id, role, formerIds, hiddenName }) => {
    return { id, role, formerIds, name: reveal(key, hiddenName) }
  })
}

/** True if two rosters share an earlier link, and neither descends from the other. */
export function haveForked(one: Roster, other: Roster): boolean {
  return (
    one.link !== other.link &&
    !one.replaces.includes(other.link) &&
    !other.replaces.includes(one.link) &&
    one.replaces.some(link => other.replaces.includes(link))
  )
}
