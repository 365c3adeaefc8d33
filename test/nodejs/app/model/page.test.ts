/** What an honest page gets from a model: typed collections, an answer at the call, and `can`. */
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { problemsOfDevice } from '../../../../src/app/session/all-work.ts'
import { readableValues, type Peer } from '../../../../src/entry/nodejs.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'
import { boiler, job, model, outcomeOf, staff, type Job } from './plumbers.ts'

async function firm() {
  const app = await testApp({ model })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Plumbers', { id: 'firm' })
  for (const [user, role] of Object.entries(staff)) await app.teams.add('firm', user, role)
  const stored = collectionsOf(app.peer, model).team('firm').jobs
  await stored.put('1', boiler)
  await stored.put('2', { ...boiler, technician: 'cleo' })
  async function logIn(user: keyof typeof staff) {
    const device = await app.logIn(user)
    const team = await until(() => device.teams.live().snapshot().teams[0])
    await team.jobs.entries()
    const edit = (id: string, changed: Partial<Job>) =>
      team.jobs.update(id, old => old && { ...old, ...changed })
    return { ...device, team, edit }
  }
  return { app, stored, logIn, valueOf: async (id: string) => (await stored.get(id)).value }
}
const settled = (peer: Peer) =>
  until(async () => (await peer.outbox()).every(({ state }) => state === 'refused'))

test('a page gets the collections of a team, its user and everyone, with their types', async () => {
  const { app, logIn } = await firm()
  const { team, teams, peer } = await logIn('ada')
  await teams.mine.settings.put('theme', 'dark')
  await teams.everyone.reviews.put('first', { stars: 5, reply: '' })
  await team.routes.put('monday', null, ['1', '2'])
  const ofServer = collectionsOf(app.peer, model)
  expect((await ofServer.user('ada').settings.get('theme')).value).toBe('dark')
  expect(await ofServer.everyone.reviews.keys()).toEqual(['first'])
  expect((await ofServer.team('firm').routes.get('monday')).value).toEqual(['1', '2'])
  expect(team.manuals.list).toBe('manuals:firm')
  expect(collectionsOf(peer, model).team('firm').jobs).toBe(team.jobs)
  expect(JSON.parse(JSON.stringify(team))).not.toHaveProperty('jobs')
  expectTypeOf((await team.jobs.get('1')).value).toEqualTypeOf<Job | undefined>()
  expectTypeOf(team.role).toEqualTypeOf<(typeof staff)[keyof typeof staff]>()
  expectTypeOf(team).not.toHaveProperty('settings')
  expectTypeOf(teams.mine).not.toHaveProperty('jobs')
})

test('offline, each forbidden call fails with its reason, and nothing is shown or stored', async () => {
  const { logIn } = await firm()
  const [ben, eva, dan] = [await logIn('ben'), await logIn('eva'), await logIn('dan')]
  for (const { peer } of [ben, eva, dan]) peer.cutNetwork(true)
  const { jobs } = ben.team
  const soon = { expiresAt: Date.now() + 60_000 }
  const calls = [
    [() => ben.edit('1', { address: 'Oak 2' }), 'You may not change the field address.'],
    [() => ben.edit('2', { notes: 'tap' }), 'This is not your job.'],
    [() => ben.edit('1', { status: 'lost' }), expect.stringMatching(/^The field status: /)],
    [() => ben.edit('1', { notes: 'x'.repeat(5000) }), expect.stringMatching(/may have 4000/)],
    [() => jobs.put('3', boiler), 'You may not add an entry here.'],
    [() => jobs.put('1', { ...boiler, hours: 9 }), 'You may not change the field hours.'],
    [() => jobs.delete('1'), 'You may not delete this entry.'],
    [() => jobs.clear(), 'You may not delete this entry.'],
    [() => jobs.update('1', old => old, soon), 'You may not let this entry expire.'],
    [() => ben.peer.batch(batch => batch.delete(jobs, '1')), 'You may not delete this entry.'],
    [() => ben.peer.batch(batch => batch.put(jobs, '3', boiler)), 'You may not add an entry here.'],
    [
      () => ben.team.routes.delete('monday', null, { force: true }),
      'You may not delete this entry.'
    ],
    [() => ben.team.prices.put('valve', 3), 'ERR_FORBIDDEN'],
    [() => ben.teams.mine.settings.put('theme', 'much too long'), expect.stringMatching(/10/)],
    [
      () => ben.teams.everyone.reviews.put('a', { stars: 1, reply: 'Sorry' }),
      'You may not set the field reply.'
    ],
    [() => eva.team.jobs.delete('1'), 'You may not delete this entry.'],
    [() => eva.edit('1', { notes: 'old' }), 'You may not change this entry.'],
    [() => dan.team.jobs.put('3', boiler), 'You may not set the field hours.']
  ] as const
  for (const isShown of [false, true]) {
    const lists = isShown ? [ben, eva, dan].map(({ team }) => team.jobs.live()) : []
    for (const list of lists) onTestFinished(list.subscribe(() => {}))
    await until(() => lists.every(list => list.snapshot().isKnown))
    for (const [call, reason] of calls)
      expect([String(call), await outcomeOf(call())]).toEqual([String(call), reason])
  }
  for (const { peer, team } of [ben, eva, dan]) {
    expect(await peer.outbox()).toEqual([])
    expect((await team.jobs.entries()).entries[0]).toEqual({ id: '1', value: boiler })
  }
})

