/**
 * Executes an update, which is a read-modify-write. The tabs of a site share one peer, and this
 * file runs in the leader, the tab that runs that peer. The app's function, which computes the new
 * value, stays in the *calling tab*. So the leader sends that tab the key's siblings and a *plan*,
 * which is all of the write but its value. The tab answers with the whole write, and the leader
 * writes it. That exchange is a *round*. If the leader closes meanwhile, the calling tab can give
 * the next leader the very same write, so the update counts once.
 *
 * An update has these steps:
 *
 * 1. If the call is a retry, and the outbox has its first attempt, answer from there.
 * 2. Read the key (`edit-basis.ts`). If its record has the first attempt, the app's function is not
 *    run again.
 * 3. Run a round.
 * 4. While concurrent writes leave siblings, run further rounds to merge them.
 *
 * A collection's put of a new entry skips step 2 if it can. It is sent on the condition that the key
 * is absent, and the owners that acknowledge it stand in for those that a read would have asked.
 *
 * Step 2 may wait for the owners, and Ada may close her page during that wait. Two things keep her
 * edit from being lost:
 *
 * - A *draft* is a provisional write that is stored in the outbox during the wait. The real write
 *   replaces it. The draft is sent only if the page ends before the real write is made.
 * - An *offer* is an early round, made of the local view, which the calling tab keeps in case its
 *   page ends (`UpdateRound.standIn`).
 *
 * A *shown* edit is one that the calling tab has put on its screen before it made the call. A
 * *hurried* edit has stopped waiting for the owners, and is applied to the local view. `seen` is a
 * write's causal context. `CallerGone` is the error for a calling tab that has closed.
 */
import { equalBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { withoutValue, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { folded, retryIdOf } from '../../../dynamo/core/request-names.ts'
import { storedRequest } from '../../../dynamo/core/stored-request.ts'
import { indeterminateEditsMax } from '../../../dynamo/core/limits.ts'
import { withoutDots } from '../../../dynamo/core/versions/causal-context.ts'
import { compareDots } from '../../../dynamo/core/versions/dot.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import {
  emptyRecord,
  maximalSiblings,
  nothingSeen,
  type Seen,
  type SupersededWrite,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { rewriteMarkers, type YieldsTo } from '../../../dynamo/core/versions/rewrites.ts'
import { shortened } from '../../../dynamo/core/versions/put-beginning.ts'
import type { ExpiryIntent } from '../../../dynamo/core/versions/put-expiry.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { PutResult, SiblingInfo } from '../../api/requests.ts'
import { mustBeMet, type CheckedRequestOptions } from '../../engine/input/options.ts'
import { pause } from '../../support/pause.ts'
import type { OutboxEntry, Provenance, Write } from '../outbox/entry.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { withUndotted } from '../outbox/provisional.ts'
import { CallerGone } from '../../engine/runtime/caller-gone.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { withoutMissedMove } from './departures.ts'
import type { EditBasis, ShownDraft, WaitPolicy } from './edit-basis.ts'
import type { Reading, Reads } from './reads.ts'
import { earlierUpdate } from './retries.ts'
import type { Run } from '../../engine/driver/run.ts'
import {
  deleteResult,
  expiryIntentOf,
  mustBeRead,
  seenForPut,
  seenIn,
  seenRendered,
  siblingsOf,
  writeResult
} from './sealed-results.ts'
import { NewEntries } from './new-entries.ts'
import type { KeyLock } from './key-locks.ts'
import { isRepetition, type WriteDependencies, type Writes } from './write.ts'

/** Times that `update` reads and merges again while other writers keep adding siblings. */
const updateRoundsMax = 8
/** Making a larger value fills a task, so it is written in the next. */
const bytesWithoutPauseMax = 256 * 1024

/** All of an update's write but its value. */
export interface WritePlan extends Provenance {
  readonly seen: Seen
  /**
   * The stored siblings that callers do not see. A retried write may be stored under two dots, and
   * a write that is to spare it must cover neither.
   */
  readonly hidden?: readonly SupersededWrite[] | undefined
  readonly requestId: RequestId
  readonly expiresAtMs: number
}

/** What the running peer gives the caller to decide on a value: the siblings and the plan. */
export interface UpdateRound {
  readonly siblings: readonly SiblingInfo[]
  readonly plan: WritePlan
  /** True if the siblings are from a cached copy. */
  readonly isKept?: boolean
  /**
   * For a collection's put: the siblings of the device's local copy, as they were before the owners
   * answered with `siblings`. It has no value if the key is known to be absent, and is `undefined`
   * if the device knows nothing of the key.
   */
  readonly copy?: readonly SiblingInfo[] | undefined
  /**
   * True if this key is an entry that is being moved, and the move will leave a *forwarding
   * address*, a further write that says where the entry has gone.
   */
  readonly leavesAddress?: boolean
  /**
   * The owners have not answered yet. The write of this round is only stored, in case the page ends
   * before the real round.
   */
  readonly isDraft?: boolean
  /**
   * True for a draft that takes the key to be absent, and is written only if that is so. An answer
   * without a value declines.
   */
  readonly isGuess?: true
  /**
   * If set, the round is an *offer*, whose answer is ignored: the owners have not answered yet, and
   * the calling tab keeps the round in case its page ends (`tabs/carried-updates.ts`).
   *
   * Say that Ada increments a counter three times, and closes her page before the owners answer.
   * Her tab then runs the three functions in a row, and each must get the result of the one before
   * as the key's only sibling. `standIn` is the template for that sibling, into which the tab puts
   * each result. Its request id is empty, because an intermediate result is no write of its own.
   */
  readonly standIn?: SiblingInfo | undefined
}

export interface PlannedWrite extends WritePlan {
  /** `undefined` deletes. */
  readonly value: Uint8Array | undefined
  /**
   * True if every reader merges the key's siblings, so that a further round would only tidy them
   * up.
   */
  readonly isMergedByReaders?: boolean
  /** Only for a write that changes no value (`dynamo/core/versions/rewrites.ts`). */
  readonly yieldsTo?: YieldsTo | undefined
  /** For an undo, and for a write of a batch, whose call has no expiry in its options. */
  readonly expiryIntent?: ExpiryIntent | undefined
}

/**
 * An edit that the calling tab has already computed and put on its screen. If that tab closes
 * before its round, this value is written unchanged.
 */
export interface ShownEdit {
  readonly value: Uint8Array
  /** The values to which the tab has applied the edit. */
  readonly base: readonly (Uint8Array | undefined)[]
  readonly expiresAtMs: number
  /**
   * The calling tab chooses this id (`tabs/carrier.ts`), so that the tab can repeat the call as a
   * retry if it comes back.
   */
  readonly requestId?: RequestId
}

/** An update as its caller has asked for it. */
export interface UpdateCall {
  /** May answer with the plan of an earlier attempt, to repeat exactly that write. */
  readonly decide: (round: UpdateRound) => Promise<PlannedWrite>
  /**
   * When the read waits for the owners (`edit-basis.ts`). If too few owners answer, the update
   * fails with `'always'`, or if the caller insists on the read quorum. Otherwise it goes on with
   * what is known, and an unknown key counts as absent.
   */
  readonly waitPolicy: WaitPolicy
  /** True if the calling tab wants an offer (`UpdateRound.standIn`) when the owners are slow. */
  readonly takesOffer: boolean
  readonly shown: ShownEdit | undefined
  readonly shownDraft?: ShownDraft | undefined
}

export class Updates {
  readonly #run: Run
  readonly #reads: Reads
  readonly #basis: EditBasis
  readonly #outbox: Outbox
  readonly #writes: Writes
  readonly #newEntries: NewEntries
  /**
   * The writes that have failed with an unknown outcome, so that the owners may have stored them. A
   * retry must send the same bytes. The outbox cannot supply those for a write that was sent
   * directly, without entering the outbox.
   */
  readonly #indeterminateWrites = new RecentMap<string, PlannedWrite>(indeterminateEditsMax)

  constructor({ run, reads, basis, outbox }: WriteDependencies, writes: Writes) {
    this.#run = run
    this.#reads = reads
    this.#basis = basis
    this.#outbox = outbox
    this.#writes = writes
    this.#newEntries = new NewEntries(run, outbox)
  }

  /**
   * Runs under the key's lock. A device releases the lock as soon as the write is in the outbox, so
   * typing does not wait for round trips.
   */
  async run(
    key: Uint8Array,
    update: UpdateCall,
    request: CheckedRequestOptions,
    lock: KeyLock
  ): Promise<PutResult> {
    const retried = this.#retryInOutbox(key, request, lock)
    if (retried !== undefined) return retried
    return isPutCall(update) && this.#newEntries.isLikely(key, request)
      ? this.#putAsNew(key, update, request, lock)
      : this.#readAndWrite(key, update, request, lock)
  }

  /** Sends the draft of a put as a conditional put. Only if the key turns out to exist is it read. */
  async #putAsNew(
    key: Uint8Array,
    update: UpdateCall,
    request: CheckedRequestOptions,
    lock: KeyLock
  ): Promise<PutResult> {
    this.#run.tickets?.mustGrant('read', key)
    const plan = this.#plan({ record: emptyRecord }, [], request)
    // An error may be due to the guess. If it is not, the round after the read throws it again.
    const write = await update
      .decide({ siblings: [], plan, isDraft: true, isGuess: true })
      .catch(() => undefined)
    if (write?.value === undefined) return this.#readAndWrite(key, update, request, lock)
    const { value, requestId: firstId, expiresAtMs } = write
    const seen = this.#seenBy(write, request)
    let written: PutOutcome
    try {
      const origin = { firstId, isConditional: true }
      written = await this.#writes.put(key, seen, value, { ...request, expiresAtMs }, origin)
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_CONFLICT') throw error
      if (error.outcome === 'none') return this.#readAndWrite(key, update, request, lock)
      // A silent coordinator may have stored the draft before another one refused it.
      const shownDraft = { requests: () => [storedRequest(firstId, value)], drop: () => undefined }
      return this.#readAndWrite(key, { ...update, shownDraft }, request, lock).catch(
        throwAsIndeterminate
      )
    }
    const result = writeResult(this.#run, key, seen, written)
    if (written.isAlone && written.wallTime > 0) return result
    // The coordinator may have been the one owner that lacks the entry, which the put must replace.
    try {
      const reading = await this.#reads.readForEdit(key, request)
      const requests = maximalSiblings(reading.record).map(sibling => sibling.request)
      if (requests.length < 2 || !requests.includes(written.request)) return result
      return await this.#runRound(key, reading, update, request, lock)
    } catch (error) {
      // The put was acknowledged. The next reader merges the siblings.
      if (isStoreError(error)) return result
      throw error
    }
  }

  async #readAndWrite(
    key: Uint8Array,
    update: UpdateCall,
    request: CheckedRequestOptions,
    lock: KeyLock
  ): Promise<PutResult> {
    // The value of a put does not depend on the read, so it can be stored as a draft meanwhile.
    const isPut = isPutCall(update)
    // An edit that is on the screen already must not wait for the read to learn of a missing grant.
    const isOnScreen = ['if-known', 'drafted'].includes(update.waitPolicy)
    if (isOnScreen) this.#run.tickets?.mustGrant('write', key)
    // A put also shows its caller the device's local copy (`UpdateRound.copy`). That copy is read
    // first, because the owners' answer replaces it.
    const staleCopy = isPut ? this.#basis.staleCopy(key, request) : undefined
    const read = this.#basis.read(key, request, update.waitPolicy)
    const draft = isPut
      ? await this.#basis.draft(key, request, read, local =>
          this.#draftWrite(key, local, update, request)
        )
      : undefined
    // Only the owners can tell whether an update with a request id is a retry, so such an update
    // gets no offer. If its page ends, it is merely hurried (`edit-basis.ts`).
    if (update.takesOffer && request.requestId === undefined)
      this.#offer(key, read, update, request).catch(() => undefined)
    let isMergedByReaders = false
    const decide = async (round: UpdateRound): Promise<PlannedWrite> => {
      const copy = draft === undefined && staleCopy !== undefined ? await staleCopy : undefined
      const write = await update.decide(copy === undefined ? round : { ...round, copy })
      isMergedByReaders = write.isMergedByReaders === true
      return write
    }
    let written: PutResult
    try {
      const reading = await read
      if (isPut) this.#newEntries.found(key, reading.record.siblings.length > 0)
      const repeated = this.#retryInRecord(key, reading, request, lock)
      if (repeated !== undefined) return await repeated
      // The draft may yet be sent: the next leading tab finds it, and a backup has it. So the write
      // is made on top of the draft, and supersedes it. Otherwise a counter would count both.
      const basis =
        draft === undefined ? reading : { ...reading, record: draft.onTopOf(reading.record) }
      written = await this.#runRound(key, basis, { ...update, decide }, request, lock, draft)
    } catch (error) {
      // The calling tab has closed before it gave the real write, so the draft is sent instead.
      if (draft !== undefined && error instanceof CallerGone) this.#outbox.drafts.enter(draft)
      throw error
    } finally {
      if (draft !== undefined) await this.#basis.endDraft(draft, request)
    }
    // If readers merge the siblings themselves, a further round would only tidy them up. On a
    // device that write may be sent hours later. If Ben has deleted the item meanwhile, Ada's
    // tidying would bring it back, although nobody has edited it.
    if (isMergedByReaders && this.#outbox.takes(key, request)) return written
    return this.#mergeSiblings(key, update, request, lock, written)
  }

  /** Runs further rounds while concurrent writes leave siblings beside the `first` write. */
  async #mergeSiblings(
    key: Uint8Array,
    update: UpdateCall,
    request: CheckedRequestOptions,
    lock: KeyLock,
    first: PutResult
  ): Promise<PutResult> {
    let written = first
    for (let round = 2; written.siblings > 1 && round <= updateRoundsMax; round++) {
      this.#run.metrics.count('update.conflict')
      try {
        const merged = await this.#runMergeRound(key, update, request, lock)
        if (merged === undefined) return written
        written = merged
      } catch (error) {
        // The update's own write was acknowledged. The next reader merges the remaining siblings.
        if (isStoreError(error)) return written
        throw error
      }
    }
    return written
  }

  /**
   * Stores a draft of an edit that the calling tab has on its screen already, while the edit waits
   * for its lock and for the owners. `isBehind` is true if another call holds the key's lock.
   */
  draftShown(
    key: Uint8Array,
    shown: ShownEdit,
    request: CheckedRequestOptions,
    isBehind: boolean
  ): ShownDraft {
    return this.#basis.draftShown(key, request, shown.base, isBehind, ({ record }) => {
      const requestId = this.#writes.nextRequest()
      const write = { ...this.#asShown(shown, record, requestId), eventTag: request.eventTag }
      return plannedAsWrite(key, { ...write, seen: this.#seenBy(write, request) }, false)
    })
  }

  /**
   * Makes the draft of a write. The real write is made afterwards, because it must replace what the
   * owners have.
   */
  async #draftWrite(
    key: Uint8Array,
    local: Reading,
    { decide }: UpdateCall,
    request: CheckedRequestOptions
  ): Promise<Write> {
    const siblings = siblingsOf(this.#run, local.record)
    const write = await decide({
      siblings,
      plan: this.#plan(local, siblings, request),
      copy: local.status === 'ok' && !request.named.includes('r') ? siblings : undefined,
      isDraft: true
    })
    const seen = this.#seenBy(write, request)
    return plannedAsWrite(key, { ...write, seen }, request.requestId !== undefined)
  }

  /** The context that a write sends. */
  #seenBy(write: PlannedWrite, request: CheckedRequestOptions): Seen {
    const { seen, value, expiresAtMs, expiryIntent } = write
    if (value === undefined) return seen
    return seenForPut(this.#run, seen, expiresAtMs, expiryIntent ?? expiryIntentOf(request, 'kept'))
  }

  /**
   * If the owners are slow, gives the calling tab a round that is made of the local view. See
   * `UpdateRound.standIn`.
   */
  async #offer(
    key: Uint8Array,
    read: Promise<Reading>,
    { decide }: UpdateCall,
    request: CheckedRequestOptions
  ): Promise<void> {
    const local = mustBeMet(request, 'r')
      ? undefined
      : await this.#basis.localIfSlow(key, request, read)
    if (local?.status !== 'ok') return
    const siblings = siblingsOf(this.#run, local.record)
    const plan = this.#plan(local, siblings, request)
    // The stand-in is the sibling that the planned write would make, with an empty value.
    const planned = this.#outbox.maker.entryOf(
      plannedAsWrite(key, { ...plan, value: new Uint8Array(0) }, false)
    )
    const [standIn] = siblingsOf(this.#run, planned.onTopOf(local.record))
    if (standIn !== undefined)
      await decide({ siblings, plan, isKept: true, standIn: { ...standIn, requestId: '' } })
  }

  #plan(
    { record }: Pick<Reading, 'record'>,
    siblings: readonly SiblingInfo[],
    { requestId, expiresAtMs, rendered, eventTag }: CheckedRequestOptions
  ): WritePlan {
    return {
      seen: seenIn(this.#run, record, seenRendered(rendered)),
      hidden: hiddenIn(record, siblings),
      requestId: requestId ?? this.#writes.nextRequest(),
      expiresAtMs: expiresAtMs ?? keptExpiryMs(siblings),
      base: baseOf(this.#run, siblings),
      eventTag
    }
  }

  /**
   * Runs a further round, which merges the siblings. Resolves to `undefined` if a later write has
   * merged them already.
   */
  async #runMergeRound(
    key: Uint8Array,
    firstUpdate: UpdateCall,
    firstRequest: CheckedRequestOptions,
    lock: KeyLock
  ): Promise<PutResult | undefined> {
    // The merge is a write of its own. It takes over nothing that identifies the caller's write,
    // and keeps the expiry of the siblings.
    const update = { ...firstUpdate, shown: undefined, shownDraft: undefined }
    const request = {
      ...firstRequest,
      requestId: undefined,
      expiresAtMs: undefined,
      omitsExpiry: undefined,
      eventTag: undefined,
      call: undefined
    }
    // If the lock was released, another write of this key may have merged the siblings meanwhile.
    const wasReleased = await lock.reacquire()
    const reading = await this.#reads.read(key, request)
    // If a codec's value has missed a move, the move's tombstone is left beside it on purpose, so
    // that readers learn of the move (`departures.ts`). That tombstone is no sibling to merge.
    const mergeable = withoutMissedMove(reading.record)
    return (wasReleased || mergeable !== reading.record) && maximalSiblings(mergeable).length < 2
      ? undefined
      : this.#runRound(key, reading, update, request, lock)
  }

  /**
   * Answers the retry of a write that the outbox has. Running the caller's function again would
   * count it twice.
   */
  #retryInOutbox(
    key: Uint8Array,
    request: CheckedRequestOptions,
    lock: KeyLock
  ): Promise<PutResult> | undefined {
    const { requestId } = request
    if (requestId === undefined || !this.#outbox.takes(key, request)) return undefined
    const name = withoutValue(folded(requestId))
    const outcome = this.#outbox.retried.retryOfUpdate(
      key,
      stored => stored === requestId || withoutValue(stored) === name,
      request
    )
    if (outcome === undefined) return undefined
    lock.release()
    return this.#writes
      .answer(key, outcome, request)
      .then(written => writeResult(this.#run, key, nothingSeen, written))
  }

  /**
   * Handles a retry of an update that the key's record already has. `current` is the sibling that
   * contains the first attempt: that attempt itself, or a later value that was built on it. The
   * first attempt may have missed its write quorum, so `current` is written again, unchanged.
   * Returns `undefined` if the call is no retry.
   */
  #retryInRecord(
    key: Uint8Array,
    { record, confirmed }: Reading,
    request: CheckedRequestOptions,
    lock: KeyLock
  ): Promise<PutResult> | undefined {
    if (request.requestId === undefined) return undefined
    const { members } = this.#run.protocol
    // A retry is recognised by its request id, which a later sibling lists among its superseded
    // writes. The local view's `record` may come from a change feed, which leaves out those lists,
    // so the `confirmed` record is searched too.
    const earlier =
      earlierUpdate(record, request.requestId, members) ??
      earlierUpdate(confirmed, request.requestId, members)
    // The record lacks the update. If an earlier attempt has an unknown outcome, exactly that write
    // is sent again. Otherwise this is no retry.
    if (earlier?.current === undefined) {
      const indeterminateWrite = this.#indeterminateWrites.get(attemptKey(key, request.requestId))
      return (
        indeterminateWrite && this.#write(key, indeterminateWrite, request, request.requestId, lock)
      )
    }
    const { current, dot } = earlier
    // The coordinator may lack `current`, and then stores it as a new write. It must supersede only
    // what its original writer had seen, and not what this read has found beside it.
    const seen = { ...nothingSeen, writes: shortened(current.superseded) }
    const retry = {
      ...request,
      requestId: retryIdOf(current.request),
      expiresAtMs: current.expiresAtMs
    }
    const ownWrite = current.superseded.find(write => compareDots(write.dot, dot) === 0)
    // The current value may be a later one, which the caller has not seen. So the context that it
    // gets back covers its own write only.
    return this.#writes
      .put(key, seen, current.value, retry, { entered: lock.release })
      .then(written =>
        writeResult(this.#run, key, ownWrite === undefined ? seen : nothingSeen, {
          ...written,
          ...ownWrite
        })
      )
  }

  /**
   * Runs one *round*: the caller decides on a value for the siblings in `reading`, and that value
   * is written.
   */
  async #runRound(
    key: Uint8Array,
    reading: Reading,
    update: UpdateCall,
    request: CheckedRequestOptions,
    lock: KeyLock,
    draft?: OutboxEntry
  ): Promise<PutResult> {
    // The status `'quorum'` says that too few owners have answered. Unless the caller insists on
    // them, the edit is then made to what is known, and the read does not fail.
    const isKeyUnknown =
      update.waitPolicy !== 'always' && reading.status === 'quorum' && !mustBeMet(request, 'r')
    if (!isKeyUnknown) mustBeRead(this.#run, key, reading, request)
    const siblings = siblingsOf(this.#run, reading.record)
    const { shown } = update
    const plan = this.#plan(
      reading,
      siblings,
      shown?.requestId === undefined ? request : { ...request, requestId: shown.requestId }
    )
    const unsent = this.#outbox.entries.ofKey(key).filter(({ stage }) => stage === 'waiting')
    let write: PlannedWrite
    try {
      write = await update.decide({ siblings, plan, isKept: reading.from !== 'owners' })
    } catch (error) {
      // If the calling tab has closed, the value from its screen is written. That is not needed if
      // there is a draft, because `run` then has the draft sent.
      if (!(error instanceof CallerGone) || shown === undefined || draft !== undefined) throw error
      write = this.#asShown(shown, reading.record, plan.requestId)
    }
    // An edit that is on the screen, or hurried, must reach the disk before its page may end.
    const isLarge = (write.value?.length ?? 0) > bytesWithoutPauseMax
    if (isLarge && shown === undefined && !this.#basis.isHurried(key, request))
      await pause(this.#run.clock, 0)
    // An earlier edit failed while the caller's function ran. The new value contains that edit, so
    // writing it would save what the user has just been told was not saved.
    if (unsent.some(({ stage }) => stage === 'refused' || stage === 'withdrawn'))
      throw madeToFailedEdit()
    write = withShownEdit(withRewriteMarkers(write, plan, reading), update, siblings)
    // The calling tab may answer with the write of an earlier attempt, which has a request id other
    // than the plan's. That write is sent as a retry.
    const retryId = write.requestId === plan.requestId ? request.requestId : write.requestId
    return this.#write(key, write, request, retryId, lock, draft)
  }

  /**
   * Makes a write of the value on the calling tab's screen, without asking that tab. It serves as a
   * draft, or as the real write if the tab has closed. Only the tab has the function that merges.
   * So the write does not supersede the values that the tab had not seen, and readers merge them.
   */
  #asShown(
    { value, base, expiresAtMs }: ShownEdit,
    record: WholeRecord,
    requestId: RequestId
  ): PlannedWrite {
    const isSeen = (other: Uint8Array): boolean =>
      base.some(seen => seen !== undefined && equalBytes(seen, other))
    const unseenRequests = maximalSiblings(record).flatMap(({ value, request }) =>
      value !== undefined && !isSeen(value) ? request : []
    )
    const unseen = record.siblings.filter(({ request }) => unseenRequests.includes(request))
    const dots = unseen.map(({ dot }) => dot)
    const siblings = record.siblings.filter(sibling => !unseen.includes(sibling))
    return {
      seen: seenIn(this.#run, { context: withoutDots(record.context, dots), siblings }),
      requestId,
      value,
      expiresAtMs,
      base: baseOf(
        this.#run,
        maximalSiblings(record).map(each => ({ value: each.value, expiresAt: each.expiresAtMs }))
      ),
      // `isStep` says that the app's rules allow this write only after the key's earlier writes,
      // and not in place of them. Only the closed tab knew whether that is so, so it is assumed.
      isStep: true
    }
  }

  /** Puts the write of a round. If its outcome is unknown, the write is remembered for a retry. */
  async #write(
    key: Uint8Array,
    write: PlannedWrite,
    request: CheckedRequestOptions,
    retryId: RequestId | undefined,
    lock: KeyLock,
    draft?: OutboxEntry
  ): Promise<PutResult> {
    const { value, requestId, expiresAtMs } = write
    const options = {
      ...request,
      requestId: retryId,
      // 0 means no expiry.
      expiresAtMs: value === undefined ? 0 : expiresAtMs
    }
    const seen = this.#seenBy(write, request)
    // `isEdit` says that the value was computed from a fresh read. Until such a write is
    // acknowledged, the next update of the key trusts the local view, and does not ask the owners
    // again. A hurried edit has not waited for its read, so it gives no reason for that trust.
    const isEdit = !this.#basis.isHurried(key, request)
    const origin = {
      isEdit,
      isUpdate: request.requestId !== undefined,
      firstId: requestId,
      draft,
      base: write.base,
      isStep: write.isStep,
      entered: lock.release
    }
    try {
      const written = await this.#writes.put(key, seen, value, options, origin)
      const result = value === undefined ? deleteResult : writeResult
      return result(this.#run, key, isRepetition(request, written) ? nothingSeen : seen, written)
    } catch (error) {
      if (isStoreError(error) && error.outcome !== 'none')
        this.#indeterminateWrites.set(attemptKey(key, requestId), write)
      throw error
    }
  }
}

/**
 * Returns the *base* of an edit, which is the values that the edit was applied to. If the servers
 * reject the write, the device may *rebase* it: the difference between the base and the new value
 * is the user's change, and that change is applied to the owners' present value. Only servers that
 * validate writes cause a rebase, so without those this returns `undefined`.
 */
export function baseOf({ tickets }: Run, siblings: Provenance['base']): Provenance['base'] {
  if (tickets?.isChecked !== true) return undefined
  return siblings?.map(({ value, expiresAt }) => ({ value, expiresAt }))
}

export function plannedAsWrite(
  key: Uint8Array,
  { seen, value, requestId, expiresAtMs, base, isStep, eventTag }: PlannedWrite,
  isUpdate: boolean
): Write {
  return {
    key,
    seen,
    value,
    request: storedRequest(requestId, value),
    isUpdate,
    base,
    isStep,
    eventTag,
    expiresAtMs: value === undefined ? 0 : expiresAtMs
  }
}

/**
 * Lets a rewrite name the writes that it restates, which are those of `reading`. A write with
 * another request id than the round's `plan` was made of an earlier reading, and gets no markers.
 */
export function withRewriteMarkers(
  write: PlannedWrite,
  plan: WritePlan | undefined,
  reading: Reading | undefined
): PlannedWrite {
  const { yieldsTo, requestId, value, seen } = write
  if (yieldsTo === undefined || reading === undefined || requestId !== plan?.requestId) return write
  const markers = rewriteMarkers(reading.record, storedRequest(requestId, value), yieldsTo)
  const { context, writes } = withUndotted(seen, markers)
  return { ...write, seen: { context, writes: shortened(writes) } }
}

/** Adds to a write what the calling tab has shown, and has stored as a draft, before the write. */
function withShownEdit(
  write: PlannedWrite,
  { shown, shownDraft }: UpdateCall,
  siblings: readonly SiblingInfo[]
): PlannedWrite {
  // The write may reach a server while its draft is still on the disk, where the next run would
  // find and send it. So the write names the draft's request ids as superseded.
  const seen = withUndotted(write.seen, shownDraft?.requests() ?? [])
  if (write.base === undefined || shown === undefined) return { ...write, seen }
  // A rebase takes the difference between `base` and the new value for the user's change. The
  // screen may have shown earlier edits that the owners have lost since. So the values from the
  // screen join the base, or a rebase would take those lost edits for part of this one.
  const expiresAt = keptExpiryMs(siblings) || undefined
  const shownBase = shown.base.map(value => ({ value, expiresAt }))
  return { ...write, seen, base: [...write.base, ...shownBase] }
}

/** A collection's `put` runs as an update with this wait policy. */
function isPutCall({ waitPolicy }: UpdateCall): boolean {
  return waitPolicy === 'if-known'
}

function throwAsIndeterminate(error: unknown): never {
  if (!isStoreError(error) || error.outcome !== 'none') throw error
  const message = 'The put has failed, but an earlier attempt of it may be stored: see the cause.'
  throw new StoreError(error.code, message, { outcome: 'indeterminate', cause: error })
}

function attemptKey(key: Uint8Array, id: RequestId): string {
  return folded(id) + toMapKey(key)
}

export function madeToFailedEdit(): StoreError {
  return new StoreError(
    'ERR_CONFLICT',
    'This edit was made on top of an earlier one, which has just failed. ' +
      'Nothing was written; try again.'
  )
}

/** The siblings of `record` that are not `shown` ({@link WritePlan.hidden}). */
export function hiddenIn(record: WholeRecord, shown: readonly SiblingInfo[]): WritePlan['hidden'] {
  if (record.siblings.length === shown.length) return undefined
  return record.siblings
    .filter(each => shown.every(({ dot }) => dot !== formatDot(each.dot)))
    .map(({ request, dot }) => ({ request, dot }))
}
