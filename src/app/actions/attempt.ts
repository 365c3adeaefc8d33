/**
 * The state and the timeouts of one attempt at an action, which is a command that a device has
 * queued for a back end (`README.md`). Both phases use them: `deciding.ts` accepts or refuses the
 * action, and `action-run.ts` applies its effects.
 *
 * The app's function `apply` divides its side effects into *steps*, such as sending a mail. Each
 * step's result is stored in a *record*, so that a later attempt skips that step.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { actionRecordMsMax, actionStepMsMax } from '../../dynamo/core/limits.ts'
import type { Environment } from '../../store/support/environment.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import type { TaskGroup } from './begun-calls.ts'
import type { Claims } from './claims.ts'
import type { ActionDefinition, Deciding } from './definition.ts'
import type { BackEndGroup } from './back-end-group.ts'
import type { CachedResult } from './cached-result.ts'
import type { ChangingStarts } from './changing-starts.ts'
import { guardingPlainUpdates } from './plain-updates.ts'
import type { Accepted, Runner, StoredAction, StoredAnswer } from './stored.ts'
import type { StuckActions } from './stuck-actions.ts'
import type { ActionFailure } from './types.ts'

export interface RunDependencies extends ProposerDependencies {
  readonly definitions: ReadonlyMap<string, ActionDefinition>
  readonly group: BackEndGroup
  readonly stuck: StuckActions
  failed(failure: ActionFailure): void
}

export interface Sender {
  /** The sending device, as `user:peerId`. */
  readonly name: string
  readonly user: string
  readonly peerId: string
}

/** What this back end remembers between its attempts at one action. */
export interface RetryState {
  /** How often `decide` or `apply` has failed. */
  failures: number
  /** How often `decide` has thrown for a reason that is not transient. */
  decideFailures: number
  /** Since when this back end has had no definition for the action's name. */
  readonly unknown: { sinceMs: number | undefined }
  /**
   * A back end stores a marker while it calls `decide`, so leftover markers suggest that the action
   * crashes back ends (`crash-markers.ts`). This is when this back end first found too many of
   * them. Their calls may only be slow, so the action is refused only after a further timeout.
   */
  unendedSinceMs?: number | undefined
  /** The attempt of another back end that this one waits for, and since when. */
  otherRunner?: { readonly runner: Runner | undefined; readonly sinceMs: number } | undefined
  /** The outcome of `apply`, once it has ended. A later attempt only writes what is missing. */
  applied?: { readonly decision: Accepted; readonly changed: StoredAnswer['changed'] }
  /** The records of steps that have ended here, but that are not stored yet (`steps.ts`). */
  readonly unrecorded: Map<string, string>
  /** The results of steps that a stored record cannot hold whole, kept for a retry. */
  readonly results: Map<string, CachedResult>
  /**
   * The keys of the steps' records that hold a large result. Once the action has its answer, those
   * results are removed to save space.
   */
  readonly largeRecords: Set<string>
  readonly changingStarts: ChangingStarts
}

export interface Attempt {
  readonly dependencies: RunDependencies
  readonly sender: Sender
  readonly action: StoredAction
  /**
   * The action's name in stored keys, which is unique in the cluster: the sender's name, a colon,
   * and the action's id.
   */
  readonly name: string
  readonly retryState: RetryState
  /**
   * The names that only one action may hold, such as a seat, and that this action reserves while
   * the app's `decide` runs.
   */
  readonly claims: Claims
  /** When the records that the attempt writes expire. */
  readonly expiresAt: number
  /**
   * True if the action is so old that a back end of release 0.3.0 may have answered it, and the
   * records of that answer would have expired by now. Nothing tells whether the action has run, so
   * it is refused, and cannot run twice.
   */
  readonly mayBeForgotten: boolean
  /** What the attempt is doing, or was doing when it threw. */
  stage: ActionFailure['stage']
}

/**
 * Returns when an action's records expire. `writtenMs` is when the sender's inbox, its stored queue
 * of actions, was written. Their lifetime counts from that time or from now, whichever is later, so
 * that one slow clock shortens no record's life.
 */
export function recordExpiry(environment: Environment, writtenMs: number): number {
  return Math.max(Math.floor(environment.wallMs()), writtenMs) + actionRecordMsMax
}

/**
 * What the app's functions are told about an action. `strict` has the options for a majority read.
 */
export function factsOf({
  sender,
  action,
  dependencies
}: Attempt): Pick<Deciding, 'user' | 'peerId' | 'id' | 'strict'> {
  const { user, peerId } = sender
  return { user, peerId, id: action.id, strict: majorityOf(dependencies.peer).read }
}

/**
 * Rejects if `work` takes too long, or if the peer stops. A back end serves a limited number of
 * devices at a time, so a function of the app that never returns would otherwise take one of those
 * places for ever. Once the peer has stopped, no result can be stored, and no timer may keep the
 * process alive.
 */
export async function withTimeout<Result>(
  { environment, signal }: Pick<RunDependencies, 'environment' | 'signal'>,
  work: Result | Promise<Result>,
  timeoutMs: number = actionStepMsMax
): Promise<Result> {
  const { promise: timeout, reject } = Promise.withResolvers<never>()
  const cancel = environment.schedule(timeoutMs, () =>
    reject(new StoreError('ERR_USAGE', `The function has not ended in ${timeoutMs} ms.`))
  )
  const onStop = (): void => reject(new StoreError('ERR_CLOSED', 'The peer has stopped.'))
  if (signal.aborted) onStop()
  signal.addEventListener('abort', onStop)
  return Promise.race([work, timeout]).finally(() => {
    cancel()
    signal.removeEventListener('abort', onStop)
  })
}

/** How long a failed function's unfinished steps are still waited for. */
const lastStepMsMax = actionStepMsMax / 3

/** Runs a function of the app with a timeout, and waits for the steps that it has begun. */
export async function runSteps(
  dependencies: ProposerDependencies,
  tasks: TaskGroup,
  run: () => unknown,
  timeoutMs?: number
): Promise<void> {
  const guarded = (): Promise<unknown> => guardingPlainUpdates(dependencies.peer, run)
  try {
    await withTimeout(dependencies, tasks.around(guarded), timeoutMs)
  } catch (error) {
    tasks.close(error)
    // The timeout may fire in the middle of a step, such as sending a mail. The next attempt would
    // begin that step again, so the step gets a little more time to end and record its result.
    await withTimeout(dependencies, tasks.settled(), lastStepMsMax).catch(() => undefined)
    throw error
  }
}

export function unknownActionError(name: string): StoreError {
  return new StoreError(
    'ERR_NOT_FOUND',
    `This back end has no action ${JSON.stringify(name)}. It waits for a back end that has.`
  )
}
