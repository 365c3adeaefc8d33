/**
 * An update: read the key, let the caller decide on a value, write it, and merge what others wrote meanwhile.
 *
 * The caller gets a plan for the write and answers with the whole write. So a tab whose leader went away can give the next one the same
 * write again, and its change counts once.
 */
import { isStoreError } from '../../core/errors.ts'
import type { RequestId } from '../../core/identifiers.ts'
import { retryIdOf } from '../../core/request-names.ts'
import { seenWritesMax } from '../../core/limits.ts'
import { compareDots } from '../../core/versions/dot.ts'
import { keptExpiryMs } from '../../core/versions/overdue.ts'
import { nothingSeen, seenOf, type Seen } from '../../core/versions/record.ts'
import type { PutResult, SiblingInfo } from '../api/requests.ts'
import { mustBeMet, type CheckedRequestOptions } from '../input/options.ts'
import type { Reads } from './reads.ts'
import { earlierUpdate } from './retries.ts'
import type { Run } from '../engine/run.ts'
import { readResult, resultOf, writeResult } from './sealed-results.ts'
import { isRepetition, type Writes } from './write.ts'

/** Times that `update` reads and merges again while other writers keep adding siblings. */
const updateRoundsMax = 8

/** All of an update's write but its value. */
interface WritePlan {
  readonly seen: Seen
  readonly requestId: RequestId
  readonly expiresAtMs: number
}

export interface UpdateRound {
  readonly siblings: readonly SiblingInfo[]
  readonly plan: WritePlan
}

export interface PlannedWrite extends WritePlan {
  /** `undefined` deletes. */
  readonly value: Uint8Array | undefined
}

export interface Change {
  /** May answer with the plan of an earlier attempt, to repeat exactly that write. */
  readonly decide: (round: UpdateRound) => Promise<PlannedWrite>
  /** True lets a key that is not known yet count as absent. */
  readonly mayBeBlind: boolean
}

export class Updates {
  readonly #run: Run
  readonly #reads: Reads
  readonly #writes: Writes

  constructor(run: Run, reads: Reads, writes: Writes) {
    this.#run = run
    this.#reads = reads
    this.#writes = writes
  }

  /** Calls for one key must not overlap. */
  async run(key: Uint8Array, change: Change, request: CheckedRequestOptions): Promise<PutResult> {
    const repeated = await this.#repeated(key, request)
    if (repeated !== undefined) return repeated
    let written = await this.#round(key, change, request)
    for (let round = 2; written.siblings > 1 && round <= updateRoundsMax; round++) {
      this.#run.metrics.count('update.conflict')
      try {
        written = await this.#round(key, change, { ...request, requestId: undefined, expiresAtMs: undefined })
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
    const earlier = earlierUpdate(outcome.record, request.requestId, this.#run.protocol.members)
    if (earlier?.current === undefined) return undefined
    const { current, dot } = earlier
    // At a coordinator that lacks this write, it must supersede only what its original writer had seen.
    const seen = { ...nothingSeen, writes: current.superseded.slice(0, seenWritesMax) }
    const again = { ...request, requestId: retryIdOf(current.request), expiresAtMs: current.expiresAtMs }
    const written = await this.#writes.put(key, seen, current.value, again)
    const own = current.superseded.find(write => compareDots(write.dot, dot) === 0)
    // The caller has not seen a later value: its context covers its own write only.
    return own === undefined ? writeResult(this.#run, key, seen, written) : writeResult(this.#run, key, nothingSeen, { ...written, ...own })
  }

  async #round(key: Uint8Array, { decide, mayBeBlind }: Change, request: CheckedRequestOptions): Promise<PutResult> {
    const reading = await this.#reads.read(key, request)
    const isBlind = mayBeBlind && reading.status === 'quorum' && !mustBeMet(request, 'r')
    const { siblings } = isBlind ? resultOf(this.#run, key, reading) : readResult(this.#run, key, reading, request)
    const plan: WritePlan = {
      seen: seenOf(reading.record),
      requestId: request.requestId ?? this.#writes.nextRequest(),
      expiresAtMs: request.expiresAtMs ?? keptExpiryMs(siblings)
    }
    const { seen, value, requestId, expiresAtMs } = await decide({ siblings, plan })
    // Another id than the plan's is that of an earlier attempt, which makes this write a retry.
    const retryId = requestId === plan.requestId ? request.requestId : requestId
    const options = { ...request, requestId: retryId, expiresAtMs: value === undefined ? 0 : expiresAtMs }
    const written = await this.#writes.put(key, seen, value, options, request.requestId !== undefined, requestId)
    return writeResult(this.#run, key, isRepetition(request, written) ? nothingSeen : seen, written)
  }
}
