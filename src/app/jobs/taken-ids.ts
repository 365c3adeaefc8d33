/**
 * Warns when a delayed job reuses an idempotency key (its `id`) with another time or input. For
 * example, an app tries to move a reminder from Monday to Friday by starting it again, but only
 * Monday's runs. Some apps rely on that deduplication, so `onError` gets the warning only once for
 * each job name.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { anyJson } from '../actions/stored.ts'
import type { ActionFailure } from '../actions/types.ts'
import { majorityOf } from '../agree/paxos.ts'
import { strandNamed, queueOf, runKey, timeOf, type StoredJob } from './stored.ts'

interface Dependencies {
  readonly peer: Peer
  readonly onError: (failure: ActionFailure) => unknown
}

export class ReusedIdDetector {
  readonly #dependencies: Dependencies
  readonly #reportedJobs = new Set<string>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Reports a reused id to `onError`. It never rejects, because the job's write may succeed
   * although these reads have failed, and a warning is no reason to fail the start.
   */
  async check(name: string, dueAt: number, job: StoredJob): Promise<void> {
    if (this.#reportedJobs.has(name)) return
    const hasConflict = await this.#hasConflict(name, dueAt, job).catch(() => false)
    if (!hasConflict || this.#reportedJobs.has(name)) return
    this.#reportedJobs.add(name)
    const error = new StoreError(
      'ERR_CONFLICT',
      `The job ${JSON.stringify(name)} was started twice with one id, for another time or input. Only the start that is due first runs. To move or repeat a job, put its time into its id, and let it check whether it is still needed.`
    )
    const action = { kind: 'job', name, user: job.user ?? '', id: job.id } as const
    void (async () => this.#dependencies.onError({ stage: 'store', action, error }))().catch(
      () => undefined
    )
  }

  /**
   * True if a start with this id is waiting in the queue with another time or input, or if none is
   * waiting and the id already has the record of a run. All starts with one id are in one *strand*,
   * a FIFO part of the queue whose items are named `STRAND:SORT_KEY` (`stored.ts`).
   */
  async #hasConflict(name: string, dueAt: number, { id, input }: StoredJob): Promise<boolean> {
    const { peer } = this.#dependencies
    const strand = strandNamed('job', name, id)
    const { read } = majorityOf(peer)
    // A prefix scan: `;` is the character after `:`.
    const ofStrand = { ...read, from: `${strand}:`, to: `${strand};`, limit: 1 }
    const [waiting] = (await peer.range(queueOf(strand), ofStrand)).entries
    const [bytes] = waiting?.values ?? []
    if (bytes === undefined) return (await peer.get(runKey(id), read)).values.length > 0
    return (
      timeOf(waiting?.itemText ?? '') !== Math.floor(dueAt) ||
      JSON.stringify((anyJson.decode(bytes) as StoredJob).input) !== JSON.stringify(input)
    )
  }
}
