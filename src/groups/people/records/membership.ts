/**
 * Reads and changes a group's `Membership`: what a device stores about its person's place in the
 * group (`host.ts`). Only `groupWithId` and `updateGroup` touch the storage. The rest is pure. A
 * *record* here is a `KnownGroup`, the device's stored entry for one group.
 *
 * A group moves from one invite *link* to the next, because its owner replaces the link in order to
 * remove somebody. A signed *roster* announces each new link. So a membership holds the person's
 * keys, the links that she has left, and a `LinkState` for the current link.
 *
 * Each link has a `cluster` name of its own. Two fields are called `roster`. `invite.roster` is the
 * id of the *owners' key*, which may sign the roster for the next link. The `roster` of a
 * `LinkState` is the signed roster that has announced the current link.
 *
 * A person has one or more key pairs in each group, and a public key is an *id*. Her devices share
 * those keys through a document called her *keyring*. In a *lockout*, she replaces them after
 * losing a device.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Role } from '../../api/people.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { afterLeaving, afterMeeting, afterSettingAside } from '../../../store/peer/left-links.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import {
  noText,
  type Forward,
  type KnownGroup,
  type LinkState,
  type Membership,
  type PeopleHost
} from './host.ts'
import { foldersOfBoth } from './folders.ts'
import { newKeyPair, type KeyPair, type Randomness } from '../keys/person-key.ts'
import {
  formerRegistersMax,
  historyMax,
  linkIdOf,
  ownersKeyIn,
  peopleIn,
  roleIn,
  roleRanks,
  type RegisterAddress,
  type Roster
} from '../formats/roster.ts'
import { hasSameJsonText } from '../../../dynamo/core/json-shapes.ts'
import { isReadOnlySecret } from '../../../store/engine/input/read-only.ts'

export const keysMax = 64

/**
 * Returns the group's membership for its current link. The stored membership can be out of date: a
 * page that runs without the option `people` may have changed the record's `invite`, but does not
 * update its `membership`. The stored `LinkState` then describes the old link. So the result has an
 * empty `LinkState`, and lists the old link among the `former` ones.
 */
export function membershipOf({
  invite,
  membership
}: Pick<KnownGroup, 'invite' | 'membership'>): Membership {
  const link = { cluster: invite.cluster, seen: [] }
  if (membership === undefined)
    return {
      format: 1,
      keys: [],
      former: [],
      replaced: [],
      logs: [],
      mergedIds: [],
      label: noText,
      forwards: [],
      erasing: [],
      link
    }
  if (membership.link.cluster === invite.cluster) return membership
  return { ...membership, former: boundedUnion([membership.link.cluster], membership.former), link }
}

export function withMembership(group: KnownGroup, change: Partial<Membership>): KnownGroup {
  return { ...group, membership: { ...membershipOf(group), ...change } }
}

export function withLinkState(group: KnownGroup, change: Partial<LinkState>): KnownGroup {
  return withMembership(group, { link: { ...membershipOf(group).link, ...change } })
}

/** The fields of a membership that a person's devices share about her keys. */
export type KeyState = Pick<Membership, 'keys' | 'lockout' | 'retired'>

export const idsOf = (keys: readonly KeyPair[]): readonly string[] => keys.map(({ id }) => id)

/** Returns every id by which a keyring can recognize the group. */
export function idsIn({ keys, lockout, retired = [] }: KeyState): readonly string[] {
  return [...idsOf(keys), ...idsOf(lockout?.newKeys ?? []), ...retired]
}

/**
 * Merges what two devices know of a person's keys. A key moves only forwards: from the new key of a
 * waiting lockout, to a key in use, to a *stray*, to retired. A stray is an old key that only signs
 * the lockout's request. The later state wins, so a lockout that has ended on Ada's tablet also ends
 * on her laptop (`lockout-keys.ts`).
 */
export function mergedKeys(kept: KeyState, other: KeyState): KeyState {
  const retired = boundedUnion(kept.retired ?? [], other.retired ?? [])
  const strays = unionExcept(retired, kept.lockout?.strays, other.lockout?.strays)
  const outOfUse = [...retired, ...idsOf(strays)]
  const keys = unionExcept(outOfUse, kept.keys, other.keys)
  const notNew = [...outOfUse, ...idsOf(keys)]
  const newKeys = unionExcept(notNew, kept.lockout?.newKeys, other.lockout?.newKeys)
  return {
    keys,
    ...(newKeys.length > 0 && { lockout: { newKeys, strays } }),
    ...(retired.length > 0 && { retired })
  }
}

