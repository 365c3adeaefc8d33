/**
 * Signs, verifies and interprets *lockout requests*. Ada's phone was stolen, so she asks the
 * group's owners to list her under a new key in place of her old keys (`../lockouts/lockout.ts`).
 * The old keys and the new key all sign the request.
 *
 * The thief has the old keys too, and can make an equally valid request for a new key of his own.
 * So each request has a *code*, a fingerprint of its new key. Ada reads her code to Ben, the owner,
 * and he confirms the request that shows that code.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import type { GroupPeople } from '../../api/people.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { KnownGroup, LockoutRequest } from './host.ts'
import { isOwner, membershipOf, rankOf, roleOf, rosterOf } from './membership.ts'
import { isKey, keyBytesOf, type KeyPair } from '../keys/person-key.ts'
import { formerIdsIn, linkIdOf, roleIn } from '../formats/roster.ts'
import { listOf, objectOf, textUpTo, type Check } from '../../../dynamo/core/json-shapes.ts'

/**
 * A *card* is a device's entry in the group's list of people. It names the link it was written
 * under.
 */
type Cards = readonly { readonly person: string; readonly link: string }[]

/**
 * A request has at most this many old keys. Each signature takes milliseconds to verify, so a
 * request with many would freeze the page.
 */
export const oldIdsMax = 8
/** The code has 66 bits, so that a thief cannot search for a key with the same code. */
const codeDigits = 20

export const isLockoutRequest: Check<LockoutRequest> = objectOf<LockoutRequest>({
  newId: isKey,
  oldIds: listOf(isKey, oldIdsMax),
  signatures: listOf(textUpTo(128), oldIdsMax + 1)
})

/**
 * Returns the signed text. It need not name the group, since a key serves only one group. It names
 * no link, so that the request stays valid when the group's link changes.
 */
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
 * Returns the old ids of a request that still belong to the group, highest role first. An id
 * belongs to it if the *roster*, the owners' signed list of its people, has the id, or if the id
 * has a card under the current link.
 *
 * A card can also declare an id retired. That is ignored here, because the thief could retire Ada's
 * id, and her request would then be for nobody.
 */
export function presentIdsOf(
  { newId, oldIds }: Omit<LockoutRequest, 'signatures'>,
  group: KnownGroup,
  cards: Cards
): readonly string[] {
  const link = linkIdOf(group.invite)
  // These ids were replaced by earlier lockouts. A thief may have their keys, so they never return.
  const lockedOutIds = new Set(formerIdsIn(rosterOf(group)))
  if (lockedOutIds.has(newId) || oldIds.includes(newId)) return []
  const isPresent = (id: string): boolean =>
    roleOf(group, id) !== undefined || cards.some(card => card.person === id && card.link === link)
  return oldIds
    .filter(id => isPresent(id) && !lockedOutIds.has(id))
    .sort((a, b) => rankOf(group, b) - rankOf(group, a))
}

/**
 * Returns the verified requests that this owner's device has stored. A request that was read under
 * an earlier link counts only while the roster lists one of its old ids. Otherwise Cy could post a
 * request, be removed, and come back under its new key when an owner confirms it.
 */
export function knownRequests(group: KnownGroup): readonly LockoutRequest[] {
  const { lockoutRequests: known, keys } = membershipOf(group)
  const isListed = (id: string): boolean => roleIn(rosterOf(group), id) !== undefined
  // An owner who locks out a device of her own moves the group to a new link herself, and posts no
  // request. So a request in her name comes from a thief.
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
