/**
 * The public types of `peer.group()`: the state that a page shows where no server keeps the data.
 */
import type { Live } from '../support/live.ts'
import type { MailboxState } from './mailbox.ts'

/** How this device stands with the other members of its group, and with the group's mailboxes. */
export interface GroupState {
  /** False in the first moment, before the peer has told its state. */
  readonly isKnown: boolean
  /** The peer ids of the other members that this peer is connected to. Empty while it is alone. */
  readonly online: readonly string[]
  /**
   * True when a mailbox or another member has stored every write that was made on this device. It
   * stays true when that member goes offline. If `replicas` is a number and not `'all'`, a member
   * counts only while it is one of the peers that own the written key.
   */
  readonly isShared: boolean
  /**
   * True from when this peer meets a member until it has received all that the member had. It is
   * also true while the peer fetches the news of a mailbox.
   */
  readonly isReceiving: boolean
  /**
   * Is present while this peer's server is cut off from the majority, and goes on alone because of
   * its option `islandMs`. Whatever needs a majority waits meanwhile.
   */
  readonly isOnIsland?: true
  /**
   * Is present if the group uses mailboxes. With several relays, it is the first of these states
   * that any of their mailboxes has: `'synced'`, `'syncing'`, `'checking'`, `'full'`, `'erased'`,
   * `'away'`.
   */
  readonly mailbox?: MailboxState
  /**
   * Is present with `mailbox`. True when a relay has durably stored every write that was
   * made on this device, which counts for `isShared` too. It survives a reload.
   */
  readonly isInMailbox?: boolean
  /**
   * How far this device's first download of the group's data has come. It is present at a member of
   * a group with `replicas: 'all'`, and survives a reload.
   *
   * - `'none'`: This device has synced with nobody.
   * - `'partial'`: The download has begun and not ended. No read of a list says `isWhole`.
   * - `'complete'`: This device has received all that another member had, has imported the backup
   *   of a complete device, or was started with the option `founder`.
   *
   * A device that creates a group without the option `founder` begins at `'none'`, like any other.
   */
  readonly firstSync?: 'none' | 'partial' | 'complete'
  /**
   * Is present while a device that has joined by a link waits for the group's data. A read or an
   * update of a key that it lacks fails with `ERR_NOT_KNOWN_YET`, and no list is whole. A `put`
   * works.
   */
  readonly isNewcomer?: true
  /**
   * Is present once this device has synced: when it last had all that
   * another member had, in milliseconds since 1970 by its own clock. It advances about once a
   * minute while a member is online, and survives a reload.
   */
  readonly syncedAt?: number
}

export interface GroupOptions {
  /** Has no effect, because the state always has `firstSync` and `syncedAt`. */
  readonly progress?: boolean | undefined
}

export interface GroupCalls {
  /**
   * Returns a live value with the other members that are `online`, whether one of them has stored this
   * device's writes (`isShared`), and whether this device is still catching up (`isReceiving`).
   * In a tab that does not run the peer, it is up to date only while it has a subscriber.
   *
   * @example peer.group().subscribe(({ online, isShared }) => console.log(online.length, isShared))
   */
  group(options?: GroupOptions): Live<GroupState>
}
