/**
 * The quotas and the expiry of *mailboxes*, with their defaults. A mailbox is one group's encrypted
 * log at a relay, and consists of *segments*. An *address* is a client's IP address.
 */

/** How much a relay keeps in mailboxes, and for how long. Past a quota, a mailbox cannot grow. */
export interface MailboxLimits {
  /**
   * The most bytes in one mailbox. A full mailbox can still be read, and still takes an append that
   * leaves it no larger than before.
   * @default 64 MiB
   */
  readonly mailboxBytesMax: number
  /**
   * The most bytes in all mailboxes together. For this limit and for `addressStoredBytesMax`, each
   * segment counts as its size plus 4 KiB. In a Cloudflare Worker, a mailbox also reserves space
   * for its next appends, which counts too. That is at most 128 KiB or a quarter of the mailbox's
   * size, whichever is more.
   * @default 4 GiB, and 3 GiB in a Worker
   */
  readonly storedBytesMax: number
  /**
   * Bytes in the mailboxes of one address. A mailbox counts for the address that created it. When
   * that address has no space left, the mailbox moves to the address of the next writer who has
   * some.
   * @default 256 MiB
   */
  readonly addressStoredBytesMax: number
  /** Mailboxes in all. @default 16384 */
  readonly mailboxesMax: number
  /** Mailboxes of one address. @default 256 */
  readonly addressMailboxesMax: number
  /**
   * A mailbox is deleted when nobody has read or written it for more than this many days. On
   * Node.js, the relay counts one day whenever it sees its date change, however far the date has
   * moved. So a wrong clock or a long outage ages a mailbox by only a day or two. A Cloudflare
   * Worker counts calendar days. Whatever this says, a mailbox that has been idle for 180 days goes
   * when space is short: when the relay, or the address that it counts for, has used four fifths of
   * a quota. On Node.js, the longest idle goes first.
   * @default no limit
   */
  readonly idleDaysMax: number
}

export const mailboxLimitDefaults: MailboxLimits = {
  mailboxBytesMax: 64 * 2 ** 20,
  storedBytesMax: 4 * 2 ** 30,
  addressStoredBytesMax: 256 * 2 ** 20,
  mailboxesMax: 16_384,
  addressMailboxesMax: 256,
  idleDaysMax: Infinity
}

/**
 * After this many idle days, a mailbox may be deleted to make space. A younger one never is, or a
 * stranger who fills the relay could push out the groups that are in use.
 */
export const evictableAfterDays = 180
