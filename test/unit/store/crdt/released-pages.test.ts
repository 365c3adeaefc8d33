/**
 * Pages of commit 817c4ac and of today edit the same entries. The old pages run that commit's own
 * sources, so these tests need the git history.
 */
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { DataTypeCollectionOptions } from '../../../../src/store/api/collections.ts'
import type { ValueOf } from '../../../../src/store/api/data-types.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import type { EditDot, Writer } from '../../../../src/store/crdt/actors.ts'
import * as today from '../../../../src/store/crdt/data-types.ts'
import { dataTypeFormat, type Format } from '../../../../src/store/peer/collections/formats.ts'
import { sourcesOfRelease } from '../../../setup/release-sources.ts'
import { long, sample } from '../../../setup/sample.ts'
import { dayMs, requestOf, seeds, shown, siblingsOf, World } from './pages.ts'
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

type Types = typeof today

interface OldFormat<Value> extends Pick<Format<Value>, 'read' | 'merge'> {
  write(
    siblings: readonly SiblingInfo[],
    value: Value,
    writer: Pick<Writer, 'wallMs' | 'nextDot'>
  ): Promise<Uint8Array>
}

let released: Types & {
  dataTypeFormat<Value>(options: DataTypeCollectionOptions<Value>): OldFormat<Value>
}

/** An old page keeps its actor for as long as the value has its last edit. */
function oldPage(world: World) {
  let last = { actor: '', counter: -1 }
  const nextDot = (seen: ReadonlyMap<string, number>): EditDot => {
    const actor = Array.from({ length: 16 }, () => world.random.below(16).toString(16)).join('')
    return (last =
      seen.get(last.actor) === last.counter
        ? { ...last, counter: last.counter + 1 }
        : { actor, counter: 1 })
  }
  return <Value>(
    format: OldFormat<Value>,
    siblings: readonly SiblingInfo[],
    change: (value: Value) => Value
  ): Promise<Uint8Array> =>
    format.write(siblings, change(shown(format, siblings)), {
      wallMs: (world.wallMs += 1000),
      nextDot
    })
}

const item = { record: { title: 'text', seen: 'counter', places: 'set' } } as const
const everything: Shape = {
  record: {
    ...item.record,
    rooms: { map: { record: { ...item.record, stock: { map: 'counter' } } } }
  }
}

