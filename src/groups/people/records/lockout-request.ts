/**
 * A *lockout request* asks a group's owners to list a person under a new key, because a thief may
 * have her old keys (`lockout.ts`). The old keys and the new key all sign it. This file has the
 * format, and works out what a request would change. `lockout-register.ts` transports it.
 *
 * The thief can sign a request too, so a signature does not tell whose request it is. The person
 * tells the owner the *code* of her new key.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import type { GroupPeople } from '../../api/people.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { KnownGroup, LockoutRequest } from './host.ts'
import { isOwner, membershipOf, rosterOf, rosterWithRolesOf } from './membership.ts'
import { isKey, keyBytesOf, type KeyPair } from '../keys/person-key.ts'
import { linkIdOf, peopleIn, rankIn, roleIn } from '../formats/roster.ts'
import { listOf, objectOf, textUpTo, type Check } from '../../../dynamo/core/json-shapes.ts'

/** What this file needs of the directory's cards. */
type Cards = readonly { readonly person: string; readonly link: string }[]

/** A signature takes milliseconds to verify, so one request must not hold the page. */
export const oldIdsMax = 8
/** The code has 66 bits, so that a thief cannot search for a key with the same code. */
const codeDigits = 20

export const isLockoutRequest: Check<LockoutRequest> = objectOf<LockoutRequest>({
  newId: isKey,
  oldIds: listOf(isKey, oldIdsMax),
  signatures: listOf(textUpTo(128), oldIdsMax + 1)
})

/** A key serves one group, so the text names no group. It names no link, so it can be carried over. */
function statementOf(newId: string, oldIds: readonly string[]): Uint8Array {
  return utf8(['dynamesh lockout 1', newId, ...oldIds].join(' '))
}

export function signedRequest(newKey: KeyPair, oldKeys: readonly KeyPair[]): LockoutRequest {
  const oldIds = oldKeys.map(({ id }) => id)
  const statement = statementOf(newKey.id, oldIds)
  const signatures = [newKey, ...oldKeys].map(({ seed }) =>
    toHex(ed25519.sign(statement, keyBytesOf(seed)))
  )
  return { newId: newKey.id, oldIds, signatures }
}

export function isSignedByAll({ newId, oldIds, signatures }: LockoutRequest): boolean {
  const statement = statementOf(newId, oldIds)
  return [newId, ...oldIds].every((id, index) => {
    const signature = fromHex(signatures[index] ?? '')
    return (
      signature?.length === 64 &&
      ed25519.verify(signature, statement, keyBytesOf(id), { zip215: false })
    )
  })
}

/** Returns the code of a new key, in groups of four digits that are easy to read out. */
export function codeOf(newId: string): string {
  const hash = BigInt(`0x${toHex(sha256(utf8(`dynamesh lockout code 1 ${newId}`)))}`)
  const digits = String(hash).slice(-codeDigits)
  return digits.replace(/(\d{4})(?!$)/g, '$1 ')
}

/**
 * Returns the old ids of a request that still belong to the group, beginning with the highest role.
 * An id counts even if a card hides it, because the thief can write such a card.
 */
export function presentIdsOf(
  { newId, oldIds }: Omit<LockoutRequest, 'signatures'>,
  group: KnownGroup,
  cards: Cards
): readonly string[] {
  const withRoles = rosterWithRolesOf(group)
  const [roster, link] = [rosterOf(group), linkIdOf(group.invite)]
  const formerIds = new Set(withRoles?.people.flatMap(person => person.formerIds ?? []))
  if (formerIds.has(newId) || oldIds.includes(newId)) return []
  const present = new Set([
    ...peopleIn(roster),
    ...cards.filter(card => card.link === link).map(({ person }) => person)
  ])
  const isFirstOwner = (id: string): boolean => !withRoles && id === group.invite.roster
  const rankOf = (id: string): number => (isFirstOwner(id) ? Infinity : rankIn(roster, id))
  return oldIds
    .filter(id => (present.has(id) || isFirstOwner(id)) && !formerIds.has(id))
    .sort((a, b) => Math.sign(rankOf(b) - rankOf(a)) || 0)
}

/**
 * Returns the verified requests that this device has read. A request from an earlier link has lapsed
 * unless the roster still lists its person.
 */
export function knownRequests(group: KnownGroup): readonly LockoutRequest[] {
  const { lockoutRequests: known, keys } = membershipOf(group)
  const isListed = (id: string): boolean => roleIn(rosterOf(group), id) !== undefined
  // An owner locks her own devices out by `lockOut`, so a request in her name is a thief's.
  const isOwnId = (id: string): boolean => keys.some(key => key.id === id)
  return (known?.requests ?? []).filter(
    ({ oldIds }) =>
      !oldIds.some(isOwnId) && (known?.cluster === group.invite.cluster || oldIds.some(isListed))
  )
}

/** Returns the field `lockouts` of a group's people, or no field if no request waits. */
export function lockoutsField(group: KnownGroup, cards: Cards): Pick<GroupPeople, 'lockouts'> {
  const lockouts = (isOwner(group) ? knownRequests(group) : []).flatMap(request => {
    const [personId] = presentIdsOf(request, group, cards)
    return personId === undefined
      ? []
      : { id: request.newId, personId, code: codeOf(request.newId) }
  })
  return lockouts.length === 0 ? {} : { lockouts }
}
