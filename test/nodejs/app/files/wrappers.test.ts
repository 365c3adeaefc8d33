/** Apps that wrap a storage, or take files out of it by themselves. */
import { rmSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { folderStorage, type FileStorage } from '../../../../src/entry/files-server.ts'
import { newFolder } from '../../../setup/folders.ts'
import { until } from '../../../setup/until.ts'
import { bucketOn, s3Servers, serveOn, stopBuckets, storages } from './buckets.ts'
import { areEqual, blobOf, code, sent, serve } from './file-server.ts'

afterAll(stopBuckets)

function folder(): FileStorage {
  const root = newFolder('uploads')
  onTestFinished(() => rmSync(root, { recursive: true, maxRetries: 3 }))
  return folderStorage(root)
}

type Wrap = (storage: FileStorage, own: Partial<FileStorage>) => FileStorage

const ways: Record<string, Wrap> = {
  'a spread': (storage, own) => ({ ...storage, ...own }),
  'a prototype': (storage, own) => Object.assign(Object.create(storage) as FileStorage, own),
  'a proxy': (storage, own) =>
    new Proxy(storage, { get: (_, name: keyof FileStorage) => own[name] ?? storage[name] }),
  'a change of the storage': (storage, own) => Object.assign(storage, own),
  'a change of its upload': (storage, own) => (Object.assign(storage.upload, own.upload), storage)
}

test.each(Object.entries(ways))('a scanner in %s sees each file and copy', async (_way, wrap) => {
  const inner = folder()
  const { write } = inner.upload as Extract<FileStorage['upload'], { write: unknown }>
  const scanned = new Set<string>()
  const scan: typeof write = async (file, body) => {
    const bytes = new Blob([new Uint8Array(await buffer(body))])
    scanned.add(file.path)
    if ((await bytes.text()).endsWith('a virus')) throw new Error('The scanner has rejected it.')
    await write(file, bytes.stream())
  }
  const errors: unknown[] = []
  const storage = wrap(inner, { upload: { write: scan } })
  const { open, handle, state } = await serve({
    storage,
    onError: error => void errors.push(error)
  })
  // A large file still travels in parts.
  state.before = ({ headers }, response, next) =>
    Number(headers['content-length']) > 2 ** 20 ? response.writeHead(413).end() : next()
  const [ada, blob] = [await open('ada'), blobOf(1_200_000)]
  const good = await ada.add('board:1', blob)
  const copy = await ada.copy(good, 'board:2')
  await sent(ada)
  const ofServer = await handle.copy(good, 'board:3')
  expect(await areEqual(await (await open('bob')).get(ofServer), blob)).toBe(true)

  const bad = await ada.add('board:1', new Blob([blob, 'a virus']))
  await until(() => errors.length > 0)
  expect([...scanned]).toEqual([good, copy, ofServer, bad].map(({ path }) => path))
  expect(await inner.has(bad.path)).toBe(false)
})

test.each(s3Servers)('a wrapper of sign is asked for a large file and a copy on %s', async kind => {
  const { storage: inner } = await bucketOn(kind)
  const { sign } = inner.upload as Extract<FileStorage['upload'], { sign: unknown }>
  const signed = new Set<string>()
  const upload = { sign: (file: Parameters<typeof sign>[0]) => (signed.add(file.path), sign(file)) }
  const { open, handle } = await serve({ storage: { ...inner, upload }, onError: () => {} })
  const ada = await open('ada')
  const large = await ada.add('board:1', blobOf(5_500_000))
  await sent(ada)
  const copy = await handle.copy(large, 'board:2')
  expect([...signed]).toEqual([large.path, copy.path])
})

describe.each(storages)('with %s', kind => {
  const made = async () => (kind === 'a folder' ? folder() : (await bucketOn(kind)).storage)

  test('a file that a wrapper of read withholds is given in no way', async () => {
    const [inner, withheld] = [await made(), new Set<string>()]
    const read: FileStorage['read'] = async path =>
      withheld.has(path) ? undefined : inner.read(path)
    const { url, open, handle, fetchAs } = await serve({
      storage: { ...inner, read },
      onError: () => {}
    })
    const [ada, bob] = [await open('ada'), await open('bob')]
    const note = await ada.add('board:1', new Blob(['Boiler, 1987'], { type: 'text/plain' }))
    await sent(ada)
    const rest = { headers: { range: 'bytes=8-' } }
    expect(await (await fetchAs('bob', ada.url(note), rest)).text()).toBe('1987')
    if (kind === 'a folder')
      expect(await (await fetchAs('bob', `${url}/${note.path}`, rest)).text()).toBe('1987')

    withheld.add(note.path)
    await expect(bob.get(note)).rejects.toMatchObject(code('ERR_NOT_FOUND'))
    await expect(handle.copy(note, 'board:2')).rejects.toMatchObject(code('ERR_NOT_FOUND'))
    expect((await fetchAs('bob', ada.url(note))).status).toBe(404)
    withheld.clear()
    expect(await (await bob.get(note)).text()).toBe('Boiler, 1987')
  })

  test('a wrapper of deleteGroup decides which files go', async () => {
    const inner = await made()
    const deleteGroup = async (group: string) => {
      if (!group.endsWith('held')) await inner.deleteGroup(group)
    }
    const { open, handle } = await serve({ storage: { ...inner, deleteGroup }, onError: () => {} })
    const ada = await open('ada')
    const [gone, held] = [
      await ada.add('board:1', blobOf(10)),
      await ada.add('board:held', blobOf(9))
    ]
    await sent(ada)
    expect(await handle.deleteGroup('board', { subgroups: true })).toEqual({ files: 1, bytes: 10 })
    const bob = await open('bob')
    await expect(bob.get(gone)).rejects.toMatchObject({ details: { isDeleted: true } })
    expect((await bob.get(held)).size).toBe(9)
  })

  test('a file or a copy that the app has taken out of the storage is not sent again', async () => {
    const { open, storage } = await serveOn(kind)
    const ada = await open('ada')
    const source = await ada.add('board:1', blobOf(10))
    const removed = [await ada.add('board', blobOf(10)), await ada.copy(source, 'board')]
    await sent(ada)
    await storage.deleteGroup('board')
    // A sign-out asks for each file, and is refused if one has to be sent again.
    await ada.forget()
    for (const { path } of removed) expect(await storage.has(path)).toBe(false)
  })
})
