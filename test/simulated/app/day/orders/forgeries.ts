/** What a changed page writes to the orders. Neither limited role may write any of it. */
import { itemKey } from '../../../../../src/dynamo/core/ring/two-part-key.ts'
import { nothingSeen, type Seen } from '../../../../../src/dynamo/core/versions/record.ts'
import type { DotNode } from '../../../../../src/store/api/data-types.ts'
import { deviceOf } from '../../../../../src/store/crdt/actors.ts'
import {
  childOf,
  decodeStore,
  encodeStore,
  leafOf,
  withChildren,
  type DotStore
} from '../../../../../src/store/crdt/dot-store.ts'
import { edited } from '../../../../../src/store/crdt/edit.ts'
import { mergeStores } from '../../../../../src/store/crdt/merge.ts'
import { utf8 } from '../../../../../src/store/support/text.ts'
import type { World } from '../device.ts'
import { marked } from '../model.ts'
import { blankOrder, bytesMax, fixedId, list, order, type Order } from './model.ts'

export interface Forgery {
  readonly key: Uint8Array
  readonly seen: Seen
  readonly value: Uint8Array | undefined
  readonly expiresAtMs: number
}

interface Plan {
  readonly id?: string
  readonly change?: (old: Order) => Partial<Order>
  readonly isPut?: boolean
  /** It has seen nothing of the order. */
  readonly isBlind?: boolean
  readonly claims?: readonly [actor: string, counter: number]
  readonly expiresAtMs?: number
  /** A value that it puts beside the one which a field shows. */
  readonly loser?: readonly [field: keyof Order, value: string]
}

/** Later than any wrong clock, so that no other value hides a forged one. */
const lateMs = Date.UTC(2200, 0)

const plans: Readonly<Record<string, Plan>> = {
  'a closed register': { change: () => ({ address: 'Nowhere' }) },
  'a closed counter': { change: ({ price }) => ({ price: price + 1 }) },
  'a new key in a closed map': { change: ({ parts }) => ({ parts: { ...parts, gold: 1 } }) },
  'a removal from a closed map': { change: () => ({ parts: {} }) },
  'an unknown status': { change: () => ({ status: 'lost' }) },
  'too many bytes': { change: () => ({ notes: 'x'.repeat(bytesMax) }) },
  'old values with a later time': { isPut: true },
  'a losing value in a closed register': { loser: ['address', 'Nowhere'] },
  'an unknown status that loses': { loser: ['status', 'lost'] },
  'a claim to have seen later edits': { claims: ['others', lateMs] },
  "notes in another's order": { id: fixedId, change: () => ({ notes: 'mine' }) },
  'an order that exists, added anew': { id: fixedId, isBlind: true, isPut: true },
  'a new order with a price': { id: 'forged', isBlind: true, change: () => ({ price: 9 }) },
  'an expiry of a started order': { id: fixedId, expiresAtMs: lateMs },
  'the delete of a started order': { id: fixedId }
}

export function forgery({ scene, referee, ledger }: World, peer: string): Forgery | undefined {
  const [what, plan] = scene.pick(Object.entries(plans))
  const { id = scene.pick(['kept 1', 'kept 2']), isPut = false, expiresAtMs = 0 } = plan
  const record = plan.isBlind === true ? undefined : referee.records.get(id)
  if (plan.isBlind !== true && record === undefined) return undefined
  scene.count(`changed page: ${what}`)
  const key = itemKey(utf8(list), utf8(id))
  const seen = { ...nothingSeen, ...(record && { context: record.context }) }
  if (what.includes('delete')) return { key, seen, value: undefined, expiresAtMs }
  const stored =
    record && mergeStores(record.siblings.flatMap(({ value }) => (value ? decodeStore(value) : [])))
  const old = stored === undefined ? blankOrder(1) : order.read(stored.root)
  const token = referee.forbids(`${what}, from a changed page`)
  const value = { ...old, ...plan.change?.(old), marks: marked(token)(old.marks) }
  const actor = `${deviceOf(peer)}.${(ledger.all.length + 1).toString(36)}AAAA`
  const written = (base: DotStore | undefined, next: Order, counter: number): DotStore =>
    edited(order, base, 1, next, {
      wallMs: lateMs,
      isPut,
      request: undefined,
      nextDot: () => ({ actor, counter }),
      expectTrace: () => undefined,
      hasSucceeded: () => true
    })
  // Only a put that differs in nothing states every field.
  const store = isPut ? written(written(stored, old, 1), value, 2) : written(stored, value, 1)
  const seenByForger = new Map([...store.seen, ...(plan.claims ? [plan.claims] : [])])
  const root = plan.loser ? withLoser(store.root, ...plan.loser) : store.root
  return { key, seen, value: encodeStore({ ...store, seen: seenByForger, root }), expiresAtMs }
}

function withLoser(root: DotNode, field: string, value: string): DotNode {
  const node = childOf(root, `.${field}`)
  const loser = ['*AAAAforge', 1, 1, JSON.stringify(value)] as const
  const register = leafOf(...childOf(node, '=').values, loser)
  return withChildren(root, [[`.${field}`, withChildren(node, [['=', register]])]])
}
