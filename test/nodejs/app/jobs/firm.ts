/** A firm whose jobs have a history, for these tests and for the commands that they run. */
import { counter, record, text, type ValueOf } from '../../../../src/entry/public.ts'
import { defineModel } from '../../../../src/entry/teams.ts'

const job = record({ technician: text(), status: text('open'), notes: text(), visits: counter() })
export type Job = ValueOf<typeof job>
export const boiler: Job = { technician: 'ben', status: 'open', notes: '', visits: 0 }

export const model = defineModel({
  collections: {
    jobs: { of: job, history: { roles: ['boss'] }, bytesMax: 1_000_000 },
    prices: { of: text() },
    drafts: { of: text(), history: true },
    myJobs: { of: text() }
  },
  roles: {
    boss: { jobs: 'write', prices: 'write', members: 'manage' },
    technician: { jobs: { edit: ['status', 'notes'] } }
  },
  private: { drafts: 'write', myJobs: 'read' },
  space: {}
})
