/**
 * Idempotent retries: answers a call whose write the outbox has already, so that it counts once.
 *
 * There are two kinds of retries. A tab repeats a call after a change of the leader, and the
 * deduplication table recognises it (`taken-calls.ts`). Or the application repeats a write
 * under the same request id.
 *
 * An outbox entry *stands for* a write if it has that request id, or lists it in `follows` because
 * it is a later edit of that write. An entry has a `receipt` once it is acknowledged.
 */
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { nothingSeen, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { shortened } from '../../../dynamo/core/versions/put-beginning.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { CheckedRequestOptions, TabCall } from '../../engine/input/options.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { OutboxEntry, Write } from './entry.ts'
import type { FailedWrites } from './failed-writes.ts'
import type { OutboxSteps } from './outbox-steps.ts'

type Dependencies = Pick<Run, 'connectivity'>
type Steps = Pick<
  OutboxSteps,
  | 'callers'
  | 'deduplication'
  | 'entries'
  | 'forgetOldest'
  | 'invariants'
  | 'maker'
  | 'rows'
  | 'sender'
  | 'storeAndShow'
  | 'storedHere'
>

export class RetriedWrites {
  readonly #dependencies: Dependencies
  readonly #steps: Steps
  readonly #failed: FailedWrites

  constructor(dependencies: Dependencies, steps: Steps, failed: FailedWrites) {
    this.#dependencies = dependencies
    this.#steps = steps
    this.#failed = failed
  }

  // A tab repeats a call.

  /**
   * True if this call, a batch of writes, was executed before. If the batch's commit is still in
   * flight, this waits for it, because a batch whose commit fails counts as not executed.
   */
  async hasBatch(call: TabCall): Promise<boolean> {
    await this.#steps.deduplication.load()
    if (this.#steps.deduplication.own(call)?.row !== 'stored') await this.#steps.rows.flushed()
    return this.#steps.deduplication.own(call) !== undefined
  }

  /**
   * Answers a repeated call without executing it again. `request` is the id of the write that the
   * call has made the first time, or of a later call that has overwritten the key. If no such id
   * was recorded, it is a fresh one.
   */
  answerAgain(
    key: Uint8Array,
    request: RequestId,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> {
    const entry = this.#entryFor(key, request)
    if (entry !== undefined) return this.#answerRetry(entry, request, options)
    // The entry has left the outbox, so it is no longer known who has acknowledged the write. The
    // call gets the weakest answer, "stored on this device". `gone` is a dummy entry to build that
    // answer from, and never enters the outbox.
    const write = { key, seen: nothingSeen, value: undefined, request, isUpdate: false }
    const gone = this.#steps.maker.entryOf({ ...write, expiresAtMs: 0 })
    return Promise.resolve(this.#steps.storedHere({ entry: gone, request, options }))
  }

  // A caller retries a write under its request id.

  /** Finds the entry that stands for the write `request`: that write, or a later edit of it. */
  #entryFor(key: Uint8Array, request: RequestId): OutboxEntry | undefined {
    return this.#steps.entries
      .ofKey(key)
      .find(entry => entry.request === request || entry.follows.includes(request))
  }

  /** Answers the retry of a put or a delete, if an entry stands for its write. */
  retryOfWrite(
    { key, request }: Write,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> | undefined {
    const entry = this.#entryFor(key, request)
    if (entry === undefined || this.#isRetryForOwners(entry, request)) return undefined
    return this.#answerRetry(entry, request, options)
  }

  /** Answers the retry of an update, if an entry stands for a write that `isMeant`. */
  retryOfUpdate(
    key: Uint8Array,
    isMeant: (request: RequestId) => boolean,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> | undefined {
    for (const entry of this.#steps.entries.ofKey(key)) {
      const request = [entry.request, ...entry.follows].find(isMeant)
      if (request === undefined) continue
      if (this.#isRetryForOwners(entry, request)) return undefined
      return this.#answerRetry(entry, request, options)
    }
    return undefined
  }

  /**
   * Returns true if the retry is sent to the owners, and is not answered from the outbox. That is
   * so for an acknowledged write while the owners can be reached, because only they know whether
   * another write has superseded it since.
   */
  #isRetryForOwners(entry: OutboxEntry, request: RequestId): boolean {
    return (
      entry.request === request &&
      entry.receipt !== undefined &&
      this.#dependencies.connectivity.isReaching
    )
  }

  /** Answers the retry of a write that `entry` has. It is the same write, so it counts once. */
  #answerRetry(
    entry: OutboxEntry,
    request: RequestId,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> {
    this.#steps.invariants.mustHold()
    if (entry.receipt !== undefined)
      return Promise.resolve(this.#steps.storedHere({ entry, request, options }))
    // The write is not acknowledged yet, so the retry waits for the same entry. The `false` tells
    // `wait` that this call is no update with a fresh read of the key. The `true` tells `wake` to
    // send the entry ahead of the backlog.
    const outcome = this.#steps.callers.wait(entry, request, options, false)
    this.#failed.waitAgainIfRefused(entry)
    this.#steps.rows.update(entry)
    this.#steps.sender.wake(entry.name, true)
    return outcome
  }

  /**
   * Call with the owners' record, which was read after a retry to learn what became of the write.
   * From now on the local view shows that whole record in place of the write.
   *
   * Showing only the write with the record's context would be wrong. Say that Ada retries her
   * write, and Ben has meanwhile replaced another sibling of the key. The context covers that
   * sibling, and so hides it, but Ben's new value would not be shown either.
   */
  readBack(key: Uint8Array, request: RequestId, record: WholeRecord): void {
    const entry = this.#steps.entries
      .ofKey(key)
      .find(each => each.request === request && each.receipt !== undefined)
    if (entry === undefined || !entry.isIn(record)) return
    this.#steps.entries.setReadBack(entry, record)
    // The record is only in memory, because the entry's stored row has no field for it. After a
    // reload, or when the write is sent again, the entry must still supersede what its first
    // attempt superseded. So the ids of those writes are copied into its `seen`, which is stored.
    const own = record.siblings.find(sibling => sibling.request === request)
    if (own !== undefined)
      entry.seen = { context: entry.seen.context, writes: shortened(own.superseded) }
    this.#steps.storeAndShow(entry)
    this.#steps.forgetOldest()
  }
}
