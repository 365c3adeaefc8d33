/** A page's early reads and its engine share what they have read of the log and of the pages. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { indexedDbStorage, leasedStorage } from '../../src/adapters/indexeddb/indexeddb-storage.ts'
import { LogReader } from '../../src/adapters/indexeddb/log-reader.ts'
import { readOnlyRows } from '../../src/adapters/indexeddb/read-only-rows.ts'
import { bytesOf, del, numbered, put, textOf } from '../../src/conformance/storage-tools.ts'
import { checkpointBytes, idleCheckpointBytes } from '../../src/dynamo/core/limits.ts'
import { prng } from '../../src/dynamo/core/prng.ts'
import type { Clock } from '../../src/dynamo/ports/clock.ts'
import type { ScanRange, Storage } from '../../src/dynamo/ports/storage.ts'
import { removeDatabase, withDatabase } from './databases.ts'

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

async function openEngine(clock?: Pick<Clock, 'schedule'>): Promise<Storage> {
  const lease = new AbortController().signal
  const storage = leasedStorage(`dynamesh:${name}`, undefined, {
    lease,
    isTakeover: false,
    logReader,
    ...(clock && { clock })
  })
  await storage.open()
  return storage
}

/** `pause` lets an engine take the next step of its checkpoint, and says whether there was one. */
async function engineWithPauses(): Promise<{ storage: Storage; pause(): Promise<boolean> }> {
  const timers = new Set<() => void>()
  const storage = await openEngine({
    schedule: (_, wake) => {
      timers.add(wake)
      return () => void timers.delete(wake)
    }
  })
  const writes = vi.spyOn(storage, 'write')
  const pause = async (): Promise<boolean> => {
    const [wake] = timers
    if (wake === undefined) return false
    timers.delete(wake)
    wake()
    await Promise.allSettled([writes.mock.results.at(-1)?.value])
    return true
  }
  return { storage, pause }
}

async function loggedBytes(): Promise<number> {
  const entries = await withDatabase(name, database => database.getAll('log'))
  return (entries as Uint8Array[]).reduce((sum, { length }) => sum + length, 0)
}

async function readByEngine(): Promise<string | undefined> {
  const storage = await openEngine()
  const value = await firstValue(storage)
  await storage.close()
  return value
}

async function scanned(rows: Pick<Storage, 'scan'>, range: ScanRange): Promise<string[][]> {
  const found = []
  for await (const { key, value } of rows.scan(range))
    found.push([textOf(key) ?? '', textOf(value) ?? ''])
  return found
}

/** Returns a function that gives the records that a store has handed out since this call. */
function recordsFetched(store: string): () => unknown[] {
  const spies = (['get', 'getAll'] as const).map(call => vi.spyOn(IDBObjectStore.prototype, call))
  return () =>
    spies.flatMap(({ mock }) =>
      mock.results.flatMap(({ value }, at) =>
        (mock.contexts[at] as IDBObjectStore).name === store
          ? ((value as IDBRequest<unknown>).result ?? [])
          : []
      )
    )
}

test('a page and its engine fetch each entry of the log once', async () => {
  await write(200, 'milk')
  const entries = await withDatabase(name, database => database.count('log'))
  const fetched = recordsFetched('log')
  const rows = readOnlyRows(`dynamesh:${name}`, logReader)
  expect([await firstValue(rows), await firstValue(rows)]).toEqual(['milk', 'milk'])
  expect(await readByEngine()).toBe('milk')
  // With the entry by which the engine has taken over.
  expect(fetched()).toHaveLength(entries + 1)
})

test('a page and its engine fetch each page once, and a later scan reads the disk', async () => {
  await write(3000, 'm'.repeat(1000))
  const pages = await withDatabase(name, database => database.count('pages'))
  expect(pages).toBeGreaterThan(50)
  const [fetched, all] = [recordsFetched('pages'), { prefix: new Uint8Array() }]
  const early = await scanned(readOnlyRows(`dynamesh:${name}`, logReader), all)
  const storage = await openEngine()
  expect(await scanned(storage, all)).toEqual(early)
  expect(early).toHaveLength(3000)
  expect(fetched()).toHaveLength(pages)
  await scanned(storage, all)
  expect(fetched().length).toBeGreaterThanOrEqual(2 * pages)
  await storage.close()
})

test('early reads and the engine agree with a plain map, while both tabs make checkpoints', async () => {
  const [random, model] = [prng('shared pages'), new Map<string, string>()]
  const anyKey = (): string => numbered(random.below(3000))
  const change = async (storage: Storage, mark: string): Promise<void> => {
    const changes = Array.from({ length: random.below(900) }, () => ({
      key: anyKey(),
      value: random.below(5) === 0 ? undefined : mark.padEnd(random.below(1800), 'v')
    }))
    await storage.write(changes.map(({ key, value }) => (value ? put(key, value) : del(key))))
    for (const { key, value } of changes)
      if (value === undefined) model.delete(key)
      else model.set(key, value)
  }
  const compare = async (rows: Pick<Storage, 'read' | 'scan'>): Promise<void> => {
    const [from = '', before = ''] = [anyKey(), anyKey()].sort()
    const isBackwards = random.below(3) === 0
    const range = { prefix: new Uint8Array(), from: bytesOf(from), before: bytesOf(before) }
    const owed = [...model]
      .filter(([key]) => from <= key && key < before)
      .sort(([a], [b]) => (a < b === isBackwards ? 1 : -1))
    expect(await scanned(rows, { ...range, isBackwards })).toEqual(owed)
    const keys = Array.from({ length: 30 }, anyKey)
    expect((await rows.read(keys.map(bytesOf))).map(textOf)).toEqual(keys.map(at => model.get(at)))
  }
  for (let visit = 0; visit < 8; visit++) {
    logReader = new LogReader()
    const early = readOnlyRows(`dynamesh:${name}`, logReader)
    await compare(early)
    if (visit % 2 === 1) {
      const other = indexedDbStorage(name)
      await other.open()
      await change(other, `other ${visit}`)
      await other.close()
    }
    const { storage, pause } = await engineWithPauses()
    for (let round = 0; round < 3; round++) {
      await compare(early)
      await change(storage, `own ${visit}.${round}`)
      // The next commit or the next visit often finds half a checkpoint.
      for (let steps = random.below(4); steps > 0; steps--)
        await Promise.all([pause(), compare(early)])
      await compare(storage)
    }
    await storage.close()
  }
}, 60_000)

