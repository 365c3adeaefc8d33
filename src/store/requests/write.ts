/** Puts and deletes: which quorum a write needs, and what this device remembers of one that was acknowledged. */
import { afterPut, descends } from '../../core/versions/causal-context.ts'
import { StoreError } from '../../core/errors.ts'
import { toHex, toMapKey } from '../../core/bytes.ts'
import type { RequestId } from '../../core/identifiers.ts'
import { numberedRequest, storedRequest } from '../../core/request-names.ts'
import { hybridTime } from '../../core/versions/hybrid-clock.ts'
import { expiring, nothingSeen, seenOf, valueBytes as valueBytesOf, writeOf, type Seen } from '../../core/versions/record.ts'
import type { PutOutcome } from '../../protocol/machine/effect.ts'
import { waits } from '../../protocol/partition/routing.ts'
import type { PutCall } from '../../protocol/wire/messages.ts'
import type { DeleteResult } from '../api/requests.ts'
import type { BeginCall } from '../engine/calls.ts'
import { mustBeMet, type CheckedRequestOptions } from '../input/options.ts'
import type { Reading, Reads } from './reads.ts'
import { OwnWrite } from '../local/recent-writes.ts'
import { getError, putError } from './results.ts'
import type { SyncStates } from '../local/sync-state.ts'
import { deleteRequest } from './retries.ts'
import type { Run } from '../engine/run.ts'
import { resultOf, writeResult } from './sealed-results.ts'

export class Writes {
  readonly #run: Run
  readonly #reads: Reads
  readonly #sync: SyncStates
  readonly #wrote: (key: Uint8Array) => void
  /** Reads under way for callers whose writes were refused, by key. */
  readonly #readsToMerge = new Map<string, Promise<Reading>>()
  #count: number

  /** `wrote` is called for each write that was acknowledged. */
  constructor(run: Run, reads: Reads, sync: SyncStates, wrote: (key: Uint8Array) => void) {
    this.#run = run
    this.#reads = reads
    this.#sync = sync
    this.#wrote = wrote
    this.#count = Number.parseInt(toHex(run.random.bytes(4)), 16)
  }

