/** The model of a firm whose data comes from spreadsheets and other databases. */
import * as z from 'zod'
import {
  counter,
  flag,
  json,
  map,
  number,
  record,
  register,
  set,
  text
} from '../../../../src/entry/nodejs.ts'
import { defineModel } from '../../../../src/entry/teams.ts'

const job = record({
  title: text(),
  price: number(),
  visits: counter(),
  done: flag(),
  dueDate: text(),
  madeMs: number(),
  status: register<string>('open', z.enum(['open', 'billed'])),
  unit: register<string>('h'),
  tags: set(),
  parts: map(number()),
  extra: register<string | number | { path: string } | null>(null)
})

export const model = defineModel({
  collections: {
    jobs: { of: job, schema: z.object({ dueDate: z.iso.date().or(z.literal('')) }) },
    names: { of: text() },
    plain: {
      codec: json<{ id: string; count: number; note?: string | undefined }>(),
      merge: 'last-write-wins',
      // A pipe does not show its fields.
      schema: z
        .any()
        .pipe(z.object({ id: z.string(), count: z.int(), note: z.string().optional() }))
    }
  },
  roles: { admin: { jobs: 'write', names: 'write', plain: 'write', members: 'manage' } }
})
