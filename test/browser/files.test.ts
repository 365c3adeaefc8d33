/** Files in IndexedDB. Their server is away, because no login can be had. */
import { deleteDB, openDB } from 'idb'
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createPeer, record, register } from '../../src/entry/browser.ts'
import { useFile, type ShownFile } from '../../src/entry/files-react.ts'
import { openFiles, type FileReference, type Files } from '../../src/entry/files.ts'
import { until } from '../setup/until.ts'

async function open(storage: string): Promise<Files> {
  const files = await openFiles({
    storage,
    url: '/files',
    user: 'ada',
    peer: null,
    headers: () => Promise.reject(new Error('offline'))
  })
  onTestFinished(() => files.close())
  return files
}

test('tabs share the unsent files, and signing out ends them in all', async () => {
  const storage = crypto.randomUUID()
  const [one, other] = [await open(storage), await open(storage)]
  const note = await one.add('board:1', new Blob(['hello']), { encrypt: true })
  await one.close()
  await until(() => other.uploads().snapshot().unsent[0]?.path === note.path)
  expect(await (await other.get(note)).text()).toBe('hello')
  await expect(other.forget()).rejects.toMatchObject({ code: 'ERR_UNSENT_WRITES' })
  await (await open(storage)).forget({ force: true })
  await until(() => other.uploads().snapshot().unsent.length === 0)
  await expect(other.get(note)).rejects.toMatchObject({ code: 'ERR_CLOSED' })
  expect((await indexedDB.databases()).filter(({ name }) => name?.includes(storage))).toEqual([])
  await expect((await open(storage)).get(note)).rejects.toMatchObject({ code: 'ERR_NETWORK' })
})

