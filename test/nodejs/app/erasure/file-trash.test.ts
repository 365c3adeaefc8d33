/** A page's delete of a file destroys nothing that an entry still or again refers to. */
import { expect, onTestFinished, test } from 'vitest'
import { FileTrash } from '../../../../src/app/erasure/file-trash.ts'
import { reservedKeys } from '../../../../src/app/keys/reserved-keys.ts'
import type { TeamServer } from '../../../../src/app/members/types.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { openFiles, type FileReference } from '../../../../src/entry/nodejs-files.ts'
import { record, register } from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { namesUnder } from '../../../../src/store/peer/operations/stored-names.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { backEnd, listening } from '../server/app.ts'

const task = record({ photo: register<FileReference | null>(null) })
const model = defineModel({
  collections: { tasks: { of: task, history: true }, archive: { of: task } },
  roles: { admin: { tasks: 'write', archive: 'write', members: 'manage' } },
  space: { teamBytesMax: 500_000 }
})

async function app() {
  const { mesh } = await backEnd({ model } as never)
  await (mesh.teams as TeamServer | undefined)?.found('ada', 'Flat', { id: 'flat' })
  const { server, url } = await listening()
  mesh.attach(server)
  const storage = await temporaryFolder()
  const files = await openFiles({ storage, url: `${url}/mesh/files`, user: 'ada' })
  onTestFinished(() => files.close())
  const { tasks, archive } = collectionsOf(mesh.peer, model).team('flat')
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
  const trash = new FileTrash({ peer: mesh.peer, namesUnder, collections, files: mesh.files })
  const sweepOnDay = (day: number) => trash.sweep(Date.now() + day * 86_400_000)
  return { mesh, files, tasks, archive, add, unsent, settled, stored, trash, sweepOnDay }
}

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

  // The sweep has called that delete off, so the file now stays like any other.
  await tasks.delete('1')
  await sweepOnDay(62)
  expect(await stored()).toEqual(kept)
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
