/**
 * Enqueues a background job, and makes one attempt at running it. The back ends agree by Paxos on
 * the *runner* of each attempt, and on the job's completion. So a job that is enqueued twice runs
 * once, even if two back ends have both found its schedule due. An *item* is a job's key in the
 * queue, and a *strand* is a FIFO partition of the queue (`stored.ts`).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { actionsBytesMax, actionStepMsMax } from '../../dynamo/core/limits.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import type { Strand } from '../runtime/strands.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { currentAuthor } from '../../store/extension/write-author.ts'
import { recordExpiry } from '../actions/attempt.ts'
import type { JobStart } from '../actions/job-starts.ts'
import type { BackEndGroup } from '../actions/back-end-group.ts'
import { anyJson } from '../actions/stored.ts'
import { stuckAfterAttempts } from '../actions/stuck-actions.ts'
import { majorityOf, Proposer, type ProposerDependencies } from '../agree/paxos.ts'
import { callApp, listAsStuck, stuckNameOf, type Call, type CallDependencies } from './calls.ts'
import {
  digestOf,
  keyOf,
  strandNamed,
  nameOf,
  queueOf,
  sortKeyAt,
  runKey,
  timeOf,
  type StoredJob
} from './stored.ts'
import type { ReusedIdDetector } from './taken-ids.ts'
import type { JobDefinition } from './types.ts'

export interface JobDependencies extends CallDependencies {
  readonly jobs: ReadonlyMap<string, JobDefinition<unknown>>
  /**
   * The running back ends. `id` names this one, and `goneInMs` is the time until another counts as
   * gone.
   */
  readonly group: Pick<BackEndGroup, 'id' | 'goneInMs'>
  /** The time by which jobs are due. A test moves it. */
  readonly nowMs: () => number
}

/** The agreed state of a job. Between two attempts it has no runner. */
type RunState = 'done' | { readonly runner?: string; readonly attempts: number }

/** A time in 1973. A smaller `at` is a mistake: a duration, or a time in seconds. */
const atMsMin = 100_000_000_000
/** The latest time that a `Date` can hold. */
const atMsMax = 8.64e15
const pollMs = 1000
/**
 * The time beyond a job's timeout in which its runner may finish its last step and its requests.
 */
const runnerGraceMs = 30_000
/**
 * For each strand, the id of the last job that this back end has run to its end. If recording the
 * completion then fails, `runJob` is called again, and must not run the job a second time.
 */
const completedJobIds = new WeakMap<Strand, string>()
/** For each strand, the attempt of another back end that this one waits for. */
const awaitedAttempts = new WeakMap<
  Strand,
  { readonly attempts: number; readonly sinceMs: number }
>()

/**
 * Returns the function by which an app enqueues a job. It checks the options, and derives the id.
 */
export function jobStartOf(
  dependencies: Pick<JobDependencies, 'peer' | 'jobs' | 'nowMs'>,
  reusedIds: ReusedIdDetector
): JobStart {
  return async (name, input, options, idOf) => {
    if (!dependencies.jobs.has(name)) throw unknownJob(name)
    const reader = new OptionReader('job options', options, ['at', 'id'])
    const at = reader.get('at')
    const chosenId = reader.text('id', '', 1024)
    const dueAt = at instanceof Date ? at.getTime() : (at ?? dependencies.nowMs())
    if (typeof dueAt !== 'number' || !(dueAt >= atMsMin && dueAt <= atMsMax))
      reader.problem('ERR_OPTIONS', 'at must be a Date, or milliseconds since 1970')
    reader.finish()
    if (input !== undefined && anyJson.encode(input).length > actionsBytesMax)
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `The input of a job may have ${actionsBytesMax} bytes. Store the data, and pass its id.`
      )
    // If the app has chosen no id, the caller's `idOf` makes one from a digest of the job's name
    // and input, and of whether it has a time. So an action that runs again arrives at the same id,
    // and enqueues no second job.
    const idempotencyKey = chosenId || idOf(digestOf(name, [input, at === undefined]))
    const id = digestOf(name, idempotencyKey)
    const { user, depth } = currentAuthor() ?? {}
    const isDue = (dueAt as number) <= dependencies.nowMs()
    // `depth` counts the hooks (triggers after a write) in a row that have led to this job, to
    // detect a loop. A delayed job, such as tomorrow's reminder, begins a new count.
    const job = { id, input, user, isDue, ...(isDue && { depth }) }
    const strand = strandNamed('job', name, id)
    if (chosenId === '' || isDue) await enqueue(dependencies, strand, dueAt as number, job)
    else {
      await reusedIds.check(name, job)
      await reschedule(dependencies, strand, dueAt as number, job)
    }
    return id
  }
}

/**
 * Enqueues a delayed job in place of those with its id that are not due yet. Ada moves a visit from
 * Tuesday to Friday, and only Friday's reminder runs.
 *
 * The new item is written first, so a crash loses no job. Each delete covers only what was read
 * before that write, so two concurrent starts cannot delete each other's items.
 */
