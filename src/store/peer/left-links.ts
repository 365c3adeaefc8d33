/**
 * Tracks which storage on this device has a group's data, after the group has moved to a new invite
 * link. A storage is named after the link at which it was created. Copying it at each move would be
 * slow, so a member's device goes on using it. It is then the *kept storage*.
 *
 * Each link has a cluster of its own, and is identified by that `cluster`. A storage's *label* is
 * the cluster that is written in it. After a move, the next peer on the kept storage rewrites that
 * label (`service/relabel.ts`), while the storage's name stays.
 *
 * A device stores a *record* for each of its groups, which has nothing to do with the record of a
 * key. The functions here are pure functions of two of its fields. `invite` is the current link.
 * `movingFrom` has an entry for each storage from an earlier link: the invite that the storage is
 * named after. Say that Ben has joined at link A, and the group has moved to B and then to C. His
 * `invite` is C, and `movingFrom` is `[{ ...A, leftLinks: [B, A] }]`. His storage is still named
 * after A. Its label is A, B or C, depending on the link under which a peer has last run on it.
 *
 * There are three kinds of entry:
 *
 * - The first entry with `leftLinks` is the kept storage. The next start opens it.
 * - An entry with `setAsideLinks` is a storage that is *set aside*: its edits must not be sent to
 *   the group. The next start saves those edits on this device, apart from the group's data, and
 *   deletes the storage.
 * - An entry with neither is a second copy of the group, which the next start merges into the kept
 *   storage and then deletes. Or it is the storage of a viewer, who has a read-only link and so no
 *   edits. That one is only deleted.
 *
 * A *full link* is one that allows writing, as opposed to a viewer's read-only link.
 */
import type { Invite } from '../api/invite.ts'
import { isReadOnlySecret } from '../engine/input/read-only.ts'
import { formerLinks, type LinkChangeOptions } from '../support/link-change.ts'

/**
 * How many left links an entry remembers. A storage is relabelled at its next start, so its label
 * is nearly always one of the last two.
 */
const leftLinksMax = 256

export interface LeftStorage extends Invite {
  /** The links that the group has left since it has had this storage, newest first. */
  readonly leftLinks?: readonly Invite[]
  /** The links that this storage may be labelled with, newest first. */
  readonly setAsideLinks?: readonly Invite[]
}

export interface MovingGroup {
  readonly invite: Invite
  readonly movingFrom: readonly LeftStorage[]
}

const isWritable = ({ secret }: Invite): boolean => !isReadOnlySecret(secret)

/** True if a storage could serve as the kept one: it is from a full link, and is not set aside. */
const mayBeKept = (left: LeftStorage): boolean => isWritable(left) && !left.setAsideLinks

function keptStorageOf({ invite, movingFrom }: MovingGroup): LeftStorage | undefined {
  return isWritable(invite) ? movingFrom.find(left => left.leftLinks) : undefined
}

/** Returns the link that the group's storage is named after. */
export function storageLinkOf(group: MovingGroup): Invite {
  const kept = keptStorageOf(group)
  return kept === undefined ? group.invite : plainInvite(kept)
}

/** Returns the links that the group has left since it has had its storage, newest first. */
export function leftLinksOf(group: MovingGroup): readonly Invite[] {
  return keptStorageOf(group)?.leftLinks ?? []
}

/**
 * Returns the entries of the group's other storages, which have yet to be merged or set aside, and
 * then deleted.
 */
export function storagesToMerge(group: MovingGroup): readonly LeftStorage[] {
  const kept = keptStorageOf(group)
  // A device whose current link is read-only cannot merge a storage that was used with a full link.
  // That storage may have unsent edits, so it is left alone until it is marked to be set aside
  // (`withKeptStorage`).
  const isMergeable = (left: Invite): boolean => isWritable(group.invite) || !mayBeKept(left)
  return group.movingFrom
    .filter(left => left.cluster !== kept?.cluster && isMergeable(left))
    .map(plainInvite)
}

/** True if the group is at this link, or has a storage that is named after it. */
export function usesLink({ invite, movingFrom }: MovingGroup, { cluster }: Invite): boolean {
  return [invite, ...movingFrom].some(link => link.cluster === cluster)
}

/** Returns the options that let a peer relabel any storage of this group. */
export function relabelOptions(group: MovingGroup): LinkChangeOptions {
  if (keptStorageOf(group) === undefined) return {}
  const links = [storageLinkOf(group), ...leftLinksOf(group), group.invite]
  return { [formerLinks]: links.map(({ cluster, secret }) => ({ cluster, secret })) }
}

/**
 * Returns `movingFrom` for a group that leaves its link. The device's data comes along to the next
 * link. So call it only if that link can be trusted: the old link's owner has announced it, or the
 * user has confirmed it.
 *
 * A viewer's storage does not become the kept storage. She may have gone on reading the old
 * mailbox, so her storage may have what a removed person has written there.
 */
