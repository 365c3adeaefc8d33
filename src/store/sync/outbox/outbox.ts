/**
 * The offline outbox: a persistent queue of this peer's own writes, from the call until they are
 * safe. The local view shows them on top of what the owners have confirmed.
 *
 * A device puts each write here first, stores it, and sends it when it can. Other peers write
 * directly, and their writes come here when they are acknowledged, so that a stale replica cannot
 * hide them. This file lets a write in, and keeps its row and the local view in step with it.
 * `README.md` in this folder follows one edit all the way, and names the files of the other steps.
 *
 * An *entry* is one write here. It is `waiting` until a peer acknowledges it, `held` while only
 * devices have it, and then `delivered`, or else `refused` (`entry-state.ts`). Its *row* is its
 * stored form. A *retained* write stays after its delivery, in case the owners lose it.
 *
 * While a write's call is still open, a failure can be reported by rejecting that call. Once that
 * is no longer possible, as when the call has resolved with the write saved on this device, the
 * waiting entry is *accepted*. `new Waiting(true)` makes an entry that is accepted from the start.
 *
 * Each entry has a *rank*, a number that gives the order of sending. The sender has two queues of
 * keys: `wake(name, true)` adds a key to the urgent queue, and `wake(name, false)` to the backlog.
 *
 * A *draft* is a provisional entry that is stored but not sent (`drafts.ts`). A *dependent* write
 * waits for all work before it (`dependent-writes.ts`). A *call record* says that a tab's call was
 * executed, so that the tab can repeat the call safely.
 */
import { openJournal } from './journal.ts'
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import { outboxBytesMax, outboxWritesMax, siblingsMax } from '../../../dynamo/core/limits.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import type { GetOutcome, PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import type { Answer, KnownKey } from '../local/local-view.ts'
import type { Overlay } from '../local/overlay.ts'
import type { Span } from '../local/spans.ts'
import type { Run } from '../../engine/driver/run.ts'
import { Acknowledgements } from './acknowledgements.ts'
import { assignBackupDots } from './backup-dots.ts'
import { BatchEntries } from './batch-entries.ts'
import { Callers, type Caller } from './callers.ts'
import { ChangeEvents } from './change-events.ts'
import { Coalescing } from './coalescing.ts'
import { DeliveredWrites } from './delivered-writes.ts'
import { Drafts } from './drafts.ts'
import { Entries } from './entries.ts'
import type { OutboxEntry, Write } from './entry.ts'
import { EntryMaker } from './entry-maker.ts'
import { Waiting } from './entry-state.ts'
import { FailedWrites } from './failed-writes.ts'
import { Invariants } from './invariants.ts'
import { OfflineKeys } from './offline-keys.ts'
import { OutboxRows } from './outbox-rows.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { storedHereOutcome, unsentOutcome } from './outcomes.ts'
import { passOnChange } from './own-changes.ts'
import { Rebasing } from './rebasing.ts'
import { outboxFull } from './refusals.ts'
import { RestoreCheck } from './restore-check.ts'
import { forgetOldest, isRetainedForRestore, mayHaveBeenReaped } from './retention.ts'
import { RetriedWrites } from './retried-writes.ts'
import { Sender, streamWritesMin, type SendingOutbox } from './sender.ts'
import { DeduplicationTable } from './taken-calls.ts'
import { DependentWrites } from './dependent-writes.ts'

/** What the outbox tells the local view. */
export interface OutboxView {
  /** Called when what `onTop` gives for the key has changed. */
  changed(key: Uint8Array): void
  /** Called when the owners have acknowledged the write in this record. */
  confirm(key: Uint8Array, record: () => WholeRecord): unknown
  /** Called when the owners have answered a read of the outbox. */
  applyAnswer(key: Uint8Array, answer: Answer): unknown
  find(key: Uint8Array): Promise<KnownKey | undefined>
  /** Called when restored owners have answered without a key that the view still has. */
  dropLost(key: Uint8Array): void
}

/** How a write was made. */
export interface WriteOrigin {
  /** It is the write of an update, which was made to a fresh read. */
  readonly isEdit?: boolean
  /** The draft whose place it takes. */
  readonly draft?: OutboxEntry | undefined
}

