/** Handles callers' requests: validates the input, runs the protocol, and returns a result or a typed error. */
import { openContext, sealContext } from '../../core/versions/context-token.ts'
import { afterPut, descends } from '../../core/versions/causal-context.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { toHex, toMapKey } from '../../core/bytes.ts'
import type { RequestId } from '../../core/identifiers.ts'
import { numberedRequest, retryIdOf, storedRequest } from '../../core/request-names.ts'
import { seenWritesMax } from '../../core/limits.ts'
import { compareDots } from '../../core/versions/dot.ts'
import { hybridTime } from '../../core/versions/hybrid-clock.ts'
import {
  expiring,
  nothingSeen,
  seenAfterPut,
  seenOf,
  valueBytes as valueBytesOf,
  writeOf,
  type Seen,
  type WholeRecord
} from '../../core/versions/record.ts'
import type { PutOutcome } from '../../protocol/machine/effect.ts'
import { waits } from '../../protocol/partition/routing.ts'
import type { PutCall } from '../../protocol/wire/messages.ts'
import type { ContextInput, KeyInput, KeyPart, ValueInput } from '../api/keys.ts'
import type {
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  PutOptions,
  PutResult,
  RangeChange,
  RangeEntry,
  RangeOptions,
  RangeResult,
  SiblingInfo,
  UpdateChange,
  UpdateOptions,
  WatchChange
} from '../api/requests.ts'
import type { BeginCall } from '../engine/calls.ts'
import { contextInput, keyBytes, valueBytes } from '../input/key-input.ts'
import { checkRange, checkRequestOptions, mustBeMet, type CheckedRange, type CheckedRequestOptions } from '../input/options.ts'
import { Ranges, type RangeReading } from './ranges.ts'
import type { Reading, Reads } from './reads.ts'
import { OwnWrite } from '../local/recent-writes.ts'
import { getError, getResult, putError, putResult, rangeError, watchChange } from './results.ts'
import { kindOf, textOf } from '../runtime/text.ts'
import type { SyncStates } from '../local/sync-state.ts'
import { deleteRequest, earlierUpdate, withRetryId } from './retries.ts'
import { Turns } from './turns.ts'
import type { Run } from '../engine/run.ts'
import type { KeptCopies } from '../local/kept-copies.ts'

/** Times that `update` reads and merges again while other writers keep adding siblings. */
const updateRoundsMax = 8

/** All of an update's write but its value. */
export interface WritePlan {
  readonly seen: Seen
  readonly requestId: RequestId
  readonly expiresAtMs: number
}

export interface PlannedWrite extends WritePlan {
  readonly value: Uint8Array | undefined
}

/**
 * The change of a collection, which may wait for the disk (`collections/host.ts`), or that of a tab. A tab may answer with the plan of an
 * earlier attempt, to repeat exactly that write.
 */
type AsyncChange = { readonly mayBeBlind: boolean } & (
  | { change(siblings: readonly SiblingInfo[]): Promise<Uint8Array | undefined> }
  | { decide(siblings: readonly SiblingInfo[], plan: WritePlan): Promise<PlannedWrite> }
)

interface RequestParts extends Run {
  readonly kept: KeptCopies
  readonly sync: SyncStates
  /** A write was acknowledged. */
  wrote(key: Uint8Array): void
  readonly reads: Reads
  /** Throws once the peer is stopped. */
  mustRun(): void
}

export class Requests {
  readonly #parts: RequestParts
  readonly #turns: Turns
  readonly #reads: Reads
  readonly #ranges: Ranges
  /** Reads under way for callers whose writes were refused, by key. */
  readonly #readsToMerge = new Map<string, Promise<Reading>>()
  #count: number
  #hasWarnedOfGap = false

  constructor(parts: RequestParts) {
    this.#parts = parts
    this.#count = Number.parseInt(toHex(parts.random.bytes(4)), 16)
    this.#turns = new Turns(parts.clock)
    this.#reads = parts.reads
    this.#ranges = new Ranges(parts, parts.kept, this.#reads)
    this.#warnOfGap(parts.options)
  }

  async get(key: KeyInput, options: GetOptions | undefined): Promise<GetResult> {
    const bytes = keyBytes(key)
    const request = this.#check('get', options)
    this.#parts.calls.began()
    try {
      return this.#read(bytes, await this.#reads.read(bytes, request), request)
    } finally {
      this.#parts.calls.ended()
    }
  }

