/** The public types of the page's and the back end's calls. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { StoreError } from '../../core/errors.ts'
import type { Problem } from '../../store/api/parts.ts'
import type { SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../support/live.ts'
import type { ActionDefinitions } from './definition.ts'

/**
 * Why an action was refused. `'rule'`: `decide` has refused it. `'input'`: its input does not fit
 * the schema. `'unknown'`: no back end has an action of that name. `'failed'`: `decide` kept
 * throwing, or crashing back ends. `'conflict'`: it stayed undecided while another action waited
 * for its claim. `'old'`: it was sent over 30 days ago, by the device's clock.
 */
export type RefusalCode = 'rule' | 'input' | 'unknown' | 'failed' | 'conflict' | 'old'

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
  SentAction<Definitions> & NonNullable<ActionAnswer['refusal']>

/** A refused action. `retry` sends its input again, as a new action that takes its place. */
export interface ActionProblem<
  Definitions extends ActionDefinitions = ActionDefinitions
> extends Problem {
  readonly kind: 'action'
  /** The action, with its input. */
  readonly action: RefusedAction<Definitions>
}

/** Options of `send`. */
export interface SendOptions {
  /** False lets the action run before the files that were added earlier have arrived. @default true */
  readonly waitForFiles?: boolean | undefined
}

/** The actions of this device, in all its tabs. */
export interface ActionsState<Definitions extends ActionDefinitions = ActionDefinitions> {
  /**
   * In the order in which they run. An accepted action stays until this device has read what it
   * changed.
   */
  readonly waiting: readonly SentAction<Definitions>[]
  /** Each stays until it is dismissed, also after a reload. */
  readonly refused: readonly RefusedAction<Definitions>[]
  /**
   * `ERR_FORBIDDEN` while the ticket lacks the `actionGrants`, `ERR_NOT_FOUND` while an action
   * waits for a back end that knows its name, or why the peer has stopped.
   */
  readonly error: StoreError | undefined
}

/** A user's actions on this device. */
export interface Actions<Definitions extends ActionDefinitions = ActionDefinitions> {
  /**
   * Sends an action, also offline. It is `waiting` within the call. Resolves to its id when it is
   * stored, as a write does. It runs when the writes, the text and the files that were awaited
   * before it are on the server, or refused. Fails with `ERR_OVERLOADED` while too many actions wait.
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
   * Returns the sync state of the peer, with its actions. That is not `'on the server'` while an
   * action waits for its answer, and it is `'refused'` while a refusal is listed.
   *
   * @example actions.sync().subscribe(state => render(state))
   */
  sync(): Live<SyncState>
}

/** Something that has gone wrong in a back end. The back end goes on. */
export interface ActionFailure {
  /** `'decide'` or `'apply'` if that function threw, and `'store'` for the back end's own calls. */
  readonly stage: 'decide' | 'apply' | 'store'
  /** The action, if the failure is about one. */
  readonly action: { readonly name: string; readonly user: string; readonly id: string } | undefined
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
   * Takes no further action, and resolves when the steps under way have ended. Another back end
   * completes what is left.
   *
   * @example await server.stop()
   */
  stop(): Promise<void>
}
