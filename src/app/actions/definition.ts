/**
 * `defineAction` and its types: an action's input schema, its `decide`, which accepts or refuses
 * it, and its `apply`, which has the side effects.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Collection } from '../../store/api/collections.ts'
import { kindOf } from '../../store/support/text.ts'
import type { StartingJobs } from './job-starts.ts'

/**
 * Marks a `Refusal`. Next.js loads the package several times, so an app's refusal may be an
 * instance of another copy of the class, which `instanceof` would miss.
 */
const refusalMark = /* @__PURE__ */ Symbol.for('dynamesh.refusal')

/** What `refuse` returns. */
export class Refusal {
  readonly #reason: string

  constructor(reason: string) {
    this.#reason = reason
    Object.defineProperty(this, refusalMark, { value: true })
  }

  get reason(): string {
    return this.#reason
  }
}

export function isRefusal(result: unknown): result is Refusal {
  return refusalMark in Object(result)
}

/** What `decide` gets beside the input. */
export interface Deciding {
  /** The user that the sender's ticket was issued for. */
  readonly user: string
  /** The device that has sent the action. */
  readonly peerId: string
  /** The id that `send` has returned. A modified client can choose it, so it proves nothing. */
  readonly id: string
  /**
   * When the action was sent, in milliseconds since 1970, by the device's clock. That may be wrong
   * by years, and a modified client can choose it.
   */
  readonly sentAt: number
  /**
   * Options for a `get` or `entries` that reads from a majority of the owners. Such a read sees
   * what the steps of all answered actions have written. In `decide`, each read has these options
   * unless it names `r` or `sloppy`.
   */
  readonly strict: { readonly r: number; readonly sloppy: false }
  /**
   * Asks for something that only one action may have, and resolves to false if another has it. An
   * accepted action keeps its claims until a later one releases them. A refused action keeps none.
   * A claim belongs to its action, so a repeated `decide` gets the same answer.
   *
   * @example const plan = (await deciding.claim('seat/12a')) ? '12a' : refuse('It is taken.')
   */
  claim(name: string): Promise<boolean>
  /**
   * Frees a claim of an earlier action, whose id is `holderId`. The claim becomes free only if the
   * present action is accepted, and only after its `apply` has run. Resolves to false if the
   * earlier action does not hold the claim, or if another action releases it.
   *
   * For example, let a booking store the `id` of the action that has claimed its seat, and pass
   * that id when you cancel. If Ada cancels on two devices at once, only one `release` gets true.
   * Refuse the other cancellation, or it could erase the next user's booking.
   *
   * @example const cancel = (booking: { id: string }) => deciding.release('seat/12a', booking.id)
   */
  release(name: string, holderId: string): Promise<boolean>
}

/**
 * What `apply` gets beside the plan. `apply` may run several times, so it makes each side effect as
 * a *step*, which a later run can recognize. Outside a step, a collection's own `update` fails with
 * `ERR_USAGE` if a repetition would change the entry again, as adding 1 does.
 */
export interface Applying extends Pick<Deciding, 'user' | 'peerId' | 'id' | 'strict'> {
  /**
   * A step that updates an entry once, however often `apply` runs. The page that sent the action
   * shows it as waiting until that page has read the updated entry. Use it with data types, which
   * remember their edits for that purpose. Await two updates of one entry in turn, because a later
   * run tells them apart by their order. A counter that has had 1,000 such updates is 18 kB large.
   *
   * @example await applying.update(likes, 'post', (count = 0) => count + 1)
   */
  update<Value>(
    collection: Pick<Collection<Value>, 'list' | 'update'>,
    id: string,
    change: (value: Value | undefined) => Value | undefined
  ): Promise<void>
  /**
   * A step that calls another service. Once `work` has ended, its result is recorded, and a later
   * run of `apply` gets that result without calling `work`. The service can take `requestId` as its
   * idempotency key. Each step of an action needs a name of its own. `work` must not call `step` or
   * `update`.
   *
   * Return plain data. Some parts of a result, such as its methods, cannot be recorded, and a later
   * run fails if it uses them. Return no secret, because the result is kept for 60 days.
   *
   * Pass `{ readOnly: true }` for a step that changes nothing, such as a look-up. Such a step does
   * not make the action count as partly done. So if the model rejects a later write, the action can
   * still be abandoned, and need not wait for an operator to finish it.
   *
   * Do not catch the failure of a `step` or an `update`, because all later steps of that run fail
   * too. To go on without a step's effect, catch the error inside `work`.
   *
   * @example const number = await applying.step('receipt', ({ requestId }) => requestId.length)
   */
  step<Result>(
    name: string,
    work: (options: { readonly requestId: string }) => Result | Promise<Result>,
    options?: { readonly readOnly?: boolean | undefined }
  ): Promise<Result>
  /**
   * Returns the options for any other step: a majority of owners, and a `requestId` that is the
   * same in each run. A service for emails or payments takes that id as its idempotency key.
   *
   * @example const { requestId } = applying.once('receipt')
   */
  once(step: string): { readonly requestId: string; readonly w: number; readonly sloppy: false }
}