async function reschedule(
  { peer, nowMs }: Pick<JobDependencies, 'peer' | 'nowMs'>,
  strand: string,
  dueAt: number,
  job: StoredJob
): Promise<void> {
  const { read, write } = majorityOf(peer)
  const item = `${strand}:${sortKeyAt(Math.floor(dueAt))}`
  // `;` is the character after `:`, so these bounds end with the strand.
  const waiting = { from: `${strand}:${sortKeyAt(Math.floor(nowMs()) + 1)}`, to: `${strand};` }
  const { entries } = await peer.range(queueOf(strand), { ...read, ...waiting })
  const sameTime = entries.find(({ itemText }) => itemText === item)
  await peer.put(keyOf(item), sameTime?.context ?? null, JSON.stringify(job), write)
  for (const entry of entries)
    if (entry !== sameTime) await peer.delete(entry.key, entry.context, write)
}

export async function enqueue(
  { peer }: Pick<ProposerDependencies, 'peer'>,
  strand: string,
  dueAt: number,
  job: StoredJob
): Promise<void> {
  const { read, write } = majorityOf(peer)
  const key = keyOf(`${strand}:${sortKeyAt(Math.floor(dueAt))}`)
  await peer.update(key, ([first]) => first ?? JSON.stringify(job), { ...read, ...write })
}

/**
 * Makes one attempt at a job, if it is due and no other back end is running it. Resolves to the
 * time to wait, or to `undefined` if the job is over. Throws if the attempt fails.
 */
export async function runJob(
  dependencies: JobDependencies,
  strand: Strand,
  item: string,
  bytes: Uint8Array
): Promise<number | undefined> {
  const { group, stuck, environment } = dependencies
  const job = anyJson.decode(bytes) as StoredJob
  const leftMs = timeOf(item) - dependencies.nowMs()
  // A job that was due when it was enqueued runs at once, even if the clock here is behind.
  if (job.isDue !== true && leftMs > 0) return leftMs
  const { timeoutMs } = dependencies.jobs.get(nameOf(item)) ?? {}
  const proposer = new Proposer<RunState>(
    dependencies,
    runKey(job.id),
    recordExpiry(environment, 0)
  )
  const isOver = completedJobIds.get(strand) === job.id || stuck.isAbandoned(stuckNameOf(item))
  if (!isOver) {
    // This back end becomes the runner, unless the job is done or another back end runs it.
    const agreed = await proposer.propose((old = { attempts: 0 }) =>
      old === 'done' || isRunByAnother(dependencies, strand, old, timeoutMs ?? actionStepMsMax)
        ? old
        : { runner: group.id, attempts: old.attempts + 1 }
    )
    if (agreed === 'done') return undefined
    if (agreed.runner !== group.id) return pollMs
    const { attempts } = agreed
    const author = { via: 'job', name: nameOf(item), user: job.user, depth: job.depth } as const
    try {
      await attempt(dependencies, { strand, item, id: job.id, author, attempts, timeoutMs }, job)
    } catch (error) {
      // The runner steps down, so that any back end may make the next attempt.
      await proposer.propose(old =>
        old !== 'done' && old?.runner === group.id ? { attempts } : old
      )
      throw error
    }
    completedJobIds.set(strand, job.id)
  }
  await proposer.propose(() => 'done')
  return undefined
}

async function attempt(
  dependencies: JobDependencies,
  call: Call & { readonly attempts: number },
  job: StoredJob
): Promise<void> {
  const { item, attempts, author } = call
  // A job that keeps failing is listed as *stuck* for the operator. An attempt that crashes its
  // process cannot do that, so a later attempt does it before it calls the job.
  if (attempts > stuckAfterAttempts && !dependencies.stuck.has(stuckNameOf(item)))
    await listAsStuck(
      dependencies,
      call,
      'No attempt has ended. This job may be what crashes the back ends.'
    )
  // The job waits until the continuous backup has all writes so far. Otherwise it could send a mail
  // about an order that a restore then loses.
  await backedUp(dependencies.peer, 'background')
  await callApp(dependencies, call, tools => {
    const definition = dependencies.jobs.get(author.name)
    if (definition === undefined) throw unknownJob(author.name)
    return definition.run(job.input, { ...tools, jobId: job.id, dueAt: timeOf(item) })
  })
}

/**
 * True while another back end's attempt must be left alone: that back end is still among the
 * running back ends (`group`), and the job's timeout, with a grace period, has not run out. That
 * time counts from when this back end first saw the attempt.
 */
function isRunByAnother(
  { group, environment }: JobDependencies,
  strand: Strand,
  { runner, attempts }: Exclude<RunState, 'done'>,
  timeoutMs: number
): boolean {
  if (runner === undefined || runner === group.id) return false
  const lastSeen = awaitedAttempts.get(strand)
  const nowMs = environment.monotonicMs()
  const sinceMs = lastSeen?.attempts === attempts ? lastSeen.sinceMs : nowMs
  awaitedAttempts.set(strand, { attempts, sinceMs })
  return group.goneInMs(runner) > 0 && nowMs - sinceMs < timeoutMs + runnerGraceMs
}

function unknownJob(name: unknown): StoreError {
  const named = typeof name === 'string' ? JSON.stringify(name) : 'without a name'
  return new StoreError(
    'ERR_NOT_FOUND',
    `This back end has no job ${named}. Add it to the option jobs.`
  )
}
