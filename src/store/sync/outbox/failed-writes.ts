/**
 * Error handling for a write that the owners or the disk do not take (`recovery.md`, "Refusals").
 * The write is an *entry* in the *outbox*, the device's queue of unsent writes, and the entry's
 * *row* is its stored form. The sender (`sender.ts`) reports a failure here, and the entry then
 * goes one of three ways:
 *
 * - *Postponed*: it waits for another attempt.
 * - *Refused*: it stays on the disk, unsent and hidden, until the app retries or discards it.
 * - *Withdrawn*: it leaves the outbox, and its call fails.
 *
 * A write is *accepted* once its call has resolved or has stopped waiting. The app then relies on
 * the write, so it is never withdrawn because of an answer of the owners.
 *
 * A *batch* is the puts and deletes of one call of `peer.batch`. Its deletes are sent only after
 * all its puts have succeeded.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isMoveTombstone } from '../../../dynamo/core/move-traces.ts'
import { movedReasons } from '../../../dynamo/core/move-refusals.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { textOf } from '../../support/text.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { Caller } from './callers.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import { asWithdrawn, Refused, Waiting, type RefusalReason } from './entry-state.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { unsentOutcome } from './outcomes.ts'
import { idOf, refusalError } from './refusals.ts'

type Dependencies = Pick<Run, 'events' | 'metrics' | 'options' | 'protocol' | 'tickets'>
type Steps = Pick<
  OutboxSteps,
  | 'callers'
  | 'deduplication'
  | 'dependents'
  | 'entries'
  | 'invariants'
  | 'isEnding'
  | 'notifyChange'
  | 'remove'
  | 'replace'
  | 'rows'
  | 'sender'
  | 'show'
  | 'storeAndShow'
  | 'storedHere'
>

export class FailedWrites {
  readonly #dependencies: Dependencies
  readonly #steps: Steps
  readonly #entries: Entries
  #lastDeferral = ''

  constructor(dependencies: Dependencies, steps: Steps) {
    this.#dependencies = dependencies
    this.#steps = steps
    this.#entries = steps.entries
  }

  /**
   * Call when an attempt has failed for a reason that may pass. The entry usually waits for the
   * next one.
   */
  postponed(entry: OutboxEntry, outcome: PutOutcome | undefined): void {
    if (!this.#entries.contains(entry) || entry.stage !== 'waiting') return
    // A write that fails the servers' validation (`'rejected'`) is normally refused, and does not
    // come here. The exception is just after the user's role has changed, when a server may still
    // judge by the earlier role. That passes within seconds, so the callers go on waiting for the
    // result.
    if (outcome?.status === 'rejected') return
    // A missed quorum and an overload say nothing about the write itself.
    const isOwnersAnswer =
      outcome !== undefined && outcome.status !== 'quorum' && outcome.status !== 'overloaded'
    const isReliedOn = this.#isReliedOn(entry)
    if (outcome?.status === 'deferred') this.#reportDeferral(outcome)
    // If nobody but its waiting callers relies on a write, it is withdrawn. They then learn of a
    // full or broken server as they would without an outbox. A `'forbidden'` is the exception,
    // because the write may pass with a new ticket.
    else if (isOwnersAnswer && outcome.status !== 'forbidden' && !isReliedOn)
      return this.#withdraw(entry, outcome)
    else if (isOwnersAnswer)
      this.#dependencies.options.logger.warn(
        'the owners cannot take a write at the moment; it is tried again',
        { status: outcome.status }
      )
    if (outcome?.status === 'full') this.#steps.dependents.metFullServer(entry)
    for (const each of this.#entries.of(entry.name)) this.#steps.callers.attemptFailed(each)
  }

  /** A write must stay if it is accepted, the run is ending, or a later edit contains it. */
  #isReliedOn(entry: OutboxEntry): boolean {
    return (
      entry.isAcceptedAndWaiting ||
      this.#steps.isEnding() ||
      this.#entries.builtOn(entry).length > 0
    )
  }

  /**
   * Reports a *deferral*, the answer that no server takes the write yet, unless it repeats the last
   * one. Each attempt of each write gets the same answer, and the app needs it once.
   */
  #reportDeferral({ reason = new Uint8Array() }: PutOutcome): void {
    const message = `A write waits on this device, because no server takes it yet. ${textOf(reason)}`
    if (message === this.#lastDeferral) return
    this.#lastDeferral = message
    this.#dependencies.options.logger.warn(message)
    this.#dependencies.events.emit('error', {
      code: 'ERR_DEFERRED',
      message,
      outcome: 'indeterminate'
    })
  }

  /**
   * Call when the owners refuse an entry. A later write of the same key may be *built on* it, which
   * means that its value contains the refused edit. Those later entries are refused too. If nobody
   * relies on the entry, it is withdrawn instead.
   */
  refused(entry: OutboxEntry, reason: RefusalReason, outcome: PutOutcome | undefined): void {
    const { state } = entry
    if (!this.#entries.contains(entry) || state.stage !== 'waiting') return
    // The later entries that are built on this one are refused with it, with one exception. Say
    // that Ben ticks a box, and the servers are then restored from a backup that lacks his tick. He
    // unticks the box, and the owners reject that write. All it does is remove a tick that the
    // owners no longer have (`onlyRemovesLost`). His later edits do not need that removal, so they
    // stay in the queue.
    const later = state.onlyRemovesLost && state.isAccepted ? [] : this.#entries.builtOn(entry)
    for (const each of later) {
      each.mayBeStoredElsewhere ||= entry.mayBeStoredElsewhere
      if (state.isAccepted) each.accept()
    }
    const [next] = later
    const failure = outcome ?? unsentOutcome(this.#dependencies, entry, reason)
    if (next === undefined && !state.isAccepted) return this.#withdraw(entry, failure)
    // The next entry contains this edit, so where the two can be coalesced, only the next one is
    // kept.
    if (next?.isReplaceable === true && entry.isReplaceable) this.#steps.replace(entry, next)
    else this.#keepAsRefused(entry, new Refused(reason, state, failure.reason?.slice()), failure)
    // If Ben's edit cannot follow Ada's move, his own later move must still be joined with hers.
    const isFinal = outcome?.reason !== undefined && textOf(outcome.reason) === movedReasons.final
    const ownMove = isFinal ? later.findIndex(isMoveTombstone) : -1
    for (const each of ownMove < 0 ? later : later.slice(0, ownMove))
      this.refused(each, reason, outcome)
    this.refuseDeletesOf(entry)
  }

  /**
   * Refuses the deletes of a batch whose put was refused. Say that a batch moves a card to a board
   * that is full. The card must not be deleted from the board that it is on.
   */
  refuseDeletesOf({ state, batch, value }: OutboxEntry): void {
    if (state.stage !== 'refused' || value === undefined) return
    for (const each of [...this.#entries.at.waiting.ofBatch(batch).deletes])
      // A delete that has been sent already is not refused. That happens if the owners had
      // acknowledged the put, then lost it, and now refuse its resend.
      if (!each.mayBeStoredElsewhere)
        this.refused(each, state.reason, {
          ...unsentOutcome(this.#dependencies, each, state.reason),
          reason: state.validationError
        })
    if (state.isRedirected) return
    // Ben has edited an entry and then moved it. If his edit has missed Ada's move, the delete of his
    // own move is being redirected with it. That delete would wait for this put for ever.
    for (const each of [...this.#entries.at.redirected.ofBatch(batch).deletes]) {
      this.#markAsListed(each, state.reason, state.validationError)
      this.#steps.rows.update(each)
    }
  }

  /** Makes a refused entry one that `peer.refused()` lists, and reports it unless it was listed. */
  #markAsListed(entry: OutboxEntry, reason: RefusalReason, error: Uint8Array | undefined): void {
    if (entry.state.stage !== 'refused') return
    const state = new Refused(reason, entry.state.before, error, false)
    const isNews = entry.isRedirected
    this.#entries.move(entry, state)
    if (isNews) this.#report(entry, state)
  }

  #keepAsRefused(entry: OutboxEntry, state: Refused, failure: PutOutcome): void {
    entry.accept()
    this.#entries.move(entry, state)
    const callers = this.#steps.callers.take(entry)
    this.#steps.storeAndShow(entry)
    // These callers' writes stay in the refused entry, and a `retry()` would still send them. So
    // the callers are told that their writes may yet take effect (`mayHaveHappened`).
    const fail = ({ request, resolve }: Caller): void =>
      resolve({ ...failure, request, mayHaveHappened: true })
    if (!state.isRedirected) {
      callers.forEach(fail)
      return this.#report(entry, state)
    }
    // The call of a redirected write resolves as it would offline, once the write is on the disk.
    this.#steps.notifyChange()
    void this.#steps.rows.save(entry).then(() => {
      const isLost = this.#entries.contains(entry) && !this.#steps.rows.isStored(entry)
      for (const caller of callers)
        if (isLost) fail(caller)
        else caller.resolve(this.#steps.storedHere(caller))
    })
  }

  #report(entry: OutboxEntry, state: Refused): void {
    const { events, options, metrics } = this.#dependencies
    const error = refusalError(entry, state)
    metrics.count('outbox.refused')
    // If the app does not listen, the edit has left the user's screen without a word.
    const level = events.hears('write:refused') ? 'info' : 'error'
    options.logger[level]?.('a write was refused after its call had resolved: see peer.refused()', {
      code: error.code
    })
    events.emit('write:refused', { id: idOf(entry), key: entry.key.slice(), ...error })
    this.#steps.notifyChange()
  }

  /**
   * Lists a write that has missed a move as refused, with the deletes that wait for it, because its
   * redirect has failed. `value` takes the place of the tombstone of a move.
   */
  async list(entry: OutboxEntry, reason: Uint8Array, value?: Uint8Array): Promise<void> {
    const { deletes } = this.#entries.at.redirected.ofBatch(entry.batch)
    const listed = [entry, ...(entry.value === undefined ? [] : deletes)]
    if (value !== undefined) {
      this.#entries.remove(entry)
      entry.value = value
      entry.expiresAtMs = entry.batch = 0
      this.#entries.add(entry)
    }
    for (const each of listed) this.#markAsListed(each, 'rejected', reason)
    this.#steps.rows.updateTogether(listed)
    await this.#steps.rows.save(entry)
  }

  /** Removes a write that has reached its entry's new key. The deletes of its batch may then go. */
  async redirected(entry: OutboxEntry): Promise<void> {
    const { redirected, refused } = this.#entries.at
    const deletes = [redirected, refused].flatMap(each => [...each.ofBatch(entry.batch).deletes])
    this.#steps.remove(entry)
    const released = deletes.filter(each => each !== entry && !this.#entries.awaitsPuts(each))
    for (const each of released) this.waitAgainIfRefused(each)
    this.#steps.rows.updateTogether([entry, ...released])
    this.#steps.notifyChange()
    for (const { name } of released) this.#steps.sender.wake(name, false)
    await this.#steps.rows.save(entry)
  }

  /**
   * Sends a refused entry again, with the same bytes and id. Resolves when that is on the disk. The
   * deletes of a batch go with the last of its refused puts, and never without those.
   */
  async retry(entry: OutboxEntry): Promise<void> {
    const { puts, deletes } = this.#entries.at.refused.ofBatch(entry.batch)
    // An entry without a value is a delete, which brings all refused puts of its batch along. A put
    // brings the deletes along only if it is the last refused put.
    const retriesWholeBatch = entry.value === undefined ? puts.size > 0 : puts.size === 1
    const retried = retriesWholeBatch ? [...puts, ...deletes] : [entry]
    for (const each of retried) this.waitAgainIfRefused(each)
    this.#steps.rows.updateTogether(retried)
    const saved = this.#steps.rows.save(entry)
    // `false` means not urgent: the keys join the sender's backlog.
    for (const { name } of retried) this.#steps.sender.wake(name, false)
    await saved
  }

  /**
   * Discards a refused entry. If it is a put of a batch, the batch's refused deletes are discarded
   * too. They may be sent only after all its puts have succeeded, which can no longer happen.
   */
  async discard(entry: OutboxEntry): Promise<void> {
    const { deletes } = this.#entries.at.refused.ofBatch(entry.batch)
    const discarded = entry.value === undefined ? [entry] : [entry, ...deletes]
    this.#steps.dependents.discarding(discarded)
    for (const each of discarded) this.#steps.remove(each)
    this.#steps.rows.updateTogether(discarded)
    this.#steps.notifyChange()
    await this.#steps.rows.save(entry)
  }

  /**
   * Sends again what was refused for lack of a grant that the ticket now has. A write keeps its
   * context, so it overwrites nothing newer.
   */
  ticketChanged(): void {
    for (const entry of [...this.#entries.at.refused.entries.values()]) {
      const { state, key } = entry
      const lackedGrant =
        state.stage === 'refused' &&
        state.reason === 'forbidden' &&
        !this.#entries.awaitsPuts(entry)
      if (lackedGrant && this.#dependencies.tickets?.grants('write', key) === true)
        void this.retry(entry)
    }
  }

  waitAgainIfRefused(entry: OutboxEntry): void {
    if (entry.state.stage !== 'refused') return
    // `before` is the entry's state from before the refusal. `rebases` counts how often the write
    // was sent again after a rejection (`rebasing.ts`). That has a limit, and a retry counts anew.
    entry.state.before.rebases = 0
    this.#entries.move(entry, entry.state.before)
    this.#steps.show(entry)
    this.#steps.notifyChange()
  }

  /**
   * Takes a write that nobody relies on out of the outbox. It first waits for the disk to delete
   * the entry's row, and then tells the callers of the failure. In the other order, Ada could be
   * told that her write has failed and reload the page, which would find the row and send the
   * write.
   */
  #withdraw(entry: OutboxEntry, failure: PutOutcome): void {
    this.#steps.invariants.assert(
      !entry.isAcceptedAndWaiting,
      'an accepted write is never withdrawn'
    )
    this.#entries.move(entry, asWithdrawn)
    this.#steps.deduplication.rollBack(entry.callRecords)
    const callers = this.#steps.callers.take(entry)
    this.#steps.storeAndShow(entry)
    void this.#steps.rows.save(entry).then(() => {
      const mayHaveHappened = entry.mayBeStoredElsewhere || this.#steps.rows.hasOrAwaitsRow(entry)
      for (const { request, resolve } of callers) resolve({ ...failure, request, mayHaveHappened })
    })
  }

  /**
   * Call when neither the disk nor the network has taken an entry, as when the user edits offline
   * on a full disk. Say that she types "m", which is stored but not sent. She types on, and the
   * write of "mi" is to replace it, but does not fit on the disk. The row of "m" is still on the
   * disk, so that entry takes its place in the outbox again, and only the call of "mi" fails.
   */
  storedNowhere(entry: OutboxEntry, { code, message }: StoreError): void {
    const restored = this.#steps.rows
      .takeReplaced(entry)
      .filter(earlier => this.#steps.rows.isStored(earlier))
    // The failed write may still take effect: an attempt may have reached a peer, an early version
    // of it (a *draft*, see `drafts.ts`) may be on the disk, or a later edit may contain it.
    const mayYetCount =
      entry.mayBeStoredElsewhere ||
      restored.some(({ stage }) => stage === 'draft') ||
      this.#entries.builtOn(entry).length > 0
    const outcome = mayYetCount ? 'indeterminate' : 'none'
    for (const caller of this.#steps.callers.take(entry)) {
      const details = { requestId: caller.request }
      if (caller.row === 'stored') caller.resolve(this.#steps.storedHere(caller))
      else caller.reject(new StoreError(code, message, { outcome, details }))
    }
    if (!this.#steps.rows.isStored(entry)) this.#rollBack(entry, restored)
  }

  /** Withdraws an entry that has no row, and gives the `restored` entries their places back. */
  #rollBack(entry: OutboxEntry, restored: readonly OutboxEntry[]): void {
    for (const earlier of restored) {
      earlier.accept()
      // A draft becomes an ordinary waiting write. `true` marks it as accepted.
      if (earlier.stage === 'draft') this.#entries.move(earlier, new Waiting(true))
      else if (!this.#entries.contains(earlier)) this.#entries.add(earlier)
    }
    this.#entries.move(entry, asWithdrawn)
    this.#steps.deduplication.rollBack(entry.callRecords.filter(({ row }) => row !== 'stored'))
    this.#steps.storeAndShow(entry)
    // `false` means not urgent, as in `retry`.
    this.#steps.sender.wake(entry.name, false)
  }
}
