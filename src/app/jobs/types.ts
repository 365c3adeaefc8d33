/** The public types of background jobs and hooks. */
import type { CollectionReads } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Applying } from '../actions/definition.ts'
import type { StartingJobs, StartJobOptions } from '../actions/job-starts.ts'
import type { DerivedList } from '../derive/types.ts'
import type { ChangeOrigin } from '../model/history-types.ts'
import type { ModelCollections, TeamCollections } from '../model/types.ts'
import type { AppRules } from '../model/rules.ts'
import type { TeamServer } from '../members/types.ts'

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
   * Does the work, within `timeoutMs`. It runs again if it throws, or if its back end crashes: soon
   * at first, and then about twice a minute. If the thrown error has a property `retryAfterMs`, the
   * next attempt waits that long, up to a day, unless the server restarts. If `retryAfterMs` is a
   * minute or more, the job is listed as stuck at once. A scheduled run has no input.
   */
  readonly run: (input: Input, job: RunningJob<Rules>) => unknown
  /**
   * After this time, up to a day, an attempt counts as failed, and the next begins. Nothing can
   * stop the late function, so both attempts then run side by side.
   * @default after a minute the job is listed as stuck, and its further steps are left to the next
   * attempt. That begins when the function has failed, at an operator's retry, or after a day.
   */
  readonly timeoutMs?: number | undefined
  /**
   * A cron expression, as the library Croner reads it, such as `'0 7 * * MON-FRI'`. Each run
   * happens once, however many machines the app has. Runs do not overlap, so they are missed while
   * an earlier run is under way or keeps failing. If you add or change a schedule, or bring back
   * one that you had removed, it first runs at its next time, and does not catch up on earlier
   * times.
   * @default it runs only when it is started
   */
  readonly schedule?: string | undefined
  /**
   * The time zone of the schedule, such as `'Europe/Berlin'`. When daylight saving time begins or
   * ends, a schedule with fixed times, such as `0 2,14 * * *`, still runs once for each of them. A
   * schedule with `*` or a step in its hours or minutes keeps the same interval between its runs,
   * so `0 * * * *` runs every 60 minutes.
   * @default 'UTC'
   */
  readonly timeZone?: string | undefined
}

/** What a hook gets: one change of an entry, and the tools of a job. */
export interface ChangedEntry<Value = unknown, Rules = unknown, Team = string | undefined>
  extends ChangeOrigin, JobTools<Rules> {
  /** The id of the entry. */
  readonly id: string
  /** The id of its team. A private or public collection has none. */
  readonly team: Team
  /** The full name of the entry's list, including the names of the scopes that the list is in. */
  readonly list: string
  /** The whole entry as the server had it, or `undefined` if it is new. */
  readonly before: Value | undefined
  /** The entry with the change, or `undefined` if it is deleted. */
  readonly after: Value | undefined
  /** The same in each call for this change, so another service can take it as an idempotency key. */
  readonly changeId: string
}

/** The value of each collection that the server can read. */
type Values<Rules, All = Rules extends { readonly types?: infer Types } ? Types : unknown> = {
  [
    Name in keyof All as All[Name] extends { readonly peer: unknown } ? Name : never
  ]: All[Name] extends CollectionReads<infer Value> ? Value : never
}

type Hooks<Rules> = {
  readonly [Name in keyof Values<Rules>]?: (
    change: ChangedEntry<
      Values<Rules>[Name],
      Rules,
      Name extends keyof TeamCollections<Rules> ? string : undefined
    >
  ) => unknown
}

type DerivedLists<All> = {
  readonly [Into in keyof All]?: {
    [From in keyof All & string]: DerivedList<From, All[From], All[Into]>
  }[keyof All & string]
}

/** The options of `startServer` and `testApp` for work that no user waits for. */
export interface BackgroundOptions<Rules = unknown, JobRules = NoInfer<Rules>> {
  /** The background jobs by name. @default none */
  readonly jobs?: Readonly<Record<string, JobDefinition<never, JobRules>>> | undefined
  /**
   * For collections of the model, a hook that is called after each change: at least once, and in
   * order for one entry. It has a minute, and is called again if it throws, with the same pauses
   * and `retryAfterMs` as a job. A write that changes nothing calls no hook. Nor does deleting a
   * team or erasing a user, which also drops the waiting calls for the deleted entries. The waiting
   * changes of a hook that you remove are dropped too.
   * @default none
   */
  readonly onChange?: NoInfer<Hooks<Rules>> | undefined
  /** The collections of the model that the server fills from others, by name. @default none */
  readonly derived?: NoInfer<DerivedLists<Values<Rules>>> | undefined
}

/** The background jobs of a back end. */
export interface Jobs {
  /**
   * Starts a job, and resolves when that is stored. Fails with `ERR_NOT_FOUND` for a name that the
   * option `jobs` lacks.
   *
   * The input is JSON of up to 256 KiB. It is in no log and in no list of stuck jobs, and is
   * deleted when the job is done, so it may contain a secret, such as a sign-in link.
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
