/** What a new counter takes from the counters that its page has read, and what it must not take. */
import { expect, test } from 'vitest'
import { cancelledCountsMax } from '../../../../src/dynamo/core/limits.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { DataTypeCollectionOptions } from '../../../../src/store/api/collections.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { counter, map, number, record } from '../../../../src/store/crdt/data-types.ts'
import { childOf, decodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { KnownCounts } from '../../../../src/store/crdt/known-counts.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { requestOf, seeds, shown, siblingsOf, World } from './pages.ts'

/** A start of a device, with the formats of the entry "milk" in any list. */
function open<Value>(world: World, device: string, options: DataTypeCollectionOptions<Value>) {
  const known = new KnownCounts()
  const site = { id: 'milk', nowMs: () => 0, amend: () => expect.unreachable() }
  const list = (name = 'today') =>
    dataTypeFormat(options, undefined, known.of({ ...site, list: name }))
  return { ...world.open(device), list }
}

const likes = { of: counter() }
const carts = { of: map(counter()) }
const plusOne = (count: number | undefined): number => (count ?? 0) + 1

/** A page that remembers nothing merges as those of earlier releases do. */
const sumIn = (...values: Uint8Array[]): number =>
  shown(dataTypeFormat(likes), siblingsOf(...values))

const countsIn = (bytes: Uint8Array): number => childOf(decodeStore(bytes).root, '#').values.length

function writtenAt(hybridTime: number, value?: Uint8Array): SiblingInfo[] {
  return [{ value, hybridTime, dot: 'ab', requestId: requestOf(value ?? 'delete') } as SiblingInfo]
}

test.each([
  { read: 'nothing', siblings: [], sum: 2 },
  { read: 'an earlier delete', siblings: writtenAt(5), sum: 2 },
  { read: 'a later delete', siblings: writtenAt(15), sum: 1 }
])('a count of 1, and an increment that has then read $read, make $sum', ({ siblings, sum }) => {
  const world = new World(prng(1))
  const one = world.open('ben').put(dataTypeFormat(likes), [], 1)
  const ada = open(world, 'ada', likes)
  ada.list().read(writtenAt(10, one))
  expect(sumIn(one, ada.update(ada.list(), siblings, plusOne))).toBe(sum)
})

test('an increment does not cancel one that the owners have not taken yet', () => {
  const ada = open(new World(prng(1)), 'ada', likes)
  const refused = ada.update(ada.list(), [], plusOne)
  ada.list().read(writtenAt(10, refused).map(sibling => ({ ...sibling, requestId: '' })))
  expect(sumIn(refused, ada.update(ada.list(), writtenAt(15), plusOne))).toBe(2)
})

test('an increment takes nothing from a counter that another list still has', () => {
  const world = new World(prng(1))
  const ada = open(world, 'ada', likes)
  ada.list('views').read(siblingsOf(world.open('ben').put(dataTypeFormat(likes), [], 1)))
  expect(countsIn(ada.update(ada.list(), [], plusOne))).toBe(1)
})

test.each([
  { key: 'has not seen', isRemoved: false, eggs: 4 },
  { key: 'has seen removed', isRemoved: true, eggs: 3 }
])('a key that an update $key, and adds, makes $eggs', ({ isRemoved, eggs }) => {
  const world = new World(prng(1))
  const [ada, ben, format] = [open(world, 'ada', carts), world.open('ben'), dataTypeFormat(carts)]
  const empty = ben.put(format, [], {})
  const one = ben.update(format, siblingsOf(empty), () => ({ eggs: 1 }))
  const three = world.open('cyd').update(format, siblingsOf(one), () => ({ eggs: 3 }))
  const base = isRemoved ? ben.put(format, siblingsOf(one), {}) : empty
  ada.list().read(siblingsOf(one))
  const added = ada.update(ada.list(), siblingsOf(base), () => ({ eggs: 1 }))
  expect(shown(format, siblingsOf(three, added))).toEqual({ eggs })
})

test('an undo that is repeated under its request id on two devices counts once', () => {
  const world = new World(prng(1))
  const three = world.open('first').put(dataTypeFormat(likes), [], 3)
  const attempts = ['ada', 'ben'].map(device => {
    const page = open(world, device, likes)
    page.list().noteDelete?.(siblingsOf(three))
    return page.put(page.list(), [], 3, { request: requestOf('undo') })
  })
  expect(sumIn(...attempts, three)).toBe(3)
})

test('a put from an old copy counts once beside later counts that were deleted', () => {
  const world = new World(prng(1))
  const [ada, ben] = [open(world, 'ada', likes), world.open('ben')]
  const three = ben.put(dataTypeFormat(likes), [], 3)
  const four = ben.update(dataTypeFormat(likes), siblingsOf(three), plusOne)
  const five = ben.update(dataTypeFormat(likes), siblingsOf(four), plusOne)
  ada.list('copies').read(siblingsOf(three))
  ada.list().noteDelete?.(siblingsOf(four))
  expect(sumIn(five, ada.put(ada.list(), [], 3))).toBe(4)
})

test.each([
  { kind: 'the same count', next: () => 3, countsMax: 1 },
  { kind: 'another count', next: (round: number) => round, countsMax: 2 * cancelledCountsMax + 1 }
])('a counter that is deleted and put with $kind for ever stays small', ({ next, countsMax }) => {
  const ada = open(new World(prng(1)), 'ada', likes)
  let bytes = ada.put(ada.list(), [], 3)
  for (const round of seeds(2 * cancelledCountsMax)) {
    ada.list().noteDelete?.(siblingsOf(bytes))
    bytes = ada.put(ada.list(), [], next(round))
    expect(sumIn(bytes)).toBe(next(round))
    expect(countsIn(bytes)).toBeLessThanOrEqual(countsMax)
  }
})

test('a put cancels the sum of retired actors too', () => {
  const world = new World(prng(1))
  const like = (device: string, bytes?: Uint8Array): Uint8Array =>
    world.open(device).update(dataTypeFormat(likes), siblingsOf(bytes), plusOne)
  const hundred = seeds(99).reduce(bytes => like('phone', bytes), like('phone'))
  const ada = open(world, 'ada', likes)
  ada.list().noteDelete?.(siblingsOf(hundred))
  expect(sumIn(like('ben', hundred), ada.put(ada.list(), [], 10))).toBe(11)
})

test('a count that an upgrade has made stays where it is moved to, when the upgrade is made again', () => {
  const world = new World(prng(1))
  const first = dataTypeFormat({ of: record({ old: number() }) })
  const second = {
    of: record({ old: number(), planned: map(counter()), done: map(counter()) }),
    version: 2
  }
  const ada = open(world, 'ada', {
    ...second,
    upgrade: item => ({ ...item, planned: { milk: item.old } })
  })
  const three = world.open('ben').put(first, [], { old: 3 })
  const late = world.open('ben').put(first, siblingsOf(three), { old: 5 })
  const done = ada.update(ada.list(), siblingsOf(three), item => ({
    ...item,
    planned: {},
    done: item.planned
  }))
  expect(shown(ada.list(), siblingsOf(done, late)).done).toEqual({ milk: 3 })
})

test('no merge can count an undo once if its page has read neither the entry nor a copy of it', () => {
  // Ben counts up to 5. The entry was deleted when it had 3, or when it had 1 and was put back
  // with two more. The first should end with 5, and the second with 7.
  const siblingsAfter = (deleted: number): readonly Uint8Array[] => {
    const world = new World(prng(1))
    const [ben, format] = [world.open('ben'), dataTypeFormat(likes)]
    const five = [4, 5].reduce(
      (bytes, count) => ben.update(format, siblingsOf(bytes), () => count),
      ben.put(format, [], deleted)
    )
    const reloaded = open(world, 'ada', likes)
    return [five, reloaded.put(reloaded.list(), [], 3)]
  }
  expect(siblingsAfter(3)).toEqual(siblingsAfter(1))
  expect(sumIn(...siblingsAfter(3))).toBe(8)
})
