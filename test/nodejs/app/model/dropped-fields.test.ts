/** A server remembers the fields of its earlier models. */
import { expect, test } from 'vitest'
import { flag, map, record, text, type DataType, type Peer } from '../../../../src/entry/nodejs.ts'
import { defineModel } from '../../../../src/entry/teams.ts'
import { until } from '../../../setup/until.ts'
import { outcomeOf } from './plumbers.ts'
import { realApp } from './real-app.ts'

const yesterdays = record({
  title: text(),
  colour: text(),
  isPaid: flag(),
  parts: map(record({ name: text(), size: text() }))
})
const todays = record({ title: text(), parts: map(record({ name: text() })) })
const tap = { title: 'Tap', colour: 'red', isPaid: false, parts: { a: { name: 'Nut', size: 'M' } } }

const modelOf = (of: DataType<unknown>, edit: readonly string[], revision = 1) =>
  defineModel({
    revision,
    collections: { jobs: { of } },
    roles: {
      boss: { jobs: 'write', members: 'manage' },
      technician: { jobs: { add: edit as never, edit: edit as never } },
      dispatcher: {},
      archivist: {}
    }
  }) as never
const jobsOf = (peer: Peer) => peer.collection('jobs', { of: yesterdays }).in('firm')
const remembered = async (peer: Peer) => (await peer.get(['@model-fields.1', 'all'])).texts.join()

async function start(revision: number) {
  const changed: string[] = []
  const app = await realApp({
    model: modelOf(yesterdays, ['title', 'colour', 'parts'], revision),
    onChange: { jobs: ({ id }: { id: string }) => void changed.push(id) }
  })
  await until(async () => (await remembered(app.mesh.peer)).includes('colour'))
  return { ...app, changed }
}

test("a deploy that drops fields strands no offline edit, and opens no role's closed field", async () => {
  const { mesh, client, deploy, changed } = await start(1)
  const ben = await client('ben')
  await jobsOf(ben).put('old', tap)
  ben.cutNetwork(true)
  await jobsOf(ben).put('new', tap)
  await jobsOf(ben).put('old', { ...tap, title: 'Sink', colour: 'blue' })
  await deploy({ model: modelOf(todays, ['title', 'parts'], 2) })
  ben.cutNetwork(false)
  await ben.sent()
  const { entries } = await jobsOf(mesh.peer).entries()
  expect(entries.map(({ value }) => value.title)).toEqual(['Tap', 'Sink'])
  await until(() => changed.includes('new'))
  const paid = { ...tap, isPaid: true }
  expect(await outcomeOf(jobsOf(ben).put('old', paid))).toBe('You may not change the field isPaid.')
  expect(await outcomeOf(jobsOf(ben).put('paid', paid))).toBe('You may not set the field isPaid.')
})

test('the field of a later revision is not taken for a dropped one', async () => {
  const { mesh, client, deploy } = await start(2)
  await deploy({ model: modelOf(todays, ['title', 'parts'], 1) })
  await until(async () => (await remembered(mesh.peer)).includes('[1,'))
  const ada = await client('ada')
  await expect(jobsOf(ada).put('new', tap, { w: 2 })).rejects.toMatchObject({
    code: 'ERR_DEFERRED'
  })
})