function unionExcept(
  excludedIds: readonly string[],
  one: readonly KeyPair[] = [],
  other: readonly KeyPair[] = []
): readonly KeyPair[] {
  return unionById(one, other, Infinity)
    .filter(({ id }) => !excludedIds.includes(id))
    .slice(0, keysMax)
}

/** Adds key pairs of this person. */
export function withKeys(group: KnownGroup, keys: readonly KeyPair[]): KnownGroup {
  return withKeyState(group, mergedKeys(membershipOf(group), { keys }))
}

export function keyStateOf({ keys, lockout, retired }: KeyState): KeyState {
  return { keys, ...(lockout && { lockout }), ...(retired && { retired }) }
}

/**
 * Replaces the person's keys. It also clears `seen`, the rosters that the device has read already,
 * because a new key may open one of them.
 */
export function withKeyState(group: KnownGroup, state: KeyState): KnownGroup {
  const before = membershipOf(group)
  if (hasSameJsonText(keyStateOf(before), keyStateOf(state))) return group
  const { lockout: _lockout, retired: _retired, ...rest } = before
  const link = { ...before.link, seen: [] }
  return { ...group, membership: { ...rest, ...keyStateOf(state), link } }
}

/** Returns the roster that has announced the group's link, if this device has it. */
export function rosterOf(group: KnownGroup): Roster | undefined {
  return membershipOf(group).link.roster
}

/**
 * Returns the role that the owners have given to an id. A link that an earlier release has made
 * may have no roster. Its owners' key is then its founder's own key, and so names her.
 */
export function roleOf(group: KnownGroup, id: string): Role | undefined {
  const roster = rosterOf(group)
  if (roster !== undefined) return roleIn(roster, id)
  return id === group.invite.roster ? 'owner' : undefined
}

/** Returns the rank of an id's role. An id without a role ranks below a viewer. */
export function rankOf(group: KnownGroup, id: string): number {
  const role = roleOf(group, id)
  return role === undefined ? -1 : roleRanks[role]
}

/**
 * Returns the registers that the group no longer uses: those that this device remembers, and those
 * that it knows only from the roster, as a newcomer does.
 */
export function forwardsOf(group: KnownGroup): readonly Forward[] {
  const { forwards } = membershipOf(group)
  const named = rosterOf(group)?.formerRegisters ?? []
  const unknown = named.filter(address => !forwards.some(each => isSameRegister(each, address)))
  return [...forwards, ...unknown].slice(0, formerRegistersMax)
}

export function isSameRegister(one: RegisterAddress, other: RegisterAddress): boolean {
  return one.signer === other.signer && hasSameJsonText(one.relays, other.relays)
}

/** Gives the person a key pair in this group, unless she has one. */
export function withSomeKey(group: KnownGroup, random: Randomness): KnownGroup {
  if (membershipOf(group).keys.length > 0) return group
  return withMembership(group, { keys: [newKeyPair(random)] })
}

/**
 * Returns the record at a new link. The record is saved first, and the group's data is moved
 * afterwards. If a crash comes in between, `movingFrom` tells the next start to finish the move.
 */
export function movedTo(group: KnownGroup, invite: Invite): KnownGroup {
  // The device's data usually moves along to the new link. In two cases the device starts with an
  // empty storage instead, and its unsent edits are *set aside*: they are saved but not sent
  // (`set-aside.ts`).
  //
  // In the first, the new link is read-only, so the person can send nothing. In the second, Ben was
  // removed and is now invited again. The link that he had at his removal is listed as `abandoned`,
  // and the edits that he made under it must not reach the group.
  const isAbandoned = membershipOf(group).abandoned?.includes(linkIdOf(group.invite)) === true
  const movingFrom =
    isReadOnlySecret(invite.secret) || isAbandoned ? afterSettingAside(group) : afterLeaving(group)
  return {
    ...group,
    invite,
    movingFrom,
    membership: { ...membershipOf(group), replaced: replacedIn(group) }
  }
}