test.each([
  ['more entries', 10, 'eggs'],
  ['a checkpoint', 3000, 'e'.repeat((3 * checkpointBytes) / 3000 / 2)]
])('the engine sees %s from after the early read', async (_, keys, value) => {
  await write(200, 'milk')
  await readEarly()
  await write(keys, value)
  expect(await readByEngine()).toBe(value)
})

test('the engine drops the pages of an early read when a checkpoint has ended since', async () => {
  const other = indexedDbStorage(name)
  await other.open()
  const rows = (value: string) =>
    Array.from({ length: 1100 }, (_, at) => put(numbered(at), value.repeat(500)))
  const entries = () => withDatabase(name, database => database.getAllKeys('log'))
  const finishCheckpoint = async (): Promise<void> => {
    const [first] = await entries()
    while ((await entries())[0] === first) await other.write([put('~', 'filler')])
  }
  await other.write(rows('milk'))
  await finishCheckpoint()
  const early = readOnlyRows(`dynamesh:${name}`, logReader)
  expect(await firstValue(early)).toMatch(/^milk/)
  // The entry that the early read has seen last stays in the log, and shows no change.
  await other.write(rows('eggs'))
  expect(await firstValue(early)).toMatch(/^eggs/)
  await finishCheckpoint()
  await other.close()
  expect(await readByEngine()).toMatch(/^eggs/)
})

test('the engine takes nothing from a database that was replaced by one of the same shape', async () => {
  await write(200, 'milk')
  await readEarly()
  await removeDatabase(name)
  await write(200, 'eggs')
  expect(await readByEngine()).toBe('eggs')
})

test('a pause in the writes empties a long log, also that of the last visit, and leaves a short one', async () => {
  await write(1000, 'm'.repeat(300))
  const { storage, pause } = await engineWithPauses()
  const { bytes } = storage.status()
  while (await pause()) expect(await firstValue(storage)).toMatch(/^m/)
  expect(await loggedBytes()).toBeLessThan(100)
  await storage.write([put(numbered(0), 'e'.repeat(300))])
  expect(await pause()).toBe(false)
  await storage.close()

  const next = await openEngine()
  expect(await scanned(next, { prefix: new Uint8Array() })).toHaveLength(1000)
  expect([await firstValue(next), next.status().bytes]).toEqual(['e'.repeat(300), bytes])
  await next.close()
})

test('a checkpoint that fails in a pause is tried again only after the next write', async () => {
  await write(200, 'm'.repeat(300))
  const { storage, pause } = await engineWithPauses()
  const failing = vi.spyOn(IDBObjectStore.prototype, 'put').mockImplementation(() => {
    throw new DOMException('A planted fault.', 'QuotaExceededError')
  })
  expect([await pause(), await pause()]).toEqual([true, false])
  expect(await loggedBytes()).toBeGreaterThan(idleCheckpointBytes)
  failing.mockRestore()
  await storage.write([put('~', 'tea')])
  while (await pause());
  expect(await loggedBytes()).toBeLessThan(100)
  expect(await scanned(storage, { prefix: new Uint8Array() })).toHaveLength(201)
  await storage.close()
})

test('no checkpoint follows an erasure', async () => {
  await write(200, 'm'.repeat(300))
  const { storage, pause } = await engineWithPauses()
  const early = readOnlyRows(`dynamesh:${name}`, logReader)
  expect(await firstValue(early)).toMatch(/^m/)
  await storage.erase?.()
  expect([await pause(), await firstValue(early)]).toEqual([false, undefined])
  await storage.close()
})

test('an early read that a commit overtakes is repeated, and has the new row', async () => {
  await write(10, 'milk')
  const storage = await openEngine()
  const { read } = logReader
  vi.spyOn(logReader, 'read').mockImplementationOnce(async connection => {
    const entries = await read.call(logReader, connection)
    await storage.write([put(numbered(0), 'eggs')])
    return entries
  })
  expect(await readEarly()).toBe('eggs')
  await storage.close()
})

test('a commit of neighbouring keys makes no request for each, also from a cached page on', async () => {
  await write(3000, 'm'.repeat(1000))
  const storage = await openEngine()
  await storage.read([bytesOf(numbered(500))])
  const gets = vi.spyOn(IDBObjectStore.prototype, 'get')
  // Every other key is new.
  const keys = Array.from(
    { length: 1000 },
    (_, at) => numbered(500 + (at >> 1)) + '+'.repeat(at % 2)
  )
  await storage.write(keys.map(key => put(key, 'tea')))
  expect(gets.mock.calls.length).toBeLessThan(keys.length / 10)
  const rows = await scanned(storage, { prefix: new Uint8Array() })
  expect([rows.length, storage.status().bytes]).toEqual([3500, rows.flat().join('').length])
  await storage.close()
})
