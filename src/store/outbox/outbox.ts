/**
 * This peer's own writes, from the call until they are safe. The local view shows them on top of
 * what the owners have confirmed.
 *
 * A device puts each write here first, stores it, and sends it when it can. Other peers write
 * directly, and their writes come here when they are acknowledged, so that a stale replica cannot
 * hide them. `docs/design/outbox.md` has the life of an entry.
 */
import { toHex } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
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
import { writeOf } from '../../core/versions/order.ts'
import {
  emptyRecord,
  isDeleted,
  nothingSeen,
  type WholeRecord
} from '../../core/versions/record.ts'
import { isRoomKey } from '../../core/room-key.ts'
import type { Storage } from '../../ports/storage.ts'
import type { GetOutcome, PutOutcome } from '../../protocol/machine/effect.ts'
import { hasServers } from '../engine/servers.ts'
import type { CheckedRequestOptions } from '../input/options.ts'
import type { Answer } from '../local/local-view.ts'
import type { Overlay } from '../local/overlay.ts'
import { lacksBackupDot, noteBackupDots } from './backup-dots.ts'
import { Callers, type Caller } from './callers.ts'
import { Entries } from './entries.ts'
import { Entry, Receipt, type RefusalReason, type Write } from './entry.ts'
import { continueSeries } from './entry-series.ts'
import { OfflineKeys } from './offline-keys.ts'
import { OutboxRows } from './outbox-rows.ts'
import { storedHere, unasked } from './outcomes.ts'
import { provisionalDot } from './provisional.ts'
import { isProvisional } from './nobody.ts'
import { isUndotted, withoutProvisional } from './seen-without.ts'
import { idOf, outboxFull, reasonOf } from './refusals.ts'
import { date, isJustMade, isOutlived, trim } from './retention.ts'
import { Sender, type Dispatch, type SenderParts } from './sender.ts'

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
export interface Making {
  /** It is the write of an update, which was made to a fresh read. */
  readonly isEdit?: boolean
  /** The draft whose place it takes. */
  readonly draft?: Entry | undefined
}

