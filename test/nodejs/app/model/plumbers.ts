/** The model of a firm of plumbers, which has each kind of limit. */
import { z } from 'zod'
import {
  counter,
  encrypted,
  json,
  map,
  number,
  record,
  set,
  text
} from '../../../../src/entry/public.ts'
import { isStoreError, type ValueOf } from '../../../../src/entry/public.ts'
import { defineModel } from '../../../../src/entry/teams.ts'

export const fields = {
  address: text(),
  technician: text(),
  status: text('open'),
  notes: text(),
  hours: counter(),
  tags: set(),
  parts: map(number())
}
export const job = record(fields)
export type Job = ValueOf<typeof job>

export const boiler: Job = {
  address: 'Elm 1',
  technician: 'ben',
  status: 'open',
  notes: '',
  hours: 1,
  tags: ['gas'],
  parts: { valve: 1 }
}

const jobSchema = z.object({
  status: z.enum(['open', 'started', 'done']),
  parts: z.record(z.string(), z.number().min(0, 'A quantity is not negative.'))
})

export const modelOf = (revision = 1) =>
  defineModel({
    revision,
    collections: {
      jobs: { of: job, schema: jobSchema, bytesMax: 4000 },
      prices: { of: number(), schema: z.int().min(0) },
      routes: { codec: json<string[]>(), merge: 'last-write-wins', schema: z.array(z.string()) },
      manuals: { sharedText: true, bytesMax: 1000 },
      codes: { of: text(), encrypted, bytesMax: 500 },
      settings: { of: text(), schema: z.string().max(10) },
      reviews: { of: record({ stars: number(), reply: text() }) }
    },
    roles: {
      boss: {
        jobs: 'write',
        prices: 'write',
        routes: 'write',
        manuals: 'write',
        codes: 'write',
        members: 'manage'
      },
      technician: {
        prices: 'read',
        routes: { edit: true },
        codes: { add: true },
        jobs: {
          edit: ['status', 'notes'],
          if: ({ before, user }) => before?.technician === user || 'This is not your job.'
        }
      },
      dispatcher: { jobs: { add: ['address'], edit: ['technician'] } },
      archivist: { jobs: { delete: true, if: ({ before }) => before?.status === 'done' } }
    },
    private: { settings: 'write' },
    public: { reviews: { add: ['stars'] } }
  })
export const model = modelOf()
export const staff = {
  ada: 'boss',
  ben: 'technician',
  dan: 'dispatcher',
  eva: 'archivist'
} as const

/** `'taken'`, or the reason of the model, or the code of another error. */
export const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'taken',
    (error: unknown) => (isStoreError(error) ? (error.details['reason'] ?? error.code) : error)
  )
