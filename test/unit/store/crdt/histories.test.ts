/**
 * Random histories of four devices that edit, put, merge, repeat each other's requests, reload and
 * are restored, against what their users meant.
 */
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, test } from 'vitest'
import { deviceActorsMax } from '../../../../src/dynamo/core/limits.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { counter, map, record, set, text } from '../../../../src/store/crdt/data-types.ts'
import { decodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { dataTypeFormat, type Format } from '../../../../src/store/peer/collections/formats.ts'
import { long, sample } from '../../../setup/sample.ts'
import { dayMs, requestOf, seeds, shown, siblingsOf, World } from './pages.ts'
import {
  changed,
  changesCount,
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
  'a record': { record: { title: 'text', seen: 'counter', places: 'set' } },
  'a map of counters': { map: 'counter' },
  'a map of sets': { map: 'set' },
  'a map of records': { map: { record: { title: 'text', seen: 'counter', places: 'set' } } },
  'maps in maps': {
    record: {
      rooms: { map: { record: { name: 'text', stock: { map: 'counter' }, tags: { map: 'set' } } } }
    }
  }
} as const satisfies Record<string, Shape>

type Cart = Readonly<Record<string, number>>

type Birds = Readonly<Record<string, { readonly seen: number; readonly places: readonly string[] }>>

interface Copy {
  readonly bytes: Uint8Array
  readonly meaning: Meaning
  readonly requests: ReadonlySet<Request>
}

/** An update that may be repeated. Its number is also the seed of its change. */
interface Request {
  readonly number: number
  readonly name: string
}

interface Story {
  readonly steps: number
  readonly removesKeys: boolean
  /**
   * Where days pass, each edit has a new actor, and no backup is restored. There are two devices,
   * so that they soon retire actors.
   */
  readonly daysPass?: boolean
  /** True if every second update repeats an earlier one. */
  readonly repeats?: boolean
  /** True if no stamp forgets a run. A forgotten one may stay in one grouping and not in another. */
  readonly forgetsNothing?: boolean
}

/**
 * Plays one history, and compares every value that a device shows. Returns all copies that there
 * were.
 */
function play(
  shape: Shape,
  format: Format<unknown>,
  seed: number,
  { steps, removesKeys, daysPass = false, repeats = false, forgetsNothing = false }: Story
): readonly Copy[] {
  const world = new World(prng(seed), { forgetsNothing })
  const { random } = world
  const empty = emptyValue(shape)
  const first: Copy = {
    bytes: world.open('first').put(format, [], empty),
    meaning: stated(shape, nothingSaid, empty, true),
    requests: new Set()
  }
  const devices = (daysPass ? ['a', 'b'] : ['a', 'b', 'c', 'd']).map(name => ({
    name,
    page: world.open(name),
    copy: first,
    backup: first
  }))
  const copies = [first]
  const made: Request[] = []
  for (let step = 0; step < steps; step++) {
    const device = world.pick(devices)
    const kind = world.pick([
      'update',
      'update',
      'update',
      'update',
      'put',
      'merge',
      'reload',
      'backup',
      'restore'
    ])
    if (daysPass) world.wallMs += dayMs / 4
    if (kind === 'backup') device.backup = device.copy
    if (kind === 'restore' && !daysPass) device.copy = device.backup
    if (kind === 'reload' || kind === 'restore') device.page = world.open(device.name)
    // Whatever was written may turn up late, also from before a restore.
    const met = [
      device.copy,
      ...Array.from({ length: random.below(3) }, () =>
        world.pick(random.below(2) === 0 ? copies : copies.slice(-4))
      )
    ]
    const siblings = siblingsOf(...met.map(({ bytes }) => bytes))
    const meaning = joined(
      shape,
      met.map(copy => copy.meaning)
    )
    const value = shown(format, siblings)
    expect(value, `seed ${seed}, step ${step}`).toEqual(valueOf(shape, meaning))
    const requests = new Set(met.flatMap(copy => [...copy.requests]))
    const update = (): Copy => {
      const earlier =
        repeats && made.length > 0 && random.below(2) === 0 ? world.pick(made.slice(-3)) : undefined
      const number = earlier?.number ?? seed * steps + step
      const next = changed(shape, value, prng(number), removesKeys)
      // A caller may learn the id only from the error of its first attempt.
      const isNamed = earlier !== undefined || (repeats && step % 4 > 0)
      const name = earlier?.name ?? requestOf(`${number}`)
      const bytes = device.page.update(
        format,
        siblings,
        () => next,
        isNamed ? { request: name } : { isInDoubt: repeats }
      )
      if (earlier !== undefined && requests.has(earlier)) return { bytes, meaning, requests }
      const request = earlier ?? { number, name: isNamed ? name : requestOf(bytes) }
      if (earlier === undefined && (isNamed || changesCount(shape, value, next))) made.push(request)
      return {
        bytes,
        meaning: stated(shape, meaning, next, false, number),
        requests: requests.add(request)
      }
    }
    const put = (next: unknown): Copy => ({
      bytes: device.page.put(format, siblings, next),
      meaning: stated(shape, meaning, next, isDeepStrictEqual(next, value)),
      requests
    })
    if (kind === 'put') device.copy = put(changed(shape, value, random, removesKeys))
    else
      device.copy =
        kind === 'update'
          ? update()
          : { bytes: format.merge(siblings) as Uint8Array, meaning, requests }
    copies.push(device.copy)
  }
  return copies
}

describe.each(Object.entries(shapes))('%s', (_name, shape) => {
  const format = dataTypeFormat({ of: typeOf(shape) })
  const merge = (...values: Uint8Array[]): Uint8Array =>
    format.merge(siblingsOf(...values)) as Uint8Array
  const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

  test('shows what its users meant, through puts, removals and restores', () => {
    for (const seed of seeds(sample(48)))
      play(shape, format, seed, { steps: 40, removesKeys: true })
  })

  test('counts a request once, wherever it is repeated', () => {
    for (const seed of seeds(sample(32)))
      play(shape, format, seed, { steps: 40, removesKeys: true, repeats: true })
  })

  test('shows what its users meant while old actors are retired', long, () => {
    for (const seed of seeds(sample(4)))
      play(shape, format, seed, { steps: 300, removesKeys: false, daysPass: true })
  })

  test.each([false, true])(
    'merges in any order and grouping, and twice, to the same bytes (keys are removed: %s)',
    removesKeys => {
      for (const seed of seeds(sample(16))) {
        const copies = play(shape, format, seed, {
          steps: 20,
          removesKeys,
          repeats: seed % 2 === 0,
          forgetsNothing: true
        })
        const world = new World(prng(seed))
        for (let round = 0; round < 5; round++) {
          const [a, b, c] = [0, 1, 2].map(() => world.pick(copies).bytes) as [
            Uint8Array,
            Uint8Array,
            Uint8Array
          ]
          const all = merge(a, b, c)
          const others = [
            merge(c, a, b),
            merge(b, a, c, a),
            merge(all, all),
            merge(all, b),
            merge(merge(a, b), c),
            merge(a, merge(b, c))
          ]
          for (const other of others) expect(textOf(other), `seed ${seed}`).toBe(textOf(all))
        }
      }
    }
  )
})

test.each(Object.entries(shapes))(
  'an edit that wins over the removal of its key leaves %s as its writer saw it',
  (_name, inner) => {
    const format = dataTypeFormat({ of: typeOf({ map: inner }) })
    for (const seed of seeds(sample(60))) {
      const world = new World(prng(seed))
      const pages = ['a', 'b', 'c'].map(name => world.open(name))
      const edit = (bytes: Uint8Array): Uint8Array =>
        world.pick(pages).update(format, siblingsOf(bytes), value => ({
          key: changed(inner, (value as { key: unknown }).key, world.random, true)
        }))
      let common = world.open('first').put(format, [], { key: emptyValue(inner) })
      for (let step = 0; step < 8; step++) common = edit(common)
      const removed = world
        .open('remover')
        .update(format, siblingsOf(common), (): Record<string, unknown> => ({}))
      const edited = edit(common)
      expect(shown(format, siblingsOf(removed, edited)), `seed ${seed}`).toEqual(
        shown(format, siblingsOf(edited))
      )
    }
  }
)

test('a key that is removed and added again adds up with the count that a concurrent editor saw', () => {
  const format = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const [laptop, phone] = [world.open('laptop'), world.open('phone')]
  const six = laptop.put(format, [], { eggs: 6 })
  const three = phone.update(format, siblingsOf(six), () => ({ eggs: 3 }))
  const two = laptop.update(
    format,
    siblingsOf(laptop.update<Cart>(format, siblingsOf(six), () => ({}))),
    () => ({ eggs: 2 })
  )
  expect(shown(format, siblingsOf(three, two))).toEqual({ eggs: 5 })
  const more = laptop.update(format, siblingsOf(three, two), () => ({ eggs: 6 }))
  expect(shown(format, siblingsOf(three, two, more))).toEqual({ eggs: 6 })
})

test('a removed count does not come back because somebody had merged it with an edit that stays', () => {
  const format = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const [ada, ben, cyd] = [world.open('ada'), world.open('ben'), world.open('cyd')]
  const [three, many] = [ada.put(format, [], { eggs: 3 }), ben.put(format, [], { eggs: 26 })]
  const none = ben.update<Cart>(format, siblingsOf(many), () => ({}))
  const milk = cyd.update(format, siblingsOf(three, many), cart => ({ ...cart, milk: 1 }))
  expect(shown(format, siblingsOf(milk))).toEqual({ eggs: 29, milk: 1 })
  expect(shown(format, siblingsOf(milk, none))).toEqual({ eggs: 3, milk: 1 })
})

test('a set that an edit saves from removal has all its elements, though the remover has used its key again', () => {
  const format = dataTypeFormat({ of: map(set()) })
  const world = new World(prng(1))
  const laptop = world.open('laptop')
  const first = laptop.put(format, [], { tags: ['old'] })
  const edited = world
    .open('phone')
    .update(format, siblingsOf(first), () => ({ tags: ['old', 'phone'] }))
  const again = [{}, { tags: ['new', 'typo'] }, { tags: ['new'] }].reduce(
    (bytes, next) => laptop.put(format, siblingsOf(bytes), next),
    first
  )
  expect(shown(format, siblingsOf(edited, again))).toEqual({ tags: ['new', 'old', 'phone'] })
})

test('two devices that lower a count both count, and two that remove its key take it away once', () => {
  const format = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const three = world.open('first').put(format, [], { eggs: 3 })
  const byBoth = (cart: Cart) =>
    siblingsOf(
      ...['ada', 'ben'].map(name => world.open(name).update(format, siblingsOf(three), () => cart))
    )
  expect(shown(format, byBoth({ eggs: 0 }))).toEqual({ eggs: -3 })
  expect(shown(format, byBoth({}))).toEqual({})
})

test('a key with many concurrent edits takes room in proportion to them, and only until its next edit', () => {
  const format = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const vote = (voter: string, siblings: ReturnType<typeof siblingsOf>): Uint8Array =>
    world.open(voter).update<Cart>(format, siblings, poll => ({ soup: (poll?.['soup'] ?? 0) + 1 }))
  const earlier = seeds(99).reduce(
    (bytes, voter) => vote(`${voter}`, siblingsOf(bytes)),
    vote('first', [])
  )
  const merged = format.merge(
    siblingsOf(...seeds(100).map(voter => vote(`${voter}`, siblingsOf(earlier))))
  ) as Uint8Array
  expect(shown(format, siblingsOf(merged, earlier))).toEqual({ soup: 200 })
  expect(merged.length).toBeLessThan(8 * earlier.length)
  expect(vote('last', siblingsOf(merged)).length).toBeLessThan(2.1 * earlier.length)
})

test("an edit of a value that lacks the page's last edit counts beside that one", () => {
  const format = dataTypeFormat({ of: counter() })
  const page = new World(prng(1)).open('phone')
  const ten = page.put(format, [], 10)
  const edits = [1, 2].map(more => page.update(format, siblingsOf(ten), count => count + more))
  expect(shown(format, siblingsOf(...edits))).toBe(13)
})

test('an update that creates an entry says nothing of the fields that it leaves at their defaults', () => {
  const format = dataTypeFormat({ of: record({ title: text(), note: text() }) })
  const world = new World(prng(1))
  const titled = world.open('a').update(format, [], () => ({ title: 'Tea', note: '' }))
  const noted = world.open('b').update(format, [], () => ({ title: '', note: 'green' }))
  expect(shown(format, siblingsOf(titled, noted))).toEqual({ title: 'Tea', note: 'green' })
})

describe('a device that is started again and again', () => {
  const format = dataTypeFormat({ of: map(record({ seen: counter(), places: set() })) })
  const visit = (
    world: World,
    siblings: ReturnType<typeof siblingsOf>,
    place: string
  ): Uint8Array =>
    world.open('phone').update(format, siblings, birds => ({
      heron: { seen: ((birds as Birds | undefined)?.['heron']?.seen ?? 0) + 1, places: [place] }
    }))

  test('leaves a value that stops growing', () => {
    const world = new World(prng(1))
    const values = [visit(world, [], 'place 1000')]
    for (let start = 1; start < 200; start++)
      values.push(visit(world, siblingsOf(values.at(-1)), `place ${1000 + start}`))
    const [early, last] = [values[110], values[199]] as [Uint8Array, Uint8Array]
    expect(decodeStore(last).seen.size).toBe(1 + deviceActorsMax + 8)
    expect(last.length).toBeLessThan(early.length + 10)
    expect(shown(format, siblingsOf(...values))).toEqual({
      heron: { seen: 200, places: ['place 1199'] }
    })
  })

  test('keeps an edit that arrives after months, and after as many later starts as a device keeps apart', () => {
    const world = new World(prng(1))
    const before = visit(world, [], 'pond')
    const late = visit(world, siblingsOf(before), 'marsh')
    const later = seeds(deviceActorsMax).reduce(bytes => {
      world.wallMs += 7 * dayMs
      return visit(world, siblingsOf(bytes), 'lake')
    }, before)
    expect(shown(format, siblingsOf(late, later))).toEqual({
      heron: { seen: deviceActorsMax + 2, places: ['lake', 'marsh'] }
    })
  })

  test('counts its retired actors once beside an edit that still has them apart', () => {
    const world = new World(prng(1))
    const likes = dataTypeFormat({ of: counter() })
    const like = (device: string, bytes: Uint8Array): Uint8Array =>
      world.open(device).update(likes, siblingsOf(bytes), count => count + 1)
    const first = world.open('phone').put(likes, [], 1)
    const later = seeds(99).reduce(bytes => like('phone', bytes), first)
    expect(shown(likes, siblingsOf(like('laptop', first), later))).toBe(101)
  })

  test('a server that edits for weeks without a restart is one actor', () => {
    const world = new World(prng(1))
    const [server, likes] = [world.open('server'), dataTypeFormat({ of: counter() })]
    const last = seeds(700).reduce(
      bytes => {
        world.wallMs += dayMs / 48
        return server.update(likes, siblingsOf(bytes), count => count + 1)
      },
      server.put(likes, [], 0)
    )
    expect(decodeStore(last).seen.size).toBe(1)
  })

  test.each([3, 12, 80])(
    'keeps the count that a stale editor saw, though its key was removed and added again after %i days',
    days => {
      const world = new World(prng(1))
      const values = [visit(world, [], 'pond')]
      for (let day = 1; day < 160; day++) {
        world.wallMs += dayMs
        const siblings = siblingsOf(values.at(-1))
        values.push(
          day === days
            ? world.open('phone').update(format, siblings, (): Birds => ({}))
            : visit(world, siblings, 'pond')
        )
      }
      const stale = world
        .open('laptop')
        .update(format, siblingsOf(values[days - 1]), () => ({ heron: { seen: 1, places: [] } }))
      expect(shown(format, siblingsOf(stale, values[159]))['heron']?.seen).toBe(1 + 159 - days)
    }
  )

  test('loses no count when it is restored from a backup of long ago, however often it then starts offline', () => {
    const world = new World(prng(1))
    const days = (count: number, from: Uint8Array | undefined, isOffline: boolean): Uint8Array => {
      let bytes = from
      for (let day = 0; day < count; day++) {
        world.wallMs += dayMs
        const unsent = siblingsOf(bytes).map(sibling => ({ ...sibling, dot: '0'.repeat(24) }))
        bytes = visit(world, isOffline && day > 0 ? unsent : siblingsOf(bytes), 'pond')
      }
      return bytes as Uint8Array
    }
    const backup = days(70, undefined, false)
    const atServer = days(40, backup, false)
    expect(shown(format, siblingsOf(atServer, days(90, backup, true)))['heron']?.seen).toBe(200)
  })
})
