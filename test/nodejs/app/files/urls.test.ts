/** The URL of a file: RFC 9110 and 9111, grants, and the bounds of downloads. */
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { DownloadLimiter } from '../../../../src/app/files/server/download-limiter.ts'
import { fileUrl } from '../../../../src/entry/files-server.ts'
import { serveOn, storages, stopBuckets } from './buckets.ts'
import { blobOf, sent, serve } from './file-server.ts'

afterAll(stopBuckets)

const headersOf = (response: Response) => Object.fromEntries(response.headers)

describe.each(storages)('with %s', kind => {
  test('a URL answers HEAD, ranges and conditions, and 410 after a delete', async () => {
    const { handle, open, fetchAs } = await serveOn(kind)
    const ada = await open('ada')
    const video = await ada.add('board:1', new Blob(['0123456789'], { type: 'video/mp4' }))
    const empty = await ada.add('board:1', new Blob([]))
    await sent(ada)
    const head = await fetchAs('bob', ada.url(video), { method: 'HEAD' })
    const etag = head.headers.get('etag') ?? ''
    expect(headersOf(head)).toMatchObject({
      'content-length': '10',
      'content-type': 'video/mp4',
      'accept-ranges': 'bytes',
      'cache-control': 'private, no-store, no-transform',
      'content-disposition': 'inline',
      etag: expect.stringMatching(/^"\w+"$/)
    })
    const cases: readonly [Record<string, string>, number, string?, string?][] = [
      [{}, 200, '0123456789'],
      [{ range: 'bytes=2-4' }, 206, '234', 'bytes 2-4/10'],
      [{ range: 'bytes=7-' }, 206, '789', 'bytes 7-9/10'],
      [{ range: 'bytes=8-99' }, 206, '89', 'bytes 8-9/10'],
      [{ range: 'bytes=-2' }, 206, '89', 'bytes 8-9/10'],
      [{ range: 'bytes=-99' }, 206, '0123456789', 'bytes 0-9/10'],
      [{ range: 'bytes=10-' }, 416, '', 'bytes */10'],
      [{ range: 'bytes=-0' }, 416, '', 'bytes */10'],
      [{ range: 'bytes=4-2' }, 200, '0123456789'],
      [{ range: 'bytes=0-1,4-5' }, 200, '0123456789'],
      [{ range: 'bytes=9-', 'if-range': etag }, 206, '9', 'bytes 9-9/10'],
      [{ range: 'bytes=9-', 'if-range': `W/${etag}` }, 200, '0123456789'],
      [{ 'if-none-match': `"other", W/${etag}` }, 304],
      [{ 'if-none-match': '"other"' }, 200, '0123456789'],
      [{ 'if-match': '"other"' }, 412],
      [{ 'if-match': '*' }, 200, '0123456789']
    ]
    for (const [headers, status, body = '', range = null] of cases) {
      const answer = await fetchAs('bob', ada.url(video), { headers })
      const text = await answer.text()
      const got = [answer.status, answer.ok ? text : '', answer.headers.get('content-range')]
      expect([headers, ...got]).toEqual([headers, status, body, range])
    }
    expect(await (await fetchAs('bob', ada.url(empty))).text()).toBe('')
    await handle.delete(video)
    const gone = await fetchAs('bob', ada.url(video), { headers: { 'if-none-match': etag } })
    expect([gone.status, gone.headers.get('cache-control')]).toEqual([410, 'no-store'])
  })
})

test("Ada's public files do not make those of the user ada/work public", async () => {
  const { url, open, fetchAs } = await serve({
    publicGroups: ['photos:ada'],
    login: ({ headers }) =>
      headers.has('x-user')
        ? { user: 'ada', grants: [{ prefix: 'photos', read: true, write: true }] }
        : { user: 'visitor', grants: [] }
  })
  const files = await open('ada')
  const nested = await files.add('photos:ada:work', blobOf(10))
  const other = await files.add('photos:ada/work', blobOf(10))
  await sent(files)
  expect((await fetchAs(undefined, fileUrl(url, nested))).status).toBe(200)
  expect((await fetchAs(undefined, fileUrl(url, other))).status).toBe(403)
})

