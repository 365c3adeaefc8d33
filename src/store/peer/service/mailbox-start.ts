/**
 * Starts the sync with a peer's *mailboxes*, the encrypted copies of its group's data at relays
 * (`store/mailbox/README.md`). `start.ts` usually does that after it has started the network.
 *
 * A first visit is different. There the page has downloaded a mailbox by itself, and shows its rows
 * before the peer's code has loaded. It passes that download to the peer in a `Handover`, together
 * with the key pair that it has made for the peer. The mailboxes then start before the network, to
 * store those rows (`storeShown`).
 */
import type { NewIdentity } from '../../engine/disk/storage-state.ts'
import { isMemberRun, type Run } from '../../engine/driver/run.ts'
import type { Handover } from '../../mailbox/member/handover.ts'
import type { Mailboxes } from '../../mailbox/member/mailboxes.ts'
import type { MemberCode } from './member-code.ts'
import { watchArrival } from './newcomer.ts'

export class MailboxStart {
  readonly #handover: Handover | undefined
  #mailboxes: Mailboxes | undefined
  #hasStarted = false

  constructor(handover: Handover | undefined) {
    this.#handover = handover
  }

  get identity(): NewIdentity | undefined {
    return this.#handover?.identity
  }

  /** True if the page shows rows that it has fetched from a mailbox before the peer ran. */
  get hasShownRows(): boolean {
    const shownListing = this.#handover?.shownNames
    return shownListing !== undefined
  }

  /**
   * Stores the rows that the page shows in the replica. Call it before the network starts: other
   * members would find the replica empty, and send the same rows again.
   */
  async storeShown(
    run: Run,
    memberCode: MemberCode | undefined,
    onProgress?: () => void
  ): Promise<void> {
    const { mailboxes } = this.start(run, memberCode)
    await mailboxes?.storeShown(onProgress)
  }

  /**
   * Starts the mailboxes once, if this run of the peer uses any, and a newcomer's wait for them.
   * `memberCode` is the separately loaded script with the code that only members need, which
   * includes the mailboxes.
   */
  start(
    run: Run,
    memberCode: MemberCode | undefined
  ): { run: Run; mailboxes: Mailboxes | undefined } {
    if (!this.#hasStarted && !run.isFrozen && isMemberRun(run)) {
      if (run.options.mailbox) this.#mailboxes = memberCode?.startMailboxes?.(run, this.#handover)
      watchArrival(run, this.#mailboxes)
    }
    this.#hasStarted = true
    const mailboxes = this.#mailboxes
    if (mailboxes === undefined) return { run, mailboxes }
    // A run's `seal` is the key that authenticates the contexts which callers get. On a first
    // visit, the page has given out contexts before the peer ran, under another seal. The app must
    // be able to write with those, so the run takes the mailboxes' seal, which accepts both kinds.
    return { run: { ...run, seal: mailboxes.seal }, mailboxes }
  }

  stop(): void {
    this.#mailboxes?.stop()
  }
}