export class Outbox implements Overlay, Dispatch {
  /**
   * What a device has shown stays until the owners answer for its key. Otherwise an edit would miss
   * what its screen still has.
   */
  readonly entries: Entries = new Entries(
    entry => isOutlived(this.#parts, entry) && !(this.isDevice && entry.isShownAlone)
  )
  /**
   * True for a peer that takes its user's writes while it reaches nobody. One of weight 0 that is
   * no client only passes them on.
   */
  readonly isDevice: boolean
  readonly offlineKeys: OfflineKeys
  view: OutboxView | undefined
  /**
   * True once the peer has begun to stop. Its page may be ending, so nobody may hear of a failure
   * any more.
   */
  isEnding = false
  /**
   * Called when the refused entries have changed, and when one has moved on and none is waiting any
   * more.
   */
  onNews: (() => void) | undefined
  readonly #parts: SenderParts
  readonly #rows: OutboxRows
  readonly #callers: Callers
  readonly #sender: Sender
  readonly #drafts = new Set<Entry>()
  #last = 0
  #stopped: StoreError | undefined

  /** `storage` makes room when it is full. */
  constructor(parts: SenderParts, storage: Storage) {
    const { options, protocol } = parts
    this.#parts = parts
    this.isDevice = !options.durable && (protocol.isClient || options.weight > 0)
    this.offlineKeys = new OfflineKeys(parts, this.entries)
    this.#rows = new OutboxRows({
      storage,
      clock: parts.clock,
      needsRow: entry =>
        this.entries.contains(entry)
          ? entry.stage !== 'delivered' || entry.isKept
          : this.#drafts.has(entry),
      written: (entry, failure) => this.#written(entry, failure),
      makeRoom: () => {
        const kept = [...this.entries.at.delivered.entries.values()].filter(({ isKept }) => isKept)
        for (const entry of kept) entry.isKept = false
        return kept
      }
    })
    this.#callers = new Callers(parts, {
      accepted: entry => {
        entry.isAccepted = true
        this.offlineKeys.update(entry)
      },
      storedHere: caller => this.#storedHere(caller),
      failed: (entry, failure) => this.#notStored(entry, failure)
    })
    this.#sender = new Sender(parts, this)
  }

  /** Takes up the entries of earlier runs. No other call may come before this has ended. */
  async open(): Promise<void> {
    const { protocol, connectivity } = this.#parts
    for await (const entry of this.#rows.load(row => protocol.damaged(row))) {
      this.#last = Math.max(this.#last, entry.number)
      this.entries.add(entry)
      this.offlineKeys.update(entry)
    }
    for (const entry of [...this.entries.at.delivered.entries.values()]) {
      if (entry.isUnread) this.#sender.doubt(entry)
      else if (isOutlived(this.#parts, entry)) this.#remove(entry)
    }
    this.ticketChanged()
    connectivity.onChange(() => {
      this.#sender.restart()
      this.#callers.lookAtAll()
    })
  }

  /** Ends the run. Resolves when all rows are written. */
  async stop(reason: StoreError): Promise<void> {
    this.#stopped = reason
    this.#sender.stop()
    await this.#rows.flushed()
    this.#callers.stop(reason)
    this.onNews?.()
  }

  // The overlay of the local view.

  onTop(key: Uint8Array, confirmed: WholeRecord): WholeRecord {
    return this.entries.onTop(key, confirmed)
  }

  has(key: Uint8Array): boolean {
    return this.entries.has(key)
  }

  keys(list: Uint8Array): Iterable<Uint8Array> {
    return this.entries.keys(list)
  }

  confirmed(key: Uint8Array, record: WholeRecord): void {
    for (const entry of this.entries.ofKey(key)) {
      if (entry.stage === 'waiting') this.#noteEcho(entry, record)
      if (entry.stage !== 'delivered') continue
      if (isOutlived(this.#parts, entry)) this.#remove(entry)
      else if (!entry.isKept && entry.receipt?.isRepeated !== true) continue
      else if (!entry.isIn(record)) this.#sender.doubt(entry)
      else this.#echoed(entry, record)
    }
  }

  /**
   * Once a record no longer names a write, only its echo tells that it is superseded. So the next
   * run needs that too.
   */
  #noteEcho(entry: Entry, record: WholeRecord): void {
    entry.noteEcho(record)
    if (entry.isEchoedIn(record.context) && writeOf(record, entry.request) === undefined)
      this.#rows.update(entry)
  }

  /** The owners' record has a delivered entry, or a write that has superseded it. */
  #echoed(entry: Entry, record: WholeRecord): void {
    const { receipt } = entry
    if (receipt === undefined) return
    const wasRepeated = receipt.isRepeated
    receipt.isRepeated = entry.wasMissed = false
    this.#sender.trust(entry)
    if (wasRepeated) this.#rows.update(entry)
    if (record.siblings.some(({ request }) => request === entry.request)) {
      if (wasRepeated) this.view?.confirm(entry.key, entry.recordWith(receipt))
      return
    }
    // No device keeps the delete of an expiry. If the owners lose that, only this write can take
    // away again what it had replaced.
    if (entry.isKept && entry.hasExpiredIn(record)) return
    // This device no longer has the last copy of anything. A repeated write may be of any age, so
    // its delete may be reaped at any time.
    entry.isKept = false
    if (wasRepeated && isDeleted(record)) this.#remove(entry)
    else this.#rows.update(entry)
  }

  // Writes.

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
    { isEdit = false, draft }: Making
  ): Promise<PutOutcome> {
    if (this.#stopped !== undefined) throw this.#stopped
    let entry = this.entryOf(write)
    const others = this.entries.of(entry.name)
    const earlier = others.find(
      ({ request, follows }) => request === write.request || follows.includes(write.request)
    )
    if (earlier !== undefined && !this.#mayAskOwners(earlier, write.request))
      return this.#again(earlier, write.request, options)
    const replaced = others.filter(
      other => other.stage === 'waiting' && !other.mayBeStored && entry.hasSeen(other)
    )
    if (
      others.filter(other => other.stage === 'waiting' && !entry.hasSeen(other)).length >=
      siblingsMax
    )
      return Promise.resolve(unasked(this.#parts, entry, 'too-many-siblings'))
    this.mustHaveRoom(entry.bytes, replaced)
    entry.hasCallersId = options.named.includes('requestId')
    if (replaced.length > 0 && entry.hasCallersId) entry = this.#renamed(entry)
    continueSeries(entry, replaced)
    this.entries.add(entry)
    for (const other of replaced) this.#replace(other, entry)
    if (draft !== undefined && this.#drafts.delete(draft)) this.#rows.replace(draft, entry)
    const outcome = this.#callers.wait(entry, write.request, options, isEdit)
    this.#sender.wake(entry.name, true)
    this.#changed(entry)
    return outcome
  }

  /**
   * Another write is about to enter. The next commit waits until the returned function is called,
   * but not beyond this task.
   */
  expect(): () => void {
    return this.#rows.expect()
  }

  /**
   * Owners may know a caller's id, and drop the write as a retry. So one that stands for other
   * writes goes under an id of its own.
   */
  #renamed(entry: Entry): Entry {
    const { protocol, random } = this.#parts
    const { key, seen, value, expiresAtMs, follows } = entry
    const request = requestOf((protocol.replicaId + toHex(random.bytes(8))) as RequestId, value)
    const renamed = this.entryOf({ key, seen, value, request, isUpdate: false, expiresAtMs })
    renamed.follows = [entry.request, ...follows]
    return renamed
  }

  /**
   * Stores a write whose final form depends on an answer of the owners. It is neither shown nor
   * sent, and that form takes its place. If the run ends before, the next one finds it as an
   * ordinary entry.
   */
  draft(write: Write): Entry {
    const draft = this.entryOf(write)
    this.mustHaveRoom(draft.bytes)
    if (this.#stopped !== undefined) throw this.#stopped
    draft.isDraft = true
    this.#drafts.add(draft)
    this.#rows.update(draft)
    return draft
  }

  /** Deletes a draft that no write has taken the place of. */
  async dropDraft(draft: Entry): Promise<void> {
    if (this.#drafts.delete(draft)) await this.#rows.save(draft)
  }

  /** Makes an ordinary entry of a draft that no write has taken the place of, and none will. */
  enterDraft(draft: Entry): void {
    if (this.#stopped !== undefined || !this.#drafts.delete(draft)) return
    draft.isDraft = false
    draft.isAccepted = true
    this.entries.add(draft)
    this.#changed(draft)
    this.#sender.wake(draft.name, false)
  }

  /**
   * Answers the retry of an update, if an entry has a write that `isMeant`. For an acknowledged one
   * the owners know best.
   */
  repeat(
    key: Uint8Array,
    isMeant: (request: RequestId) => boolean,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> | undefined {
    for (const entry of this.entries.ofKey(key)) {
      const request = [entry.request, ...entry.follows].find(isMeant)
      if (request !== undefined)
        return this.#mayAskOwners(entry, request) ? undefined : this.#again(entry, request, options)
    }
    return undefined
  }

  #mayAskOwners(entry: Entry, request: RequestId): boolean {
    return (
      entry.request === request &&
      entry.receipt !== undefined &&
      this.#parts.connectivity.isReaching
    )
  }

  /** Answers the retry of a write that `entry` has. It is the same write, so it counts once. */
  #again(entry: Entry, request: RequestId, options: CheckedRequestOptions): Promise<PutOutcome> {
    if (entry.receipt !== undefined)
      return Promise.resolve(this.#storedHere({ entry, request, options }))
    const outcome = this.#callers.wait(entry, request, options, false)
    if (entry.stage === 'refused') this.#takeUp(entry)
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
    this.entries.show(entry, record)
    // The row has no room for the record. These names serve after a reload, and if the write is
    // sent again.
    const own = record.siblings.find(sibling => sibling.request === request)
    if (own !== undefined)
      entry.seen = { context: entry.seen.context, writes: own.superseded.slice(0, seenWritesMax) }
    this.#changed(entry)
    trim(this.entries, this.isDevice, this.#forget)
  }

  /**
   * An entry that is not in the outbox yet. Provisional dots in what its writer has seen become the
   * writes that they stand for.
   */
  entryOf(write: Write, madeAtMs = Math.max(Math.floor(this.#parts.clock.wallMs()), 1)): Entry {
    const entry = new Entry(++this.#last, write, madeAtMs)
    entry.seen = withoutProvisional(write.seen)
    const [others, { context }] = [this.entries.of(entry.name), write.seen]
    // Most echoes are not stored, so a later write names such an entry too. It also carries a
    // backup dot that the owners have missed.
    const inherited = others.filter(
      other =>
        other.isEchoedIn(context) || lacksBackupDot(this.#parts.protocol.peerId, context, other)
    )
    if (entry.seen === write.seen && inherited.length === 0) return entry
    const named = write.seen.writes.filter(isUndotted).map(({ request }) => request)
    const isSeen = ({ request }: Entry): boolean =>
      named.includes(request) || covers(write.seen.context, provisionalDot(request))
    const seen = others.filter(
      other => other.request !== write.request && (isSeen(other) || inherited.includes(other))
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
   * @throws `ERR_HINTS_FULL` unless there is room for a write of `moreBytes` in place of `replaced`
   */
  mustHaveRoom(moreBytes: number, replaced: readonly Entry[] = []): void {
    const { waiting, held, refused } = this.entries.at
    const count = waiting.size + held.size + refused.size - replaced.length
    const bytes =
      waiting.bytes +
      held.bytes +
      refused.bytes -
      replaced.reduce((sum, other) => sum + other.bytes, 0)
    if (count >= outboxWritesMax || bytes + moreBytes > outboxBytesMax)
      throw outboxFull(count, bytes, refused.size)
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
   * Takes over a write that was accepted, and perhaps sent, by other means. Resolves to true once
   * it is on the disk.
   */
  async adopt(write: Write, madeAtMs: number): Promise<boolean> {
    const known = this.entries.ofKey(write.key).find(({ request }) => request === write.request)
    const entry = known ?? this.entryOf(write, madeAtMs)
    if (known === undefined) {
      entry.isAccepted = true
      entry.mayBeStored = true
      this.entries.add(entry)
      this.#show(entry)
    }
    await this.#rows.save(entry)
    this.#sender.wake(entry.name, false)
    return this.#rows.isStored(entry) || entry.receipt !== undefined
  }

  /**
   * The entries of these keys go into a backup (`backup-dots.ts`). They change at once, and it
   * resolves when their rows have.
   */
  async backedUp(names: readonly string[]): Promise<void> {
    if (this.#stopped !== undefined) return
    const changed = names.flatMap(name =>
      noteBackupDots(this.#parts.protocol.peerId, this.entries.of(name))
    )
    await Promise.all(changed.map(entry => this.#rows.save(entry)))
  }

  /** True if no write waits for a server. Refused ones wait for the application. */
  get isDelivered(): boolean {
    return this.entries.at.waiting.size + this.entries.at.held.size === 0
  }

  /**
   * Asks the owners after the delivered writes, and sends again what they have lost. Returns a
   * check that all are answered.
   */
  askAfterDelivered(): () => boolean {
    this.#sender.doubtAll()
    return () => this.#sender.doubts().length === 0
  }

  // Refusals.

  /** Sends a refused entry again, with the same bytes and id. Resolves when that is on the disk. */
  async retry(entry: Entry): Promise<void> {
    this.#takeUp(entry)
    const saved = this.#rows.save(entry)
    this.#sender.wake(entry.name, false)
    await saved
  }

  async discard(entry: Entry): Promise<void> {
    this.#remove(entry)
    this.onNews?.()
    await this.#rows.save(entry)
  }

  /**
   * What was refused for want of a grant goes again as soon as the ticket has one. It keeps its
   * context, so it overwrites nothing newer.
   */
  ticketChanged(): void {
    for (const entry of [...this.entries.at.refused.entries.values()])
      if (entry.reason === 'forbidden' && this.#parts.tickets?.grants('write', entry.key) === true)
        void this.retry(entry)
  }

  // What the sender asks and tells.

  optionsOf(entry: Entry): CheckedRequestOptions | undefined {
    return this.#callers.of(entry).at(-1)?.options
  }

  markSent(entry: Entry): Promise<void> | undefined {
    entry.mayBeStored = true
    // The first row of a new entry will have the mark, so disk and network can work side by side.
    return this.#rows.isKnown(entry) ? this.#rows.save(entry) : undefined
  }

  /** Also for a write that was made directly. */
  acknowledged(entry: Entry, outcome: PutOutcome, wasSent: boolean): void {
    const { dot, stamp, wallTime } = outcome
    if (dot === undefined) return
    const isRepeated = wallTime === 0
    // A write with a fresh id has only met two coordinators.
    if (isRepeated && !wasSent && entry.hasCallersId) this.#takeSeenOfFirstAttempt(entry)
    const receipt = new Receipt(dot, stamp, isRepeated ? hybridTime(entry.madeAtMs, []) : wallTime)
    receipt.isRepeated = isRepeated
    entry.mayBeOtherAttempt = isRepeated && entry.isUpdate
    const isHere = this.#parts.protocol.holds(entry.key)
    this.#file(entry, receipt, outcome, isHere)
    const w = Math.min(outcome.w, Math.max(outcome.n, 1))
    const told: PutOutcome = this.isDevice
      ? { ...outcome, status: 'ok', w, wallTime: wasSent ? receipt.wallTime : wallTime }
      : outcome
    if (this.isDevice) this.#callers.acknowledged(entry, told)
    // The owners know such a write only as one that another has superseded.
    if (isProvisional(dot)) return this.#remove(entry)
    this.#passOn(entry, told)
    if (!isRepeated && (entry.isKept || !isHere))
      this.view?.confirm(entry.key, entry.recordWith(receipt))
    if (entry.stage === 'held') this.#sender.wake(entry.name, false)
    else if (isRepeated && this.isDevice) this.#sender.doubt(entry)
    this.#changed(entry)
    trim(this.entries, this.isDevice, this.#forget)
  }

  /**
   * A caller's retry may have a newer context than the attempt that was written. Only an entry of
   * that attempt knows what it had seen.
   */
  #takeSeenOfFirstAttempt(retry: Entry): void {
    const first = this.entries
      .of(retry.name)
      .find(other => other.request === retry.request && other.receipt !== undefined)
    retry.seen = first?.seen ?? nothingSeen
    retry.follows = first?.follows ?? []
    // Without that, the write would stand beside the value that it has replaced. So it stays out of
    // the view until it is read back, unless a screen has shown it already.
    const unknown = this.entries.contains(retry) ? undefined : emptyRecord
    this.entries.show(retry, first === undefined ? unknown : first.readBack)
  }

  /**
   * Makes an acknowledged entry held or delivered. `isHere` is true if the replica here has its
   * key.
   */
  #file(
    entry: Entry,
    receipt: Receipt,
    { durable, acknowledged }: PutOutcome,
    isHere: boolean
  ): void {
    const { protocol, options } = this.#parts
    // The heartbeats of a room are worth nothing a moment later.
    const isAtRisk = !options.durable && !isRoomKey(entry.key)
    const stage = isAtRisk && !durable && hasServers(this.#parts) ? 'held' : 'delivered'
    entry.receipt = receipt
    entry.isKept = isAtRisk && this.isDevice && !(isHere && acknowledged.includes(protocol.peerId))
    date(this.#parts, receipt, entry.isKept)
    if (this.entries.contains(entry)) return this.entries.move(entry, stage)
    entry.stage = stage
    this.entries.add(entry)
  }

  /**
   * A value contains the edits before it. So the entries that have seen a refused one are refused
   * too, and stand for it from now on.
   */
  refused(entry: Entry, reason: RefusalReason, outcome: PutOutcome | undefined): void {
    if (!this.entries.contains(entry) || entry.stage !== 'waiting') return
    const later = this.#followersOf(entry)
    for (const follower of later) {
      follower.mayBeStored ||= entry.mayBeStored
      follower.isAccepted ||= entry.isAccepted
    }
    const [heir] = later
    if (heir !== undefined) {
      this.#replace(entry, heir)
      for (const follower of later) this.refused(follower, reason, outcome)
      return
    }
    const failure = outcome ?? unasked(this.#parts, entry, reason)
    if (!entry.isAccepted) return this.#withdraw(entry, failure)
    entry.reason = reason
    this.entries.move(entry, 'refused')
    this.#changed(entry)
    // These callers' writes are kept with the accepted ones, and may be retried with them.
    for (const { request, resolve } of this.#callers.take(entry))
      resolve({ ...failure, request, mayHaveHappened: true })
    const { events, options, metrics } = this.#parts
    const error = reasonOf(entry)
    metrics.count('outbox.refused')
    options.logger.warn('a write was refused after its call had resolved: see peer.refused()', {
      code: error.code
    })
    events.emit('write:refused', { id: idOf(entry), key: entry.key.slice(), ...error })
    this.onNews?.()
  }

  postponed(entry: Entry, outcome: PutOutcome | undefined): void {
    if (!this.entries.contains(entry) || entry.stage !== 'waiting') return
    // While only its own callers rely on a write, they learn of a full or broken server as they
    // would without an outbox.
    const isAnswer =
      outcome !== undefined && outcome.status !== 'quorum' && outcome.status !== 'overloaded'
    const isReliedOn = entry.isAccepted || this.isEnding || this.#followersOf(entry).length > 0
    if (isAnswer && outcome.status !== 'forbidden' && !isReliedOn)
      return this.#withdraw(entry, outcome)
    if (isAnswer)
      this.#parts.options.logger.warn(
        'the owners cannot take a write at the moment; it is tried again',
        { status: outcome.status }
      )
    for (const each of this.entries.of(entry.name)) this.#callers.letDown(each)
  }

  delivered(entry: Entry): void {
    this.entries.move(entry, 'delivered')
    if (entry.isUnread) this.#sender.doubt(entry)
    this.#changed(entry)
    trim(this.entries, this.isDevice, this.#forget)
  }

  read(key: Uint8Array, { record, isHere }: GetOutcome): void {
    this.view?.applyAnswer(key, { record, isHere, hintedCopy: undefined })
  }

  found(entry: Entry, record: WholeRecord): void {
    if (entry.stage === 'delivered') this.#echoed(entry, record)
  }

  missing(entry: Entry): void {
    if (entry.stage === 'delivered' && this.#isGone(entry)) return this.#remove(entry)
    // Without a row it is no last copy, and it leaves the view by itself.
    if (entry.stage === 'delivered' && !entry.isKept && entry.receipt?.isRepeated === true) return
    entry.wasMissed = true
    this.#parts.metrics.count('outbox.resent')
    entry.receipt = undefined
    this.entries.show(entry, undefined)
    entry.mayBeStored = true
    entry.isAccepted = true
    this.entries.move(entry, 'waiting')
    this.#changed(entry)
  }

  /**
   * True for a delivered entry that a read lacks because it was deleted, and its tombstone reaped.
   * Owners that knew a repeated write may also have lost it since. Only sending it once more tells:
   * then they write it anew, or still know it.
   */
  #isGone(entry: Entry): boolean {
    if (isOutlived(this.#parts, entry)) return true
    return (
      entry.receipt?.isRepeated === true &&
      (entry.wasMissed || !entry.isKept) &&
      !isJustMade(this.#parts, entry)
    )
  }

  /**
   * Gives an acknowledged write's dot to the entries that have seen it, and lets go of those that
   * it has seen.
   */
  #passOn(entry: Entry, outcome: PutOutcome): void {
    const others = this.entries.of(entry.name)
    if (others.length === 1) return
    for (const other of others) {
      if (other === entry) continue
      if (other.stage === 'waiting' && other.number > entry.number && other.hasSeen(entry)) {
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

  /**
   * `later` has seen `earlier`, and takes its place. It has its own request id, so it is never
   * taken for a retry of `earlier`.
   */
  #replace(earlier: Entry, later: Entry): void {
    if (earlier.receipt === undefined) later.isAccepted ||= earlier.isAccepted
    this.entries.remove(earlier)
    this.#rows.replace(earlier, later)
    this.#callers.pass(earlier, later)
  }

  #followersOf(entry: Entry): readonly Entry[] {
    return this.entries
      .of(entry.name)
      .filter(
        other => other.stage === 'waiting' && other.number > entry.number && other.hasSeen(entry)
      )
  }

  /**
   * Takes out a write that nobody relies on. Its callers hear of the failure only when no reload
   * can send it any more.
   */
  #withdraw(entry: Entry, failure: PutOutcome): void {
    const callers = this.#callers.take(entry)
    this.#remove(entry)
    entry.stage = 'refused'
    void this.#rows.save(entry).then(() => {
      const mayHaveHappened = entry.mayBeStored || this.#rows.isKnown(entry)
      for (const { request, resolve } of callers) resolve({ ...failure, request, mayHaveHappened })
    })
  }

  /**
   * Neither the disk nor the network has taken an entry. Those that it was to replace take their
   * place again.
   */
  #notStored(entry: Entry, { code, message }: StoreError): void {
    const restored = this.#rows.takeReplaced(entry).filter(earlier => this.#rows.isStored(earlier))
    // A draft of the write goes on in its place.
    const isDrafted = restored.some(({ isDraft }) => isDraft)
    const isInDoubt = entry.mayBeStored || isDrafted || this.#followersOf(entry).length > 0
    for (const caller of this.#callers.take(entry)) {
      const details = { requestId: caller.request }
      if (caller.stored === true) caller.resolve(this.#storedHere(caller))
      else
        caller.reject(
          new StoreError(code, message, { outcome: isInDoubt ? 'indeterminate' : 'none', details })
        )
    }
    if (this.#rows.isStored(entry)) return
    for (const earlier of restored) {
      earlier.isAccepted = true
      this.entries.add(earlier)
    }
    this.#remove(entry)
    entry.stage = 'refused'
    this.#sender.wake(entry.name, false)
  }

  #takeUp(entry: Entry): void {
    entry.reason = undefined
    this.entries.move(entry, 'waiting')
    this.#show(entry)
    this.onNews?.()
  }

  #remove(entry: Entry): void {
    this.entries.remove(entry)
    this.#changed(entry)
  }

  #changed(entry: Entry): void {
    if (this.#sender.isStreaming && this.entries.contains(entry)) this.#rows.updateLater(entry)
    else this.#rows.update(entry)
    this.#show(entry)
    if (!this.#parts.options.durable && this.entries.at.waiting.size === 0) this.onNews?.()
  }

  #show(entry: Entry): void {
    this.view?.changed(entry.key)
    this.offlineKeys.update(entry)
  }

  #written(entry: Entry, failure: StoreError | undefined): void {
    const { driver, events } = this.#parts
    if (failure !== undefined) driver.checkGone(failure)
    if (failure?.code === 'ERR_QUOTA' && entry.stage === 'waiting')
      events.emit('storage:full', {
        message: 'The storage is full: writes are refused until something is deleted.'
      })
    this.#callers.stored(entry, this.#rows.isStored(entry) ? undefined : failure)
  }

  /** The confirmed state has such a write, so the view does not change. */
  readonly #forget = (entry: Entry): void => {
    this.entries.remove(entry)
    this.#rows.update(entry)
  }

  #storedHere({
    entry,
    request,
    options
  }: Pick<Caller, 'entry' | 'request' | 'options'>): PutOutcome {
    return storedHere(this.#parts, this.entries, entry, request, options.w)
  }
}