  async range(list: KeyPart, options: RangeOptions | undefined): Promise<RangeResult> {
    const range = checkRange(list, options)
    const request = this.#check('range', options)
    this.#parts.calls.began()
    try {
      const reading = await this.#ranges.read(range, request)
      const { status, replied, r, n } = reading
      if (status !== 'ok') throw rangeError(replied, r, n, mustBeMet(request, 'r'))
      return { ...this.rangeChange(reading), replied, r, n }
    } finally {
      this.#parts.calls.ended()
    }
  }

  async put(key: KeyInput, context: ContextInput, value: ValueInput, options: PutOptions | undefined): Promise<PutResult> {
    const bytes = keyBytes(key)
    const stored = valueBytes(value)
    const request = this.#check('put', options)
    const seen = this.#open(bytes, context)
    this.#parts.calls.began()
    try {
      return this.#written(bytes, seen, await this.#parts.sync.during(bytes, this.#put(bytes, seen, stored, request)))
    } finally {
      this.#parts.calls.ended()
    }
  }

  async delete(key: KeyInput, context: ContextInput, options: DeleteOptions | undefined): Promise<DeleteResult> {
    const bytes = keyBytes(key)
    const request = this.#check('delete', options)
    const seen = this.#open(bytes, context)
    this.#parts.calls.began()
    try {
      const remove = (): Promise<DeleteResult> => this.#delete(bytes, seen, context === undefined || context === null, request)
      // A forced delete removes what it reads, as an update does.
      return await this.#parts.sync.during(bytes, request.force ? this.#inTurn(bytes, request, remove) : remove())
    } catch (error) {
      throw withRetryId(error)
    } finally {
      this.#parts.calls.ended()
    }
  }

  async update(key: KeyInput, change: UpdateChange | AsyncChange, options: UpdateOptions | undefined, isAsync = false): Promise<PutResult> {
    const bytes = keyBytes(key)
    if (typeof change !== 'function' && !isAsync)
      throw new StoreError('ERR_OPTIONS', `update needs a function that makes the new value of the old ones, got ${kindOf(change)}.`)
    const request = this.#check('update', options, this.#turns.isTaken(bytes))
    this.#parts.calls.began()
    try {
      const updated = this.#inTurn(bytes, request, () => this.#update(bytes, change, request))
      return await this.#parts.sync.during(bytes, updated)
    } catch (error) {
      throw withRetryId(error)
    } finally {
      this.#parts.calls.ended()
    }
  }

  /** Reads a key; `undefined` if its state is unknown. Values in `shown` are not transferred again. */
  async peek(key: Uint8Array, shown: WholeRecord | undefined, options: GetOptions): Promise<Reading | undefined> {
    const request = this.#check('get', options)
    const reading = await this.#reads.read(key, request, shown)
    return reading.status === 'ok' || reading.status === 'too-large' ? reading : undefined
  }

  /** What this peer keeps of a key. */
  kept(key: Uint8Array): Promise<Reading | undefined> {
    return this.#reads.kept(key)
  }

  /** Converts a reading into a change for watchers. */
  change(key: Uint8Array, reading: Reading): WatchChange {
    return watchChange(key, reading, this.#parts.protocol.members, () => this.#seal(key, seenOf(reading.record)))
  }

  /** Reads a range and merges what was `shown` into it; `undefined` if it is unknown, or was read only in part. */
  async peekRange(range: CheckedRange, shown: RangeReading | undefined, options: GetOptions): Promise<RangeReading | undefined> {
    const { protocol } = this.#parts
    const { absences } = protocol
    const reading = await this.#ranges.read(range, this.#check('range', options), shown)
    const isCutShort = reading.next !== undefined && reading.items.length < range.limit
    return reading.status === 'ok' && !isCutShort && absences === protocol.absences ? reading : undefined
  }

  keptRange(range: CheckedRange): Promise<RangeReading | undefined> {
    return this.#ranges.kept(range)
  }

  rangeChange({ items, next, from }: RangeReading): RangeChange {
    const entries = items.map(({ key, item, reading }): RangeEntry => {
      const { values, texts, siblings, context } = this.#result(key, reading)
      return { key: key.slice(), item: item.slice(), itemText: textOf(item), values, texts, siblings, context }
    })
    return { entries, next, from }
  }

  #inTurn<Result>(key: Uint8Array, { named, signal, timeoutMs }: CheckedRequestOptions, action: () => Promise<Result>): Promise<Result> {
    return this.#turns.run(key, { signal, timeoutMs: named.includes('timeoutMs') ? timeoutMs : undefined }, action)
  }

