/**
 * An *entry* is the row that a browser stores for the push notifications (*notices*) of one group.
 * It has three parts: the notice that this device has yet to send, the key with which its service
 * worker reads the others' notices, and the state of its subscription at the group's relays.
 *
 * Pages and the service worker both read entries, so this file imports no code.
 */
export const databaseName = 'dynamesh-notifications'
export const entryStore = 'entries'

export interface Entry {
  readonly format: 1
  /** The entry's key, which is `database` and `group` with a space between them. */
  readonly id: string
  /** The name of the database with the app's groups. */
  readonly database: string
  /** The group's id. The id outlasts a replaced link, and so the waiting notice does too. */
  readonly group: string
  /**
   * A random id of this device. A relay and the other members never see it, but only a pseudonym
   * that is derived from it and the group's keys.
   */
  readonly device: string
  /**
   * The highest sequence number that this device has used. Its notices and its requests to
   * subscribe or unsubscribe are all numbered from this one counter.
   */
  readonly lastNumber: number
  /** The notice that this device has yet to send. */
  readonly notice?: WaitingNotice | undefined
  /** True from `subscribe` until `unsubscribe`. */
  readonly isWanted: boolean
  /** The service worker shows the group's notices only while this field is set. */
  readonly reader?: Reader | undefined
  readonly registration?: Registration | undefined
  /** The reason why no relay has the subscription. */
  readonly problem?: string | undefined
  /** The requests that end earlier registrations, and that have yet to reach their relays. */
  readonly withdrawals: readonly Withdrawal[]
}

export interface WaitingNotice {
  readonly number: number
  readonly title: string
  readonly body: string
}

/** What the service worker needs in order to decrypt the group's notices and to drop replays. */
export interface Reader {
  /** Identifies the invite link from which `noticeKey` derives. Each link has its own cluster. */
  readonly cluster: string
  readonly noticeKey: Uint8Array
  /** The scope of the service worker that holds the push subscription. */
  readonly scope: string
  /**
   * The latest sequence number of each sender, beginning with the sender who has been silent
   * longest. A notice without a higher number is a replay.
   */
  readonly seen: readonly (readonly [device: string, number: number])[]
  /** The time at which a notice of this group last made a sound. */
  readonly shownWallMs?: number
}

/** A subscription that this device has signed for the group's relays. They may not have it yet. */
export interface Registration {
  readonly mailbox: string
  readonly relays: readonly string[]
  /** A hash of the registration's content. If the content changes, a new registration is signed. */
  readonly digest: string
  /** The signed request that subscribes. Sending it again changes nothing at a relay that has it. */
  readonly request: Uint8Array
  /**
   * The request that unsubscribes. It is signed in advance, since it may be needed after the device
   * has deleted the link's secret.
   */
  readonly withdrawal: Uint8Array
  readonly endpoint: string
  /** The relays that have acknowledged `request`. */
  readonly confirmed: readonly string[]
}

/** A signed request to unsubscribe, which the device repeats until `relay` has answered it. */
export interface Withdrawal {
  readonly relay: string
  readonly mailbox: string
  readonly request: Uint8Array
  readonly sinceWallMs: number
}
