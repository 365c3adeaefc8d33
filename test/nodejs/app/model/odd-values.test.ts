/** Odd values under a model: the honest ones are taken, and those that do harm are refused. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import {
  json,
  map,
  number,
  record,
  register,
  set,
  text,
  type Json
} from '../../../../src/entry/nodejs.ts'
import { defineModel } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'
import { outcomeOf } from './plumbers.ts'

const first = { notes: text(), labels: text() }
const box = record({ notes: text(), parts: map(number()), size: register<Json>({ w: 1, h: 2 }) })
const empty = { notes: '', parts: {}, size: { w: 1, h: 2 } }
const highest = { codec: json<number>(), merge: (all: readonly number[]) => Math.max(...all) }
const failing: StandardSchemaV1 = {
  '~standard': { version: 1, vendor: 'test', validate: () => ({ issues: [] }) }
}
const model = defineModel({
  collections: {
    boxes: {
      of: box,
      schema: z.object({ parts: z.record(z.string(), z.number().min(0, 'Low.')) })
    },
    jobs: {
      of: record({ ...first, tags: set(), hours: map(number()) }),
      version: 2,
      upgrade: old => ({ ...old, tags: old.labels.split(','), hours: { tue: 1, mon: 2 } })
    },
    scores: { ...highest, schema: z.number().min(0, 'Low.') },
    blobs: { codec: json(), merge: 'last-write-wins' },
    links: { of: text(), schema: z.string().refine(link => new URL(link).protocol === 'https:') },
    nothing: { of: text(), schema: failing },
    reports: { of: text(), bytesMax: 200 },
    votes: { of: text() }
  },
  public: {
    boxes: { add: ['notes'], edit: ['parts'] },
    jobs: { edit: ['notes'], if: ({ after }) => JSON.parse(after?.notes ?? '') === 1 },
    scores: 'write',
    blobs: 'write',
    links: 'write',
    reports: 'write',
    nothing: 'write',
    votes: { add: true, delete: true }
  }
})

async function start() {
  const app = await testApp({ model })
  onTestFinished(app.stop)
  const { peer, teams } = await app.logIn('ben')
  const oldJobs = app.peer.collection('jobs', { of: record(first) })
  return { server: app.peer, peer, oldJobs, ...teams.everyone }
}

test('a limited role edits an entry whose upgrade gives a set and a map out of order', async () => {
  const { oldJobs, jobs } = await start()
  await oldJobs.put('1', { notes: '', labels: 'water,gas' })
  const edit = (changed: object) =>
    outcomeOf(jobs.update('1', old => old && { ...old, ...changed }))
  expect(await edit({ notes: '1', tags: ['gas'] })).toBe('You may not change the field tags.')
  expect(await edit({ notes: '1' })).toBe('taken')
  expect((await oldJobs.get('1')).value?.notes).toBe('1')
})

test('a role that may not delete saves an entry with its expiry, and not with an earlier one', async () => {
  const { server, boxes } = await start()
  const expiresAt = Date.now() + 86_400_000
  await server.collection('boxes', { of: box }).put('1', empty, { expiresAt })
  await boxes.get('1')
  const save = (at: number) =>
    outcomeOf(boxes.put('1', { ...empty, parts: { nuts: 1 } }, { expiresAt: at }))
  expect(await save(expiresAt - 1)).toBe('You may not let this entry expire.')
  expect(await save(expiresAt)).toBe('taken')
  expect((await server.get(['boxes', '1'])).siblings).toMatchObject([{ expiresAt }])
})

test('offline typing is refused at the bound, and the text before that is saved', async () => {
  const { server, peer, reports } = await start()
  await reports.put('1', '')
  peer.cutNetwork(true)
  const type = () => outcomeOf(reports.update('1', old => `${old}x`))
  let typed = 0
  let outcome = await type()
  for (; typed < 200 && outcome === 'taken'; outcome = await type()) typed += 1
  expect(outcome).toBe('The entry would have 201 bytes, and may have 200.')
  peer.cutNetwork(false)
  await peer.sent()
  const stored = server.collection('reports', { of: text() })
  expect((await stored.get('1')).value).toHaveLength(typed)
  await stored.put('2', 'x'.repeat(500))
  expect(await outcomeOf(reports.update('2', old => old?.slice(1)))).toBe('taken')
})

test('a default with its keys in another order is still the default', async () => {
  const { boxes } = await start()
  expect(await outcomeOf(boxes.put('1', { ...empty, size: { h: 2, w: 1 } }))).toBe('taken')
  expect(await outcomeOf(boxes.put('2', { ...empty, size: { h: 1, w: 2 } }))).toBe(
    'You may not set the field size.'
  )
})

test('of two bad values in a map, one can be mended while the other stays', async () => {
  const { server, boxes } = await start()
  await server.collection('boxes', { of: box }).put('1', { ...empty, parts: { a: -1, b: -1 } })
  const edit = (parts: Record<string, number>) =>
    outcomeOf(boxes.update('1', old => old && { ...old, parts }))
  expect(await edit({ a: 1, b: -1, c: 1 })).toBe('taken')
  expect(await edit({ a: 1, b: -2, c: 1 })).toBe('The field parts.b: Low.')
  expect(await edit({ a: 1, b: -1, c: -1 })).toBe('The field parts.c: Low.')
})

test('no value passes a schema under the key __proto__', async () => {
  const { peer, boxes } = await start()
  for (const collection of [boxes, peer.collection('boxes', { of: box })])
    expect(await outcomeOf(collection.put('1', { ...empty, parts: { ['__proto__']: -2 } }))).toBe(
      'The field parts.__proto__: Choose another name.'
    )
  expect(await outcomeOf(boxes.put('1', { ...empty, parts: { constructor: 2 } }))).toBe('taken')
})

test("a codec's misfit is refused although the merge would pass over it", async () => {
  const { peer, scores } = await start()
  await scores.put('1', null, 3)
  expect(await outcomeOf(peer.collection('scores', highest).put('1', null, -5))).toBe('Low.')
  expect(await outcomeOf(scores.update('1', (score = 0) => score + 1))).toBe('taken')
})

test('JSON that no page could write back is refused', async () => {
  const { peer, boxes } = await start()
  const misfit = 'The value does not fit its type.'
  await boxes.put('1', { ...empty, parts: { a: 77 } })
  const { texts, context } = await peer.get(['boxes', '1'])
  const forged = texts[0]?.replace('"77"', '"-0"') ?? ''
  expect(await outcomeOf(peer.put(['boxes', '1'], context, forged))).toBe(misfit)
  for (const value of ['-0', '[1e999]', '['.repeat(65) + ']'.repeat(65)])
    expect(await outcomeOf(peer.put(['blobs', '1'], null, value))).toBe(misfit)
})

test('a rule or a schema that fails allows nothing, and stops no render', async () => {
  const { jobs, links, nothing } = await start()
  const value = { notes: '{', labels: '', tags: [], hours: {} }
  expect(jobs.can('edit', { id: '1', value })).toBe(false)
  await expect(links.put('1', 'no link')).rejects.toMatchObject({
    cause: { message: expect.stringContaining('refinements has thrown') }
  })
  expect(await outcomeOf(nothing.put('1', ''))).toBe('The value does not fit its schema.')
})

test('a role that only adds and deletes may do both offline, and still may not edit', async () => {
  const { peer, votes } = await start()
  await votes.put('ben', 'pizza')
  await votes.get('ben')
  peer.cutNetwork(true)
  await votes.delete('ben')
  await votes.put('ben', 'curry')
  peer.cutNetwork(false)
  await until(async () => (await peer.outbox()).every(({ state }) => state === 'refused'))
  expect(peer.refused().snapshot()).toEqual([])
  const unchecked = peer.collection('votes', { of: text() })
  for (const edit of [
    () => unchecked.put('ben', 'soup'),
    () => unchecked.update('ben', () => 'soup')
  ])
    expect(await outcomeOf(edit())).toBe('You may not change this entry.')
  expect((await votes.get('ben')).value).toBe('curry')
})
