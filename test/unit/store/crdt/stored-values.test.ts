/**
 * Entries that pages of 0.1.0 have written or merged, some of them beside later pages. A value may
 * be encrypted, so no migration can rewrite it, and the data types read it for good.
 */
import { expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { counter, map, number, record, set, text } from '../../../../src/store/crdt/data-types.ts'
import type { ValueOf } from '../../../../src/store/api/data-types.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { Release } from '../../../setup/releases/fixtures.ts'
import { requestOf, seeds, shown, siblingsOf, World } from './pages.ts'

/** The file `values.json.gz`. Each text is the stored form of one sibling. */
interface StoredValues {
  /** States from random edits by two pages of 0.1.0 and two of 0.10.0, with what users meant. */
  readonly histories: readonly { readonly siblings: readonly string[]; readonly value: unknown }[]
  readonly named: Readonly<Record<string, readonly string[]>>
}

const { histories, named } = new Release('817c4ac').json<StoredValues>('values.json.gz')
const counts = dataTypeFormat({ of: counter() })

const siblingsIn = (texts: readonly string[]): SiblingInfo[] =>
  siblingsOf(...texts.map(each => new TextEncoder().encode(each)))
const stored = (name: string): SiblingInfo[] => siblingsIn(named[name] ?? expect.unreachable(name))

test('each state of a random history shows what its users meant, also after a merge', () => {
  const item = { title: text(), seen: counter(), places: set() }
  const format = dataTypeFormat({
    of: record({ ...item, rooms: map(record({ ...item, stock: map(counter()) })) })
  })
  expect(histories.length).toBeGreaterThan(1000)
  for (const [at, { siblings, value }] of histories.entries()) {
    const met = siblingsIn(siblings)
    expect(shown(format, met), `state ${at}`).toEqual(value)
    expect(shown(format, siblingsOf(format.merge(met))), `state ${at}, merged`).toEqual(value)
  }
})

test('an edit wins over the removal of its key, with the count that it saw', () => {
  const format = dataTypeFormat({ of: map(counter()) })
  expect(shown(format, stored('edit beside removal'))).toEqual({ eggs: 3 })
})

test('the sums of retired actors have survived the edits and merges of 0.1.0', () => {
  expect(shown(counts, stored('retired actors'))).toBe(300)
})

test('an edit of 0.1.0 brings back no element that a retired actor had added', () => {
  expect(shown(dataTypeFormat({ of: set() }), stored('retired elements'))).toEqual([
    'day 5',
    'late'
  ])
})

test.for([1, 2, 3])('a repeated update counts once after an edit of 0.1.0, in case %i', at => {
  expect(shown(counts, stored(`repeated update ${at}`))).toBe(111)
})

test('a value still knows its early requests after 0.1.0 has merged and edited it', () => {
  const edited = stored('early requests')
  const requests = ['ada', 'ben'].flatMap(name =>
    seeds(250).map(job => requestOf(`${name} ${job}`))
  )
  expect(shown(counts, edited)).toBe(501)
  expect(requests.filter(request => !counts.contains(edited, request))).toEqual([])
})

test.for([
  [10, 10],
  [10, 12],
  [12, 10]
] as const)('an upgrade of %i by 0.1.0 and of %i by today counts once', ([atOld, atNew]) => {
  const filled = (amount: number) => ({
    count: amount,
    label: `${amount}`,
    tags: [`${amount}`],
    bins: { top: { n: amount, name: 'top' } }
  })
  const of = record({
    title: text(),
    amount: number(),
    count: counter(),
    label: text(),
    tags: set(),
    bins: map(record({ n: counter(), name: text() }))
  })
  const upgrade = (old: ValueOf<typeof of>) => ({ ...old, ...filled(old.amount) })
  const format = dataTypeFormat({ of, version: 2, upgrade })
  const [byOld, ofVersion1, mergedByOld] = stored(`upgrade of ${atOld} beside ${atNew}`)
  const byNew = new World(prng(2))
    .open('new')
    .update(format, siblingsOf(ofVersion1?.value), value => ({ ...value, count: value.count + 1 }))
  expect(shown(format, siblingsOf(byOld?.value, byNew))).toMatchObject({
    ...filled(atOld),
    count: atOld + 2
  })
  expect(shown(format, siblingsOf(mergedByOld?.value)).count).toBe(atOld + 2)
})
