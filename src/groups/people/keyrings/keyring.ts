/**
 * Merges *keyrings*. A keyring is the encrypted document through which a person's devices share her
 * name and her groups. It has one *entry* for each group, with the group's invite link, her keys
 * and her label for it. The merges are pure functions, and work like those of a CRDT, so a relay
 * that is restored from a backup takes nothing away. `keyring-sync.ts` does the I/O.
 *
 * The hard part is that a group has no fixed id, because its owner replaces the link whenever she
 * removes somebody. Ada's phone may have the group under link A, while her laptop has followed it
 * to link B. A merge must see that the two entries are one group (`isSameGroup`), and keep the
 * newer link (`mergeEntries`). It goes by these fields:
 *
 * | field            | holds                                                                      |
 * | ---------------- | -------------------------------------------------------------------------- |
 * | `invite.cluster` | the name of the entry's link                                               |
 * | `invite.roster`  | the id of that link's owner                                                |
 * | `former`         | the clusters that her devices have left                                    |
 * | `replaced`       | the links that an owner's signed *roster* has declared replaced            |
 * | `abandoned`      | the links from before her removal, whose unsent edits must not come along  |
 * | `copies`         | the group's id on each device that has not *forgotten* (deleted) the group |
 *
 * Each link has a cluster of its own, so a cluster's name also names a link. A *roster* is an
 * owner's signed announcement of a link, with the list of the group's people. Two fields have that
 * name: an entry's `roster` is such a document, while `invite.roster` is only the owner's id.
 *
 * The person has key pairs of her own for each group, and her devices share them. So two entries
 * that *share a key* are of one group, whatever their links are. The pairs are in `keys`. A
 * *lockout* replaces them after she has lost a device: `lockout` is set while one is under way, and
 * `retired` has the ids of the replaced keys. `isGuest` says that she has joined by a personal
 * invitation.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { usesLink } from '../../../store/peer/left-links.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { foldersOfBoth } from '../records/folders.ts'
import { laterText, type KeyringGroup, type KnownGroup, type OwnPerson } from '../records/host.ts'
import {
  boundedUnion,
  idsIn,
  isOwner,
  isReplacedByItsOwner,
  keyStateOf,
  membershipOf,
  mergedKeys,
  movedTo,
  replacedIn,
  rosterOf,
  unionById,
  wasInvited,
  withGroup,
  withKeyState,
  withLinkState,
  withMembership
} from '../records/membership.ts'
import type { Randomness } from '../keys/person-key.ts'
import { linkIdOf, peopleIn } from '../formats/roster.ts'
import { withoutLostKeys } from '../records/lockout-keys.ts'
import { isOut, mayBeUnknown } from '../records/removal.ts'
import { readyToReturn } from '../records/set-aside.ts'
import { hasSameJsonText } from '../../../dynamo/core/json-shapes.ts'
import {
  copiesMax,
  forgottenMax,
  groupsMax,
  isFromLockout,
  keyringsMax,
  type Keyring
} from './keyring-format.ts'

/** Returns the keyring that this device's own records amount to. */
export function keyringOf(
  { name, keyrings, forgotten }: OwnPerson,
  groups: readonly KnownGroup[]
): Keyring {
  const entries = groups.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(entryOf)
  return { name, keyrings, forgotten, isFromLockout: isFromLockout(keyrings[0]), groups: entries }
}

/** Returns the part of this device's keyring, `own`, that has been at a relay. */
export function sharedPartOf(own: Keyring, groups: readonly KnownGroup[]): Keyring {
  const ids = groups.flatMap(group => (membershipOf(group).linkedCopies ? [group.id] : []))
  return { ...own, groups: own.groups.filter(({ copies }) => copies.some(id => ids.includes(id))) }
}

/** True unless the keyring has the group's link, or a key for which a roster has that link. */
export function lacksLinkOf({ groups: entries }: Keyring, group: KnownGroup): boolean {
  const listed = peopleIn(rosterOf(group))
  return !entries.some(
    entry =>
      entry.invite.cluster === group.invite.cluster || idsIn(entry).some(id => listed.includes(id))
  )
}

/** Finds the entry that describes this device's `group`. */
export function entryFor(
  group: KnownGroup,
  entries: readonly KeyringGroup[]
): KeyringGroup | undefined {
  const own = entryOf(group)
  return entries.find(entry => isSameGroup(own, entry))
}

/** True if merging `entry` would move this device's `group` to the entry's link. */
export function isAhead(entry: KeyringGroup, group: KnownGroup): boolean {
  return mergeEntries(entryOf(group), entry).invite.cluster !== group.invite.cluster
}

