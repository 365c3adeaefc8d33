/**
 * Defines the hooks by which the option `people` plugs into `dynamesh/groups`. This file has only
 * types, so a page without that option loads none of its code. `../people` implements the hooks.
 *
 * A *record* is what the browser stores of one group. A *roster* is an owner's signed announcement
 * of the group's members and its new link. To *follow* the rosters is to fetch them, and move to
 * the newest link. A *card* names a device's person inside the group. A *keyring* shares a person's
 * groups among her devices.
 *
 * Say that Ben edits offline, and is removed from the group before his edits are sent. They stay in
 * his storage. If he is invited again, his device *sets them aside*: it keeps them in the group's
 * record, and deletes the storage that they were in. A storage is named after the link at which it
 * was created, so an `Invite` can also name a storage.
 */
import type { Group, GroupsOptions } from '../../api/groups.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { People, PeopleFeature } from '../../api/people.ts'
import type { PeerStart } from '../../people/device-person.ts'
import type { PeopleHost } from '../../people/records/host.ts'
import type { MissingPart } from '../../files/types.ts'
import type { GroupList } from './group-list.ts'
import type { GroupRecord, GroupRecords } from './group-records.ts'
import type { PeerOptions } from '../../../store/api/options.ts'
import type { LeftStorage } from '../../../store/peer/left-links.ts'

export interface AttachablePeople extends PeopleFeature {
  attach(dependencies: PeopleDependencies): PeopleHooks
}

export interface PeopleDependencies {
  readonly options: GroupsOptions
  readonly records: GroupRecords
  readonly list: GroupList
  /** Keeps a group's peer running for as long as a given function uses it. */
  readonly during: PeopleHost['during']
  /** Gives `undefined` without the option `files`. */
  readonly files: () => FilesOfEdits | undefined
}

/** The files that the values of unsent edits refer to. They are encrypted, and named as at a relay. */
export interface FilesOfEdits {
  /** Keeps the files of the record's set-aside edits, and deletes the others of the storage `old`. */
  setAside(record: GroupRecord, old: Invite): Promise<void>
  read(record: GroupRecord, values: readonly Uint8Array[]): Promise<ReadonlyMap<string, Blob>>
  readonly unsentFileTest: NonNullable<PeopleHost['unsentFileTest']>
  /** Queues those of `files` for upload that the values refer to. */
  add(peer: Peer, files: ReadonlyMap<string, Blob>, values: readonly Uint8Array[]): Promise<void>
  /** Deletes the files that were set aside. */
  discard(record: GroupRecord): Promise<void>
}

export interface PeopleHooks {
  readonly calls: People
  readonly host: PeopleHost
  describe(
    record: GroupRecord
  ): Required<Pick<Group, 'isOwner' | 'isJoining' | 'isRemoved'>> &
    Pick<Group, 'lockoutCode' | 'keepsLostDevice'>
  /** Makes this person the owner of the record's new link. */
  own(record: GroupRecord): GroupRecord
  /** Notes what a person who is out must not bring to the link that she has opened. */
  readyToReturn(record: GroupRecord): GroupRecord
  /**
   * Call this before joining by `invite`. If a group on this device has moved on from that link, it
   * resolves to the group's id. So Ben, who taps an old link in a chat, gets his group, and not a
   * second copy of it.
   *
   * If `invite` may be newer than a group's link here, the call also follows that group's rosters.
   * Say that Ben opens his group's new link before his device has seen the roster that announces
   * it. Without that step he would be asked to confirm the new link, although the owner has signed
   * it.
   */
  successorOf(invite: Invite): Promise<string | undefined>
  /** The relay that the link of a personal invitation names. */
  relayOfInvitation(link: string | URL): string
  /** Claims a personal invitation, and resolves to the id of its group. */
  acceptInvitation(link: string | URL): Promise<string>
  prepareStart(record: GroupRecord): PeerStart
  /** Resolves when the group's data has this device's card. It never rejects. */
  announce(id: string, peer: Peer): Promise<void>
  /** Merges this device's groups with those of the person's linked devices. It never rejects. */
  syncKeyring(): Promise<void>
  /** Finds what the keyring and the group's members still need this relay for. */
  missingWithout(id: string, peer: Peer, relay: string): Promise<readonly MissingPart[]>
  /**
   * Follows the group's rosters, and resolves to true if the group's peer must be started, for
   * example to merge the data of a replaced link, or to announce this person's new name. Rejects if
   * this person was removed.
   */
  needsPeer(id: string): Promise<boolean>
  /**
   * Replaces the link by a new roster. Resolves to false if this person is not the owner. She can
   * then only make a new link, and send it to the others herself.
   */
  replaceLink(id: string): Promise<boolean>
  /** Stores what `peer` lacks of the storage `old` in the group's record, and deletes `old`. */
  setAside(
    id: string,
    peer: Peer,
    old: LeftStorage,
    open: (link: Invite, storage: Invite, more: Partial<PeerOptions>) => Promise<Peer>
  ): Promise<void>
  /** Unless `isForced`, rejects if the group counts on this person as an owner. */
  beforeForget(id: string, isForced: boolean): Promise<void>
  /**
   * Keeps the keyring from bringing back a group that this device is about to forget. Call the
   * result once the record is deleted. It tells the group that she has left, and never rejects.
   */
  markForgotten(id: string): Promise<() => Promise<void>>
  /** Tells the other tabs and the keyring that a group's record has changed. */
  recordsChanged(): void
}
