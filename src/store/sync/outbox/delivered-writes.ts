/**
 * Detects writes that the owners of a key have acknowledged and then lost, and sends them again.
 * The outbox (`outbox.ts`) passes in the records that reads and change feeds bring, and this class
 * compares each with the outbox entries of its key (`recovery.md`, "After the acknowledgement").
 *
 * The hard part is that an absent write need not be lost. Say that Ada's device has written "milk",
 * and a later read finds nothing. If the server has lost its disk, her device must send "milk"
 * again. But perhaps Ben has deleted it, and his tombstone has been garbage-collected (*reaped*).
 * Sending it again would then undo his delete. `#wasDeletedAndReaped` tells the two cases apart.
 *
 * An *entry* is one write in the outbox. It is `waiting` until the owners acknowledge it, and then
 * `delivered`. The other terms, whose types are in `entry-state.ts`, are:
 * - A *receipt* is what the device remembers of a write's acknowledgement.
 * - A *retained* write stays on the device's disk after the acknowledgement, for a resend.
 * - A *repetition* is an attempt whose write the owners had already. Their answer does not say what
 *   the key holds now, so the receipt has `isUnreadRepetition` until a read has found the write. If
 *   the attempt was a resend of a write that seemed lost, the receipt also has `isUnreadResend`.
 * - An *echo* is the device's own write as a read has shown it before the acknowledgement came.
 */
import { writeOf } from '../../../dynamo/core/versions/order.ts'
import { afterPut } from '../../../dynamo/core/versions/puts.ts'
import { isDeleted, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import { Waiting, type Receipt } from './entry-state.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import {
  isRetainedForRestore,
  isTooYoungToBeReaped,
  mayHaveBeenReaped,
  mayNotBeBackedUp
} from './retention.ts'

type Dependencies = Pick<Run, 'clock' | 'metrics' | 'protocol' | 'tickets'>
type Steps = Pick<
  OutboxSteps,
  'confirm' | 'entries' | 'mayBeLost' | 'remove' | 'rows' | 'sender' | 'storeAndShow'
>

export class DeliveredWrites {
  readonly #dependencies: Dependencies
  readonly #steps: Steps
  readonly #entries: Entries

  constructor(dependencies: Dependencies, steps: Steps) {
    this.#dependencies = dependencies
    this.#steps = steps
    this.#entries = steps.entries
  }

