/** The app of the tests of a box beside the cloud. Its cooks have a limited role. */
import { counter, record, text } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'

export const team = 'north'
export const staff = { ada: 'waiter', ben: 'waiter', cyd: 'cook' } as const

/** An order, an edit or a bill that counts twice shows in its counter. */
const order = record({ dish: text(), placed: counter(), cooked: counter(), billed: counter() })
export const newOrder = (dish: string) => ({ dish, placed: 1, cooked: 0, billed: 0 })

export const model = defineModel({
  collections: { orders: { of: order, history: true }, dishes: { of: text() } },
  roles: {
    boss: { orders: 'write', dishes: 'read', members: 'manage' },
    waiter: { orders: 'write' },
    cook: { orders: { edit: ['cooked'] } }
  },
  space: {}
})
