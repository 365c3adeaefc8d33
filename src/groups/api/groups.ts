/** The public types of `dynamesh/groups`: the groups that a browser remembers. */
import type { Live } from '../../store/support/live.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { People, PeopleFeature } from './people.ts'

/** A group, as this device knows it. */
export interface Group {
  /** Names the group on this device, as in a route. It is no secret, and outlasts a replaced link. */
  readonly id: string
  /** A label that no other member sees. It is empty after `join`, until `rename` sets it. */
  readonly name: string
  /** The invite, for `inviteLink` and `readOnlyInvite`. It has the secret, so do not log it. */
  readonly invite: Invite
  /** True for a viewer, and while `isRemoved` is. The peer then rejects writes with `ERR_READ_ONLY`. */
  readonly isReadOnly: boolean
  /**
   * True until this device has downloaded the group's data. It is false on the device that founded
   * the group.
   */
  readonly isWaiting: boolean
  /** True if `sync` has fetched changes since the group was last opened. */
  readonly hasNews: boolean
  /**
   * True while an edit or a file is only on this device. An edit counts as soon as its call has
   * resolved, even if the tab is killed right afterwards.
   */
  readonly hasUnsentEdits: boolean
  /**
   * Is set if all unsent edits were made before the user was removed or became a viewer. Such edits
   * are kept on this device, and no sync sends them.
   */
  readonly hasOnlySetAsideEdits?: boolean
  /** With the option `people`: true if the user owns the group, and so can remove others. */
  readonly isOwner?: boolean
  /**
   * With the option `people`: true until a relay has the news that the user has joined. If the owner
   * changes the link before that, the user needs the new link. It is false for a viewer.
   */
  readonly isJoining?: boolean
  /**
   * With the option `people`: true if the user was removed, so that the group has a new link which
   * she did not get. Her copy of the data stays on this device, and is read-only.
   */
  readonly isRemoved?: boolean
  /**
   * Is set from `people.lockOut` until the lockout has taken effect in this group. The user tells an
   * owner this code, who finds it in `GroupPeople.lockouts`.
   */
  readonly lockoutCode?: string
  /**
   * Is set if a lockout cannot get the lost device out of this group, also if it finds that only after
   * `people.lockOut` has ended. Somebody must remove the user there, or replace the link.
   */
  readonly keepsLostDevice?: true
}

/** The value of `groups.live()`. */
export interface GroupsState {
  /** The groups, as `list` gives them. The field is `undefined` until they have been read. */
  readonly groups: readonly Group[] | undefined
  /** The reason why the groups cannot be read, as in a browser that blocks IndexedDB. */
  readonly error: Error | undefined
}

/**
 * Options of `openGroups`. Those that are also options of `createPeer` are passed to each group's
 * peer.
 */
export interface GroupsOptions {
  /**
   * Keeps this app's groups apart from those of other apps at the same origin. Under another name,
   * a browser has other groups, so do not add or change it once the app has users.
   * @default the groups of the app's folder, such as `/shop/`, and those from before 0.11.0
   */
  readonly name?: string | undefined
  /**
   * Further folders whose groups an app without a `name` shows. After a move from `/shop/` to
   * `/store/`, pass `['/shop/']` from then on. The root is `'/'`.
   * @default none
   */
  readonly otherFolders?: readonly string[] | undefined
  /** The only relays that the app writes to, whatever a link names. @default those of each link, if the user agrees */
  readonly relays?: string | readonly string[] | undefined
  /**
   * After a relay has left `relays`, a device that has synced there goes on reading it for 90 days,
   * and copies its edits and files to the present relays. So it does with a link's relay, when an
   * app first names `relays`. Name a relay here to end that at once, as when it has fallen into
   * other hands. A file that only this relay has is then lost.
   * @default none
   */
  readonly blockedRelays?: string | readonly string[] | undefined
  /** False keeps nothing at the relays, so `sync` has nothing to ask. @default true */
  readonly mailbox?: boolean | undefined
  /**
   * Has no effect, since the peer from `open` always goes on under its group's new link.
   * @default true
   */
  readonly followLinks?: true | undefined
  /** STUN and TURN servers, as for `createPeer`. @default none */
  readonly iceServers?: PeerOptions['iceServers']
  /** Gets the warnings, as for `createPeer`. @default nowhere */
  readonly logger?: PeerOptions['logger']
  /**
   * `people` from `dynamesh/groups/people` adds members with names, an owner, and linked devices.
   * @default a group knows only its link
   */
  readonly people?: PeopleFeature | undefined
  /**
   * The result of `groupFiles` from `dynamesh/groups/files` adds photos and other files.
   * @default a group has only entries
   */
  readonly files?: { readonly feature: 'files' } | undefined
  /**
   * `notifications` from `dynamesh/groups/notifications` tells a closed app of news, by Web Push.
   * @default no notifications
   */
  readonly notifications?: { readonly feature: 'notifications' } | undefined
  /**
   * `history` from `dynamesh/groups/history` signs people's names and changes. It needs `people`.
   * @default nothing is signed, and no collection has a history
   */
  readonly history?: { readonly feature: 'history' } | undefined
}

