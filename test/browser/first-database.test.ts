/**
 * A database of the first format becomes one of the second, whatever happens meanwhile. Its rows
 * are carried over as they are.
 */
import { deleteDB, openDB, type IDBPDatabase } from 'idb'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { encodeRow } from '../../src/adapters/rows/row-writing.ts'
import { collect, put } from '../../src/conformance/storage-tools.ts'
import { indexedDbStorage } from '../../src/entry/browser-split.ts'
import type { Logger } from '../../src/dynamo/ports/logger.ts'
import { removeDatabase, withDatabase } from './databases.ts'

const ALL = { prefix: new Uint8Array() }
const utf8 = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text)
const rows = Array.from(
  { length: 24 },
  (_, at) => [`key ${100 + at}`, at % 12 === 5 ? 'large'.repeat(1000) : `value ${at}`] as const
)
const expected = rows.map(([key, value]) => `${key}=${value}`)

let name: string

beforeEach(() => {
  name = crypto.randomUUID()
})

afterEach(async () => {
  vi.restoreAllMocks()
  await removeDatabase(name)
  await deleteDB(`dynamesh-rebuilding:dynamesh:${name}`)
})

/**
 * The stores, checksums and meta rows are those of the first release. `test/package/releases/` has
 * a database that it wrote itself.
 */
async function firstDatabase(): Promise<IDBPDatabase> {
  const database = await openDB(`dynamesh:${name}`, 1, {
    upgrade(created) {
      const [store, meta] = [created.createObjectStore('rows'), created.createObjectStore('meta')]
      for (const [key, value] of rows) void store.put(encodeRow(utf8(key), utf8(value)), utf8(key))
      void meta.put(7, 'epoch')
    },
    blocking: () => database.close()
  })
  return database
}

async function contents(
  options: { readonly bytesMax?: number; readonly logger?: Logger } = {}
): Promise<readonly string[]> {
  const storage = indexedDbStorage(name, options)
  await storage.open(options.logger)
  const found = await collect(storage, ALL)
  await storage.close()
  return found
}

async function databaseNames(): Promise<readonly (string | undefined)[]> {
  return (await indexedDB.databases())
    .map(database => database.name)
    .filter(each => each?.includes(name))
}

/**
 * From the given step on, every transaction, opening and deletion fails, as if the tab had been
 * closed.
 */
function dieAt(step: number): void {
  let steps = 0
  const spy = <Owner extends object>(owner: Owner, method: keyof Owner): void => {
    const original = owner[method] as (...input: unknown[]) => unknown
    vi.spyOn(owner as Record<string, typeof original>, String(method)).mockImplementation(function (
      this: unknown,
      ...input
    ) {
      if (++steps >= step) throw new Error('The tab was closed.')
      return original.apply(this, input)
    })
  }
  spy(IDBDatabase.prototype, 'transaction')
  spy(IDBFactory.prototype, 'open')
  spy(IDBFactory.prototype, 'deleteDatabase')
}

async function closeAtEach(stride: number): Promise<void> {
  let [step, hasDied] = [0, true]
  while (hasDied) {
    ;(await firstDatabase()).close()
    step += stride
    dieAt(step)
    const dying = indexedDbStorage(name)
    hasDied = await dying.open().then(
      () => false,
      () => true
    )
    vi.restoreAllMocks()
    await dying.close()
    const storage = indexedDbStorage(name)
    await storage.open()
    expect(await collect(storage, ALL)).toEqual(expected)
    await storage.write([{ type: 'delete', key: utf8('key 100') }])
    await storage.close()
    expect(await contents()).toEqual(expected.slice(1))
    await removeDatabase(name)
  }
  expect(step).toBeGreaterThan(20)
}

test('it gets the version and the stores that the second release opens, whatever its limit, and tells its progress once', async () => {
  ;(await firstDatabase()).close()
  const warn = vi.fn<Logger['warn']>()
  const logger = { debug: warn, info: warn, warn }
  expect(await contents({ bytesMax: 100, logger })).toEqual(expected)
  expect(warn.mock.calls.map(([, details]) => details?.['percent'])).toEqual([0, 10, 80, 0, 10, 80])
  const shape = await withDatabase(name, async ({ version, objectStoreNames }) => [
    version,
    ...objectStoreNames
  ])
  expect(shape).toEqual([1, 'large', 'log', 'meta', 'pages'])
  expect(await databaseNames()).toEqual([`dynamesh:${name}`])
  expect(await contents({ logger })).toEqual(expected)
  expect(warn).toHaveBeenCalledTimes(6)
})

test('a tab that is closed at any fifth step loses no row, and no deleted row comes back', () =>
  closeAtEach(5))
test(
  'a tab that is closed at any step loses no row, and no deleted row comes back',
  { tags: ['long'] },
  () => closeAtEach(1)
)

test('without room for the copy it keeps its rows, and no copy is left', async () => {
  ;(await firstDatabase()).close()
  const { put: store } = IDBObjectStore.prototype
  let puts = 0
  vi.spyOn(IDBObjectStore.prototype, 'put').mockImplementation(function (
    this: IDBObjectStore,
    ...input
  ) {
    if (++puts > 10) throw new DOMException('There is no room.', 'QuotaExceededError')
    return store.apply(this, input)
  })
  await expect(contents()).rejects.toMatchObject({ code: 'ERR_QUOTA' })
  vi.restoreAllMocks()
  expect(await withDatabase(name, database => database.count('rows'))).toBe(rows.length)
  expect(await databaseNames()).toEqual([`dynamesh:${name}`])
  expect(await contents()).toEqual(expected)
})

test('a tab of the first release that is still open finds another epoch before the first row is copied', async () => {
  const old = await firstDatabase()
  const epochs: Promise<unknown>[] = []
  const warn = (): void => void (epochs[0] ??= old.get('meta', 'epoch'))
  expect(await contents({ logger: { debug: warn, info: warn, warn } })).toEqual(expected)
  expect(await epochs[0]).toBe(8)
})

test('a second opener is kept out meanwhile', async () => {
  ;(await firstDatabase()).close()
  const first = contents()
  await expect(indexedDbStorage(name, { lockWaitMs: 0 }).open()).rejects.toMatchObject({
    code: 'ERR_STORE_LOCKED'
  })
  expect(await first).toEqual(expected)
})

test('a damaged row is left out, and the loss is reported until the next write', async () => {
  const old = await firstDatabase()
  await old.put('rows', utf8('no checksum fits this'), utf8('key 100'))
  old.close()
  expect(await contents()).toEqual(expected.slice(1))
  const storage = indexedDbStorage(name)
  for (const recovered of [1, 0]) {
    await storage.open()
    expect(storage.status().recovered).toBe(recovered)
    await storage.write([put('new', 'row')])
    await storage.close()
  }
})

test('the rows are read one by one where the browser cannot read them together', async () => {
  ;(await firstDatabase()).close()
  const { getAll } = IDBObjectStore.prototype
  vi.spyOn(IDBObjectStore.prototype, 'getAll').mockImplementation(function (
    this: IDBObjectStore,
    ...input
  ) {
    if (this.name !== 'rows') return getAll.apply(this, input)
    const failing = {
      error: new DOMException('A value cannot be read.', 'NotReadableError')
    } as IDBRequest<unknown[]>
    queueMicrotask(() => void failing.onerror?.(new Event('error')))
    return failing
  })
  expect(await contents()).toEqual(expected)
})