test("a technician's offline edits show at once, and merge with those of the boss", async () => {
  const { logIn, valueOf } = await firm()
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  const shown = ben.team.jobs.liveEntry('1')
  onTestFinished(shown.subscribe(() => {}))
  await until(() => shown.snapshot().isKnown)
  ben.peer.cutNetwork(true)
  const editing = ben.edit('1', { status: 'started' })
  expect(shown.snapshot().value?.status).toBe('started')
  await editing
  await ada.edit('1', { address: 'Oak 2', hours: 3, tags: [], parts: { pipe: 2 } })
  // His form saves the whole job, with the old address.
  await ben.team.jobs.put('1', { ...boiler, status: 'done', notes: 'tap' })
  ben.peer.cutNetwork(false)
  await settled(ben.peer)
  expect(ben.peer.refused().snapshot()).toEqual([])
  const ofAda = { address: 'Oak 2', hours: 3, tags: [], parts: { pipe: 2 } }
  expect(await valueOf('1')).toEqual({ ...boiler, ...ofAda, status: 'done', notes: 'tap' })
})

test('an add and an edit that are made offline arrive as one, and are taken', async () => {
  const { logIn, valueOf } = await firm()
  const dan = await logIn('dan')
  dan.peer.cutNetwork(true)
  const call = {
    address: 'Fir 3',
    technician: '',
    status: 'open',
    notes: '',
    hours: 0,
    tags: [],
    parts: {}
  }
  await dan.team.jobs.put('3', call)
  await dan.edit('3', { technician: 'ben' })
  dan.peer.cutNetwork(false)
  await settled(dan.peer)
  expect(await valueOf('3')).toEqual({ ...call, technician: 'ben' })
})

test.each([
  ['given to Cleo', { technician: 'cleo' }, 'This is not your job.'],
  ['deleted', undefined, 'This entry has been deleted, and you may not add it again.']
])(
  'an offline edit of a job that was %s is listed, with the reason and its text',
  async (_, changed, reason) => {
    const { logIn, valueOf } = await firm()
    const [ada, ben] = [await logIn('ada'), await logIn('ben')]
    const problems = problemsOfDevice(ben.peer)
    onTestFinished(problems.subscribe(() => {}))
    ben.peer.cutNetwork(true)
    await ben.edit('1', { notes: 'Gas smell' })
    await (changed ? ada.edit('1', changed) : ada.team.jobs.delete('1'))
    ben.peer.cutNetwork(false)

    const problem = await until(() => problems.snapshot()[0])
    expect(problem).toMatchObject({
      reason: `A change was not saved. ${reason}`,
      error: { code: 'ERR_REJECTED', outcome: 'none', details: { reason } }
    })
    const [bytes] = ben.peer.refused().snapshot()[0]?.values ?? []
    expect(JSON.stringify(readableValues([bytes, undefined]))).toContain('Gas smell')
    expect(await valueOf('1')).toEqual(changed && { ...boiler, ...changed })
    expect((await ben.team.jobs.get('1')).value?.notes).not.toBe('Gas smell')
    if (changed === undefined) return
    await ada.edit('1', { technician: 'ben' })
    await problem.retry()
    await until(async () => (await valueOf('1'))?.notes === 'Gas smell')
  }
)