/** One kind of action. */
export interface ActionDefinition<
  Schema extends StandardSchemaV1 = StandardSchemaV1,
  Plan = unknown
> {
  /** A Standard Schema (zod, valibot, arktype). `decide` gets its output. */
  readonly input: Schema
  /**
   * Returns a plan, which is JSON, or `refuse(reason)`. It may run several times and on several
   * back ends, and one result counts. So it must change nothing. It also gets the `user`, the
   * action's `id`, and `sentAt`, which is by the device's clock and may be wrong by years.
   *
   * If it throws five times, which takes about five seconds, the action is refused as `'failed'`.
   * An error with `retryable: true` does not count. The store's errors have that in an outage, and
   * you can set it when your own database is away. An action whose `decide` keeps crashing the
   * process is refused too, and so may be others that were being decided then.
   *
   * @example const decide = (input: { id: string }) => ({ id: input.id, at: Date.now() })
   */
  decide(
    input: StandardSchemaV1.InferOutput<Schema>,
    deciding: Deciding
  ): Plan | Refusal | Promise<Plan | Refusal>
  /**
   * Carries the plan out. It runs again if it throws, or if its back end crashes or is cut off.
   * After six attempts, which take about five seconds, or after one attempt that runs out of time,
   * the action counts as *stuck*. The server keeps trying a stuck action, but only about twice a
   * minute.
   *
   * If the model rejects a write, such as a stock below zero, the action is abandoned with the
   * model's reason. But an action that has completed a step or an update gets stuck instead, so
   * that a deploy or an operator can finish it. So check such a rule in `decide` too, before a step
   * has charged anybody.
   *
   * @example const apply = (plan: { id: string }) => applying.update(likes, plan.id, () => 0)
   */
  apply(plan: NoInfer<Plan>, applying: Applying & StartingJobs): unknown
}

/** An app's actions by name. */
export type ActionDefinitions = Readonly<Record<string, ActionDefinition>>

/**
 * Returns its argument. In TypeScript it gives `decide` the type of the input, and `apply` that of
 * the plan. Give the type of all your actions to the session, as in
 * `useSession<typeof definitions>()`, and the page's names and inputs are checked too.
 *
 * The server's option `actions` is a function that returns your actions. If you write it
 * separately, the type of its second parameter is `TeamServer<typeof model>`.
 *
 * @example const like = defineAction({ input: schema, decide: id => id, apply: (id, { update }) => update(likes, id, (count = 0) => count + 1) })
 */
export function defineAction<Schema extends StandardSchemaV1, Plan>(
  definition: ActionDefinition<Schema, Plan>
): ActionDefinition<Schema, Plan> {
  return definition
}

/**
 * Makes the result with which `decide` refuses an action. The page gets the reason, to show it.
 *
 * @example const decide = () => refuse('Only a manager may approve.')
 */
export function refuse(reason: string): Refusal {
  if (typeof reason !== 'string')
    throw new StoreError('ERR_OPTIONS', `refuse needs a text as reason, got ${kindOf(reason)}.`)
  return new Refusal(reason)
}

/**
 * Validates the definitions, and returns them as a map. In a plain object, an action with the name
 * `constructor` would find an inherited property.
 */
export function checkedDefinitions(
  definitions: ActionDefinitions
): ReadonlyMap<string, ActionDefinition> {
  const entries = Object.entries(Object(definitions) as Record<string, unknown>)
  if (typeof definitions !== 'object' || entries.length === 0)
    throw new StoreError('ERR_OPTIONS', 'serveActions needs an object with at least one action.')
  for (const [name, definition] of entries) {
    const { input, decide, apply } = Object(definition) as Partial<ActionDefinition>
    if (!('~standard' in Object(input)) || [decide, apply].some(each => typeof each !== 'function'))
      throw new StoreError(
        'ERR_OPTIONS',
        `The action ${JSON.stringify(name)} needs a Standard Schema as input, and the functions ` +
          'decide and apply.'
      )
  }
  return new Map(Object.entries(definitions))
}
