/**
 * Executes a batch, which is a write of many keys, at the running peer. `requests.ts` calls it with
 * the locks of all those keys. The steps are:
 *
 * 1. Read the keys, a page at a time.
 * 2. Ask the calling tab for the writes of that page. The tab gets one *round* for each key: the
 *    key's siblings, and the context and request id for its write (`update.ts`).
 * 3. On a device, put all writes into the outbox at once. Any other peer sends them directly.
 * 4. Wait for the outcome of each write.
 *
 * The tab answers with complete writes, request ids included. If the leading tab goes away, the
 * calling tab gives the same writes to the next leader, so the batch counts once.
 *
 * A *move* of an entry to another list is a batch too: a put at the new place, and a delete at the
 * old one. The delete may come with a *forwarding address*, a further write that says where the
 * entry has gone.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { moveFollowedMs, outboxInFlightMax } from '../../../dynamo/core/limits.ts'
import { keyAt } from '../../../dynamo/core/forwarding-address.ts'
import { retryIdOf } from '../../../dynamo/core/request-names.ts'
import { seenByWriter } from '../../../dynamo/core/versions/beginning.ts'
import { openContext } from '../../../dynamo/core/versions/context-token.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { Seen } from '../../../dynamo/core/versions/record.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { BatchResult } from '../../api/batch.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { aborted } from '../../engine/driver/calls.ts'
import type { ContextToken } from '../../engine/input/call-input.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import { pause } from '../../support/pause.ts'
import type { OutboxEntry, Write } from '../outbox/entry.ts'
import type { CallRecord } from '../outbox/taken-calls.ts'
import { inSteps, writesPerStep } from '../../engine/runtime/batch-steps.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { untilAborted } from '../../support/wait.ts'
import {
  addressValue,
  tracesOf,
  withOriginsOf,
  type MoveRoute,
  type MoveWrites
} from './departures.ts'
import type { WaitPolicy } from './edit-basis.ts'
import type { Reading } from './reads.ts'
import { putError } from './results.ts'
import { readResult, resultOf, seenForPut, seenIn, serversMs } from './sealed-results.ts'
import {
  baseOf,
  hiddenIn,
  madeToFailedEdit,
  plannedAsWrite,
  withRewriteMarkers,
  type PlannedWrite,
  type UpdateRound
} from './update.ts'
import type { WriteDependencies, Writes } from './write.ts'

/**
 * One key of a batch. It is read first, unless its write has a context. `waitPolicy` says when that
 * read waits for the owners (`edit-basis.ts`).
 */
export type BatchKey =
  | {
      readonly key: Uint8Array
      readonly waitPolicy: WaitPolicy
      /** True if the round needs the device's copy, whatever the policy is. */
      readonly needsCopy?: true
      /** True if the write supersedes even the tombstone that `withoutMissedMove` would keep. */
      readonly endsMissedMove?: boolean
      /**
       * Only for the key that an entry is moved away from. Its delete leaves *traces*, by which a
       * concurrent edit can follow the entry: a marked tombstone, and perhaps a *forwarding
       * address* under a second key (`departures.ts`).
       */
      readonly route?: MoveRoute | undefined
    }
  | { readonly key: Uint8Array; readonly context: ContextToken }

/**
 * What the running peer asks the caller: the writes for the keys from the index `from` on.
 * `'entered'` asks nothing. It tells the caller that the batch is in the outbox and the local view.
 * A number asks nothing either. It is the share of the batch's writes that have ended.
 */
export type BatchQuestion =
  | { readonly from: number; readonly rounds: readonly UpdateRound[] }
  | 'entered'
  | number
/** One write for each round of the question, or `undefined` where there is nothing to write. */
export type BatchAnswer = readonly (PlannedWrite | undefined)[]

export interface BatchCall {
  readonly keys: readonly BatchKey[]
  /** Calls back into the calling tab. */
  readonly back: (question: BatchQuestion) => Promise<BatchAnswer>
}

/** Keys that are read together, and then made into writes by one question. */
const keysPerPage = 256

export class Batches {
  readonly #dependencies: WriteDependencies
  readonly #writes: Writes

  constructor(dependencies: WriteDependencies, writes: Writes) {
    this.#dependencies = dependencies
    this.#writes = writes
  }

