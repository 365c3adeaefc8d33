/**
 * Defines what a device stores about its user and her groups, and `PeopleHost`, through which the
 * rules of `groups/people/` reach storage and relays. A browser, an always-on copy (a member that
 * keeps running without a page) and a simulated device each supply a host. `stored-form.ts` has the
 * records' spelling on disk.
 *
 * | word     | means                                                                               |
 * | -------- | ----------------------------------------------------------------------------------- |
 * | link     | The invite that opens a group. Each link has a `cluster` name of its own.           |
 * | roster   | The owner's signed announcement of a new link, by which she removes somebody.       |
 * | card     | A device's entry in the *directory*, the group's list of people.                    |
 * | keyring  | The document through which one person's devices share her groups and keys.          |
 * | register | A mailbox at a relay that holds one document, such as a roster or a keyring.        |
 * | lockout  | The replacement of a person's keys and keyring, after she has lost a device.        |
 * | forget   | To delete a group from one device.                                                  |
 *
 * A *guest* is somebody who joins by an invitation, which admits one person. A *device link* is a
 * URL that gives another device of the same person her keyring.
 *
 * `PeopleHost` is the platform that this code runs on, and has nothing to do with the host of a
 * room. A *segment* is one signed file in a mailbox.
 */
import type { RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { LeftStorage } from '../../../store/peer/left-links.ts'
import type { Environment } from '../../../store/support/environment.ts'
import type { Farewell } from '../keys/farewell.ts'
import type { Claim, InvitationAddress } from '../formats/invitation-list.ts'
import type { KeyPair } from '../keys/person-key.ts'
import type { Signatures } from '../keys/signatures.ts'
import type { SignatureCheck, SignedSegment } from '../formats/register.ts'
import type { RegisterAddress, Roster } from '../formats/roster.ts'
import type { StoredEdit } from '../formats/edits-file.ts'

export interface PeopleHost {
  readonly environment: Environment
  /** The only relays that the app uses. If this is `undefined`, each link names its own relays. */
  readonly relays: readonly string[] | undefined
  /** The relays that have left `relays` since this device last synced the group. @default none */
  readonly newlyDroppedRelays?: (group: KnownGroup) => readonly string[]
  /** The relays that have left `relays`, and that this device still reads. @default none */
  readonly droppedRelays?: (group: KnownGroup) => readonly string[]
  /**
   * The apps of an origin that have no name share one person. So this has the groups of them all:
   * her keyring and her lockout must leave none out.
   */
  readonly groups: Stored<readonly KnownGroup[]>
  /** The `folders` of a group that this app joins. */
  readonly folders?: readonly string[] | undefined
  readonly person: Stored<OwnPerson>
  /** Verifies the signature of a segment. @default the check in plain JavaScript */
  readonly isSigned?: SignatureCheck
  /** Signs and verifies with a person's key. @default `librarySignatures` */
  readonly signatures?: Signatures
  mailbox(relay: string, id: string): RemoteMailbox
  /**
   * Runs the peer of a group until `use` settles. The data of the group's replaced links has moved
   * to that peer before `use` is called.
   */
  during<Result>(id: string, use: (peer: Peer) => Promise<Result>): Promise<Result>
  /**
   * Resolves to a test of whether a value refers to a file, such as a photo, that no relay has got
   * from the storage which is named after this link. @default no value does
   */
  readonly unsentFileTest?: (storage: Invite) => Promise<(value: Uint8Array) => boolean>
  /** Reports that some background work has failed. A later start repeats that work. */
  warn(message: string, error: unknown): void
}

export interface Card {
  readonly format: 1
  readonly person: string
  readonly name: VersionedText
  readonly device: string
  /** The id of the link under which the card was written. */
  readonly link: string
  /** If set, `person` is only a further key of the person who has this id. */
  readonly sameAs?: string
  /**
   * The signatures of the keys `person` and `sameAs`, which prove that both are one person's.
   */
  readonly signatures?: readonly string[]
  /** The signature of `person`, which a card of an old page lacks (`../cards/signed-cards.ts`). */
  readonly signature?: string
  /** The signed statements of keys that have left the group (`../keys/farewell.ts`). */
  readonly farewells?: readonly Farewell[]
}

export interface Stored<Value> {
  read(): Promise<Value>
  /** Changes the value in an atomic and durable read-modify-write. Resolves to the new value. */
  update(change: (value: Value) => Value): Promise<Value>
}

/** A device's record of one group. */
export interface KnownGroup {
  readonly id: string
  readonly name: string
  readonly invite: Invite
  /**
   * The group's storages on this device that began under earlier links. A storage keeps its name
   * when the link changes, so this is how it is found again. Read the field through
   * `left-links.ts`.
   */
  readonly movingFrom: readonly LeftStorage[]
  /** Says which apps of a browser show the group (`folders.ts`). */
  readonly folders?: readonly string[] | undefined
  /**
   * Read this field through `membershipOf`, since it may be missing or describe an earlier link.
   */
  readonly membership?: Membership
  /**
   * The edits that a removed person made and the group never got. They are saved here when her old
   * storage is deleted (`../edits/unsent-edits.ts`).
   */
  readonly setAsideEdits?: readonly StoredEdit[]
  /** The ids of the edits that a removed person has given up, and that her storage still has. */
  readonly discardedEdits?: readonly string[]
}

/** What a device knows about its person's place in one group. */
export interface Membership {
  readonly format: 1
  /**
   * The person's key pairs in this group. She has several pairs if two of her devices joined the
   * group before they were linked.
   */
  readonly keys: readonly KeyPair[]
  /** Is set while a lockout of hers waits for a roster (`lockout-keys.ts`). */
  readonly lockout?: WaitingLockout | undefined
  /**
   * Is set until this device has done its part of a lockout here: her request is posted, or each
   * relay has her roster. Until then a visit of any group goes on with it.
   */
  readonly isLockoutDue?: true | undefined
  /**
   * The id of a later link at which the lost device has this group, by a keyring that was read after
   * the lockout had begun. Unless the rosters lead there, the lockout has missed that link.
   */
  readonly lostLink?: string | undefined
  /** The ids of the keys that a lockout has replaced. */
  readonly retired?: readonly string[] | undefined
  /**
   * After a lockout the person changes to a new keyring, and each of her groups needs new keys.
   * This is the id of the last keyring for which that was done in this group, so that an
   * interrupted change does not do it twice (`../keyrings/new-keyring.ts`).
   */
  readonly movedToKeyring?: string
  /**
   * On an owner's device, the verified requests of people who have lost a device and ask for a new
   * key. `cluster` names the link that the group had when the requests were stored. After the link
   * has changed, a request counts only while the roster still lists one of its old ids.
   */
  readonly lockoutRequests?: {
    readonly cluster: string
    readonly requests: readonly LockoutRequest[]
  }
  /**
   * The links that the person herself has had before the current one, by their `cluster`, newest
   * first.
   */
  readonly former: readonly string[]
  /**
   * The ids of the links that she had before a removal. Edits that her devices have made under them
   * must not reach the group when she is invited again (`set-aside.ts`).
   */
  readonly abandoned?: readonly string[] | undefined
  /**
   * The links that the rosters which she has followed declare to be replaced, whether or not she
   * ever had them. Each item is the text `SIGNER LINK`, because only the word of a link's own owner
   * counts (`replacementOf` in `membership.ts`).
   */
  readonly replaced: readonly string[]
  /**
   * The link that this device had before it first took a newer link from the keyring, without a
   * roster as proof. Say that a thief has Ada's phone, and writes a link of his own into her
   * keyring. Her tablet follows that link. When she locks the phone out, the tablet follows the
   * signed rosters from `ledFrom`, and so notices that they do not lead to its current link.
   */
  readonly ledFrom?: Invite
  /** Signed copies of the rosters of the owner and of former owners (`../rosters/roster-log.ts`). */
  readonly logs: readonly { readonly signer: string; readonly segments: readonly SignedSegment[] }[]
  /**
   * The ids of this device's other records of the same group, which have merged into this record.
   * Ben has two records if he has opened both an old link and a new one.
   */
  readonly mergedIds: readonly string[]
  /**
   * The group's ids on the person's other devices. A relay may lose the keyring that lists them.
   * It is `undefined` until the group has been in her present keyring.
   */
  readonly linkedCopies?: readonly string[] | undefined
  /**
   * The user's name for the group when the keyring was last merged. If `KnownGroup.name` differs,
   * she has renamed the group since.
   */
  readonly label: VersionedText
  /** The registers that the group no longer uses, newest first. */
  readonly forwards: readonly Forward[]
  /** The links whose mailboxes this device must erase, once the group has left them. */
  readonly erasing: readonly Invite[]
  /** The invitation by which this device has joined, if any. */
  readonly invitation?: ClaimedInvitation
  /** Is set if the keyring says that another device of this person has joined by an invitation. */
  readonly isGuest?: true | undefined
  readonly link: LinkState
}

export interface WaitingLockout {
  /** The key that a roster is to list. There are several if two devices have each made one. */
  readonly newKeys: readonly KeyPair[]
  /**
   * The person's old keys that are not in `Membership.keys`, but that the thief may have too. Say
   * that Ada locks out her phone from her tablet, and her laptop later turns out to have a key that
   * the tablet did not know. That key becomes a stray. So do her old keys if she is removed meanwhile,
   * and comes back. Strays get no card. They only sign the lockout request, so that the owner drops them too.
   */
  readonly strays: readonly KeyPair[]
}

/** Asks the owners to list a person under a new key (`lockout-request.ts`). */
export interface LockoutRequest {
  readonly newId: string
  readonly oldIds: readonly string[]
  /** The signature of the new key, and then that of each old key. */
  readonly signatures: readonly string[]
}

/** An invitation, with the claim that this device has written into its register. */
export interface ClaimedInvitation extends InvitationAddress {
  readonly id: string
  readonly claim: Claim
}

/**
 * A guest's claim of an invitation. It is stored before it is sent, with all that the device needs
 * in order to finish the join after a crash.
 */
export interface PendingClaim extends ClaimedInvitation {
  readonly key: KeyPair
  readonly invite: Invite
  /**
   * The ids of the links before `invite`. The field is set only for a guest who was once removed
   * from this group. Anybody can make an invitation, so her device has then taken `invite` and
   * these ids from the group's signed rosters, and not from the invitation.
   */
  readonly replaces?: readonly string[] | undefined
  /** The folders of the app that has claimed. Another app of its origin may finish the join. */
  readonly folders?: readonly string[] | undefined
  /** The name that the owner has given the guest. */
  readonly name: string
}

/** The part of a membership that describes the current link. It starts afresh with each link. */
export interface LinkState {
  readonly cluster: string
  /**
   * The roster that has announced this link. A newcomer has yet to read it, and a link that an
   * earlier release has made may have none. Read it through `rosterOf`.
   */
  readonly roster?: Roster | undefined
  /**
   * The id of the key that has signed that roster. It also names the register that has the roster.
   */
  readonly signer?: string
  /** The names of the roster segments that this device has acted on, and need not fetch again. */
  readonly seen: readonly string[]
  /** Is set if a roster has replaced this link, and has no new link for this person. */
  readonly isRemoved?: true
  /**
   * Is set beside `isRemoved` for a guest who has claimed her invitation just as the link changed.
   * The newest roster has no link for her, but shows her invitation as open, so an owner's next
   * visit lists her.
   */
  readonly isAwaited?: boolean
  /** Beside `isRemoved`, the field of that name in the latest roster that had it. */
  readonly lastWrites?: Roster['lastWrites']
  /** Is set if a lockout has found that it cannot get the lost device out of this link. */
  readonly keepsLostDevice?: true | undefined
  /** What this device last wrote into the directory. `cards` holds the cards as JSON. */
  readonly announced?: {
    readonly name: VersionedText
    readonly replicaId: string
    readonly cards: string
  }
  /** Says whether a mailbox has had a card of this device. Read it through `isJoining`. */
  readonly card?: 'unsent' | 'sent'
  /** The newcomers whose cards an owner's device has seen (`../owners/people-watch.ts`). */
  readonly seenPeople?: readonly string[]
  /** The people whose farewells an owner's device has seen. */
  readonly seenLeavers?: readonly string[]
}

/**
 * A register of rosters that the group no longer uses, because the group has got another owner or
 * other relays. Ben, who has been away for months, still looks there, and its last roster is his
 * forwarding address. So `../rosters/link-cleanup.ts` keeps the register alive.
 */
export interface Forward extends RegisterAddress {
  /**
   * The register's last roster. Only the signer's device keeps it. A signed segment fits only on
   * top of the segments that came before it. So if a relay has other rosters in the register, the
   * signer signs this roster again.
   */
  readonly roster?: Roster
  /** The key that signs `roster`. If it is missing, it is one of the person's `keys`. */
  readonly key?: KeyPair
  /** The wall time at which this device last read the register. */
  readonly visitedMs?: number
}

/** A text with a logical clock. The last writer wins (`laterText`). */
export interface VersionedText {
  readonly text: string
  readonly version: number
}

/** Locates and opens a keyring: the key pair of its mailbox, and the relays of that mailbox. */
export interface KeyringAddress extends KeyPair {
  readonly relays: readonly string[]
  /**
   * The ids of the keyrings that this one replaces. The field is set only if a lockout has made
   * this keyring.
   */
  readonly replaces?: readonly string[] | undefined
}

/** A keyring that a lockout has dropped, with the `relays` at which it has yet to be read. */
export interface UnreadKeyring extends KeyringAddress {
  /** True once some relay has given the keyring. */
  readonly isFound: boolean
}

/** The *entry* of one group in a keyring. */
export interface KeyringGroup extends Pick<
  Membership,
  'keys' | 'lockout' | 'retired' | 'former' | 'abandoned' | 'replaced' | 'label' | 'isGuest'
> {
  /**
   * Each of the person's devices has an id of its own for the group (`KnownGroup.id`), and this
   * lists them. The entry is dropped once all of them are in `OwnPerson.forgotten`, which means
   * that no device has the group any more.
   */
  readonly copies: readonly string[]
  readonly folders?: KnownGroup['folders']
  readonly invite: Invite
  /**
   * The current roster, if the person owns the group. Her next change builds on this roster, even
   * if the relay has lost it.
   */
  readonly roster?: Roster | undefined
}

/**
 * What a device remembers of its person's key in a group that it has forgotten. None of it is
 * secret.
 */
export interface FormerId extends Farewell {
  /** A hash of the group's first cluster. */
  readonly origin: string
  /** True until the keyring has shown that no linked device has the key. */
  readonly mayBeInUse: boolean
  /** The group's `Membership.linkedCopies`. Each has the key until the keyring has its tombstone. */
  readonly linkedCopies?: readonly string[] | undefined
}

/** Locates and opens the register of a group's farewells (`../cards/farewell-register.ts`). */
export interface FarewellAddress {
  readonly seed: string
  readonly relays: readonly string[]
}

/** What a device has yet to tell a group that it has forgotten (`../leaving.ts`). */
export interface UnsentFarewell extends FarewellAddress {
  readonly farewells: readonly Farewell[]
  /** If she was the last owner, the first of these whose heir has not left goes to the relay. */
  readonly successions?: readonly SignedSuccession[]
}

/** The signed and encrypted roster that makes `heir` an owner. */
export interface SignedSuccession {
  readonly heir: string
  readonly signer: string
  readonly base64Url: string
}

/** What a device stores about its own user, apart from her groups. */
export interface OwnPerson {
  readonly format: 1
  readonly name: VersionedText
  /**
   * The person has no keyring until she links a device. She has several keyrings if she has joined
   * two sets of linked devices.
   */
  readonly keyrings: readonly KeyringAddress[]
  /** Tombstones: the ids that forgotten groups had on any of her devices, oldest first. */
  readonly forgotten: readonly string[]
  /**
   * Her public keys in the groups that this device has forgotten. The device does not take those
   * groups back from a keyring, until the user opens a device link on it.
   */
  readonly declined: readonly string[]
  /** Her ids in the groups that this device has forgotten, oldest first (`../former-ids.ts`). */
  readonly formerIds?: readonly FormerId[]
  readonly unsentFarewells?: readonly UnsentFarewell[]
  /** The invitations that this device is claiming (`../invitations/invitation-claim.ts`). */
  readonly claims?: readonly PendingClaim[]
  /**
   * Is set from when the person changes to a new keyring until each of her groups has its new keys.
   * `entries` are the groups in that keyring.
   */
  readonly unfinishedMove?: { readonly entries: readonly KeyringGroup[] } | undefined
  /**
   * The id of the keyring that an unfinished lockout has made. A retry of the lockout may reuse
   * that keyring, but only while no other device has it. A device link gives the keyring to another
   * device, so making one clears this field.
   */
  readonly unsharedKeyring?: string | undefined
  /** These may list further groups of a lost device (`../keyrings/old-keyrings.ts`). */
  readonly unreadKeyrings?: readonly UnreadKeyring[] | undefined
  /**
   * The checkpoint of the last sync of the keyring. `hash` is that of the keyring's content as this
   * device had it then, and `seen` names the segments that the relays had. While the device's
   * content still has that hash, those segments need not be fetched or replaced.
   */
  readonly synced?: { readonly hash: string; readonly seen: readonly string[] } | undefined
}

export const noText: VersionedText = { text: '', version: 0 }
export const newPerson: OwnPerson = {
  format: 1,
  name: noText,
  keyrings: [],
  forgotten: [],
  declined: []
}

/** Returns the text with the higher version. On a tie, all devices choose the greater text. */
export function laterText(one: VersionedText, other: VersionedText): VersionedText {
  if (one.version === other.version) return one.text >= other.text ? one : other
  return one.version > other.version ? one : other
}