  async #delete(key: Uint8Array, seen: Seen, isBlind: boolean, request: CheckedRequestOptions): Promise<DeleteResult> {
    const current = await this.#reads.read(key, request)
    const found = this.#result(key, current)
    const { record, status, from } = current
    // The values that the caller read existed. They are gone only if the replies cover its whole context and have no value.
    const isUnmet = seen !== nothingSeen && (status !== 'ok' || from !== 'owners' || !descends(record.context, seen.context))
    const requestId = request.requestId && deleteRequest(record, request.requestId, this.#parts.protocol.members)
    const isRepeated = requestId !== undefined && writeOf(record, storedRequest(requestId, undefined)) !== undefined
    const existed = found.values.length > 0 || isUnmet || isRepeated
    if (!existed && status !== 'ok') throw getError(current, found, mustBeMet(request, 'r'))
    if (!existed) return { existed: false, durable: true, context: found.context }
    if (isBlind && !request.force && !isRepeated) throw contextRequired()
    // A retry must not supersede writes made since the first attempt.
    const covered = request.force && !isRepeated ? seenOf(record, seen) : seen
    const written = await this.#put(key, covered, undefined, { ...request, requestId })
    const { durable, context } = this.#written(key, isRepetition(request, written) ? seen : covered, written)
    return { existed: true, durable, context }
  }

