/** The model of a day with rules, in its two versions. Its limits are all on `orders`. */
import { z } from 'zod'
import { partsOf } from '../../../../../src/dynamo/core/ring/two-part-key.ts'
import { counter, map, number, record, set, text } from '../../../../../src/entry/public.ts'
import type { ValueOf } from '../../../../../src/entry/public.ts'
import { defineModel } from '../../../../../src/entry/teams.ts'
import { rules, textOf } from '../teams/model.ts'

export const team = 'office'
export const list = `orders:${team}`
export const bytesMax = 20_000

/** Each edit adds its token to `marks`, so a value says which edits it has. */
const fields = {
  address: text(),
  technician: text(),
  status: text('open'),
  notes: text(),
  hours: counter(),
  price: counter(),
  tags: set(),
  parts: map(number()),
  marks: map(counter())
}
export const order = record(fields)
export type Order = ValueOf<typeof order>

/** No role with limits may edit the new field, which follows from one that some may edit. */
const upgraded = {
  of: record({ ...fields, stage: text() }),
  version: 2,
  upgrade: (old: Order) => ({ ...old, stage: `was ${old.status}` })
}

const schema = z.object({
  status: z.enum(['open', 'started', 'done']),
  parts: z.record(z.string(), z.number().min(0))
})

/** A member is a technician, and a viewer is a dispatcher. */
function modelOf(revision: number, type: { readonly of: typeof order }) {
  const marks = { of: map(counter()) }
  return defineModel({
    revision,
    collections: { notes: marks, plans: marks, orders: { ...type, schema, bytesMax } },
    roles: {
      admin: { ...rules.roles.admin, orders: 'write' },
      member: {
        ...rules.roles.member,
        orders: {
          edit: ['status', 'notes', 'hours', 'marks'],
          if: ({ before, user }) => before?.technician === user || 'This is not your order.'
        }
      },
      viewer: {
        ...rules.roles.viewer,
        orders: {
          add: ['address'],
          edit: ['technician', 'tags', 'marks'],
          delete: true,
          if: ({ before, after }) => after !== undefined || before?.status !== 'started'
        }
      }
    }
  })
}

export type Version = 1 | 2
/** The steps know only the fields of the first version, and pass the new one on. */
export const models = { 1: modelOf(1, { of: order }), 2: modelOf(2, upgraded) }

export function blankOrder(version: Version): Order {
  const type = version === 1 ? order : upgraded.of
  return type.read({ values: [], children: new Map() })
}

/** It is started and Ann's, and no honest user touches it. So no limited role may delete it. */
export const fixedId = 'fixed'

/** The orders with which the day begins, and their technicians. */
export const firstOrders = {
  [fixedId]: 'ann',
  'kept 1': 'bob',
  'kept 2': 'joann',
  'scrap 1': 'bob',
  'scrap 2': 'joann'
} as const

/** Only such an order is deleted or put over, so the work in all others must be there in the end. */
export const isScrap = (id: string): boolean => id.startsWith('scrap')

export function orderIdOf(key: Uint8Array): string | undefined {
  const [name, id] = partsOf(key)?.map(textOf) ?? []
  return name === list ? id : undefined
}
