/**
 * Executes puts and deletes at the running peer. A device queues them in its outbox, so that they
 * work offline. Other peers send them directly to the owners, and so does a call that names a `w`.
 *
 * When another tab becomes the leader, a tab repeats its calls that got no answer. The table
 * `outbox.deduplication` remembers the executed calls, so that none writes twice
 * (`../outbox/taken-calls.ts`).
 *
 * `seen` is the caller's causal context. A delete first reads its key, to tell whether there is
 * anything to delete. With `force`, it also supersedes whatever that read finds.
 */
import { writeOf, descends } from '../../../dynamo/core/versions/order.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { toHex, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { numberedRequest } from '../../../dynamo/core/request-names.ts'
import { storedRequest } from '../../../dynamo/core/stored-request.ts'
import { none } from '../../../dynamo/core/containers/short-list.ts'
import { nothingSeen, type Seen } from '../../../dynamo/core/versions/record.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { waits } from '../../../dynamo/protocol/partition/routing.ts'
import type { DeleteResult, SiblingInfo } from '../../api/requests.ts'
import type { BeginCall } from '../../engine/driver/call-subject.ts'
import { aborted, hasIdleTimeout } from '../../engine/driver/calls.ts'
import { mustFit } from '../../support/key-input.ts'
import { utf8 } from '../../support/text.ts'
import { mustBeMet, type CheckedRequestOptions } from '../../engine/input/options.ts'
import type { LocalView } from '../local/local-view.ts'
import type { OutboxEntry, Provenance, Write } from '../outbox/entry.ts'
import type { Outbox, WriteOrigin } from '../outbox/outbox.ts'
import { lacksAbsentPeers } from '../outbox/outcomes.ts'
import type { EditBasis } from './edit-basis.ts'
import type { Reading, Reads } from './reads.ts'
import { getError, putError } from './results.ts'
import { deleteRequest } from './retries.ts'
import type { Run } from '../../engine/driver/run.ts'
import { deleteResult, resultOf, seenIn } from './sealed-results.ts'

export interface WriteDependencies {
  readonly run: Run
  readonly view: LocalView
  readonly reads: Reads
  readonly basis: EditBasis
  readonly outbox: Outbox
  /** Called for each write whose call resolves. */
  readonly wrote: () => void
}

/** How a write came about, if not by a plain put. */
export interface PutOrigin extends WriteOrigin, Provenance {
  /**
   * True for an update with a request id. A retry may compute another value, and must still count
   * as the same write.
   */
  readonly isUpdate?: boolean
  /** Only for a direct write. It then fails with `ERR_CONFLICT` unless it has seen all writes. */
  readonly isConditional?: boolean
  /** The request id to use, in place of a new one, if the call's options have no `requestId`. */
  readonly firstId?: RequestId
  /** Called if the write has entered the outbox, so that the next write of its key can begin. */
  readonly entered?: () => void
  /** A delete calls this with the siblings that it has read. */
  readonly found?: ((siblings: readonly SiblingInfo[]) => void) | undefined
}

const plainPut: PutOrigin = {}

/**
 * Returns true if a value that is past its time to live (*overdue*) must still be deleted. Such a
 * value reads as deleted, and mostly needs no delete. There are two exceptions:
 *
 * - A forced delete has read only a cached copy. Another user may have extended the value's life
 *   meanwhile, so that it would come back.
 * - The delete is an *erasure*, which must leave no trace. If the value were left to expire, the
 *   server's sweep of expired values would copy it into the history of changes.
 */
function deletesOverdue(
  { record, from }: Reading,
  { force, author }: CheckedRequestOptions
): boolean {
  const mayReturn = (force && from !== 'owners') || author?.via === 'erasure'
  return mayReturn && record.siblings.some(each => each.expiresAtMs !== undefined)
}

/**
 * True if the reading has the delete with this request id, either as a sibling or in a sibling's
 * list of the writes that it has superseded. The local view's `record` may come from a feed, which
 * leaves out those lists, so the `confirmed` record is searched too.
 */
function hasDelete({ record, confirmed }: Reading, requestId: RequestId): boolean {
  const request = storedRequest(requestId, undefined)
  return [record, confirmed].some(each => writeOf(each, request) !== undefined)
}

export class Writes {
  readonly #run: Run
  readonly #view: LocalView
  readonly #reads: Reads
  readonly #basis: EditBasis
  readonly #outbox: Outbox
  readonly #wrote: () => void
  /** Reads under way for callers whose writes were refused, by key. */
  readonly #readsToMerge = new Map<string, Promise<Reading>>()
  #requestCounter: number

