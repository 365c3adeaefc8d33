/** Lets callers' requests in, keeps those of one key in order, and counts them until they end. Their input has been checked. */
import { openContext } from '../../core/versions/context-token.ts'
import type { DeleteResult, GetResult, PutResult, RangeResult } from '../api/requests.ts'
import { mustBeMet, type CheckedRange, type CheckedRequestOptions } from '../input/options.ts'
import { Ranges } from './ranges.ts'
import type { Reads } from './reads.ts'
import { rangeError } from './results.ts'
import type { SyncStates } from '../local/sync-state.ts'
import { withRetryId } from './retries.ts'
import { Turns } from './turns.ts'
import type { Run } from '../engine/run.ts'
import type { LocalView } from '../local/local-view.ts'
import { rangeChange, readResult, writeResult } from './sealed-results.ts'
import { Updates, type Change } from './update.ts'
import { Writes } from './write.ts'
import { waitOf, type ContextToken } from '../input/call-input.ts'

export interface RequestParts {
  readonly run: Run
  readonly view: LocalView
  readonly reads: Reads
  readonly sync: SyncStates
  /** A write was acknowledged. */
  readonly wrote: (key: Uint8Array) => void
  /** Throws while the peer does not run. */
  readonly mustRun: () => void
}

export class Requests {
  readonly #run: Run
  readonly #sync: SyncStates
  readonly #mustRun: () => void
  readonly #turns: Turns
  readonly #reads: Reads
  readonly #ranges: Ranges
  readonly #writes: Writes
  readonly #updates: Updates
  #hasWarnedOfGap = false

  constructor({ run, view, reads, sync, wrote, mustRun }: RequestParts) {
    this.#run = run
    this.#sync = sync
    this.#mustRun = mustRun
    this.#turns = new Turns(run.clock)
    this.#reads = reads
    this.#ranges = new Ranges(run, view, reads)
    this.#writes = new Writes(run, reads, sync, wrote)
    this.#updates = new Updates(run, reads, this.#writes)
    this.#warnOfGap(run.options)
  }

  async get(key: Uint8Array, request: CheckedRequestOptions): Promise<GetResult> {
    this.#admit(request)
    this.#run.calls.began()
    try {
      return readResult(this.#run, key, await this.#reads.read(key, request), request)
    } finally {
      this.#run.calls.ended()
    }
  }

  async range(range: CheckedRange, request: CheckedRequestOptions): Promise<RangeResult> {
    this.#admit(request)
    this.#run.calls.began()
    try {
      const reading = await this.#ranges.read(range, request)
      const { status, replied, r, n } = reading
      if (status !== 'ok') throw rangeError(replied, r, n, mustBeMet(request, 'r'))
      return { ...rangeChange(this.#run, reading), replied, r, n }
    } finally {
      this.#run.calls.ended()
    }
  }

  async put(key: Uint8Array, context: ContextToken, value: Uint8Array, request: CheckedRequestOptions): Promise<PutResult> {
    this.#admit(request)
    const seen = openContext(this.#run.seal, key, context)
    this.#run.calls.began()
    try {
      return writeResult(this.#run, key, seen, await this.#sync.during(key, this.#writes.put(key, seen, value, request)))
    } finally {
      this.#run.calls.ended()
    }
  }

  async delete(key: Uint8Array, context: ContextToken, request: CheckedRequestOptions): Promise<DeleteResult> {
    this.#admit(request)
    const seen = openContext(this.#run.seal, key, context)
    this.#run.calls.began()
    try {
      const remove = (): Promise<DeleteResult> => this.#writes.delete(key, seen, context === undefined, request)
      // A forced delete removes what it reads, as an update does.
      return await this.#sync.during(key, request.force ? this.#inTurn(key, request, remove) : remove())
    } catch (error) {
      throw withRetryId(error)
    } finally {
      this.#run.calls.ended()
    }
  }

  async update(key: Uint8Array, change: Change, request: CheckedRequestOptions): Promise<PutResult> {
    this.#admit(request, this.#turns.isTaken(key))
    this.#run.calls.began()
    try {
      const updated = this.#inTurn(key, request, () => this.#updates.run(key, change, request))
      return await this.#sync.during(key, updated)
    } catch (error) {
      throw withRetryId(error)
    } finally {
      this.#run.calls.ended()
    }
  }

  #inTurn<Result>(key: Uint8Array, request: CheckedRequestOptions, action: () => Promise<Result>): Promise<Result> {
    return this.#turns.run(key, waitOf(request), action)
  }

  #admit(request: CheckedRequestOptions, wouldWait = false): void {
    this.#mustRun()
    this.#warnOfGap(request)
    // Updates that wait for a busy key must not keep calls of other keys out.
    this.#run.calls.mustHaveRoom(wouldWait ? undefined : this.#turns)
  }

  /** Warns once that read and write quorums do not overlap. That is a valid choice, not an error. */
  #warnOfGap({ r, w }: Pick<CheckedRequestOptions, 'r' | 'w'>): void {
    const { replicas, logger } = this.#run.options
    if (this.#hasWarnedOfGap || r + w > replicas) return
    this.#hasWarnedOfGap = true
    logger.warn('a read may miss the latest write: r and w together are not more than the number of owners', { r, w, owners: replicas })
  }
}
