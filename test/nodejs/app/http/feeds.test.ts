/** Feeds as server-sent events: what they say, where they resume, and when they end. */
import { expect, test } from 'vitest'
import type { HttpLogin } from '../../../../src/entry/http.ts'
import { text } from '../../../../src/entry/nodejs.ts'
import { until } from '../../../setup/until.ts'
import { everything, serve, site, type Served, type Stream, type StreamEvent } from './served.ts'

const changesIn = (events: readonly StreamEvent[]): readonly unknown[] =>
  events.flatMap(({ data }) => data['changes'])

async function nextChange(stream: Stream): Promise<unknown> {
  return changesIn(await stream.untilCurrent())[0] ?? nextChange(stream)
}

/** True if another stream is let in. */
async function hasCapacity({ follow }: Served): Promise<boolean> {
  const stream = await follow('/lists/other/changes')
  await stream.cancel()
  return stream.status === 200
}

test('a feed gives the list and then its changes, and resumes by Last-Event-ID', async () => {
  const { follow, peer } = await serve()
  const forged = 'a\n\nevent: failure\rdata: {}'
  await peer.put(['chat', '1'], null, forged)
  const first = await follow('/lists/chat/changes')
  const events = await first.untilCurrent()
  expect(events.some(({ data }) => data['reset'])).toBe(true)
  expect(changesIn(events)).toMatchObject([
    { item: '1', deleted: false, siblings: [{ text: forged }] }
  ])
  await peer.put(['chat', '2'], null, 'live')
  expect(await nextChange(first)).toMatchObject({ item: '2' })
  await first.cancel()

  await peer.delete(['chat', '1'], null, { force: true })
  const again = await follow('/lists/chat/changes?cursor=now', {
    headers: { 'last-event-id': events.at(-1)?.id ?? '' }
  })
  const resumed = await again.untilCurrent()
  expect(resumed.some(({ data }) => data['reset'])).toBe(false)
  expect(changesIn(resumed)).toMatchObject([{ item: '2' }, { item: '1', deleted: true }])
  const damaged = await follow('/lists/chat/changes', { headers: { 'last-event-id': 'nonsense' } })
  expect((await damaged.untilCurrent()).some(({ data }) => data['reset'])).toBe(true)
})

test('a client that loses its stream after each event of a long list gets each item once', async () => {
  const { follow, peer } = await serve()
  for (let item = 0; item < 40; item++)
    await peer.put(['parts', `${item}`], null, 'x'.repeat(20_000))
  const events: StreamEvent[] = []
  while (events.at(-1)?.data['isCurrent'] !== true && events.length < 10) {
    const headers = { 'last-event-id': events.at(-1)?.id ?? '' }
    const stream = await follow('/lists/parts/changes', { headers })
    events.push((await stream.next()) as StreamEvent)
    await stream.cancel()
  }
  expect(changesIn(events)).toHaveLength(40)
  expect(events.map(({ data }) => data['reset'])).toEqual([true, false, false])
})

test("a collection's feed has values, and ends when the peer stops", async () => {
  const { follow, peer } = await serve({ collections: { todos: { of: text() } } })
  const todos = peer.collection('todos', { of: text() }).in('home')
  await todos.put('old', 'Old')
  const stream = await follow('/collections/todos/changes?group=home&cursor=now')
  expect(changesIn(await stream.untilCurrent())).toEqual([])
  await todos.put('tea', 'Tea')
  expect(await nextChange(stream)).toEqual({ id: 'tea', value: 'Tea', deleted: false })
  await todos.delete('tea')
  expect(await nextChange(stream)).toEqual({ id: 'tea', deleted: true })
  const ended = (async () => {
    while ((await stream.next()) !== undefined);
  })()
  await peer.stop()
  await ended
  expect((await follow('/lists/a/changes')).status).toBe(503)
})

test('nothing is queued for a reader that does not read: it gets the latest state', async () => {
  const { follow, peer } = await serve()
  const stream = await follow('/lists/clock/changes')
  await stream.untilCurrent()
  for (let tick = 1; tick <= 200; tick++) await peer.update(['clock', 'now'], () => String(tick))
  const seen: string[] = []
  while (seen.at(-1) !== '200')
    seen.push(((await nextChange(stream)) as { siblings: [{ text: string }] }).siblings[0].text)
  expect(seen.length).toBeLessThanOrEqual(2)
})

test('streams are bounded for each user and for all, and one whose client leaves frees its place', async () => {
  const login = (request: Request): HttpLogin => ({
    ...everything,
    user: request.headers.get('user') ?? 'ada',
    limits: { watches: 1 }
  })
  const served = await serve({ login, streamsMax: 2 })
  const open = (user: string, signal: AbortSignal | null = null): Promise<Stream> =>
    served.follow('/lists/a/changes', { headers: { user }, signal })
  const leaving = new AbortController()
  const [ada, second, ben, cy] = [
    await open('ada', leaving.signal),
    await open('ada'),
    await open('ben'),
    await open('cy')
  ]
  expect([ada, second, ben, cy].map(({ status }) => status)).toEqual([200, 429, 200, 503])
  await ada.untilCurrent()
  const waiting = ada.next()
  leaving.abort()
  expect(await waiting).toBeUndefined()
  expect(await hasCapacity(served)).toBe(true)
  await ben.cancel()
  expect((await served.send('HEAD', '/lists/a/changes')).status).toBe(200)
  expect([(await open('ada')).status, (await open('cy')).status]).toEqual([200, 200])
})

test('a reader that reads nothing for too long is dropped', async () => {
  const served = await serve({ streamsMax: 1, clientTimeoutMs: 20 })
  const response = await served.handle(new Request(`${site}/lists/a/changes`))
  await until(() => hasCapacity(served))
  await expect(response.text()).rejects.toMatchObject({ code: 'ERR_ABORTED' })
})

test.each([
  ['grant', { user: 'ada', grants: [] }, 'ERR_FORBIDDEN'],
  ['login', undefined, 'ERR_NOT_ADMITTED']
])('a stream that loses its %s says so and ends', async (_what, later, code) => {
  let login: HttpLogin | undefined = everything
  const { follow } = await serve({ login: () => login, loginCheckMs: 10 })
  const stream = await follow('/lists/a/changes')
  await stream.untilCurrent()
  login = later
  let last: StreamEvent | undefined
  for (let event = await stream.next(); event !== undefined; event = await stream.next())
    last = event
  expect(last).toMatchObject({ type: 'failure', data: { error: { code } } })
})