  constructor({ run, view, reads, basis, outbox, wrote }: WriteDependencies) {
    this.#run = run
    this.#view = view
    this.#reads = reads
    this.#basis = basis
    this.#outbox = outbox
    this.#wrote = wrote
    this.#requestCounter = Number.parseInt(toHex(run.random.bytes(4)), 16)
  }

  /**
   * A request id: the replica id of this peer's storage, and a counter that starts at random in
   * each run.
   */
  nextRequest(): RequestId {
    this.#requestCounter = (this.#requestCounter + 1) >>> 0
    return numberedRequest(this.#run.protocol.replicaId, this.#requestCounter)
  }

  /**
   * Writes a value, or a delete. It resolves when that is acknowledged, or on a device when it is
   * stored and no owner answers.
   *
   * The method is not `async`, so it can also throw at once. Under overload most calls are refused,
   * and a refusal must be cheap.
   */
  put(
    key: Uint8Array,
    seen: Seen,
    value: Uint8Array | undefined,
    options: CheckedRequestOptions,
    origin = plainPut
  ): Promise<PutOutcome> {
    const { signal, requestId, expiresAtMs = 0 } = options
    // The values of collections are made by their formats, and have not been measured yet.
    mustFit(value?.length ?? 0)
    // A login may expire while its user types. The write then still enters the outbox, so that the
    // text is not lost, and is listed as refused.
    const isKeptIfRefused = options.until === 'saved here' && this.#outbox.takes(key, options)
    if (!isKeptIfRefused) this.#run.tickets?.mustGrant('write', key)
    const makeWrite = (): Write => {
      const request = storedRequest(requestId ?? origin.firstId ?? this.nextRequest(), value)
      const { isUpdate = false, base, isStep = options.isStep } = origin
      const { eventTag = options.eventTag } = origin
      return { key, seen, value, request, isUpdate, expiresAtMs, base, isStep, eventTag }
    }
    if (!this.#outbox.takes(key, options))
      return this.#writeDirectly(key, value?.length ?? 0, makeWrite, options, origin)
    if (signal?.aborted === true) throw aborted(undefined, signal)
    const outcome = this.#outbox.put(makeWrite(), options, origin)
    origin.entered?.()
    return this.answer(key, outcome, options)
  }

  /** What the caller learns of the outcome that the outbox gives. */
  answer(
    key: Uint8Array,
    outcome: Promise<PutOutcome>,
    options: CheckedRequestOptions
  ): Promise<PutOutcome> {
    return outcome.then(ended =>
      ended.status === 'ok'
        ? this.#succeeded(key, ended, options)
        : this.#failed(key, ended, options)
    )
  }

  /**
   * The answer to a call that a tab repeats; `undefined` if the call has to be made. It runs under
   * the key's lock, and releases the lock if there is an answer.
   */
  async repeated(
    key: Uint8Array,
    options: CheckedRequestOptions,
    releaseLock: () => void
  ): Promise<{ readonly outcome: PutOutcome; readonly hasWritten: boolean } | undefined> {
    await this.#outbox.deduplication.load()
    const executed = options.call && this.#outbox.deduplication.answering(options.call, key)
    if (executed === undefined) return undefined
    const answer = this.#outbox.retried.answerAgain(
      key,
      executed.request ?? this.nextRequest(),
      options
    )
    releaseLock()
    const outcome = await answer
    if (outcome.status !== 'ok') return this.#failed(key, outcome, options)
    return { outcome, hasWritten: executed.request !== undefined }
  }

  /** Deletes what the caller has `seen`. */
  async delete(
    key: Uint8Array,
    seen: Seen,
    hasNoContext: boolean,
    request: CheckedRequestOptions,
    origin = plainPut
  ): Promise<DeleteResult> {
    // With a context, the read only tells whether there is anything to delete.
    const waitPolicy = hasNoContext || request.force ? 'always' : 'if-online'
    // `isMade` says that the calling tab shows an up-to-date value, so the read waits for no owner.
    const read = this.#basis.read(key, request, request.isMade === true ? 'never' : waitPolicy)
    const draft = await this.#basis.draft(key, request, read, async local =>
      this.#draftOfDelete(key, seen, request, local)
    )
    try {
      const current = await read
      origin.found?.(resultOf(this.#run, key, current).siblings)
      return await this.#deleteAfter(current, key, seen, hasNoContext, request, {
        ...origin,
        draft
      })
    } finally {
      if (draft !== undefined) await this.#basis.endDraft(draft, request)
    }
  }