test('a file that one tab adds while another signs out is refused, or is kept', async () => {
  for (let round = 0; round < 10; round++) {
    const storage = crypto.randomUUID()
    const [one, other] = [await open(storage), await open(storage)]
    const adding = one.add('board:1', new Blob(['hello']))
    for (let turn = 0; turn < round; turn++) await indexedDB.databases()
    const outcomes = await Promise.allSettled([adding, other.forget()])
    expect(outcomes.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected'])
  }
})

test('a copy and a delete of one tab are work of all, and end what another tab shows', async () => {
  const storage = crypto.randomUUID()
  const [one, other] = [await open(storage), await open(storage)]
  const note = await one.add('board:1', new Blob(['hello']))
  const view = other.live(note)
  onTestFinished(view.subscribe(() => {}))
  await until(() => view.snapshot().state === 'ready')
  const moved = await one.copy(note, 'board:2')
  await one.delete(note)
  await until(() => view.snapshot().state === 'deleted')
  const kinds = () =>
    other
      .uploads()
      .snapshot()
      .unsent.map(({ kind }) => kind)
  await until(() => kinds().join() === 'copy,delete')
  expect(await (await other.get(moved)).text()).toBe('hello')
})

/** Until the test ends, as a frozen tab does. Resolves when the lock is held. */
function holdLock(name: string): Promise<void> {
  return new Promise(held => {
    const hold = () => new Promise<void>(release => held(onTestFinished(() => release())))
    navigator.locks.request(name, hold).catch(() => {})
  })
}

const isListed = async (storage: string) =>
  (await indexedDB.databases()).some(({ name }) => name?.includes(storage))

test('a tab sends its file while a frozen tab has the lock for sending', async () => {
  const storage = crypto.randomUUID()
  await holdLock(`dynamesh-files:${storage}`)
  const files = await open(storage)
  await files.add('board:1', new Blob(['hello']))
  await until(() => files.uploads().snapshot().error?.code === 'ERR_NETWORK')
})

test('a tab that hangs with the database open holds up no sign-out, and keeps no file', async () => {
  const storage = crypto.randomUUID()
  const files = await open(storage)
  const hanging = await openDB(`dynamesh-files:${storage}`)
  // A tab of release 0.4.0 takes this lock to add a file.
  await holdLock(`dynamesh-files-adding:${storage}`)
  const { path } = await files.add('board:1', new Blob(['hello']))
  await files.forget({ force: true })
  expect([await hanging.count('rows'), await hanging.count('blobs', path)]).toEqual([0, 0])
  hanging.close()
  await until(async () => !(await isListed(storage)))
})

test('a tab that is frozen in the middle of a write ends it later', async () => {
  const files = await open(crypto.randomUUID())
  // The first file is preceded by a probe, which aborts a transaction of its own.
  await files.add('board:1', new Blob(['first']))
  const count = vi.spyOn(IDBObjectStore.prototype, 'count')
  const aborts = vi.spyOn(IDBTransaction.prototype, 'abort')
  onTestFinished(() => void vi.restoreAllMocks())
  count.mockImplementationOnce(function (this: IDBObjectStore, key) {
    queueMicrotask(() => document.dispatchEvent(new Event('freeze')))
    return this.count(key)
  })
  const note = await files.add('board:1', new Blob(['hello']))
  expect(aborts).toHaveBeenCalledOnce()
  document.dispatchEvent(new Event('resume'))
  expect(await (await files.get(note)).text()).toBe('hello')
})

test('a frozen tab lets its database be deleted, and stores nothing when it wakes', async () => {
  const storage = crypto.randomUUID()
  const files = await open(storage)
  document.dispatchEvent(new Event('freeze'))
  await deleteDB(`dynamesh-files:${storage}`)
  document.dispatchEvent(new Event('resume'))
  await expect(files.add('board:1', new Blob(['hello']))).rejects.toMatchObject({
    code: 'ERR_CLOSED'
  })
  expect(await isListed(storage)).toBe(false)
})

test('a connection that has closed without an event is replaced, unless its database has gone', async () => {
  const storage = crypto.randomUUID()
  const files = await open(storage)
  const transactions = vi.spyOn(IDBDatabase.prototype, 'transaction')
  onTestFinished(() => void vi.restoreAllMocks())
  // Like an iPhone with an app in the background, `close` fires no event.
  const closeSilently = (): void => {
    for (const connection of transactions.mock.contexts as IDBDatabase[])
      if (connection.name.endsWith(storage)) connection.close()
  }
  const first = await files.add('board:1', new Blob(['first']))
  closeSilently()
  expect(await (await files.get(first)).text()).toBe('first')
  closeSilently()
  const second = await files.add('board:1', new Blob(['second']))
  expect(await (await files.get(second)).text()).toBe('second')
  closeSilently()
  await deleteDB(`dynamesh-files:${storage}`)
  await expect(files.add('board:1', new Blob(['third']))).rejects.toMatchObject({
    code: 'ERR_CLOSED'
  })
  expect(await isListed(storage)).toBe(false)
})

test('a window that refuses blobs stores bytes, and any other stores blobs as release 0.9.0 reads them', async () => {
  const storedBy = async (storage: string): Promise<unknown> => {
    const note = await (await open(storage)).add('board:1', new Blob(['hello']))
    expect(await (await (await open(storage)).get(note)).text()).toBe('hello')
    const database = await openDB(`dynamesh-files:${storage}`, 1)
    return database.get('blobs', note.path).finally(() => database.close())
  }
  expect(await storedBy(crypto.randomUUID())).toBeInstanceOf(Blob)
  // A private window of WebKit fails each request that has a blob with this error.
  const put = vi.spyOn(IDBObjectStore.prototype, 'put')
  onTestFinished(() => void vi.restoreAllMocks())
  put.mockImplementation(function (this: IDBObjectStore, value: unknown, key) {
    if (value instanceof Blob) throw new DOMException('Error preparing Blob data', 'UnknownError')
    return this.add(value, key)
  })
  expect(await storedBy(crypto.randomUUID())).toBeInstanceOf(ArrayBuffer)
  await until(async () => !(await isListed('dynamesh-probe')))
})

test('useFile gives a URL, and releases it', async () => {
  const files = await open(crypto.randomUUID())
  const note = await files.add('board:1', new Blob(['hello']))
  let shown: ShownFile | undefined
  const root = createRoot(document.createElement('div'))
  root.render(createElement(() => (shown = useFile(files, note)).state))
  const url = await until(() => shown?.url)
  expect(await (await fetch(url)).text()).toBe('hello')
  root.unmount()
  await expect(fetch(url)).rejects.toThrow()
})

test('a page cannot start a peer whose sign-out would miss its open files', async () => {
  const files = await openFiles({ storage: crypto.randomUUID(), url: '/files', user: 'ada' })
  onTestFinished(() => files.close())
  await expect(createPeer({ cluster: 'photos', storage: 'memory' })).rejects.toMatchObject({
    code: 'ERR_OPTIONS',
    message: expect.stringContaining('peer: null')
  })
})

test('a page with a peer cannot open files that its sign-out would miss', async () => {
  const options = { storage: crypto.randomUUID(), url: '/files', user: 'ada' }
  const refused = openFiles(options).catch((error: unknown) => error)
  const peer = await createPeer({ cluster: 'photos', storage: 'memory' })
  onTestFinished(() => peer.stop({ discard: true }))
  expect(await refused).toMatchObject({
    code: 'ERR_OPTIONS',
    message: expect.stringContaining('peer: null')
  })
  const apart = await open(options.storage)
  expect(peer.parts().snapshot()).toEqual([])
  await apart.forget()
})

test('a tab reports the file that another tab has attached, and that it has replaced', async () => {
  const storage = crypto.randomUUID()
  const reports: string[] = []
  const { fetch: realFetch } = globalThis
  let isOnline = false
  // This handler has each file, and has no other effect.
  vi.stubGlobal('fetch', async (...request: Parameters<typeof fetch>) => {
    const [url] = request
    if (typeof url !== 'string' || !url.startsWith('/files/')) return realFetch(...request)
    if (!isOnline) throw new Error('offline')
    if (url.includes('droppedFrom=tasks')) reports.push(url)
    return Response.json({ isStored: true })
  })
  onTestFinished(() => void vi.unstubAllGlobals())
  const openTab = async () => {
    const peer = await createPeer({ cluster: 'photos', storage })
    const files = await openFiles({ storage, url: '/files', user: 'ada', peer })
    const close = () => Promise.all([files.close(), peer.stop()])
    onTestFinished(async () => void (await close()))
    const of = record({ scan: register<FileReference | null>(null) })
    return { files, tasks: peer.collection('tasks', { of }), close }
  }
  const [leader, follower] = [await openTab(), await openTab()]
  const scan = await follower.files.add('tasks', new Blob(['wrong']))
  await follower.tasks.put('1', { scan })
  await follower.close()
  await leader.tasks.put('1', { scan: null })
  isOnline = true
  dispatchEvent(new Event('online'))
  await until(() => reports.some(url => url.includes(scan.path)))
})
