/** Erasing Ada takes all that is hers, and nothing of the user `ada/work`. */
import { expect, onTestFinished, test } from 'vitest'
import { Doc } from 'yjs'
import type { TeamServer } from '../../../../src/app/members/types.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { text } from '../../../../src/entry/public.ts'
import type { ServerOptions } from '../../../../src/entry/server.ts'
import { defineModel, userGroup } from '../../../../src/entry/teams.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { sent } from '../files/file-server.ts'
import { backEnd, listening } from '../server/app.ts'

/** The files are Ben's uploads, so that only their group says whose they are. */
async function app(options: Partial<ServerOptions<unknown>>) {
  const grants = [{ prefix: 'seed', read: true, write: true }]
  const { mesh } = await backEnd({ login: () => ({ user: 'ben', grants }), ...options })
  const { server, url } = await listening()
  mesh.attach(server)
  const storage = await temporaryFolder()
  const files = await openFiles({ storage, url: `${url}/mesh/files`, user: 'ben' })
  onTestFinished(() => files.close())
  const photo = await files.add('seed', new Blob(['photo']))
  await sent(files)
  const fill = async (list: string) => {
    await mesh.peer.put([list, 'a'], null, 'Tea')
    await mesh.files.copy(photo, list)
  }
  const countsOf = async (list: string) => [
    (await mesh.peer.range(list)).entries.length,
    (await mesh.files.list(list)).files.length
  ]
  return { mesh, fill, countsOf }
}

test("onErase's eraseGroup ends at a slash in a name, as a grant does", async () => {
  const { mesh, fill, countsOf } = await app({
    onErase: (user, { eraseGroup }) => eraseGroup(`photos:${user}`)
  })
  const lists = ['photos:ada', 'photos:ada:trips', 'photos:ada/work', 'photos:ada/work:trips']
  const textOf = async (list: string, typed = '') => {
    const doc = new Doc()
    const synced = syncDoc(mesh.peer, [list, 'b'], doc)
    await synced.loaded
    doc.getText().insert(0, typed)
    await synced.saved()
    await synced.stop()
    return doc.getText().toJSON()
  }
  for (const list of lists) await Promise.all([fill(list), textOf(list, 'Dear')])
  await mesh.users.erase('ada')
  const left = lists.map(async list => [...(await countsOf(list)), await textOf(list)])
  const [gone, kept] = [
    [0, 0, ''],
    [2, 1, 'Dear']
  ]
  expect(await Promise.all(left)).toEqual([gone, gone, kept, kept])
})

test("a model's scopes have no slash, so what follows one is erased with its owner", async () => {
  const model = defineModel({
    collections: { jobs: { of: text() }, drafts: { of: text() } },
    private: { drafts: 'write' },
    roles: { admin: { jobs: 'write', members: 'manage' } }
  })
  const { mesh, fill, countsOf } = await app({ model } as never)
  await (mesh.teams as TeamServer | undefined)?.found('ada', 'Acme', { id: 'acme' })
  const lists = ['jobs:acme/photos', 'drafts:ada/old', `drafts:${userGroup('ada/work')}`]
  for (const list of lists) await fill(list)
  await mesh.users.erase('ada')
  expect(await Promise.all(lists.map(countsOf))).toEqual([
    [0, 0],
    [0, 0],
    [1, 1]
  ])
})
