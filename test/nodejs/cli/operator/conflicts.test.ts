/** The commands show an entry's conflicts, and carry them through an export, an import and an undo. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { FileReference } from '../../../../src/entry/nodejs-files.ts'
import {
  record,
  resolveConflicts,
  text as textType,
  type Collection
} from '../../../../src/entry/nodejs.ts'
import { allConflicts } from '../../../../src/store/api/losing-values.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { eventually } from '../../../setup/until.ts'
import { backEnd, delivered } from '../../app/server/app.ts'
import { book, bookWithDevice, ring, withModel } from './book.ts'
import { expensesOf, paint, secretsOf } from './model.ts'

/** All but `shown`, which is written anew when an entry is imported. */
async function losersOf(collection: Pick<Collection<unknown>, 'get'>, id: string) {
  const { value, conflicts } = await collection.get(id)
  return { value, losers: allConflicts(conflicts).map(({ shown: _shown, ...loser }) => loser) }
}

async function contested() {
  const app = await book()
  const expenses = expensesOf(app.peer)
  for (const id of ['calm', 'paint']) await expenses.put(id, paint)
  const noted = (note: string) => ({ ada: { cents: 4000, note } })
  await editApart(
    expenses,
    'paint',
    { title: '', euros: 8, shares: noted('cash') },
    { title: 'Red\n"paint"' },
    { title: 'Blue paint', euros: 0, shares: noted('card') }
  )
  return { ...app, expenses }
}

test('get and list show each losing value, its writer and its time', async () => {
  const { peer, expenses, run } = await contested()
  const { conflicts } = await expenses.get('paint')
  const time = new Date(conflicts?.euros?.[0]?.wallTimeMs ?? 0).toISOString().slice(0, 19)
  const line = `(conflict in euros: 8, written by …${peer.peerId.slice(-10)} at ${time}Z)`
  const get = ['get', '["expenses","paint"]']
  const readable = await run([...get, '--readable'])
  expect(JSON.parse(readable.text)).toMatchObject({ title: 'Blue paint' })
  expect(readable.stderr).toContain(line)
  expect(JSON.parse((await run([...get, '--json'])).text)).toMatchObject({ conflicts })

  const { text } = await run(['list', 'expenses', '--conflicts'])
  expect(text.trimEnd().split('\n')).toEqual([expect.stringContaining(line)])
  expect(text).toContain('(conflict in shares.ada.note: "cash"')
  const json = await run(['list', 'expenses', '--conflicts', '--json'])
  expect(JSON.parse(json.text)).toMatchObject({ item: 'paint', values: [{ conflicts }] })
})

test.each([
  ['out.jsonl', withModel],
  ['out.jsonl', []],
  ['out.csv', ['--format', 'csv', ...withModel]]
])('an import of %s brings the conflicts back, and only once', async (name, flags) => {
  const [from, to] = [await contested(), await book()]
  const file = join(to.folder, name)
  await from.ok('export', file, '--list', 'expenses', ...flags)
  expect(await readFile(file, 'utf8')).toContain('cash')
  const importing = ['import', file, '--list', 'expenses', '--yes', ...withModel]
  expect(await to.ok(...importing)).toMatchObject({ added: 2 })
  const copy = expensesOf(to.peer)
  const exported = await losersOf(from.expenses, 'paint')
  expect(exported.losers).toHaveLength(4)
  expect(await losersOf(copy, 'paint')).toEqual(exported)
  expect(await to.ok(...importing)).toMatchObject({ unchanged: 2 })

  await resolveConflicts(copy, 'paint', allConflicts((await copy.get('paint')).conflicts))
  expect((await losersOf(copy, 'paint')).losers).toEqual([])
  expect(await to.ok(...importing)).toMatchObject({ changed: 1 })
  expect(await losersOf(copy, 'paint')).toEqual(exported)
})

test('the conflicts of an encrypted entry are imported, and one that fits no field is refused', async () => {
  const { peer, run } = await book()
  const loser = { path: ['pin'], value: '2', writer: 'ben', wallTimeMs: 1_700_000_000_000 }
  const importing = (conflicts: unknown) =>
    run(['import', '-', ...withModel], {
      stdin: JSON.stringify({ list: 'secrets', id: 'door', value: { pin: '1' }, conflicts })
    })
  for (const pin of [[{ ...loser, value: 2 }], [{ ...loser, path: ['code'] }], ['2']]) {
    const { code, stderr } = await importing({ pin })
    expect([code, stderr]).toEqual([64, expect.stringMatching(/line 1.*conflict/s)])
  }
  expect(await secretsOf(peer).keys()).toEqual([])
  expect((await importing({ pin: [loser] })).code).toBe(0)
  expect(await losersOf(secretsOf(peer), 'door')).toEqual({ value: { pin: '1' }, losers: [loser] })
})