  /**
   * Checks a key's entries against the owners' record, which a read or a feed has brought. A
   * delivered write that the record lacks is not sent again yet, because the record may be from a
   * stale owner. The sender first reads the key afresh (`verifySoon`), and then calls
   * `foundAtOwners` or `missingAtOwners`.
   */
  compareWith(key: Uint8Array, record: WholeRecord): void {
    for (const entry of this.#entries.ofKey(key)) {
      if (entry.stage === 'waiting') this.#recordEcho(entry, record)
      if (entry.state.stage !== 'delivered') continue
      const { isRetained, isUnreadRepetition } = entry.state.receipt
      if (mayHaveBeenReaped(this.#dependencies, entry)) this.#removeOldUnlessNeeded(entry, record)
      else if (!isRetained && !isUnreadRepetition) continue
      else if (!entry.isIn(record)) this.#steps.sender.verifySoon(entry)
      else this.foundAtOwners(entry, record)
    }
  }

  /**
   * Removes a write that is so old that a delete of it may have been reaped. It stays if the
   * servers were restored from a backup that may lack it (`mayBeLost`). A client also keeps it for
   * a future restore, as long as it is still a current value of the key.
   */
  #removeOldUnlessNeeded(entry: OutboxEntry, record: WholeRecord): void {
    if (this.#steps.mayBeLost(entry)) return
    const isCurrent = record.siblings.some(({ request }) => request === entry.request)
    if (!isRetainedForRestore(this.#dependencies, entry) || !isCurrent) this.#steps.remove(entry)
  }

  /**
   * Notes the echo of a write whose acknowledgement has not come. Suppose that a feed shows Ada's
   * write, and then a write of Ben that supersedes it. The second record no longer lists her
   * request id. It only covers her write's dot, which her device knows from the first record.
   * Without that dot, the device would show her write beside Ben's. So the echo is stored on the
   * disk when the second record arrives, or her old value would be back after a reload.
   */
  #recordEcho(entry: OutboxEntry, record: WholeRecord): void {
    entry.recordEcho(record)
    if (entry.isEchoedIn(record.context) && writeOf(record, entry.request) === undefined)
      this.#steps.rows.update(entry)
  }

  /** Call when the owners' record has the entry's write, or a write that has superseded it. */
  foundAtOwners(entry: OutboxEntry, record: WholeRecord): void {
    if (entry.state.stage !== 'delivered') return
    const { receipt } = entry.state
    const wasRepetition = receipt.isUnreadRepetition
    receipt.isUnreadRepetition = receipt.isUnreadResend = false
    this.#steps.sender.markVerified(entry)
    if (wasRepetition) this.#steps.rows.update(entry)
    if (record.siblings.some(({ request }) => request === entry.request)) {
      // The write is still a current value. The answer to a repetition did not show that, so the
      // local view is told here.
      if (wasRepetition) this.#steps.confirm(entry.key, () => entry.recordWith(receipt))
      return
    }
    if (this.#isNeededAfterRestore(entry, receipt, record)) return
    // The write is superseded, so there is no need to retain it.
    receipt.isRetained = false
    // If the acknowledgement answered a repetition, the write and its delete may be much older than
    // the receipt, so the tombstone may be reaped at any time. The device shows its entries on top
    // of the owners' record, and without the tombstone this entry would show the deleted value
    // again. So it is removed at once.
    if (wasRepetition && isDeleted(record)) this.#steps.remove(entry)
    else this.#steps.rows.update(entry)
  }

  /** True if a write stays retained although it is no longer a current value in `record`. */
  #isNeededAfterRestore(entry: OutboxEntry, receipt: Receipt, record: WholeRecord): boolean {
    // Say that Ada has replaced a door code by one that has expired since. The delete of an expired
    // value is made by a server, so no device retains it. If a restore brings the old code back,
    // only a resend of her write can take that code away again.
    if (receipt.isRetained && entry.hasExpiredIn(record)) return true
    // `isChecked` says that the servers validate each write by its user's role. Say that Ada
    // changes a field that only her role may change, and Ben then edits another field. His write
    // contains her change. If a restore loses both, the servers may refuse to take her change from
    // him. So her device keeps its own write. This rule leaves out *dependent* writes, which are
    // those that wait for the device's earlier work, such as an upload.
    const isChecked = this.#dependencies.tickets?.isChecked === true && !entry.isDependent
    if (receipt.isRetained && isChecked && !isDeleted(record)) return true
    // The write is seconds old, so the servers' continuous backup may have neither it nor the edit
    // that has superseded it. That edit may be from the app's back end, and then no device can send
    // it again.
    return mayNotBeBackedUp(this.#dependencies, entry) && !isDeleted(record)
  }

  /**
   * Call when a fresh read lacks an acknowledged write. If the owners have lost it, it is sent
   * again.
   */
  missingAtOwners(entry: OutboxEntry, receipt: Receipt): void {
    if (entry.stage === 'delivered') {
      if (this.#wasDeletedAndReaped(entry, receipt)) return this.#steps.remove(entry)
      // This repetition is not retained, so it is not sent again. It need not be removed here
      // either, because the outbox remembers a write that is not retained only briefly.
      if (!receipt.isRetained && receipt.isUnreadRepetition) return
    }
    this.#dependencies.metrics.count('outbox.resent')
    // `true` is `isAccepted`: no call waits for this resend, so a failure cannot reject one.
    const state = new Waiting(true)
    state.isResend = true
    state.echo = receipt.earlierEcho
    entry.mayBeStoredElsewhere = true
    if (!receipt.mayBeOfOtherAttempt) {
      // Say that Ada adds tea to a cart, Ben takes it out, and a restore loses both writes. Both
      // devices resend, and Ada's write gets a new dot. Ben's write must still supersede hers, but
      // its context names only her old dot. So her entry adds that dot to its context, and lists it
      // as its *former dot*. The owners can then put the resent writes in their original order
      // (`dynamo/core/versions/lost-dots.ts`).
      //
      // That is skipped if the dot may be of another attempt. Say that Ada repeats an update under
      // its request id, and her function returns other bytes this time. The owners answer with the
      // first attempt's dot. A context with that dot would replace bytes that she has never seen.
      const context = afterPut(entry.seen.context, receipt.dot, receipt.stamp)
      entry.seen = { ...entry.seen, context }
      entry.nameFormerDot(receipt.dot)
    }
    // Entries are sent in the order of their `rank`, lowest first, and an entry that was loaded
    // from disk has rank 0. But this entry must also wait for the earlier entries of its key. So
    // its rank is raised to the highest of theirs.
    for (const { number, rank } of this.#entries.of(entry.name))
      if (number < entry.number) entry.rank = Math.max(entry.rank, rank)
    this.#entries.move(entry, state)
    this.#steps.storeAndShow(entry)
  }

  /**
   * Decides why a read lacks a delivered write. Returns false if the owners may have lost it.
   * Returns true if somebody may have deleted it and the tombstone is reaped, so that a resend
   * would undo the delete.
   *
   * Usually the age of the acknowledgement decides, because a tombstone is kept for a grace period.
   * That fails if the acknowledgement answered a repetition, since the write itself may be much
   * older. So such a write is sent once more. Owners that had lost it now store it anew. If they
   * answer again that they know it, and a read lacks it again, then it was deleted.
   */
  #wasDeletedAndReaped(entry: OutboxEntry, receipt: Receipt): boolean {
    // The servers were restored from a backup that may lack the write. That explains its absence at
    // any age, unless it has been resent and the owners have answered that they know it.
    if (this.#steps.mayBeLost(entry) && !receipt.isUnreadResend) return false
    if (mayHaveBeenReaped(this.#dependencies, entry)) return true
    // The acknowledgement is recent. If it answered a first attempt, the write is recent too, and
    // so it was lost. If it answered a repetition, the write may be old. It is then taken as
    // deleted, provided that both of these hold:
    // - No resend is left that could tell. The write has had its one resend, or is not retained.
    // - The write is not known to be too young for a delete and a reaping.
    const willNotBeResent = receipt.isUnreadResend || !receipt.isRetained
    return (
      receipt.isUnreadRepetition &&
      willNotBeResent &&
      !isTooYoungToBeReaped(this.#dependencies, entry)
    )
  }
}