function entryOf(group: KnownGroup): KeyringGroup {
  const { former, abandoned, label, link } = membershipOf(group)
  return {
    invite: group.invite,
    ...keyStateOf(membershipOf(group)),
    former,
    ...(abandoned && { abandoned }),
    replaced: replacedIn(group),
    ...(wasInvited(group) && { isGuest: true }),
    copies: [group.id],
    ...(group.folders && { folders: group.folders }),
    // A name that differs from the last merged label is a rename, and gets the next version.
    label: group.name === label.text ? label : { text: group.name, version: label.version + 1 },
    roster: isOwner(group) ? link.roster : undefined
  }
}

/**
 * Merges what two keyrings say about the person: her name, the addresses of her `keyrings`, and the
 * ids of the groups that she has `forgotten`.
 *
 * Like each merge in this file, it returns the same JSON as its first argument if the second
 * argument adds nothing. Callers rely on that to skip a write.
 */
export function mergePerson<Kept extends Pick<Keyring, 'name' | 'keyrings' | 'forgotten'>>(
  kept: Kept,
  other: Keyring
): Kept {
  return {
    ...kept,
    name: laterText(kept.name, other.name),
    keyrings: unionById(kept.keyrings, other.keyrings, keyringsMax),
    forgotten: [...new Set([...kept.forgotten, ...other.forgotten])].slice(-forgottenMax)
  }
}

export function mergeKeyrings(kept: Keyring, other: Keyring): Keyring {
  const person = mergePerson(kept, other)
  let groups = kept.groups
  for (const entry of other.groups) {
    const [first, ...twins] = groups.filter(each => isSameGroup(each, entry))
    if (first === undefined) {
      groups = groups.concat(entry)
      continue
    }
    // The new entry may show that several kept entries are one group. They merge into the first.
    const merged = [entry, ...twins].reduce(mergeEntries, first)
    groups = groups
      .filter(each => !twins.includes(each))
      .map(each => (each === first ? merged : each))
  }
  return {
    ...person,
    groups: groups
      .map(entry => ({ ...entry, copies: keptCopies(entry, person) }))
      .filter(({ copies }) => copies.length > 0)
      .slice(0, groupsMax)
  }
}

/**
 * Merges a keyring into the groups of this device. It never removes a group, because a group that
 * another device has forgotten may have unsent edits here.
 */
export function withKeyring(
  known: readonly KnownGroup[],
  keyring: Keyring,
  person: OwnPerson,
  random: Randomness
): readonly KnownGroup[] {
  let groups = known
  for (const entry of keyring.groups) {
    const same = groups.filter(
      group => isSameGroup(entryOf(group), entry) && !isDeclinedFor(group, entry, person)
    )
    const isLinkInUse = groups.some(group => usesLink(group, entry.invite))
    for (const { id } of same) {
      // The group is looked up again, because an earlier turn of this loop may have merged it with
      // another record of the same group.
      const group = groups.find(each => each.id === id)
      if (group !== undefined)
        groups = withGroup(groups, withLinkedCopies(withEntry(group, entry), entry, person))
    }
    const isNewHere = same.length === 0 && !isLinkInUse
    if (isNewHere && !isForgotten(entry, person) && groups.length < groupsMax) {
      const id = toHex(random.randomBytes(8))
      const { invite, folders } = entry
      const group = { id, name: '', invite, movingFrom: [], ...(folders && { folders }) }
      groups = [...groups, withLinkedCopies(withEntry(group, entry), entry, person)]
    }
  }
  return groups
}

/** Notes which other devices have the group. Returns `group` itself if nothing changes. */
function withLinkedCopies(group: KnownGroup, entry: KeyringGroup, person: OwnPerson): KnownGroup {
  const { linkedCopies: known, mergedIds } = membershipOf(group)
  const copies = boundedUnion(known ?? [], entry.copies).filter(
    id => id !== group.id && !mergedIds.includes(id)
  )
  const linkedCopies = keptCopies({ ...entry, copies }, person)
  return hasSameJsonText(linkedCopies, known) ? group : withMembership(group, { linkedCopies })
}

/**
 * Merges a keyring's entry into this device's record. Returns `group` itself if nothing changes.
 */
