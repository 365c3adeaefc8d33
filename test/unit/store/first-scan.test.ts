/** Which lists a start keeps in memory, so that they are not read from the disk a second time. */
import { expect, onTestFinished, test } from 'vitest'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { toMapKey } from '../../../src/dynamo/core/bytes/bytes.ts'
import { itemKey } from '../../../src/dynamo/core/ring/two-part-key.ts'
import { FirstScan } from '../../../src/store/sync/local/first-scan.ts'

const [watched, other] = [Uint8Array.of(1), Uint8Array.of(2)]
const value = new Uint8Array(1_000_000)

/** Scans lists of so many megabytes. Returns how many rows of each are kept. */
function keptRows(...lists: [list: Uint8Array, megabytes: number][]) {
  const scan = new FirstScan(list => list === toMapKey(watched))
  onTestFinished(() => scan.release())
  for (const [list, megabytes] of lists)
    for (let item = 0; item < megabytes; item++) {
      const key = itemKey(list, Uint8Array.of(item))
      scan.add({ name: toMapKey(key), key, value })
    }
  scan.ended(systemClock())
  return lists.map(([list]) => scan.rowsOf(list)?.length)
}

test('a list that nobody watches is kept only while it is small', () => {
  expect(keptRows([other, 10])).toEqual([10])
  expect(keptRows([other, 50])).toEqual([undefined])
})

test('a large list that is watched is kept, also behind one that is larger and is not', () => {
  expect(keptRows([other, 200], [watched, 100])).toEqual([undefined, 100])
})

test('a watched list has a bound too', () => {
  expect(keptRows([watched, 200])).toEqual([undefined])
})