describe('beside pages of commit 817c4ac', long, () => {
  beforeAll(async () => {
    const folder = sourcesOfRelease('817c4ac')
    const load = (file: string): Promise<object> =>
      import(join(folder, 'store', file)) as Promise<object>
    released = {
      ...(await load('data-types/data-types.ts')),
      ...(await load('collections/formats.ts'))
    } as typeof released
  })

  /**
   * Two old pages and two new ones. Calls `check` with all that a page meets, and what that means.
   */
  async function play(
    seed: number,
    removesKeys: boolean,
    check: (siblings: SiblingInfo[], meaning: Meaning) => void
  ): Promise<void> {
    const [before, now] = [
      released.dataTypeFormat({ of: typeOf(everything, released) }),
      dataTypeFormat({ of: typeOf(everything) })
    ]
    const world = new World(prng(seed))
    // An old page that creates a key states its defaults too, so the rooms are there from the
    // start.
    const room = { title: '', seen: 0, places: [], stock: {} }
    const empty = { ...(emptyValue(item) as object), rooms: { a: room, b: room } }
    const first = {
      bytes: await oldPage(world)(before, [], () => empty),
      meaning: stated(everything, nothingSaid, empty, true)
    }
    const devices = ['a', 'b', 'c', 'd'].map(name => ({
      isOld: name < 'c',
      old: oldPage(world),
      page: world.open(name),
      copy: first
    }))
    for (let step = 0; step < 40; step++) {
      const device = world.pick(devices)
      const met = [device.copy, world.pick(devices).copy]
      const siblings = siblingsOf(...met.map(({ bytes }) => bytes))
      const meaning = joined(
        everything,
        met.map(copy => copy.meaning)
      )
      check(siblings, meaning)
      const next = changed(
        everything,
        shown(device.isOld ? before : now, siblings),
        world.random,
        removesKeys
      )
      const isPut = !device.isOld && world.random.below(5) === 0
      const bytes = device.isOld
        ? await device.old(before, siblings, () => next)
        : isPut
          ? device.page.put(now, siblings, next)
          : device.page.update(now, siblings, () => next)
      expect(
        [shown(before, siblingsOf(bytes)), shown(now, siblingsOf(bytes))],
        `seed ${seed}, step ${step}`
      ).toEqual([next, next])
      device.copy = { bytes, meaning: stated(everything, meaning, next, isPut) }
    }
  }

  test('both show what users meant, whoever wrote and merged it', async () => {
    const formats = [
      released.dataTypeFormat({ of: typeOf(everything, released) }),
      dataTypeFormat({ of: typeOf(everything) })
    ]
    for (const seed of seeds(sample(100)))
      await play(seed, false, (siblings, meaning) => {
        for (const format of formats)
          expect(shown(format, siblings), `seed ${seed}`).toEqual(valueOf(everything, meaning))
      })
  })

  test('each reads the value that the other wrote or merged, also where keys are removed', async () => {
    const [before, now] = [
      released.dataTypeFormat({ of: typeOf(everything, released) }),
      dataTypeFormat({ of: typeOf(everything) })
    ]
    for (const seed of seeds(sample(100)))
      await play(seed, true, siblings => {
        expect(shown(before, siblingsOf(now.merge(siblings))), `seed ${seed}`).toEqual(
          shown(now, siblings)
        )
        expect(shown(now, siblingsOf(before.merge(siblings))), `seed ${seed}`).toEqual(
          shown(before, siblings)
        )
      })
  })

  test("an old page's edit wins over the removal of its key with the count that it saw", async () => {
    const world = new World(prng(1))
    const [before, now] = [
      released.dataTypeFormat({ of: released.map(released.counter()) }),
      dataTypeFormat({ of: today.map(today.counter()) })
    ]
    const six = await oldPage(world)(before, [], () => ({ eggs: 6 }))
    const three = await oldPage(world)(before, siblingsOf(six), () => ({ eggs: 3 }))
    const none = await oldPage(world)(before, siblingsOf(six), () => ({}))
    expect(shown(now, siblingsOf(three, none))).toEqual({ eggs: 3 })
  })

  test('the sums of retired actors survive the edits and merges of an old page that was away', async () => {
    const world = new World(prng(1))
    const [before, now] = [
      released.dataTypeFormat({ of: released.counter() }),
      dataTypeFormat({ of: today.counter() })
    ]
    const values = [world.open('phone').put(now, [], 1)]
    for (let day = 1; day < 100; day++) {
      world.wallMs += dayMs
      values.push(world.open('phone').update(now, siblingsOf(values.at(-1)), count => count + 1))
    }
    const add = (...met: (Uint8Array | undefined)[]) =>
      oldPage(world)(before, siblingsOf(...met), count => count + 100)
    expect(shown(before, siblingsOf(await add(values[92]), values[99]))).toBe(200)
    expect(shown(now, siblingsOf(await add(await add(values[15]), values[99])))).toBe(300)
  })

  test("an old page's merge brings back no element that a retired actor had added", async () => {
    const world = new World(prng(1))
    const [before, now] = [
      released.dataTypeFormat({ of: released.set() }),
      dataTypeFormat({ of: today.set() })
    ]
    const days = (count: number, from: Uint8Array, tags: readonly string[]): Uint8Array =>
      seeds(count).reduce((bytes, day) => {
        world.wallMs += dayMs
        return world.open('phone').update(now, siblingsOf(bytes), () => [...tags, `day ${day}`])
      }, from)
    const stale = days(90, world.open('phone').put(now, [], ['first']), ['first'])
    const edited = await oldPage(world)(before, siblingsOf(stale), tags => [...tags, 'late'])
    expect(shown(before, siblingsOf(edited, days(5, stale, [])))).toEqual(['day 5', 'late'])
  })

  test('a repeated update counts once, also after an old page has merged its attempts and edited the result', async () => {
    const world = new World(prng(1))
    const [before, now] = [
      released.dataTypeFormat({ of: released.counter() }),
      dataTypeFormat({ of: today.counter() })
    ]
    const ten = world.open('first').put(now, [], 10)
    const request = requestOf('job')
    const attempts = siblingsOf(
      ...['ada', 'ben'].map(name =>
        world.open(name).update(now, siblingsOf(ten), count => count + 1, { request })
      )
    )
    const merged = now.merge(attempts)
    expect(shown(before, siblingsOf(merged))).toBe(11)
    for (const met of [attempts, siblingsOf(merged), siblingsOf(merged, ten)])
      expect(shown(now, siblingsOf(await oldPage(world)(before, met, count => count + 100)))).toBe(
        111
      )
  })

  test('a value still knows its early requests after an old page has merged and edited it', async () => {
    const world = new World(prng(1))
    const [before, now] = [
      released.dataTypeFormat({ of: released.counter() }),
      dataTypeFormat({ of: today.counter() })
    ]
    const jobsAt = (name: string): readonly string[] =>
      seeds(250).map(job => requestOf(`${name} ${job}`))
    const zero = world.open('first').put(now, [], 0)
    const copies = ['ada', 'ben'].map(name => {
      const page = world.open(name)
      return jobsAt(name).reduce(
        (bytes, request) => page.update(now, siblingsOf(bytes), count => count + 1, { request }),
        zero
      )
    })
    const edited = siblingsOf(
      await oldPage(world)(before, siblingsOf(...copies), count => count + 1)
    )
    expect([shown(before, edited), shown(now, edited)]).toEqual([501, 501])
    expect(
      ['ada', 'ben'].flatMap(jobsAt).filter(request => !now.contains(edited, request))
    ).toEqual([])
  })

  describe('an upgrade', () => {
    const versionsOf = ({ record, text, number, counter, set, map }: Types) => {
      const fields = { title: text(), amount: number() }
      const of = record({
        ...fields,
        count: counter(),
        label: text(),
        tags: set(),
        bins: map(record({ n: counter(), name: text() }))
      })
      const upgrade = (old: ValueOf<typeof of>) => ({ ...old, ...filled(old.amount) })
      return { first: { of: record(fields) }, second: { of, version: 2, upgrade } }
    }
    const filled = (amount: number) => ({
      count: amount,
      label: `${amount}`,
      tags: [`${amount}`],
      bins: { top: { n: amount, name: 'top' } }
    })

    test.each([
      [10, 10],
      [10, 12],
      [12, 10]
    ])('of %i by an old page and of %i by a new one counts once', async (atOld, atNew) => {
      const world = new World(prng(1))
      const [old, now] = [versionsOf(released), versionsOf(today)]
      const [first, before, second] = [
        released.dataTypeFormat(old.first),
        released.dataTypeFormat(old.second),
        dataTypeFormat(now.second)
      ]
      const ten = await oldPage(world)(first, [], () => ({ title: '', amount: 10 }))
      const twelve = await oldPage(world)(first, siblingsOf(ten), () => ({ title: '', amount: 12 }))
      const plusOne = <Value extends { count: number }>(value: Value): Value => ({
        ...value,
        count: value.count + 1
      })
      const byOld = await oldPage(world)(before, siblingsOf(atOld === 10 ? ten : twelve), plusOne)
      const byNew = world
        .open('new')
        .update(second, siblingsOf(atNew === 10 ? ten : twelve), plusOne)
      const meant = { ...filled(atOld), count: atOld + 2 }
      expect(shown(second, siblingsOf(byOld, byNew))).toMatchObject(meant)
      expect(shown(before, siblingsOf(second.merge(siblingsOf(byOld, byNew))))).toMatchObject(meant)
      expect(shown(second, siblingsOf(before.merge(siblingsOf(byOld, byNew)))).count).toBe(
        atOld + 2
      )
    })
  })
})