  /**
   * Makes a *draft* of a delete from the local view. The draft is stored while the delete's read is
   * slow, so that a reload does not lose the delete.
   */
  #draftOfDelete(
    key: Uint8Array,
    seen: Seen,
    request: CheckedRequestOptions,
    { record }: Reading
  ): Write | undefined {
    const covered = request.force ? seenIn(this.#run, record, seen) : seen
    // A call with a `requestId` gets no draft. It may be a retry, which must not delete what was
    // written since its first attempt, and only the owners' answer shows whether it is one.
    if (covered.context.vector.size === 0 || request.named.includes('requestId')) return undefined
    return {
      key,
      seen: covered,
      value: undefined,
      request: storedRequest(this.nextRequest(), undefined),
      isUpdate: false,
      expiresAtMs: 0,
      eventTag: request.eventTag
    }
  }

  /**
   * Decides from the `current` reading whether there is anything to delete, and writes the delete
   * if so.
   */
  async #deleteAfter(
    current: Reading,
    key: Uint8Array,
    seen: Seen,
    hasNoContext: boolean,
    request: CheckedRequestOptions,
    origin: PutOrigin
  ): Promise<DeleteResult> {
    const found = resultOf(this.#run, key, current)
    const { record, status, from } = current
    // A caller with a context has read something, which this read may have missed. So an empty
    // result proves that it is gone only if the owners have answered, and their record covers the
    // caller's whole context.
    const mayStillExist =
      seen !== nothingSeen &&
      (status !== 'ok' || from !== 'owners' || !descends(record.context, seen.context))
    const { members } = this.#run.protocol
    const requestId = request.requestId && deleteRequest(record, request.requestId, members)
    const isRetry = requestId !== undefined && hasDelete(current, requestId)
    // `existed` is the call's answer, and also decides whether a tombstone is written. For a retry
    // it is true, because the first attempt has deleted something.
    const existed =
      isRetry || found.values.length > 0 || mayStillExist || deletesOverdue(current, request)
    if (!existed && status !== 'ok') throw getError(current, found, mustBeMet(request, 'r'))
    if (!existed) {
      this.#outbox.deduplication.succeeded(request.call, key)
      return { existed: false, durable: true, context: found.context }
    }
    if (hasNoContext && !request.force && !isRetry) throw contextRequired()
    // A forced delete supersedes all that the read has found, unless it is a retry. Say that Ada's
    // forced delete times out, Ben writes the key anew, and Ada retries. Her retry must not delete
    // his newer value.
    const covered = request.force && !isRetry ? seenIn(this.#run, record, seen) : seen
    const written = await this.put(key, covered, undefined, { ...request, requestId }, origin)
    const { durable, context } = deleteResult(
      this.#run,
      key,
      isRepetition(request, written) ? seen : covered,
      written
    )
    return { existed: true, durable, context }
  }

  /** Sends a write past the outbox. It does no work until the call leaves the queue. */
  #writeDirectly(
    key: Uint8Array,
    valueBytes: number,
    makeWrite: () => Write,
    options: CheckedRequestOptions,
    { isConditional = false }: PutOrigin
  ): Promise<PutOutcome> {
    const { calls, protocol, metrics, connectivity } = this.#run
    const { timeoutMs, sloppy, signal } = options
    // A device that is not durable accepts its user's writes even when the other peers are
    // unreachable.
    const mayAcceptBelowQuorum = !this.#run.options.durable && !mustBeMet(options, 'w')
    // `begin` sets these two when the call leaves the queue, and `onOutcome` reads them.
    let entry: OutboxEntry
    let quorum: number
    // If only tabs acknowledge a direct write, the outbox holds it until a server has it. While the
    // outbox holds such writes, this one will probably need space there too.
    if (this.#outbox.entries.at.held.size > 0)
      this.#outbox.mustHaveCapacity(key.length + valueBytes)
    const begin: BeginCall = (call, failed, leftMs) => {
      quorum = mustBeMet(options, 'w') ? options.w : protocol.writeQuorum(key, options.w)
      const w = mayAcceptBelowQuorum && connectivity.isDisconnected ? 1 : quorum
      // A retry in an overload sends the same write, under the same request id.
      entry ??= this.#outbox.maker.entryOf(makeWrite(), {
        hasCallersRequestId: options.requestId !== undefined
      })
      const { seenToSend: seen, value, request, isUpdate, expiresAtMs } = entry
      protocol.put(
        call,
        {
          key,
          seen,
          value,
          request,
          w,
          sloppy,
          timeoutMs: leftMs,
          isUpdate,
          expiresAtMs,
          madeAtMs: 0,
          series: none,
          isConditional,
          author: options.author && utf8(JSON.stringify(options.author)),
          capture: options.capture ?? this.#outbox.events.captureOf(entry)
        },
        failed
      )
    }
    const onOutcome = (outcome: PutOutcome): PutOutcome | Promise<PutOutcome> => {
      const { status, n, request } = outcome
      if (status !== 'ok' && !(mayAcceptBelowQuorum && lacksAbsentPeers(outcome)))
        return this.#failed(key, outcome, options)
      // Even a direct write is put into the outbox for a while after its acknowledgement, for two
      // reasons. The caller can then retry it under its request id. And the local view shows it
      // even if a stale replica answers a read. A server that has the only replica never gets a
      // stale answer, so the second reason applies there only to a watched key, whose watch may lag
      // behind (`isLeftToReplica`).
      //
      // The argument `false` says that the outbox has not sent this entry before.
      const belongsInOutbox = entry.hasCallersRequestId || !this.#view.isLeftToReplica(key)
      if (belongsInOutbox && this.#run.platform.inspection?.hides(request) !== true)
        this.#outbox.acknowledgements.apply(entry, outcome, false)
      // The result states the quorum that was wanted, capped at the number of owners.
      const w = Math.min(quorum, Math.max(n, 1))
      return this.#succeeded(
        key,
        status === 'ok' && w === outcome.w ? outcome : { ...outcome, status: 'ok', w },
        options
      )
    }
    metrics.count('put.started')
    const subject = {
      kind: 'write',
      request: () => entry.request,
      key,
      signal,
      bytes: key.length + valueBytes,
      timeoutMs,
      hasIdleTimeout: hasIdleTimeout(this.#run.options, options),
      retryOnOverload: options.retryOnOverload ?? this.#run.options.retryOnOverload
    } as const
    return calls.run(subject, begin).then(outcome => onOutcome(outcome as PutOutcome))
  }

  #succeeded(
    key: Uint8Array,
    outcome: PutOutcome,
    options: CheckedRequestOptions
  ): PutOutcome | Promise<PutOutcome> {
    this.#wrote()
    this.#outbox.deduplication.succeeded(options.call, key, outcome.request)
    return isRepetition(options, outcome)
      ? this.#readBack(key, outcome, options).then(() => outcome)
      : outcome
  }

  #failed(key: Uint8Array, outcome: PutOutcome, options: CheckedRequestOptions): Promise<never> {
    this.#run.metrics.count(`put.refused.${outcome.status}`)
    if (outcome.status !== 'too-many-siblings')
      throw putError(outcome, {}, this.#run.protocol.isLeaving)
    return this.#readValuesToMerge(key, options).then(details =>
      Promise.reject(putError(outcome, details))
    )
  }

  /**
   * Reads the key after a retry. Only the owners know what the first attempt superseded, and
   * whether its write is still current.
   */
  async #readBack(
    key: Uint8Array,
    { acknowledged, n, request }: PutOutcome,
    options: CheckedRequestOptions
  ): Promise<void> {
    const timeoutMs = Math.min(options.timeoutMs, waits.replyMs)
    // Enough replies to include a peer that has acknowledged.
    const r = Math.max(options.r, n - acknowledged.length + 1)
    const found = await this.#reads.read(key, { ...options, r, timeoutMs }).catch(() => undefined)
    if (found?.status === 'ok' && found.from === 'owners')
      this.#outbox.retried.readBack(key, request, found.confirmed)
  }

  /**
   * Reads the values to merge for a key with too many siblings. Writes that are refused together
   * share one read.
   */
  async #readValuesToMerge(
    key: Uint8Array,
    options: CheckedRequestOptions
  ): Promise<Readonly<Record<string, unknown>>> {
    const name = toMapKey(key)
    const reading =
      this.#readsToMerge.get(name) ?? this.#reads.read(key, { ...options, r: 1, signal: undefined })
    this.#readsToMerge.set(name, reading)
    try {
      const { values, context } = resultOf(this.#run, key, await reading)
      return { values, context }
    } catch {
      // Report the refusal, not the failed read.
      return {}
    } finally {
      this.#readsToMerge.delete(name)
    }
  }
}

/**
 * True if a caller has retried a write under its `requestId`, and the owners had stored the first
 * attempt already. They then write nothing, and their answer has a `wallTime` of 0.
 *
 * Such a retry supersedes nothing new. If it has read Ben's value, which was written after the
 * first attempt, that value stays. So the context that its caller gets back must not cover it.
 */
export function isRepetition(
  { requestId }: CheckedRequestOptions,
  { wallTime }: PutOutcome
): boolean {
  return requestId !== undefined && wallTime === 0
}

function contextRequired(): StoreError {
  return new StoreError(
    'ERR_CONTEXT_REQUIRED',
    'delete needs the context of a read, so that it removes what you saw and nothing newer. ' +
      'Read the key first, or pass { force: true } to delete what this peer can see now.'
  )
}
