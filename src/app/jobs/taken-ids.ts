/**
 * Warns when an app starts a delayed job under an idempotency key (its `id`) whose job has begun
 * already. For example, Monday's reminder has been sent, and the app starts it again for Friday. The
 * second start counts as a duplicate, and does not run.
 *
 * Some apps reuse ids on purpose, to have the duplicates dropped. So that they are not flooded with
 * warnings, `onError` gets only one for each job name.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { ActionFailure } from '../actions/types.ts'
import { majorityOf } from '../agree/paxos.ts'
import { runKey, type StoredJob } from './stored.ts'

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
  async check(name: string, job: StoredJob): Promise<void> {
    if (this.#reportedJobs.has(name)) return
    const hasBegun = await this.#hasBegun(job).catch(() => false)
    if (!hasBegun || this.#reportedJobs.has(name)) return
    this.#reportedJobs.add(name)
    const error = new StoreError(
      'ERR_CONFLICT',
      `The job ${JSON.stringify(name)} has already run with this id, so this start does not run. To repeat a job, put its time into its id.`
    )
    const action = { kind: 'job', name, user: job.user ?? '', id: job.id } as const
    void (async () => this.#dependencies.onError({ stage: 'store', action, error }))().catch(
      () => undefined
    )
  }

  async #hasBegun({ id }: StoredJob): Promise<boolean> {
    const { peer } = this.#dependencies
    return (await peer.get(runKey(id), majorityOf(peer).read)).values.length > 0
  }
}