/** The outbox passes these on to its parts, and each part picks those that it uses. */
type Dependencies = Omit<Run, 'network' | 'seal'>

export class Outbox implements Overlay, SendingOutbox {
  readonly invariants: Invariants = new Invariants(error => this.#halt(error))
  readonly entries: Entries = new Entries(entry => this.#isTooOldToShow(entry), this.invariants)
  /**
   * True for a peer that takes its user's writes while it reaches nobody. That is a client or a
   * member that is not durable. A member whose option `weight` is 0 only passes writes on, and does
   * not count. One that has weight 0 only while it is settling does count.
   */
  readonly isDevice: boolean
  readonly offlineKeys: OfflineKeys
  readonly maker: EntryMaker
  readonly batches: BatchEntries
  readonly drafts: Drafts
  /** Answers a call that repeats a write which the outbox has already. */
  readonly retried: RetriedWrites
  /** Moves an entry on when the owners have acknowledged it. */
  readonly acknowledgements: Acknowledgements
  /** Postpones, refuses or withdraws an entry whose attempt has failed. */
  readonly failed: FailedWrites
  /** Detects delivered writes that the owners have lost, and sends them again. */
  readonly delivered: DeliveredWrites
  /** After a rejection by the app's model, applies the user's change alone to the owners' value. */
  readonly rebasing: Rebasing
  /** Checks all retained writes after the servers were restored from a backup. */
  readonly restores: RestoreCheck
  /** The deduplication table for calls that a tab repeats. */
  readonly deduplication: DeduplicationTable
  readonly dependents: DependentWrites
  readonly events: ChangeEvents = new ChangeEvents()
  view: OutboxView | undefined
  /**
   * True once the peer has begun to stop. Its page may be ending, so nobody may hear of a failure
   * any more.
   */
  isEnding = false
  /**
   * Called when the refused entries have changed, and when the peer stops. On a peer that is not
   * durable, it is also called after each change of an entry that leaves no entry `waiting`.
   */
  onChange: (() => void) | undefined
  readonly #dependencies: Dependencies
  readonly #rows: OutboxRows
  readonly #callers: Callers
  readonly #coalescing: Coalescing
  readonly #sender: Sender
  /** The waiting entries for which `untilSettled` was called. */
  readonly #awaited = new Map<OutboxEntry, PromiseWithResolvers<void>>()
  #stopReason: StoreError | undefined

  /** `storage` wraps the peer's storage, and makes space for a write by evicting cached copies. */
  constructor(dependencies: Dependencies, storage: Storage) {
    const { options, protocol } = dependencies
    this.#dependencies = dependencies
    this.isDevice = !options.durable && (protocol.isClient || options.weight > 0)
    this.offlineKeys = new OfflineKeys(dependencies, this.entries)
    this.maker = new EntryMaker(dependencies, this.entries)
    this.deduplication = new DeduplicationTable(storage, dependencies.clock)
    this.#rows = new OutboxRows({
      storage,
      deduplication: this.deduplication,
      clock: dependencies.clock,
      invariants: this.invariants,
      needsRow: entry => this.#needsRow(entry),
      written: (entry, failure) => this.#rowWritten(entry, failure),
      freeSpace: () => this.#evictRetainedWrites()
    })
    this.#callers = new Callers(
      dependencies,
      {
        accepted: entry => {
          entry.accept()
          this.entries.at.waiting.order.resolved(entry)
          this.offlineKeys.update(entry)
        },
        progressMs: () => this.#rows.progressMs,
        storedHere: caller => this.#storedHere(caller),
        failed: (entry, failure) => this.failed.storedNowhere(entry, failure)
      },
      this.invariants
    )
    this.#sender = new Sender(dependencies, this)
    this.dependents = new DependentWrites(dependencies, this.entries, {
      send: name => this.#sender.wake(name, true),
      position: () => this.maker.position,
      storeAndShow: entry => this.#storeAndShow(entry)
    })
    this.entries.onMove = entry => {
      this.dependents.moved(entry)
      if (this.#awaited.size === 0 || (entry.stage === 'waiting' && this.entries.contains(entry)))
        return
      this.#awaited.get(entry)?.resolve()
      this.#awaited.delete(entry)
    }
    const steps: OutboxSteps = {
      isDevice: this.isDevice,
      entries: this.entries,
      maker: this.maker,
      rows: this.#rows,
      callers: this.#callers,
      sender: this.#sender,
      dependents: this.dependents,
      journal: openJournal(dependencies, storage),
      mayBeLost: entry => this.restores.mayHaveLost(entry),
      deduplication: this.deduplication,
      invariants: this.invariants,
      isEnding: () => this.isEnding,
      stopReason: () => this.#stopReason,
      mustHaveCapacity: (...more) => this.mustHaveCapacity(...more),
      hasTooManySiblings: entry => this.#hasTooManySiblings(entry),
      enter: (entry, state, replaced) => this.#enter(entry, state, replaced),
      forgetOldest: () => forgetOldest(this.entries, this.isDevice, this.#forget),
      notifyChange: () => this.onChange?.(),
      show: entry => this.#show(entry),
      storeAndShow: entry => this.#storeAndShow(entry),
      remove: entry => this.#remove(entry),
      replace: (earlier, later) => this.#replace(earlier, later),
      confirm: (key, record) => void this.view?.confirm(key, record),
      storedHere: caller => this.#storedHere(caller)
    }
    this.failed = new FailedWrites(dependencies, steps)
    this.drafts = new Drafts(steps)
    this.retried = new RetriedWrites(dependencies, steps, this.failed)
    this.acknowledgements = new Acknowledgements(dependencies, steps)
    this.delivered = new DeliveredWrites(dependencies, steps)
    this.rebasing = new Rebasing(dependencies, steps, this.delivered)
    this.#coalescing = new Coalescing(dependencies, steps)
    this.batches = new BatchEntries(dependencies, steps, this.#coalescing)
    this.restores = new RestoreCheck(dependencies, steps, this)
  }

  /**
   * Takes up the entries of earlier runs, and calls `advanced` for each. No other call may come
   * before this has ended.
   */
  async open(advanced?: () => void): Promise<void> {
    const { protocol, connectivity } = this.#dependencies
    for await (const entry of this.#rows.load(row => protocol.damaged(row))) {
      advanced?.()
      entry.isDependent = this.maker.isDependent(entry.name)
      this.maker.loaded(entry)
      this.entries.add(entry)
      this.entries.at.waiting.order.loaded(entry)
      this.offlineKeys.update(entry)
    }
    const loaded = [...this.entries.undelivered(), ...this.entries.at.delivered.entries.values()]
    if (protocol.isClient && loaded.length > 0) await this.#rows.loadChanges(loaded)
    // If a batch moves an item and its put is refused, its deletes must be refused too. The last
    // run may have ended after it had stored the put's refusal, and before it had stored theirs.
    for (const entry of this.entries.undelivered()) this.failed.refuseDeletesOf(entry)
    for (const entry of [...this.entries.at.delivered.entries.values()]) {
      // The first of these cases that applies decides (`retention.ts`). If none does, the write
      // just stays.
      // - The write is all that the device has of its key, because the acknowledgement brought no
      //   copy to cache. The key is read from the owners.
      // - A restore of the servers might still need the write, so it stays.
      // - The write is so old that somebody may have deleted it, and the tombstone may have been
      //   reaped. It is removed, because sending it again could bring the deleted value back.
      if (entry.standsInForCachedCopy) this.#sender.verifySoon(entry)
      else if (isRetainedForRestore(this.#dependencies, entry)) continue
      else if (mayHaveBeenReaped(this.#dependencies, entry)) this.#remove(entry)
    }
    this.failed.ticketChanged()
    for (const entry of [...this.entries.at.waiting.entries.values()])
      if (entry.isDependent) this.dependents.holdsBack(entry)
    this.restores.start()
    connectivity.hasUnsentWork = () => !this.isDelivered
    connectivity.onChange(() => {
      this.#sender.restart()
      this.#callers.answerAllDue()
    })
  }

  get showing(): Promise<unknown> | undefined {
    return this.batches.showing
  }

  /**
   * When the disk last made progress with the writes that calls wait for. It is `-Infinity` if no
   * call waits for the disk.
   */
  get progressMs(): number {
    return this.#callers.awaitsRows ? this.#rows.progressMs : -Infinity
  }

  /** Ends the run. Resolves when all rows are written. */
  async stop(reason: StoreError): Promise<void> {
    this.#stopReason ??= reason
    this.#sender.stop()
    this.dependents.stop()
    this.restores.stop()
    await this.#rows.flushed()
    this.#callers.stop(reason)
    this.onChange?.()
    const flushingCalls = this.deduplication.stop()
    if (flushingCalls !== undefined) await flushingCalls
  }

  /**
   * Halts after a broken invariant. Unlike `stop`, this writes no further row and resolves no call.
   */
  #halt(error: StoreError): void {
    this.#stopReason = error
    this.#sender.stop()
    this.dependents.stop()
    this.restores.stop()
    this.#callers.stop(error)
    this.#dependencies.driver.halt(error)
  }

  // 1. A write enters.

  /**
   * True for a write that goes through the outbox. A client has no replica, so it needs the outbox
   * even for `w: 1`. A dependent write needs it on any peer.
   */
  takes(key: Uint8Array, { named, sloppy, w, until }: CheckedRequestOptions): boolean {
    const { protocol, connectivity } = this.#dependencies
    // A peer that leaves the ring hands its replica to the others, but not its outbox. A write that
    // entered the outbox now would stay behind.
    if (!sloppy || protocol.isLeaving) return false
    if (until === 'saved here' && this.maker.isDependent(toMapKey(key))) return true
    if (!this.isDevice) return false
    // `named` lists the options that the caller has set. A caller who sets `w` wants that quorum,
    // so the write goes directly, unless it is a client's `w: 1`.
    if (named.includes('w')) return w === 1 && protocol.isClient
    // A peer that is the whole cluster writes straight to its own replica, which never has to wait
    // for the network. Only if the key still has waiting entries does the write queue behind them.
    const isWholeCluster = !protocol.isClient && protocol.isOnlyOwner && connectivity.isReaching
    return !isWholeCluster || this.entries.ofKey(key).some(({ stage }) => stage === 'waiting')
  }

  /**
   * Enters a write at once, and resolves as `callers.ts` says.
   *
   * @throws `ERR_OUTBOX_FULL` if the outbox is full
   */
  put(
    write: Write,
    options: CheckedRequestOptions,
    { isEdit = false, draft }: WriteOrigin
  ): Promise<PutOutcome> {
    if (this.#stopReason !== undefined) throw this.#stopReason
    let entry = this.maker.entryOf(write, {
      hasCallersRequestId: options.named.includes('requestId')
    })
    // A repeated request id joins its earlier write, and makes no new entry.
    const retry = this.retried.retryOfWrite(write, options)
    if (retry !== undefined) return retry
    if (this.#hasTooManySiblings(entry))
      return Promise.resolve(unsentOutcome(this.#dependencies, entry, 'too-many-siblings'))
    // Unsent entries that this write contains are dropped in its favour.
    const replaced = this.#coalescing.replacedBy(entry, write)
    this.mustHaveCapacity(entry.bytes, replaced)
    if (replaced.length > 0 && entry.hasCallersRequestId)
      entry = this.maker.withFreshRequestId(entry)
    entry.rank = this.entries.at.waiting.order.rankFor([entry])
    if (options.call !== undefined)
      entry.callRecords = [this.deduplication.recordOf(options.call, write.key, write.request)]
    if (draft !== undefined) passOnChange(this.#dependencies.protocol.peerId, draft, entry)
    this.#enter(entry, new Waiting(false), replaced)
    if (draft !== undefined) this.drafts.replace(draft, entry)
    const outcome = this.#callers.wait(entry, write.request, options, isEdit)
    // `holdsBack` notes which work a dependent write must wait for. It is called now, also offline,
    // so that the write waits for the work before it, and not for later work.
    if (entry.isDependent) this.dependents.holdsBack(entry)
    this.#sender.wake(entry.name, true)
    // The row is written at once, except in a bulk write, in which many calls are open and this
    // call does not wait for the disk. The owners usually acknowledge such a write before its row
    // is needed. A bulk write is recognised by its open calls, and not by the writes in flight.
    // Otherwise the sending of a backlog would look like one, and delay the row of a user's edit.
    if (options.until === 'saved here' || this.#callers.size < streamWritesMin)
      this.#rows.update(entry)
    this.#storeAndShow(entry)
    return outcome
  }

  /**
   * True if a batch goes through the outbox. Even a device that is the whole cluster needs the
   * outbox, to store a batch in one commit.
   */
  get takesBatch(): boolean {
    return this.isDevice && !this.#dependencies.protocol.isLeaving
  }

  /**
   * True if the entry would become a sibling of too many unsent writes of its key, because it has
   * not seen them. Entries with `endsStep` are not counted. Such an entry is not an independent
   * value. A later edit was made on top of it, and it stays only because the servers must validate
   * the two edits one after the other (`coalescing.ts`).
   */
  #hasTooManySiblings(entry: OutboxEntry): boolean {
    const others = this.entries.of(entry.name)
    if (others.length < siblingsMax) return false
    const unseen = others.filter(
      other => other.stage === 'waiting' && !other.endsStep && !entry.hasSeen(other)
    )
    return unseen.length >= siblingsMax
  }

  /**
   * Adds a new entry to the outbox, in place of the `replaced` entries that it is coalesced with.
   */
  #enter(entry: OutboxEntry, state: Waiting, replaced: readonly OutboxEntry[]): void {
    for (const record of entry.callRecords) record.isExecuted = true
    // Ada sets an item's price, and Ben then edits the item many times. Each of his writes must go
    // on listing the request id of her write, so that a server which was restored from a backup can
    // tell that his value contains her edit. That list is bounded, and his own ids would soon push
    // hers out. So a new entry copies the ids of other writers from the previous entry.
    if (this.#dependencies.protocol.isClient) {
      const previous = this.entries.of(entry.name).findLast(other => entry.hasSeen(other))
      if (previous !== undefined) entry.nameOthersSeenBy(previous)
    }
    // Offline edits that replace each other form a numbered *series*, and only the last one is
    // sent. It carries its number, so the owners ignore an earlier edit if that turns up later, as
    // from a backup of the device (`entry.ts`).
    entry.continueSeries(replaced)
    state.isEndOfSeries = true
    this.entries.move(entry, state)
    for (const other of replaced) this.#replace(other, entry)
  }

  /**
   * @throws `ERR_OUTBOX_FULL` unless writes of `moreBytes` have space in place of `replaced`
   */
  mustHaveCapacity(moreBytes: number, replaced: readonly OutboxEntry[] = [], moreWrites = 1): void {
    const { waiting, held, refused, redirected } = this.entries.at
    const count = waiting.size + held.size + refused.size + redirected.size - replaced.length
    const replacedBytes = replaced.reduce((sum, other) => sum + other.bytes, 0)
    const bytes = waiting.bytes + held.bytes + refused.bytes + redirected.bytes - replacedBytes
    const { reserved } = this.batches
    if (
      count + reserved.writes + moreWrites > outboxWritesMax ||
      bytes + reserved.bytes + moreBytes > outboxBytesMax
    )
      throw outboxFull(count, bytes, refused.size)
  }

  /**
   * Announces that another write is about to enter. The next commit waits until the returned
   * function is called, but not beyond this task.
   */
  expectWrite(): () => void {
    return this.#rows.expect()
  }

  /**
   * True while an update of the key, which was applied to a fresh read, waits for its
   * acknowledgement. The view is then as fresh as that read.
   */
  isBeingEdited(key: Uint8Array): boolean {
    return this.entries
      .ofKey(key)
      .some(entry => this.#callers.of(entry).some(({ isEdit }) => isEdit))
  }

  /**
   * Enters a write that has no caller, and that may have been sent before. It is either one that an
   * earlier release had accepted, or a lost action that `restore-check.ts` resubmits. Resolves to
   * true once the write is on the disk.
   */
  async adopt(write: Write, madeAtMs: number): Promise<boolean> {
    const known = this.entries.ofKey(write.key).find(({ request }) => request === write.request)
    const entry = known ?? this.maker.entryOf(write, { madeAtMs })
    if (known === undefined) {
      entry.mayBeStoredElsewhere = true
      this.entries.move(entry, new Waiting(true))
      this.#show(entry)
    }
    await this.#rows.save(entry)
    this.#sender.wake(entry.name, false)
    return this.#rows.isStored(entry) || entry.receipt !== undefined
  }

  // 2. The write is shown: the overlay of the local view.

  onTop(key: Uint8Array, confirmed: WholeRecord): WholeRecord {
    return this.entries.onTop(key, confirmed)
  }

  has(key: Uint8Array): boolean {
    return this.entries.has(key)
  }

  keys(list: Uint8Array): Iterable<Uint8Array> {
    return this.entries.keys(list)
  }

  namesIn(span: Span): readonly string[] {
    return this.entries.namesIn(span)
  }

  /**
   * Returns true for a delivered write that is so old that somebody may have deleted it, and the
   * tombstone may have been reaped. Showing it could bring a deleted value back.
   *
   * The exception is a write that is on the screen although the cache has evicted its copy. Say
   * that Ada stays offline for days with such an item in view. If the write were hidden, she would
   * delete the item on her screen, and be told that it does not exist. So it stays until the owners
   * answer for its key.
   */
  #isTooOldToShow(entry: OutboxEntry): boolean {
    const { state } = entry
    const isOnScreen = this.isDevice && state.stage === 'delivered' && state.isShownWithoutCopy
    return mayHaveBeenReaped(this.#dependencies, entry) && !isOnScreen
  }

  // 3. The write is sent: what the sender asks.

  callersOptions(entry: OutboxEntry): CheckedRequestOptions | undefined {
    return this.#callers.of(entry).at(-1)?.options
  }

  markSent(entry: OutboxEntry): Promise<void> | undefined {
    const { isMarkedEarly } = entry
    entry.mayBeStoredElsewhere = true
    entry.isMarkedEarly = false
    if (isMarkedEarly && this.#rows.isCurrent(entry)) return undefined
    // Once an entry may have been sent, a new edit must not simply replace it. The owners may have
    // the entry's write, and the new edit needs that write's dot to supersede it.
    //
    // The next run must know this too. If the disk has, or is getting, a row of this entry or of
    // one that it replaces, the sender waits until the entry is saved with `mayBeStoredElsewhere`.
    // Otherwise no row can be outdated: the entry gets the flag in its first row, and is sent while
    // that row is being written.
    return this.#rows.hasOrAwaitsRow(entry) ? this.#rows.save(entry) : undefined
  }

  /** Resolves when none of these waiting entries waits any more. */
  untilSettled(entries: readonly OutboxEntry[]): Promise<unknown> {
    return Promise.all(
      entries.map(entry => {
        const settled = this.#awaited.get(entry) ?? Promise.withResolvers<void>()
        this.#awaited.set(entry, settled)
        return settled.promise
      })
    )
  }

  /** True if no write waits for a server. Refused ones wait for the application. */
  get isDelivered(): boolean {
    const { waiting, held, redirected } = this.entries.at
    return waiting.size + held.size + redirected.size === 0
  }

  // 4. After the acknowledgement: do the owners still have the write?

  confirmed(key: Uint8Array, record: WholeRecord): void {
    this.delivered.compareWith(key, record)
  }

  /**
   * Reads the keys of the retained writes, and sends again what the owners have lost. Returns a
   * function to poll, which gives true once all reads are answered and no check after a restore is
   * under way.
   */
  verifyDelivered(): () => boolean {
    this.#sender.verifyRetainedWrites()
    return () => this.#sender.unverifiedEntries().length === 0 && !this.restores.isUnderWay
  }

  ownersAnswered(key: Uint8Array, { record, isHere }: GetOutcome): void {
    this.view?.applyAnswer(key, { record, isHere, hintedCopy: undefined })
  }

  // Rows.

  /**
   * Call when the entries of these keys go into a backup, for which they get dots
   * (`backup-dots.ts`). The entries change at once, and the promise resolves when their rows are
   * stored.
   */
  async backedUp(names: readonly string[]): Promise<void> {
    if (this.#stopReason !== undefined) return
    const changed = names.flatMap(name =>
      assignBackupDots(this.#dependencies.protocol.peerId, this.entries.of(name))
    )
    await Promise.all(changed.map(entry => this.#rows.save(entry)))
  }

  #needsRow(entry: OutboxEntry): boolean {
    const { state } = entry
    if (state.stage === 'draft') return this.drafts.needsRow(entry)
    return this.entries.contains(entry) && (state.stage !== 'delivered' || state.receipt.isRetained)
  }

  /**
   * Gives up the rows of retained writes when the disk is full. An unsent write matters more than
   * one that was delivered.
   */
  #evictRetainedWrites(): readonly OutboxEntry[] {
    const evicted: OutboxEntry[] = []
    for (const entry of this.entries.at.delivered.entries.values()) {
      if (entry.receipt?.isRetained !== true) continue
      entry.receipt.isRetained = false
      evicted.push(entry)
    }
    return evicted
  }

  /**
   * Called when the commit of an entry's row has ended. It lets an entry of a batch be sent, and
   * tells the entry's callers.
   */
  #rowWritten(entry: OutboxEntry, failure: StoreError | undefined): void {
    const { driver, events } = this.#dependencies
    if (failure !== undefined) driver.checkGone(failure)
    if (failure?.code === 'ERR_QUOTA' && (entry.stage === 'waiting' || entry.stage === 'draft'))
      events.emit('storage:full', {
        message: 'The storage is full: writes are refused until it has room.'
      })
    // A failure matters to the callers only if the entry has no row from an earlier commit.
    const failureWithoutRow = this.#rows.isStored(entry) ? undefined : failure
    // An entry that was refused during its commit keeps its waiting state as `before`.
    const waiting = entry.state.stage === 'refused' ? entry.state.before : entry.state
    if (waiting.stage === 'waiting' && waiting.awaitsCommit) {
      waiting.awaitsCommit = false
      // If the disk refuses a single write, that write may still succeed by reaching the owners. A
      // batch must be stored whole before any of it is sent, so its entries fail here.
      if (failureWithoutRow !== undefined && this.entries.contains(entry)) {
        this.failed.waitAgainIfRefused(entry)
        return this.failed.storedNowhere(entry, failureWithoutRow)
      }
      this.#sender.wake(entry.name, true)
    }
    this.#callers.rowWritten(entry, failureWithoutRow)
  }

  // Steps that the sections above share.

  /**
   * Lets `later`, which has seen `earlier`, take its place. It has its own request id, so it is
   * never taken for a retry of `earlier`.
   */
  #replace(earlier: OutboxEntry, later: OutboxEntry): void {
    this.invariants.assert(
      earlier !== later && earlier.name === later.name,
      'an outbox entry is replaced only by another one of its key'
    )
    if (earlier.isAcceptedAndWaiting) later.accept()
    if (earlier.callRecords.length > 0)
      later.callRecords = [
        ...earlier.callRecords.filter(record => this.deduplication.has(record)),
        ...later.callRecords
      ]
    passOnChange(this.#dependencies.protocol.peerId, earlier, later)
    later.takePositionOf(earlier)
    earlier.replacement = later
    this.entries.remove(earlier)
    this.#rows.replace(earlier, later)
    this.#callers.transfer(earlier, later)
  }

  #remove(entry: OutboxEntry): void {
    this.invariants.assert(
      entry.stage !== 'waiting',
      'an unsent write leaves the outbox only if it is replaced or its call fails'
    )
    this.entries.remove(entry)
    this.#storeAndShow(entry)
  }

  /** Like `#remove`, for a write that the confirmed state has. So the view does not change. */
  readonly #forget = (entry: OutboxEntry): void => {
    this.invariants.assert(entry.stage === 'delivered', 'only a delivered write is forgotten')
    this.entries.remove(entry)
    this.#rows.update(entry)
  }

  /** Updates the row and the local view after the entry has changed, entered or left. */
  #storeAndShow(entry: OutboxEntry): void {
    if (this.#sender.isStreaming && this.entries.contains(entry)) this.#rows.updateLater(entry)
    else this.#rows.update(entry)
    this.#show(entry)
    if (!this.#dependencies.options.durable && this.entries.at.waiting.size === 0) this.onChange?.()
  }

  #show(entry: OutboxEntry): void {
    this.view?.changed(entry.key)
    this.offlineKeys.update(entry)
  }

  #storedHere({
    entry,
    request,
    options
  }: Pick<Caller, 'entry' | 'request' | 'options'>): PutOutcome {
    return storedHereOutcome(this.#dependencies, this.entries, entry, request, options.w)
  }
}
