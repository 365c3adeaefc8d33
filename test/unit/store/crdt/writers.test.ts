/** Each value of a conflict names its writer, and no other writer can change that name. */
import { expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { flag, number, record, text } from '../../../../src/store/crdt/data-types.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { effectOf } from '../../../../src/store/peer/collections/write-effect.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { requireHistory } from '../../../setup/release-sources.ts'
import { oldRelease } from './old-pages.ts'
import { siblingsOf, World } from './pages.ts'

requireHistory()

const [ada, ben, cem] = ['A', 'B', 'C'].map(digit => `12D3KooW${digit.repeat(44)}`) as [
  string,
  string,
  string
]

test.each([7, 0])('a late edit to %i euros names its writer beside the cents', euros => {
  const old = dataTypeFormat({ of: record({ euros: number(), title: text() }) })
  const format = dataTypeFormat({
    of: record({ euros: number(), cents: number(), title: text() }),
    version: 2,
    upgrade: bill => ({ ...bill, cents: bill.euros * 100 + 1 })
  })
  const world = new World(prng(1))
  const first = siblingsOf(world.open(ada).put(old, [], { euros: 5, title: 'Tea' }))
  const edits = siblingsOf(
    world.open(ada).update(format, first, bill => ({ ...bill, cents: 600 })),
    world.open(ben).update(old, first, bill => ({ ...bill, euros })),
    // Cem's edit is the latest, but the cents are not made of it.
    world.open(cem).update(old, first, bill => ({ ...bill, title: 'Chai' }))
  )
  for (const siblings of [edits, siblingsOf(format.merge(edits))])
    expect(format.read(siblings).conflicts).toMatchObject({
      cents: [{ value: euros * 100 + 1, writer: ben, shown: { value: 600, writer: ada } }]
    })
})

test('a tick states no other field, also if it drops or brings back the id of their writer', () => {
  const of = record({ done: flag(), title: text() })
  const format = dataTypeFormat({ of })
  const { types } = oldRelease
  const old = oldRelease.dataTypeFormat({
    of: types.record({ done: types.flag(), title: types.text() })
  })
  const world = new World(prng(1))
  const first = siblingsOf(world.open(ada).put(format, [], { done: false, title: 'Boiler' }))
  const tick = (page: typeof format) =>
    siblingsOf(world.open(ben).update(page, first, job => ({ ...job, done: true })))
  const stated = (before: SiblingInfo[], beside: SiblingInfo[], [written]: SiblingInfo[]) =>
    written && effectOf({ of }, { before, after: [...beside, written], written }).statedFields(ben)
  // Ada's id is stored in the stamp of `done`, which a page of 0.10.0 overwrites.
  const withoutId = tick(old)
  expect(stated(first, [], withoutId)).toEqual(['done'])
  expect(stated(withoutId, withoutId, tick(format))).toEqual(['done'])
})