/** Options of `groups.create`. */
export interface CreateGroupOptions {
  /** The label on this device, of at most 1,000 characters. @default '' */
  readonly name?: string | undefined
  /** Where the members meet. @default the relays of `openGroups` */
  readonly relays?: string | readonly string[] | undefined
}

/** Options of `groups.join`. */
export interface JoinGroupOptions {
  /**
   * Is called if the link claims to replace the link of a known group. Whoever had the old link
   * can forge that claim, so ask the user whether she trusts the sender. Only `true` moves her data.
   * @default such a link is refused with `ERR_INVITE`
   */
  readonly confirmReplacement?: ((group: Group) => boolean | Promise<boolean>) | undefined
  /**
   * Is called if `openGroups` has no `relays`, and the link names relays on another host that this
   * device has not used. They will see the user's address. Only `true` lets the link be opened.
   * @default the browser's own `confirm` asks the user
   */
  readonly confirmRelays?: ((relays: readonly string[]) => boolean | Promise<boolean>) | undefined
}

/** What `restoreGroup` gives. */
export interface RestoredGroup {
  /** The id of the group that has the backup's data now. */
  readonly id: string
  /** True if the group was founded for this backup, so that it has a new link and no other member. */
  readonly isNew: boolean
}

/** A group that `groups.sync` could not bring up to date. */
export interface UnsyncedGroup {
  /** The id of the group. */
  readonly id: string
  /** A message that says why the group is not synced, and what to do about it. */
  readonly problem: string
}