export function afterLeaving(group: MovingGroup): readonly LeftStorage[] {
  const { invite, movingFrom } = group
  if (!isWritable(invite)) return [...movingFrom, invite]
  const kept = keptStorageOf({ invite, movingFrom }) ?? invite
  return [withLeftLinks(kept, [invite]), ...movingFrom.filter(left => left !== kept)]
}

/** Returns `movingFrom` for a group that leaves its link, and takes none of its data along. */
export function afterSettingAside(group: MovingGroup): readonly LeftStorage[] {
  return markedAside(afterLeaving(group))
}

/**
 * Marks each storage of a full link as set aside. To save its edits, a peer must later open that
 * storage, and must be told every link that the storage's label may name. `setAsideLinks` lists
 * them. For the kept storage they are its `leftLinks`. A second copy has no such list, so it gets
 * the link that it is named after, and the `leftLinks` of the other entries.
 */
function markedAside(storages: readonly LeftStorage[]): readonly LeftStorage[] {
  const links = storages.flatMap(left => left.leftLinks ?? [])
  return storages.map(left => {
    if (!mayBeKept(left)) return left
    const storage = plainInvite(left)
    return { ...storage, setAsideLinks: left.leftLinks ?? [storage, ...links] }
  })
}

/**
 * Returns `movingFrom` for a group that arrives at the link of another record on this device, its
 * *twin*. That happens if Ben has opened both an old link and a new link of one group. The arriving
 * record keeps its storage, since the app may be using it.
 */
export function afterMeeting(arriving: MovingGroup, twin: MovingGroup): readonly LeftStorage[] {
  // Say that the arriving record has a kept storage named A, and the twin has joined at link B and
  // never moved. The twin's data is in the storage named B, which no entry lists. So an entry for B
  // is added, and the next start merges B into A.
  //
  // `hasOwnEntry` is true where no entry need be added. If the twin has a kept storage, then
  // `twin.movingFrom` lists it already. If the arriving record has none, the group simply goes on
  // with the twin's storage.
  const hasOwnEntry = keptStorageOf(twin) !== undefined || keptStorageOf(arriving) === undefined
  const movingFrom = [
    ...arriving.movingFrom,
    ...twin.movingFrom,
    ...(hasOwnEntry ? [] : [twin.invite])
  ]
  return withKeptStorage({ invite: twin.invite, movingFrom }).movingFrom
}

/**
 * Makes one of a group's storages the kept one, and gives it the links of all the others, so that
 * its peer can open and merge them. Returns `group` itself if that is so already. Two kinds of
 * record need this: twins that have just met, and the record of a move that release 0.9.0 has left
 * half done, which lists plain invites.
 */
export function withKeptStorage<Group extends MovingGroup>(group: Group): Group {
  const { invite, movingFrom } = group
  // A viewer keeps no storage from her time as a member.
  if (!isWritable(invite) && movingFrom.some(mayBeKept))
    return { ...group, movingFrom: markedAside(movingFrom) }
  const kept = keptStorageOf(group) ?? movingFrom.find(mayBeKept)
  if (kept === undefined) return group
  const others = movingFrom.filter(({ cluster }) => cluster !== kept.cluster)
  // These are the links that some entry names, and that the kept storage does not know of yet. They
  // are collected oldest first.
  const recordedClusters = new Set([invite, ...leftLinksOf(group)].map(({ cluster }) => cluster))
  const unrecordedLinks = movingFrom
    .flatMap(left => left.leftLinks?.toReversed() ?? [left])
    .filter(link => mayBeKept(link) && !recordedClusters.has(link.cluster))
  if (unrecordedLinks.length === 0) return group
  // The device may have a storage that is named after the current link, and that no entry lists.
  // The group goes on with `kept`, so the current link gets an entry, and the next start merges
  // that storage too.
  const isListed = movingFrom.some(({ cluster }) => cluster === invite.cluster)
  return {
    ...group,
    movingFrom: [
      withLeftLinks(kept, unrecordedLinks.toReversed()),
      ...others,
      ...(isListed ? [] : [invite])
    ]
  }
}

/** Returns the group without the entry of a storage that has been merged and deleted. */
export function withoutStorage<Group extends MovingGroup>(group: Group, merged: Invite): Group {
  const movingFrom = group.movingFrom.filter(({ cluster }) => cluster !== merged.cluster)
  return { ...group, movingFrom }
}

function withLeftLinks(storage: LeftStorage, newlyLeft: readonly Invite[]): LeftStorage {
  const links = newlyLeft.map(({ replaces: _claims, ...link }) => link)
  const all = [...links, ...(storage.leftLinks ?? [])]
  return { ...storage, leftLinks: all.slice(0, leftLinksMax) }
}

function plainInvite({ leftLinks: _links, ...invite }: LeftStorage): Invite {
  return invite
}