/**
 * Puts `changed` into the list of groups. Ben's device may have one group twice, if he has opened
 * both an old link and a new one. When the old record follows the rosters to the new link, it meets
 * its *twin*, and the two merge. The merged record builds on the twin's state (`kept`), but takes
 * the id of `changed` (`arriving`), since the app is using that id.
 */
export function withGroup(
  groups: readonly KnownGroup[],
  changed: KnownGroup
): readonly KnownGroup[] {
  const twin = groups.find(
    ({ id, invite }) => id !== changed.id && invite.cluster === changed.invite.cluster
  )
  if (twin === undefined) return groups.map(group => (group.id === changed.id ? changed : group))
  const [kept, arriving] = [membershipOf(twin), membershipOf(changed)]
  const both = mergedKeys(kept, arriving)
  // The twin's keys go last, so that a guest's last key is that of her claim (`claimedIdIn`).
  const keys = unionById(unionExcept(idsOf(kept.keys), both.keys), both.keys, keysMax)
  const merged = {
    ...withMembership(withKeyState(twin, { ...both, keys }), {
      former: boundedUnion(kept.former, arriving.former),
      replaced: boundedUnion(kept.replaced, arriving.replaced),
      ...(arriving.ledFrom && { ledFrom: arriving.ledFrom }),
      ...(arriving.isLockoutDue && { isLockoutDue: true }),
      logs: kept.logs.length > 0 ? kept.logs : arriving.logs,
      mergedIds: boundedUnion([twin.id, ...kept.mergedIds], arriving.mergedIds),
      erasing: [...kept.erasing, ...arriving.erasing]
    }),
    id: changed.id,
    name: twin.name || changed.name,
    folders: foldersOfBoth(twin.folders, changed.folders),
    ...(changed.setAsideEdits && {
      setAsideEdits: [...changed.setAsideEdits, ...(twin.setAsideEdits ?? [])]
    }),
    movingFrom: afterMeeting(changed, twin)
  }
  return groups
    .filter(group => group !== twin)
    .map(group => (group.id === changed.id ? merged : group))
}

/**
 * Makes an entry of `Membership.replaced`, which says that `signer` has declared `link` replaced.
 * The signer matters, because Eve can sign a roster in a group of her own that claims to replace
 * Ada's link. Only the word of the link's own owner counts (`isReplacedByItsOwner`).
 */
function replacementOf(signer: string, link: string): string {
  return `${signer} ${link}`
}

/** Returns `Membership.replaced`, together with the links that the current roster replaces. */
export function replacedIn(group: KnownGroup): readonly string[] {
  const { replaced, link } = membershipOf(group)
  const [roster, signer] = [rosterOf(group), link.signer]
  if (roster === undefined || signer === undefined) return replaced
  return boundedUnion(
    replaced,
    roster.replaces.map(each => replacementOf(signer, each))
  )
}

export function isReplacedByItsOwner(invite: Invite, replaced: readonly string[]): boolean {
  if (invite.roster === undefined || replaced.length === 0) return false
  return replaced.includes(replacementOf(invite.roster, linkIdOf(invite)))
}

/**
 * True if `invite` is an outdated link of `group`: this person has left that link, or the link's
 * own owner has replaced it.
 */
export function hasLeft(group: KnownGroup, invite: Invite): boolean {
  return (
    membershipOf(group).former.includes(invite.cluster) ||
    isReplacedByItsOwner(invite, replacedIn(group))
  )
}

/** True if the person has only opened a read-only link, so that no roster lists her. */
export function isUnlistedViewer(group: KnownGroup): boolean {
  const listed = peopleIn(rosterOf(group))
  return isReadOnly(group.invite) && !membershipOf(group).keys.some(({ id }) => listed.includes(id))
}

/** True if one of the person's devices has claimed an invitation, so that a roster will list her. */
export function wasInvited(group: KnownGroup): boolean {
  const { invitation, isGuest } = membershipOf(group)
  return invitation !== undefined || isGuest === true
}

export function isOwner(group: KnownGroup): boolean {
  const { keys, link } = membershipOf(group)
  return link.isRemoved !== true && keys.some(({ id }) => roleOf(group, id) === 'owner')
}

