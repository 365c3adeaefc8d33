/**
 * The entry point of gets, puts, updates and deletes at the *running peer*, which is the peer in
 * the leading tab, or in a process without tabs. It admits the calls, orders a key's writes by a
 * lock where they need that, and counts the calls until they end. Their input has been checked.
 *
 * A write may hold its key's lock while it reads the current value from the owners. Say that Ada
 * edits the key again meanwhile. Her second edit is on the screen, but it cannot reach the disk
 * without the lock, so a reload would lose it. It therefore *hurries* the first edit, which stops
 * waiting for the owners, and uses the local view instead (`edit-basis.ts`).
 *
 * If the leading tab closes, the other tabs send their open calls again to the new leader. Such a
 * call is *repeated*, and the old leader may have executed it already.
 *
 * This file only wraps each call. `reads.ts`, `ranges.ts`, `write.ts`, `update.ts` and `batch.ts`
 * do the work. `#sync` is told of each write, so that `peer.sync()` can say `'saving'`. A *draft*
 * is an early version of a write, which is stored in the outbox but not sent
 * (`../outbox/drafts.ts`).
 */
import { openContext } from '../../../dynamo/core/versions/context-token.ts'
import { nothingSeen } from '../../../dynamo/core/versions/record.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { BatchResult } from '../../api/batch.ts'
import type { DeleteResult, GetResult, PutResult, RangeResult } from '../../api/requests.ts'
import {
  mustBeMet,
  type CheckedRange,
  type CheckedRequestOptions,
  type TabCall
} from '../../engine/input/options.ts'
import { withFirstAnswer } from './first-answer.ts'
import { Ranges } from './ranges.ts'
import type { Reads } from './reads.ts'
import { rangeError } from './results.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { SyncStates } from '../outbox/sync-state.ts'
import { Batches, type BatchCall } from './batch.ts'
import { EditBasis, type ShownDraft, unsavedMs } from './edit-basis.ts'
import { withRetryId } from './retries.ts'
import { KeyLocks, type KeyLock, type WaitLimits } from './key-locks.ts'
import { mustBeWritable, type Run } from '../../engine/driver/run.ts'
import type { LocalView } from '../local/local-view.ts'
import {
  deleteResult,
  rangeChange,
  readResult,
  expiryIntentOf,
  seenForPut,
  seenRendered,
  writeResult
} from './sealed-results.ts'
import { plannedAsWrite, Updates, type UpdateCall, type PlannedWrite } from './update.ts'
import { Writes, type PutOrigin } from './write.ts'
import { waitOf, type ContextToken } from '../../engine/input/call-input.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'

export interface RequestDependencies {
  readonly run: Run
  readonly view: LocalView
  readonly reads: Reads
  readonly outbox: Outbox
  readonly sync: SyncStates
  /** Called for each write whose call resolves. */
  readonly wrote: () => void
  /** Throws while the peer does not run. */
  readonly mustRun: () => void
}

export class Requests {
  readonly #run: Run
  readonly #outbox: Outbox
  readonly #sync: SyncStates
  readonly #mustRun: () => void
  readonly #locks: KeyLocks
  readonly #basis: EditBasis
  readonly #reads: Reads
  readonly #ranges: Ranges
  readonly #writes: Writes
  readonly #updates: Updates
  readonly #batches: Batches
  #hasWarnedOfQuorumGap = false

  constructor({ run, view, reads, outbox, sync, wrote, mustRun }: RequestDependencies) {
    const dependencies = {
      run,
      view,
      reads,
      outbox,
      wrote,
      basis: new EditBasis(run, reads, view, outbox)
    }
    this.#run = run
    this.#outbox = outbox
    this.#sync = sync
    this.#mustRun = mustRun
    this.#locks = new KeyLocks(run.clock)
    this.#basis = dependencies.basis
    this.#reads = reads
    this.#ranges = new Ranges(run, view, reads)
    this.#writes = new Writes(dependencies)
    this.#updates = new Updates(dependencies, this.#writes)
    this.#batches = new Batches(dependencies, this.#writes)
    this.#warnOfQuorumGap(run.options)
  }

