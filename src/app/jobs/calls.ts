/**
 * Calls the app's function for a background job or a hook (a trigger that runs after a write). Like
 * an action, the function gets a timeout, and durable *steps*: effects such as sending a mail,
 * whose results are stored so that a retry does not repeat them (`../actions/steps.ts`). A call
 * that keeps failing is listed as *stuck*, so that an operator can retry or abandon it.
 *
 * Calls wait in a queue, where each has a key, its *item*. The queue is divided into *strands*. The
 * calls of one strand run one after the other, so a call that fails holds up those behind it.
 */
import { actionStepMsMax, stuckJobsMax } from '../../dynamo/core/limits.ts'
import { jobSenderPrefix } from '../keys/action-keys.ts'
import type { Strand } from '../runtime/strands.ts'
import { writingAs, type Author } from '../../store/extension/write-author.ts'
import { recordExpiry, runSteps, type RetryState } from '../actions/attempt.ts'
import type { TaskGroup } from '../actions/begun-calls.ts'
import { ChangingStarts } from '../actions/changing-starts.ts'
import { orderItem } from '../actions/operator.ts'
import { Steps } from '../actions/steps.ts'
import { stuckAfterAttempts, type StuckActions } from '../actions/stuck-actions.ts'
import type { ActionFailure } from '../actions/types.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import type { JobTools } from './types.ts'

export interface CallDependencies extends ProposerDependencies {
  readonly stuck: StuckActions
  readonly app: Pick<JobTools, 'collections' | 'teams'>
  failed(failure: ActionFailure): void
}

export interface Call {
  readonly strand: Strand
  readonly item: string
  /**
   * The id from which the steps' request ids are derived, and by which the operator retries or
   * abandons the call.
   */
  readonly id: string
  readonly author: Author & { readonly via: 'job' | 'hook'; readonly name: string }
  /** The attempts of all back ends, this one included. @default those of this back end */
  readonly attempts?: number
  readonly timeoutMs?: number | undefined
}

const retryAfterMsMax = 86_400_000
/** A function that has not ended after this time counts as hung, and is called again. */
const lateRunMsMax = 86_400_000

/** A failure of the app's function, of which `onError` has been told. */
export class FailedCall extends Error {
  /** The pause that the app's error has asked for, and at least `leastPauseMs`. */
  readonly retryAfterMs: number

  constructor(cause: unknown, leastPauseMs = 0) {
    super()
    const { retryAfterMs } = Object(cause) as { readonly retryAfterMs?: unknown }
    const isPause = typeof retryAfterMs === 'number' && retryAfterMs > 0
    this.retryAfterMs = Math.max(
      isPause ? Math.min(retryAfterMs, retryAfterMsMax) : 0,
      leastPauseMs
    )
  }
}

type CallRetryState = Pick<RetryState, 'failures' | 'unrecorded' | 'results' | 'changingStarts'> & {
  readonly id: string
  last?: Run
}

/** One run of the app's function. Nothing can stop it, so it may outlast its attempt's timeout. */
interface Run {
  state: 'running' | 'succeeded' | 'failed'
  readonly tasks: TaskGroup
  readonly beganMs: number
  /** True if the operator's order to retry was there when it began. */
  readonly wasOrdered: boolean
}

/**
 * What each strand remembers between the attempts at its current call: the number of failures, and
 * the results of the steps so far.
 */
const retryStates = new WeakMap<Strand, CallRetryState>()

export const stuckNameOf = (item: string): string => jobSenderPrefix + item

/**
 * Makes one attempt at a call. If `work` fails, this reports the error, lists the call as stuck if
 * it has failed often or delays its strand for long, and throws a `FailedCall`.
 */
export async function callApp(
  dependencies: CallDependencies,
  call: Call,
  work: (tools: JobTools) => unknown
): Promise<void> {
  const { peer, environment } = dependencies
  const { strand, id, author } = call
  const known = retryStates.get(strand)
  const retryState: CallRetryState =
    known?.id === id
      ? known
      : {
          id,
          failures: 0,
          unrecorded: new Map(),
          results: new Map(),
          changingStarts: new ChangingStarts()
        }
  const { last } = retryState
  const beganMs = environment.monotonicMs()
  const isOrdered = dependencies.stuck.has(orderItem(stuckNameOf(call.item), 'retry'))
  // A newsletter takes 90 seconds, so its attempt times out while the function goes on. Another call
  // would mail everybody again, and time out too. So the late run is waited for, and its success
  // counts. An app's own `timeoutMs` and an operator's order both ask for a new run.
  if (last?.state === 'succeeded' && last.tasks.isComplete) return
  const isAwaited =
    last?.state === 'running' &&
    beganMs - last.beganMs < lateRunMsMax &&
    isOrdered === last.wasOrdered
  if (isAwaited && call.timeoutMs === undefined) throw new FailedCall(undefined)
  const report = (error: unknown): void =>
    dependencies.failed({ stage: 'apply', action: subjectOf(call), error })
  // `isRepeated` says that an earlier attempt may have run some of the steps. That is assumed
  // unless this attempt is known to be the first. `recordExpiry` counts the lifetime of the steps'
  // records from now or from the given time, whichever is later, so 0 means from now.
  const steps = new Steps(dependencies, {
    ...retryState,
    action: stuckNameOf(id),
    isRepeated: call.attempts !== 1,
    expiresAt: recordExpiry(environment, 0),
    report
  })
  const { tasks, once, update, step, startJob } = steps
  const tools = {
    ...dependencies.app,
    peer,
    strict: majorityOf(peer).read,
    once,
    update,
    step,
    startJob
  }
  const run: Run = { state: 'running', tasks, beganMs, wasOrdered: isOrdered }
  retryState.last = run
  const callFunction = async (): Promise<void> => {
    try {
      await work(tools)
      run.state = 'succeeded'
    } catch (error) {
      run.state = 'failed'
      throw error
    }
  }
  try {
    // The function's writes are attributed to `author`. `runSteps` adds the timeout, and waits for
    // the steps that the function has begun.
    await writingAs(author, () => runSteps(dependencies, tasks, callFunction, call.timeoutMs))
  } catch (error) {
    if (dependencies.signal.aborted) throw error
    retryStates.set(strand, retryState)
    report(error)
    retryState.failures += 1
    const attempts = Math.max(retryState.failures, call.attempts ?? 0)
    retryState.changingStarts.noteFailure(steps, report)
    const failure = new FailedCall(error, retryState.changingStarts.takePauseMs())
    const delayMs = environment.monotonicMs() - beganMs + failure.retryAfterMs
    if (attempts >= stuckAfterAttempts || delayMs >= actionStepMsMax)
      await listAsStuck(dependencies, { ...call, attempts }, error)
    throw failure
  }
}

/**
 * Lists a call as stuck. The operator sees its name and its error, but not its input, which may
 * have a secret.
 */
export async function listAsStuck(
  { peer, stuck }: CallDependencies,
  call: Call,
  error: unknown
): Promise<void> {
  const { item, attempts = 1 } = call
  const name = stuckNameOf(item)
  if (!stuck.has(name) && stuck.count >= stuckJobsMax) return
  const sender = { name, peerId: peer.peerId }
  await stuck.report({ name, sender, subject: subjectOf(call), attempts }, 'apply', error)
}

function subjectOf({ id, author }: Call): NonNullable<ActionFailure['action']> {
  return { kind: author.via, name: author.name, user: author.user ?? '', id }
}
