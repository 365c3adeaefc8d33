/** A schema hides no entry, and refuses only a write that adds a fault. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import {
  json,
  moveEntry,
  number,
  record,
  text,
  type Collection
} from '../../../../src/entry/public.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { until } from '../../../setup/until.ts'

const of = record({ title: text(), start: number(), end: number() })
const schema = z
  .object({ title: z.string().max(10, 'Too long.'), start: z.number(), end: z.number() })
  .refine(({ start, end }) => start < end, 'Ends early.')
const old = { title: 'Sign the contract', start: 9, end: 12 }
const tooLong = [{ path: ['title'], message: 'Too long.' }]
const refused = (...paths: readonly string[]) => ({ code: 'ERR_VALUE_TYPE', details: { paths } })

async function start() {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const peer = await testing.device()
  const lastYears = peer.collection('meetings', { of })
  await lastYears.put('1', old)
  return { peer, lastYears, meetings: peer.collection('meetings', { of, schema }) }
}

test('each read shows an entry that is older than its schema, with its issues', async () => {
  const { peer, meetings } = await start()
  const shown = { value: old, issues: tooLong }
  expect(await meetings.get('1')).toMatchObject(shown)
  expect(await meetings.entries()).toMatchObject({ entries: [shown], unreadable: [] })
  expect(meetings.decode('1', (await peer.get(['meetings', '1'])).siblings)).toMatchObject(shown)
  const live = meetings.liveEntry('1')
  onTestFinished(live.subscribe(() => undefined))
  await until(() => live.snapshot().isKnown)
  expect(live.snapshot()).toMatchObject(shown)
  await meetings.update('1', () => ({ ...old, title: 'Notary' }))
  expect(live.snapshot()).not.toHaveProperty('issues')
})

test('two valid edits merge to an invalid entry, which takes edits that add no fault', async () => {
  const { meetings } = await start()
  await meetings.put('2', { ...old, title: 'Notary' })
  await editApart(meetings, '2', { start: 11 }, { end: 10 })
  expect((await meetings.get('2')).issues).toEqual([{ path: [], message: 'Ends early.' }])
  const edit = (fields: object) => meetings.update('2', was => was && { ...was, ...fields })
  await edit({ title: 'Bank' })
  await expect(edit({ title: old.title })).rejects.toMatchObject(refused('$.title'))
  await expect(edit({ end: 8 })).rejects.toMatchObject(refused('$'))
  await edit({ end: 14 })
  expect(await meetings.get('2')).not.toHaveProperty('issues')
})

test('an old fault survives a put, a batch, an undo and a move, and no new entry may have it', async () => {
  const { peer, meetings } = await start()
  await meetings.put('1', { ...old, end: 13 })
  await peer.batch(batch => batch.put(meetings, '1', old))
  await meetings.delete('1')
  await meetings.put('1', old)
  await meetings.clear()
  await meetings.put('1', old)
  await moveEntry(meetings, '1', { newId: '2' })
  expect((await meetings.entries()).entries).toEqual([{ id: '2', value: old, issues: tooLong }])
  await expect(meetings.put('3', old)).rejects.toMatchObject(refused('$.title'))
})

test.each([
  ['a data type', { of }],
  ['a codec', { codec: json<typeof old>(), merge: 'last-write-wins' }]
] as const)('with %s, a move takes an old fault along, and adds none', async (_, kind) => {
  const { peer } = await start()
  // Each call has a schema object of its own, as in an app that opens a collection in a function.
  const open = (name: string, titleMax: number) =>
    peer.collection(name, {
      ...kind,
      schema: z.object({ title: z.string().max(titleMax), end: z.number().max(24) })
    } as never) as Collection<typeof old>
  await open('notes', 99).update('1', () => old)
  const toStricter = moveEntry(open('notes', 99), '1', { to: open('archive', 9) })
  await expect(toStricter).rejects.toMatchObject(refused('$.title'))
  const change = (was: typeof old) => ({ ...was, end: 25 })
  const changed = moveEntry(open('notes', 9), '1', { newId: '2', change })
  await expect(changed).rejects.toMatchObject(refused('$.end'))
  await moveEntry(open('notes', 9), '1', { to: open('notes', 9).in('done') })
  await moveEntry(open('notes', 9).in('done'), '1', { to: open('archive', 9) })
  const moved = await open('archive', 9).get('1')
  expect(moved).toMatchObject({ value: old, issues: [{ path: ['title'] }] })
})

test('a refinement that throws hides no entry', async () => {
  const { peer } = await start()
  const links = z.object({ title: z.string().refine(link => new URL(link).host !== '') })
  const read = await peer.collection('meetings', { of, schema: links }).get('1')
  expect(read).toMatchObject({ value: old, issues: [{ path: [] }] })
})

test('with a codec, only a value of another type is unreadable', async () => {
  const { peer } = await start()
  const options = { codec: json<typeof old>(), merge: 'last-write-wins', schema } as const
  const notes = peer.collection('notes', options)
  await peer.put(['notes', '1'], null, JSON.stringify(old))
  await peer.put(['notes', '2'], null, '7')
  expect(await notes.entries()).toMatchObject({
    entries: [{ id: '1', value: old, issues: tooLong }],
    unreadable: [{ id: '2' }]
  })
  await notes.update('1', was => was && { ...was, end: 13 })
  await notes.put('1', (await notes.get('1')).context, old)
  await expect(notes.put('3', null, old)).rejects.toMatchObject(refused('$.title'))
})
