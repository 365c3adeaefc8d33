/** Random histories of devices that run three versions of an app: upgrades are no edits. */
import { expect, test } from 'vitest'
import {
  decodeStore,
  emptyNode,
  encodeStore,
  SOURCES_NODE,
  withChildren
} from '../../../../src/store/crdt/dot-store.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { counter, map, number, record, set, text } from '../../../../src/store/crdt/data-types.ts'
import { dataTypeFormat, type Format } from '../../../../src/store/peer/collections/formats.ts'
import { sample } from '../../../setup/sample.ts'
import { seeds, shown, siblingsOf, World } from './pages.ts'

const first = { title: text(), amount: number() }
const second = {
  ...first,
  count: counter(),
  up: text(),
  down: text(),
  tags: set(),
  bins: map(counter()),
  box: map(record({ n: counter(), label: text() }))
}
const third = { ...second, copy: counter(), labels: set() }

/**
 * Each amount is a multiple of a million, so a count shows which amount it began with, and what was
 * counted since.
 */
const million = 1_000_000

/** All that version 2 makes of an amount. */
const filled = (amount: number) => ({
  count: amount,
  up: `up ${amount}`,
  down: `down ${100 * million - amount}`,
  tags: ['all', `tag ${amount}`],
  bins: { all: amount, [`bin ${amount}`]: 1 } as Record<string, number>,
  box: { lid: { n: amount, label: `label ${100 * million - amount}` } }
})

const versions = [
  dataTypeFormat({ of: record(first) }),
  dataTypeFormat({
    of: record(second),
    version: 2,
    upgrade: item => ({ ...item, ...filled(item.amount) })
  }),
  dataTypeFormat({
    of: record(third),
    version: 3,
    upgrade: (old, version) => {
      const item = version < 2 ? { ...old, ...filled(old.amount) } : old
      return { ...item, copy: item.count - (item.count % million), labels: [item.up] }
    }
  })
] as const

type Item = ReturnType<typeof filled> & {
  title: string
  amount: number
  copy: number
  labels: string[]
}

/** A page of 0.10.0 also edits a field that a newer upgrade has read, so the merge must bear that. */
function withoutSources(bytes: Uint8Array | undefined): Uint8Array | undefined {
  if (bytes === undefined) return undefined
  const store = decodeStore(bytes)
  return encodeStore({ ...store, root: withChildren(store.root, [[SOURCES_NODE, emptyNode]]) })
}

test('an entry is the upgrade of one value that somebody wrote, and every later edit counts once', () => {
  for (const seed of seeds(sample(100))) {
    const world = new World(prng(seed))
    const copies = [world.open('first').put(versions[0], [], { title: '', amount: million })]
    const devices = ['a', 'b', 'c', 'd'].map(name => ({
      page: world.open(name),
      version: 0,
      bytes: copies[0]
    }))
    const real = { amounts: [million], count: 0, copy: 0, added: [] as string[], hasAll: true }
    for (let step = 0; step < 20; step++) {
      const device = world.pick(devices)
      if (world.random.below(3) === 0)
        device.version = Math.min(device.version + world.pick([1, 1, 2]), 2)
      const edits: ((item: Item) => Partial<Item>)[] = [
        () => ({ amount: real.amounts[real.amounts.push((step + 2) * million) - 1] as number }),
        () => ({ title: `title ${step}` }),
        item => ((real.count += 1), { count: item.count + 1 }),
        item => (real.added.push(`own ${step}`), { tags: [...item.tags, `own ${step}`] }),
        item => ((real.hasAll = false), { tags: item.tags.filter(tag => tag !== 'all') }),
        item => ((real.copy += 1), { copy: item.copy + 1 })
      ]
      const edit = world.pick(edits.slice(0, [1, 5, 6][device.version]))
      const received = world.random.below(2) === 0 ? world.pick(copies) : undefined
      const siblings = siblingsOf(...[device.bytes, received].map(withoutSources))
      const format = versions[device.version] as unknown as Format<Item>
      device.bytes = device.page.update(format, siblings, item => ({ ...item, ...edit(item) }))
      copies.push(device.bytes)
    }
    const last = devices.map(({ bytes }) => bytes)
    const oneByOne = copies
      .toReversed()
      .reduce((a, b) => versions[0].merge(siblingsOf(a, b)) as Uint8Array)
    const values = [siblingsOf(...last), siblingsOf(...copies), siblingsOf(oneByOne)].map(
      siblings => shown(versions[2], siblings)
    )
    // Copies of three versions have no one original, so they may show another upgrade than the last
    // ones alone. Once stored, that one stays.
    const stored = versions[2].merge(siblingsOf(...last))
    expect(shown(versions[2], siblingsOf(stored, ...copies)), `seed ${seed}`).toEqual(values[0])
    expect(values[2], `seed ${seed}`).toEqual(values[1])
    for (const value of values) {
      const amount = value.count - real.count
      const tags = [
        ...filled(amount).tags.filter(tag => real.hasAll || tag !== 'all'),
        ...real.added
      ].sort()
      expect(real.amounts, `seed ${seed}`).toContain(amount)
      expect(value, `seed ${seed}`).toEqual({
        ...filled(amount),
        title: values[0]?.title,
        amount: real.amounts.at(-1),
        count: value.count,
        tags,
        copy: amount + real.copy,
        labels: [`up ${amount}`]
      })
    }
  }
})

