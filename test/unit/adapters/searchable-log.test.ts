import { expect, test } from 'vitest'
import { SearchableLog } from '../../../src/adapters/indexeddb/searchable-log.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'

test('a scan gets each logged key of its range once, whatever was added or deleted', () => {
  const random = prng('searchable log')
  const log = new SearchableLog()
  const anyKey = (): string => random.below(20_000).toString(36)
  let narrowScans = 0
  for (let round = 0; round < 600; round++) {
    // A long run of writes without a scan drops the sorted keys.
    for (let writes = round % 200 === 0 ? 10_000 : 20; writes > 0; writes--) {
      const key = anyKey()
      if (random.below(2) === 0) log.delete(key)
      if (random.below(3) > 0) log.set(key, undefined)
    }
    const start = anyKey()
    const end = round % 50 === 0 ? undefined : `${start.slice(0, -1)}z`
    const isInRange = (key: string): boolean => key >= start && (end === undefined || key < end)
    const around = [...log.keysAround(start, end)]
    expect(around.filter(isInRange).sort()).toEqual([...log.keys()].filter(isInRange).sort())
    if (around.length < log.size) narrowScans++
  }
  expect(narrowScans).toBeGreaterThan(450)
})
