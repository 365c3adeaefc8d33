/** A file gets into the trash also if only a device has seen an entry refer to it. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Mark } from '../../../../src/app/erasure/file-marks.ts'
import { FileTrash } from '../../../../src/app/erasure/file-trash.ts'
import { reservedKeys } from '../../../../src/app/keys/reserved-keys.ts'
import type { TeamServer } from '../../../../src/app/members/types.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { openFiles, type FileReference } from '../../../../src/entry/nodejs-files.ts'
import { moveEntry, record, register } from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { openNodejsDevice } from '../../../../src/files/nodejs-device.ts'
import { namesUnder } from '../../../../src/store/peer/operations/stored-names.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { backEnd, browserAt, listening } from '../server/app.ts'

const task = record({ scan: register<FileReference | null>(null) })
const model = defineModel({
  collections: { tasks: { of: task }, notices: { of: task } },
  roles: { admin: { tasks: 'write', notices: 'read', members: 'manage' } }
})

async function app(options: { files?: { mayDelete: 'nobody' }; model?: undefined } = {}) {
  const grants = [{ prefix: 'tasks', read: true, write: true }]
  const login = () => ({ user: 'ada', ...('model' in options && { grants }) })
  const { mesh } = await backEnd({ model, login, startAnew: true, ...options } as never)
  await (mesh.teams as TeamServer | undefined)?.found('ada', 'Flat', { id: 'flat' })
  const { server, url } = await listening()
  mesh.attach(server)
  const folder = await temporaryFolder()
  const openSession = await browserAt(url, folder)
  const open = async () => {
    const session = await openSession()
    const { peer, files } = session
    const tasks = peer.collection('tasks', { of: task }).in('flat')
    const add = (content: string) => files.add(tasks.list, new Blob([content]))
    const uploaded = () => until(() => files.uploads().snapshot().unsent.length === 0)
    await tasks.entries()
    return { session, peer, files, tasks, add, uploaded }
  }
  const notes = async () =>
    (await (await openNodejsDevice(join(folder, 'files'))).rows()).filter(
      ({ kind }) => kind === 'note'
    )
  // A row may be removed while the folder is read.
  const untilNotes = (count: number) =>
    until(async () => (await notes().catch(() => undefined))?.length === count)
  const marks = async () =>
    (await mesh.peer.range(reservedKeys.fileTrash)).entries
      .map(({ texts }) => JSON.parse(texts[0] ?? '') as Mark)
      .filter(({ droppedBy }) => droppedBy !== 'move')
  const collections = checkedRules(model).model?.collections ?? new Map<never, never>()
  const trash = new FileTrash({ peer: mesh.peer, namesUnder, collections, files: mesh.files })
  const storedOnDay = async (day: number) => {
    await trash.sweep(Date.now() + day * 86_400_000)
    return new Set((await mesh.files.list('tasks:flat')).files.map(({ path }) => path))
  }
  return { mesh, url, open, untilNotes, marks, storedOnDay }
}

const pathsOf = (...files: FileReference[]) => new Set(files.map(({ path }) => path))

test('a file that is replaced offline goes, as does that of an entry deleted offline', async () => {
  const { open, untilNotes, marks, storedOnDay } = await app()
  const { peer, tasks, add, uploaded } = await open()
  const early = await add('uploaded before')
  await uploaded()
  peer.cutNetwork(true)
  const [wrong, right] = [await add('wrong'), await add('right')]
  const [batched, moved] = [await add('batched'), await add('moved')]
  const neverNamed = await add('in a table of the app')
  await tasks.put('1', { scan: wrong })
  await tasks.update('1', () => ({ scan: right }))
  await tasks.put('2', { scan: early })
  await tasks.delete('2')
  await peer.batch(batch => batch.put(tasks, '3', { scan: batched }))
  await tasks.put('3', { scan: null })
  await tasks.put('4', { scan: moved })
  await moveEntry(tasks, '4', { to: tasks.in('done') })
  peer.cutNetwork(false)
  await until(async () => (await marks()).length >= 3)
  await untilNotes(0)
  await uploaded()

  expect((await marks()).map(({ droppedBy }) => droppedBy)).toEqual(['edit', 'edit', 'edit'])
  expect((await storedOnDay(29)).size).toBe(6)
  expect(await storedOnDay(38)).toEqual(pathsOf(right, moved, neverNamed))
})

test('a reload between the steps changes nothing', async () => {
  const { open, untilNotes, marks, storedOnDay } = await app()
  let page = await open()
  const reload = async () => {
    await page.session.close()
    page = await open()
  }
  const [wrong, right] = [await page.add('wrong'), await page.add('right')]
  await reload()
  page.peer.cutNetwork(true)
  for (const scan of [wrong, right]) await page.tasks.put('1', { scan })
  await reload()
  await until(async () => (await marks()).length > 0)
  await untilNotes(0)
  await page.uploaded()
  expect(await storedOnDay(38)).toEqual(pathsOf(right))
})

test('the file of a refused write stays, until that write is discarded', async () => {
  const { open, untilNotes, marks, storedOnDay } = await app()
  const { session, peer, files, add, uploaded } = await open()
  const scan = await add('refused')
  await uploaded()
  // The files miss this write, as when a page ends before its call does.
  await files.close()
  peer.cutNetwork(true)
  await peer.put(['tasks:flat', '2'], null, JSON.stringify({ scan }))
  peer.cutNetwork(false)
  await until(() => peer.refused().snapshot().length === 1)
  await session.close()

  const page = await open()
  await untilNotes(1)
  expect(await storedOnDay(38)).toEqual(pathsOf(scan))
  await until(() => page.peer.refused().snapshot().length === 1)
  await page.peer.refused().snapshot()[0]?.discard()
  await until(async () => (await marks()).length === 1)
  expect(await storedOnDay(38)).toEqual(pathsOf())
})

test.each([
  ['without a model', { model: undefined }],
  ["with mayDelete: 'nobody'", { files: { mayDelete: 'nobody' } }]
] as const)('a server %s keeps the file, and the page has no problem', async (_, options) => {
  const { open, untilNotes, marks, storedOnDay } = await app(options)
  const { session, peer, tasks, add, uploaded } = await open()
  const wrong = await add('wrong')
  peer.cutNetwork(true)
  for (const scan of [wrong, null]) await tasks.put('1', { scan })
  await untilNotes(1)
  peer.cutNetwork(false)
  await untilNotes(0)
  await uploaded()
  await until(() => session.sync().snapshot() === 'on the server')
  expect(await marks()).toEqual([])
  expect(await storedOnDay(38)).toEqual(pathsOf(wrong))
})

test('a sign-out right after the reconnection is not refused, and leaves the mark', async () => {
  const { open, marks } = await app()
  const { peer, tasks, add, uploaded } = await open()
  const wrong = await add('wrong')
  await uploaded()
  peer.cutNetwork(true)
  for (const scan of [wrong, null]) await tasks.put('1', { scan })
  peer.cutNetwork(false)
  await peer.sent()
  await peer.forget()
  expect(await marks()).toMatchObject([{ path: wrong.path }])
})

test('only an own file gets a mark, by a list of its team, with the right to add it', async () => {
  const { mesh, url, marks } = await app()
  const storage = await temporaryFolder()
  const files = await openFiles({ storage, url: `${url}/mesh/files`, user: 'ada', peer: null })
  onTestFinished(() => files.close())
  const { tasks, notices } = collectionsOf(mesh.peer, model).team('flat')
  const { path } = await files.add(tasks.list, new Blob(['scan']))
  const report = async (file: string, list: string) => {
    const query = new URLSearchParams({ state: '', user: 'ada', droppedFrom: list })
    return (await fetch(`${url}/mesh/files/${file}?${query}`, { method: 'POST' })).status
  }
  expect(await report(path.replace('ada', 'ben'), tasks.list)).toBe(403)
  expect(await report(path.replace('tasks', 'notices'), notices.list)).toBe(200)
  for (const list of ['tasks:firm', 'unknown:flat', reservedKeys.actions, ''])
    expect(await report(path, list)).toBe(200)
  expect(await marks()).toEqual([])
  for (const list of [tasks.list, tasks.list]) await report(path, list)
  expect(await marks()).toMatchObject([{ path, droppedBy: 'edit' }])
})