/** Two devices upgrade, one from the amount 10 and one from its correction to 12. */
function upgradedApart(
  stale: (item: Item) => Partial<Item>,
  current: (item: Item) => Partial<Item>
): Item {
  const world = new World(prng(1))
  const format = versions[1] as unknown as Format<Item>
  const ten = world.open('old').put(versions[0], [], { title: '', amount: 10 })
  const twelve = world.open('old').put(versions[0], siblingsOf(ten), { title: '', amount: 12 })
  const edited = (bytes: Uint8Array, edit: typeof stale) =>
    world.open('new').update(format, siblingsOf(bytes), item => ({ ...item, ...edit(item) }))
  return shown(format, siblingsOf(edited(twelve, current), edited(ten, stale)))
}

const nothing = () => ({})

test('of two upgrades, that of the later value counts', () => {
  expect(upgradedApart(nothing, nothing)).toMatchObject(filled(12))
})

test('a key that one upgrade made and its user removed is not brought back by another upgrade', () => {
  expect(upgradedApart(() => ({ bins: {} }), nothing).bins).toEqual({ 'bin 12': 1 })
  expect(upgradedApart(nothing, () => ({ bins: {} })).bins).toEqual({})
})

test('an edit of a key that the other upgrade lacks, or that its user removed, leaves what the writer saw', () => {
  const edit = () => ({ bins: { all: 9, 'bin 10': 2 } })
  expect(upgradedApart(edit, () => ({ bins: {} })).bins).toEqual({ all: 9, 'bin 10': 2 })
  expect(upgradedApart(edit, ({ bins }) => ({ bins: { ...bins, all: 14 } })).bins).toEqual({
    all: 13,
    'bin 10': 2,
    'bin 12': 1
  })
})

test('two edits of one key leave the fields of one upgrade', () => {
  const edit = ({ box }: Item) => ({ box: { lid: { ...box.lid, n: box.lid.n + 1 } } })
  expect(upgradedApart(edit, edit).box).toEqual({ lid: { ...filled(12).box.lid, n: 14 } })
})

test('an upgrade that changes fields in place is applied once', () => {
  const of = record({ price: number(), stock: counter(), tags: set() })
  const old = dataTypeFormat({ of })
  const next = dataTypeFormat({
    of,
    version: 2,
    upgrade: ({ price, stock, tags }) => ({
      price: price * 100,
      stock: stock * 12,
      tags: tags.map(tag => tag.toLowerCase())
    })
  })
  const world = new World(prng(1))
  const before = world.open('old').put(old, [], { price: 1, stock: 2, tags: ['A', 'B'] })
  const after = world
    .open('old')
    .put(old, siblingsOf(before), { price: 3, stock: 4, tags: ['A', 'C'] })
  const upgrades = [before, after].map(bytes =>
    world.open('new').update(next, siblingsOf(bytes), item => item)
  )
  expect(shown(next, siblingsOf(before, after, ...upgrades))).toEqual({
    price: 300,
    stock: 48,
    tags: ['a', 'c']
  })
})