export function withEntry(known: KnownGroup, entry: KeyringGroup): KnownGroup {
  const group = withLinkOfRemoved(known, entry)
  const both = mergeEntries(entryOf(group), entry)
  const { invite, former, abandoned, replaced, label, roster, folders } = both
  // `movedTo` reads `abandoned`, to decide whether the device's data comes along.
  const informed =
    abandoned && !wasLeftBehind(known, entry) ? withMembership(group, { abandoned }) : group
  const hasNewLink = invite.cluster !== group.invite.cluster
  const moved = hasNewLink ? movedTo(informed, invite) : informed
  // Only the keyring vouches for this move, and whoever has stolen one of Ada's devices can write a
  // link of his own into the keyring. So the old link is kept as `Membership.ledFrom`. When Ada
  // later locks the stolen device out, her device follows the signed rosters from that link, and
  // reports the group as still open to the thief if they do not lead to the link that it is at.
  const leavesOwnedLink = hasNewLink && group.invite.roster !== undefined
  const named = { ...moved, name: label.text, ...(folders && { folders }) }
  const merged = withMembership(withKeyState(named, both), {
    ...(leavesOwnedLink && { ledFrom: membershipOf(group).ledFrom ?? group.invite }),
    former,
    ...(both.isGuest && { isGuest: true }),
    replaced,
    label
  })
  const changed = withLinkState(merged, { roster: rosterOf(merged) ?? roster })
  return hasSameJsonText(changed, group) ? group : changed
}

/**
 * True if no owner has known of this device, and `entry` has the key of another. That other device
 * cannot tell a newcomer who was left behind from a removed person, and has abandoned her link.
 * A guest's new key shows nothing of the kind: a removed person gets one by each invitation.
 */
function wasLeftBehind(group: KnownGroup, entry: KeyringGroup): boolean {
  const membership = membershipOf(group)
  const isNewcomer =
    membership.former.length === 0 && !wasInvited(group) && mayBeUnknown(membership)
  return isNewcomer && !entry.isGuest && idsIn(entry).some(id => !idsIn(membership).includes(id))
}

/** True if `entry` is this group under a later link, as a device with other keys has joined it. */
export function isJoinedAnew(group: KnownGroup, entry: KeyringGroup): boolean {
  return isOutdatedStranger(entryOf(group), entry)
}

function isOutdatedStranger(old: KeyringGroup, current: KeyringGroup): boolean {
  return isOutdated(old, current) && !idsIn(old).some(id => idsIn(current).includes(id))
}

/**
 * Ada has removed Ben, and he has opened the group's new link on a new phone. He now links the phone
 * to his laptop, whose edits must not come along. So whichever of the two first meets the other's
 * entry abandons the laptop's link, and the keys that a lockout is replacing. The laptop knows that
 * it is out, and the phone sees that the roster lacks the laptop's keys.
 */
function withLinkOfRemoved(group: KnownGroup, entry: KeyringGroup): KnownGroup {
  if (isOut(group) && isJoinedAnew(group, entry)) return readyToReturn(group)
  const isEntryOut =
    isUnlistedAt(group, entry) &&
    isOutdatedStranger(entry, entryOf(group)) &&
    !membershipOf(group).former.includes(entry.invite.cluster)
  if (!isEntryOut) return group
  const abandoned = boundedUnion([linkIdOf(entry.invite)], membershipOf(group).abandoned ?? [])
  const keys = mergedKeys(membershipOf(group), withoutLostKeys(entry))
  return withMembership(withKeyState(group, keys), { abandoned })
}

/** True if this device has its link's roster, and that lists none of the entry's keys. */
export function isUnlistedAt(group: KnownGroup, entry: KeyringGroup): boolean {
  const listed = peopleIn(rosterOf(group))
  return listed.length > 0 && !idsIn(entry).some(id => listed.includes(id))
}

/**
 * Merges two entries of one group. If their links differ, the result has the link of `other` only
 * if that is clearly newer: `other` has left the link of `kept` behind (`clustersLeftBy`), and the
 * reverse is not so. Otherwise it has the link of `kept`. If neither link is newer, each device
 * thus keeps its own, until the rosters lead both to the same link.
 */
function mergeEntries(kept: KeyringGroup, other: KeyringGroup): KeyringGroup {
  const { keys, lockout, retired } = mergedKeys(kept, other)
  const abandoned = [
    ...(other.abandoned ?? []),
    ...abandonedBy(kept, other),
    ...abandonedBy(other, kept)
  ]
  const merged = {
    ...kept,
    keys,
    lockout,
    retired,
    label: laterText(kept.label, other.label),
    replaced: boundedUnion(kept.replaced, other.replaced),
    ...(abandoned.length > 0 && { abandoned: boundedUnion(kept.abandoned ?? [], abandoned) }),
    ...(other.isGuest && { isGuest: other.isGuest }),
    // Release 0.10.0 writes entries without folders, which must not bring a group into all apps.
    ...(kept.folders && { folders: foldersOfBoth(kept.folders, other.folders ?? []) }),
    copies: [...new Set([...kept.copies, ...other.copies])]
  }
  const [leftByKept, leftByOther] = [clustersLeftBy(kept, other), clustersLeftBy(other, kept)]
  const former = boundedUnion(leftByKept, leftByOther)
  if (kept.invite.cluster === other.invite.cluster)
    return { ...merged, former, roster: kept.roster ?? other.roster }
  const isOtherNewer =
    leftByOther.includes(kept.invite.cluster) && !leftByKept.includes(other.invite.cluster)
  return isOtherNewer ? { ...merged, former, invite: other.invite, roster: other.roster } : merged
}