/** Returns the id of the key that signs the next roster. Throws unless this person is an owner. */
export function mustOwn(group: KnownGroup): string {
  if (group.invite.roster === undefined)
    throw new StoreError(
      'ERR_USAGE',
      'This group has no owner yet. Whoever calls groups.replaceLink becomes its owner.'
    )
  if (isOwner(group)) return group.invite.roster
  const { invitation } = membershipOf(group)
  const isInvitedAsOwner = rosterOf(group)?.invitations.some(
    ({ id, role, ending }) => id === invitation?.id && role === 'owner' && ending === undefined
  )
  throw new StoreError(
    'ERR_FORBIDDEN',
    isInvitedAsOwner
      ? 'This person becomes an owner when an owner next opens the group. Try again then.'
      : "Only the group's owner can do that."
  )
}

/** Returns the owners' key, which signs the group's next roster, if this person has it. */
export function ownersKeyOf(group: KnownGroup): KeyPair | undefined {
  const { keys, link } = membershipOf(group)
  const own = keys.find(({ id }) => id === group.invite.roster)
  return own ?? (link.roster && ownersKeyIn(link.roster, keys))
}

/**
 * True if the owners' key is the personal key of the one owner, as under a link that an earlier
 * release has made. Nobody else may get that key: it opens each link that is sealed for her.
 */
export function isOwnersKeyPersonal(group: KnownGroup): boolean {
  return roleOf(group, group.invite.roster ?? '') !== undefined
}

/**
 * Returns the id under which this device's person is listed. Her devices agree on that id once they
 * have the roster.
 */
export function ownIdIn(group: KnownGroup): string | undefined {
  const claimed = claimedIdIn(group)
  return mainIdAmong(idsOf(membershipOf(group).keys), group, id => id === claimed)
}

/**
 * Returns the id with which a guest has claimed her invitation. Only the device that has claimed it
 * stores the claim. To her other devices, it is the key that they have got last.
 */
function claimedIdIn(group: KnownGroup): string | undefined {
  const { invitation, keys } = membershipOf(group)
  const isClaimOpen = rosterOf(group)?.invitations.some(
    ({ id, ending }) => id === invitation?.id && ending === undefined
  )
  if (isClaimOpen) return invitation?.claim.person
  return wasInvited(group) ? keys.at(-1)?.id : undefined
}

/**
 * Chooses the main id among the ids of one person: the lowest of those with the highest role. While
 * none has a role, an id that she has chosen goes first. Ben was removed, and has claimed an
 * invitation with a new key. An owner who lists him by his cards must not list the removed key.
 */
export function mainIdAmong(
  ids: readonly string[],
  group: KnownGroup,
  isChosen: (id: string) => boolean
): string | undefined {
  const weightOf = (id: string): number => {
    const rank = rankOf(group, id)
    return rank < 0 && !isChosen(id) ? rank - 1 : rank
  }
  return ids.toSorted().sort((a, b) => weightOf(b) - weightOf(a))[0]
}

export async function groupWithId(host: PeopleHost, id: string): Promise<KnownGroup> {
  const group = (await host.groups.read()).find(each => each.id === id)
  if (group !== undefined) return group
  throw new StoreError(
    'ERR_NOT_FOUND',
    'This device has no group with that id. Take an id from groups.list().'
  )
}

/**
 * Changes the stored record of a group. Does nothing if another tab has meanwhile forgotten the
 * group, or has moved it to another link.
 */
export async function updateGroup(
  host: PeopleHost,
  { id, invite }: KnownGroup,
  change: (latest: KnownGroup) => KnownGroup
): Promise<void> {
  await host.groups.update(groups => {
    const latest = groups.find(each => each.id === id && each.invite.cluster === invite.cluster)
    return latest === undefined ? groups : withGroup(groups, change(latest))
  })
}

/** Joins two lists without duplicates, and keeps the first `historyMax` entries. */
export function boundedUnion(one: readonly string[], other: readonly string[]): readonly string[] {
  return [...new Set([...one, ...other])].slice(0, historyMax)
}

/** Appends the items of `more` whose ids are new, up to `lengthMax` items in all. */
export function unionById<Item extends KeyPair>(
  kept: readonly Item[],
  more: readonly Item[],
  lengthMax: number
): readonly Item[] {
  const added = more.filter(item => !kept.some(({ id }) => id === item.id))
  return [...kept, ...added].slice(0, lengthMax)
}
