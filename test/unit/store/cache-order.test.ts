/** What the cache's index remembers of a list agrees with its items, after any changes. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { prefixName } from '../../../src/dynamo/core/ring/two-part-key.ts'
import { CacheIndex } from '../../../src/store/sync/local/cache-index.ts'
import { isIn } from '../../../src/store/sync/local/spans.ts'

const names = fc.constantFrom('a', 'b', 'ba', 'c', 'd').map(item => prefixName('list') + item)
const steps = fc.record({
  name: names,
  change: fc.constantFrom('value', 'value', 'delete', 'absence', 'evicted'),
  read: fc.option(fc.record({ from: names, before: names }), { freq: 2 })
})

test('the items of a span are those of the list, in order', async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 40, size: 'max' }), history => {
      const index = new CacheIndex(new Set())
      const listed = new Set<string>()
      for (const { name, change, read } of history) {
        if (change === 'evicted') index.delete(name)
        else index.set({ name, content: change, bytes: 1, usedMs: 0, hash: '' })
        if (change === 'evicted' || change === 'absence') listed.delete(name)
        else listed.add(name)
        expect(index.items('list')).toEqual(listed)
        if (read === null) continue
        const expected = [...listed].filter(each => isIn(read, each)).sort()
        expect(index.itemsIn('list', read)).toEqual(expected)
      }
    }),
    { numRuns: 500 }
  )
})
