/**
 * Warns when an app starts a delayed job twice with one idempotency key (its `id`), but with
 * another time or input. For example, an app tries to move a reminder from Monday to Friday by
 * starting it again. The second start counts as a duplicate, and only Monday's reminder runs.
 *
 * Some apps reuse ids on purpose, to have the duplicates dropped. So that they are not flooded with
 * warnings, `onError` gets only one for each job name.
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
   * True if the job that waits in the queue under this id has another time or input. If none waits,
   * it is true if a job with this id is running or has run, which `runKey` records.
   *
   * All jobs with one id are in one *strand*, a FIFO part of the queue whose items are named
   * `STRAND:SORT_KEY` (`stored.ts`).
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
