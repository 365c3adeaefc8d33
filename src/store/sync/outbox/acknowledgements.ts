/**
 * Handles the acknowledgement of a write in the *outbox*, the device's queue of unsent writes.
 * `apply` does four things with the write's entry:
 *
 * 1. It gives the entry a *receipt*, with the dot (the write's event in the version vector) and the
 *    times that the coordinator has assigned.
 * 2. It moves the entry to the stage `delivered`. If only other devices have the write, and a
 *    server is still to get it, the stage is `held` (`entry-state.ts`).
 * 3. It resolves the calls that wait for the entry.
 * 4. It passes the dot on. Say that Ada changed "milk" to "tea" while "milk" was on its way. The
 *    entry of "tea" could not know that dot, and now adds it to its context, so that it supersedes
 *    "milk".
 *
 * A *repetition* is an attempt whose write the owners had already. A *retained* entry stays in the
 * outbox after its delivery, so that it can be sent again if the servers lose it. A *direct* write
 * was sent without waiting in the outbox.
 *
 * The sender (`sender.ts`) calls this class, and so does `../requests/write.ts` after a direct
 * write. `#steps` is the rest of the outbox, as an interface (`outbox-steps.ts`).
 *
 * Three fields of an entry matter here:
 * - `name` is its key as a string.
 * - `seen` is its causal context.
 * - `follows` has the request ids of the writes that it supersedes, but that had no dot yet when
 *   the entry was made. The entry of "tea" follows "milk".
 */
import { retainedStepsMax, siblingsMax } from '../../../dynamo/core/limits.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { emptyRecord, nothingSeen } from '../../../dynamo/core/versions/record.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { hasServers } from '../../engine/driver/servers.ts'
import type { Run } from '../../engine/driver/run.ts'
import { holdersOf } from '../local/unsent.ts'
import type { OutboxEntry } from './entry.ts'
import { Delivered, Held, Receipt } from './entry-state.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { isProvisional } from './provisional-actor.ts'
import { stampReceipt } from './retention.ts'

/**
 * True for a delivered *step*, which is a write that the servers must validate by itself, and not
 * coalesced with the next (`coalescing.ts`). Say that Ben adds a report as a draft, and then hands
 * it in. A server that was restored from a backup must see both writes again, in that order. So a
 * step stays in the outbox even when a later write has superseded it. (These steps have nothing to
 * do with the field `#steps` below.)
 */
const isRetainedStep = ({ endsStep, stage, receipt }: OutboxEntry): boolean =>
  endsStep && stage === 'delivered' && receipt?.isRetained === true

/** True if `other` is another attempt of the acknowledged write, or is superseded by it. */
function isObsoletedBy(acknowledged: OutboxEntry, other: OutboxEntry): boolean {
  if (other.stage === 'refused') return false
  if (other.request === acknowledged.request) return true
  return acknowledged.hasSeen(other) && !isRetainedStep(other)
}

type Dependencies = Pick<Run, 'clock' | 'options' | 'protocol' | 'ringPeer'>
type Steps = Pick<
  OutboxSteps,
  | 'callers'
  | 'confirm'
  | 'entries'
  | 'forgetOldest'
  | 'invariants'
  | 'isDevice'
  | 'journal'
  | 'remove'
  | 'replace'
  | 'rows'
  | 'sender'
  | 'storeAndShow'
>

export class Acknowledgements {
  readonly #dependencies: Dependencies
  readonly #steps: Steps

  constructor(dependencies: Dependencies, steps: Steps) {
    this.#dependencies = dependencies
    this.#steps = steps
  }

