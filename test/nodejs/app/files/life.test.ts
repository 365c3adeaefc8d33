/** Reading, deleting, listing and copying files, on the server and on devices. */
import { cpSync, globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { folderStorage } from '../../../../src/entry/files-server.ts'
import type { FileReference, Files } from '../../../../src/entry/nodejs-files.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'
import { serveOn, storages, stopBuckets } from './buckets.ts'
import { areEqual, blobOf, code, refusal, sent, serve } from './file-server.ts'

afterAll(stopBuckets)

const deleted = { code: 'ERR_NOT_FOUND', details: { isDeleted: true } }
const kinds = (files: Files) =>
  files
    .uploads()
    .snapshot()
    .unsent.map(({ kind }) => kind)

function shown(files: Files, file: FileReference): (state: string) => Promise<unknown> {
  const view = files.live(file)
  onTestFinished(view.subscribe(() => {}))
  return state => until(() => view.snapshot().state === state)
}

describe.each(storages)('with %s', kind => {
  test('the back end reads a file, and only by its true reference', async () => {
    const { handle, open } = await serveOn(kind)
    const [ada, blob] = [await open('ada'), new Blob([blobOf(1000)], { type: 'image/png' })]
    const photo = await ada.add('board:1', blob)
    const secret = await ada.add('board:1', blob, { encrypt: true })
    const empty = await ada.add('board:1', new Blob([]))
    await sent(ada)
    for (const file of [photo, secret])
      expect(await areEqual(await handle.get(file), blob)).toBe(true)
    expect((await handle.get(photo)).type).toBe('image/png')
    expect((await handle.get(empty)).size).toBe(0)

    for (const [changed, expected] of [
      [{ size: 1 }, 'ERR_VALUE_MALFORMED'],
      [{ hash: empty.hash }, 'ERR_VALUE_MALFORMED'],
      [{ path: 'photo.png' }, 'ERR_VALUE_TYPE'],
      [{ path: photo.path.replace('ada', 'bob') }, 'ERR_NOT_FOUND']
    ] as const)
      await expect(handle.get({ ...photo, ...changed })).rejects.toMatchObject(code(expected))
    await handle.delete(photo)
    await expect(handle.get(photo)).rejects.toMatchObject(deleted)
  })

  test('the back end serves a file without a login, never as a page, and to no cache', async () => {
    const { handle, open } = await serveOn(kind)
    const ada = await open('ada')
    const note = await ada.add('board:1', new Blob(['Boiler, 1987'], { type: 'text/plain' }))
    await sent(ada)
    const ask = (changed: Partial<FileReference>, init?: RequestInit): Promise<Response> =>
      handle.serve(new Request('http://localhost/link', init), { ...note, ...changed })
    expect(await (await ask({})).text()).toBe('Boiler, 1987')
    expect(await (await ask({}, { headers: { range: 'bytes=8-' } })).text()).toBe('1987')
    const { headers } = await ask({ type: 'text/html' }, { method: 'HEAD' })
    expect(Object.fromEntries(headers)).toMatchObject({
      'content-type': 'application/octet-stream',
      'content-disposition': 'attachment',
      'x-content-type-options': 'nosniff',
      'cache-control': 'private, no-store, no-transform'
    })

    expect((await ask({ key: note.hash })).status).toBe(400)
    expect((await ask({ path: 'photo.png' })).status).toBe(422)
    expect((await ask({ path: note.path.replace('ada', 'bob') })).status).toBe(404)
    await handle.delete(note)
    expect((await ask({})).status).toBe(410)
  })

  test('a delete waits offline and over a restart, and other devices drop their copies', async () => {
    const { root, state, storage, open } = await serveOn(kind)
    const [first, bob] = [await open('ada'), await open('bob')]
    const photo = await first.add('board:1', blobOf(1000))
    await bob.keep(photo)
    state.away.add('ada')
    const atAda = shown(first, photo)
    await atAda('ready')
    await first.delete(photo)
    await atAda('deleted')
    await expect(first.forget()).rejects.toMatchObject(code('ERR_UNSENT_WRITES'))
    await first.close()
    const ada = await open('ada')
    expect(kinds(ada)).toEqual(['delete'])
    await expect(ada.get(photo)).rejects.toMatchObject(deleted)
    state.away.clear()
    await sent(ada)
    expect(await storage.has(photo.path)).toBe(false)

    await shown(bob, photo)('deleted')
    await until(() => globSync(join(root, 'bob/blobs/*')).length === 0)
    await expect((await open('cyd')).keep(photo)).rejects.toMatchObject(deleted)
  })

  test('a deleted file frees its room at once, and a file that lacked that room follows', async () => {
    const { handle, open } = await serveOn(kind, { userBytesMax: 250_000 })
    const ada = await open('ada')
    const add = () => ada.add('board:1', blobOf(200_000))
    const [first] = [await add(), await add()]
    expect(await refusal(ada)).toMatchObject(code('ERR_QUOTA'))
    await ada.delete(first)
    await sent(ada)
    const { files } = await handle.list('board:1')
    expect(files).toHaveLength(1)
    await handle.delete(files[0] ?? expect.unreachable())
    await add()
    await sent(ada)
  })

  test('a deleted file is not sent again, nor for the first time', async () => {
    const { state, handle, storage, open } = await serveOn(kind)
    const first = await open('ada')
    const [one, ofGroup] = [
      await first.add('board:1', blobOf(9)),
      await first.add('board:2', blobOf(9))
    ]
    await sent(first)
    state.away.add('ada')
    const late = await first.add('board:1', blobOf(9))
    await first.close()
    await Promise.all([handle.delete(one), handle.delete(late), handle.deleteGroup('board:2')])
    state.away.clear()
    const ada = await open('ada')
    await sent(ada)
    await ada.forget()
    for (const { path } of [one, ofGroup, late]) expect(await storage.has(path)).toBe(false)
  })

  test('a group is listed in pages, and is deleted with or without its subgroups', async () => {
    const { handle, open } = await serveOn(kind)
    const paths = new Map<string, string[]>()
    const before = Date.now() - 60_000
    for (const user of ['ada', 'ada-b', 'bob']) {
      const files = await open(user)
      for (const group of ['board:4', 'board:4', 'board:4/a', 'board:4:b', 'board:42'])
        paths.set(group, [...(paths.get(group) ?? []), (await files.add(group, blobOf(10))).path])
      await sent(files)
    }
    const listed = async (subgroups: boolean): Promise<string[]> => {
      const all = []
      let after: string | undefined
      do {
        const page = await handle.list('board:4', { subgroups, after, limit: 2 })
        expect(page.files.length).toBeLessThanOrEqual(2)
        for (const file of page.files)
          expect([file.bytes, file.storedAt > before]).toEqual([10, true])
        all.push(...page.files.map(({ path }) => path))
        after = page.next
      } while (after !== undefined)
      return all
    }
    const of = (...groups: string[]) => groups.flatMap(group => paths.get(group) ?? []).sort()
    expect(await listed(false)).toEqual(of('board:4'))
    expect(await listed(true)).toEqual(of('board:4', 'board:4:b'))
    expect(await handle.deleteGroup('board:4')).toEqual({ files: 6, bytes: 60 })
    const ofOneGroup = { files: 3, bytes: 30 }
    expect(await handle.deleteGroup('board:4', { subgroups: true })).toEqual(ofOneGroup)
    expect(await listed(true)).toEqual([])
    expect((await handle.list('board:4/a')).files).toHaveLength(3)
    const all = { subgroups: true, pastSlash: true }
    expect(await handle.deleteGroup('board:4', all)).toEqual(ofOneGroup)
    expect((await handle.list('board:42')).files).toHaveLength(3)
  })

  test('a photo is moved offline, twice, and none of its bytes pass through the device', async () => {
    const { state, front, storage, open } = await serveOn(kind, { mayDelete: 'writers' })
    const [ada, bob, blob] = [await open('ada'), await open('bob'), blobOf(100_000)]
    const photo = await ada.add('board:1', blob, { encrypt: true })
    await sent(ada)
    state.away.add('bob')
    const [between] = await Promise.all([bob.copy(photo, 'board:2'), bob.delete(photo)])
    const moved = await bob.copy(between, 'board:3')
    await bob.delete(between)
    let bodyBytes = 0
    front.before = ({ headers }, _response, next) => {
      bodyBytes += Number(headers['content-length'] ?? 0)
      next()
    }
    state.away.clear()
    await sent(bob)
    expect(bodyBytes).toBe(0)
    expect([await storage.has(photo.path), await storage.has(between.path)]).toEqual([false, false])
    expect(await areEqual(await ada.get(moved), blob)).toBe(true)
  })

  test('the server copies a file, and the copy outlasts its source', async () => {
    const { handle, open } = await serveOn(kind)
    const [ada, blob] = [await open('ada'), blobOf(1000)]
    const photo = await ada.add('board:1', blob)
    await sent(ada)
    const copy = await handle.copy(photo, 'board:2')
    await handle.delete(photo)
    expect(await areEqual(await (await open('bob')).get(copy), blob)).toBe(true)
    await expect(handle.copy(photo, 'board:2')).rejects.toMatchObject(deleted)
  })
})

test.each([
  ['owner', [false, true]],
  ['writers', [false, false]],
  ['nobody', [true, true]]
] as const)('mayDelete: %s', async (mayDelete, stay) => {
  const { open, stored } = await serve({ mayDelete })
  const [ada, bob] = [await open('ada'), await open('bob')]
  const photos = [await ada.add('board:1', blobOf(10)), await bob.add('board:1', blobOf(10))]
  await Promise.all([sent(ada), sent(bob)])
  for (const photo of photos) await ada.delete(photo)
  await until(() =>
    ada
      .uploads()
      .snapshot()
      .unsent.every(({ refusal }) => refusal !== undefined)
  )
  expect(photos.map(({ path }) => stored().some(file => file.endsWith(path)))).toEqual(stay)
  for (const file of ada.uploads().snapshot().unsent) {
    expect(file.refusal?.message).toContain('mayDelete')
    await shown(ada, photos.find(({ path }) => path === file.path) ?? expect.unreachable())('ready')
    await ada.discard(file)
  }
  expect(kinds(ada)).toEqual([])
})

test('a copy needs both grants, and a file that was refused can be deleted without one', async () => {
  const grants = [
    { prefix: 'board:1', write: true },
    { prefix: 'board:2', read: true, write: true }
  ]
  const { open, stored } = await serve({ login: () => ({ user: 'ada', grants }) })
  const ada = await open('ada', { cacheBytesMax: 0 })
  const [hidden, own] = [await ada.add('board:1', blobOf(9)), await ada.add('board:2', blobOf(9))]
  await sent(ada)
  await Promise.all([ada.discard(hidden), ada.discard(own)])
  const refused = [
    () => ada.copy(hidden, 'board:2'),
    () => ada.copy(own, 'board:3'),
    () => ada.add('board:3', blobOf(9))
  ]
  for (const work of refused) {
    const file = await work()
    expect(await refusal(ada)).toMatchObject(code('ERR_FORBIDDEN'))
    await ada.delete(file)
    await sent(ada)
  }
  expect(stored()).toHaveLength(2)
})

test('a move whose copy is refused deletes nothing, and goes on after a new login', async () => {
  const [{ state, open, stored }, testing] = await Promise.all([serve(), testCluster()])
  onTestFinished(() => testing.stop())
  const peer = await testing.device({ grants: [{ prefix: 'board', read: true }] })
  const ada = await open('ada', { peer })
  const photo = await ada.add('board:1', blobOf(10))
  await sent(ada)
  await ada.discard(photo)

  const givenUp = await ada.copy(photo, 'other')
  await ada.delete(photo)
  await refusal(ada)
  await expect(peer.forget({ checkOnly: true })).rejects.toMatchObject({ details: { files: 2 } })
  await ada.discard(givenUp)
  expect([kinds(ada), stored().length]).toEqual([[], 1])

  state.mayWrite = false
  const moved = await ada.copy(photo, 'board:2')
  await ada.delete(photo)
  await refusal(ada)
  state.mayWrite = true
  await testing.setGrants(peer, [{ prefix: 'board', read: true, write: true }])
  await sent(ada)
  expect(stored()).toEqual([expect.stringContaining(moved.path)])
})

test('a refused delete is sent after a new login, and what follows a delete can wait for it', async () => {
  const [{ state, open, stored }, testing] = await Promise.all([serve(), testCluster()])
  onTestFinished(() => testing.stop())
  const peer = await testing.device({ grants: [{ prefix: 'board', read: true }] })
  const ada = await open('ada', { peer })
  const [one, other] = [await ada.add('board:1', blobOf(9)), await ada.add('board:1', blobOf(9))]
  await sent(ada)
  const [part] = peer.parts().snapshot()
  await ada.delete(one)
  await part?.sent?.(new AbortController().signal)
  expect(stored()).toHaveLength(1)

  state.mayWrite = false
  await ada.delete(other)
  await refusal(ada)
  expect(part?.work.snapshot()).toMatchObject({
    state: 'refused',
    problems: [{ file: { kind: 'delete' }, reason: expect.stringContaining('not deleted') }]
  })
  state.mayWrite = true
  await testing.setGrants(peer, [{ prefix: 'board', read: true, write: true }])
  await sent(ada)
  expect(stored()).toEqual([])
})

test('work keeps its order, and is sent, when the clock is put back by a year', async () => {
  const { state, open, stored } = await serve()
  state.away.add('ada')
  const first = await open('ada')
  const [photo, other] = [await first.add('board', blobOf(9)), await first.add('board', blobOf(9))]
  await first.close()
  const nowMs = Date.now()
  const now = vi.spyOn(Date, 'now').mockImplementation(() => nowMs - 365 * 86_400_000)
  onTestFinished(() => now.mockRestore())
  const ada = await open('ada')
  await ada.copy(photo, 'board:2')
  await ada.delete(other)
  expect(kinds(ada)).toEqual(['upload', 'copy', 'delete'])
  state.away.clear()
  await sent(ada)
  expect([stored().length, state.uploadedBytes]).toEqual([2, 9])
})

test('a copy waits for a source that is not uploaded yet, and holds up no other file', async () => {
  const { state, open, stored } = await serve()
  state.away.add('ada')
  const [ada, bob, blob] = [await open('ada'), await open('bob'), blobOf(10)]
  const copy = await bob.copy(await ada.add('board:1', blob), 'board:2')
  await bob.add('board:2', blobOf(10))
  await until(() => kinds(bob).length === 1)
  expect([kinds(bob), stored().length]).toEqual([['copy'], 1])
  state.away.clear()
  await sent(bob)
  expect(await areEqual(await ada.get(copy), blob)).toBe(true)
})

test('an unsent photo that is moved is shown at once, and is uploaded once', async () => {
  const { state, open, stored } = await serve()
  state.away.add('ada')
  const [ada, blob] = [await open('ada'), blobOf(1000)]
  const photo = await ada.add('board:1', blob)
  const moved = await ada.copy(photo, 'board:2')
  await ada.delete(photo)
  expect(await areEqual(await ada.get(moved), blob)).toBe(true)
  state.away.clear()
  await sent(ada)
  expect([stored(), state.uploadedBytes]).toEqual([[expect.stringContaining(moved.path)], 1000])
})

test.each([
  ['was never uploaded', false, []],
  ['was never uploaded, and has moved before', false, ['board:2']],
  ['has moved before', true, ['board:2', 'board:3']]
])('a refused move that is given up leaves a photo that %s', async (_story, isUploaded, groups) => {
  const { state, open, stored } = await serve()
  const [ada, blob] = [await open('ada'), blobOf(1000)]
  if (!isUploaded) state.away.add('ada')
  let photo = await ada.add('board:1', blob)
  if (isUploaded) await sent(ada).then(() => ada.discard(photo))
  state.away.add('ada')
  const move = async (group: string): Promise<FileReference> => {
    const copy = await ada.copy(photo, group)
    await ada.delete(photo)
    return copy
  }
  for (const group of groups) photo = await move(group)
  const givenUp = await move('other')
  state.away.clear()
  await until(() =>
    ada
      .uploads()
      .snapshot()
      .unsent.some(({ refusal }) => refusal)
  )
  await ada.discard(givenUp)
  await sent(ada)
  expect(await areEqual(await (await open('bob')).get(photo), blob)).toBe(true)
  expect(stored()).toEqual([expect.stringContaining(photo.path)])
})

test('the download of a moved photo goes on when its source is deleted meanwhile', async () => {
  const { state, open } = await serve()
  const [ada, blob] = [await open('ada'), blobOf(1000)]
  const photo = await ada.add('board:1', blob)
  await sent(ada)
  await ada.discard(photo)
  const asked = Promise.withResolvers<void>()
  state.before = async ({ method }, _response, next) => {
    if (method === 'GET') asked.resolve()
    await (method === 'GET' ? sent(ada) : asked.promise)
    next()
  }
  const moved = await ada.copy(photo, 'board:2')
  await ada.delete(photo)
  expect(await areEqual(await ada.get(moved), blob)).toBe(true)
})

test('what somebody has deleted comes back as a copy only if its user says so', async () => {
  const { state, handle, open, stored } = await serve()
  const ada = await open('ada')
  const photo = await ada.add('board:1', blobOf(10))
  await sent(ada)
  state.away.add('ada')
  const copy = await ada.copy(photo, 'board:2')
  await handle.delete(photo)
  state.away.clear()
  expect(await refusal(ada)).toMatchObject(code('ERR_NOT_FOUND'))
  expect(stored()).toEqual([])
  await ada.retry(copy)
  await sent(ada)
  expect(stored()).toHaveLength(1)
})

test('a file that is moved before a restore, and again after it, is kept', async () => {
  const { root, open, stored } = await serve()
  const [files, server, backup] = [await open('ada'), join(root, 'server'), join(root, 'backup')]
  const move = async (file: FileReference, group: string): Promise<FileReference> => {
    const [moved] = await Promise.all([files.copy(file, group), files.delete(file)])
    await sent(files)
    return moved
  }
  const photo = await files.add('board:1', blobOf(10))
  await sent(files)
  await files.discard(photo)
  cpSync(server, backup, { recursive: true })
  const once = await move(photo, 'board:2')
  rmSync(server, { recursive: true })
  cpSync(backup, server, { recursive: true })
  const twice = await move(once, 'board:3')
  expect(stored().filter(path => path.endsWith(twice.path))).toHaveLength(1)
})

test('a copy that a restore has taken with its source is listed, until the source is back', async () => {
  const { root, open } = await serve()
  const [ada, ben] = [await open('ada'), await open('ben')]
  const photo = await ben.add('board:1', blobOf(10))
  await sent(ben)
  await ada.copy(photo, 'board:2')
  await sent(ada)
  await Promise.all([ada.close(), ben.close()])
  rmSync(join(root, 'server'), { recursive: true })
  const again = await open('ada')
  const listed = await until(() => again.uploads().snapshot().unsent[0]?.refusal)
  expect(listed).toMatchObject(code('ERR_NOT_FOUND'))
  await open('ben')
  await sent(again)
})

test('a delete that a restore has undone waits for the grant to repeat it', async () => {
  const { root, state, open } = await serve()
  const first = await open('ada')
  const photo = await first.add('board:1', blobOf(10))
  await sent(first)
  await first.delete(photo)
  await sent(first)
  await first.close()
  rmSync(join(root, 'server'), { recursive: true })
  state.mayWrite = false
  const second = await open('ada')
  const listed = await until(() => second.uploads().snapshot().unsent[0]?.refusal)
  expect(listed).toMatchObject(code('ERR_FORBIDDEN'))
  await second.close()
  state.mayWrite = true
  await sent(await open('ada'))
  expect(globSync('server/.deleted/*/*/*', { cwd: root })).toHaveLength(1)
})

test('after a restore, a copy and the delete of its source are made again, in their order', async () => {
  const { root, open, stored } = await serve()
  const [first, server, backup] = [await open('ada'), join(root, 'server'), join(root, 'backup')]
  const photo = await first.add('board:1', blobOf(10))
  await sent(first)
  await first.discard(photo)
  cpSync(server, backup, { recursive: true })
  const moved = await first.copy(photo, 'board:2')
  await first.delete(photo)
  await sent(first)
  await first.close()
  rmSync(server, { recursive: true })
  cpSync(backup, server, { recursive: true })
  await open('ada')
  await until(() => stored().length === 1 && stored()[0]?.endsWith(moved.path))
})

test('a storage with only the calls of 0.3.0 takes and gives files, and says what it lacks', async () => {
  const { root } = await serve()
  const { extended: _, ...storage } = folderStorage(join(root, 'plain'))
  const { handle, open } = await serve({ storage })
  const [ada, blob] = [await open('ada'), blobOf(2_000_000)]
  const photo = await ada.add('board:1', blob)
  await sent(ada)
  expect(await areEqual(await (await open('bob')).get(photo), blob)).toBe(true)
  await expect(handle.delete(photo)).rejects.toMatchObject(code('ERR_USAGE'))
  await handle.deleteGroup('board:1')
  expect(await storage.has(photo.path)).toBe(false)
})

test('bad input gets a clear error, and deletes nothing', async () => {
  const { handle, open, stored } = await serve()
  const ada = await open('ada')
  const photo = await ada.add('board:1', blobOf(10))
  await sent(ada)
  const calls = {
    ERR_VALUE_TYPE: [
      () => handle.delete({ path: '../ada' }),
      () => handle.delete(photo.path as never),
      () => ada.delete(undefined as never),
      () => ada.copy({ path: photo.path } as never, 'board:2')
    ],
    ERR_OPTIONS: [
      () => ada.copy(photo, ''),
      () => handle.deleteGroup('', { subgroups: true }),
      () => handle.deleteGroup('board:', { subgroups: true }),
      () => handle.deleteGroup('board', { subgroup: true } as never),
      () => handle.list('board', { after: 'x' }),
      () => handle.list('board', { limit: 0 })
    ]
  }
  for (const [name, some] of Object.entries(calls))
    for (const call of some) await expect(call()).rejects.toMatchObject(code(name))
  expect([stored().length, kinds(ada)]).toEqual([1, []])
})
