/**
 * Rotates a person's keys in one group, after she has lost a device (`../lockouts/lockout.ts`).
 * These are pure functions of the device's record of the group.
 *
 * Ada's phone is stolen, and has her key K1. Her record goes through these states:
 *
 * | state                                 | `keys` | `lockout.newKeys` | `retired` |
 * | ------------------------------------- | ------ | ----------------- | --------- |
 * | before                                | K1     |                   |           |
 * | the lockout *waits* for an owner      | K1     | K2                |           |
 * | an owner's roster has replaced K1     | K2     |                   | K1's id   |
 *
 * Ada sends an owner a signed *request* to replace K1 by K2. While she waits, she goes on using K1.
 * The retired id is kept so that no merge with her *keyring*, the document that her devices share,
 * brings K1 back. A *stray* is a further old key of hers that the thief may know, such as one that
 * only her laptop had. Strays sign her request too, so that the owner drops them, and are used for
 * nothing else. K1 becomes one if Ada is removed while she waits, and comes back (`withoutLostKeys`).
 */
import type { KnownGroup } from './host.ts'
import {
  boundedUnion,
  idsIn,
  idsOf,
  isUnlistedViewer,
  keysMax,
  membershipOf,
  unionById,
  wasInvited,
  withMembership,
  type KeyState
} from './membership.ts'
import {
  keyBytesOf,
  keyPairOf,
  newKeyPair,
  type KeyPair,
  type Randomness
} from '../keys/person-key.ts'
import { peopleIn, type ListedPerson, type Roster } from '../formats/roster.ts'

/**
 * True if the private key belongs to the id. The thief can put a made-up pair with Ben's id into
 * Ada's old keyring. Her request would then have a bad signature, or would name Ben as herself.
 */
function isGenuine({ id, seed }: KeyPair): boolean {
  return keyPairOf(keyBytesOf(seed)).id === id
}

/**
 * Begins a lockout. If an earlier lockout still waits, its new key counts as an old key now, since
 * the device that was lost this time may have it.
 */
export function withNewKey(group: KnownGroup, random: Randomness): KnownGroup {
  const { keys, lockout } = membershipOf(group)
  return withMembership(group, {
    keys: unionById(keys, lockout?.newKeys ?? [], Infinity)
      .filter(isGenuine)
      .slice(0, keysMax),
    lockout: { newKeys: [newKeyPair(random)], strays: lockout?.strays.filter(isGenuine) ?? [] },
    isLockoutDue: true,
    lostLink: undefined
  })
}

/**
 * Returns the keys of Ada's laptop when it joins the keyring that her tablet has made in a lockout.
 * The laptop takes that keyring's keys, `shared`. Any further key in `own` may be known to the
 * thief, so it becomes a stray. If no lockout is waiting, a new one begins, so that an owner
 * replaces that key too.
 */
export function adoptedKeys(own: KeyState, shared: KeyState, random: Randomness): KeyState {
  const { keys, lockout, retired } = shared
  const known = [...idsIn(shared), ...idsOf(lockout?.strays ?? [])]
  const unknown = [own.keys, own.lockout?.newKeys ?? [], own.lockout?.strays ?? []]
    .flat()
    .filter(key => !known.includes(key.id) && isGenuine(key))
  if (unknown.length === 0) return { keys, lockout, retired }
  const newKeys = lockout?.newKeys ?? [newKeyPair(random)]
  const strays = unionById(lockout?.strays ?? [], unknown, keysMax)
  return { keys, retired, lockout: { newKeys, strays } }
}

/**
 * Returns the keys with which a person comes back into a group. Ada was removed while her lockout
 * waited, which has put her thief out too. A card for K1 would let him in again, so K1 becomes a
 * stray, and she gets a new key like any newcomer. The lockout still waits, because a device that
 * knows nothing of it may bring K1 back.
 */
export function withoutLostKeys(state: KeyState): KeyState {
  const { keys, lockout, retired } = state
  if (lockout === undefined) return state
  const strays = unionById(keys, lockout.strays, keysMax)
  return { keys: [], lockout: { ...lockout, strays }, retired }
}

/**
 * Retires the old keys if `roster`, the owner's signed list of the people who get the group's new
 * link, has granted the lockout. The roster has granted it if it lists a new key's id, with an old
 * key's id among that entry's `formerIds`.
 *
 * It is not enough that the roster lists the new id. The thief can get any id listed as a further
 * member. Ada's device would then end the lockout, while K1 is still listed and gets each new link.
 */
export function afterRoster(
  group: KnownGroup,
  roster: Roster | undefined,
  random: Randomness
): KnownGroup {
  const { keys, lockout, retired = [] } = membershipOf(group)
  if (lockout === undefined || roster === undefined) return group
  const old = [...keys, ...lockout.strays]
  const replacesOldKey = ({ formerIds = [] }: ListedPerson): boolean =>
    old.some(({ id }) => formerIds.includes(id))
  const granted = lockout.newKeys.find(key =>
    roster.people.some(person => person.id === key.id && replacesOldKey(person))
  )
  if (granted === undefined) return group
  // An old key that is still listed was not in the request, and needs a lockout of its own.
  const strays = old.filter(({ id }) => peopleIn(roster).includes(id))
  const ended = [...old, ...lockout.newKeys].filter(key => key !== granted && !strays.includes(key))
  return withMembership(group, {
    keys: [granted],
    retired: boundedUnion(idsOf(ended), retired),
    lockout: strays.length === 0 ? undefined : { newKeys: [newKeyPair(random)], strays }
  })
}

/** Returns the ids that she means to keep. While her lockout waits, her old keys are meant to go. */
export function latestIdsOf({ keys, lockout }: KeyState): readonly string[] {
  return idsOf(lockout?.newKeys ?? keys)
}

/**
 * True if a lockout can work in this group. It needs an owner, and a roster that can list this
 * person. Somebody who has merely opened a read-only link is in no roster.
 */
export function isLockable(group: KnownGroup): boolean {
  if (group.invite.roster === undefined) return false
  return !isUnlistedViewer(group) || wasInvited(group)
}

/**
 * Returns the new key of this person's waiting lockout, unless she was removed from the group. If
 * two of her devices have each made a new key, both choose the one with the lower id.
 */
export function awaitedKey(group: KnownGroup): KeyPair | undefined {
  const { lockout, link } = membershipOf(group)
  // A guest who has claimed her invitation just as the link changed is missing from the newest
  // roster, and so has `isRemoved`. But she also has `isAwaited`, because an owner's next visit
  // will list her.
  const isOut = link.isRemoved === true && link.isAwaited !== true
  if (lockout === undefined || isOut || !isLockable(group)) return undefined
  return lockout.newKeys.toSorted((a, b) => (a.id < b.id ? -1 : 1))[0]
}
