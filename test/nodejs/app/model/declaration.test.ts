/** What `defineModel` refuses, and what a model does to a ticket. */
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { grantsFor, teamsMaxOf } from '../../../../src/app/members/grants.ts'
import { newTeamId } from '../../../../src/app/model/ids.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import {
  authorityOf,
  createKey,
  encrypted,
  issueTicket,
  text
} from '../../../../src/entry/nodejs.ts'
import { defineModel, defineTeams, type RoleLimits } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { userBytesMax } from '../../../../src/store/support/user-name.ts'
import { job, model, type Job } from './plumbers.ts'

const keys = [{ id: 'k', key: new Uint8Array(32).fill(7) }]
const rightTo = (jobs: unknown, right: unknown) => ({
  collections: { jobs },
  public: { jobs: right }
})

test.each([
  [{ collections: {} }, /1\.\.100 collections/],
  [
    { collections: { jobs: { of: job } }, public: { job: 'read' } },
    /job is not among.*did you mean jobs/
  ],
  [
    { collections: { name: { of: job } }, roles: { boss: { members: 'manage' } } },
    /cannot be named name/
  ],
  [
    rightTo({ of: text(), schema: z.string().refine(async () => true) }, 'write'),
    /schema is asynchronous/
  ],
  [
    rightTo(
      { of: text(), schema: { '~standard': { validate: async (value: unknown) => ({ value }) } } },
      'write'
    ),
    /schema is asynchronous/
  ],
  [rightTo(job, 'read'), /collections\.jobs.*is not an option/],
  [rightTo(undefined, 'read'), /collections\.jobs must be an object/],
  [rightTo({ of: job }, 'edit'), /must be one of/],
  [rightTo({ of: job }, {}), /allows no write/],
  [rightTo({ of: job }, { edit: ['note'] }), /note, which is no field; did you mean notes/],
  [rightTo({ of: job }, { edit: 'notes' }), /edit must be true or false/],
  [rightTo({ of: job }, { edit: true, if: true }), /if must be a function/],
  [rightTo({ of: text() }, { edit: ['length'] }), /only a record has fields/],
  [rightTo({ of: job, upgrade: () => ({}) }, 'read'), /needs a version/],
  [rightTo({ of: encrypted(job, keys) }, 'read'), /a model has no keys/],
  [rightTo({ of: job, encrypted, schema: z.object() }, 'read'), /can check no schema/],
  [rightTo({ of: job, encrypted }, { edit: ['notes'] }), /cannot read the fields of an encrypted/],
  [rightTo({ of: job, encrypted }, { edit: true, if: () => true }), /can ask no if/],
  [rightTo({ sharedText: true, schema: z.string() }, 'read'), /cannot read shared text/],
  [rightTo({ sharedText: true }, { edit: true }), /cannot read shared text/]
])('a declaration that the server could not enforce is refused: %#', (declared, message) => {
  expect(() => defineModel(declared as never)).toThrow(
    expect.objectContaining({ code: 'ERR_OPTIONS', message: expect.stringMatching(message) })
  )
})

test('a copy of a model is refused, so that no limit is dropped in silence', async () => {
  for (const options of [
    { model: { ...model } },
    { teams: { roles: model.roles } },
    { model, teams: model }
  ])
    await expect(testApp(options as never)).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
})

test('the compiler knows the values that an upgrade and a rule get, and the fields of a role', () => {
  const declared = defineModel({
    collections: {
      jobs: { of: job, version: 2, upgrade: old => ({ ...old, notes: old.address }) }
    },
    public: {
      jobs: {
        add: true,
        if: ({ before }) => {
          expectTypeOf(before).toEqualTypeOf<Job | undefined>()
          return true
        }
      }
    }
  })
  expectTypeOf<['colour']>().not.toExtend<RoleLimits<Job>['edit']>()
  expect(Object.keys(declared.collections)).toEqual(['jobs'])
})

test.each([1, 2, 8, 100])(
  'a user fits into as many teams of %i collections as without a model',
  count => {
    const long = (name: string) => name.padEnd(32, 'x')
    const names = Array.from({ length: count }, (_, at) => long(`${at}`))
    const rights = Object.fromEntries(names.map(name => [name, 'own' as const]))
    const roles = Object.fromEntries(
      ['a', 'b'].map(role => [long(role), { ...rights, members: 'manage' as const }])
    )
    const collections = Object.fromEntries(names.map(name => [name, { of: text() }]))
    const itemsMax = 2 ** 32
    const rules = checkedRules(defineModel({ collections, roles, itemsMax }))
    expect(teamsMaxOf(rules)).toBe(teamsMaxOf(checkedRules(defineTeams({ roles, itemsMax }))))
    const [key, user] = [createKey(), 'u'.repeat(userBytesMax)]
    const teams = Array.from({ length: teamsMaxOf(rules) }, (_, at) => {
      const role = long(at % 2 === 0 ? 'a' : 'b')
      return [newTeamId('ada', 2 ** 32), role, role] as const
    })
    const grants = grantsFor(rules, user, 2 ** 32, teams)
    expect(issueTicket(key, { cluster: 'firm', peerId: authorityOf(key), grants })).toBeTypeOf(
      'string'
    )
  }
)
