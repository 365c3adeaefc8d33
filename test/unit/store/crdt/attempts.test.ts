/**
 * The notes by which a value knows its latest edits: what they cost, and how long they last.
 * `histories.test.ts` has random repetitions.
 */
import { expect, test } from 'vitest'
import {
  attemptAnnotationsBytesMax,
  deviceActorsMax,
  namedAttemptsMax
} from '../../../../src/dynamo/core/limits.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { counter, map } from '../../../../src/store/crdt/data-types.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { long } from '../../../setup/sample.ts'
import { requestOf, seeds, shown, siblingsOf, World, type Call, type Page } from './pages.ts'

const likes = dataTypeFormat({ of: counter() })
const request = requestOf('job')

function add(page: Page, amount: number, met: readonly Uint8Array[], call?: Call): Uint8Array {
  return page.update(likes, siblingsOf(...met), count => count + amount, call)
}

function start(): { world: World; ada: Page; ben: Page; zero: Uint8Array } {
  const world = new World(prng(1))
  return {
    world,
    ada: world.open('ada'),
    ben: world.open('ben'),
    zero: world.open('first').put(likes, [], 0)
  }
}

test('attempts that added different amounts count as one of them, and a repeated put states its value once', () => {
  const { ada, ben, zero } = start()
  expect([3, 5]).toContain(
    shown(likes, siblingsOf(add(ada, 3, [zero], { request }), add(ben, 5, [zero], { request })))
  )
  expect(
    shown(
      likes,
      siblingsOf(...[ada, ben].map(page => page.put(likes, siblingsOf(zero), 7, { request })))
    )
  ).toBe(7)
})

test('an attempt counts again when a removal takes the other one away', () => {
  const carts = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const attempts = ['ada', 'ben'].map(name =>
    world.open(name).update(carts, [], () => ({ eggs: 6 }), { request })
  )
  const merged = carts.merge(siblingsOf(...attempts))
  expect(shown(carts, siblingsOf(merged))).toEqual({ eggs: 6 })
  for (const attempt of attempts)
    expect(
      shown(carts, siblingsOf(merged, world.open('cyd').put(carts, siblingsOf(attempt), {})))
    ).toEqual({ eggs: 6 })
})

test('an edit of a thousand counters is undone in each, and its note pushes out no other', () => {
  const polls = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const votes = Object.fromEntries(seeds(1000).map(answer => [`${answer}`.padEnd(70, '.'), answer]))
  const first = world.open('first').put(polls, [], {}, { request: requestOf('first') })
  const attempts = ['ada', 'ben'].map(name =>
    world.open(name).update(polls, siblingsOf(first), () => votes, { request })
  )
  expect(shown(polls, siblingsOf(...attempts))).toEqual(votes)
  expect(polls.contains(siblingsOf(attempts[0]), requestOf('first'))).toBe(true)
})

test('edits that succeed leave one note, and push out none of an edit that is in doubt', () => {
  const { ada, ben, zero } = start()
  const inDoubt = add(ada, 1, [zero], { isInDoubt: true })
  const later = seeds(500).reduce(bytes => add(ada, 1, [bytes]), inDoubt)
  expect(later.length).toBeLessThan(inDoubt.length + 150)
  expect(
    shown(likes, siblingsOf(later, add(ben, 1, [zero], { request: requestOf(inDoubt) })))
  ).toBe(501)
})

test('a value has notes on its last requests, and no more', () => {
  const { ada, zero } = start()
  const last = seeds(150).reduce(
    (bytes, job) => add(ada, 1, [bytes], { request: requestOf(`${job}`) }),
    zero
  )
  expect(last.length).toBeLessThan(namedAttemptsMax * 130)
  expect(
    seeds(namedAttemptsMax).filter(
      back => !likes.contains(siblingsOf(last), requestOf(`${151 - back}`))
    )
  ).toEqual([])
})

test('as many requests count once if each changes several counters, also beside a stale attempt after further edits', () => {
  const stock = dataTypeFormat({ of: map(counter()) })
  const world = new World(prng(1))
  const keysOf = (job: number): string[] =>
    seeds(5).map(part => requestOf(`${job % 16} ${part}`).padEnd(36, '0'))
  const book = (
    page: Page,
    met: readonly Uint8Array[],
    keys: readonly string[],
    name: string
  ): Uint8Array =>
    page.update(
      stock,
      siblingsOf(...met),
      counts => ({
        ...counts,
        ...Object.fromEntries(keys.map(key => [key, (counts?.[key] ?? 0) + 1]))
      }),
      { request: requestOf(name) }
    )
  const jobsAt = (page: Page): readonly Uint8Array[] =>
    seeds(namedAttemptsMax).reduce(
      (met: readonly Uint8Array[], job) => [book(page, met, keysOf(job), `${job}`)],
      []
    )
  const [ada, ben] = [jobsAt(world.open('ada')), jobsAt(world.open('ben'))]
  const later = book(world.open('cyd'), [...ada, ...ben], ['other'], 'other')
  for (const met of [
    [...ada, ...ben],
    [later, ...ada]
  ])
    expect(Object.values(shown(stock, siblingsOf(...met))).slice(0, 80)).toEqual(
      seeds(80).map(() => namedAttemptsMax / 16)
    )
})

test('the notes of edits that change very many counters take bounded room', () => {
  const polls = dataTypeFormat({ of: map(counter()) })
  const page = new World(prng(1)).open('ada')
  const votes = (count: number) =>
    Object.fromEntries(seeds(100).map(answer => [`${answer}`.padEnd(100, '.'), count]))
  const first = page.put(polls, [], votes(1))
  const last = seeds(20).reduce(
    (bytes, job) =>
      page.put(polls, siblingsOf(bytes), votes(job + 1), { request: requestOf(`${job}`) }),
    first
  )
  expect(last.length).toBeLessThan(first.length + attemptAnnotationsBytesMax)
})

test(
  'a repeat stays undone when its notes are forgotten and its actors retired, and the value grows only by a fingerprint',
  { ...long, timeout: 180_000 },
  () => {
    const { world, zero } = start()
    const values = [zero]
    for (const job of seeds(3 * deviceActorsMax)) {
      const attempts = ['ada', 'ben'].map(name =>
        add(world.open(name), 1, values.slice(-1), { request: requestOf(`${job}`) })
      )
      values.push(add(world.open(job % 2 === 0 ? 'ada' : 'ben'), 1, attempts))
    }
    const [early, last] = [values[2 * deviceActorsMax], values.at(-1)] as [Uint8Array, Uint8Array]
    expect(last.length).toBeLessThan(early.length + 200 + 10 * deviceActorsMax)
    for (const stale of [undefined, values[10], early])
      expect(shown(likes, siblingsOf(last, stale))).toBe(6 * deviceActorsMax)
  }
)
