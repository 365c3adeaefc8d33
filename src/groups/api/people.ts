/** The public types of `dynamesh/groups/people`: who is in a group, and a person's devices. */
import type { Live } from '../../store/support/live.ts'
import type { Peer } from '../../store/api/peer.ts'

/** What a person may do in a group. A viewer only reads, and only an owner decides who is in. */
export type Role = 'owner' | 'member' | 'viewer'

/** A person in one group, with all her devices. */
export interface Person {
  /**
   * The person's public key in this group. It is the same on all devices, and outlasts a replaced
   * link.
   */
  readonly id: string
  /**
   * The name that the person has chosen. It is empty until she sets it, and is not unique.
   */
  readonly name: string
  /**
   * True if the person's own key has signed `name`. Any member can have written an unsigned name.
   * Two people can sign the same name, so only `id` tells them apart.
   */
  readonly isNameSigned?: boolean
  /** True for the user of this device. */
  readonly isSelf: boolean
  /** True for a person who can remove others. */
  readonly isOwner: boolean
  /** False after the person has left the group, or was removed. */
  readonly isMember: boolean
  /** Each member has a role. The field is missing only for a person who is no member any more. */
  readonly role?: Role
  /**
   * The person's ids from before she locked a device out. `personOf` takes them too. This field is
   * set whenever `role` is.
   */
  readonly formerIds?: readonly string[]
}

/** The people of a group, as far as this device has synced. */
export interface GroupPeople {
  /**
   * The people who stay when the link changes, beginning with the owners. Whoever has only opened a
   * read-only link is not listed.
   */
  readonly members: readonly Person[]
  /**
   * The person with this `id`, or whose device has or had this peer id, such as the `writer` of a
   * `lastChange`. It also finds people who were removed. The `writer` of a change is not signed, so
   * a member could forge it, like the author of a commit in git. With the option `history`, the
   * result is `undefined` for a device that two people claim as theirs.
   *
   * @example const author = groups.people.of(peer).snapshot()?.personOf(peer.peerId)
   */
  readonly personOf: (id: string | undefined) => Person | undefined
  /**
   * The invited people who have not come yet. A used or expired invitation is listed until an owner's
   * next visit.
   */
  readonly invitations: readonly Invitation[]
  /**
   * The requests of people who have called `lockOut`. Only an owner gets them, and the field is
   * missing while there is none.
   */
  readonly lockouts?: readonly Lockout[]
}

/**
 * A person's request to lock out her other devices. Whoever holds her lost phone can ask too. So
 * the owner asks the person for her `lockoutCode`, and confirms only the request with that code.
 */
export interface Lockout {
  /** Names the request, for `confirmLockout`. It is no secret. */
  readonly id: string
  /** The id of the member in whose name the request was made. */
  readonly personId: string
  /** Twenty digits, which the asking device shows as the `lockoutCode` of the group. */
  readonly code: string
}

/** An invitation that nobody has taken yet. */
export interface Invitation {
  /** Names the invitation, for `withdraw`. It is no secret. */
  readonly id: string
  /** What the owner calls the invited person. */
  readonly name: string
  /** The role that the person gets. */
  readonly role: Role
  /** When the link stops working, in milliseconds since 1970. */
  readonly expiresAtMs: number
}

/** Options of `groups.people.invite`. */
export interface InvitationOptions {
  /** Whom it is for, in at most 100 characters. She gets this name, unless she has one. */
  readonly name: string
  /** An invited owner is a member until an owner's next visit. @default 'member' */
  readonly role?: Role | undefined
  /** The app's page that calls `groups.join`. */
  readonly page: string | URL
  /** How long the link works, at most 90 days. @default 14 days */
  readonly expiresInMs?: number | undefined
  /**
   * Gives the group a new link, if it needs one for this invitation. Ask the user first, after an
   * error with `details.needsForce`.
   *
   * @default false
   */
  readonly force?: boolean
}

/** The result of `groups.people.invite`. */
export interface InvitationLink {
  /** Names the invitation, as in `GroupPeople.invitations`. */
  readonly id: string
  /** The link to send to the person. No device keeps it, so it cannot be shown again. */
  readonly link: string
  /** When the link stops working, in milliseconds since 1970. */
  readonly expiresAtMs: number
}

