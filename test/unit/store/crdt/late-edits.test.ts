/**
 * Random histories in which an upgrade converts every field in place, while old apps go on editing.
 * They must end as if everybody had used the new units from the start, so the reference knows
 * nothing of versions.
 */
import { describe, expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { counter, map, number, record, set, text } from '../../../../src/store/crdt/data-types.ts'
import { decodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { sample } from '../../../setup/sample.ts'
import { seeds, shown, siblingsOf, World } from './pages.ts'
import {
  changed,
  emptyValue,
  joined,
  nothingSaid,
  stated,
  typeOf,
  valueOf,
  type Meaning,
  type Shape
} from './reference.ts'

const shapes = {
  'a record': { record: { title: 'text', paid: 'counter', tags: 'set' } },
  'a map of counters': { map: 'counter' },
  'a map of records': { map: { record: { title: 'text', paid: 'counter' } } },
  'maps in maps': {
    record: { rooms: { map: { record: { n: 'counter', stock: { map: 'counter' } } } } }
  }
} as const satisfies Record<string, Shape>

function converted(
  value: unknown,
  count: (count: number) => number,
  text: (text: string) => string
): unknown {
  if (typeof value === 'number') return count(value)
  if (typeof value === 'string') return text(value)
  if (Array.isArray(value)) return value.map(text)
  return Object.fromEntries(
    Object.entries(value as object).map(([name, part]) => [name, converted(part, count, text)])
  )
}

const inNewUnits = (value: unknown): unknown =>
  converted(
    value,
    euros => euros * 100,
    text => text && `new ${text}`
  )

const inOldUnits = (value: unknown): unknown =>
  converted(
    value,
    cents => cents / 100,
    text => text.slice('new '.length)
  )

const elementsIn = (value: unknown): number =>
  (value as { tags?: readonly string[] }).tags?.length ?? 0

interface Copy {
  readonly bytes: Uint8Array
  readonly meaning: Meaning
}

function play(shape: Shape, seed: number): void {
  const of = typeOf(shape)
  const [older, newer] = [
    dataTypeFormat({ of }),
    dataTypeFormat({ of, version: 2, upgrade: inNewUnits })
  ]
  const world = new World(prng(seed))
  const { random } = world
  const empty = emptyValue(shape)
  const first: Copy = {
    bytes: world.open('first').put(older, [], empty),
    meaning: stated(shape, nothingSaid, empty, true)
  }
  const devices = ['a', 'b', 'c', 'd'].map(name => ({
    page: world.open(name),
    isNew: false,
    copy: first
  }))
  const copies = [first]
  for (let step = 0; step < 24; step++) {
    const device = world.pick(devices)
    device.isNew ||= step > 3 && random.below(4) === 0
    // A device that has deleted the entry creates it anew.
    const met =
      random.below(12) === 0
        ? []
        : [device.copy, ...Array.from({ length: random.below(3) }, () => world.pick(copies))]
    const siblings = siblingsOf(...met.map(({ bytes }) => bytes))
    const meaning = joined(
      shape,
      met.map(copy => copy.meaning)
    )
    const value = valueOf(shape, meaning)
    if (met.length > 0) expect(shown(newer, siblings), `seed ${seed}, step ${step}`).toEqual(value)
    // An old app would take the new units for its own, so it only merges an entry that is upgraded.
    if (!device.isNew && met.some(({ bytes }) => decodeStore(bytes).version > 1)) {
      device.copy = { bytes: older.merge(siblings) as Uint8Array, meaning }
    } else {
      const before = inOldUnits(value)
      const change = changed(shape, before, random, false)
      // The removal of a renamed element also holds against a late add of the old app, unlike in
      // the reference. So only old apps remove.
      const next = device.isNew && elementsIn(change) < elementsIn(before) ? before : change
      const bytes = device.page.update(device.isNew ? newer : older, siblings, () =>
        device.isNew ? inNewUnits(next) : next
      )
      device.copy = { bytes, meaning: stated(shape, meaning, inNewUnits(next), false) }
    }
    copies.push(device.copy)
  }
}

test.each(Object.entries(shapes))(
  '%s that is converted in place has every edit of both apps, in the new units',
  (_name, shape) => {
    for (const seed of seeds(sample(48))) play(shape, seed)
  }
)

describe('a key whose count is converted in place', () => {
  type Bills = Readonly<Record<string, number>>
  const of = map(counter())
  const [older, newer] = [
    dataTypeFormat({ of }),
    dataTypeFormat({ of, version: 2, upgrade: bills => inNewUnits(bills) as Bills })
  ]

  test.each<[readonly Bills[], readonly Bills[], Bills]>([
    [[{}], [{ tea: 300 }], { tea: 300 }],
    [[{}, { tea: 1 }], [{ tea: 300 }], { tea: 400 }],
    [[{}, { tea: 1 }], [{ tea: 1000, milk: 5 }], { tea: 100, milk: 5 }],
    [[{ tea: 12 }], [{}], { tea: 1200 }],
    [[{ tea: 12 }], [{}, { tea: 50 }], { tea: 1250 }]
  ])('of 10, made %j by the old app and %j by the new one, is %j', (byOld, byNew, meant) => {
    const world = new World(prng(1))
    const ten = world.open('first').put(older, [], { tea: 10 })
    const after = (format: typeof older, values: readonly Bills[], from: Uint8Array): Uint8Array =>
      values.reduce(
        (bytes, value) => world.open('page').update(format, siblingsOf(bytes), () => value),
        from
      )
    const [late, edited] = [after(older, byOld, ten), after(newer, byNew, ten)]
    const upgraded = world.open('other').update(newer, siblingsOf(late), bills => bills)
    for (const other of [late, upgraded])
      expect(shown(newer, siblingsOf(other, edited))).toEqual(meant)
  })
})

describe('a counter that an upgrade fills from a number', () => {
  const older = dataTypeFormat({ of: map(record({ amount: number() })) })
  const newer = dataTypeFormat({
    of: map(record({ amount: number(), count: counter() })),
    version: 2,
    upgrade: items =>
      Object.fromEntries(
        Object.entries(items).map(([name, { amount }]) => [name, { amount, count: amount }])
      )
  })

  test.each([
    [12, 5],
    [7, 0],
    [1, 3],
    [0, 3]
  ])('is lowered from 10 to 3 while the old app makes it %i, and is then %i', (amount, meant) => {
    const world = new World(prng(1))
    const [laptop, phone] = [world.open('laptop'), world.open('phone')]
    const counted = (by: number, ...met: Uint8Array[]): Uint8Array =>
      phone.update(newer, siblingsOf(...met), ({ tea }) => ({
        tea: { amount: tea?.amount ?? 0, count: (tea?.count ?? 0) + by }
      }))
    const ten = laptop.put(older, [], { tea: { amount: 10 } })
    const three = counted(-7, ten)
    const removed = laptop.put(older, siblingsOf(ten), {})
    // The old app corrects the key, adds it again, or creates the whole entry anew.
    for (const from of [ten, removed, undefined]) {
      const late = laptop.put(older, siblingsOf(from), { tea: { amount } })
      for (const other of [late, counted(0, late)]) {
        expect(shown(newer, siblingsOf(three, other))['tea']?.count).toBe(meant)
        expect(shown(newer, siblingsOf(counted(20, three, other), other))['tea']?.count).toBe(
          meant + 20
        )
      }
    }
  })
})

test('an upgrade that gives another result each time is made again only for an edit that it had not seen', () => {
  let calls = 0
  const of = record({ title: text(), call: number() })
  const [older, newer] = [
    dataTypeFormat({ of }),
    dataTypeFormat({ of, version: 2, upgrade: item => ({ ...item, call: ++calls }) })
  ]
  const page = new World(prng(1)).open('page')
  const first = page.put(older, [], { title: '', call: 0 })
  const late = page.update(older, siblingsOf(first), item => ({ ...item, title: 'late' }))
  const upgraded = page.update(newer, siblingsOf(first), item => item)
  const stored = newer.merge(siblingsOf(upgraded, late))
  const callsBefore = calls
  expect(shown(newer, siblingsOf(stored, upgraded)).title).toBe('late')
  expect(calls).toBe(callsBefore)
})

test('a large entry keeps no original, and so does not double', () => {
  const of = record({ title: text(), paid: counter() })
  const newer = dataTypeFormat({
    of,
    version: 2,
    upgrade: item => ({ ...item, paid: item.paid * 100 })
  })
  const page = new World(prng(1)).open('page')
  const first = page.put(dataTypeFormat({ of }), [], { title: 'x'.repeat(100_000), paid: 1 })
  const upgraded = page.update(newer, siblingsOf(first), item => item)
  expect(upgraded.length).toBeLessThan(first.length + 500)
  expect(shown(newer, siblingsOf(upgraded, first)).paid).toBe(100)
})

describe('a stored upgrade stays', () => {
  const of = record({
    name: text(),
    last: text(),
    visits: counter(),
    wishes: set(),
    items: map(text())
  })
  const older = dataTypeFormat({ of })
  const first = {
    name: 'Ada L',
    last: '',
    visits: 0,
    wishes: ['milk', 'tea'] as readonly string[],
    items: {}
  }
  type Person = typeof first

  /** The new app has counted five visits when the old app's late change of the name arrives. */
  function afterLateEdit(upgrade: (value: Person) => Person, isMergedByOldApp: boolean) {
    const newer = dataTypeFormat({ of, version: 2, upgrade })
    const world = new World(prng(1))
    const [phone, laptop] = [world.open('phone'), world.open('laptop')]
    const old = phone.put(older, [], first)
    const upgraded = laptop.update(newer, siblingsOf(old), value => ({ ...value, visits: 5 }))
    const both = siblingsOf(
      upgraded,
      phone.update(older, siblingsOf(old), value => ({ ...value, name: 'Cher' }))
    )
    const siblings = isMergedByOldApp
      ? siblingsOf(phone.update(older, both, value => ({ ...value, visits: 5 })))
      : both
    const edited = laptop.update(newer, siblings, value => ({ ...value, visits: value.visits + 1 }))
    return [siblingsOf(upgraded), siblings, siblingsOf(edited)].map(
      each => shown(newer, each) as Person
    )
  }

  let ids = 0
  describe.each([false, true])(
    'whether or not the old app has stored the merge (%s)',
    isMergedByOldApp => {
      test.each<[string, (value: Person) => Person]>([
        [
          'throws for a late edit',
          value => ({ ...value, last: (value.name.split(' ')[1] as string).trim() })
        ],
        [
          'gives a value of the wrong type for it',
          value => ({ ...value, visits: value.name === 'Cher' ? 0.5 : 0 })
        ],
        [
          'makes new ids at each call',
          value => ({
            ...value,
            items: Object.fromEntries(value.wishes.map(item => [`id ${ids++}`, item]))
          })
        ]
      ])('if the upgrade %s', (_what, upgrade) => {
        const [before, merged, edited] = afterLateEdit(upgrade, isMergedByOldApp)
        expect(merged).toEqual({ ...before, name: 'Cher' })
        expect(edited).toEqual({ ...before, name: 'Cher', visits: 6 })
      })
    }
  )

  test('if the upgrade reads the clock', () => {
    let today = 'Monday'
    const newer = dataTypeFormat({
      of,
      version: 2,
      upgrade: value => ({ ...value, items: { [today]: 'upgraded' } })
    })
    const world = new World(prng(1))
    const [phone, laptop] = [world.open('phone'), world.open('laptop')]
    const old = phone.put(older, [], first)
    const upgraded = laptop.update(newer, siblingsOf(old), value => ({ ...value, visits: 5 }))
    today = 'Tuesday'
    const both = siblingsOf(
      upgraded,
      phone.update(older, siblingsOf(old), value => ({ ...value, name: 'Cher' }))
    )
    const edited = laptop.update(newer, both, value => ({ ...value, visits: 6 }))
    for (const siblings of [both, siblingsOf(edited)])
      expect((shown(newer, siblings) as Person).items).toEqual({ Monday: 'upgraded' })
  })
})
