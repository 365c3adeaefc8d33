/** Stamps and writers are stored in a short spelling, which loses nothing. */
import { expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { Actors } from '../../../../src/store/crdt/actors.ts'
import { record, text } from '../../../../src/store/crdt/data-types.ts'
import { storeOf, textOfStore } from '../../../../src/store/crdt/dot-store.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { requireHistory } from '../../../setup/release-sources.ts'
import { today } from './conflict-histories.ts'
import { oldRelease } from './old-pages.ts'
import { siblingsOf, World } from './pages.ts'
import { bytesAfter } from './stored-sizes.ts'

requireHistory()

const ada = '12D3KooWEmczmcsKFetVubnBkDRUqZRn5KmAH2qMKpto8zJBRfmp'
const ben = `12D3KooW${'z'.repeat(44)}`

test.each([
  { visits: 0, devices: 1, fields: 1, ratioMax: 1.25 },
  { visits: 100, devices: 1, fields: 1, ratioMax: 2 },
  { visits: 100, devices: 2, fields: 3, ratioMax: 2 },
  { visits: 100, devices: 3, fields: 3, ratioMax: 2 }
])(
  'after $visits visits of $devices devices, a record takes at most $ratioMax times its bytes in 0.10.0',
  ({ visits, devices, fields, ratioMax }) => {
    const bytesIn = (release: typeof today) => bytesAfter(release, visits, devices, fields)
    expect(bytesIn(today) / bytesIn(oldRelease)).toBeLessThanOrEqual(ratioMax)
  }
)

test.each([2, 70])(
  'two creations with %i fields keep their values and writers through a merge by 0.10.0',
  count => {
    const names = Array.from({ length: count }, (_, at) => `field${at}`)
    const each = <Value>(value: Value) => Object.fromEntries(names.map(name => [name, value]))
    const format = dataTypeFormat({ of: record(each(text())), version: 2 })
    const old = oldRelease.dataTypeFormat({ of: record(each(text())), version: 2 })
    const world = new World(prng(1))
    const created = siblingsOf(
      ...[ada, ben].map(peer => world.open(peer).put(format, [], each(peer)))
    )
    const conflict = { value: ada, writer: ada, shown: { value: ben, writer: ben } }
    for (const merged of [old.merge(created), format.merge(created)]) {
      const stored = new TextDecoder().decode(merged)
      const reencoded = textOfStore(storeOf(stored))
      expect(reencoded).toBe(stored)
      // Another value is read first, so that this one is decoded from its bytes.
      format.read(created)
      expect(format.read(siblingsOf(merged)).conflicts).toMatchObject(each([conflict]))
    }
  }
)

test.each([
  '[1,[],7]',
  '[1,[],[[],[null]]]',
  '[1,[],[[],[["=",[[null],[]]]]]]',
  '[1,[],[[],[["=",[[["abc",1,"late","0"]],[]]]]]]',
  `[1,[],[[],[["=",[[["abc${'x'.repeat(40)}",1,1,"0"]],[]]],["@w",null]]]]`
])('%s is malformed', stored => {
  expect(() => storeOf(stored)).toThrow(expect.objectContaining({ code: 'ERR_VALUE_MALFORMED' }))
})

test('two creations that get the same stamp keep both values, until one is dismissed', () => {
  const format = dataTypeFormat({ of: record({ title: text() }) })
  // Equal worlds give both pages the same clock and the same chance.
  const [hers, his] = [ada, ben].map(peer =>
    new World(prng(1)).open(peer).put(format, [], { title: peer })
  )
  const merged = format.merge(siblingsOf(hers, his))
  const { value, conflicts } = format.read(siblingsOf(merged, hers, his))
  expect([value, conflicts]).toMatchObject([{ title: ben }, { title: [{ value: ada }] }])
  expect(format.merge(siblingsOf(his, hers))).toEqual(merged)

  const actors = new Actors({ peerId: ada, hasRefused: false }, { bytes: n => new Uint8Array(n) })
  const resolution = { conflicts: conflicts?.title ?? [] }
  const dismissed = format.write(
    siblingsOf(merged),
    { title: ben },
    { ...actors.writer('key', 1_900_000_000_000, false), resolution }
  )
  const after = format.read(siblingsOf(dismissed, hers, his))
  expect([after.value, after.conflicts]).toEqual([{ title: ben }, undefined])
})
