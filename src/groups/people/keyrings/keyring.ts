/**
 * A person's *keyring* holds her name, and her groups with their links, keys and labels. Her
 * devices merge the keyring like a CRDT, so a relay that is restored from a backup takes nothing
 * away. This file has the format and the merges, which are pure functions.
 *
 * A *link* is the invite that opens a group. Its owner can replace it by a signed *roster*
 * (`roster.ts`), so two devices may know one group under different links. The merges must recognize
 * such *twins*, and keep the newer link.
 *
 * Each link has a `cluster` name of its own. An entry's `former` has the clusters that the person
 * has left, and `replaced` has the links that a roster has declared replaced. `invite.roster` is
 * the id of the link's owner. To *forget* a group is to remove it from a device.
 *
 * A keyring that a lockout has made has format 2 (`new-keyring.ts`). Release 0.9.0 cannot read it, and
 * so cannot copy its keys into a keyring that the lost device has. Any other keyring gets format 3
 * once an entry has `abandoned` links, because 0.9.0 would bring their edits along (`set-aside.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { usesLink } from '../../../store/peer/left-links.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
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
  unionById,
  wasInvited,
  withGroup,
  withKeyState,
  withLinkState,
  withMembership
} from '../records/membership.ts'
import type { Randomness } from '../keys/person-key.ts'
import { linkIdOf } from '../formats/roster.ts'
import { isSameJson } from '../formats/shapes.ts'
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

export function entryFor(
  group: KnownGroup,
  entries: readonly KeyringGroup[]
): KeyringGroup | undefined {
  const own = entryOf(group)
  return entries.find(entry => isSameGroup(own, entry))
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
    // A name that differs from the last merged label is a rename, and gets the next version.
    label: group.name === label.text ? label : { text: group.name, version: label.version + 1 },
    roster: isOwner(group) ? link.roster : undefined
  }
}

/**
 * Merges all but the groups. Like each merge in this file, it returns the same JSON as its first
 * argument if the second argument adds nothing. Callers rely on that to skip a write.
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
    const same = groups.filter(group => isSameGroup(entryOf(group), entry))
    const isLinkInUse = groups.some(group => usesLink(group, entry.invite))
    for (const { id } of same) {
      // The group is looked up again, because an earlier pass may have merged it with its twin.
      const group = groups.find(each => each.id === id)
      if (group !== undefined) groups = withGroup(groups, withEntry(group, entry))
    }
    const isNewHere = same.length === 0 && !isLinkInUse
    if (isNewHere && !isForgotten(entry, person) && groups.length < groupsMax) {
      const id = toHex(random.randomBytes(8))
      groups = [...groups, withEntry({ id, name: '', invite: entry.invite, movingFrom: [] }, entry)]
    }
  }
  return groups
}

function withEntry(group: KnownGroup, entry: KeyringGroup): KnownGroup {
  const both = mergeEntries(entryOf(group), entry)
  const { invite, former, abandoned, replaced, label, roster } = both
  const told = abandoned ? withMembership(group, { abandoned }) : group
  const moved = invite.cluster === group.invite.cluster ? told : movedTo(told, invite)
  const isLed = moved !== told && group.invite.roster !== undefined
  const merged = withMembership(withKeyState({ ...moved, name: label.text }, both), {
    ...(isLed && { ledFrom: membershipOf(group).ledFrom ?? group.invite }),
    former,
    ...(both.isGuest && { isGuest: true }),
    replaced,
    label
  })
  const { link } = membershipOf(merged)
  const changed = withLinkState(merged, { roster: link.roster ?? roster })
  return isSameJson(changed, group) ? group : changed
}

/**
 * Merges two entries of one group. A link wins if one of the person's devices has moved to it from
 * the other link, or if the other link is outdated. Otherwise each device keeps its link, until the
 * roster leads both devices to the same link.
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
 * Returns the link id of `old` if `guest` was invited under a later link and other keys. The person may
 * have been removed in between, so her edits from that link must not arrive unasked.
 */
function abandonedBy(guest: KeyringGroup, old: KeyringGroup): readonly string[] {
  const { cluster } = old.invite
  const isKnown = guest.former.includes(cluster) || idsIn(old).some(id => idsIn(guest).includes(id))
  return guest.isGuest && !isKnown && isOutdated(old, guest) ? [linkIdOf(old.invite)] : []
}

/**
 * Returns the clusters that `entry` has left. The link of an outdated `other` counts as left, and so
 * does a link from before her removal, since no roster leads on from there.
 */
function clustersLeftBy(entry: KeyringGroup, other: KeyringGroup): readonly string[] {
  const isAbandoned = ({ invite }: KeyringGroup): boolean =>
    entry.abandoned?.includes(linkIdOf(invite)) === true
  const isLeft = isOutdated(other, entry) || (isAbandoned(other) && !isAbandoned(entry))
  return isLeft ? [...entry.former, other.invite.cluster] : entry.former
}

/**
 * True if `old` is still at the link by which it was joined, and that link's owner has replaced it
 * on the way to `current`. An entry that has ever moved does not count: a removed person could lead
 * a group of her own to the replaced link, and so get her edits merged into the real group.
 */
function isOutdated(old: KeyringGroup, current: KeyringGroup): boolean {
  return (
    old.former.length === 0 &&
    !isReadOnly(current.invite) &&
    isReplacedByItsOwner(old.invite, current.replaced)
  )
}

/**
 * True if two entries describe one group. Two links with the same secret and different owners do
 * not match, because a removed person can make such a link.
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
 * True if all devices have forgotten the group, or if this device has. A person who joins the group
 * again gets a new key, so the tombstones do not hide the group then.
 */
function isForgotten(entry: KeyringGroup, person: OwnPerson): boolean {
  return (
    keptCopies(entry, person).length === 0 ||
    entry.keys.every(({ id }) => person.declined.includes(id))
  )
}