  /** A request id: the writer's storage incarnation and a counter that starts at random in each run. */
  nextRequest(): RequestId {
    this.#count = (this.#count + 1) >>> 0
    return numberedRequest(this.#run.protocol.replicaId, this.#count)
  }

  /**
   * Writes a value, or a delete, and resolves when it is acknowledged. `firstId` is the id for a request that has none and is no retry.
   *
   * Does no work until the call leaves the queue, and is not async: under overload most calls are refused, which must be cheap.
   */
  put(
    key: Uint8Array,
    seen: Seen,
    value: Uint8Array | undefined,
    options: CheckedRequestOptions,
    isUpdate = false,
    firstId?: RequestId
  ): Promise<PutOutcome> {
    const { calls, protocol, metrics, connectivity } = this.#run
    const { timeoutMs, sloppy, signal } = options
    this.#run.tickets?.mustGrant('write', key)
    let put: PutCall
    let counted: number
    const begin: BeginCall = (call, failed, leftMs) => {
      counted = mustBeMet(options, 'w') ? options.w : protocol.writeQuorum(key, options.w)
      const w = this.#mayStandAlone(options) && connectivity.isOnItsOwn ? 1 : counted
      const request = storedRequest(options.requestId ?? firstId ?? this.nextRequest(), value)
      put = { key, seen, value, request, w, sloppy, timeoutMs: leftMs, isUpdate, expiresAtMs: options.expiresAtMs ?? 0, madeAtMs: 0 }
      protocol.put(call, put, failed)
    }
    metrics.count('put.started')
    const subject = { kind: 'write', request: () => put.request, signal, bytes: key.length + (value?.length ?? 0), timeoutMs } as const
    return calls.run(subject, begin).then(outcome => this.#acknowledged(put, outcome as PutOutcome, counted, options))
  }

  /** Deletes what the caller has `seen`. With `isBlind` the caller gave no context. */
  async delete(key: Uint8Array, seen: Seen, isBlind: boolean, request: CheckedRequestOptions): Promise<DeleteResult> {
    const current = await this.#reads.read(key, request)
    const found = resultOf(this.#run, key, current)
    const { record, status, from } = current
    // The values that the caller read existed. They are gone only if the replies cover its whole context and have no value.
    const isUnmet = seen !== nothingSeen && (status !== 'ok' || from !== 'owners' || !descends(record.context, seen.context))
    const requestId = request.requestId && deleteRequest(record, request.requestId, this.#run.protocol.members)
    const isRepeated = requestId !== undefined && writeOf(record, storedRequest(requestId, undefined)) !== undefined
    const existed = found.values.length > 0 || isUnmet || isRepeated
    if (!existed && status !== 'ok') throw getError(current, found, mustBeMet(request, 'r'))
    if (!existed) return { existed: false, durable: true, context: found.context }
    if (isBlind && !request.force && !isRepeated) throw contextRequired()
    // A retry must not supersede writes made since the first attempt.
    const covered = request.force && !isRepeated ? seenOf(record, seen) : seen
    const written = await this.put(key, covered, undefined, { ...request, requestId })
    const { durable, context } = writeResult(this.#run, key, isRepetition(request, written) ? seen : covered, written)
    return { existed: true, durable, context }
  }

  /** A device that is not durable accepts its user's writes even when the other peers are unreachable. */
  #mayStandAlone(options: CheckedRequestOptions): boolean {
    return !this.#run.options.durable && !mustBeMet(options, 'w')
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
    this.#run.metrics.count(`put.refused.${status}`)
    if (status !== 'too-many-siblings') throw putError(outcome)
    return this.#toMerge(put.key, options).then(details => Promise.reject(putError(outcome, details)))
  }

  #noteWrite({ key, seen, value, expiresAtMs }: PutCall, outcome: PutOutcome): Promise<void> | undefined {
    const { dot, stamp, request, wallTime: told } = outcome
    if (dot === undefined || this.#run.platform.inspection?.hides(request) === true) return undefined
    const wallTime = told > 0 ? told : hybridTime(this.#run.clock.wallMs(), [])
    // Holding on to the dot or the outcome would make V8 allocate those of all puts in the old generation.
    const { actor, counter } = dot
    const written = new OwnWrite(key, value?.length ?? 0, () => ({
      context: afterPut(seen.context, { actor, counter }, stamp),
      siblings: [{ dot: { actor, counter }, request, wallTime, clusterMs: 0, value, superseded: seen.writes, ...expiring(expiresAtMs) }]
    }))
    this.#reads.wrote(written)
    this.#wrote(key)
    return outcome.durable ? undefined : this.#sync.owe(key, written.record)
  }

  /** Only the owners know what the first attempt of a retry superseded, and whether its write is still current. */
  async #readBack(key: Uint8Array, { acknowledged, n, durable }: PutOutcome, options: CheckedRequestOptions): Promise<void> {
    const timeoutMs = Math.min(options.timeoutMs, waits.replyMs)
    // Enough replies to include a peer that has acknowledged.
    const r = Math.max(options.r, n - acknowledged.length + 1)
    const found = await this.#reads.read(key, { ...options, r, timeoutMs }).catch(() => undefined)
    if (found?.status !== 'ok' || found.from !== 'owners') return
    this.#reads.wrote(new OwnWrite(key, valueBytesOf(found.confirmed), found.confirmed))
    if (!durable) await this.#sync.owe(key, found.confirmed)
  }

  /** Reads the values to merge for a key with too many siblings. Writes that are refused together share one read. */
  async #toMerge(key: Uint8Array, options: CheckedRequestOptions): Promise<Readonly<Record<string, unknown>>> {
    const name = toMapKey(key)
    const reading = this.#readsToMerge.get(name) ?? this.#reads.read(key, { ...options, r: 1, signal: undefined })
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

/** True for a retry that was answered with the original write. That write has not superseded what the retry read. */
export function isRepetition({ requestId }: CheckedRequestOptions, { wallTime }: PutOutcome): boolean {
  return requestId !== undefined && wallTime === 0
}

function contextRequired(): StoreError {
  return new StoreError(
    'ERR_CONTEXT_REQUIRED',
    'delete needs the context of a read, so that it removes what you saw and nothing newer. Read the key first, or pass { force: true } to delete what this peer can see now.'
  )
}
