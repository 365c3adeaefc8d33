/** Declared derived lists with subgroups and with hooks. */
import { expect, onTestFinished, test } from 'vitest'
import { logOf } from '../../../../src/dynamo/core/log-name.ts'
import { derive } from '../../../../src/entry/derive.ts'
import { text } from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../src/entry/teams.ts'
import { eraseEntry, type BackgroundOptions } from '../../../../src/entry/server.ts'
import { testApp, testCluster } from '../../../../src/entry/testing.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { until } from '../../../setup/until.ts'

const model = defineModel({
  collections: { visits: { of: text() }, copies: { of: text() }, rota: { of: text() } },
  roles: { boss: { visits: 'write', copies: 'read', members: 'manage' } },
  private: { rota: 'read' }
})
const forAda = (value: string) => [{ user: 'ada', value }]

async function careApp(options: BackgroundOptions<typeof model>) {
  const errors: unknown[] = []
  const app = await testApp({ model, onError: error => void errors.push(error), ...options })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Care', { id: 'firm' })
  const { team, user } = collectionsOf(app.peer, model)
  const rows = async () => {
    await app.settled()
    return (await user('ada').rota.entries()).entries.map(({ id, value }) => `${id} = ${value}`)
  }
  return { peer: app.peer, visits: team('firm').visits, rows, errors }
}

test('the entries at any depth have rows with distinct ids', async () => {
  const { visits, rows, errors } = await careApp({
    derived: {
      rota: {
        from: 'visits',
        rows: (_, about) => forAda(`${about.subgroups?.join()}`)
      }
    }
  })
  const nested = visits.in('03').in('a:b/c')
  for (const list of [visits, visits.in('03'), nested]) await list.put('1', 'Tea')
  expect(await rows()).toEqual(['firm/03/a%3Ab%2Fc:1 = 03,a:b/c', 'firm/03:1 = 03', 'firm:1 = '])
  await nested.delete('1')
  expect([await rows(), errors]).toEqual([['firm/03:1 = 03', 'firm:1 = '], []])
})

test('with subgroups: false, a subgroup has no rows', async () => {
  const { visits, rows, errors } = await careApp({
    derived: { rota: { from: 'visits', subgroups: false, rows: forAda } }
  })
  for (const month of ['03', '04']) await visits.in(month).put('1', 'Tea')
  expect([await rows(), errors]).toEqual([[], []])
})

test.each([
  [undefined, ['/03:1', '@subgroup/03:1']],
  [true, ['/03:1', ':/03:1']]
])('with subgroups: %s, the rows of a public source keep their ids', async (subgroups, ids) => {
  const open = defineModel({
    collections: { pages: { of: text() }, titles: { of: text() } },
    public: { pages: 'read', titles: 'read' }
  })
  const app = await testApp({
    model: open,
    derived: { titles: { from: 'pages', subgroups, rows: (value: string) => [{ value }] } }
  })
  onTestFinished(app.stop)
  const { pages, titles } = collectionsOf(app.peer, open).everyone
  await pages.put('/03:1', 'Tea')
  await pages.in('03').put('1', 'Jam')
  await app.settled()
  expect(await titles.keys()).toEqual(ids)
})

test.each([undefined, true])('with subgroups: %s, shared text is no subgroup', async subgroups => {
  const { peer, visits, rows, errors } = await careApp({
    derived: { rota: { from: 'visits', subgroups, rows: forAda } }
  })
  const list = visits.in('03')
  await peer.put([logOf(keyBytes([list.list, '1'])), 'edit'], null, 'Tea')
  expect([await rows(), errors]).toEqual([[], []])
})

test('an erasure takes the histories of the rows, also of one that a user has lost', async () => {
  const kept = { of: text(), history: true } as const
  const audited = defineModel({
    collections: { visits: { of: text() }, copies: kept, rota: kept },
    roles: { boss: { visits: 'write', copies: 'read', members: 'manage' } },
    private: { rota: 'read' }
  })
  const app = await testApp({
    model: audited,
    derived: {
      copies: { from: 'visits', subgroups: true, rows: (value: string) => [{ value }] },
      rota: { from: 'copies', rows: (value: string) => (value === 'Done' ? [] : forAda(value)) }
    }
  })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Care', { id: 'firm' })
  const { team, user } = collectionsOf(app.peer, audited)
  const march = team('firm').visits.in('03')
  const records = async (id: string) => [
    (await historyOf(team('firm').copies, `firm/03:${id}`).lines()).length,
    (await historyOf(user('ada').rota, `firm:firm/03:${id}`).lines()).length
  ]
  for (const [at, value] of ['Tea', 'Done'].entries())
    for (const id of ['1', '2']) {
      await march.put(id, value)
      await app.settled()
      await until(async () => (await records(id)).every(count => count === at + 1))
    }
  await eraseEntry(app.peer, march, '1')
  await app.settled()
  expect(await records('1')).toEqual([0, 0])
  expect(await records('2')).toEqual([2, 2])
})

test('a cycle of a hook and two derived lists ends after ten calls', async () => {
  let calls = 0
  const { visits, errors } = await careApp({
    derived: {
      copies: { from: 'visits', rows: value => [{ value }] },
      rota: { from: 'copies', rows: forAda }
    },
    onChange: { rota: ({ collections }) => collections.team('firm').visits.put('1', `${++calls}`) }
  })
  await visits.put('1', 'Tea')
  await until(() => errors.length > 0 || calls > 10)
  expect([calls, errors[0]]).toMatchObject([10, { error: { code: 'ERR_USAGE' } }])
})

async function moving(grants: readonly string[]) {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const peer = await testing.device({
    grants: grants.map(prefix => ({ prefix, read: true, write: true }))
  })
  const from = peer.collection('visits', { of: text() })
  const into = peer.collection('rota', { of: text() })
  const intoGroups = ['ada', 'ben', 'eve']
  const options = { from, into, intoGroups, rows: (group: string) => [{ group, value: 'Tea' }] }
  async function moveTo(user: string): Promise<void> {
    await from.put('1', user)
    for (const each of intoGroups)
      await until(async () => (await into.in(each).keys()).length === Number(each === user))
  }
  return { peer, options, moveTo }
}

test("a back end whose ticket covers only the app's lists needs no index", async () => {
  const { peer, options, moveTo } = await moving(['visits', 'rota'])
  const derivation = derive(peer, options)
  for (const user of ['ada', 'ben']) await moveTo(user)
  await derivation.settled()
  expect(derivation.metrics()['derive.errors']).toBe(0)
})
