/**
 * Replaces a person's keys in one group, after she has lost a device (`lockout.ts`). These are pure
 * functions of the group's record.
 *
 * While a lockout *waits*, she goes on under her old keys, and her new key is on no card. It *takes
 * effect* when a signed roster lists the new key as the successor of an old one. The old keys are
 * then *retired*: they are deleted, and their ids are kept so that no keyring brings them back.
 */
import type { KnownGroup } from './host.ts'
import {
  boundedUnion,
  idsIn,
  idsOf,
  isUnlistedViewer,
  keysMax,
  type KeyState,
  membershipOf,
  unionById,
  wasInvited,
  withMembership
} from './membership.ts'
import {
  keyBytesOf,
  keyPairOf,
  newKeyPair,
  type KeyPair,
  type Randomness
} from '../keys/person-key.ts'
import { peopleIn, type Roster } from '../formats/roster.ts'

/** The thief can put any id into the old keyring. A false key would spoil the request, or oust its person. */
function isGenuine({ id, seed }: KeyPair): boolean {
  return keyPairOf(keyBytesOf(seed)).id === id
}

/** Begins a lockout. The new key of an earlier lockout that still waits is an old key now. */
export function withNewKey(group: KnownGroup, random: Randomness): KnownGroup {
  const { keys, lockout } = membershipOf(group)
  return withMembership(group, {
    keys: unionById(keys, lockout?.newKeys ?? [], Infinity)
      .filter(isGenuine)
      .slice(0, keysMax),
    lockout: { newKeys: [newKeyPair(random)], strays: lockout?.strays.filter(isGenuine) ?? [] }
  })
}

/**
 * Returns the keys of a remaining device that joins the new keyring. It takes the keyring's keys.
 * The thief may know any other key that the device has, so such a key must be locked out too.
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
 * Retires the old keys if `roster` has granted the lockout. A roster that merely lists the new key
 * has not, because the thief can write a card for any id.
 */
export function afterRoster(
  group: KnownGroup,
  roster: Roster | undefined,
  random: Randomness
): KnownGroup {
  const { keys, lockout, retired = [] } = membershipOf(group)
  if (lockout === undefined || roster?.format !== 2) return group
  const old = [...keys, ...lockout.strays]
  const granted = lockout.newKeys.find(key =>
    roster.people.some(
      ({ id, formerIds = [] }) => id === key.id && old.some(each => formerIds.includes(each.id))
    )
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

/** True if a roster can give this person a link that her other devices do not get. */
export function isLockable(group: KnownGroup): boolean {
  if (group.invite.roster === undefined) return false
  return !isUnlistedViewer(group) || wasInvited(group)
}

/**
 * Returns the new key of a lockout that waits for a roster. If two devices have each made one, both
 * ask for the lower id.
 */
export function awaitedKey(group: KnownGroup): KeyPair | undefined {
  const { lockout, link } = membershipOf(group)
  const isOut = link.isRemoved === true && link.isAwaited !== true
  if (lockout === undefined || isOut || !isLockable(group)) return undefined
  return lockout.newKeys.toSorted((a, b) => (a.id < b.id ? -1 : 1))[0]
}
