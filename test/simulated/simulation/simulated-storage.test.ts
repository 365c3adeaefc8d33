import { describe, expect, test } from 'vitest'
import { decodeUtf8, encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import type { ScanRange } from '../../../src/dynamo/ports/storage.ts'
import { SimulatedStorage } from '../../../src/simulation/cluster/simulated-storage.ts'
import { VirtualTime } from '../../../src/simulation/cluster/virtual-time.ts'
import { inTurn } from '../../setup/in-turn.ts'

const ALL = new Uint8Array()

interface Disk {
  readonly time: VirtualTime
  readonly storage: SimulatedStorage
}

function disk(seed = 1): Disk {
  const time = new VirtualTime()
  return { time, storage: new SimulatedStorage(time, prng(seed), { readMs: 1, writeMs: 3 }) }
}

function put(key: string, value: string) {
  return { type: 'put', key: encodeUtf8(key), value: encodeUtf8(value) } as const
}

/** Rows that can be read, as `key=value`. */
function rows(storage: SimulatedStorage): readonly string[] {
  return storage.rows(ALL).map(({ key, value }) => `${decodeUtf8(key)}=${decodeUtf8(value)}`)
}

/** Advances time until the operation settles, and returns its result. */
async function after<Answer>({ time }: Disk, answer: Promise<Answer>): Promise<Answer> {
  // A failure still reaches the caller, which awaits the promise below.
  answer.catch(() => undefined)
  await time.run(100)
  return answer
}

/** A disk with rows a, b and c, all durable. */
async function filled(seed = 1): Promise<Disk> {
  const made = disk(seed)
  await after(made, made.storage.write([put('a', 'old'), put('b', 'old'), put('c', 'old')]))
  return made
}

async function collect(
  storage: SimulatedStorage,
  range: ScanRange,
  found: string[]
): Promise<void> {
  for await (const { key } of storage.scan(range)) found.push(decodeUtf8(key) ?? '')
}

describe('a flipped bit', () => {
  test('makes a row unreadable: reads and scans fail with its key, and can continue after it', async () => {
    const made = await filled()
    const { storage } = made
    expect(storage.flip(encodeUtf8('b'))).toBe(true)
    const refusal = { code: 'ERR_RECORD_CORRUPT', details: { key: encodeUtf8('b') } }
    await expect(
      after(made, storage.read([encodeUtf8('a'), encodeUtf8('b')]))
    ).rejects.toMatchObject(refusal)
    const found: string[] = []
    await expect(after(made, collect(storage, { prefix: ALL }, found))).rejects.toMatchObject(
      refusal
    )
    await after(made, collect(storage, { prefix: ALL, after: encodeUtf8('b') }, found))
    expect(found).toEqual(['a', 'c'])
    expect(storage.damagedKeys(ALL)).toEqual([encodeUtf8('b')])
  })

  test('stays through a crash, a snapshot and a restore', async () => {
    const { storage } = await filled()
    storage.flip(encodeUtf8('b'))
    storage.crash('kept')
    const damaged = storage.snapshot()
    storage.wipe()
    storage.restore(damaged)
    expect(storage.isDamaged(encodeUtf8('b'))).toBe(true)
  })

  test.each([
    ['written again', put('b', 'new'), ['a=old', 'b=new', 'c=old']],
    ['deleted', { type: 'delete', key: encodeUtf8('b') } as const, ['a=old', 'c=old']]
  ])('is gone when the row is %s', async (_how, operation, left) => {
    const made = await filled()
    made.storage.flip(encodeUtf8('b'))
    await after(made, made.storage.write([operation]))
    expect(made.storage.damagedKeys(ALL)).toEqual([])
    expect(rows(made.storage)).toEqual(left)
  })

  test('cannot happen to a row that is not there', async () => {
    expect((await filled()).storage.flip(encodeUtf8('d'))).toBe(false)
  })
})

describe('a crash that tears a write', async () => {
  const outcomes = await inTurn(
    Array.from({ length: 60 }, (_, seed) => seed),
    async seed => {
      const { storage } = await filled(seed)
      void storage.write([put('a', 'new'), put('b', 'new'), put('d', 'new')])
      storage.crash('torn')
      return {
        left: rows(storage),
        damaged: storage.damagedKeys(ALL).map(key => decodeUtf8(key) ?? '')
      }
    }
  )

  test('leaves at least one of its rows unreadable, and never one that it did not write', () => {
    for (const { damaged } of outcomes) {
      expect(damaged.length).toBeGreaterThan(0)
      expect(['a', 'b', 'd']).toEqual(expect.arrayContaining(damaged))
    }
  })

  test('leaves the others all new or all as they were', () => {
    for (const { left, damaged } of outcomes) {
      const others = ['a', 'b', 'd'].filter(key => !damaged.includes(key))
      const asNew = others.map(key => `${key}=new`)
      const asOld = others.filter(key => key !== 'd').map(key => `${key}=old`)
      expect([[...asNew, 'c=old'].toSorted(), [...asOld, 'c=old'].toSorted()]).toContainEqual(left)
    }
    expect(outcomes.some(({ left }) => left.some(row => row.endsWith('new')))).toBe(true)
    expect(outcomes.some(({ left, damaged }) => damaged.length < 2 && left.includes('a=old'))).toBe(
      true
    )
  })

  test('leaves earlier writes whole or torn, and later ones not at all', async () => {
    for (let seed = 0; seed < 40; seed++) {
      const { storage } = disk(seed)
      for (const key of ['a', 'b', 'c', 'd']) void storage.write([put(key, 'new')])
      storage.crash('torn')
      const [torn] = storage.damagedKeys(ALL).map(key => decodeUtf8(key) ?? '')
      const before = ['a', 'b', 'c', 'd'].filter(key => key < (torn ?? ''))
      expect(rows(storage)).toEqual(before.map(key => `${key}=new`))
    }
  })

  test('is a crash like any other when nothing was in flight', async () => {
    const { storage } = await filled()
    storage.crash('torn')
    expect(rows(storage)).toEqual(['a=old', 'b=old', 'c=old'])
    expect(storage.damagedKeys(ALL)).toEqual([])
  })
})

test('a disk that is rolled back to an older state has forgotten what came after', async () => {
  const made = await filled()
  const before = made.storage.snapshot()
  await after(made, made.storage.write([put('a', 'new'), put('d', 'new')]))
  made.storage.restore(before)
  expect(rows(made.storage)).toEqual(['a=old', 'b=old', 'c=old'])
})

describe('a disk that is taken away', () => {
  test.each([
    ['comes back as it was', true, ['a=old', 'b=old', 'c=old']],
    ['is a new one', false, []]
  ] as const)(
    'fails every call until it is opened again, and %s',
    async (_what, isKept, expected) => {
      const made = await filled()
      const { storage } = made
      const underWay = storage.write([put('d', 'new')])
      storage.unplug(isKept)
      await expect(after(made, underWay)).rejects.toMatchObject({ code: 'ERR_STORE_EVICTED' })
      await expect(storage.open()).rejects.toMatchObject({ code: 'ERR_IO' })
      storage.plugIn()
      await expect(after(made, storage.read([encodeUtf8('a')]))).rejects.toMatchObject({
        code: 'ERR_STORE_EVICTED'
      })
      await storage.open()
      expect(rows(storage)).toEqual(expected)
      await after(made, storage.write([put('e', 'new')]))
      expect(rows(storage)).toContain('e=new')
    }
  )

  test('never performs writes that were requested before it was reopened', async () => {
    const made = await filled()
    const { storage } = made
    const before = storage.write([put('a', 'before')])
    storage.unplug(true)
    const answers = Promise.allSettled([before, storage.write([put('a', 'while away')])])
    storage.plugIn()
    await storage.open()
    expect((await after(made, answers)).map(({ status }) => status)).toEqual([
      'rejected',
      'rejected'
    ])
    storage.crash('kept')
    expect(rows(storage)).toEqual(['a=old', 'b=old', 'c=old'])
  })
})