  async get(key: Uint8Array, request: CheckedRequestOptions): Promise<GetResult> {
    this.#admit(request)
    this.#run.calls.began()
    try {
      const reading = await withFirstAnswer(
        this.#run,
        request,
        asked => this.#reads.read(key, asked),
        ({ status }) => status === 'ok'
      )
      return readResult(this.#run, key, reading, request)
    } finally {
      this.#run.calls.ended()
    }
  }

  async range(range: CheckedRange, request: CheckedRequestOptions): Promise<RangeResult> {
    this.#admit(request)
    this.#run.calls.began()
    try {
      const reading = await withFirstAnswer(
        this.#run,
        request,
        asked => this.#ranges.read(range, asked),
        ({ isWhole }) => isWhole
      )
      const { status, replied, r, n } = reading
      if (status !== 'ok') throw rangeError(replied, r, n, mustBeMet(request, 'r'))
      return { ...rangeChange(this.#run, reading), replied, r, n }
    } finally {
      this.#run.calls.ended()
    }
  }

  /** Without a `value`, this is a delete by a caller who has just read the key, and needs no read. */
  async put(
    key: Uint8Array,
    context: ContextToken,
    value: Uint8Array | undefined,
    request: CheckedRequestOptions
  ): Promise<PutResult> {
    const call = this.#sync.began([key])
    let isAdmitted = false
    try {
      this.#admitWrite(request)
      const read = openContext(this.#run.seal, key, context)
      const seen =
        value === undefined
          ? read
          : seenForPut(this.#run, read, request.expiresAtMs ?? 0, expiryIntentOf(request, 'none'))
      this.#run.calls.began()
      isAdmitted = true
      // A plain put reads nothing, and so usually needs no lock. It takes the lock if another call
      // holds it, because the writes of a key must enter the outbox in the order of their calls. A
      // repeated call takes it to check whether it was executed before.
      const needsLock =
        request.call?.isRepeated === true ||
        (this.#locks.isLocked(key) && this.#outbox.takes(key, request))
      const putUnderLock = (lock: KeyLock): Promise<PutOutcome> =>
        this.#writes.put(key, seen, value, request, { entered: lock.release })
      const written = needsLock
        ? this.#withLock(
            key,
            request,
            this.#deduplicated(key, request, outcome => outcome, putUnderLock)
          )
        : this.#writes.put(key, seen, value, request)
      return writeResult(this.#run, key, seen, await written)
    } catch (error) {
      this.#sync.failed({ key }, error)
      throw error
    } finally {
      this.#sync.ended(call)
      if (isAdmitted) this.#run.calls.ended()
    }
  }

  delete(
    key: Uint8Array,
    context: ContextToken,
    request: CheckedRequestOptions,
    found?: PutOrigin['found']
  ): Promise<DeleteResult> {
    return this.#runAdmittedEdit(key, request, false, () => {
      // `seen` is what the delete supersedes. In a server-rendered page, that is the writes which
      // the page has shown, and which this device may not have yet.
      const seen = seenRendered(request.rendered) ?? openContext(this.#run.seal, key, context)
      const remove = (lock?: KeyLock): Promise<DeleteResult> =>
        this.#writes.delete(key, seen, context === undefined, request, {
          found,
          ...(lock && { entered: lock.release })
        })
      const resultOfDuplicate = (outcome: PutOutcome, existed: boolean): DeleteResult => {
        const { durable, context } = deleteResult(this.#run, key, seen, outcome)
        return { existed, durable: durable || !existed, context }
      }
      // A forced delete removes whatever it reads, so it is a read-modify-write and needs the lock.
      // A repeated call takes the lock to check whether it was executed before. A delete that goes
      // through the outbox takes it even if nobody holds it. Unlike a put, a delete reads the key
      // first, and a later write must not enter the outbox ahead of it meanwhile.
      const needsLock =
        request.force || request.call?.isRepeated === true || this.#outbox.takes(key, request)
      return needsLock
        ? this.#withLock(key, request, this.#deduplicated(key, request, resultOfDuplicate, remove))
        : remove()
    })
  }

  update(key: Uint8Array, call: UpdateCall, request: CheckedRequestOptions): Promise<PutResult> {
    const releaseCommit = this.#sharesCommit(key, call) ? this.#outbox.expectWrite() : undefined
    const resultOfDuplicate = (outcome: PutOutcome): PutResult =>
      writeResult(this.#run, key, nothingSeen, outcome)
    let shownDraft: ShownDraft | undefined
    const runOnce = this.#deduplicated(key, request, resultOfDuplicate, lock =>
      this.#updates.run(key, { ...call, shownDraft }, request, lock)
    )
    const update = (lock: KeyLock): Promise<PutResult> => {
      const release = (): void => {
        shownDraft?.drop()
        releaseCommit?.()
        lock.release()
      }
      return runOnce({ ...lock, release })
    }
    // Takes the key's lock, and decides whether to hurry the earlier edit that holds it. A hurried
    // edit goes on without the owners' answer, and may build on a stale value. That risk is taken
    // only to save an update that is on the user's screen and not yet on the disk. The update's
    // `waitPolicy` tells which case this is:
    // - `'always'`: the user sees nothing of the update yet, so it just queues for the lock.
    // - `'drafted'`: the edit that her tab shows (`call.shown`) is stored as a draft. A reload
    //   cannot lose it then, so the update queues too, and without a timeout.
    // - With any other policy, `#withLock` hurries the earlier edit.
    const withLock = (): Promise<PutResult> => {
      if (call.waitPolicy === 'always') return this.#locks.run(key, waitOf(request), update)
      if (call.waitPolicy !== 'drafted') return this.#withLock(key, request, update)
      shownDraft =
        call.shown && this.#updates.draftShown(key, call.shown, request, this.#locks.isLocked(key))
      return this.#locks
        .run(key, { ...waitOf(request), timeoutMs: undefined }, update)
        .finally(shownDraft?.drop)
    }
    return this.#runAdmittedEdit(key, request, this.#locks.isLocked(key), withLock)
  }

  /**
   * True if this edit must go to the disk in the same commit as the edit that holds the key's lock.
   * Say that one click of Ada's makes two edits of a key, and she closes the page at once. The page
   * may live long enough for one commit, but not for two. So if her tab has put the second edit on
   * the screen already (`shown`), the commit of the first waits for the second to enter the outbox.
   * A `'drafted'` edit is saved by its draft instead.
   */
  #sharesCommit(key: Uint8Array, { shown, waitPolicy }: UpdateCall): boolean {
    return shown?.requestId !== undefined && waitPolicy !== 'drafted' && this.#locks.isLocked(key)
  }

  async batch(call: BatchCall, request: CheckedRequestOptions): Promise<BatchResult> {
    const keys = call.keys.map(({ key }) => key)
    const saving = this.#sync.began(keys)
    // A batch that waits only for the disk hurries the edits that hold its keys, until it has the
    // locks.
    const hurryEnders =
      request.until === 'saved here'
        ? keys
            .filter(key => this.#locks.isLocked(key))
            .map(key => this.#basis.hurry(key, unsavedMs))
        : []
    let isAdmitted = false
    try {
      this.#admitWrite(request)
      this.#run.calls.began()
      isAdmitted = true
      return await this.#locks.runAll(keys, waitOf(request), releaseLocks => {
        for (const end of hurryEnders.splice(0)) end()
        return this.#batches.run(call, request, releaseLocks)
      })
    } catch (error) {
      this.#sync.failedAll(keys, error)
      throw error
    } finally {
      for (const end of hurryEnders) end()
      this.#sync.ended(saving)
      if (isAdmitted) this.#run.calls.ended()
    }
  }

  /**
   * Call when a caller's page is about to end. The pending edits of the key stop waiting for the
   * owners. An update usually reads the key here, and then asks the calling tab for the new value,
   * but that tab may be gone by then. So the tab may compute the result from the local view itself,
   * and pass it as `made`, which is stored at once. `calls` are the tab's pending calls that this
   * one write stands for.
   */
  hurry(key: Uint8Array, made?: PlannedWrite, calls: readonly TabCall[] = []): Promise<void> {
    if (made !== undefined) this.#basis.enter(plannedAsWrite(key, made, false), calls)
    return this.#withLockHurryingOthers(
      key,
      0,
      { signal: undefined, timeoutMs: undefined },
      async () => undefined
    )
  }

  hurryAll(): void {
    this.#basis.hurryAll()
  }

  /**
   * Returns what a write does under its lock. That is `make`, unless a tab repeats a call that was
   * executed. Then `resultOfDuplicate` makes the result from that call's outcome.
   */
  #deduplicated<Result>(
    key: Uint8Array,
    request: CheckedRequestOptions,
    resultOfDuplicate: (outcome: PutOutcome, hasWritten: boolean) => Result,
    make: (lock: KeyLock) => Promise<Result>
  ): (lock: KeyLock) => Promise<Result> {
    if (request.call?.isRepeated !== true) return make
    return async lock => {
      const duplicate = await this.#writes.repeated(key, request, lock.release)
      return duplicate === undefined
        ? make(lock)
        : resultOfDuplicate(duplicate.outcome, duplicate.hasWritten)
    }
  }

  /**
   * Admits and counts a call that reads and then writes, and tells the sync state of it.
   * `wouldWait` is true for an update that would queue for its key's lock (see `#admit`). A delete
   * always passes false.
   */
  async #runAdmittedEdit<Result>(
    key: Uint8Array,
    request: CheckedRequestOptions,
    wouldWait: boolean,
    edit: () => Promise<Result>
  ): Promise<Result> {
    const call = this.#sync.began([key])
    let isAdmitted = false
    try {
      this.#admitWrite(request, wouldWait)
      this.#run.calls.began()
      isAdmitted = true
      return await edit()
    } catch (error) {
      this.#sync.failed({ key }, error)
      throw withRetryId(error)
    } finally {
      this.#sync.ended(call)
      if (isAdmitted) this.#run.calls.ended()
    }
  }