  /**
   * Runs with the locks of all its keys. A device releases them once the batch is in the outbox.
   */
  async run(
    call: BatchCall,
    request: CheckedRequestOptions,
    releaseLocks: () => void
  ): Promise<BatchResult> {
    const { run, outbox } = this.#dependencies
    const { signal } = request
    // The ticket must allow each write. A large batch is checked in several steps.
    const checking = inSteps(run.clock, call.keys, ({ key }) =>
      run.tickets?.mustGrant('write', key)
    )
    if (checking !== undefined) await checking
    // When the leading tab goes away, the calling tab repeats its call at the new leader. The old
    // leader may have put the batch into the outbox already, and it must not be written twice.
    const repeatedCall = request.call?.isRepeated === true ? request.call : undefined
    if (repeatedCall !== undefined && (await outbox.retried.hasBatch(repeatedCall)))
      return { durable: false }
    const laterCalls =
      repeatedCall === undefined ? [] : outbox.deduplication.overwriting(repeatedCall)
    const { writes, unsent } = await this.#makeWrites(call, request, laterCalls)
    if (writes.length > writesPerStep) await pause(run.clock, 0)
    mustNotBeAborted(request)
    let ended = 0
    const countEnded = (): void => {
      if (++ended % keysPerPage === 0) call.back(ended / writes.length).catch(() => undefined)
    }
    if (!outbox.takesBatch) return this.#writeDirectly(writes, request, countEnded)
    // The caller has computed its values from the local view, so they contain this device's
    // earlier, unsent edits. If one of those has failed meanwhile, the batch would save it after
    // all, although the user was told that it had failed.
    if (unsent.some(({ stage }) => stage === 'refused' || stage === 'withdrawn'))
      throw madeToFailedEdit()

    const durability = Promise.withResolvers<boolean>()
    // After an abort the writes go on, and nobody waits for them.
    durability.promise.catch(() => undefined)
    let durable = true
    const onEnded = (outcome: PutOutcome): void => {
      if (outcome.status !== 'ok') return durability.reject(refusedInBatch(outcome))
      durable &&= outcome.durable
      countEnded()
      if (ended === writes.length) durability.resolve(durable)
    }
    const onFailed = (error: unknown): void => durability.reject(withoutRequestId(error))
    if (writes.length === 0) durability.resolve(true)
    const entering = this.#putIntoOutbox(
      writes,
      { ...request, signal: undefined },
      outcome => void outcome.then(onEnded, onFailed)
    )
    if (entering !== undefined) await entering
    releaseLocks()
    // The caller is told `'entered'` only once the local view shows the writes.
    if (outbox.showing !== undefined) await outbox.showing
    // This tells the queue of calls that the peer makes progress.
    run.calls.advanced()
    call.back('entered').catch(() => undefined)

