/**
 * This peer's own writes, from the call until they are safe. The local view shows them on top of
 * what the owners have confirmed.
 *
 * A device puts each write here first, stores it, and sends it when it can. Other peers write
 * directly, and their writes come here when they are acknowledged, so that a stale replica cannot
 * hide them. `README.md` in this folder follows one edit all the way.
 */
import { toHex } from '../../core/bytes/bytes.ts'
import type { StoreError } from '../../core/errors.ts'
import { requestOf, type RequestId } from '../../core/identifiers.ts'
import {
  outboxBytesMax,
  outboxWritesMax,
  seenWritesMax,
  siblingsMax,
  supersededWritesMax
} from '../../core/limits.ts'
import { covers } from '../../core/versions/causal-context.ts'
import { hybridTime } from '../../core/versions/hybrid-clock.ts'
import { emptyRecord, nothingSeen, type WholeRecord } from '../../core/versions/record.ts'
import { isRoomKey } from '../../core/room-key.ts'
import type { Storage } from '../../ports/storage.ts'
import type { GetOutcome, PutOutcome } from '../../protocol/machine/effect.ts'
import { hasServers } from '../engine/servers.ts'
import type { CheckedRequestOptions, TabCall } from '../input/options.ts'
import type { Answer } from '../local/local-view.ts'
import type { Overlay } from '../local/overlay.ts'
import { inSteps, writesPerStep } from '../runtime/time-slice.ts'
import { lacksBackupDot, noteBackupDots } from './backup-dots.ts'
import { Callers, type Caller } from './callers.ts'
import { DeliveredWrites } from './delivered-writes.ts'
import { Entries } from './entries.ts'
import { OutboxEntry, type Write } from './entry.ts'
import { asDraft, Delivered, Held, Receipt, Waiting } from './entry-state.ts'
import { FailedWrites } from './failed-writes.ts'
import { Invariants } from './invariants.ts'
import { OfflineKeys } from './offline-keys.ts'
import { OutboxRows } from './outbox-rows.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { storedHereOutcome, unsentOutcome } from './outcomes.ts'
import { isProvisional, isUndotted, provisionalDot, withoutProvisional } from './provisional.ts'
import { outboxFull, tooManyUnsentSiblings } from './refusals.ts'
import { forgetOldest, mayHaveBeenReaped, noteArrival } from './retention.ts'
import { Sender, type SenderParts, type SendingOutbox } from './sender.ts'
import { TakenCalls } from './taken-calls.ts'

/** What the outbox tells the local view. */
export interface OutboxView {
  /** What `onTop` gives for the key has changed. */
  changed(key: Uint8Array): void
  /** The owners have acknowledged the write in this record. */
  confirm(key: Uint8Array, record: WholeRecord): unknown
  /** The owners have answered a read of the outbox. */
  applyAnswer(key: Uint8Array, answer: Answer): unknown
}

/** How a write was made. */
export interface WriteOrigin {
  /** It is the write of an update, which was made to a fresh read. */
  readonly isEdit?: boolean
  /** The draft whose place it takes. */
  readonly draft?: OutboxEntry | undefined
}