  /**
   * Runs `action` under the key's lock. A write that goes through the outbox should be on the disk
   * soon. So if such a write finds the lock held, the edits ahead of it may wait for the owners
   * only `unsavedMs` longer, and are then hurried.
   */
  #withLock<Result>(
    key: Uint8Array,
    request: CheckedRequestOptions,
    action: (lock: KeyLock) => Promise<Result>
  ): Promise<Result> {
    const isBehind = this.#locks.isLocked(key) && this.#outbox.takes(key, request)
    return isBehind
      ? this.#withLockHurryingOthers(key, unsavedMs, waitOf(request), action)
      : this.#locks.run(key, waitOf(request), action)
  }

  /**
   * Takes the key's lock. From `afterMs` on, the edits that are ahead of it stop waiting for the
   * owners.
   */
  #withLockHurryingOthers<Result>(
    key: Uint8Array,
    afterMs: number,
    limits: WaitLimits,
    action: (lock: KeyLock) => Promise<Result>
  ): Promise<Result> {
    const end = this.#basis.hurry(key, afterMs)
    const begin = (lock: KeyLock): Promise<Result> => {
      end()
      return action(lock)
    }
    return this.#locks.run(key, limits, begin).finally(end)
  }

  #admitWrite(request: CheckedRequestOptions, wouldWait = false): void {
    this.#admit(request, wouldWait)
    // This throws if the peer takes no writes, as when its storage is frozen. For a repeated call
    // the outcome is unknown, because an earlier leading tab may have executed it.
    mustBeWritable(this.#run, request.call?.isRepeated === true ? 'indeterminate' : 'none')
  }

  #admit(request: CheckedRequestOptions, wouldWait = false): void {
    this.#mustRun()
    this.#warnOfQuorumGap(request)
    // The number of calls under way is limited. At that limit, a new call may push out an update
    // that is queued for a key's lock, so that one busy key cannot keep the calls of other keys
    // out. A new call that would itself only queue for a lock (`wouldWait`) pushes nothing out.
    this.#run.calls.mustHaveCapacity(wouldWait ? undefined : this.#locks)
  }

  /**
   * Warns once that read and write quorums do not overlap. That is a valid choice, not an error.
   */
  #warnOfQuorumGap({ r, w }: Pick<CheckedRequestOptions, 'r' | 'w'>): void {
    const { replicas, logger } = this.#run.options
    if (this.#hasWarnedOfQuorumGap || r + w > replicas || isFullyReplicated({ replicas })) return
    // A server in island mode is cut off from the others, and serves from its one replica. It has
    // logged a warning of its own.
    if (this.#run.protocol.isOnIsland) return
    this.#hasWarnedOfQuorumGap = true
    logger.warn(
      'a read may miss the latest write: r and w together are not more than the number of owners',
      { r, w, owners: replicas }
    )
  }
}