/** The result of `groups.people.lockOut`. */
export interface LockoutResult {
  /**
   * The ids of the groups in which the lost device stays, until somebody replaces their link. That
   * happens if the group has no owner, or if the user has only its read-only link. It also happens
   * if a thief has locked the user out first. Or the thief has used the lost device to put a link
   * of his own into her list of groups, so that the lockout has missed the real group.
   */
  readonly unlockable: readonly string[]
  /**
   * The relays at which the lost device's list of groups could not be read. The lockout may have
   * missed a group that only that device has, so each visit asks them again. The field is missing
   * if there is none.
   */
  readonly unreadRelays?: readonly string[]
}

/** A write or a delete that a group never got. */
export interface UnsentEdit {
  /** Names the edit on every device, as for the option `only` of `acceptEdits`. */
  readonly id: string
  /** The whole key. A device may have forgotten the key of a delete that is days old. */
  readonly key: Uint8Array | undefined
  /** The name of the entry's list or collection, or `undefined` for a plain key. */
  readonly list: string | undefined
  /** The entry's id, or the plain key, as text. */
  readonly item: string | undefined
  /** True if the edit deletes the entry. */
  readonly isDelete: boolean
  /** The stored bytes, or `undefined` for a delete. A data type stores its whole state. */
  readonly value: Uint8Array | undefined
  /** The same as text, if it is valid UTF-8. */
  readonly text: string | undefined
  /** When the edit was made, by its writer's clock: milliseconds since 1970. */
  readonly wallTimeMs: number
  /** False for somebody else's edit that the device has received, and that the group lacks. */
  readonly isOwn: boolean
  /** True if the device has sent the edit, perhaps too late, or cannot tell. `readEdits` can tell. */
  readonly mayHaveArrived: boolean
  /** In `readEdits`: the group's values that the edit would replace. Any other value stays. */
  readonly replaces: readonly Uint8Array[]
}

/** The result of `groups.people.unsentEdits`. */
export interface UnsentEdits {
  /** The latest edit of each entry, oldest first. */
  readonly edits: readonly UnsentEdit[]
  /** The edits and their photos, for an owner's `acceptEdits`. It is not encrypted. */
  readonly file: Blob
}

/** Options of `groups.people.acceptEdits`. */
export interface AcceptEditsOptions {
  /** The ids of the edits to accept, from `readEdits`. @default all */
  readonly only?: readonly string[] | undefined
}

/** Options of `groups.people.linkDevice`. */
export interface LinkDeviceOptions {
  /**
   * Ask the user whether she has made this link herself, since its maker gets all groups of this
   * device. `name` is what the maker calls herself, and proves nothing. Only `true` links the device.
   */
  readonly confirm: (maker: { readonly name: string }) => boolean | Promise<boolean>
  /**
   * Opens a link that a lockout has revoked. That is for a user whose thief has locked her out
   * first. Ask her, after an error with `details.needsForce`. @default false
   */
  readonly force?: boolean | undefined
}

/** Options of `remove`, `setRole`, `handOver` and `moveToRelays`. */
export interface RosterChangeOptions {
  /**
   * Goes on although a mailbox cannot be read, and gives up the edits that are only there. Ask the
   * user first, after an error with `details.needsForce`.
   *
   * @default false
   */
  readonly force?: boolean
}

