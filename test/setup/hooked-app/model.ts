/** The model of the app that measures histories and hooks. Only `noted` has both. */
import { counter, flag, record, text } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'

const of = record({ title: text(), done: flag(), likes: counter() })

export const model = defineModel({
  collections: { plain: { of }, noted: { of, history: true } },
  roles: { member: { plain: 'write', noted: 'write', members: 'manage' } }
})