  /**
   * Call when the owners have acknowledged the entry's write, which may also be a direct write.
   * `wasSent` is true if the entry was sent before this attempt, so that the owners may have stored
   * it then.
   */
  apply(entry: OutboxEntry, outcome: PutOutcome, wasSent: boolean): void {
    this.#steps.invariants.mustHold()
    const { dot, stamp, wallTime } = outcome
    if (dot === undefined) return
    this.#steps.invariants.assert(
      entry.receipt === undefined,
      'a write is acknowledged once per attempt'
    )
    // Owners that knew the write already have written nothing, so their answer has no time.
    const isRepetition = wallTime === 0
    const first = isRepetition ? this.#firstAttemptOf(entry) : undefined
    const writtenAt = isRepetition
      ? (first?.receipt?.wallTime ?? hybridTime(entry.madeAtMs, []))
      : wallTime
    const receipt = new Receipt(dot, stamp, writtenAt)
    receipt.isUnreadRepetition = isRepetition
    receipt.mayBeOfOtherAttempt = isRepetition && entry.isUpdate
    // The owners may know the write although this entry was never sent before. If the caller has
    // chosen the request id, an earlier call may have made the write, with another context. If the
    // id was generated, there was no earlier call: two coordinators got this same attempt, and the
    // context is right as it is.
    if (isRepetition && !wasSent && entry.hasCallersRequestId)
      this.#adoptContextOfFirstAttempt(entry, first, receipt)
    // A device takes its user's writes even while it reaches nobody, so all its writes count as
    // going through the outbox. On any other peer, only an entry that has waited there does.
    const isFromOutbox = this.#steps.isDevice || entry.stage === 'waiting'
    this.#becomeHeldOrDelivered(entry, receipt, outcome)
    // A write that went through the outbox counts as a success even if fewer than W peers could be
    // reached. So its callers get the status 'ok', and a `w` of at most the number of owners.
    const w = Math.min(outcome.w, Math.max(outcome.n, 1))
    const answer: PutOutcome = isFromOutbox
      ? { ...outcome, status: 'ok', w, wallTime: wasSent ? writtenAt : wallTime }
      : outcome
    if (isFromOutbox) this.#steps.callers.acknowledged(entry, answer)
    // A *provisional* dot is a placeholder (`provisional.ts`). The answer has one if another write
    // has superseded this one, so that the owners remember only its request id. Nothing is left to
    // show or to send.
    if (isProvisional(dot)) return this.#steps.remove(entry)
    this.#passOnDot(entry, answer)
    // The local view caches the write. After a repetition it cannot, because the owners' answer
    // does not say what the key holds now.
    if (!isRepetition) this.#steps.confirm(entry.key, () => entry.recordWith(receipt))
    // The sender reads the key next: to see whether a server has got a `held` write, or to learn
    // what has become of a repeated write. `false` tells `wake` that the read is not urgent.
    if (entry.stage === 'held') this.#steps.sender.wake(entry.name, false)
    else if (isRepetition && this.#steps.isDevice) this.#steps.sender.verifySoon(entry)
    this.#steps.storeAndShow(entry)
    this.#steps.forgetOldest()
  }

