/** A file goes when a page deletes it or its entry drops it, unless an entry still or again names it. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { FileTrash } from '../../../../src/app/erasure/file-trash.ts'
import { historyOfName } from '../../../../src/app/keys/history-names.ts'
import { reservedKeys } from '../../../../src/app/keys/reserved-keys.ts'
import type { TeamServer } from '../../../../src/app/members/types.ts'
import { hashOf } from '../../../../src/app/model/ids.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { openFiles, type FileReference } from '../../../../src/entry/nodejs-files.ts'
import { encrypted, map, moveEntry, record, register } from '../../../../src/entry/public.ts'
import { authorityOf, createKey, createPeer, issueTicket } from '../../../../src/entry/server.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { namesUnder } from '../../../../src/store/peer/operations/stored-names.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { reachableMembers, temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { backEnd, cluster, listening, smallRing } from '../server/app.ts'

const task = record({ photo: register<FileReference | null>(null) })
const model = defineModel({
  collections: {
    tasks: { of: task },
    logged: { of: task, history: true },
    archive: { of: task },
    albums: { of: map(register<FileReference | null>(null)) },
    secrets: { of: task, encrypted }
  },
  roles: {
    admin: {
      tasks: 'write',
      logged: 'write',
      archive: 'write',
      albums: 'write',
      secrets: 'write',
      members: 'manage'
    }
  },
  space: { teamBytesMax: 500_000 }
})

async function app(mayDelete?: 'nobody') {
  const key = createKey()
  const { mesh } = await backEnd({ model, key, startAnew: true, files: { mayDelete } } as never)
  await (mesh.teams as TeamServer | undefined)?.found('ada', 'Flat', { id: 'flat' })
  const { server, url } = await listening()
  mesh.attach(server)
  const storage = await temporaryFolder()
  const files = await openFiles({ storage, url: `${url}/mesh/files`, user: 'ada' })
  onTestFinished(() => files.close())
  const { tasks, logged, archive, albums } = collectionsOf(mesh.peer, model).team('flat')
  const unsent = () => files.uploads().snapshot().unsent
  const settled = () => until(() => unsent().every(({ refusal }) => refusal))
  const add = async (content: string) => {
    const file = await files.add(tasks.list, new Blob([content]))
    await settled()
    return file
  }
  const stored = async () =>
    new Set((await mesh.files.list(tasks.list)).files.map(({ path }) => path))
  const collections = checkedRules(model).model?.collections ?? new Map<never, never>()
  const { peer } = mesh
  const trash = new FileTrash({ peer, namesUnder, collections, files: mesh.files, mayDelete })
  const sweepOnDay = (day: number) => trash.sweep(Date.now() + day * 86_400_000)
  const marks = async () => (await peer.range(reservedKeys.fileTrash)).entries
  const addServer = () =>
    createPeer({
      ...smallRing,
      cluster,
      storage: join(storage, 'server'),
      join: `${url}/mesh`,
      listen: ['/ip4/127.0.0.1/tcp/0'],
      authority: authorityOf(key),
      ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'replica' })
    })
  const steps = { add, unsent, settled, stored, marks, sweepOnDay, addServer }
  return { mesh, files, tasks, logged, archive, albums, trash, ...steps }
}

const pathsOf = (...files: FileReference[]) => new Set(files.map(({ path }) => path))

test('a deleted file goes after 30 days, unless an entry or a conflict refers to it', async () => {
  const { files, tasks, archive, add, settled, stored, sweepOnDay } = await app()
  const [gone, back, lost, shown] = [
    await add('gone'),
    await add('back'),
    await add('lost'),
    await add('shown')
  ]
  const [moved, undeleted] = [await add('moved'), await add('undeleted')]
  for (const photo of [gone, back]) await tasks.put('1', { photo })
  await tasks.delete('1')
  await archive.in('2026').put('2', { photo: moved })
  await archive.put('3', { photo: null })
  await editApart(archive, '3', { photo: lost }, { photo: shown })
  for (const file of [gone, back, lost, shown, moved]) await files.delete(file)
  await settled()

  await sweepOnDay(29)
  expect((await stored()).size).toBe(6)
  await tasks.put('1', { photo: back })
  await sweepOnDay(31)
  const kept = new Set([back, lost, shown, moved, undeleted].map(({ path }) => path))
  expect(await stored()).toEqual(kept)
  expect(await (await files.get(back)).text()).toBe('back')

  await sweepOnDay(62)
  expect(await stored()).toEqual(kept)
})

test('the file of a deleted entry goes by itself, and so does a replaced one', async () => {
  const { tasks, archive, albums, add, stored, marks, sweepOnDay } = await app()
  const [deleted, replaced, shown] = [await add('deleted'), await add('old'), await add('shown')]
  const [removed, neverNamed] = [await add('removed'), await add('in a table of the app')]
  await tasks.put('1', { photo: deleted })
  await tasks.delete('1')
  for (const photo of [replaced, shown]) await archive.put('2', { photo })
  await albums.put('3', { [removed.path]: removed, [shown.path]: shown })
  await albums.update('3', () => ({ [shown.path]: shown }))
  await until(async () => (await marks()).length === 3)

  await sweepOnDay(29)
  expect((await stored()).size).toBe(5)
  await sweepOnDay(38)
  expect(await stored()).toEqual(pathsOf(shown, neverNamed))
  expect(await marks()).toEqual([])
})

test('a dropped file stays while any entry names it, and goes after the last', async () => {
  const { mesh, tasks, archive, add, stored, marks, sweepOnDay } = await app()
  const [back, lost, shown] = [await add('back'), await add('lost'), await add('shown')]
  const [moved, lent] = [await add('moved'), await add('lent')]
  for (const photo of [back, lost, shown, lent, back]) await tasks.put('1', { photo })
  await archive.put('2', { photo: null })
  await editApart(archive, '2', { photo: lost }, { photo: shown })
  await archive.put('3', { photo: moved })
  await moveEntry(archive, '3', { to: archive.in('2026') })
  // Only a back end that bypasses the model can give another team's entry this reference.
  const elsewhere = mesh.peer.collection('tasks', { of: task }).in('firm')
  await elsewhere.put('4', { photo: lent })
  // Two of the marks are from the writes by which `editApart` makes its conflict.
  await until(async () => (await marks()).length === 7)
  await sweepOnDay(38)
  expect((await stored()).size).toBe(5)

  await archive.delete('2')
  await archive.in('2026').delete('3')
  await until(async () => (await marks()).length === 3)
  await sweepOnDay(38)
  expect(await stored()).toEqual(pathsOf(back, lent))
})

test('a replaced file stays while a history shows it, and goes after that', async () => {
  const { mesh, logged, add, stored, sweepOnDay } = await app()
  const [old, shown] = [await add('old'), await add('shown')]
  for (const photo of [old, shown]) await logged.put('1', { photo })
  await sweepOnDay(40)
  expect(await stored()).toEqual(pathsOf(old, shown))
  const history = historyOfName(logged.list)
  for (const { item, context } of (await mesh.peer.range(history)).entries)
    await mesh.peer.delete([history, item], context)
  await sweepOnDay(80)
  expect(await stored()).toEqual(pathsOf(shown))
})

test('the 30 days count from the last entry that has dropped a file', async () => {
  const { mesh, tasks, add, stored, marks, sweepOnDay } = await app()
  const photo = await add('shared')
  // These bytes are stored, so every later release must read them.
  const id = `${hashOf('ada')}-${hashOf(photo.path)}-0`
  const mark = `{"path":"${photo.path}","deletedAt":1000,"droppedBy":"edit"}`
  await mesh.peer.put([reservedKeys.fileTrash, id], null, mark)
  await tasks.put('1', { photo })
  await tasks.delete('1')
  await until(async () => (await marks()).length === 2)
  await sweepOnDay(29)
  expect(await stored()).toEqual(pathsOf(photo))
  // A mark that stayed due would make each sweep search all lists.
  expect(await marks()).toHaveLength(1)
  await sweepOnDay(38)
  expect(await stored()).toEqual(pathsOf())
  expect(await marks()).toEqual([])
})

test("an entry cannot drop another team's file", async () => {
  const { mesh, tasks, add, stored, marks, sweepOnDay } = await app()
  const [foreign, own] = [await add('foreign'), await add('own')]
  const elsewhere = mesh.peer.collection('tasks', { of: task }).in('firm')
  for (const photo of [foreign, null]) await elsewhere.put('1', { photo })
  for (const photo of [own, null]) await tasks.put('1', { photo })
  await until(async () => (await marks()).length > 0)
  await sweepOnDay(38)
  expect(await stored()).toEqual(pathsOf(foreign))
})

test('a dropped file stays in a team with an encrypted entry, unless it is deleted', async () => {
  const { mesh, files, tasks, add, settled, stored, marks, sweepOnDay } = await app()
  const [dropped, deleted] = [await add('dropped'), await add('deleted')]
  await mesh.peer.put(['secrets:flat', '1'], null, crypto.getRandomValues(new Uint8Array(64)))
  for (const photo of [dropped, deleted, null]) await tasks.put('1', { photo })
  await files.delete(deleted)
  await settled()
  await until(async () => (await marks()).length === 3)
  await sweepOnDay(38)
  expect(await stored()).toEqual(pathsOf(dropped))
})

test('a dropped file stays while the lists have no majority', async () => {
  const { mesh, tasks, add, stored, marks, sweepOnDay, addServer } = await app()
  const photo = await add('dropped')
  for (const each of [photo, null]) await tasks.put('1', { photo: each })
  await until(async () => (await marks()).length === 1)
  const other = await addServer()
  onTestFinished(() => other.stop())
  await until(() => [other, mesh.peer].every(one => reachableMembers(one) === 2))
  await until(() => mesh.peer.ring().owners.every(owners => owners.length === 2))
  await other.stop()
  await expect(sweepOnDay(38)).rejects.toMatchObject({ class: 'QuorumError' })
  expect(await stored()).toEqual(pathsOf(photo))
})

test("with mayDelete: 'nobody', a dropped file stays", async () => {
  const { tasks, add, stored, marks, sweepOnDay } = await app('nobody')
  const photo = await add('receipt')
  await tasks.put('1', { photo })
  await tasks.delete('1')
  await until(async () => (await marks()).length === 1)
  await sweepOnDay(38)
  expect(await stored()).toEqual(pathsOf(photo))
})

test("an entry's delete frees the space of its file at once, and a move does not", async () => {
  const { files, archive, add, unsent, marks } = await app()
  const large = 'x'.repeat(300_000)
  await archive.put('1', { photo: await add(large) })
  await moveEntry(archive, '1', { to: archive.in('2026') })
  await until(async () => (await marks()).length === 1)
  const refused = await add(large)
  expect(unsent()).toMatchObject([{ refusal: { code: 'ERR_QUOTA' } }])
  await files.discard(refused)

  await archive.in('2026').delete('1')
  await until(async () => (await marks()).length === 2)
  await add(large)
  expect(unsent()).toEqual([])
})

test("a delete frees space at once, up to one quota, and the back end's is final", async () => {
  const { mesh, files, add, unsent, settled, stored } = await app()
  const large = 'x'.repeat(300_000)
  const [first, second] = [await add(large), await add(large)]
  expect(unsent()).toMatchObject([{ path: second.path, refusal: { code: 'ERR_QUOTA' } }])
  await files.delete(first)
  await until(() => unsent().length === 0)
  expect(await stored()).toEqual(new Set([first.path, second.path]))

  await files.delete(second)
  await settled()
  await add(large)
  expect(unsent()).toMatchObject([{ refusal: { code: 'ERR_QUOTA' } }])
  await mesh.files.delete(first)
  expect(await stored()).toEqual(new Set([second.path]))
})

test("a user's erasure does not wait for her deleted files, also in a team that stays", async () => {
  const { mesh, files, tasks, add, settled, stored } = await app()
  await (mesh.teams as TeamServer | undefined)?.add('flat', 'ben', 'admin')
  const [deleted, photo] = [await add('deleted'), await add('shown')]
  await tasks.put('1', { photo })
  for (const file of [deleted, photo]) await files.delete(file)
  await settled()
  await mesh.users.erase('ada')
  expect(await stored()).toEqual(new Set([photo.path]))
  expect((await mesh.peer.range(reservedKeys.fileTrash)).entries).toEqual([])
})

test('a mark that 0.11.0 has stored is found by its user, and is due after 30 days', async () => {
  const { mesh, trash } = await app()
  await mesh.peer.put(
    ['@file-trash.1', '7mahrr15t5yuikhy9ql-4g6abnqsdg4lfiptitu'],
    null,
    '{"path":"ada/tasks_3aflat/b586989d2c98018061a471049cb484f0","deletedAt":1799502135480}'
  )
  const dueMs = 1_799_502_135_480 + 30 * 86_400_000
  await trash.sweep(dueMs - 1)
  expect(await trash.pathsOf('ada')).toEqual(['ada/tasks_3aflat/b586989d2c98018061a471049cb484f0'])
  await trash.sweep(dueMs)
  expect(await trash.pathsOf('ada')).toEqual([])
})
