/**
 * The admin API for actions: list those that keep failing (are *stuck*), store an *order* to retry
 * or abandon one, and pause the back ends. Each call reads or writes a few keys, which the back
 * ends follow, so it works from any peer that may write them.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { Context } from '../../store/api/keys.ts'
import type { GetOptions, GetResult, RangeOptions, WriteOptions } from '../../store/api/requests.ts'
import { pausedBy, pauseKey, stuckList } from '../keys/action-keys.ts'
import { kindOf, textOf } from '../../store/support/text.ts'
import { anyJson } from './stored.ts'
import type { ActionsOperator, StuckAction } from './types.ts'

/** The calls that `operateActions` makes. A peer has them. */
export interface OperatedPeer {
  ring(): { readonly replicas: number }
  get(
    key: string | readonly [list: string, item: string],
    options: GetOptions
  ): Promise<Pick<GetResult, 'values' | 'context'>>
  put(
    key: string | readonly [list: string, item: string],
    context: Context,
    value: string,
    options: WriteOptions
  ): Promise<unknown>
  delete(
    key: string | readonly [list: string, item: string],
    context: Context,
    options: WriteOptions
  ): Promise<unknown>
  range(
    list: string,
    options: RangeOptions
  ): Promise<{
    readonly entries: readonly {
      readonly itemText: string | undefined
      readonly values: readonly Uint8Array[]
    }[]
  }>
}

type Key = Parameters<OperatedPeer['get']>[0]
export type StuckRecord = StuckAction
export const orders = ['retry', 'abandon'] as const
type Order = (typeof orders)[number]

/**
 * Returns the item of `stuckList` that stores an order. `action` is the item of the stuck action's
 * own record. That has no slash, so the slash tells an order from a record.
 */
export const orderItem = (action: string, order: Order): string => `${action}/${order}`

/**
 * Returns the calls that list stuck actions, end them, and pause the back ends. The peer needs the
 * role `replica` or `operator`, and need not be a back end.
 *
 * @example const stuck = await operateActions(peer).stuck()
 */
export function operateActions(peer: OperatedPeer): ActionsOperator {
  if (typeof (Object(peer) as Partial<OperatedPeer>).range !== 'function')
    throw new StoreError('ERR_OPTIONS', `operateActions needs a peer, got ${kindOf(peer)}.`)
  const majority = (): number => Math.floor(peer.ring().replicas / 2) + 1
  const get = (key: Key) => peer.get(key, { r: majority(), sloppy: false })
  const set = async (key: Key, text: string | undefined): Promise<void> => {
    const { values, context } = await get(key)
    const options = { w: majority(), sloppy: false }
    if (text !== undefined) await peer.put(key, context, text, options)
    else if (values.length > 0) await peer.delete(key, context, options)
  }
  const records = async (): Promise<
    readonly (readonly [action: string, record: StuckRecord])[]
  > => {
    const options = { r: majority(), sloppy: false, limit: rangeLimitMax }
    const { entries } = await peer.range(stuckList, options)
    return entries.flatMap(({ itemText: action, values }) => {
      const isOrder = action === undefined || action.includes('/')
      if (isOrder) return []
      // Of the concurrent records of several back ends, the one with the most attempts counts.
      const [record] = values
        .map(bytes => anyJson.decode(bytes) as StuckRecord)
        .toSorted((a, b) => b.attempts - a.attempts)
      return record === undefined ? [] : [[action, record] as const]
    })
  }
  const writeOrder = async (order: Order, id: string, user: string | undefined): Promise<void> => {
    if (typeof id !== 'string' || !['string', 'undefined'].includes(typeof user))
      throw new StoreError(
        'ERR_OPTIONS',
        `${order} needs the id of a stuck action, and may have its user, each as a text.`
      )
    const matching = (await records()).filter(
      ([, record]) => record.id === id && (user ?? record.user) === record.user
    )
    if (matching.length === 0)
      throw new StoreError(
        'ERR_NOT_FOUND',
        `No stuck action has the id ${JSON.stringify(id)}. It may have got its answer just now.`
      )
    // A client chooses the ids of its actions, so Ben's modified client can reuse the id of Ada's
    // action. An order that is meant for his action must not reach hers too.
    if (new Set(matching.map(([, record]) => record.user)).size > 1)
      throw new StoreError('ERR_OPTIONS', 'Several users have an action of this id. Name the user.')
    for (const [action] of matching) await set([stuckList, orderItem(action, order)], order)
  }
  return {
    stuck: async () => (await records()).map(([, record]) => record),
    retry: (id, user) => writeOrder('retry', id, user),
    abandon: (id, user) => writeOrder('abandon', id, user),
    async pause() {
      // The pause of a rehearsed restore also protects the real app's files, so it stays.
      const { values } = await get(pauseKey)
      if (!values.some(value => textOf(value) === pausedBy.rehearsal))
        await set(pauseKey, pausedBy.operator)
    },
    resume: () => set(pauseKey, undefined),
    isPaused: async () => (await get(pauseKey)).values.length > 0
  }
}
