/** A storage may skip the lookup of a row only if that row is really absent. */
import { expect, test } from 'vitest'
import { memoryStorage } from '../../../src/adapters/memory/memory-storage.ts'
import { AbsentRows } from '../../../src/adapters/rows/absent-rows.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import type { StorageRow } from '../../../src/dynamo/ports/storage.ts'

const names = Array.from({ length: 400 }, (_, index) => `key-${index}`)

/**
 * A storage with every other name. Its scan calls `visit` for each row, and leaves the row out if
 * that returns false.
 */
async function halfFilled(visit: (row: StorageRow) => boolean | Promise<boolean>) {
  const storage = memoryStorage()
  await storage.open()
  const sizes = new Map<string, number>()
  const absent = new AbsentRows({
    status: () => storage.status(),
    async *scan(range) {
      for await (const row of storage.scan(range)) if (await visit(row)) yield row
    }
  })
  const write = async (name: string, bytes: number): Promise<void> => {
    const key = encodeUtf8(name)
    expect(absent.changing(key, name, () => sizes.get(name) ?? 0)).toBe(sizes.get(name) ?? 0)
    sizes.set(name, bytes === 0 ? 0 : key.length + bytes)
    await storage.write([
      bytes === 0 ? { type: 'delete', key } : { type: 'put', key, value: new Uint8Array(bytes) }
    ])
  }
  for (const name of names.filter((_, index) => index % 2 === 0)) await write(name, 10)
  return {
    absent,
    write,
    sizes,
    knownAbsent: () => names.filter(name => absent.has(encodeUtf8(name)))
  }
}

test.each([1, 2, 3])(
  'rows that change during the scan or after it are never taken for absent, seed %i',
  async seed => {
    const random = prng(seed)
    const change = (): Promise<boolean> =>
      write(`key-${random.below(names.length)}`, random.below(3) * 7).then(() => true)
    const { absent, write, sizes, knownAbsent } = await halfFilled(change)
    await absent.refresh()
    for (let count = 0; count < 50; count++) await change()
    expect(knownAbsent().length).toBeGreaterThan(50)
    expect(knownAbsent().filter(name => (sizes.get(name) ?? 0) > 0)).toEqual([])
  }
)

test('a scan that silently skips a row is not used', async () => {
  let rows = 0
  const { absent, knownAbsent } = await halfFilled(() => ++rows !== 100)
  await absent.refresh()
  expect([rows, knownAbsent()]).toEqual([200, []])
})

test('a scan that fails is not used, and is repeated after more lookups', async () => {
  let rows = 0
  const { absent, write, knownAbsent } = await halfFilled(
    () => ++rows !== 100 || Promise.reject(new Error('damaged'))
  )
  await absent.refresh()
  expect(knownAbsent()).toEqual([])
  for (const name of names) await write(`other ${name}`, 1)
  await absent.refresh()
  expect(knownAbsent()).toHaveLength(200)
})

test('a scan that began before the engine was opened again is not used', async () => {
  const { absent, knownAbsent } = await halfFilled(() => true)
  const scanned = absent.refresh()
  absent.clear()
  await scanned
  expect(knownAbsent()).toEqual([])
})