test('two upgrades that rename elements and keys lose none that only one of them had seen', () => {
  const of = record({ tags: set(), stock: map(counter()) })
  const old = dataTypeFormat({ of })
  const next = dataTypeFormat({
    of,
    version: 2,
    upgrade: ({ tags, stock }) => ({
      tags: tags.map(tag => tag.toLowerCase()),
      stock: Object.fromEntries(
        Object.entries(stock).map(([name, count]) => [name.toLowerCase(), count])
      )
    })
  })
  const world = new World(prng(1))
  const common = world.open('old').put(old, [], { tags: ['A'], stock: { A: 5 } })
  const upgrades = ['B', 'C'].map(name => {
    const added = world.open(name).update(old, siblingsOf(common), item => ({
      tags: ['A', name],
      stock: { ...item.stock, [name]: 1 }
    }))
    return world.open(name).update(next, siblingsOf(added), item => item)
  })
  const merged = next.merge(siblingsOf(...upgrades))
  for (const siblings of [
    siblingsOf(...upgrades),
    siblingsOf(merged),
    siblingsOf(merged, ...upgrades)
  ])
    expect(shown(next, siblings)).toEqual({ tags: ['a', 'b', 'c'], stock: { a: 5, b: 1, c: 1 } })
})

test('an edit that only a losing upgrade has converted in place is kept, in whichever order the copies meet', () => {
  const of = record({ note: text(), price: number(), name: text() })
  const old = dataTypeFormat({ of })
  const convert = (item: { note: string; price: number; name: string }) => ({
    ...item,
    price: item.price * 100,
    name: item.name.trim()
  })
  const next = dataTypeFormat({ of, version: 2, upgrade: convert })
  const last = dataTypeFormat({
    of,
    version: 3,
    upgrade: (item, version) => (version < 2 ? convert(item) : item)
  })
  const world = new World(prng(1))
  const common = world.open('old').put(old, [], { note: '', price: 5, name: 'tea' })
  const edits = [{ price: 7, name: ' milk ' }, { note: 'later' }].map(edit =>
    world.open('old').update(old, siblingsOf(common), item => ({ ...item, ...edit }))
  )
  const [loser, winner] = edits.map(bytes =>
    world.open('new').update(next, siblingsOf(bytes), item => item)
  )
  const merged = next.merge(siblingsOf(loser, winner))
  const expected = { note: 'later', price: 700, name: 'milk' }
  for (const siblings of [
    siblingsOf(loser, winner),
    siblingsOf(merged),
    siblingsOf(merged, winner, common)
  ])
    expect(shown(next, siblings)).toEqual(expected)
  expect(shown(next, siblingsOf(merged, ...edits)).price).toBe(700)
  const upgradedAgain = world.open('newer').update(last, siblingsOf(merged), item => item)
  expect(shown(last, siblingsOf(upgradedAgain, loser, winner))).toEqual(expected)
})

test('a losing upgrade does not convert a field that the winner saw and left alone', () => {
  const of = record({ unit: text(), weight: number() })
  const old = dataTypeFormat({ of })
  const next = dataTypeFormat({
    of,
    version: 2,
    upgrade: item => (item.unit === 'kg' ? { unit: 'g', weight: item.weight * 1000 } : item)
  })
  const world = new World(prng(1))
  const wrong = world.open('old').put(old, [], { unit: 'kg', weight: 500 })
  const corrected = world
    .open('old')
    .update(old, siblingsOf(wrong), item => ({ ...item, unit: 'g' }))
  const upgrades = [wrong, corrected].map(bytes =>
    world.open('new').update(next, siblingsOf(bytes), item => item)
  )
  expect(shown(next, siblingsOf(...upgrades))).toEqual({ unit: 'g', weight: 500 })
})
