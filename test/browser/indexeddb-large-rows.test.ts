/** An opener knows the keys of the large rows while they are few, and asks for no other. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { indexedDbStorage } from '../../src/adapters/indexeddb/indexeddb-storage.ts'
import { largeKeysMax } from '../../src/adapters/indexeddb/recovery.ts'
import {
  bytesOf,
  collect,
  del,
  numbered,
  put,
  readOne
} from '../../src/conformance/storage-tools.ts'
import type { Storage } from '../../src/dynamo/ports/storage.ts'
import { removeDatabase } from './databases.ts'

const large = 'v'.repeat(3000)
let name: string
let storage: Storage

beforeEach(async () => {
  name = crypto.randomUUID()
  storage = indexedDbStorage(name)
  await storage.open()
})

afterEach(async () => {
  vi.restoreAllMocks()
  await storage.close()
  await removeDatabase(name)
})

async function reopen(): Promise<void> {
  await storage.close()
  await storage.open()
}

/** What a read and a scan find under a key, and how often they ask the store of large rows. */
async function lookUp(key: string): Promise<{ value: unknown; rows: number; requests: number }> {
  const spies = (['get', 'getAllKeys'] as const).map(call =>
    vi.spyOn(IDBObjectStore.prototype, call)
  )
  const value = await readOne(storage, key)
  const rows = (await collect(storage, { prefix: bytesOf(key) })).length
  const stores = spies.flatMap(({ mock }) => mock.contexts as IDBObjectStore[])
  vi.restoreAllMocks()
  return { value, rows, requests: stores.filter(store => store.name === 'large').length }
}

test('only the key of a large row is asked for, also after a reopening', async () => {
  await storage.write(['photo', 'shrunk', 'gone'].map(key => put(key, large)))
  await storage.write([put('grown', 'small')])
  await storage.write([put('grown', large), put('shrunk', 'small'), del('gone')])
  for (const step of [() => undefined, reopen]) {
    await step()
    for (const key of ['photo', 'grown'])
      expect(await lookUp(key)).toMatchObject({ value: large, rows: 1 })
    expect(await lookUp('shrunk')).toEqual({ value: 'small', rows: 1, requests: 0 })
    for (const key of ['gone', 'absent'])
      expect(await lookUp(key)).toEqual({ value: undefined, rows: 0, requests: 0 })
  }
})

test('a large row whose deletion has failed is still found', async () => {
  await storage.write([put('photo', large)])
  vi.spyOn(IDBTransaction.prototype, 'commit').mockImplementation(function (this: IDBTransaction) {
    if (this.mode === 'readwrite') throw new DOMException('A planted fault.', 'OperationError')
  })
  await expect(storage.write([del('photo')])).rejects.toMatchObject({ code: 'ERR_IO' })
  vi.restoreAllMocks()
  expect(await lookUp('photo')).toMatchObject({ value: large, rows: 1 })
})

test('with too many large rows to know, any key is asked for', async () => {
  const keys = Array.from({ length: largeKeysMax + 2 }, (_, at) => numbered(at))
  await storage.write(keys.map(key => put(key, large)))
  for (const step of [() => undefined, reopen]) {
    await step()
    expect(await lookUp(keys.at(-1) ?? '')).toMatchObject({ value: large, rows: 1 })
    expect((await lookUp('absent')).requests).toBeGreaterThan(0)
  }
})