    const isDurable = await untilAborted([signal], () => durability.promise)
    if (isDurable === undefined) throw abortedLate(signal)
    if (writes.length > 0) this.#dependencies.wrote()
    outbox.deduplication.succeeded(request.call)
    return { durable: isDurable }
  }

  /** Returns a promise if the writes enter in several tasks. */
  #putIntoOutbox(
    writes: readonly Write[],
    options: CheckedRequestOptions,
    onOutcome: (outcome: Promise<PutOutcome>) => void
  ): Promise<void> | undefined {
    const { outbox } = this.#dependencies
    const [first] = writes
    if (first === undefined || writes.length > 1)
      return outbox.batches.enter(writes, options, onOutcome)
    // A batch of a single write is treated as an ordinary put. If the owners refuse that write
    // while the call still waits, the call fails, and nothing stays in the outbox.
    onOutcome(this.#writes.answer(first.key, outbox.put(first, options, {}), options))
    return undefined
  }

  /**
   * Reads the keys a page at a time, and has the caller make their writes. `unsent` has the waiting
   * outbox entries on which those writes are based. If the batch is repeated, `laterCalls` are
   * later calls of the same tab, and the keys that they have overwritten are left out.
   */
  async #makeWrites(
    { keys, back }: BatchCall,
    request: CheckedRequestOptions,
    laterCalls: readonly CallRecord[]
  ): Promise<{ writes: Write[]; unsent: OutboxEntry[] }> {
    const { run, outbox, basis } = this.#dependencies
    const made = { writes: [] as Write[], unsent: [] as OutboxEntry[] }
    const leftOut = new Set(
      laterCalls.map(({ overwritten }) => overwritten && toMapKey(overwritten))
    )
    const moves: { key: Uint8Array; round: UpdateRound; source: Omit<MoveWrites, 'put'> }[] = []
    /** What each move has read at its source, by the key of its destination, which comes later. */
    const sources = new Map<string, Seen>()
    const slice = new TimeSlice(run.clock)
    // The reads below wait for the owners while the batch holds all its locks. Another write may
    // *hurry* the read of its key, which then stops waiting. That write gets the lock only when all
    // reads have ended, so hurrying one read hurries them all.
    const stopHurrying = basis.hurriedTogether(keys.map(({ key }) => key))
    const read = async (batchKey: BatchKey): Promise<Reading | undefined> => {
      const reading =
        'waitPolicy' in batchKey
          ? await basis.read(batchKey.key, request, batchKey.waitPolicy)
          : undefined
      for (const entry of outbox.entries.ofKey(batchKey.key))
        if (reading !== undefined && entry.stage === 'waiting') made.unsent.push(entry)
      return reading
    }
    try {
      for (let from = 0; from < keys.length; from += keysPerPage) {
        await slice.pauseIfOver()
        mustNotBeAborted(request)
        run.calls.advanced()
        const page = keys.slice(from, from + keysPerPage)
        const routes = page.map(batchKey => ('route' in batchKey ? batchKey.route : undefined))
        const traces = routes.map(route => route && tracesOf(run, route))
        // The key of a forwarding address is not locked. It is derived from the moved entry's key,
        // whose lock the batch holds.
        const addresses = traces.map(
          (each): BatchKey | undefined =>
            each?.addressKey && { key: each.addressKey, waitPolicy: 'never' }
        )
        // The policy `'if-known'` marks a put without a context, of an entry that is not on the
        // screen. Its round also gets the device's local copy (`UpdateRound.copy`).
        const staleCopies = page.map(each =>
          'waitPolicy' in each && (each.waitPolicy === 'if-known' || each.needsCopy)
            ? basis.staleCopy(each.key, request)
            : Promise.resolve(undefined)
        )
        // `readings` has those of the page's keys, followed by those of their addresses.
        const [copies, readings] = await Promise.all([
          Promise.all(staleCopies),
          allEnded([...page, ...addresses].map(async each => each && read(each)))
        ])
        const rounds = page.map((batchKey, index) => ({
          ...this.#roundFor(batchKey, readings[index], request),
          copy: copies[index],
          leavesAddress: addresses[index] !== undefined
        }))
        if (keys.length > keysPerPage) await slice.pauseIfOver()
        const answer = await back({ from, rounds })
        for (const [index, planned] of answer.entries()) {
          const { key } = page[index] as BatchKey
          if (planned === undefined) continue
          const isLeftOut = leftOut.size > 0 && leftOut.has(toMapKey(key))
          if (isLeftOut) continue
          const marked = withRewriteMarkers(planned, rounds[index]?.plan, readings[index])
          const moved = sources.size > 0 ? sources.get(toMapKey(key)) : undefined
          const write = this.#writeOf(key, withOriginsOf(moved, marked))
          const [route, address] = [routes[index], addresses[index]]
          const destination = route && keyAt(route.to)
          if (destination) sources.set(toMapKey(destination), planned.seen)
          made.writes.push({ ...write, expiresAtMs: traces[index]?.tombstone ?? write.expiresAtMs })
          if (route === undefined || address === undefined) continue
          const round = this.#roundFor(address, readings[page.length + index], request)
          const source = { route, siblings: rounds[index]?.siblings ?? [], tombstone: write }
          moves.push({ key: address.key, round, source })
        }
      }
      if (moves.length === 0) return made
      // An address names the write at the destination, which may be in a later page than the source.
      const writeOfKey = new Map(made.writes.map(write => [toMapKey(write.key), write]))
      for (const { key, round, source } of moves) {
        const destination = keyAt(source.route.to)
        const put = destination && writeOfKey.get(toMapKey(destination))
        made.writes.push(this.#addressWrite(key, round, { ...source, put }))
      }
      return made
    } finally {
      stopHurrying()
    }
  }

  /** What the caller needs to make the write of one key. A key with a context has no `reading`. */
  #roundFor(
    batchKey: BatchKey,
    reading: Reading | undefined,
    request: CheckedRequestOptions
  ): UpdateRound {
    const { run } = this.#dependencies
    const roundOf = (seen: Seen, siblings: readonly SiblingInfo[]): UpdateRound => ({
      siblings,
      plan: {
        seen,
        hidden: reading && hiddenIn(reading.record, siblings),
        requestId: this.#writes.nextRequest(),
        expiresAtMs: keptExpiryMs(siblings),
        base: reading && baseOf(run, siblings)
      },
      isKept: reading?.from !== 'owners'
    })
    if ('context' in batchKey)
      return roundOf(openContext(run.seal, batchKey.key, batchKey.context), [])
    const found = reading as Reading
    // The status `'quorum'` means that too few owners have answered, for which `readResult` throws.
    // Unless the key must always wait for the owners, its write goes on with what was read, so
    // `resultOf` builds the result without that check.
    const goesOnWithoutQuorum = batchKey.waitPolicy !== 'always' && found.status === 'quorum'
    const { siblings } = goesOnWithoutQuorum
      ? resultOf(run, batchKey.key, found)
      : readResult(run, batchKey.key, found, request)
    const { record } = found
    const seen = batchKey.endsMissedMove
      ? seenByWriter(record, serversMs(run))
      : seenIn(run, record)
    return roundOf(seen, siblings)
  }

  #writeOf(key: Uint8Array, planned: PlannedWrite): Write {
    const { value, seen, expiresAtMs, expiryIntent = 'kept' } = planned
    const isDelete = value === undefined
    // The last argument is `isUpdate`: a batch's writes count as plain puts and deletes.
    if (isDelete) return plannedAsWrite(key, planned, false)
    const seenByPut = seenForPut(this.#dependencies.run, seen, expiresAtMs, expiryIntent)
    return plannedAsWrite(key, { ...planned, seen: seenByPut }, false)
  }

  #addressWrite(key: Uint8Array, { siblings, plan }: UpdateRound, move: MoveWrites): Write {
    // The address expires `moveFollowedMs` from now. If Ada's clock has jumped back by a year while
    // she was offline, it would be expired when it reaches the owners. So the present time is taken
    // to be no earlier than the writes of the entry that she moves.
    const movedMs = move.siblings.map(({ wallTimeMs }) => wallTimeMs)
    const nowMs = Math.floor(Math.max(serversMs(this.#dependencies.run), ...movedMs))
    const [value, expiresAtMs] = [addressValue(siblings, move, nowMs), nowMs + moveFollowedMs]
    return this.#writeOf(key, { ...plan, base: undefined, value, expiresAtMs })
  }

  /** Without an outbox, the first failure ends the batch, and the writes before it stay. */
  async #writeDirectly(
    writes: readonly Write[],
    request: CheckedRequestOptions,
    onWritten: () => void
  ): Promise<BatchResult> {
    let written = 0
    let durable = true
    const put = async (write: Write): Promise<void> => {
      const { key, seen, value, expiresAtMs, eventTag } = write
      const origin = { firstId: retryIdOf(write.request), eventTag }
      const options = { ...request, expiresAtMs, call: undefined }
      const outcome = await this.#writes.put(key, seen, value, options, origin)
      written++
      onWritten()
      durable &&= outcome.durable
    }
    const puts = writes.filter(({ value }) => value !== undefined)
    const deletes = writes.filter(({ value }) => value === undefined)
    try {
      // The deletes go last, so that a failure cannot lose an entry that is being moved.
      for (const group of [puts, deletes])
        for (let from = 0; from < group.length; from += outboxInFlightMax)
          await allEnded(group.slice(from, from + outboxInFlightMax).map(put))
    } catch (error) {
      throw isStoreError(error) ? stoppedAfter(written, error) : error
    }
    this.#dependencies.outbox.deduplication.succeeded(request.call)
    return { durable }
  }
}