export class Outbox implements Overlay, SendingOutbox {
  readonly invariants: Invariants = new Invariants(error => this.#halt(error))
  readonly entries: Entries = new Entries(entry => this.#isTooOldToShow(entry), this.invariants)
  /**
   * True for a peer that takes its user's writes while it reaches nobody. One of weight 0 that is
   * no client only passes them on.
   */
  readonly isDevice: boolean
  readonly offlineKeys: OfflineKeys
  readonly failed: FailedWrites
  readonly delivered: DeliveredWrites
  readonly taken: TakenCalls
  view: OutboxView | undefined
  showing: Promise<unknown> | undefined
  /**
   * True once the peer has begun to stop. Its page may be ending, so nobody may hear of a failure
   * any more.
   */
  isEnding = false
  /**
   * Called when the refused entries have changed, when the peer stops, and on a peer that is not
   * durable when an entry has changed and none is `waiting` any more.
   */
  onNews: (() => void) | undefined
  readonly #parts: SenderParts
  readonly #rows: OutboxRows
  readonly #callers: Callers
  readonly #sender: Sender
  /** The drafts that still need their rows. */
  readonly #drafts = new Set<OutboxEntry>()
  #lastNumber = 0
  #stopReason: StoreError | undefined

  /** `storage` makes room when it is full. */
  constructor(parts: SenderParts, storage: Storage) {
    const { options, protocol } = parts
    this.#parts = parts
    this.isDevice = !options.durable && (protocol.isClient || options.weight > 0)
    this.offlineKeys = new OfflineKeys(parts, this.entries)
    this.taken = new TakenCalls(storage, parts.clock)
    this.#rows = new OutboxRows({
      storage,
      taken: this.taken,
      clock: parts.clock,
      invariants: this.invariants,
      needsRow: entry => this.#needsRow(entry),
      written: (entry, failure) => this.#rowWritten(entry, failure),
      makeRoom: () => this.#giveUpSpareCopies()
    })
    this.#callers = new Callers(
      parts,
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
    this.#sender = new Sender(parts, this)
    const steps: OutboxSteps = {
      entries: this.entries,
      rows: this.#rows,
      callers: this.#callers,
      sender: this.#sender,
      taken: this.taken,
      invariants: this.invariants,
      isEnding: () => this.isEnding,
      tellNews: () => this.onNews?.(),
      show: entry => this.#show(entry),
      storeAndShow: entry => this.#storeAndShow(entry),
      remove: entry => this.#remove(entry),
      replace: (earlier, later) => this.#replace(earlier, later),
      confirm: (key, record) => void this.view?.confirm(key, record),
      storedHere: caller => this.#storedHere(caller)
    }
    this.failed = new FailedWrites(parts, steps)
    this.delivered = new DeliveredWrites(parts, steps)
  }