test('a URL follows the grants, and only a public file may enter a shared cache', async () => {
  const { url, open, fetchAs } = await serve({
    publicGroups: ['news'],
    origins: ['https://app.example'],
    login: ({ headers }) =>
      headers.has('x-user')
        ? { user: 'ada', grants: [{ prefix: [], read: true, write: true }] }
        : { user: 'visitor', grants: [{ prefix: 'shop', read: true }] }
  })
  const ada = await open('ada')
  const urlIn = async (group: string) => fileUrl(url, await ada.add(group, blobOf(10)))
  const [board, shop, news, other] = [
    await urlIn('board'),
    await urlIn('shop'),
    await urlIn('news:2'),
    await urlIn('newsroom')
  ]
  await sent(ada)
  const foreign = { 'sec-fetch-site': 'cross-site', referer: 'https://other.example/' }
  const answer = async (user: string | undefined, to: string, headers = {}) => {
    const { status, headers: got } = await fetchAs(user, to, { headers })
    const caching = got.get('cache-control')?.split(',')[0]
    return `${status} ${caching} ${got.get('cross-origin-resource-policy')}`
  }
  expect([
    await answer('ada', board),
    await answer(undefined, board),
    await answer(undefined, other),
    await answer(undefined, shop),
    await answer(undefined, news, foreign),
    await answer('ada', board, foreign),
    await answer('ada', board, { ...foreign, referer: 'https://app.example/cards' }),
    await answer('ada', board, { ...foreign, 'sec-fetch-dest': 'document' })
  ]).toEqual([
    '200 private same-origin',
    '403 no-store same-origin',
    '403 no-store same-origin',
    '200 private same-origin',
    '200 public cross-origin',
    '403 no-store same-origin',
    '200 private cross-origin',
    '200 private same-origin'
  ])
})

test('no URL makes a page of a file, and an encrypted file has none', async () => {
  const { open, fetchAs } = await serve()
  const ada = await open('ada')
  const page = await ada.add('board', new Blob(['<script>'], { type: 'text/html' }))
  await sent(ada)
  for (const type of ['text/html', 'image/svg%2Bxml', 'image/png,text/html', ''])
    expect(
      headersOf(await fetchAs('bob', ada.url(page).replace(/type=.*/, `type=${type}`)))
    ).toMatchObject({
      'content-type': 'application/octet-stream',
      'content-disposition': 'attachment',
      'content-security-policy': expect.stringContaining('sandbox'),
      'x-content-type-options': 'nosniff'
    })
  const secret = await ada.add('board', blobOf(1), { encrypt: true })
  expect(() => ada.url(secret)).toThrow('An encrypted file has no URL')
})

async function downloading(clientTimeoutMs: number) {
  const { handle, open } = await serve({ clientTimeoutMs })
  const ada = await open('ada')
  const photo = await ada.add('board', blobOf(10))
  await sent(ada)
  return (user: string, signal: AbortSignal | null = null, element = 'empty') =>
    handle(
      new Request(ada.url(photo), {
        headers: { 'x-user': user, 'sec-fetch-dest': element },
        signal
      })
    )
}

test('a download beyond the bound waits for its turn, and only too many of those are refused', async () => {
  const download = await downloading(600_000)
  const open = await Promise.all(Array.from({ length: 128 }, () => download('bob')))
  const clients = Array.from({ length: 2049 }, () => new AbortController())
  const waiting = clients.map(({ signal }) => download('bob', signal))
  const [refused, index] = await Promise.race(
    waiting.map(async (answer, at) => [await answer, at] as const)
  )
  expect(refused.status).toBe(429)
  expect((await (await download('cyd')).bytes()).length).toBe(10)
  // Those who leave take no turn, and one free turn serves all who stay.
  const staying = waiting.filter((_, at) => at % 100 === 0 && at !== index)
  for (const [at, client] of clients.entries()) if (at % 100 !== 0) client.abort()
  await open.pop()?.body?.cancel()
  const sizes = await Promise.all(staying.map(async each => (await (await each).bytes()).length))
  expect(new Set(sizes)).toEqual(new Set([10]))
  for (const { body } of open) await body?.cancel()
})

test('a download that stands still ends', async () => {
  const { body } = await (await downloading(1000))('bob')
  await expect(body?.getReader().closed).rejects.toThrow('stood still')
})

test('a program that asks for a whole album before it reads gets 429, and an image waits on', async () => {
  const download = await downloading(4000)
  const open = await Promise.all(Array.from({ length: 128 }, () => download('bob')))
  const image = download('bob', null, 'image')
  expect((await download('bob')).status).toBe(429)
  const sizes = await Promise.all(open.map(async answer => (await answer.bytes()).length))
  expect(new Set([...sizes, (await (await image).bytes()).length])).toEqual(new Set([10]))
})

test('a download waits on for as long as an open one is being read', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const turns = new DownloadLimiter(60_000)
  const take = () => turns.take('bob', new Request('http://localhost'))
  const [slow] = await Promise.all(Array.from({ length: 128 }, take))
  const waiting = take()
  for (let second = 0; second < 60; second++) {
    await vi.advanceTimersByTimeAsync(1000)
    slow?.onProgress()
  }
  slow?.end()
  await expect(waiting).resolves.toHaveProperty('end')
})