test('can answers for an entry and a field', async () => {
  const { app, logIn } = await firm()
  const [ben, eva, dan] = [await logIn('ben'), await logIn('eva'), await logIn('dan')]
  const own = { id: '1', value: boiler }
  const done = { id: '2', value: { ...boiler, technician: 'cleo', status: 'done' } }
  const { can } = ben.team.jobs
  expect([can('read'), can('edit', own), can('edit', own, 'notes')]).toEqual([true, true, true])
  expect([
    can('edit', own, 'address'),
    can('edit', done),
    can('edit'),
    can('add'),
    can('delete', own)
  ]).toEqual([false, false, false, false, false])
  expect([ben.team.can('edit', 'jobs', own, 'notes'), ben.team.can('edit', 'jobs', '1')]).toEqual([
    true,
    false
  ])
  expect([eva.team.jobs.can('delete', done), eva.team.jobs.can('delete', own)]).toEqual([
    true,
    false
  ])
  expect([
    dan.team.jobs.can('add', undefined, 'address'),
    dan.team.jobs.can('add', undefined, 'hours')
  ]).toEqual([true, false])
  expect([ben.team.prices.can('edit'), dan.team.prices.can('read')]).toEqual([false, false])
  expect([ben.teams.everyone.reviews.can('add'), ben.teams.everyone.reviews.can('edit')]).toEqual([
    true,
    false
  ])

  await app.teams.add('firm', 'ben', 'boss')
  await until(() => can('edit', done, 'address'))
  expect(await outcomeOf(ben.edit('2', { address: 'Oak 2' }))).toBe('taken')
})

test('an entry that broke the schema before is shown, and whoever may edit it can mend it', async () => {
  const { app, logIn, valueOf } = await firm()
  const unchecked = app.peer.collection('jobs', { of: job }).in('firm')
  await unchecked.put('1', { ...boiler, status: 'lost', parts: { valve: -2 } })
  await app.peer.put(['jobs:firm', '3'], null, 'no job')
  await app.peer.put(['jobs:firm', '4'], null, 'no job')
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  expect((await ben.team.jobs.entries()).entries.map(({ id }) => id)).toEqual(['1', '2'])
  expect(await outcomeOf(ben.edit('1', { notes: 'tap' }))).toBe('taken')
  expect(await outcomeOf(ben.edit('1', { status: 'done' }))).toBe('taken')
  expect(await outcomeOf(ada.edit('1', { parts: { valve: -3 } }))).toBe(
    'The field parts.valve: A quantity is not negative.'
  )
  await ada.edit('1', { parts: { valve: 2 } })
  await ada.team.jobs.put('3', boiler)
  await ada.team.jobs.delete('4')
  expect(await valueOf('1')).toEqual({
    ...boiler,
    notes: 'tap',
    status: 'done',
    parts: { valve: 2 }
  })
  expect([await valueOf('3'), await valueOf('4')]).toEqual([boiler, undefined])
})

test('an encrypted collection takes its keys in the page, and keeps its limits', async () => {
  const { app, logIn } = await firm()
  const keys = [{ id: 'k', key: new Uint8Array(32).fill(7) }]
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  await ben.team.codes(keys).put('door', '1234')
  expect(await outcomeOf(ben.team.codes(keys).put('door', '0000'))).toBe(
    'You may not change this entry.'
  )
  expect(await outcomeOf(ada.team.codes(keys).put('safe', 'x'.repeat(600)))).toMatch(/may have 500/)
  expect((await ada.team.codes(keys).get('door')).value).toBe('1234')
  expect(
    Buffer.from((await app.peer.get(['codes:firm', 'door'])).values[0] ?? []).includes('1234')
  ).toBe(false)
})

test('a role that may only add and delete moves a counted entry by two calls', async () => {
  const moving = defineModel({
    collections: { jobs: { of: job } },
    public: { jobs: { add: true, delete: true } }
  })
  const app = await testApp({ model: moving })
  onTestFinished(app.stop)
  const stored = collectionsOf(app.peer, moving).everyone.jobs
  await stored.put('1', boiler)
  const { teams, peer } = await app.logIn('ben')
  const { jobs } = teams.everyone
  await jobs.get('1')
  await jobs.in('done').put('1', boiler)
  peer.cutNetwork(true)
  await jobs.delete('1')
  peer.cutNetwork(false)
  await settled(peer)
  expect(await peer.outbox()).toEqual([])
  expect([await stored.keys(), (await stored.in('done').get('1')).value]).toEqual([[], boiler])
})

test('a founder writes under the model before the server knows her team', async () => {
  const { app } = await firm()
  const fay = await app.logIn('fay')
  fay.peer.cutNetwork(true)
  const id = await fay.teams.found('Roofers')
  const team = await until(() => fay.teams.live().snapshot().teams[0])
  await team.jobs.put('1', boiler)
  fay.peer.cutNetwork(false)
  await until(async () => (await collectionsOf(app.peer, model).team(id).jobs.get('1')).value)
  const unchecked = fay.peer.collection('jobs', { of: job }).in(id)
  expect(await outcomeOf(unchecked.put('2', { ...boiler, status: 'lost' }))).toMatch(/field status/)
})