  /**
   * Takes up the entries of earlier runs, and calls `advanced` for each. No other call may come
   * before this has ended.
   */
  async open(advanced?: () => void): Promise<void> {
    const { protocol, connectivity } = this.#parts
    for await (const entry of this.#rows.load(row => protocol.damaged(row))) {
      advanced?.()
      this.#lastNumber = Math.max(this.#lastNumber, entry.number)
      this.entries.add(entry)
      this.entries.at.waiting.order.loaded(entry)
      this.offlineKeys.update(entry)
    }
    // The last run may have ended between the rows of a refused put and those of its deletes.
    for (const entry of [...this.entries.at.refused.entries.values()])
      this.failed.refuseDeletesOf(entry)
    for (const entry of [...this.entries.at.delivered.entries.values()]) {
      if (entry.standsInForKeptCopy) this.#sender.verifySoon(entry)
      else if (mayHaveBeenReaped(this.#parts, entry)) this.#remove(entry)
    }
    this.failed.ticketChanged()
    connectivity.onChange(() => {
      this.#sender.restart()
      this.#callers.answerAllDue()
    })
  }

  /** When the disk last made progress with the writes that calls wait for. */
  get progressMs(): number {
    return this.#callers.awaitsRows ? this.#rows.progressMs : -Infinity
  }

  /** Ends the run. Resolves when all rows are written. */
  async stop(reason: StoreError): Promise<void> {
    this.#stopReason ??= reason
    this.#sender.stop()
    await this.#rows.flushed()
    this.#callers.stop(reason)
    this.onNews?.()
    const marking = this.taken.stop()
    if (marking !== undefined) await marking
  }

  /** An invariant is broken. Unlike `stop`, this writes no further row and resolves no call. */
  #halt(error: StoreError): void {
    this.#stopReason = error
    this.#sender.stop()
    this.#callers.stop(error)
    this.#parts.driver.halt(error)
  }

  // 1. A write enters.

  /**
   * True for a write that goes through the outbox. A client has no replica, so it needs the outbox
   * even for `w: 1`.
   */
  takes(key: Uint8Array, { named, sloppy, w }: CheckedRequestOptions): boolean {
    if (!this.isDevice || !sloppy) return false
    const { protocol, connectivity } = this.#parts
    // A departure hands over the replica and not the outbox, so a write in it would stay behind.
    if (protocol.isLeaving) return false
    if (named.includes('w')) return w === 1 && protocol.isClient && !isRoomKey(key)
    // The replica of a peer that is the whole cluster is all the disk that a write needs.
    const isWholeCluster = !protocol.isClient && protocol.isOnlyOwner && connectivity.isReaching
    return !isWholeCluster || this.entries.ofKey(key).some(({ stage }) => stage === 'waiting')
  }

  /**
   * Enters a write at once, and resolves as `callers.ts` says.
   *
   * @throws `ERR_HINTS_FULL` if the outbox is full
   */
  put(
    write: Write,
    options: CheckedRequestOptions,
    { isEdit = false, draft }: WriteOrigin
  ): Promise<PutOutcome> {
    if (this.#stopReason !== undefined) throw this.#stopReason
    let entry = this.entryOf(write, { hasCallersRequestId: options.named.includes('requestId') })
    const firstAttempt = this.#entryFor(write.key, write.request)
    if (firstAttempt !== undefined && !this.#isRetryForOwners(firstAttempt, write.request))
      return this.#answerRetry(firstAttempt, write.request, options)
    if (this.#hasTooManySiblings(entry))
      return Promise.resolve(unsentOutcome(this.#parts, entry, 'too-many-siblings'))
    const replaced = this.#replacedBy(entry)
    this.mustHaveRoom(entry.bytes, replaced)
    if (replaced.length > 0 && entry.hasCallersRequestId) entry = this.#withFreshRequestId(entry)
    entry.place = this.entries.at.waiting.order.placeFor([entry.key])
    if (options.call !== undefined)
      entry.marks = [this.taken.markOf(options.call, write.key, write.request)]
    this.#enter(entry, new Waiting(false), replaced)
    if (draft !== undefined && this.#drafts.delete(draft)) this.#rows.replace(draft, entry)
    const outcome = this.#callers.wait(entry, write.request, options, isEdit)
    this.#sender.wake(entry.name, true)
    // This caller waits for the row, so the row must not wait for the acknowledgement.
    if (options.until === 'saved here') this.#rows.update(entry)
    this.#storeAndShow(entry)
    return outcome
  }

  /** True if a batch goes through the outbox. A whole cluster too needs it for its one commit. */
  get takesBatch(): boolean {
    return this.isDevice && !this.#parts.protocol.isLeaving
  }

  /**
   * Enters the writes of a batch, one for each key, and stores them in one commit. None is sent
   * before that. They are accepted from the start, because a refusal of one cannot take back the
   * others. Returns the outcomes that {@link put} would.
   *
   * @throws `ERR_HINTS_FULL`, `ERR_TOO_MANY_SIBLINGS`; then nothing has entered
   */
  putAll(writes: readonly Write[], options: CheckedRequestOptions): readonly Promise<PutOutcome>[] {
    if (this.#stopReason !== undefined) throw this.#stopReason
    const entries = writes.map(write => this.entryOf(write))
    if (entries.some(entry => this.#hasTooManySiblings(entry))) throw tooManyUnsentSiblings()
    const { order } = this.entries.at.waiting
    const place = order.placeFor(writes.map(({ key }) => key))
    const deletes = writes.filter(({ value }) => value === undefined).length
    const batch = deletes > 0 && deletes < writes.length ? order.newPlace() : 0
    for (const entry of entries) {
      entry.batch = batch
      entry.place = entry.value === undefined && batch > 0 ? batch : place
    }
    const replaced = entries.map(entry => this.#replacedBy(entry))
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0)
    this.mustHaveRoom(bytes, replaced.flat(), entries.length)
    // All rows share one commit, so any entry can bring the mark.
    if (options.call !== undefined && entries[0] !== undefined)
      entries[0].marks = [this.taken.markOf(options.call)]
    const outcomes = entries.map((entry, index) => {
      const state = new Waiting(true)
      state.awaitsCommit = true
      this.#enter(entry, state, replaced[index] ?? [])
      return this.#callers.wait(entry, entry.request, options, false)
    })
    // To encode so many rows is a step of its own.
    if (entries.length > writesPerStep) this.#rows.expect()
    this.#rows.updateTogether(entries)
    this.#showAll(entries)
    return outcomes
  }

  #showAll(entries: readonly OutboxEntry[]): void {
    const shown = inSteps(this.#parts.clock, entries, entry => this.#show(entry))
    if (shown === undefined) return
    const showing = Promise.allSettled([this.showing, shown]).then(() => {
      if (this.showing === showing) this.showing = undefined
    })
    this.showing = showing
  }

  #hasTooManySiblings(entry: OutboxEntry): boolean {
    const others = this.entries.of(entry.name)
    const unseen = others.filter(other => other.stage === 'waiting' && !entry.hasSeen(other))
    return unseen.length >= siblingsMax
  }

  /**
   * A user who types offline makes a thousand edits of one key. Each contains the one before it, so
   * only the last is stored and sent. The delete of a batch replaces nothing: it may never be made.
   */
  #replacedBy(entry: OutboxEntry): readonly OutboxEntry[] {
    if (entry.batch > 0 && entry.value === undefined) return []
    return this.entries
      .of(entry.name)
      .filter(other => other.stage === 'waiting' && other.isReplaceable)
      .filter(other => !other.mayBeStoredElsewhere && entry.hasSeen(other))
  }

  #enter(entry: OutboxEntry, state: Waiting, replaced: readonly OutboxEntry[]): void {
    for (const mark of entry.marks) mark.isTaken = true
    entry.continueSeries(replaced)
    state.isEndOfSeries = true
    this.entries.move(entry, state)
    for (const other of replaced) this.#replace(other, entry)
  }

  /**
   * Makes a new entry, which is not in the outbox yet. Its writer may have seen writes of this
   * outbox that have no real dot. The entry names those by their request ids (`provisional.ts`).
   */
  entryOf(
    write: Write,
    {
      hasCallersRequestId = false,
      madeAtMs = Math.max(Math.floor(this.#parts.clock.wallMs()), 1)
    }: Partial<Pick<OutboxEntry, 'hasCallersRequestId' | 'madeAtMs'>> = {}
  ): OutboxEntry {
    const entry = new OutboxEntry(++this.#lastNumber, write, madeAtMs, hasCallersRequestId)
    entry.seen = withoutProvisional(write.seen)
    const [others, { context }] = [this.entries.of(entry.name), write.seen]
    // The writer may also have seen an entry under its real dot. That is enough, except in two
    // cases.
    // 1. A feed showed the earlier write, its acknowledgement is still missing, and the user edits
    //    it. An echo is seldom stored, so after a reload nothing would link that dot to the earlier
    //    entry, and the user would see both values. So this entry names the earlier one as well.
    // 2. The earlier entry has a backup dot that the owners have missed. This entry brings it.
    const seenByRealDot = others.filter(
      other =>
        other.isEchoedIn(context) || lacksBackupDot(this.#parts.protocol.peerId, context, other)
    )
    if (entry.seen === write.seen && seenByRealDot.length === 0) return entry
    const named = write.seen.writes.filter(isUndotted).map(({ request }) => request)
    const isSeenWithoutDot = ({ request }: OutboxEntry): boolean =>
      named.includes(request) || covers(write.seen.context, provisionalDot(request))
    const seen = others.filter(
      other =>
        other.request !== write.request &&
        (isSeenWithoutDot(other) || seenByRealDot.includes(other))
    )
    for (const other of seen) entry.inherit(other)
    const undotted = seen
      .flatMap(({ request, receipt }) => (receipt === undefined ? [request] : []))
      .reverse()
    const follows = new Set([...undotted, ...named, ...seen.flatMap(other => other.follows)])
    follows.delete(write.request)
    entry.follows = [...follows].slice(0, Math.max(undotted.length, supersededWritesMax))
    return entry
  }

  /**
   * The owners may know the id that a caller has chosen, and would then drop the write as a retry.
   * The unsent edits that the entry replaces would be lost with it. So it goes under a fresh id.
   */
  #withFreshRequestId(entry: OutboxEntry): OutboxEntry {
    const { protocol, random } = this.#parts
    const { key, seen, value, expiresAtMs, follows } = entry
    const request = requestOf((protocol.replicaId + toHex(random.bytes(8))) as RequestId, value)
    const renamed = this.entryOf({ key, seen, value, request, isUpdate: false, expiresAtMs })
    renamed.follows = [entry.request, ...follows]
    return renamed
  }

  /**
   * @throws `ERR_HINTS_FULL` unless writes of `moreBytes` have room in place of `replaced`
   */
  mustHaveRoom(moreBytes: number, replaced: readonly OutboxEntry[] = [], moreWrites = 1): void {
    const { waiting, held, refused } = this.entries.at
    const count = waiting.size + held.size + refused.size - replaced.length
    const bytes =
      waiting.bytes +
      held.bytes +
      refused.bytes -
      replaced.reduce((sum, other) => sum + other.bytes, 0)
    if (count + moreWrites > outboxWritesMax || bytes + moreBytes > outboxBytesMax)
      throw outboxFull(count, bytes, refused.size)
  }

  /**
   * Another write is about to enter. The next commit waits until the returned function is called,
   * but not beyond this task.
   */
  expectWrite(): () => void {
    return this.#rows.expect()
  }

  /**
   * True while an edit of the key waits for its acknowledgement. The view is then as fresh as the
   * read that it was made to.
   */
  isBeingEdited(key: Uint8Array): boolean {
    return this.entries
      .ofKey(key)
      .some(entry => this.#callers.of(entry).some(({ isEdit }) => isEdit))
  }

  /**
   * Takes over a write that an earlier release had accepted, and perhaps sent. Resolves to true
   * once it is on the disk.
   */
  async adopt(write: Write, madeAtMs: number): Promise<boolean> {
    const known = this.entries.ofKey(write.key).find(({ request }) => request === write.request)
    const entry = known ?? this.entryOf(write, { madeAtMs })
    if (known === undefined) {
      entry.mayBeStoredElsewhere = true
      this.entries.move(entry, new Waiting(true))
      this.#show(entry)
    }
    await this.#rows.save(entry)
    this.#sender.wake(entry.name, false)
    return this.#rows.isStored(entry) || entry.receipt !== undefined
  }

  // Drafts.

  /**
   * Stores a write whose final form depends on an answer of the owners. It is neither shown nor
   * sent, and the final form takes its place. If the run ends before, the next one finds the draft
   * as an ordinary entry.
   */
  draft(write: Write, calls: readonly TabCall[]): OutboxEntry {
    const draft = this.entryOf(write)
    this.mustHaveRoom(draft.bytes)
    if (this.#stopReason !== undefined) throw this.#stopReason
    draft.place = this.entries.at.waiting.order.placeFor([draft.key])
    draft.marks = calls.map(call => this.taken.markOf(call, write.key, write.request))
    this.entries.move(draft, asDraft)
    this.#drafts.add(draft)
    this.#rows.update(draft)
    return draft
  }

  /** Deletes a draft that no write has taken the place of. */
  async dropDraft(draft: OutboxEntry): Promise<void> {
    if (!this.#drafts.delete(draft)) return
    this.taken.takeBack(draft.marks.filter(({ isTaken }) => !isTaken))
    await this.#rows.save(draft)
  }

  /** Makes an ordinary entry of a draft that no write has taken the place of, and none will. */
  enterDraft(draft: OutboxEntry): void {
    if (this.#stopReason !== undefined || !this.#drafts.delete(draft)) return
    for (const mark of draft.marks) mark.isTaken = true
    this.entries.move(draft, new Waiting(true))
    this.#storeAndShow(draft)
    this.#sender.wake(draft.name, false)
  }

  // A tab repeats a call.

  /** True if this batch was taken. One whose commit is under way is waited for, since that may fail. */
  async hasBatch(call: TabCall): Promise<boolean> {
    await this.taken.load()
    if (this.taken.own(call)?.row !== 'stored') await this.#rows.flushed()
    return this.taken.own(call) !== undefined
  }

  /** Answers a call that is not made again, because the write `request` stands for it. */
  answerAgain(
    key: Uint8Array,
    request: RequestId,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> {
    const entry = this.#entryFor(key, request)
    if (entry !== undefined) return this.#answerRetry(entry, request, options)
    // Nobody knows any more who has acknowledged the write, so the answer promises the least.
    const write = { key, seen: nothingSeen, value: undefined, request, isUpdate: false }
    const gone = this.entryOf({ ...write, expiresAtMs: 0 })
    return Promise.resolve(this.#storedHere({ entry: gone, request, options }))
  }

  // A caller retries a write under its request id.

  /** The entry that has this write, or an edit that was made to it. */
  #entryFor(key: Uint8Array, request: RequestId): OutboxEntry | undefined {
    return this.entries
      .ofKey(key)
      .find(entry => entry.request === request || entry.follows.includes(request))
  }

  /** Answers the retry of an update, if an entry stands for a write that `isMeant`. */
  retryOfUpdate(
    key: Uint8Array,
    isMeant: (request: RequestId) => boolean,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> | undefined {
    for (const entry of this.entries.ofKey(key)) {
      const request = [entry.request, ...entry.follows].find(isMeant)
      if (request === undefined) continue
      if (this.#isRetryForOwners(entry, request)) return undefined
      return this.#answerRetry(entry, request, options)
    }
    return undefined
  }

  /** The owners know best what has become of an acknowledged write, so they answer its retry. */
  #isRetryForOwners(entry: OutboxEntry, request: RequestId): boolean {
    return (
      entry.request === request &&
      entry.receipt !== undefined &&
      this.#parts.connectivity.isReaching
    )
  }

  /** Answers the retry of a write that `entry` has. It is the same write, so it counts once. */
  #answerRetry(
    entry: OutboxEntry,
    request: RequestId,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> {
    this.#mustNotBeBroken()
    if (entry.receipt !== undefined)
      return Promise.resolve(this.#storedHere({ entry, request, options }))
    const outcome = this.#callers.wait(entry, request, options, false)
    this.failed.waitAgainIfRefused(entry)
    this.#rows.update(entry)
    this.#sender.wake(entry.name, true)
    return outcome
  }

  /**
   * A read has shown what became of a retried write. The whole record is shown from now on. A part
   * of it would hide values that other writes have replaced, without showing those writes.
   */
  readBack(key: Uint8Array, request: RequestId, record: WholeRecord): void {
    const entry = this.entries
      .ofKey(key)
      .find(each => each.request === request && each.receipt !== undefined)
    if (entry === undefined || !entry.isIn(record)) return
    this.entries.setReadBack(entry, record)
    // The row has no room for the record. So the entry takes over the request ids of the writes
    // that the first attempt superseded. The ids hide those writes after a reload or a resend.
    const own = record.siblings.find(sibling => sibling.request === request)
    if (own !== undefined)
      entry.seen = { context: entry.seen.context, writes: own.superseded.slice(0, seenWritesMax) }
    this.#storeAndShow(entry)
    forgetOldest(this.entries, this.isDevice, this.#forget)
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

  /**
   * A device that is offline for days may have a write on its screen whose kept copy was evicted.
   * That write stays until the owners answer for its key. Otherwise the user would delete the item
   * on the screen, and be told that it does not exist.
   */
  #isTooOldToShow(entry: OutboxEntry): boolean {
    const { state } = entry
    const isOnScreen = this.isDevice && state.stage === 'delivered' && state.isShownWithoutCopy
    return mayHaveBeenReaped(this.#parts, entry) && !isOnScreen
  }

  // 3. The write is sent: what the sender asks and reports.

  callersOptions(entry: OutboxEntry): CheckedRequestOptions | undefined {
    return this.#callers.of(entry).at(-1)?.options
  }

  markSent(entry: OutboxEntry): Promise<void> | undefined {
    entry.mayBeStoredElsewhere = true
    // The first row of a new entry will have the mark, so disk and network can work side by side.
    return this.#rows.hasOrAwaitsRow(entry) ? this.#rows.save(entry) : undefined
  }

  /**
   * The owners have acknowledged the entry's write, which may also be a direct write. `wasSent` is
   * true if an earlier attempt may have been stored.
   */
  acknowledged(entry: OutboxEntry, outcome: PutOutcome, wasSent: boolean): void {
    this.#mustNotBeBroken()
    const { dot, stamp, wallTime } = outcome
    if (dot === undefined) return
    this.invariants.assert(entry.receipt === undefined, 'a write is acknowledged once per attempt')
    // Owners that knew the write already have written nothing, so their answer has no time.
    const isRepetition = wallTime === 0
    const writtenAt = isRepetition ? hybridTime(entry.madeAtMs, []) : wallTime
    const receipt = new Receipt(dot, stamp, writtenAt)
    receipt.isUnreadRepetition = isRepetition
    receipt.mayBeOfOtherAttempt = isRepetition && entry.isUpdate
    // Owners may also know a write whose id is fresh, if two coordinators got the same attempt.
    // Only with a caller's id can the first attempt have been another call.
    if (isRepetition && !wasSent && entry.hasCallersRequestId)
      this.#takeSeenOfFirstAttempt(entry, receipt)
    const isInReplica = this.#parts.protocol.holds(entry.key)
    this.#becomeHeldOrDelivered(entry, receipt, outcome, isInReplica)
    const w = Math.min(outcome.w, Math.max(outcome.n, 1))
    const answer: PutOutcome = this.isDevice
      ? { ...outcome, status: 'ok', w, wallTime: wasSent ? writtenAt : wallTime }
      : outcome
    if (this.isDevice) this.#callers.acknowledged(entry, answer)
    // The owners answer with a provisional dot if they know only the write's request id, because
    // another write has superseded it. Nothing is left to show or to send.
    if (isProvisional(dot)) return this.#remove(entry)
    this.#passOnDot(entry, answer)
    if (!isRepetition && (receipt.isSpareCopy || !isInReplica))
      this.view?.confirm(entry.key, entry.recordWith(receipt))
    if (entry.stage === 'held') this.#sender.wake(entry.name, false)
    else if (isRepetition && this.isDevice) this.#sender.verifySoon(entry)
    this.#storeAndShow(entry)
    forgetOldest(this.entries, this.isDevice, this.#forget)
  }

  /**
   * A caller writes, reads the key again, and retries the write with the newer context. The owners
   * keep the first attempt, which has not seen the newer values. Shown with the retry's context,
   * the write would hide them. Only an entry of the first attempt knows what that had seen.
   */
  #takeSeenOfFirstAttempt(retry: OutboxEntry, receipt: Receipt): void {
    const first = this.entries
      .of(retry.name)
      .find(other => other.request === retry.request && other.receipt !== undefined)
    retry.seen = first?.seen ?? nothingSeen
    retry.follows = first?.follows ?? []
    if (first !== undefined) receipt.readBack = first.receipt?.readBack
    // Without such an entry, the write would stand beside the value that it has replaced. So it
    // stays out of the view until it is read back, unless a screen has shown it already.
    else if (!this.entries.contains(retry)) receipt.readBack = emptyRecord
  }

  #becomeHeldOrDelivered(
    entry: OutboxEntry,
    receipt: Receipt,
    { durable, acknowledged }: PutOutcome,
    isInReplica: boolean
  ): void {
    const { protocol, options } = this.#parts
    // The heartbeats of a room are worth nothing a moment later.
    const isAtRisk = !options.durable && !isRoomKey(entry.key)
    const isInOwnReplica = isInReplica && acknowledged.includes(protocol.peerId)
    receipt.isSpareCopy = isAtRisk && this.isDevice && !isInOwnReplica
    receipt.isUnreadResend = entry.state.stage === 'waiting' && entry.state.isResend
    receipt.earlierEcho = entry.echo
    noteArrival(this.#parts, receipt)
    const isHeld = isAtRisk && !durable && hasServers(this.#parts)
    this.entries.move(entry, isHeld ? new Held(receipt) : new Delivered(receipt))
  }

  /**
   * Gives an acknowledged write's dot to the later entries that have seen it, and takes out the
   * entries that it has seen.
   */
  #passOnDot(entry: OutboxEntry, outcome: PutOutcome): void {
    const others = this.entries.of(entry.name)
    if (others.length === 1) return
    for (const other of others) {
      if (other === entry) continue
      if (other.isBuiltOn(entry)) {
        other.inherit(entry)
        other.follows = other.follows.filter(request => request !== entry.request)
        this.#rows.update(other)
      } else if (
        other.stage !== 'refused' &&
        (other.request === entry.request || entry.hasSeen(other))
      ) {
        this.#replace(other, entry)
        this.#callers.acknowledged(entry, outcome)
      }
    }
    // Owners keep no more siblings than this, so others have superseded the oldest.
    const delivered = this.entries.of(entry.name).filter(({ stage }) => stage === 'delivered')
    for (const oldest of delivered.slice(0, -siblingsMax)) this.#remove(oldest)
  }

  reachedServer(entry: OutboxEntry, receipt: Receipt): void {
    this.entries.move(entry, new Delivered(receipt))
    if (entry.standsInForKeptCopy) this.#sender.verifySoon(entry)
    this.#storeAndShow(entry)
    forgetOldest(this.entries, this.isDevice, this.#forget)
  }

  /** True if no write waits for a server. Refused ones wait for the application. */
  get isDelivered(): boolean {
    return this.entries.at.waiting.size + this.entries.at.held.size === 0
  }

  // 4. After the acknowledgement: do the owners still have the write?

  confirmed(key: Uint8Array, record: WholeRecord): void {
    this.delivered.compareWith(key, record)
  }

  /**
   * Reads the keys of the spare copies, and sends again what the owners have lost. Returns a check
   * that all reads are answered.
   */
  verifyDelivered(): () => boolean {
    this.#sender.verifySpareCopies()
    return () => this.#sender.unverifiedEntries().length === 0
  }

  ownersAnswered(key: Uint8Array, { record, isHere }: GetOutcome): void {
    this.view?.applyAnswer(key, { record, isHere, hintedCopy: undefined })
  }

  // Rows.

  /**
   * The entries of these keys go into a backup (`backup-dots.ts`). They change at once, and it
   * resolves when their rows have.
   */
  async backedUp(names: readonly string[]): Promise<void> {
    if (this.#stopReason !== undefined) return
    const changed = names.flatMap(name =>
      noteBackupDots(this.#parts.protocol.peerId, this.entries.of(name))
    )
    await Promise.all(changed.map(entry => this.#rows.save(entry)))
  }

  #needsRow(entry: OutboxEntry): boolean {
    const { state } = entry
    if (state.stage === 'draft') return this.#drafts.has(entry)
    return (
      this.entries.contains(entry) && (state.stage !== 'delivered' || state.receipt.isSpareCopy)
    )
  }

  /** The disk is full, and an unsent write matters more than a spare copy of a delivered one. */
  #giveUpSpareCopies(): readonly OutboxEntry[] {
    const spares: OutboxEntry[] = []
    for (const entry of this.entries.at.delivered.entries.values()) {
      if (entry.receipt?.isSpareCopy !== true) continue
      entry.receipt.isSpareCopy = false
      spares.push(entry)
    }
    return spares
  }

  #rowWritten(entry: OutboxEntry, failure: StoreError | undefined): void {
    const { driver, events } = this.#parts
    if (failure !== undefined) driver.checkGone(failure)
    if (failure?.code === 'ERR_QUOTA' && (entry.stage === 'waiting' || entry.stage === 'draft'))
      events.emit('storage:full', {
        message: 'The storage is full: writes are refused until something is deleted.'
      })
    const unstored = this.#rows.isStored(entry) ? undefined : failure
    const waiting = entry.state.stage === 'refused' ? entry.state.before : entry.state
    if (waiting.stage === 'waiting' && waiting.awaitsCommit) {
      waiting.awaitsCommit = false
      // Unlike a single write, a batch does not try the network in place of the disk.
      if (unstored !== undefined && this.entries.contains(entry)) {
        this.failed.waitAgainIfRefused(entry)
        return this.failed.storedNowhere(entry, unstored)
      }
      this.#sender.wake(entry.name, true)
    }
    this.#callers.rowWritten(entry, unstored)
  }

  // Steps that the sections above share.

  /**
   * `later` has seen `earlier`, and takes its place. It has its own request id, so it is never
   * taken for a retry of `earlier`.
   */
  #replace(earlier: OutboxEntry, later: OutboxEntry): void {
    this.invariants.assert(
      earlier !== later && earlier.name === later.name,
      'an outbox entry is replaced only by another one of its key'
    )
    if (earlier.isAcceptedAndWaiting) later.accept()
    if (earlier.marks.length > 0)
      later.marks = [...earlier.marks.filter(mark => this.taken.has(mark)), ...later.marks]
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

  /** The entry has changed, entered or left. Its row and the local view follow. */
  #storeAndShow(entry: OutboxEntry): void {
    if (this.#sender.isStreaming && this.entries.contains(entry)) this.#rows.updateLater(entry)
    else this.#rows.update(entry)
    this.#show(entry)
    if (!this.#parts.options.durable && this.entries.at.waiting.size === 0) this.onNews?.()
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
    return storedHereOutcome(this.#parts, this.entries, entry, request, options.w)
  }

  #mustNotBeBroken(): void {
    if (this.invariants.broken !== undefined) throw this.invariants.broken
  }
}
