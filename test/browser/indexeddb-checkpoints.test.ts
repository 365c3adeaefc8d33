/**
 * The IndexedDB storage once its rows move from the log into pages. The conformance suite writes
 * too little for that.
 */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { indexedDbStorage } from '../../src/adapters/indexeddb/indexeddb-storage.ts'
import { readOnlyRows } from '../../src/adapters/indexeddb/read-only-rows.ts'
import {
  bytesOf,
  collect,
  del,
  numbered,
  put,
  readOne,
  textOf
} from '../../src/conformance/storage-tools.ts'
import { checkpointBytes } from '../../src/dynamo/core/limits.ts'
import { prng } from '../../src/dynamo/core/prng.ts'
import type { ScanRange, Storage } from '../../src/dynamo/ports/storage.ts'
import { flipStoredBit, removeDatabase, withDatabase } from './databases.ts'

const ALL = { prefix: new Uint8Array() }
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

const logBytes = (): Promise<number> =>
  withDatabase(name, async database =>
    ((await database.getAll('log')) as Uint8Array[]).reduce((sum, { length }) => sum + length, 0)
  )

/** Writes rows that sort last, until all that was written before has left the log. */
async function checkpoint(writer = storage): Promise<void> {
  const [last = 0] = (await withDatabase(name, database => database.getAllKeys('log'))).slice(-1)
  const filler = Array.from({ length: 200 }, (_, index) => put(`~${index}`, 'f'.repeat(2000)))
  while ((await withDatabase(name, database => database.count('log', last))) > 0)
    await writer.write(filler)
  await writer.write(filler.map(({ key }) => ({ type: 'delete', key })))
}

async function keysOf(
  rows: Pick<Storage, 'scan'>,
  range: ScanRange
): Promise<readonly (string | undefined)[]> {
  const keys = []
  for await (const { key } of rows.scan(range)) keys.push(textOf(key))
  return keys
}

test('a scan between a key and the first one after it is empty', async () => {
  await storage.write([put('a', 'milk'), put('a\0', 'eggs')])
  expect(await keysOf(storage, { ...ALL, after: bytesOf('a'), before: bytesOf('a\0') })).toEqual([])
})

test('random writes of small and large rows agree with a plain map, while transactions fail', async () => {
  const random = prng('checkpoints')
  const model = new Map<string, string>()
  const anyKey = (): string => numbered(random.below(4000))
  const follower = readOnlyRows(`dynamesh:${name}`)
  let isFailing = false
  const { commit } = IDBTransaction.prototype
  vi.spyOn(IDBTransaction.prototype, 'commit').mockImplementation(function (this: IDBTransaction) {
    if (isFailing && this.mode === 'readwrite' && random.below(12) === 0)
      throw new DOMException('A planted fault.', 'OperationError')
    commit.call(this)
  })
  for (let round = 0; round < 50; round++) {
    // Some rounds delete a whole range, which empties pages.
    const first = random.below(4000)
    const changes = Array.from(
      { length: random.below(400) },
      (_, index): [string, string | undefined] => {
        if (round % 9 === 8) return [numbered(first + index), undefined]
        const bytes =
          random.below(30) === 0
            ? 2030 + random.below(20)
            : random.below(round % 2 === 0 ? 1500 : 20)
        return [anyKey(), random.below(5) === 0 ? undefined : `${round}`.padEnd(bytes, 'v')]
      }
    )
    isFailing = true
    const written = storage.write(
      changes.map(([key, value]) => (value === undefined ? del(key) : put(key, value)))
    )
    const [{ status }] = await Promise.allSettled([written])
    isFailing = false
    for (const [key, value] of status === 'fulfilled' ? changes : []) {
      if (value === undefined) model.delete(key)
      else model.set(key, value)
    }
    if (random.below(15) === 0) await reopen()

    const reader = round % 10 === 0 ? follower : storage
    const keys = Array.from({ length: 20 }, anyKey)
    expect((await reader.read(keys.map(bytesOf))).map(textOf)).toEqual(
      keys.map(key => model.get(key))
    )
    const [after, before, limit, isBackwards] = [
      numbered(first),
      numbered(first + random.below(900)),
      random.below(700),
      round % 3 === 0
    ]
    const inRange = [...model.keys()].filter(key => key > after && key < before).sort()
    const found = await keysOf(reader, {
      ...ALL,
      after: bytesOf(after),
      before: bytesOf(before),
      limit,
      isBackwards
    })
    expect(found).toEqual((isBackwards ? inRange.reverse() : inRange).slice(0, limit))
    expect(storage.status().bytes).toBe(
      [...model].reduce((sum, [key, value]) => sum + key.length + value.length, 0)
    )
  }
  await reopen()
  expect(await collect(storage, ALL)).toEqual([...model].map(row => row.join('=')).sort())
  expect(await withDatabase(name, database => database.count('pages'))).toBeGreaterThan(20)
  expect(await logBytes()).toBeLessThan(2 * checkpointBytes)
})

