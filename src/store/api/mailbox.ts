/** The public types of a group's mailboxes, in which edits wait at a relay for absent members. */

/**
 * `'checking'`: the peer has just started, and is fetching what is new. This state does not return.
 * `'syncing'`: entries are on their way, up or down, or the peer looks for news after a pause.
 * `'synced'`: the mailbox and this device have the same entries. `'full'`: a quota of the relay is
 * reached. `'erased'`: a member has called `eraseMailbox`. `'away'`: the mailbox cannot be used,
 * and the peer keeps trying. No state loses an edit.
 */
export type MailboxState = 'checking' | 'syncing' | 'synced' | 'full' | 'erased' | 'away'

/** The group's mailbox at one relay. */
export interface MailboxStatus {
  /** The relay, as in the option `relays`. */
  readonly url: string
  /** Whether it works, and is up to date. */
  readonly state: MailboxState
  /** Its size at the relay, when this device last had all of it. */
  readonly bytes: number
  /** Why it is `'full'` or `'away'`, and what to do. */
  readonly problem: string | undefined
}

export interface MailboxCalls {
  /**
   * Deletes the group's data from its mailbox at each relay, after this device has fetched it. No
   * member uploads anything from then on, and each device keeps its copy. Rejects with
   * `ERR_MAILBOX` if a relay has not confirmed the deletion.
   *
   * @example await peer.eraseMailbox()
   */
  eraseMailbox(): Promise<void>
  /**
   * Undoes `eraseMailbox`. Resolves when the members may upload again, which they do by themselves.
   *
   * @example await peer.refillMailbox()
   */
  refillMailbox(): Promise<void>
}
