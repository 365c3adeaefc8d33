/** The public types of background jobs. */
import type { Peer } from '../../store/api/peer.ts'
import type { Applying } from '../actions/definition.ts'
import type { StartingJobs, StartJobOptions } from '../actions/job-starts.ts'
import type { ModelCollections } from '../model/types.ts'
import type { AppRules } from '../teams/rules.ts'
import type { TeamServer } from '../teams/types.ts'

/** What a job or a hook works with. Its steps are those of an action, and need no `this`. */
export interface JobTools<Rules = unknown>
  extends Pick<Applying, 'step' | 'update' | 'once' | 'strict'>, StartingJobs {
  /** The back end's peer, which reads and writes everything. */
  readonly peer: Peer
  /** The collections of the model, as `collectionsOf` gives them. It needs the option `model`. */
  readonly collections: ModelCollections<Rules>
  /** The back end's calls for teams. It needs the option `model` or `teams`. */
  readonly teams: Rules extends AppRules ? TeamServer<Rules> : undefined
}

/** What a job gets beside its input. */
export interface RunningJob<Rules = unknown> extends JobTools<Rules> {
  /** The same in each attempt, so another service can take it as an idempotency key. */
  readonly jobId: string
  /** The time for which it was started or scheduled, in milliseconds since 1970. */
  readonly dueAt: number
}

/** One kind of background job. */
export interface JobDefinition<Input = never, Rules = unknown> {
  /**
   * Does the work, within a minute. It runs again if it throws, or if its back end crashes. A
   * scheduled run has no input.
   */
  readonly run: (input: Input, job: RunningJob<Rules>) => unknown
  /** A cron expression, such as `'0 7 * * MON-FRI'`. @default it runs only when it is started */
  readonly schedule?: string | undefined
  /** The time zone of the schedule, such as `'Europe/Berlin'`. @default 'UTC' */
  readonly timeZone?: string | undefined
}

/** The options of `startServer` and `testApp` for work that no user waits for. */
export interface BackgroundOptions<Rules = unknown> {
  /** The background jobs by name. @default none */
  readonly jobs?: Readonly<Record<string, JobDefinition<never, NoInfer<Rules>>>> | undefined
}

/** The background jobs of a back end. */
export interface Jobs {
  /**
   * Starts a job, and resolves when that is stored. The input is JSON, and is deleted when the job
   * is done. Fails with `ERR_NOT_FOUND` for a name that the option `jobs` lacks.
   *
   * @example await mesh.jobs.start('mail', { to: 'ada@example.com' }, { at: Date.now() + 60_000 })
   */
  start(this: void, name: string, input?: unknown, options?: StartJobOptions): Promise<void>
  /**
   * Returns how many jobs and changes wait, for how many the last attempt here has failed, how many
   * are stuck, and counts since the start.
   *
   * @example console.log(mesh.jobs.metrics()['jobs.waiting'])
   */
  metrics(this: void): Readonly<Record<string, number>>
}