  #firstAttemptOf(retry: OutboxEntry): OutboxEntry | undefined {
    return this.#steps.entries
      .of(retry.name)
      .find(other => other.request === retry.request && other.receipt !== undefined)
  }

  /**
   * Gives a retry the context of its first attempt. Say that a caller writes, reads the key again,
   * and retries the write with the newer context. The owners keep the first attempt, which has not
   * seen the newer values. Shown with the retry's context, the write would hide them.
   */
  #adoptContextOfFirstAttempt(
    retry: OutboxEntry,
    first: OutboxEntry | undefined,
    receipt: Receipt
  ): void {
    retry.seen = first?.seen ?? nothingSeen
    retry.follows = first?.follows ?? []
    if (first !== undefined) receipt.readBack = first.receipt?.readBack
    // The first attempt's entry is gone, so this device no longer knows what that attempt has
    // superseded. Shown without that knowledge, the write would stand beside the value that it has
    // replaced. An empty `readBack` keeps the write out of the local view until the key has been
    // read again. A retry that is in the outbox is on the screen already, and stays there.
    else if (!this.#steps.entries.contains(retry)) receipt.readBack = emptyRecord
  }

  /**
   * Fills in the receipt (`entry-state.ts` explains its flags), and moves the entry to its next
   * stage. On a durable peer that is always `delivered`. On any other peer the write is *at risk*,
   * and two more rules apply:
   * - A device retains the write, unless its own replica has it.
   * - The entry is `held` if the cluster has servers, none of them has acknowledged the write, and
   *   it is the outbox's job to get it to one (`needsOutbox`).
   */
  #becomeHeldOrDelivered(
    entry: OutboxEntry,
    receipt: Receipt,
    { durable, acknowledged, coordinator }: PutOutcome
  ): void {
    const { protocol, options } = this.#dependencies
    const isAtRisk = !options.durable
    const isInOwnReplica = protocol.holds(entry.key) && acknowledged.includes(protocol.peerId)
    receipt.isRetained = isAtRisk && this.#steps.isDevice && !isInOwnReplica
    // A *dependent* write is one that is sent only after all earlier work, such as an app's action.
    // It is also logged in the device's journal, from which it can be submitted again after a
    // restore of the servers (`journal.ts`).
    if (entry.isDependent && this.#steps.isDevice) this.#steps.journal?.keep(entry)
    receipt.isUnreadResend = entry.state.stage === 'waiting' && entry.state.isResend
    receipt.earlierEcho = entry.echo
    stampReceipt(this.#dependencies, receipt)
    receipt.isFromServer = durable
    const lacksServer = isAtRisk && !durable && hasServers(this.#dependencies)
    const isHeld = lacksServer && holdersOf(this.#dependencies).needsOutbox(coordinator)
    this.#steps.entries.move(entry, isHeld ? new Held(receipt) : new Delivered(receipt))
  }

  /**
   * Gives an acknowledged write's dot to the later entries that have seen it, and takes out the
   * entries that it has seen.
   */
  #passOnDot(entry: OutboxEntry, outcome: PutOutcome): void {
    const others = this.#steps.entries.of(entry.name)
    if (others.length === 1) return
    for (const other of others) {
      if (other === entry) continue
      if (other.isBuiltOn(entry)) {
        other.inherit(entry)
        other.follows = other.follows.filter(request => request !== entry.request)
        this.#steps.rows.update(other)
      } else if (isObsoletedBy(entry, other)) {
        this.#steps.replace(other, entry)
        this.#steps.callers.acknowledged(entry, outcome)
      }
    }
    this.#squashOldestStep(entry)
    this.#removeExcessDelivered(entry)
  }

  /**
   * Keeps only the newest `siblingsMax` delivered entries of a key. The owners keep no more
   * siblings than that, so any older write has been superseded.
   */
  #removeExcessDelivered(entry: OutboxEntry): void {
    const delivered = this.#steps.entries
      .of(entry.name)
      .filter(({ stage }) => stage === 'delivered')
    for (const oldest of delivered.slice(0, -siblingsMax)) this.#steps.remove(oldest)
  }

  /**
   * Bounds a key's retained steps: past the limit, the second oldest takes the place of the oldest.
   */
  #squashOldestStep({ name }: OutboxEntry): void {
    const retained = this.#steps.entries.of(name).filter(isRetainedStep)
    const [oldest, next] = retained
    if (retained.length <= retainedStepsMax) return
    if (oldest === undefined || next?.hasSeen(oldest) !== true) return
    this.#steps.replace(oldest, next)
    this.#steps.rows.update(next)
  }

  /** Call when a server has a `held` write, which is then delivered. */
  reachedServer(entry: OutboxEntry, receipt: Receipt): void {
    this.#steps.entries.move(entry, new Delivered(receipt))
    // After a repetition the local view has cached nothing, and shows the write from this entry
    // alone. A read of the key gives the view its copy.
    if (entry.standsInForCachedCopy) this.#steps.sender.verifySoon(entry)
    this.#steps.storeAndShow(entry)
    this.#steps.forgetOldest()
  }
}
