/** Histories, hooks and declared derived lists in `testApp`. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { historyRecordsOf } from '../../../../src/app/history/stored.ts'
import type { InnerTeamServer } from '../../../../src/app/teams/team-server.ts'
import {
  defineAction,
  operateActions,
  type ActionDefinitions
} from '../../../../src/entry/actions.ts'
import { encrypted, text, type Peer } from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../src/entry/teams.ts'
import { testApp, type TestAppOptions } from '../../../../src/entry/testing.ts'
import { writingAs } from '../../../../src/store/extension/write-author.ts'
import { until } from '../../../setup/until.ts'
import { boiler, model, type Job } from './firm.ts'

const jobsOf = ({ peer }: { peer: Peer }) => collectionsOf(peer, model).team('firm').jobs
const edit = (who: { peer: Peer }, changed: Partial<Job>, id = 'boiler') =>
  jobsOf(who).update(id, old => ({ ...(old ?? boiler), ...changed }), { w: 1, sloppy: false })

async function firmWith(options: TestAppOptions<typeof model, ActionDefinitions> = {}) {
  const errors: unknown[] = []
  const app = await testApp({ model, onError: error => void errors.push(error), ...options })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Plumbers', { id: 'firm' })
  await app.teams.add('firm', 'ben', 'technician')
  const [ada, ben] = [await app.logIn('ada'), await app.logIn('ben')]
  const lines = async (id = 'boiler') => {
    await app.settled()
    return (await historyOf(jobsOf(ada), id).lines()).toReversed()
  }
  return { app, ada, ben, errors, lines }
}

test('a history has each change with its user, and one line for a burst of typing', async () => {
  const { ada, ben, lines, errors } = await firmWith()
  await edit(ada, {})
  for (const notes of ['G', 'Ga', 'Gaz', 'Ga', 'Gas']) await edit(ben, { notes })
  for (const status of ['done', 'open', 'open']) await edit(ben, { status })
  await expect(edit(ben, { technician: 'eve' })).rejects.toMatchObject({ code: 'ERR_REJECTED' })
  await jobsOf(ada).delete('boiler', { w: 1, sloppy: false })
  expect((await lines()).map(line => [line.user, line.type, line.before, line.after])).toEqual([
    ['ada', 'added', undefined, boiler],
    ['ben', 'edited', { notes: '' }, { notes: 'Gas' }],
    ['ben', 'edited', { status: 'open' }, { status: 'done' }],
    ['ben', 'edited', { status: 'done' }, { status: 'open' }],
    ['ada', 'deleted', { ...boiler, notes: 'Gas' }, undefined]
  ])
  expect(errors).toEqual([])
})

test('a user cannot write, skip or rename a line of a history, or read one without its role', async () => {
  const { ada, ben, lines } = await firmWith()
  await writingAs({ via: 'erasure', user: 'ben' }, () => edit(ada, {}))
  const all = await lines()
  expect(all).toMatchObject([{ user: 'ada', via: 'page' }])
  const forbidden = { code: 'ERR_FORBIDDEN' }
  await expect(historyOf(jobsOf(ben), 'boiler').lines()).rejects.toMatchObject(forbidden)
  const stored = historyRecordsOf(ada.peer, jobsOf(ada).list)
  await expect(stored.delete(all[0]?.id ?? '', null, { force: true })).rejects.toMatchObject(
    forbidden
  )
})

test('a change by the server, an action, a hook, a job or an expiry says so', async () => {
  const { app, ben, lines } = await firmWith({
    actions: peer => ({
      finish: defineAction({
        input: z.string(),
        decide: id => id,
        apply: () => edit({ peer }, { status: 'done' })
      })
    }),
    onChange: {
      async jobs({ id, team, via, collections, update, startJob }) {
        if (via !== 'action') return
        await update(
          collections.team(team).jobs,
          id,
          old => old && { ...old, visits: old.visits + 1 }
        )
        await startJob('bill')
      }
    },
    jobs: { bill: { run: (_, job) => edit(job, { status: 'billed' }) } }
  })
  await edit(app, {})
  await ben.actions.answer(await ben.actions.send('finish', 'boiler'))
  await app.settled()
  await jobsOf(app).update('boiler', old => old, { expiresAt: Date.now() + 200 })
  await until(async () => (await lines()).length === 5)
  expect((await lines()).map(({ via, name, user }) => [via, name, user].join(' ').trim())).toEqual([
    'server',
    'action finish ben',
    'hook jobs ben',
    'job bill ben',
    'expiry'
  ])
})

test('a failing hook keeps its id and the order, and holds up neither others nor the history', async () => {
  const [calls, failedIds] = [[] as string[], new Set<string>()]
  let isDown = true
  const { app, ada, lines } = await firmWith({
    onChange: {
      jobs({ id, before, after, changeId }) {
        if (id === 'boiler' && before === undefined) failedIds.add(changeId)
        if (id === 'boiler' && isDown) throw new Error('503')
        calls.push(`${id} ${after?.status}`)
      }
    }
  })
  for (const status of ['open', 'started', 'done']) await edit(ada, { status })
  await edit(ada, {}, 'shower')
  const operator = operateActions(app.peer)
  while ((await operator.stuck()).length === 0) await app.settled()
  expect([calls, (await lines()).length]).toEqual([['shower open'], 3])
  expect(await operator.stuck()).toMatchObject([{ kind: 'hook', name: 'jobs', user: 'ada' }])
  isDown = false
  await app.settled()
  expect(calls.slice(1)).toEqual(['boiler open', 'boiler started', 'boiler done'])
  expect([failedIds.size, await operator.stuck()]).toEqual([1, []])
})

test('a hook that keeps writing its own collection is stopped and reported', async () => {
  const { app, errors } = await firmWith({
    onChange: { jobs: change => edit(change, {}, `${change.id}+`) }
  })
  await edit(app, {})
  await app.settled()
  expect(await jobsOf(app).keys()).toHaveLength(11)
  expect(errors[0]).toMatchObject({
    error: { message: expect.stringContaining('10 hooks in a row') }
  })
})

test('an edit writes a record, an event and a delete, and one of another collection nothing more', async () => {
  const { app, ada } = await firmWith({ onChange: { jobs() {} } })
  await app.settled()
  const written: string[] = []
  app.peer.addEventListener('key:changed', ({ detail }) => {
    written.push(...(/@jobs:|@history|@actions/.exec(Buffer.from(detail.key).toString()) ?? []))
  })
  await collectionsOf(ada.peer, model).team('firm').prices.put('valve', '3')
  await edit(ada, {})
  await app.settled()
  expect(written).toEqual(['@history', '@jobs:', '@jobs:'])
})

test('without a hook, a history is whole when its write is acknowledged, and needs no queue', async () => {
  const { app, ada, ben } = await firmWith()
  const queued: string[] = []
  app.peer.addEventListener('key:changed', ({ detail }) => {
    queued.push(...(/@jobs:1:queue/.exec(Buffer.from(detail.key).toString()) ?? []))
  })
  const records = async () => (await historyRecordsOf(app.peer, 'jobs:firm').entries()).entries
  await edit(ada, {})
  const ids = new Set<unknown>()
  for (const notes of ['G', 'Ga', 'Ga', 'Gas']) {
    await edit(ben, { notes })
    const [, ...typed] = await records()
    expect(typed).toMatchObject([{ value: { before: { notes: '' }, after: { notes } } }])
    ids.add(typed[0]?.id)
  }
  await jobsOf(app).delete('boiler')
  expect([(await records()).length, ids.size, queued]).toEqual([3, 1, []])
})

test('the largest entry reaches its hook whole', async () => {
  const lengths: unknown[] = []
  const { ada, lines } = await firmWith({
    onChange: {
      jobs: ({ before, after }) => lengths.push(before?.notes.length, after?.notes.length)
    }
  })
  for (const letter of 'ab') await edit(ada, { notes: letter.repeat(900_000) })
  expect((await lines())[1]).toMatchObject({ fields: ['notes'], lacksValues: true })
  expect(lengths).toEqual([undefined, 900_000, 900_000, 900_000])
})

test('a history expires, has a quota, and goes with its team', async () => {
  let calls = 0
  const { app, ada, lines } = await firmWith({ onChange: { jobs: () => (calls += 1) } })
  for (const notes of ['a'.repeat(20_000), 'short']) await edit(ada, { notes })
  await app.settled()
  await (app.teams as unknown as InnerTeamServer).enforcement.counts?.recount('team:firm')
  await app.teams.setSpace('firm', 40_000)
  await edit(ada, { status: 'done' })
  expect((await lines())[2]).toMatchObject({ user: 'ada', fields: ['status'], lacksValues: true })
  const stored = async () =>
    (await app.peer.range(historyRecordsOf(app.peer, 'jobs:firm').list)).entries
  const { expiresAt = 0, wallTimeMs = 0 } = (await stored())[0]?.siblings[0] ?? {}
  expect(Math.round((expiresAt - wallTimeMs) / 86_400_000)).toBe(365)
  await app.teams.delete('firm')
  await until(async () => (await stored()).length === 0)
  await edit(app, {}, 'late')
  await app.settled()
  expect([await stored(), calls]).toEqual([[], 3])
})

test('a derived list gives each technician his jobs, while he is in the team', async () => {
  const { app, ada, errors } = await firmWith({
    derived: {
      myJobs: { from: 'jobs', rows: job => [{ user: job.technician, value: job.status }] }
    }
  })
  const counts = async () => {
    await app.settled()
    const lists = ['ada', 'ben', 'eve'].map(
      user => collectionsOf(app.peer, model).user(user).myJobs
    )
    return Promise.all(lists.map(async list => (await list.keys()).length))
  }
  for (const id of ['boiler', 'shower']) await edit(ada, {}, id)
  await edit(ada, { technician: 'eve' }, 'tap')
  expect(await counts()).toEqual([0, 2, 0])
  await edit(ada, { technician: 'ada' })
  expect(await counts()).toEqual([1, 1, 0])
  await app.teams.remove('firm', 'ben')
  expect([await counts(), errors]).toEqual([[1, 0, 0], []])
})

test('what the server cannot do is refused at the start', async () => {
  const rows = (): never[] => []
  for (const options of [
    { onChange: { jbos: rows } },
    { onChange: { jobs: true } },
    { derived: { myJobs: { from: 'drafts', rows } } },
    { derived: { jobs: { from: 'jobs', rows } } }
  ])
    await expect(firmWith(options as never)).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  for (const more of [
    { encrypted, history: true },
    { history: { roles: ['bos'] } },
    { history: { keepMs: 30 } }
  ])
    expect(() =>
      defineModel({
        collections: { jobs: { of: text(), ...more } },
        roles: { boss: { jobs: 'write', members: 'manage' } }
      })
    ).toThrow(/history/)
})

test('a value that only looks typed stays in the history', async () => {
  const { ada, ben, lines } = await firmWith()
  await edit(ada, { notes: 'unpaid' })
  const values = ['paid', 'unpaid', 'approved', 'not approved']
  for (const notes of values) await edit(ben, { notes })
  expect((await lines()).slice(1).map(({ after }) => after)).toEqual(
    values.map(notes => ({ notes }))
  )
})