/**
 * Returns the id of the link of `old`, if the person may have been removed since she had that link.
 *
 * Ben's laptop has the group under an earlier link (`old`). His phone has joined the same group by
 * an invitation, under a new key (`guest`). The likely reason is that he was removed and invited
 * again. The laptop's unsent edits must then not reach the group unasked, so its link is abandoned.
 * That is not so if the two entries share a key, or if the phone itself has moved on from the
 * laptop's link, because he has then been a member throughout.
 */
function abandonedBy(guest: KeyringGroup, old: KeyringGroup): readonly string[] {
  const { cluster } = old.invite
  const isSameMembership =
    guest.former.includes(cluster) || idsIn(old).some(id => idsIn(guest).includes(id))
  return guest.isGuest && !isSameMembership && isOutdated(old, guest) ? [linkIdOf(old.invite)] : []
}

/**
 * Returns the clusters that `entry` has left. In two cases the link of `other` is counted among
 * them, so that the device of `other` moves on to the link of `entry`:
 *
 * - The owner of that link has replaced it.
 * - That link is from before the person's removal. No roster has a new link for the key that she
 *   had there, so only the keyring can lead that device on.
 */
function clustersLeftBy(entry: KeyringGroup, other: KeyringGroup): readonly string[] {
  const isAbandoned = ({ invite }: KeyringGroup): boolean =>
    entry.abandoned?.includes(linkIdOf(invite)) === true
  const isLeft = isOutdated(other, entry) || (isAbandoned(other) && !isAbandoned(entry))
  return isLeft ? [...entry.former, other.invite.cluster] : entry.former
}

/**
 * True if the entry `old` is an outdated state of the same group as `current`. Three things must
 * hold: `old` is still at the link at which the person joined (it has no `former` links), `current`
 * is not at a read-only link, and `current` records that the owner of the link of `old` has
 * replaced that link.
 *
 * The first condition prevents an attack. Eve was removed from Ada's group, and so knows its
 * replaced link. She also owns another group, of which Ben is a member, and she moves her group to
 * that replaced link. If an entry that has moved counted, Ben's keyring would take the two groups
 * for one, and his device would merge the data of Eve's group into Ada's.
 */
function isOutdated(old: KeyringGroup, current: KeyringGroup): boolean {
  return (
    old.former.length === 0 &&
    !isReadOnly(current.invite) &&
    isReplacedByItsOwner(old.invite, current.replaced)
  )
}

/**
 * True if two entries describe one group: they share a key, one is outdated by the other, or they
 * have the same link. The link's owner must match too, because Eve, who was removed, can send Ben
 * the old secret with herself as its owner.
 */
function isSameGroup(one: KeyringGroup, other: KeyringGroup): boolean {
  const otherIds = idsIn(other)
  return (
    idsIn(one).some(id => otherIds.includes(id)) ||
    isOutdated(one, other) ||
    isOutdated(other, one) ||
    (one.invite.cluster === other.invite.cluster && one.invite.roster === other.invite.roster)
  )
}

function keptCopies(
  { copies }: KeyringGroup,
  { forgotten }: Pick<OwnPerson, 'forgotten'>
): readonly string[] {
  return copies.filter(id => !forgotten.includes(id)).slice(0, copiesMax)
}

/**
 * True if this device has forgotten the entry's group, and has joined it again by a later link.
 * With the group it has forgotten the rosters, which may have shown the entry's keys as stolen. So
 * it takes those keys only once the keyring has taken its new one (`keyring-sync.ts`).
 */
function isDeclinedFor(group: KnownGroup, entry: KeyringGroup, { declined }: OwnPerson): boolean {
  return idsIn(entry).some(id => declined.includes(id)) && isOutdatedStranger(entry, entryOf(group))
}

/**
 * True if all devices have forgotten the group, or if this device has. `declined` has the person's
 * keys in the groups that this device has forgotten. If she joins the group again she gets a new
 * key, which is not in `declined`, so the group then comes back to this device.
 */
function isForgotten(entry: KeyringGroup, person: OwnPerson): boolean {
  return (
    keptCopies(entry, person).length === 0 ||
    entry.keys.every(({ id }) => person.declined.includes(id))
  )
}
