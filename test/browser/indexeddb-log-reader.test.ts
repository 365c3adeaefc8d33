/** A page's early reads and its engine share what they have read of the log. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { indexedDbStorage, leasedStorage } from '../../src/adapters/indexeddb/indexeddb-storage.ts'
import { LogReader } from '../../src/adapters/indexeddb/log-reader.ts'
import { readOnlyRows } from '../../src/adapters/indexeddb/read-only-rows.ts'
import { bytesOf, numbered, put, textOf } from '../../src/conformance/storage-tools.ts'
import { checkpointBytes } from '../../src/core/limits.ts'
import type { Storage } from '../../src/ports/storage.ts'
import { removeDatabase } from './databases.ts'

let name: string
let logReader: LogReader

beforeEach(() => {
  name = crypto.randomUUID()
  logReader = new LogReader()
})

afterEach(async () => {
  vi.restoreAllMocks()
  await removeDatabase(name)
})

/** A visit that gives each of so many keys this value, in a commit for each ten. */
async function write(keys: number, value: string): Promise<void> {
  const storage = indexedDbStorage(name)
  await storage.open()
  for (let key = 0; key < keys; key += 10)
    await storage.write(Array.from({ length: 10 }, (_, at) => put(numbered(key + at), value)))
  await storage.close()
}

async function firstValue(rows: Pick<Storage, 'read'>): Promise<string | undefined> {
  return textOf((await rows.read([bytesOf(numbered(0))]))[0])
}

const readEarly = () => firstValue(readOnlyRows(`dynamesh:${name}`, logReader))

async function readByEngine(): Promise<string | undefined> {
  const lease = new AbortController().signal
  const storage = leasedStorage(`dynamesh:${name}`, undefined, {
    lease,
    isTakeover: false,
    logReader
  })
  await storage.open()
  const value = await firstValue(storage)
  await storage.close()
  return value
}

test('the engine fetches only the end of a log that its page has read', async () => {
  await write(200, 'milk')
  expect(await readEarly()).toBe('milk')
  const getAll = vi.spyOn(IDBObjectStore.prototype, 'getAll')
  expect(await readByEngine()).toBe('milk')
  const fetched = getAll.mock.results.flatMap(({ value }, at) =>
    (getAll.mock.contexts[at] as IDBObjectStore).name === 'log'
      ? (value as IDBRequest<unknown[]>).result
      : []
  )
  // The last entry that the page knew, and the one by which the engine has taken over.
  expect(fetched).toHaveLength(2)
})

test.each([
  ['more entries', 10, 'eggs'],
  ['a checkpoint', 3000, 'e'.repeat((3 * checkpointBytes) / 3000 / 2)]
])('the engine sees %s from after the early read', async (_, keys, value) => {
  await write(200, 'milk')
  await readEarly()
  await write(keys, value)
  expect(await readByEngine()).toBe(value)
})

test('the engine takes nothing from a database that was replaced by one of the same shape', async () => {
  await write(200, 'milk')
  await readEarly()
  await removeDatabase(name)
  await write(200, 'eggs')
  expect(await readByEngine()).toBe('eggs')
})
