/** Files in IndexedDB. Their server is away, because no login can be had. */
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test } from 'vitest'
import { useFile, type ShownFile } from '../../src/entry/files-react.ts'
import { openFiles, type Files } from '../../src/entry/files.ts'
import { until } from '../setup/until.ts'

async function open(storage: string): Promise<Files> {
  const files = await openFiles({
    storage,
    url: '/files',
    user: 'ada',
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
