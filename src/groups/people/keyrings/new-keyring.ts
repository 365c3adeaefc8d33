/**
 * Replaces a person's *keyring*, the encrypted document at the relays through which her devices
 * share her groups and her private keys (`keyring.ts`).
 *
 * Ada's phone is stolen, and can read and write her keyring. So her tablet makes a new keyring that
 * the phone cannot open (`startNewKeyring`). Her laptop joins it later, by opening a *device link*
 * from the tablet (`joiningNewKeyring`). Each of the two devices *moves* in two writes, because it
 * stores the person and her groups apart:
 *
 * 1. The person's record drops all old keyrings, and notes the remaining work in `unfinishedMove`.
 * 2. Each group gets its new keys (`finishMove`).
 *
 * A device *syncs* by merging its groups and keys with a keyring, and writing the result there. A
 * new key must never reach an old keyring in that way, because the thief would read it. So the old
 * keyrings are dropped before any new key exists. If another tab moves while a sync with an old
 * keyring is under way, that sync fails (`mustHold`, `mustNotHaveMoved`).
 *
 * A crash can come between the two writes, so each sync begins by calling `finishMove`.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import type {
  KeyringAddress,
  KeyringGroup,
  KnownGroup,
  OwnPerson,
  PeopleHost,
  UnreadKeyring
} from '../records/host.ts'
import { entryFor, isUnlistedAt } from './keyring.ts'
import { isFromLockout, keyringsMax, replacedKeyringsMax, type Keyring } from './keyring-format.ts'
import { adoptedKeys, withNewKey, withoutLostKeys } from '../records/lockout-keys.ts'
import {
  isReplacedByItsOwner,
  membershipOf,
  movedTo,
  rosterOf,
  withGroup,
  withKeyState,
  withLinkState,
  withMembership
} from '../records/membership.ts'
import { newKeyPair, type Randomness } from '../keys/person-key.ts'
import { linkIdOf } from '../formats/roster.ts'
import { movedAside } from '../records/set-aside.ts'

/**
 * Drops all keyrings for a new one, and begins a *lockout* in each group: the person gets a new key
 * there, which an owner is to list in place of her old ones. The same write keeps what is `unread`
 * of the dropped keyrings (`old-keyrings.ts`).
 */
export async function startNewKeyring(
  host: PeopleHost,
  unread: readonly UnreadKeyring[]
): Promise<void> {
  const ofGroups = (await host.groups.read())[0]?.invite.relays
  await host.person.update(person => {
    const relays = host.relays ?? ofGroups ?? person.keyrings[0]?.relays
    if (relays === undefined) return person
    const address = { ...newKeyPair(host.environment), relays }
    const all = [...unread, ...(person.unreadKeyrings ?? [])].slice(0, 2 * keyringsMax)
    return {
      ...movingTo(person, address, []),
      unsharedKeyring: address.id,
      ...(all.length > 0 && { unreadKeyrings: all })
    }
  })
  await finishMove(host)
}

/**
 * Throws if a person who has locked a device out opens a device link from before the lockout.
 * Joining that keyring would give her new keys to the thief.
 */
export function refuseOldKeyring(
  person: OwnPerson,
  address: KeyringAddress,
  keyring: Keyring
): void {
  const [own] = person.keyrings
  if (!isFromLockout(own)) return
  const isReplaced = own?.replaces?.includes(address.id) === true
  if (keyring.isFromLockout && !isReplaced) return
  throw new StoreError(
    'ERR_INVITE',
    'A device that was locked out may have this link. Make a device link on this device, and open that on the other one.',
    { details: { deviceLink: 'revoked' } }
  )
}

/** Returns the person after she has confirmed a device link to a keyring that a lockout has made. */
export function joiningNewKeyring(
  person: OwnPerson,
  address: KeyringAddress,
  keyring: Keyring
): OwnPerson {
  const { replaces } = keyring.keyrings.find(({ id }) => id === address.id) ?? {}
  const moved = movingTo(person, { ...address, replaces }, keyring.groups)
  const named = keyring.name.version === 0 ? moved : { ...moved, name: keyring.name }
  // A device that has never had a keyring has shared its keys with nobody, so it keeps them.
  return person.keyrings.length === 0 ? { ...named, unfinishedMove: undefined } : named
}

/** Returns the person after the first write of a move. `entries` are the new keyring's groups. */
function movingTo(
  person: OwnPerson,
  address: KeyringAddress,
  entries: readonly KeyringGroup[]
): OwnPerson {
  const dropped = person.keyrings.flatMap(old => old.replaces ?? [])
  const all = [...person.keyrings.map(({ id }) => id), ...(address.replaces ?? []), ...dropped]
  const replaces = [...new Set(all)].slice(0, replacedKeyringsMax)
  return {
    ...person,
    keyrings: [{ ...address, replaces }],
    // The thief may have marked her groups as forgotten, which would keep them out of the new
    // keyring.
    forgotten: [],
    synced: undefined,
    unfinishedMove: { entries }
  }
}

