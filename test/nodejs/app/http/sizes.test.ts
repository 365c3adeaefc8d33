/**
 * Answers keep their sizes whatever is stored, and a value that cannot be shown hides only itself.
 */
import { describe, expect, test } from 'vitest'
import {
  RequestLimiter,
  heldBytesMax,
  smallBytesMax
} from '../../../../src/app/http/request-limiter.ts'
import { AdmissionSemaphore } from '../../../../src/app/http/admission-semaphore.ts'
import { itemRow } from '../../../../src/app/http/items.ts'
import { valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { json, type Codec, type RangeEntry } from '../../../../src/entry/nodejs.ts'
import { errorOf, startPeer } from '../../../setup/peers.ts'
import { asJson, everything, serve, site, type StreamEvent } from './served.ts'

const pageBytesMax = 4 * 1024 * 1024
const idsIn = (rows: unknown): readonly string[] =>
  (rows as readonly { readonly id: string }[]).map(({ id }) => id)
const rowsIn = (events: readonly StreamEvent[], field: string): readonly unknown[] =>
  events.flatMap(({ data }) => data[field])

/** Makes large or odd values of few bytes, as a codec with compression or with classes does. */
const unpacking: Codec<unknown> = {
  encode: json<unknown>().encode,
  decode: bytes => {
    const value = json<unknown>().decode(bytes)
    const odd: Readonly<Record<string, unknown>> = {
      bigint: 7n,
      map: new Map([[1, 2]]),
      nan: [Number.NaN]
    }
    return typeof value === 'number' ? 'x'.repeat(value) : (odd[String(value)] ?? value)
  }
}
const notes = { codec: unpacking, merge: 'last-write-wins' } as const

test('a value that cannot be shown hides only itself, and the log names its key once', async () => {
  const errors: Error[] = []
  const { send, follow, peer } = await serve({
    collections: { notes },
    onError: error => errors.push(error as Error)
  })
  const bad = {
    bigint: '"bigint"',
    deep: `{"private":${'['.repeat(9000)}${']'.repeat(9000)}}`,
    huge: String(13 * 1024 * 1024),
    map: '"map"',
    nan: '"nan"',
    rounded: '[1e400]'
  }
  for (const [id, value] of Object.entries({ ...bad, first: '"tea"', sound: '"milk"' }))
    await peer.put(['notes', id], null, value)
  for (const end of ['', ' '])
    await peer.put(['notes', 'wide'], null, `[${'{},'.repeat(340_000)}0]${end}`)
  await peer.put(['notes', Uint8Array.of(255)], null, '"no id"')
  const hidden = [...Object.keys(bad), 'wide']

  const page = (await send('GET', '/collections/notes/entries')).json
  expect([idsIn(page['entries']), idsIn(page['unreadable'])]).toEqual([['first', 'sound'], hidden])
  const events = await (await follow('/collections/notes/changes')).untilCurrent()
  expect([idsIn(rowsIn(events, 'changes')), idsIn(rowsIn(events, 'unreadable'))]).toEqual([
    ['first', 'sound'],
    hidden
  ])
  for (const id of hidden)
    expect((await send('GET', `/collections/notes/entries/${id}`)).status, id).toBe(409)
  expect(await send('PATCH', '/collections/notes/entries/wide', '{}')).toMatchObject({
    status: 409,
    code: 'ERR_TOO_MANY_SIBLINGS'
  })
  expect(errors.map(({ message }) => /\[.*\]/.exec(message)?.[0])).toEqual(
    [...hidden, '%FF'].map(id => `["notes","${id}"]`)
  )

  await peer.put(['notes', 'deep'], null, '"beside it"')
  const beside = { value: 'beside it', unreadable: { code: 'ERR_VALUE_MALFORMED' } }
  expect((await send('GET', '/collections/notes/entries/deep')).json).toMatchObject(beside)
})

test('values that grow when they are decoded fill no page and no event past its size, and an event resumes without loss', async () => {
  const { send, follow, peer } = await serve({ collections: { notes } })
  const stream = await follow('/collections/notes/changes')
  const before = (await stream.untilCurrent()).at(-1)?.id ?? ''
  await stream.cancel()
  for (const id of ['a', 'b', 'c']) await peer.put(['notes', id], null, '1500000')
  const first = await send('GET', '/collections/notes/entries')
  expect([
    idsIn(first.json['entries']),
    first.json['next'],
    first.bytes.length <= pageBytesMax
  ]).toEqual([['a', 'b'], '?from=c', true])

  const whole = await (await follow('/collections/notes/changes')).untilCurrent()
  expect(
    whole.map(({ data, bytes }) => [idsIn(data['changes']), data['reset'], bytes <= pageBytesMax])
  ).toEqual([
    [['a', 'b'], true, true],
    [['c'], false, true]
  ])
  const [half, rest] = await (
    await follow(`/collections/notes/changes?cursor=${before}`)
  ).untilCurrent()
  expect([half?.id, half?.data['isCurrent'], rest?.id === before]).toEqual([before, false, false])
})

test('a text that JSON would make six times as long comes as base64, unless it is short', async () => {
  const { send, peer } = await serve()
  await peer.put(['zeros', 'long'], null, new Uint8Array(valueBytesMax))
  await peer.put(['zeros', 'short'], null, new Uint8Array(2))
  const long = { siblings: [{ base64: Buffer.alloc(valueBytesMax).toString('base64') }] }
  expect((await send('GET', '/lists/zeros/items')).json['entries']).toMatchObject([
    long,
    { siblings: [{ text: '\0\0' }] }
  ])
  expect((await send('GET', '/lists/zeros/items/long', undefined, asJson)).json).toMatchObject(long)
})

test('an item with more siblings than puts can leave is named, without its values and its context', async () => {
  const peer = await startPeer({ listen: [] })
  await peer.put(['files', 'a'], null, new Uint8Array(valueBytesMax))
  const one = (await peer.range('files')).entries[0] as RangeEntry
  const thirteen = <Part>(parts: readonly Part[]): readonly Part[] =>
    Array.from({ length: 13 }, () => parts).flat()
  const reported: Uint8Array[] = []
  const item = { ...one, values: thirteen(one.values), siblings: thirteen(one.siblings) }
  const { shown, unreadable } = itemRow({ reportHidden: ({ key }) => reported.push(key) }, item)
  const named = {
    item: 'a',
    itemEncoded: 'a',
    code: 'ERR_VALUE_MALFORMED',
    message: expect.stringContaining('12 MiB')
  }
  expect([shown, JSON.parse(new TextDecoder().decode(unreadable)), reported]).toEqual([
    undefined,
    named,
    [one.key]
  ])
})

describe('bytes on their way', () => {
  test('are bounded for each user and for all, and are free again when a request ends', async () => {
    const accounts = new RequestLimiter(0)
    const admit = (user: string): ReturnType<RequestLimiter['admit']> =>
      accounts.admit({ user, limits: {} }, 'read')
    const [ada, ben] = [admit('ada'), admit('ben')]
    ada.hold(heldBytesMax.ofUser)
    expect(await errorOf(() => admit('ada').hold(smallBytesMax + 1))).toMatchObject({ status: 429 })
    ben.hold(heldBytesMax.ofAll - heldBytesMax.ofUser)
    expect(await errorOf(() => admit('cy').hold(smallBytesMax + 1))).toMatchObject({ status: 503 })
    ada.end()
    ada.hold(heldBytesMax.ofUser)
    expect(admit('ada').hasCapacity()).toBe(true)
  })

  test('at their bound refuse large requests and make a stream wait, and small requests go on', async () => {
    const { send, follow, handle, peer } = await serve({
      login: () => ({ ...everything, limits: { watches: 4 } })
    })
    await peer.put(['files', 'a'], null, new Uint8Array(valueBytesMax).fill(255))
    const stream = await follow('/lists/news/changes')
    await stream.untilCurrent()
    // Each of these is large, and has not come whole, so it counts as the largest body. Two answers
    // fill the rest.
    const leaving = Array.from({ length: 126 }, () =>
      Promise.withResolvers<ReadableStreamDefaultController>()
    )
    const uploads = leaving.map(({ resolve }) => {
      const body = new ReadableStream(
        { start: each => each.enqueue(new Uint8Array(smallBytesMax + 1)), pull: resolve },
        { highWaterMark: 0 }
      )
      return send('PUT', '/keys/upload', body)
    })
    const controllers = await Promise.all(leaving.map(({ promise }) => promise))
    const other = await follow('/lists/files/changes')
    const unread = await handle(new Request(`${site}/lists/files/items`))
    await peer.put(['news', 'a'], null, 'x'.repeat(valueBytesMax))
    await stream.untilCurrent()

    expect([unread.status, (await send('GET', '/lists/files/items/a')).status]).toEqual([200, 429])
    expect((await send('PUT', '/keys/large', new Uint8Array(smallBytesMax + 1))).status).toBe(429)
    const waiting = other.untilCurrent()
    expect((await send('PUT', '/keys/small', 'x')).status).toBe(200)
    for (const controller of controllers) controller.error(new Error('the client has left'))
    await Promise.all(uploads)
    expect(rowsIn(await waiting, 'changes')).toMatchObject([{ item: 'a' }])
    expect((await send('GET', '/lists/files/items/a')).status).toBe(200)
  })
})

test('heavy work waits in order, light work passes it, and a wait has an end', async () => {
  const gate = new AdmissionSemaphore(2048, 60_000)
  const entered: string[] = []
  const enter = (name: string, weight: number): Promise<() => void> =>
    gate.enter(weight).finally(() => entered.push(name))
  const leaveFirst = await enter('first', 1500)
  const [heaviest, middle] = [enter('heaviest', 9000), enter('middle', 300)]
  await enter('light', 2)
  leaveFirst()
  leaveFirst()
  const leaveHeaviest = await heaviest
  expect(entered).toEqual(['first', 'light', 'heaviest'])
  leaveHeaviest()
  await middle

  const impatient = new AdmissionSemaphore(1, 1)
  await impatient.enter(1)
  expect(await errorOf(() => impatient.enter(1))).toMatchObject({
    code: 'ERR_OVERLOADED',
    status: 503
  })
})