test('readers see whole batches while rows move between the log, pages and records of their own', async () => {
  const sizes = [
    [10, 3000],
    [3000, 10],
    [10, 10],
    [3000, 3000]
  ] as const
  const write = (round: number): Promise<void> =>
    storage.write(
      ['a', 'b'].map((key, index) => put(key, `${round}`.padEnd(sizes[round % 4]?.[index] ?? 0)))
    )
  await write(0)
  const writing = (async () => {
    for (let round = 1; round <= 40; round++) await (round % 18 === 0 ? checkpoint() : write(round))
  })()
  const state = { isWriting: true }
  void writing.finally(() => (state.isWriting = false))
  const read = async (): Promise<void> => {
    while (state.isWriting) {
      const [a, b] = (await storage.read([bytesOf('a'), bytesOf('b')])).map(value =>
        Number(textOf(value) ?? -1)
      )
      expect([a, a !== -1]).toEqual([b, true])
      expect(await keysOf(storage, { ...ALL, before: bytesOf('c') })).toEqual(['a', 'b'])
    }
  }
  await Promise.all([writing, read(), read(), read()])
  await storage.write([del('a'), del('b')])
  expect(storage.status().bytes).toBe(0)
})

test('visits that are too short for a checkpoint do not let the log grow', async () => {
  const rows = (visit: number) =>
    Array.from({ length: 150 }, (_, index) => put(numbered(index * 100 + visit), 'v'.repeat(2000)))
  for (let visit = 0; visit < 20; visit++) {
    await storage.write(rows(visit))
    await reopen()
  }
  expect(await logBytes()).toBeLessThan(2.2 * checkpointBytes)
})

test('the pages of deleted rows are deleted', async () => {
  const keys = Array.from({ length: 1500 }, (_, index) => numbered(index))
  await storage.write(keys.map(key => put(key, 'v'.repeat(2000))))
  await checkpoint()
  await storage.write(keys.map(del))
  await checkpoint()
  expect(
    await withDatabase(name, database =>
      database.count('pages', IDBKeyRange.upperBound(bytesOf('o')))
    )
  ).toBe(0)
})

test('neighbouring pages that deletes have thinned out become fewer', async () => {
  const countPages = (): Promise<number> =>
    withDatabase(name, database => database.count('pages', IDBKeyRange.upperBound(bytesOf('o'))))
  const keys = Array.from({ length: 1500 }, (_, index) => numbered(index))
  await storage.write(keys.map(key => put(key, 'v'.repeat(500))))
  await checkpoint()
  const before = await countPages()
  await storage.write(keys.filter((_, index) => index % 10 > 0).map(del))
  await checkpoint()
  expect(await countPages()).toBeLessThan(before / 3)
  await reopen()
  expect(await keysOf(storage, { ...ALL, before: bytesOf('o') })).toEqual(
    keys.filter((_, index) => index % 10 === 0)
  )
})

test('an opener whose lock was stolen changes no row, also when a checkpoint has deleted its seal', async () => {
  await storage.write([put('a', '1')])
  await navigator.locks.request(`dynamesh:${name}`, { steal: true }, async () => undefined)
  const thief = indexedDbStorage(name)
  await thief.open()
  await thief.write([put('a', '2')])
  await checkpoint(thief)
  for (const value of ['stale', 'stale'.repeat(1000)])
    await expect(storage.write([put('a', value), put('b', value)])).rejects.toMatchObject({
      code: 'ERR_STORE_LOCKED'
    })
  await thief.close()
  await reopen()
  expect(await collect(storage, ALL)).toEqual(['a=2'])
})