/** The calls of `groups.people`. */
export interface People {
  /**
   * The user's name in all her groups: empty until she sets it, and `undefined` until it is read.
   *
   * @example groups.people.name().subscribe(name => console.log(name))
   */
  name(): Live<string | undefined>
  /**
   * Sets the user's name, of at most 100 characters. It works offline. A group learns the name when
   * the group's peer runs.
   *
   * @example await groups.people.setName('Ada')
   */
  setName(name: string): Promise<void>
  /**
   * The people of the group whose peer this is. The value is `undefined` until they have been read.
   *
   * @example groups.people.of(await groups.open(group.id)).subscribe(people => console.log(people?.members))
   */
  of(peer: Peer): Live<GroupPeople | undefined>
  /**
   * Removes a person. The group gets a new link, to which all other members move by themselves. Only
   * an owner can do that, and she needs the group's relays. She can remove another owner too.
   *
   * If the page closes during the call, the next start finishes what has begun. Call again if the
   * person is still listed then.
   *
   * @throws StoreError `ERR_FORBIDDEN` for anybody else, and `ERR_MAILBOX` if a relay is away. With
   * the outcome `'indeterminate'`, the removal may have begun. It is safe to call again
   * @example const remove = (personId: string) => groups.people.remove(group.id, personId)
   */
  remove(groupId: string, personId: string, options?: RosterChangeOptions): Promise<void>
  /**
   * Makes another person an owner, and the caller a member. The person need not be online. The link
   * changes, as in a removal.
   *
   * @throws StoreError `ERR_NOT_FOUND` if that person is no member, and the errors of `remove`
   * @example const makeOwner = (personId: string) => groups.people.handOver(group.id, personId)
   */
  handOver(groupId: string, personId: string, options?: RosterChangeOptions): Promise<void>
  /**
   * Moves the group to other relays, under a new link. Members learn of that at the old relays, so
   * keep those running until all have visited.
   *
   * @throws StoreError `ERR_USAGE` if `openGroups` has the option `relays`, and the errors of `remove`
   * @example await groups.people.moveToRelays(group.id, 'https://relay.example')
   */
  moveToRelays(
    groupId: string,
    relays: string | readonly string[],
    options?: RosterChangeOptions
  ): Promise<void>
  /**
   * A link to `page` that gives another device all the user's groups, also later ones. She can save it
   * against a lost phone. Only `lockOut` takes it back, so it is for herself alone. The call needs a relay.
   *
   * The link opens her *keyring*, the list of her groups. The keyring is stored at the relay where
   * it was created, and at up to four relays of her groups. A link names the relays that were in
   * use when it was made, so she needs a new link before all of those are switched off.
   *
   * An app with the option `relays` asks only the relays in that option. If you change the option,
   * a saved link works while the option also names the old relay, or once one of her devices has
   * opened the changed app.
   *
   * @example const secretLink = await groups.people.deviceLink(location.href)
   */
  deviceLink(page: string | URL): Promise<string>
  /**
   * Takes the link of `deviceLink`. Both devices then have the groups of both. Resolves to false for
   * any other link, and if `confirm` declines. The call needs a relay.
   *
   * If both devices had joined a group, they become one member there. A device learns of groups
   * that the other joins later, and of changes to their labels and to her name, when a page first
   * opens a group, and at each `groups.sync()`. A group that one device forgets stays on the
   * others, which may have unsent edits. Until all have forgotten it, the device link restores it.
   *
   * @throws StoreError `ERR_INVITE` if the link is cut short, damaged or revoked by a lockout.
   * `ERR_MAILBOX` if its relay is away, and `ERR_NOT_FOUND` if the relay has nothing for it. The
   * message names the cause, and is for the user
   * @example await groups.people.linkDevice(location.href, { confirm: () => confirm('Did you make this link?') })
   */
  linkDevice(link: string | URL, options: LinkDeviceOptions): Promise<boolean>
  /**
   * Gives a person another role. She need not be online, and the link changes, as in a removal.
   *
   * @throws StoreError `ERR_USAGE` if no owner would be left, or if an owner makes herself a viewer.
   * `ERR_NOT_FOUND` if that person is not in the group, and the errors of `remove`
   * @example const addOwner = (personId: string) => groups.people.setRole(group.id, personId, 'owner')
   */
  setRole(
    groupId: string,
    personId: string,
    role: Role,
    options?: RosterChangeOptions
  ): Promise<void>
  /**
   * Invites one person, who passes the link to `groups.join`. It works once, with nobody else
   * online, and also after the group's link has changed. Only an owner can invite, and she needs
   * the group's relays. The group keeps its link.
   *
   * A group from before 0.11.0 needs a new link once, if it has had a removal or a handover but no
   * roles, or if it invites an owner under its first link. So does a group that has had 300
   * invitations under one link. The call then changes nothing, unless it has `force`.
   *
   * The invitation waits at the group's first relay. A guest who comes just as the link changes has
   * `isJoining` until an owner's next visit. Expiry goes by that relay's clock.
   *
   * @throws StoreError `ERR_USAGE` with `details.needsForce` if the group needs a new link,
   * `ERR_QUOTA` if 100 invitations are open, and the errors of `remove`
   * @example const { link } = await groups.people.invite(group.id, { name: 'Gran', role: 'viewer', page: location.href })
   */
  invite(groupId: string, options: InvitationOptions): Promise<InvitationLink>
  /**
   * Makes an invitation's link worthless. Any owner can do that, and it is safe to call again.
   *
   * @throws StoreError `ERR_CONFLICT` if the person has come already, so that only `remove` helps.
   * `ERR_NOT_FOUND` if the group has no such invitation, and the errors of `remove`
   * @example const withdraw = (invitationId: string) => groups.people.withdraw(group.id, invitationId)
   */
  withdraw(groupId: string, invitationId: string): Promise<void>
  /**
   * The edits of this device that the group never got, because the user was removed or has become a
   * viewer. They stay listed after a new invitation. It works offline.
   *
   * A removed person cannot read the group's data. So an edit that she has sent is listed with
   * `mayHaveArrived`, unless the owner had it or a later one. A device that can read the group again
   * lists exactly what the group lacks, also of other people's edits.
   *
   * @example const { edits, file } = await groups.people.unsentEdits(group.id)
   */
  unsentEdits(groupId: string): Promise<UnsentEdits>
  /**
   * Discards the edits that `unsentEdits` lists, so ask the user first. The copy of a removed
   * person still shows them, and her `groups.forget` still needs `force`.
   *
   * @example await groups.people.discardUnsentEdits(group.id)
   */
  discardUnsentEdits(groupId: string): Promise<void>
  /**
   * Shows an owner the edits in a file of `unsentEdits` that the group lacks. It changes nothing.
   *
   * @throws StoreError `ERR_FORBIDDEN` for anybody else, and `ERR_VALUE_MALFORMED` for a file that
   * is damaged, forged, or of another group
   * @example const preview = (file: Blob) => groups.people.readEdits(group.id, file)
   */
  readEdits(groupId: string, file: Blob): Promise<readonly UnsentEdit[]>
  /**
   * Applies the edits in a file of `unsentEdits`, as new writes of the owner who calls it. Data
   * types merge, and a plain value that conflicts becomes a sibling. An edit counts once, however
   * often it is accepted.
   *
   * @throws StoreError the errors of `readEdits` and of `put`. It is safe to call again
   * @example const accept = (file: Blob) => groups.people.acceptEdits(group.id, file)
   */
  acceptEdits(groupId: string, file: Blob, options?: AcceptEditsOptions): Promise<void>
  /**
   * Locks out all other devices of the user, and all her saved device links. A group that she owns
   * gets a new link at once. Any other group has a `lockoutCode` until an owner confirms. A device
   * that she still has comes back by a new `deviceLink`, with its edits.
   *
   * Her id changes, and her open invitations end.
   *
   * @returns the groups in which the lost device stays, for one of the reasons that
   * `LockoutResult.unlockable` lists
   * @throws StoreError `ERR_MAILBOX` with the outcome `'indeterminate'` if a relay is away. The
   * lockout has then begun, and each visit or a further call goes on with it
   * @example const { unlockable } = await groups.people.lockOut()
   */
  lockOut(options?: RosterChangeOptions): Promise<LockoutResult>
  /**
   * Grants a request of `GroupPeople.lockouts`. The group gets a new link, which only the asking
   * device of that person gets. She keeps her role, her name and her past edits.
   *
   * @throws StoreError `ERR_NOT_FOUND` if no such request waits, and the errors of `remove`
   * @example const confirm = (lockoutId: string) => groups.people.confirmLockout(group.id, lockoutId)
   */
  confirmLockout(groupId: string, lockoutId: string, options?: RosterChangeOptions): Promise<void>
}

/** The type of `people` from `dynamesh/groups/people`. */
export interface PeopleFeature {
  /** Names the feature. All other fields of the value are private. */
  readonly feature: 'people'
  /** This field only carries the type of the calls. It is never set at run time. */
  readonly calls?: People
}
