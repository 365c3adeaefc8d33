/** Derived lists on one server. `test/simulated/app/rules/` has several back ends and faults. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { derive } from '../../../src/entry/derive.ts'
import { flag, json, record, register, set, text } from '../../../src/entry/public.ts'
import { testCluster, type TestCluster } from '../../../src/entry/testing.ts'
import { patienceMs } from '../../setup/patience.ts'

const patient = { timeout: patienceMs, interval: 5 }
let testing: TestCluster

beforeEach(async () => void (testing = await testCluster()))
afterEach(() => testing.stop())

async function boardApp() {
  const { server } = testing
  const boards = server.collection('boards', { of: register<readonly string[]>([]) })
  const users = server.collection('users', { of: flag() })
  const cards = server.collection('cards', { of: record({ title: text(), owner: text() }) })
  const mine = server.collection('mine', { of: record({ title: text(), board: text() }) })
  await boards.put('a:b', ['ada', 'ben'])
  await users.put('ada', true)
  await cards.in('a:b').put('milk', { title: 'Milk', owner: 'ada' })
  const errors: unknown[] = []
  const derivation = derive(server, {
    from: cards,
    fromGroups: boards,
    into: mine,
    intoGroups: users,
    rows: ({ title, owner }, members, { group = '' }) => {
      if (title === 'Bad') throw new Error('a bad title')
      return members.includes(owner) ? [{ group: owner, value: { board: group, title } }] : []
    },
    onError: error => errors.push(error)
  })
  await derivation.settled()
  const shows = async (user: string, ...titles: readonly string[]): Promise<void> =>
    await expect
      .poll(
        async () => (await mine.in(user).entries()).entries.map(({ value }) => value.title),
        patient
      )
      .toEqual(titles)
  return { boards, users, cards: cards.in('a:b'), mine, derivation, errors, shows }
}

test('rows follow their sources, the entries of their groups, and groups that come and go', async () => {
  const { boards, users, cards, mine, derivation, errors, shows } = await boardApp()
  expect(await mine.in('ada').keys()).toEqual(['a%3Ab:milk'])
  await cards.put('milk', { title: 'Tea', owner: 'ben' })
  await shows('ada')
  await users.put('ben', true)
  await shows('ben', 'Tea')
  await boards.put('a:b', ['ada'])
  await shows('ben')
  await boards.put('a:b', ['ben'])
  await shows('ben', 'Tea')
  await boards.delete('a:b')
  await shows('ben')
  await derivation.settled()
  expect(errors).toEqual([])
  expect(derivation.metrics()).toMatchObject({ 'derive.lists': 4, 'derive.differing': 0 })
})

test('the metrics count the rows for groups that intoGroups does not name', async () => {
  const { cards, derivation, errors, shows } = await boardApp()
  for (const id of ['tea', 'jam']) await cards.put(id, { title: id, owner: 'ben' })
  await cards.put('salt', { title: 'Salt', owner: 'ada' })
  await shows('ada', 'Milk', 'Salt')
  expect(errors).toEqual([])
  await expect
    .poll(() => derivation.metrics(), patient)
    .toMatchObject({ 'derive.sources': 4, 'derive.rows': 2, 'derive.omitted': 2 })
})

test('a start that learns the groups last writes nothing and tells of nothing', async () => {
  const { server } = testing
  const boards = server.collection('boards', { of: flag() })
  const from = server.collection('cards', { of: text() })
  const into = server.collection('titles', { of: text() })
  for (const board of ['home', 'work']) {
    await boards.put(board, true)
    await from.in(board).put('milk', 'Milk')
    await into.put(`${board}:milk`, 'Milk')
  }
  const late = Promise.withResolvers<void>()
  const fromGroups: Pick<typeof boards, 'changes'> = {
    async *changes(options) {
      await late.promise
      yield* boards.changes(options)
    }
  }
  const derivation = derive(server, { from, fromGroups, into, rows: value => [{ value }] })
  await expect.poll(() => derivation.metrics()['derive.rows'], patient).toBe(2)
  late.resolve()
  await derivation.settled()
  expect(derivation.metrics()).toMatchObject({ 'derive.writes': 0, 'derive.errors': 0 })
})

test('a row that somebody else has changed, added or made unreadable is mended', async () => {
  const { mine, shows } = await boardApp()
  await mine.in('ada').put('a%3Ab:milk', { title: 'Wrong', board: '' })
  for (const id of ['stray', '%:x', 'gone:x'])
    await mine.in('ada').put(id, { title: id, board: '' })
  await shows('ada', 'Milk')
  await testing.server.update(['mine:ada', 'a%3Ab:milk'], () => 'no row')
  await shows('ada', 'Milk')
})

test('a source for which rows throws has no rows, and the others go on', async () => {
  const { cards, errors, shows } = await boardApp()
  await cards.put('milk', { title: 'Bad', owner: 'ada' })
  await cards.put('tea', { title: 'Tea', owner: 'ada' })
  await shows('ada', 'Tea')
  expect(errors).toMatchObject([{ message: 'a bad title' }])
})

test('a row that cannot be written takes the old one away, names its source, and is not waited for', async () => {
  const { server } = testing
  const from = server.collection('offers', { of: text() })
  const into = server.collection('public', { of: text(), schema: z.string().max(10) })
  await from.in('town').put('bike', '555 0100')
  await from.in('town').put('long', 'Too long from the start')
  const errors: unknown[] = []
  const onError = (error: unknown): unknown => errors.push(error)
  const rows = (value: string) => [{ value }]
  const derivation = derive(server, { from, fromGroups: ['town'], into, rows, onError })
  await derivation.settled()
  expect(await into.keys()).toEqual(['town:bike'])
  await from.in('town').put('bike', 'Please write to me')
  await expect.poll(() => into.keys(), patient).toEqual([])
  await from.in('town').put('long', 'Short')
  await expect.poll(() => into.keys(), patient).toEqual(['town:long'])
  expect(errors).toMatchObject(
    ['long', 'bike'].map(id => ({
      code: 'ERR_VALUE_TYPE',
      details: { source: { list: 'offers:town', id }, list: 'public' }
    }))
  )
})

test.each([
  ['a row without a value', () => [{ value: undefined }]],
  ['two rows for one group', () => [{ value: 'one' }, { value: 'two' }]],
  ['a row with a wrong group', () => [{ group: 'ada', value: 'one' }]],
  ['a promise', async () => [{ value: 'one' }]]
])('%s takes the old row away, and is reported with its source', async (_, rows) => {
  const { server } = testing
  const from = server.collection('offers', { of: text() })
  const into = server.collection('public', { of: text() })
  await Promise.all([from.put('bike', 'new'), into.put('bike', 'old')])
  const errors: unknown[] = []
  const onError = (error: unknown): unknown => errors.push(error)
  await derive(server, { from, into, rows: rows as never, onError }).settled()
  expect(await into.keys()).toEqual([])
  expect(errors).toMatchObject([
    { code: 'ERR_OPTIONS', details: { source: { list: 'offers', id: 'bike' } } }
  ])
})

test('a row that reads back differently stays, and is reported once', async () => {
  const { server } = testing
  const from = server.collection('posts', { of: text() })
  const into = server.collection('tags', { of: set() })
  await from.put('post', 'tea milk tea')
  const errors: unknown[] = []
  const rows = (words: string) => [{ value: words.split(' ') }]
  await derive(server, { from, into, rows, onError: error => errors.push(error) }).settled()
  expect((await into.get('post')).value).toEqual(['milk', 'tea'])
  expect(errors).toMatchObject([{ details: { source: { id: 'post' } } }])
})

test('a group whose name is too long for a list holds nobody up', async () => {
  const { boards, derivation, errors } = await boardApp()
  await boards.put(':'.repeat(700), ['ada'])
  await expect.poll(() => errors.length, patient).toBe(1)
  await derivation.settled()
})

test('without groups a row has the id of its source, and a second start writes nothing', async () => {
  const { server } = testing
  const from = server.collection('words', { of: text() })
  const into = server.collection('sizes', { codec: json<number>(), merge: 'last-write-wins' })
  await Promise.all(Array.from({ length: 100 }, (_, at) => from.put(`${at}`, 'x'.repeat(at))))
  const writes = []
  for (let start = 0; start < 2; start++) {
    const derivation = derive(server, { from, into, rows: word => [{ value: word.length }] })
    await derivation.settled()
    await derivation.stop()
    writes.push(derivation.metrics()['derive.writes'] !== 0)
    await expect(derivation.settled()).rejects.toMatchObject({ code: 'ERR_CLOSED' })
  }
  expect([writes, (await into.get('42')).value]).toEqual([[true, false], 42])
})

test.each(['the same', 'other'])(
  'a derivation goes on when a second one with %s rows is stopped',
  async kind => {
    const { server } = testing
    const from = server.collection('words', { of: text() })
    const into = server.collection('copies', { of: text() })
    const rows = (value: string) => [{ value }]
    await from.put('1', 'tea')
    const first = derive(server, { from, into, rows })
    const second = derive(server, {
      from,
      into,
      rows: kind === 'other' ? () => [{ value: 'new' }] : rows
    })
    await (kind === 'other' ? second : first).settled()
    expect((await into.get('1')).value).toBe(kind === 'other' ? 'new' : 'tea')
    await second.stop()
    await from.put('2', 'jam')
    const values = async () => (await into.entries()).entries.map(({ value }) => value)
    await expect.poll(values, patient).toEqual(['tea', 'jam'])
    await first.settled()
  }
)

test.each([
  ['repairs', ['ben'], undefined],
  ['inspections', ['ada'], undefined],
  ['inspections', ['ben'], 'ERR_USAGE'],
  ['inspections', ['ada', 'ben'], 'ERR_USAGE']
])("after Ben's repairs, deriving %s for %j fails with %s", async (name, intoGroups, code) => {
  const listOf = (list: string) => testing.server.collection(list, { of: text() })
  const start = async (from: string, scopes: string[]) =>
    void derive(testing.server, {
      from: listOf(from),
      into: listOf('mine'),
      intoGroups: scopes,
      rows: () => []
    })
  await start('repairs', ['ben'])
  expect(
    await start(name, intoGroups).catch((error: unknown) => (error as { code: string }).code)
  ).toBe(code)
})

test('wrong options fail the call', () => {
  const words = testing.server.collection('words', { of: text() })
  const call = (options: object) => () => derive(testing.server, options as never)
  expect(call({ from: words, fromGroups: [1] })).toThrow(/fromGroups must.*into must.*rows must/)
  expect(call({ from: words, into: words, rows: () => [] })).toThrow('another collection')
})
