import { expect, test } from 'vitest'
import type { ReplicaId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import {
  latestWritesMin,
  seriesMax,
  supersededWritesMax
} from '../../../../src/dynamo/core/limits.ts'
import type { SupersededWrite } from '../../../../src/dynamo/core/versions/record.ts'
import { remembered } from '../../../../src/dynamo/core/versions/remembered-writes.ts'
import { nextInSeries, seriesOf } from '../../../../src/dynamo/core/versions/series.ts'
import { unknownDot } from '../../../../src/dynamo/core/versions/dot.ts'

const hex = (number: number, digits: number) => number.toString(16).padStart(digits, '0')

function write(writer: number, counter: number, server = 1): SupersededWrite {
  const request = `${hex(writer, 16)}${hex(counter, 8)}00000000` as RequestId
  return { request, dot: { actor: actorOf(hex(server, 16) as ReplicaId, 1), counter } }
}

function times<Item>(count: number, item: (index: number) => Item): readonly Item[] {
  return Array.from({ length: count }, (_, index) => item(index))
}

/** The list after these writes, which are given in their order. */
function after(...writes: readonly SupersededWrite[]): readonly SupersededWrite[] {
  let list: readonly SupersededWrite[] = []
  for (const next of writes) list = remembered([next].concat(list))
  return list
}

const busy = times(100, index => write(1, 1000 + index, 1 + (index % 3)))
const series = times(40, index => ({ request: seriesOf(write(1, index).request), dot: unknownDot }))

test('a key with one writer remembers its latest writes', () => {
  expect(after(...busy)).toEqual(busy.slice(-supersededWritesMax).toReversed())
})

test('a key with a new writer for each write remembers its latest writes', () => {
  const writes = times(100, index => write(index, index + 1))
  expect(after(...writes)).toEqual(writes.slice(-supersededWritesMax).toReversed())
})

test('the last writes of absent writers stay, and never take the places of the latest writes', () => {
  const absent = times(40, index => write(2 + index, index + 1))
  const expected = [
    ...absent.slice(latestWritesMin - supersededWritesMax),
    ...busy.slice(-latestWritesMin)
  ]
  expect(after(...absent, ...busy)).toEqual(expected.toReversed())
})

test('a stale name that a late writer brings does not push out the last write of its writer', () => {
  const [stale, last] = [write(2, 5), write(2, 9)]
  expect(after(last, ...busy.slice(0, 50), stale, ...busy.slice(50))).toContain(last)
})

test('neither many series nor many restarts of a server push out the last write of a writer', () => {
  const last = write(2, 1)
  const overRestarts = times(100, index => write(1, 1000 - index, 10 + index))
  const list = after(last, ...series, ...overRestarts)
  expect(list).toEqual(expect.arrayContaining([last, ...series.slice(-seriesMax)]))
  expect(list).toHaveLength(supersededWritesMax)
})

test('a series moves on even if the clock does not, and ends before its places wrap around', () => {
  const first = seriesOf(write(1, 1).request)
  expect([0, -5000].map(laterMs => (nextInSeries(first, laterMs) ?? first) > first)).toEqual([
    true,
    true
  ])
  expect(nextInSeries(first, 2 ** 32)).toBeUndefined()
})