/** The groups of this site in this browser. All tabs see the same ones. */
export interface Groups {
  /**
   * Founds a group, and remembers it. It works offline.
   *
   * @example const { id } = await groups.create({ name: 'Trip to Rome' })
   */
  create(options?: CreateGroupOptions): Promise<Group>
  /**
   * Remembers the group of any kind of link. A link to a known group gives that group, even if it
   * is an earlier link that has since been replaced. Gives `undefined` if the text has no invite,
   * or if the user declines. It works offline. Only a link of `groups.people.invite`
   * needs a relay, and the option `people`.
   *
   * @throws StoreError `ERR_INVITE` if the link is cut short or damaged, or if a relay says that it
   * was replaced, and then `details.link` is `'replaced'`. For an invitation that is
   * over, `details.invitation` is `'used'`, `'withdrawn'` or `'expired'`. `ERR_MAILBOX` if no relay
   * has the invitation now: opening the link again is safe
   * @example const joined = await groups.join(location.href, { confirmReplacement: ({ name }) => confirm(`New link for ${name}?`) })
   */
  join(link: string | URL, options?: JoinGroupOptions): Promise<Group | undefined>
  /**
   * Lists the groups, beginning with the group that was last opened or added. It runs no peer.
   *
   * @example const [latest] = await groups.list()
   */
  list(): Promise<readonly Group[]>
  /**
   * Returns the list of groups as a live value, which follows all tabs.
   *
   * @example groups.live().subscribe(state => console.log(state.groups?.length))
   */
  live(): Live<GroupsState>
  /**
   * Starts the group's peer, and clears `hasNews`. Call `peer.stop()` when the user leaves the group's
   * screen. The peer also stops when any tab forgets the group. It goes on when the group gets a
   * new link: its collections, live values, contexts and files stay usable. `peer.cluster` and the
   * group's `invite` change, so make each link from the current one.
   *
   * A new link stops only the peer of a viewer, and of a removed person who is invited again.
   * To notice that without React, subscribe to `peer.stopped()`. Open the group again if
   * `list` still has it, with another `invite.cluster` than `peer.cluster`. Do so even if the error
   * from `peer.stopped()` has `details.isForgotten`. A viewer gets that at each new link, because
   * her old copy is deleted, although she still has the group.
   *
   * @throws StoreError `ERR_NOT_FOUND` if this device has no such group, and what `createPeer` throws
   * @example const opened = await groups.open(group.id)
   */
  open(id: string): Promise<Peer>
  /**
   * Changes the label on this device. A name that all members see belongs in the group's data.
   *
   * @example await groups.rename(group.id, 'Rome in May')
   */
  rename(id: string, name: string): Promise<void>
  /**
   * For a home screen: checks each group that is not open for news, with one request to its
   * mailbox. Only a group with news or unsent edits runs its peer, until it has synced. Resolves
   * with the groups that it could not sync, as when the device is offline.
   *
   * @example const unsynced = await groups.sync()
   */
  sync(): Promise<readonly UnsyncedGroup[]>
  /**
   * Moves the group to a new link, with its data. Send the link of the new `invite` to those who
   * stay. The call fetches the old link's mailbox and photos, and then erases them. If it cannot, as
   * when the device is offline, the next `open` or `sync` does, and `sync` reports it until then.
   *
   * An owner's call needs the relay, and all listed members follow by themselves. If the group has
   * an owner and somebody else makes the call, she only splits off: she owns the new link, and the
   * old one stays open.
   *
   * @throws StoreError `ERR_READ_ONLY` on a device that may only read
   * @example const replaced = await groups.replaceLink(group.id)
   */
  replaceLink(id: string): Promise<Group>
  /**
   * Sends unsent edits, and then deletes the group's data and its secret from this device. Only a
   * link leads back, so ask the user first. The other members and the mailbox keep their copies.
   *
   * @throws StoreError `ERR_UNSENT_WRITES` if an edit is still only on this device. Nothing is
   * deleted then, and `force: true` gives such edits up. Without `force`, the last owner of other
   * people, or an owner with an open invitation, gets `ERR_USAGE`. Anybody gets
   * `ERR_MAILBOX` while no relay can say who the owner is
   * @example await groups.forget(group.id)
   */
  forget(id: string, options?: { readonly force?: boolean | undefined }): Promise<void>
}

/** The value of an option that adds calls, which `openGroups` then gives under the option's name. */
export interface GroupsFeature<Name extends string, Calls> {
  /** Names the feature. All other fields of the value are private. */
  readonly feature: Name
  /** This field only carries the type of the calls. It is never set at run time. */
  readonly calls?: Calls
}

/** The calls that these options add to `Groups`, such as `groups.files`. */
export type AddedCalls<Options> = {
  readonly [
    Name in keyof Options as Options[Name] extends GroupsFeature<string, unknown> ? Name : never
  ]: Options[Name] extends GroupsFeature<string, infer Calls> ? Calls : never
}

/** What `openGroups` gives with the option `people`. */
export interface GroupsWithPeople extends Groups {
  /** The user's name and devices, and the members of her groups with their roles. */
  readonly people: People
}

/** What the hooks need of the result of `openGroups`, beside its public calls. It is not exported. */
export interface InnerGroups extends Groups {
  /** A name that changes whenever the group's peer must be opened again, as after a new link. */
  peerNameOf(group: Group): string
}
