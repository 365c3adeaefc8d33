import { openDB } from 'idb'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { indexedDbStorage } from '../../src/adapters/indexeddb/indexeddb-storage.ts'
import type { StorageUnderTest } from '../../src/conformance/storage-case.ts'
import { storageConformance } from '../../src/conformance/storage.ts'
import { collect, put, readOne } from '../../src/conformance/storage-tools.ts'
import type { StoreError } from '../../src/dynamo/core/errors.ts'
import type { Storage } from '../../src/dynamo/ports/storage.ts'
import { flipStoredBit, removeDatabase } from './databases.ts'

const ALL = { prefix: new Uint8Array() }

describe('IndexedDB storage passes the conformance suite', () => {
  storageConformance({ test, create: createPlace })
})

async function createPlace(options: { readonly bytesMax?: number }): Promise<StorageUnderTest> {
  const name = crypto.randomUUID()
  return {
    storage: () => indexedDbStorage(name, options),
    dispose: () => removeDatabase(name),
    makeNewer: async () => (await openDB(`dynamesh:${name}`, 2)).close(),
    damage: key => flipStoredBit(name, key),
    vanish: () => removeDatabase(name)
  }
}

describe('what happens to a database in a browser', () => {
  let name: string
  let storage: Storage

  beforeEach(async () => {
    name = crypto.randomUUID()
    storage = indexedDbStorage(name)
    await storage.open()
  })

  afterEach(async () => {
    await storage.close()
    await removeDatabase(name)
  })

  test('a connection that the browser closed is opened again, and nothing is lost', async () => {
    await storage.write([put('before', '1')])
    await storage.close()
    const connections = await connectionsOf(async () => storage.open())
    for (const connection of connections) connection.close()
    await Promise.all([storage.write([put('after', '2')]), storage.write([put('more', '3')])])
    expect(await collect(storage, ALL)).toEqual(['after=2', 'before=1', 'more=3'])
    expect(storage.status().bytes).toBe(18)
  })

  test('a scanned value can be transferred without harm to the next', async () => {
    await storage.write([put('a', '1'), put('b', '2')])
    const texts = []
    for await (const { value } of storage.scan(ALL))
      texts.push(new TextDecoder().decode(structuredClone(value, { transfer: [value.buffer] })))
    expect(texts).toEqual(['1', '2'])
  })

  test('reads that run into a closed connection are retried on a new one', async () => {
    await storage.write([put('a', '1')])
    await storage.close()
    const connections = await connectionsOf(async () => storage.open())
    for (const connection of connections) connection.close()
    expect(
      await Promise.all([readOne(storage, 'a'), readOne(storage, 'b'), readOne(storage, 'a')])
    ).toEqual(['1', undefined, '1'])
  })

  test('an opener whose lock was stolen cannot write or erase any more', async () => {
    await storage.write([put('a', '1')])
    await navigator.locks.request(`dynamesh:${name}`, { steal: true }, async () => undefined)
    const thief = indexedDbStorage(name)
    await thief.open()
    await expect(storage.write([put('a', 'stale')])).rejects.toMatchObject({
      code: 'ERR_STORE_LOCKED'
    })
    await expect(storage.erase?.()).rejects.toMatchObject({ code: 'ERR_STORE_LOCKED' })
    expect(await readOne(thief, 'a')).toBe('1')
    await thief.close()
  })

  test('erasing deletes the rows and ends, although a hanging tab keeps the database open', async () => {
    await storage.write([put('a', '1'), put('b', 'large'.repeat(1000))])
    const hanging = await openDB(`dynamesh:${name}`)
    await storage.erase?.()
    for (const store of hanging.objectStoreNames) expect(await hanging.count(store)).toBe(0)
    hanging.close()
  })

  test('an opener waits for a page that is about to release the lock', async () => {
    const second = indexedDbStorage(name)
    await Promise.all([second.open(), storage.write([put('a', '1')]).then(() => storage.close())])
    expect(await readOne(second, 'a')).toBe('1')
    await second.close()
  })

  test('by default a storage takes 256 MiB, and says whether the browser keeps it', () => {
    const status = storage.status()
    expect(status).toMatchObject({ location: `dynamesh:${name}`, bytesMax: 268_435_456 })
    expect([true, false]).toContain(status.persistent)
  })
})

describe('a database that cannot be a storage is refused', () => {
  test('a database of another application, which is left unchanged', async () => {
    const name = crypto.randomUUID()
    const foreign = await openDB(`dynamesh:${name}`, 1, {
      upgrade: database => void database.createObjectStore('thesis')
    })
    await foreign.put('thesis', 'three years of work', 1)
    foreign.close()
    await expect(indexedDbStorage(name).open()).rejects.toMatchObject({ code: 'ERR_CONFIG' })
    const again = await openDB(`dynamesh:${name}`)
    expect(await again.get('thesis', 1)).toBe('three years of work')
    again.close()
    await removeDatabase(name)
  })

  test('a database of a newer format, naming the release to install', async () => {
    const name = crypto.randomUUID()
    const storage = indexedDbStorage(name)
    await storage.open()
    await storage.close()
    const newer = await openDB(`dynamesh:${name}`, 5)
    await newer.put('meta', '4.2.0', 'needs')
    newer.close()
    const error = (await storage.open().catch((reason: unknown) => reason)) as StoreError
    expect(error).toMatchObject({
      code: 'ERR_STORE_VERSION',
      details: { found: 5, supported: 1, needs: '4.2.0' }
    })
    expect(error.message).toContain('Install dynamesh 4.2.0 or newer')
    await removeDatabase(name)
  })

  test('an empty name', () => {
    expect(() => indexedDbStorage('')).toThrow(expect.objectContaining({ code: 'ERR_OPTIONS' }))
  })
})

/** Connections that `run` opens, as the browser made them. */
async function connectionsOf(run: () => Promise<void>): Promise<IDBDatabase[]> {
  const connections: IDBDatabase[] = []
  const { open } = IDBFactory.prototype
  IDBFactory.prototype.open = function (this: IDBFactory, ...parameters: Parameters<typeof open>) {
    const request = open.apply(this, parameters)
    request.addEventListener('success', () => connections.push(request.result))
    return request
  }
  try {
    await run()
  } finally {
    IDBFactory.prototype.open = open
  }
  return connections
}
