/**
 * The quotas and the expiry of *mailboxes*, with their defaults. A mailbox is one group's encrypted
 * log at a relay, and consists of *segments*. An *address* is a client's IP address.
 */

/** How much a relay keeps in mailboxes, and for how long. Past a quota, a mailbox cannot grow. */
export interface MailboxLimits {
  /**
   * Bytes in one mailbox. A full mailbox can still be read, and takes each append that does not
   * grow it.
   * @default 64 MiB
   */
  readonly mailboxBytesMax: number
  /**
   * Bytes in all mailboxes. Here and for an address, a segment counts as 4 KiB more than it has. In
   * a Worker, a mailbox also counts with its reserved headroom: up to 128 KiB, or a quarter of its
   * size.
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
   * A mailbox is deleted when nobody has read or written it for more days. Each change of the
   * relay's date counts as one day, so a wrong clock or a long outage ages a mailbox by only a day
   * or two. A Worker counts calendar days.
   * @default 180
   */
  readonly idleDaysMax: number
}

export const mailboxLimitDefaults: MailboxLimits = {
  mailboxBytesMax: 64 * 2 ** 20,
  storedBytesMax: 4 * 2 ** 30,
  addressStoredBytesMax: 256 * 2 ** 20,
  mailboxesMax: 16_384,
  addressMailboxesMax: 256,
  idleDaysMax: 180
}
