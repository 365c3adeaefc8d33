/**
 * The public types of `dynamesh/actions`, in which a page sends commands (*actions*), and a back
 * end accepts or refuses them.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Problem } from '../../store/api/parts.ts'
import type { SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../store/support/live.ts'
import type { ActionDefinitions } from './definition.ts'

/**
 * Why an action was refused.
 *
 * - `'rule'`: `decide` has refused it.
 * - `'input'`: its input does not fit the schema.
 * - `'unknown'`: no back end has an action of that name.
 * - `'failed'`: `decide` kept throwing, or kept crashing back ends. Or the servers have refused a
 *   write or a file that was unsent when the action was made, which the reason names.
 * - `'conflict'`: it had claimed something that only one action may have, such as a seat, and
 *   stayed undecided while another action waited for that claim. Or a restore from a backup has
 *   brought back a refused action that the user had tried again. Only one of the two tries may then
 *   run, and the other gets this code.
 * - `'old'`: a page of 0.3.0 sent it over 60 days ago, and its answer may have expired.
 * - `'abandoned'`: it kept failing and was given up, or the servers lost its answer when they were
 *   restored from a backup. It may be partly done.
 */
export type RefusalCode = 'rule' | 'input' | 'unknown' | 'failed' | 'conflict' | 'old' | 'abandoned'

/** The answer to an action. */
export interface ActionAnswer {
  /** `undefined` if the action was accepted, and all its steps are done. */
  readonly refusal: { readonly code: RefusalCode; readonly reason: string } | undefined
}

type InputOf<
  Definitions extends ActionDefinitions,
  Name extends keyof Definitions
> = StandardSchemaV1.InferInput<Definitions[Name]['input']>

/** An action as it was sent. A test of its `name` tells the compiler the type of its `input`. */
export type SentAction<Definitions extends ActionDefinitions = ActionDefinitions> = {
  [Name in keyof Definitions & string]: {
    /** Ids sort by the time at which their actions were sent. */
    readonly id: string
    readonly name: Name
    readonly input: InputOf<Definitions, Name>
  }
}[keyof Definitions & string]

export type RefusedAction<Definitions extends ActionDefinitions = ActionDefinitions> =
  SentAction<Definitions> &
    NonNullable<ActionAnswer['refusal']> & {
      /**
       * True if the servers lost the action's answer when they were restored from a backup. What
       * the action had stored is gone, but effects elsewhere, such as a sent mail, remain.
       */
      readonly isLost?: boolean
    }

/**
 * An action that is refused or stuck. For a refused action, `retry` sends its input again, as a new
 * action that takes its place. An action with the code `'stuck'` is not refused, but keeps failing.
 * The back ends go on trying it, so `retry` does nothing. `discard` fails, because only an operator
 * can end a stuck action. An `'abandoned'` action may be partly done, so its `retry` rejects with
 * `ERR_USAGE`, unless it has `isLost`.
 */
export interface ActionProblem<
  Definitions extends ActionDefinitions = ActionDefinitions
> extends Problem {
  readonly kind: 'action'
  /** The action, with its input. */
  readonly action: SentAction<Definitions> & {
    readonly code: RefusalCode | 'stuck'
    readonly reason: string
    /**
     * True if the servers lost the action's answer when they were restored from a backup. What the
     * action had stored is gone, but effects elsewhere, such as a sent mail, remain.
     */
    readonly isLost?: boolean
  }
}

/** Options of `send`. */
export interface SendOptions {
  /** False lets the action run before the files that were added earlier have arrived. @default true */
  readonly waitForFiles?: boolean | undefined
}

/** The actions of this device, in all its tabs. */
export interface ActionsState<Definitions extends ActionDefinitions = ActionDefinitions> {
  /**
   * In the order in which they run. An accepted action stays until this device has read the first
   * 64 entries that its updates have changed, so the old value does not flash back.
   */
  readonly waiting: readonly SentAction<Definitions>[]
  /**
   * Each has a `reason` and a `code`, and stays until it is dismissed, also after a reload. An
   * action that a restore has lost has the code `'abandoned'`, and `isLost`. Its updates are gone,
   * so offer a retry, unless a second mail or payment would do harm.
   */
  readonly refused: readonly RefusedAction<Definitions>[]
  /**
   * The first of `waiting`, while it keeps failing at the back ends and holds the others up. The
   * session lists it among its problems, where `retry()` does nothing and `discard()` rejects. The
   * page never gets the text of the server's error.
   */
  readonly stuck?: SentAction<Definitions> | undefined
  /**
   * Why the actions do not go on: `ERR_ACTION_STUCK` while an action is stuck, `ERR_FORBIDDEN`
   * while the ticket lacks the `actionGrants`, `ERR_USAGE` while an action waits for files that
   * this page has not opened, and `ERR_NOT_FOUND` while an action waits for a back end that knows
   * its name. If the peer has stopped, the error says why.
   */
  readonly error: StoreError | undefined
}