/** Does the second write of a move, unless it is done. */
export async function finishMove(host: PeopleHost): Promise<void> {
  const { keyrings, unfinishedMove } = await host.person.read()
  const keyring = keyrings[0]?.id
  if (unfinishedMove === undefined || keyring === undefined) return
  await host.groups.update(known => {
    let groups = known
    for (const { id } of known) {
      // An earlier pass may have merged this group with another record of the same group.
      const group = groups.find(each => each.id === id)
      if (group === undefined || membershipOf(group).movedToKeyring === keyring) continue
      const entry = entryFor(group, unfinishedMove.entries)
      // A group that the new keyring lacks needs a lockout of its own.
      const moved = entry
        ? adopting(group, entry, host.environment)
        : withNewKey(group, host.environment)
      // The devices of the old keyring count again only once they have joined the new one.
      const marks = { movedToKeyring: keyring, linkedCopies: undefined }
      groups = withGroup(groups, withMembership(moved, marks))
    }
    return groups
  })
  await host.person.update(person =>
    person.keyrings[0]?.id === keyring ? { ...person, unfinishedMove: undefined } : person
  )
}

/**
 * Gives the laptop's record of a group the link and the keys of `entry`, which is that group in the
 * new keyring.
 *
 * The two may be at different links. The thief can write into the old keyring, and may have led the
 * laptop to a link of his own. So the entry's link wins, unless a *roster*, the owner's signed
 * announcement of a new link, proves that the laptop's link is its successor.
 */
function adopting(group: KnownGroup, entry: KeyringGroup, random: Randomness): KnownGroup {
  const isAhead = hasFollowedFrom(group, entry)
  const placed = isAhead ? group : atLinkOf(entry, group)
  // Ada was removed, and has joined again on this device, which must not bring her thief back.
  const shared = isAhead && isUnlistedAt(group, entry) ? withoutLostKeys(entry) : entry
  // `seen` names the rosters that need not be read again. It is emptied, because a roster that had
  // no link for the old keys may have one for the new keys.
  const unread = withLinkState(placed, { seen: [] })
  return withKeyState(unread, adoptedKeys(membershipOf(group), shared, random))
}

/**
 * Moves the record to the entry's link. If the tablet has once had the laptop's link, or the laptop
 * the tablet's, both links are the real group's, and the laptop's unsent edits come along. So they do
 * if the tablet has skipped the laptop's link, by a roster that replaces it.
 * Otherwise the laptop's link may be the thief's, and he may have written into its storage. Its
 * edits are then *set aside*: they are saved, but not sent (`../records/set-aside.ts`).
 */
function atLinkOf(entry: KeyringGroup, group: KnownGroup): KnownGroup {
  const { invite, former, abandoned, replaced } = entry
  const areLinksRelated =
    former.includes(group.invite.cluster) ||
    membershipOf(group).former.includes(invite.cluster) ||
    isReplacedByItsOwner(group.invite, replaced)
  const move = areLinksRelated ? movedTo : movedAside
  const updated = withMembership(group, { abandoned })
  const moved = group.invite.cluster === invite.cluster ? updated : move(updated, invite)
  return withMembership(moved, { former, abandoned, replaced })
}

/**
 * True if this device's link is newer than the entry's: the roster that this device has followed
 * says that it replaces the entry's link. The thief could write such a roster too, to receive this
 * device's edits. So the owner of the entry's link must have signed it.
 *
 * Any signer will do if this device's link is read-only. A viewer makes no edits that the thief
 * could receive, and her storage cannot move back to an earlier link.
 */
function hasFollowedFrom(group: KnownGroup, { invite }: KeyringGroup): boolean {
  const isTrusted = membershipOf(group).link.signer === invite.roster || isReadOnly(group.invite)
  return isTrusted && rosterOf(group)?.replaces.includes(linkIdOf(invite)) === true
}

/** Throws unless the person still syncs with this keyring. Another tab may have dropped it. */
export function mustHold({ keyrings, unfinishedMove }: OwnPerson, address: KeyringAddress): void {
  if (unfinishedMove !== undefined || !keyrings.some(({ id }) => id === address.id))
    throw droppedError()
}

/**
 * Throws if another tab has given the groups new keys since `person` was read. A group is then
 * marked with a keyring that `person` does not know.
 */
export function mustNotHaveMoved({ keyrings }: OwnPerson, groups: readonly KnownGroup[]): void {
  const marks = groups.flatMap(group => membershipOf(group).movedToKeyring ?? [])
  const known = new Set(keyrings.flatMap(({ id, replaces = [] }) => [id, ...replaces]))
  if (marks.some(mark => !known.has(mark))) throw droppedError()
}

function droppedError(): StoreError {
  return new StoreError('ERR_MAILBOX', 'A lockout has replaced the keyring meanwhile. Try again.')
}
