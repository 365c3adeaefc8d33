/**
 * The port through which an action starts a background job. `../jobs/` imports this folder, so an
 * import in the other direction would be a cycle. Instead, `../jobs/` registers its `startJob` on
 * the peer, and this folder looks it up there.
 *
 * The app's function for an action, a hook or a job is run again after a failure or a crash, and
 * each such repetition is a *later run*. A *step* is a call in that function whose effect a later
 * run does not repeat (`steps.ts`).
 */
import { hooksOf, type PeerHooks } from '../../store/extension/hooks.ts'
import type { Peer } from '../../store/api/peer.ts'

/** Options for the start of a background job. */
export interface StartJobOptions {
  /** When it runs, as a `Date` or in milliseconds since 1970. @default now */
  readonly at?: Date | number | undefined
  /**
   * A job runs once for each id. A start for later takes the place of one that is not due yet, so
   * that is how you move a reminder. The id is remembered for 60 days after the run, so a job that
   * starts itself again needs its time in its id. If you schedule a start for later under an id that
   * has run, `onError` gets `ERR_CONFLICT`. It gets that only once for each job's name.
   * @default each start runs
   */
  readonly id?: string | undefined
}

/** The call with which an action, a hook or a job can start a background job. */
export interface StartingJobs {
  /**
   * Starts one of the server's `jobs`, and resolves when the start is stored. This call is a step
   * by itself, so do not wrap it in `step`. If your function runs again, and starts the same job
   * with the same input, no second job starts. Another input, as with a random token, is another
   * job, unless the job has an `id`. If failing runs start other jobs each time, and complete no
   * new step, `onError` gets `ERR_USAGE`, and their pause doubles from a minute to an hour.
   *
   * @example await job.startJob('mail', { to: 'ada@example.com' })
   */
  startJob(this: void, name: string, input?: unknown, options?: StartJobOptions): Promise<void>
}

/**
 * Starts a background job, and resolves to its id. If `options` has no id, `idOf` is called with a
 * text that holds the job's name and input, and returns one. A later run thus arrives at the same.
 */
export type JobStart = (
  name: string,
  input: unknown,
  options: StartJobOptions | undefined,
  idOf: (content: string) => string
) => Promise<string>

interface JobHooks extends PeerHooks {
  /** Starts a job. It is absent on a peer that runs no background jobs. */
  startJob?: JobStart
}

export const jobHooksOf: (peer: Peer) => JobHooks = hooksOf