test.each([[withModel], [[]]])('an undo brings the conflicts of a backup back', async flags => {
  const { expenses, ok } = await contested()
  const saved = await losersOf(expenses, 'paint')
  await ok('backup', 'night')
  const undo = ['undo', 'night', '--list', 'expenses', '--yes', ...flags]
  await expenses.put('paint', paint)
  expect(await ok(...undo)).toMatchObject({ changed: 1 })
  expect(await losersOf(expenses, 'paint')).toEqual(saved)
  expect(await ok(...undo)).toMatchObject({ changed: 0 })
  await expenses.delete('paint')
  expect(await ok(...undo)).toMatchObject({ broughtBack: 1 })
  expect(await losersOf(expenses, 'paint')).toEqual(saved)
})

test('an undo brings the deleted photo of a losing value back', async () => {
  const { peer, ben, ok } = await bookWithDevice()
  const lost = await ben.files.add('photos', new Blob(['lost']))
  const shown = await ben.files.add('photos', new Blob(['shown']))
  await delivered(ben)
  const expenses = expensesOf(peer)
  await expenses.put('paint', paint)
  await editApart(expenses, 'paint', { photo: lost }, { photo: shown })
  await ok('backup', 'night')
  await Promise.all([expenses.delete('paint'), ben.files.delete(lost)])
  await delivered(ben)

  const undo = ['undo', 'night', '--list', 'expenses', '--yes']
  expect(await ok(...undo)).toMatchObject({ broughtBack: 1, files: 1 })
  const { value, losers } = await losersOf(expenses, 'paint')
  expect([value, losers.length]).toEqual([{ ...paint, photo: shown }, 1])
  expect(await (await ben.files.get(losers[0]?.value as FileReference)).text()).toBe('lost')
  expect(await ok(...undo)).toMatchObject({ changed: 0, files: 0 })
})

test("an app's backup keeps the conflicts", async () => {
  const { expenses, mesh, folder, ok } = await contested()
  const { conflicts } = await expenses.get('paint')
  await ok('backup', 'night')
  await mesh.stop()
  const data = join(folder, 'restored')
  expect((await runCommand(['restore', 'night', '--data', data], { folder })).code).toBe(0)
  const { peer } = (await backEnd({ data })).mesh
  expect((await expensesOf(peer).get('paint')).conflicts).toEqual(conflicts)
})

test("the backups of a ring's servers keep the conflicts", async () => {
  const [old, fresh] = [await ring(), await ring()]
  const expenses = expensesOf(old.peer)
  await expenses.put('paint', paint)
  await editApart(expenses, 'paint', { euros: 8 }, { euros: 88 })
  for (const [at, server] of old.servers.entries()) {
    const file = join(old.folder, `${at}.backup`)
    await server.ok('backup', file, '--without', 'partitions')
    await fresh.servers[at]?.ok('restore', file)
  }
  const { conflicts } = await expenses.get('paint')
  expect(conflicts?.euros).toMatchObject([{ value: 8, writer: old.peer.peerId }])
  await eventually(async () =>
    expect((await expensesOf(fresh.peer).get('paint')).conflicts).toEqual(conflicts)
  )
})

test('an entry that breaks its schema is exported with its issues, imported and undone', async () => {
  const { peer, folder, run, ok } = await book()
  const jobs = peer.collection('jobs', { of: record({ title: textType(), dueDate: textType() }) })
  const flags = ['--list', 'jobs:firm', '--model', join(import.meta.dirname, 'firm-model.ts')]
  const [old, job] = [jobs.in('firm'), { title: 'Boiler', dueDate: 'soon' }]
  await old.put('1', job)
  await ok('backup', 'night')
  await ok('export', 'jobs.jsonl', ...flags)
  const { issues, ...plain } = JSON.parse(
    await readFile(join(folder, 'jobs.jsonl'), 'utf8')
  ) as Record<string, unknown>
  expect([plain, issues]).toMatchObject([{ value: job }, [{ path: ['dueDate'] }]])

  await old.delete('1')
  const stdin = JSON.stringify(plain)
  expect((await run(['import', '-', '--any-team', ...flags], { stdin })).code).toBe(64)
  expect(await ok('import', 'jobs.jsonl', '--any-team', ...flags)).toMatchObject({ added: 1 })
  expect((await old.get('1')).value).toEqual(job)

  await old.put('1', { ...job, dueDate: '2027-03-01' })
  expect(await ok('undo', 'night', '--yes', ...flags)).toMatchObject({ changed: 1 })
  expect(await old.get('1')).toMatchObject({ value: job, values: [job] })
})
