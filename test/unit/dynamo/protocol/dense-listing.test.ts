import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compareBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { listDensely } from '../../../../src/dynamo/protocol/handoff/dense-listing.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'
import { spawn } from '../../../../src/dynamo/protocol/machine/task.ts'
import {
  indexedKeys,
  indexOperation,
  indexRange,
  type IndexRange
} from '../../../../src/dynamo/protocol/partition/index-rows.ts'

const hash = new Uint8Array(8)
const rows = Array.from({ length: 2500 }, (_, number) => ({
  key: indexOperation(new TextEncoder().encode(`key ${number}`), hash).key,
  value: hash
})).sort((a, b) => compareBytes(a.key, b.key))

const rowsIn = ({ after, before }: IndexRange) =>
  rows.filter(
    ({ key }) => compareBytes(key, after) > 0 && (!before || compareBytes(key, before) < 0)
  )

function listAll(ranges: Parameters<typeof listDensely>[1]) {
  const io = new Io(0)
  const found: string[] = []
  let scans = 0
  for (; ranges.length > 0; scans++) {
    const effects = io.begin({ ms: 0, wallMs: 0 })
    spawn(listDensely(io, ranges), (keys = []) =>
      found.push(...keys.map(({ key, isVersion }) => `${key.join()} ${isVersion}`))
    )
    const [scan] = effects
    if (scan?.kind !== 'scan' || scan.after === undefined) throw new Error('No scan has begun.')
    scan.done(rowsIn({ prefix: scan.prefix, after: scan.after }).slice(0, scan.limit))
  }
  return { found, scans }
}

test('it lists the keys of any ranges, as a scan of each would', async () => {
  const range = fc
    .tuple(fc.integer({ min: 0, max: 11 }), fc.nat(), fc.boolean())
    .map(([depth, prefix, isVersion]) => ({ ...indexRange(depth, prefix % 2 ** depth), isVersion }))
  await fc.assert(
    fc.property(fc.array(range), fc.boolean(), (ranges, isSorted) => {
      if (isSorted) ranges.sort((a, b) => compareBytes(a.after, b.after))
      const expected = ranges.flatMap(each =>
        indexedKeys(rowsIn(each)).map(key => `${key.join()} ${each.isVersion}`)
      )
      expect(listAll([...ranges]).found.join()).toBe(expected.join())
    })
  )
})

test('a thousand ascending ranges take a scan for each page of the index', () => {
  const ranges = Array.from({ length: 1024 }, (_, number) => ({
    ...indexRange(11, 2 * number),
    isVersion: false
  }))
  expect(listAll(ranges).scans).toBe(3)
})
