/** The calls of `agree` on one server. `test/simulated/app/rules/` has several back ends and faults. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { continued, includes, type Ballot, type Lineage } from '../../../src/app/agree/ballots.ts'
import { agree } from '../../../src/entry/agree.ts'
import { testCluster, type TestCluster } from '../../../src/entry/testing.ts'

let testing: TestCluster

beforeEach(async () => void (testing = await testCluster()))
afterEach(() => testing.stop())

const take = (user: string) => agree<string>(testing.server, 'names/ada', holder => holder ?? user)

test('the first caller keeps a name until it is freed', async () => {
  expect([await take('one'), await take('two')]).toEqual(['one', 'one'])
  await agree<string | undefined>(testing.server, 'names/ada', () => undefined)
  expect(await take('two')).toBe('two')
})

test('a thousand calls at once get a thousand numbers, in two proposals', async () => {
  const next = () => agree<number>(testing.server, 'number', (last = 0) => last + 1)
  const numbers = await Promise.all(Array.from({ length: 1000 }, next))
  expect(numbers).toEqual(numbers.map((_, index) => index + 1))
  expect(testing.server.metrics()['put.started']).toBe(4)
})

test('a function that throws, or gives no JSON, fails only its own call', async () => {
  const failing = [
    () => expect.unreachable('mine'),
    () => new Date(),
    async () => 'late',
    () => 'x'.repeat(1024 * 1024)
  ].map(change =>
    agree<unknown>(testing.server, 'names/ada', change).catch((error: unknown) => error)
  )
  expect(await take('one')).toBe('one')
  expect(await Promise.all(failing)).toMatchObject([
    { message: expect.stringContaining('mine') },
    { code: 'ERR_VALUE_NOT_SERIALIZABLE' },
    { message: expect.stringContaining('must not be async') },
    { code: 'ERR_VALUE_TOO_LARGE' }
  ])
})

test('a key of 0.3.0 goes on, and keeps the fields that 0.3.0 reads', async () => {
  const ballot = [7, 'a1b2c3d4e5f60718']
  const state = JSON.stringify({ promised: ballot, accepted: ballot, value: 41 })
  await testing.server.put('number', null, state)
  expect(await agree<number>(testing.server, 'number', (last = 0) => last + 1)).toBe(42)
  const [text = ''] = (await testing.server.get('number')).texts
  const next = [8, expect.any(String)]
  expect(JSON.parse(text)).toEqual({
    promised: next,
    accepted: next,
    value: 42,
    lineage: [ballot, next]
  })
})

test('a lineage tells of a proposal only as far as it reaches back', () => {
  const ballotOf = (round: number, author: number): Ballot => [round, `${author}`.padStart(12, '0')]
  let lineage: Lineage = [ballotOf(0, 0), ballotOf(2, 1)]
  for (let round = 4; round < 1000; round++) lineage = continued(lineage, ballotOf(round, 2))
  const told = () => [ballotOf(2, 1), ballotOf(3, 3)].map(ballot => includes(lineage, ballot))
  expect(told()).toEqual([true, false])
  for (let round = 1000; round < 1100; round++) lineage = continued(lineage, ballotOf(round, round))
  expect(told()).toEqual([undefined, undefined])
})

test('a key that a put has written is refused, and stays as it is', async () => {
  await testing.server.put('names/ada', null, '"mine"')
  await expect(take('one')).rejects.toMatchObject({ code: 'ERR_VALUE_MALFORMED', outcome: 'none' })
  expect((await testing.server.get('names/ada')).texts).toEqual(['"mine"'])
})

test('a signal ends the wait, and too many waiting calls are refused at once', async () => {
  const ending = new AbortController()
  const aborted = agree(testing.server, 'names/ada', () => 'gone', { signal: ending.signal })
  const many = Array.from({ length: 4096 }, () => take('one'))
  const refused = take('two')
  ending.abort()
  await expect(refused).rejects.toMatchObject({ code: 'ERR_OVERLOADED', outcome: 'none' })
  await expect(aborted).rejects.toMatchObject({ code: 'ERR_ABORTED' })
  expect(new Set(await Promise.all(many))).toEqual(new Set(['one']))
})