/** A user's actions on this device. */
export interface Actions<Definitions extends ActionDefinitions = ActionDefinitions> {
  /**
   * Sends an action, also offline. `live()` lists it as `waiting` at once. Resolves to its id when
   * it is stored, as a write does. The action waits for the earlier work: the writes, edits of
   * shared text and added files whose calls you had awaited before `send`. It runs once each of
   * those is on the server, and is refused as `'failed'` if one of them is refused. With
   * `waitForFiles: false` it waits for no file. Fails with `ERR_OVERLOADED` while too many actions
   * wait.
   *
   * It runs without work that was refused before `send`, so let `decide` check that what it needs is
   * there. An action whose name the server does not know waits for five minutes, because a newer
   * server may be starting, and is then refused. The input is not encrypted.
   *
   * @example const id = await actions.send('approve', { id: 'taxi' })
   */
  send<Name extends keyof Definitions & string>(
    name: Name,
    input: InputOf<Definitions, Name>,
    options?: SendOptions
  ): Promise<string>
  /**
   * Resolves with the answer to the action that has this id, however long that takes. A read of
   * this device then shows what the action has changed.
   *
   * @example const { refusal } = await actions.answer(await actions.send('approve', { id: 'taxi' }))
   */
  answer(id: string, options?: { readonly signal?: AbortSignal | undefined }): Promise<ActionAnswer>
  /**
   * Returns a live value of the waiting and the refused actions.
   *
   * @example actions.live().subscribe(({ waiting, refused }) => render([waiting, refused]))
   */
  live(): Live<ActionsState<Definitions>>
  /**
   * Takes a refused action off the list, in all tabs. It does nothing to any other action.
   *
   * @example for (const { id } of actions.live().snapshot().refused) await actions.dismiss(id)
   */
  dismiss(id: string): Promise<void>
  /**
   * Returns the sync state of the peer, with its actions. The state is not `'on the server'` while
   * an action waits for its answer, which a stuck action does too. It is `'refused'` while a
   * refused action is listed.
   *
   * @example actions.sync().subscribe(state => render(state))
   */
  sync(): Live<SyncState>
}

/** Something that has gone wrong in a back end. The back end goes on. */
export interface ActionFailure {
  /** `'decide'` or `'apply'` if that function threw, and `'store'` for the back end's own calls. */
  readonly stage: 'decide' | 'apply' | 'store'
  /** The action, if the failure is about one. A background job or a hook has a `kind`. */
  readonly action: Pick<StuckAction, 'name' | 'user' | 'id' | 'kind'> | undefined
  readonly error: unknown
}

/** Options of `serveActions`. */
export interface ServeOptions {
  /** Gets each failure. @default it is written to the console */
  readonly onError?: ((failure: ActionFailure) => void) | undefined
}

/** A running back end. It ends with its peer. */
export interface ActionServer {
  /**
   * Returns the backlog, and counts since the start, by name.
   *
   * @example console.log(server.metrics()['actions.waiting'])
   */
  metrics(): Readonly<Record<string, number>>
  /**
   * Returns the same in the text format of Prometheus, for a route `/metrics`.
   *
   * @example const body = server.metricsText()
   */
  metricsText(): string
  /**
   * Begins no further action, and resolves when those under way have ended and have their answers.
   * Other back ends take the rest. The peer's `stop` and `leave` wait for this too, but only for its
   * `timeoutMs`.
   *
   * @example await server.stop()
   */
  stop(): Promise<void>
}

/** An action that keeps failing. The back ends go on trying it, at least twice a minute. */
export interface StuckAction {
  /** The id that `retry` and `abandon` take. */
  readonly id: string
  /** The name of the action. */
  readonly name: string
  /** Is set for a background job, and for a hook, whose `name` is that of its collection. */
  readonly kind?: 'job' | 'hook'
  /** Who has sent it. It is empty for a job or a hook that no user has caused. */
  readonly user: string
  /** The device whose later actions wait. */
  readonly peerId: string
  /** The function that fails. */
  readonly stage: 'decide' | 'apply'
  /** The attempts of all back ends. */
  readonly attempts: number
  /** The last error, as text. */
  readonly error: string
  /** When that was, in milliseconds since 1970. */
  readonly failedAt: number
}

/** What an operator can do with the actions of all users. */
export interface ActionsOperator {
  /**
   * Lists the stuck actions, up to 10,000.
   *
   * @example for (const { name, error } of await operator.stuck()) console.log(name, error)
   */
  stuck(): Promise<readonly StuckAction[]>
  /**
   * Has a stuck action tried again now. Fails with `ERR_NOT_FOUND` for any other id. `user` is needed
   * only if the actions of two users have that id.
   *
   * @example for (const { id } of await operator.stuck()) await operator.retry(id)
   */
  retry(id: string, user?: string): Promise<void>
  /**
   * Gives a stuck action up. Unless an attempt that is under way succeeds, a back end answers it as
   * `'abandoned'`, and goes on with the device's later actions. The steps that the action has done
   * are not undone, and it keeps its claims, such as a booked seat. To free such a claim, let an
   * action of your staff call `release` with the abandoned action's id.
   *
   * @example for (const { id } of await operator.stuck()) await operator.abandon(id)
   */
  abandon(id: string, user?: string): Promise<void>
  /**
   * Makes all back ends wait until `resume`, as around the restore of several backups. Each still
   * ends the actions that it has taken, which are up to 32 of each device. A pause also holds jobs
   * and hooks.
   *
   * @example await operator.pause()
   */
  pause(): Promise<void>
  /**
   * Ends a pause, also the one that a failed restore has left.
   *
   * @example await operator.resume()
   */
  resume(): Promise<void>
  /**
   * True while an operator or a restore has paused the back ends.
   *
   * @example console.log(await operator.isPaused())
   */
  isPaused(): Promise<boolean>
}
