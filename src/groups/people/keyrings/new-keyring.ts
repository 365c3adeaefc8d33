/**
 * Moves a device to a *keyring* that a lost device cannot open (`keyring.ts`, `lockout.ts`). The
 * device that locks out makes that keyring, and each remaining device joins it by a device link.
 *
 * The person and her groups are stored apart, so a move takes two writes. The first write drops all
 * old keyrings, and stores the rest of the work in `unfinishedMove`. The second write gives each
 * group its new keys. No keyring is synced in between, and each sync first finishes a move.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import type {
  KeyringAddress,
  KeyringGroup,
  KnownGroup,
  OwnPerson,
  PeopleHost
} from '../records/host.ts'
import { entryFor } from './keyring.ts'
import { isFromLockout, replacedKeyringsMax, type Keyring } from './keyring-format.ts'
import { adoptedKeys, withNewKey } from '../records/lockout-keys.ts'
import {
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

/** Drops all keyrings for a new one, and begins a lockout in each group. */
export async function startNewKeyring(host: PeopleHost): Promise<void> {
  const ofGroups = (await host.groups.read())[0]?.invite.relays
  await host.person.update(person => {
    const relays = host.relays ?? ofGroups ?? person.keyrings[0]?.relays
    if (relays === undefined) return person
    const address = { ...newKeyPair(host.environment), relays }
    return { ...movingTo(person, address, []), unsharedKeyring: address.id }
  })
  await finishMove(host)
}

/** Throws if a device link would give the person's new keys to a device that she has locked out. */
export function refuseOldKeyring(
  person: OwnPerson,
  address: KeyringAddress,
  keyring: Keyring
): void {
  const [own] = person.keyrings
  if (!isFromLockout(own)) return
  if (keyring.isFromLockout && !own?.replaces?.includes(address.id)) return
  throw new StoreError(
    'ERR_INVITE',
    'A device that was locked out may have this link. Make a device link on this device, and open that on the other one.'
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
  // A device that has never had a keyring has shared its keys with nobody.
  return person.keyrings.length === 0 ? { ...named, unfinishedMove: undefined } : named
}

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
    // The thief can have written tombstones, which would keep her groups out of the new keyring.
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
      // The group is looked up again, because an earlier pass may have merged it with its twin.
      const group = groups.find(each => each.id === id)
      if (group === undefined || membershipOf(group).movedToKeyring === keyring) continue
      const entry = entryFor(group, unfinishedMove.entries)
      const moved = entry
        ? adopting(group, entry, host.environment)
        : withNewKey(group, host.environment)
      groups = withGroup(groups, withMembership(moved, { movedToKeyring: keyring }))
    }
    return groups
  })
  await host.person.update(person =>
    person.keyrings[0]?.id === keyring ? { ...person, unfinishedMove: undefined } : person
  )
}

/**
 * Returns a remaining device's group as the new keyring has it. Through the old keyring, the thief
 * can have led this device to a link of his own. So the new keyring's link wins, and the rosters
 * lead on from there. The storage moves along with its unsent edits, unless the thief may have
 * written into it since the lockout.
 */
function adopting(group: KnownGroup, entry: KeyringGroup, random: Randomness): KnownGroup {
  const { invite, former, abandoned, replaced } = entry
  const isAstray =
    !former.includes(group.invite.cluster) && !membershipOf(group).former.includes(invite.cluster)
  const move = isAstray ? movedAside : movedTo
  const told = withMembership(group, { abandoned })
  const isAtLink = group.invite.cluster === invite.cluster
  const placed = hasFollowedFrom(group, entry)
    ? group
    : withMembership(isAtLink ? told : move(told, invite), { former, abandoned, replaced })
  // A roster that the old keys could not open must be read again.
  const unread = withLinkState(placed, { seen: [] })
  return withKeyState(unread, adoptedKeys(membershipOf(group), entry, random))
}

/**
 * True if the owner of the entry's link has replaced it by this device's link. A viewer needs no such
 * proof, since she has no edits to give away, and her storage cannot move back.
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

/** Throws if a move has given the groups their new keys since `person` was read. */
export function mustPrecedeNoMove({ keyrings }: OwnPerson, groups: readonly KnownGroup[]): void {
  const marks = groups.flatMap(group => membershipOf(group).movedToKeyring ?? [])
  const known = new Set(keyrings.flatMap(({ id, replaces = [] }) => [id, ...replaces]))
  if (marks.some(mark => !known.has(mark))) throw droppedError()
}

function droppedError(): StoreError {
  return new StoreError('ERR_MAILBOX', 'A lockout has replaced the keyring meanwhile. Try again.')
}