  async #update(key: Uint8Array, change: UpdateChange | AsyncChange, request: CheckedRequestOptions): Promise<PutResult> {
    const repeated = await this.#repeated(key, request)
    if (repeated !== undefined) return repeated
    let written = await this.#updateOnce(key, change, request)
    for (let round = 2; written.siblings > 1 && round <= updateRoundsMax; round++) {
      this.#parts.metrics.count('update.conflict')
      try {
        written = await this.#updateOnce(key, change, { ...request, requestId: undefined, expiresAtMs: undefined })
      } catch (error) {
        // The change itself was acknowledged. The next reader merges the remaining siblings.
        if (isStoreError(error)) return written
        throw error
      }
    }
    return written
  }

  /**
   * Handles a retried update that was already applied, perhaps as part of a later value. That value is rewritten unchanged to reach the
   * quorum.
   */
  async #repeated(key: Uint8Array, request: CheckedRequestOptions): Promise<PutResult | undefined> {
    if (request.requestId === undefined) return undefined
    const outcome = await this.#reads.read(key, request)
    const earlier = earlierUpdate(outcome.record, request.requestId, this.#parts.protocol.members)
    if (earlier?.current === undefined) return undefined
    const { current, dot } = earlier
    // At a coordinator that lacks this write, it must supersede only what its original writer had seen.
    const seen = { ...nothingSeen, writes: current.superseded.slice(0, seenWritesMax) }
    const again = { ...request, requestId: retryIdOf(current.request), expiresAtMs: current.expiresAtMs }
    const written = await this.#put(key, seen, current.value, again)
    const own = current.superseded.find(write => compareDots(write.dot, dot) === 0)
    // The caller has not seen a later value: its context covers its own write only.
    return own === undefined ? this.#written(key, seen, written) : this.#written(key, nothingSeen, { ...written, ...own })
  }

  async #updateOnce(key: Uint8Array, change: UpdateChange | AsyncChange, request: CheckedRequestOptions): Promise<PutResult> {
    const outcome = await this.#reads.read(key, request)
    const isBlind = typeof change !== 'function' && change.mayBeBlind && outcome.status === 'quorum' && !mustBeMet(request, 'r')
    const { values, siblings } = isBlind ? this.#result(key, outcome) : this.#read(key, outcome, request)
    if (typeof change !== 'function' && 'decide' in change) {
      const requestId = request.requestId ?? this.#nextRequest()
      const plan = { seen: seenOf(outcome.record), requestId, expiresAtMs: request.expiresAtMs ?? lastExpiryMs(siblings) }
      return this.#writePlanned(key, await change.decide(siblings, plan), request)
    }
    const changed = typeof change === 'function' ? change(values, siblings) : await change.change(siblings)
    const expiresAtMs = changed === undefined ? 0 : (request.expiresAtMs ?? lastExpiryMs(siblings))
    const stored = changed === undefined ? undefined : valueBytes(changed)
    const seen = seenOf(outcome.record)
    const written = await this.#put(key, seen, stored, { ...request, expiresAtMs }, request.requestId !== undefined)
    return this.#written(key, isRepetition(request, written) ? nothingSeen : seen, written)
  }

  async #writePlanned(
    key: Uint8Array,
    { seen, value, requestId, expiresAtMs }: PlannedWrite,
    request: CheckedRequestOptions
  ): Promise<PutResult> {
    const planned = { ...request, requestId, expiresAtMs: value === undefined ? 0 : expiresAtMs }
    const written = await this.#put(key, seen, value, planned, request.requestId !== undefined)
    return this.#written(key, isRepetition(request, written) ? nothingSeen : seen, written)
  }

  #check(kind: 'get' | 'range' | 'put' | 'delete' | 'update', options: unknown, wouldWait = false): CheckedRequestOptions {
    this.#parts.mustRun()
    const request = checkRequestOptions(this.#parts.options, kind, options)
    if (options !== undefined) this.#warnOfGap(request)
    // Updates that wait for a busy key must not keep calls of other keys out.
    this.#parts.calls.mustHaveRoom(wouldWait ? undefined : this.#turns)
    return request
  }

  /** Warns once that read and write quorums do not overlap. That is a valid choice, not an error. */
  #warnOfGap({ r, w }: Pick<CheckedRequestOptions, 'r' | 'w'>): void {
    const { replicas, logger } = this.#parts.options
    if (this.#hasWarnedOfGap || r + w > replicas) return
    this.#hasWarnedOfGap = true
    logger.warn('a read may miss the latest write: r and w together are not more than the number of owners', { r, w, owners: replicas })
  }

  /** Does no work until the call leaves the queue, and is not async: under overload most calls are refused, which must be cheap. */
  #put(key: Uint8Array, seen: Seen, value: Uint8Array | undefined, options: CheckedRequestOptions, isUpdate = false): Promise<PutOutcome> {
    const { calls, protocol, metrics, connectivity } = this.#parts
    const { timeoutMs, sloppy, signal } = options
    this.#parts.tickets?.mustGrant('write', key)
    let put: PutCall
    let counted: number
    const begin: BeginCall = (call, failed, leftMs) => {
      counted = mustBeMet(options, 'w') ? options.w : protocol.writeQuorum(key, options.w)
      const w = this.#mayStandAlone(options) && connectivity.isOnItsOwn ? 1 : counted
      const request = storedRequest(options.requestId ?? this.#nextRequest(), value)
      put = { key, seen, value, request, w, sloppy, timeoutMs: leftMs, isUpdate, expiresAtMs: options.expiresAtMs ?? 0 }
      protocol.put(call, put, failed)
    }
    metrics.count('put.started')
    const subject = { kind: 'write', request: () => put.request, signal, bytes: key.length + (value?.length ?? 0), timeoutMs } as const
    return calls.run(subject, begin).then(outcome => this.#acknowledged(put, outcome as PutOutcome, counted, options))
  }

  /** A device that is not durable accepts its user's writes even when the other peers are unreachable. */
  #mayStandAlone(options: CheckedRequestOptions): boolean {
    return !this.#parts.options.durable && !mustBeMet(options, 'w')
  }

  /** Returns the outcome of an acknowledged put, with `counted` as its W. Otherwise throws the put's error. */
  #acknowledged(put: PutCall, outcome: PutOutcome, counted: number, options: CheckedRequestOptions): PutOutcome | Promise<PutOutcome> {
    const { status, acknowledged, n } = outcome
    if (status === 'ok' || (status === 'quorum' && acknowledged.length > 0 && this.#mayStandAlone(options))) {
      const owing = isRepetition(options, outcome) ? this.#readBack(put.key, outcome, options) : this.#noteWrite(put, outcome)
      const w = Math.min(counted, Math.max(n, 1))
      const result: PutOutcome = status === 'ok' && w === outcome.w ? outcome : { ...outcome, status: 'ok', w }
      return owing?.then(() => result) ?? result
    }
    this.#parts.metrics.count(`put.refused.${status}`)
    if (status !== 'too-many-siblings') throw putError(outcome)
    return this.#toMerge(put.key, options).then(details => Promise.reject(putError(outcome, details)))
  }

  #noteWrite({ key, seen, value, expiresAtMs }: PutCall, outcome: PutOutcome): Promise<void> | undefined {
    const { dot, stamp, request, wallTime: told } = outcome
    if (dot === undefined || this.#parts.platform.inspection?.hides(request) === true) return undefined
    const wallTime = told > 0 ? told : hybridTime(this.#parts.clock.wallMs(), [])
    // Holding on to the dot or the outcome would make V8 allocate those of all puts in the old generation.
    const { actor, counter } = dot
    const written = new OwnWrite(key, value?.length ?? 0, () => ({
      context: afterPut(seen.context, { actor, counter }, stamp),
      siblings: [{ dot: { actor, counter }, request, wallTime, clusterMs: 0, value, superseded: seen.writes, ...expiring(expiresAtMs) }]
    }))
    this.#reads.wrote(written)
    this.#parts.wrote(key)
    return outcome.durable ? undefined : this.#parts.sync.owe(key, written.record)
  }

  /** Only the owners know what the first attempt of a retry superseded, and whether its write is still current. */
  async #readBack(key: Uint8Array, { acknowledged, n, durable }: PutOutcome, options: CheckedRequestOptions): Promise<void> {
    const timeoutMs = Math.min(options.timeoutMs, waits.replyMs)
    // Enough replies to include a peer that has acknowledged.
    const r = Math.max(options.r, n - acknowledged.length + 1)
    const found = await this.#reads.read(key, { ...options, r, timeoutMs }).catch(() => undefined)
    if (found?.status !== 'ok' || found.from !== 'owners') return
    this.#reads.wrote(new OwnWrite(key, valueBytesOf(found.record), found.record))
    if (!durable) await this.#parts.sync.owe(key, found.record)
  }

  /** Reads the values to merge for a key with too many siblings. Writes that are refused together share one read. */
  async #toMerge(key: Uint8Array, options: CheckedRequestOptions): Promise<Readonly<Record<string, unknown>>> {
    const name = toMapKey(key)
    const reading = this.#readsToMerge.get(name) ?? this.#reads.read(key, { ...options, r: 1, signal: undefined })
    this.#readsToMerge.set(name, reading)
    try {
      const { values, context } = this.#result(key, await reading)
      return { values, context }
    } catch {
      // Report the refusal, not the failed read.
      return {}
    } finally {
      this.#readsToMerge.delete(name)
    }
  }

  #read(key: Uint8Array, outcome: Reading, request: CheckedRequestOptions): GetResult {
    const result = this.#result(key, outcome)
    if (outcome.status !== 'ok') throw getError(outcome, result, mustBeMet(request, 'r'))
    return result
  }

  #result(key: Uint8Array, outcome: Reading): GetResult {
    return getResult(outcome, this.#parts.protocol.members, () => this.#seal(key, seenOf(outcome.record)))
  }

  #written(key: Uint8Array, seen: Seen, outcome: PutOutcome): PutResult {
    const { dot, stamp, request } = outcome
    if (dot === undefined) throw putError(outcome)
    return putResult(outcome, () => this.#seal(key, seenAfterPut(seen, { request, dot }, stamp)))
  }

  #open(key: Uint8Array, context: unknown): Seen {
    return openContext(this.#parts.seal, key, contextInput(context))
  }

  #seal(key: Uint8Array, seen: Seen): Uint8Array {
    return sealContext(this.#parts.seal, key, seen)
  }

  /** A request id: the writer's storage incarnation and a counter that starts at random in each run. */
  #nextRequest(): RequestId {
    this.#count = (this.#count + 1) >>> 0
    return numberedRequest(this.#parts.protocol.replicaId, this.#count)
  }
}

/** True for a retry that was answered with the original write. That write has not superseded what the retry read. */
function isRepetition({ requestId }: CheckedRequestOptions, { wallTime }: PutOutcome): boolean {
  return requestId !== undefined && wallTime === 0
}

/** A merged value lives as long as the longest-lived of its parts. 0 for ever. */
function lastExpiryMs(siblings: readonly SiblingInfo[]): number {
  const times = siblings.flatMap(({ value, expiresAt = 0 }) => (value === undefined ? [] : [expiresAt]))
  return times.includes(0) ? 0 : Math.max(0, ...times)
}

function contextRequired(): StoreError {
  return new StoreError(
    'ERR_CONTEXT_REQUIRED',
    'delete needs the context of a read, so that it removes what you saw and nothing newer. Read the key first, or pass { force: true } to delete what this peer can see now.'
  )
}