function mustNotBeAborted({ signal }: CheckedRequestOptions): void {
  if (signal?.aborted === true) throw aborted(undefined, signal)
}

/** Like `Promise.all`, but all have ended before the first error is thrown. */
async function allEnded<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  await Promise.allSettled(promises)
  return Promise.all(promises)
}

function refusedInBatch(outcome: PutOutcome): StoreError {
  const cause = putError(outcome)
  const { reason } = cause.details
  return new StoreError(
    cause.code,
    'The owners have refused a write of this batch: see the cause. peer.refused() lists it, ' +
      'with the deletes of the batch, which were not made. The other writes go on.',
    { outcome: 'indeterminate', cause, details: reason === undefined ? {} : { reason } }
  )
}

/**
 * Removes the request id from an error. That id belongs to one write of the batch, and the caller
 * cannot retry the whole batch by it.
 */
function withoutRequestId(error: unknown): unknown {
  if (!isStoreError(error) || error.details['requestId'] === undefined) return error
  const fate = error.outcome === 'none' ? 'was not stored' : 'may be stored, whole or not at all'
  const { reason } = error.details
  return new StoreError(error.code, `The batch ${fate}: see the cause.`, {
    outcome: error.outcome,
    details: reason === undefined ? {} : { reason },
    cause: error
  })
}

function abortedLate(signal: AbortSignal | undefined): StoreError {
  return new StoreError(
    'ERR_ABORTED',
    'The batch was aborted after it had entered the outbox, so its writes go on.',
    { outcome: 'indeterminate', cause: signal?.reason }
  )
}

function stoppedAfter(written: number, cause: StoreError): StoreError {
  const { reason } = cause.details
  const details = { written, ...(reason !== undefined && { reason }) }
  return new StoreError(
    cause.code,
    `A write of this batch has failed: see the cause. ${written} others were made, and stay.`,
    { outcome: written > 0 ? 'indeterminate' : cause.outcome, details, cause }
  )
}