test('an opener that came in at the quota cannot go on with a checkpoint once it is replaced', async () => {
  await storage.write([
    put('a', '1'),
    ...Array.from({ length: 1100 }, (_, index) => put(numbered(index), 'v'.repeat(2000)))
  ])
  await storage.close()
  vi.spyOn(IDBObjectStore.prototype, 'put').mockImplementationOnce(() => {
    throw new DOMException('A planted fault.', 'QuotaExceededError')
  })
  await storage.open()
  await navigator.locks.request(`dynamesh:${name}`, { steal: true }, async () => undefined)
  const thief = indexedDbStorage(name)
  await thief.open()
  await thief.write([put('a', '2')])
  await checkpoint(thief)
  await expect(storage.write([put('b', '1')])).rejects.toMatchObject({ code: 'ERR_STORE_LOCKED' })
  await thief.close()
  await reopen()
  expect(await readOne(storage, 'a')).toBe('2')
})

describe('damage', () => {
  const keys = Array.from({ length: 200 }, (_, index) => numbered(index))
  const victim = numbered(100)

  /** Opens twice without a write, and once after one. */
  async function expectLossReported(): Promise<readonly string[]> {
    for (const _ of [1, 2]) {
      await reopen()
      expect(storage.status().recovered).toBe(1)
      await storage.write([])
    }
    await storage.write([put('a', '1')])
    await reopen()
    const rows = await collect(storage, ALL)
    expect(storage.status()).toMatchObject({
      recovered: 0,
      bytes: rows.join('').length - rows.length
    })
    return rows.map(row => row.split('=')[0] as string)
  }

  beforeEach(async () => {
    for (let from = 0; from < keys.length; from += 20)
      await storage.write(keys.slice(from, from + 20).map(key => put(key, 'v'.repeat(500))))
  })

  test('to a value in a page costs that row alone, also when the page is rewritten', async () => {
    await checkpoint()
    await flipStoredBit(name, bytesOf(victim))
    await storage.write([put(numbered(101), 'new')])
    await checkpoint()
    await expect(readOne(storage, victim)).rejects.toMatchObject({
      code: 'ERR_RECORD_CORRUPT',
      details: { key: bytesOf(victim) }
    })
    expect([await readOne(storage, numbered(99)), await readOne(storage, numbered(101))]).toEqual([
      'v'.repeat(500),
      'new'
    ])
  })

  test('to the head of a page stops the storage. The next opener drops that page, and reports the loss until it has written', async () => {
    await checkpoint()
    await flipStoredBit(name, bytesOf(victim), 'head')
    await reopen()
    await expect(readOne(storage, victim)).rejects.toMatchObject({
      code: 'ERR_IDB_CONNECTION_LOST'
    })
    await expect(storage.write([put('a', '1')])).rejects.toMatchObject({
      code: 'ERR_IDB_CONNECTION_LOST',
      outcome: 'none'
    })
    const left = await expectLossReported()
    expect(left).not.toContain(victim)
    expect(left.length).toBeGreaterThan(160)
  })

  test('to the entry that made a row large does not bring back the small one', async () => {
    await storage.write([put(victim, 'large'.repeat(1000)), put('marker', '')])
    await flipStoredBit(name, bytesOf('marker'), 'head')
    expect(await expectLossReported()).toEqual(['a', ...keys])
    expect(await readOne(storage, victim)).toBe('large'.repeat(1000))
  })

  test('that keeps the browser from reading a large row is reported with its key, and stops no start', async () => {
    await storage.write([put('b', 'large'.repeat(1000))])
    await withDatabase(name, database => database.delete('meta', 'reserve'))
    const unreadable = (): never => {
      throw new DOMException('A planted fault.', 'NotReadableError')
    }
    for (const method of ['get', 'getAll', 'openCursor'] as const) {
      const original = IDBObjectStore.prototype[method]
      vi.spyOn(IDBObjectStore.prototype, method).mockImplementation(function (
        this: IDBObjectStore,
        ...input: unknown[]
      ) {
        return this.name === 'large'
          ? unreadable()
          : (Reflect.apply(original, this, input) as IDBRequest)
      })
    }
    await reopen()
    for (const isBackwards of [false, true])
      await expect(keysOf(storage, { ...ALL, isBackwards })).rejects.toMatchObject({
        details: { key: bytesOf('b') }
      })
  })

  test('to the head of a log entry costs the rows of that entry, and is reported', async () => {
    await flipStoredBit(name, bytesOf(victim), 'head')
    expect(await expectLossReported()).toEqual(['a', ...keys.slice(0, 100), ...keys.slice(120)])
  })
})
