/** Keys and lists over HTTP, and the description of all routes. */
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { routes } from '../../../../src/app/http/routes.ts'
import { keyBytesMax, siblingsMax, valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { LoadShedding } from '../../../../src/dynamo/protocol/requests/load-shedding.ts'
import { startCluster } from '../../../setup/peers.ts'
import { readText } from '../../../setup/project.ts'
import { asJson, description, resolved, serve, site, type Served } from './served.ts'

describe('the description', () => {
  test('has exactly the real routes, methods and parameters', () => {
    const described = Object.entries(resolved(description.paths)).flatMap(
      ([path, { parameters: shared = [], ...operations }]) =>
        Object.entries(operations).map(([method, operation]) => {
          const all = [
            ...shared,
            ...((operation as { parameters: typeof shared }).parameters ?? [])
          ]
          const namesIn = (place: string): string =>
            String(
              all
                .filter(each => each.in === place)
                .map(({ name }) => name)
                .toSorted()
            )
          return `${method.toUpperCase()} ${path} ${namesIn('path')} ?${namesIn('query')}`
        })
    )
    const real = Object.entries(routes).flatMap(([path, operations]) => {
      const names = path.match(/(?<=\{)\w+/g) ?? []
      return Object.entries(operations).map(
        ([method, { parameters }]) =>
          `${method} ${path} ${String(names.toSorted())} ?${String([...names, ...parameters].toSorted())}`
      )
    })
    expect(described).toEqual(real)
  })

  test('and the reference has the same routes', () => {
    const rows = [
      ...readText('docs/reference/http.md').matchAll(/^\| `(\/.*?)` \| (.*?) \|/gm)
    ].map(([, path, methods]) => [path, methods])
    expect(rows).toEqual(
      Object.entries(routes).map(([path, operations]) => [
        path,
        `\`${Object.keys(operations).join('`, `')}\``
      ])
    )
  })
})

describe.each(['/keys/cart', '/lists/carts/items/42'])('%s', path => {
  test('shows concurrent writes as siblings, and a context replaces exactly what was read', async () => {
    const { send } = await serve()
    const absent = await send('GET', path)
    expect(absent).toMatchObject({ status: 404, code: 'ERR_NOT_FOUND' })
    expect((await send('PUT', path, 'milk', absent.context)).json).toMatchObject({
      durable: true,
      siblings: 1
    })
    const first = await send('GET', path)
    expect(first).toMatchObject({ status: 200, text: 'milk' })
    await send('PUT', path, Uint8Array.of(251, 255))
    const both = {
      siblings: expect.arrayContaining([
        expect.objectContaining({ text: 'milk' }),
        expect.objectContaining({ base64: '+/8=' })
      ])
    }
    expect(await send('GET', path)).toMatchObject({ status: 300, json: both })
    expect(await send('GET', path, undefined, asJson)).toMatchObject({ status: 200, json: both })

    expect(await send('DELETE', path)).toMatchObject({ status: 428, code: 'ERR_CONTEXT_REQUIRED' })
    expect((await send('DELETE', path, undefined, first.context)).json).toMatchObject({
      existed: true
    })
    expect([...(await send('GET', path)).bytes]).toEqual([251, 255])
    await send('DELETE', `${path}?force=true`)
    await send('PUT', path, '', (await send('GET', path)).context)
    expect((await send('GET', path, undefined, asJson)).json['siblings']).toMatchObject([
      { text: '' }
    ])
  })
})

test('any name reaches exactly its key: in the path, and in the query', async () => {
  const { send, peer } = await serve()
  const known = [
    'a/b',
    '/',
    'a//b/',
    'a/../b',
    '...',
    '%',
    '%2F',
    '%2e%2e',
    'a b+c',
    'ü/日本/😀',
    '?#&=',
    '\\',
    '-',
    '\0\n',
    'items',
    '.',
    '..'
  ]
  let count = 0
  const reaches = async (name: string): Promise<void> => {
    const [text, value] = [encodeURIComponent(name), String(++count)]
    const inPath = /^\.\.?$/.test(name) ? [] : [`/keys/${text}`, `/lists/${text}/items/${text}`]
    const inQuery = [
      `/keys/-?key=${text}`,
      `/lists/-/items/-?${String(new URLSearchParams({ list: name, item: name }))}`
    ]
    for (const path of inQuery) await send('PUT', path, value, (await send('GET', path)).context)
    expect([(await peer.get(name)).texts, (await peer.get([name, name])).texts]).toEqual([
      [value],
      [value]
    ])
    for (const path of inPath) expect((await send('GET', path)).text).toBe(value)
  }
  for (const name of known) await reaches(name)
  await fc.assert(fc.property(fc.string({ unit: 'binary', minLength: 1 }), reaches), {
    numRuns: 10
  })
  await send('PUT', '/keys/user:4/a+b/%80', 'bytes')
  expect((await peer.get(Uint8Array.from([...Buffer.from('user:4/a+b/'), 0x80]))).texts).toEqual([
    'bytes'
  ])
})

test('a stored page is served as a download that no browser runs', async () => {
  const { send } = await serve()
  await send('PUT', '/keys/page.html', '<script>alert(1)</script>', { 'content-type': 'text/html' })
  const { headers } = await send('GET', '/keys/page.html', undefined, { accept: 'text/html' })
  expect(Object.fromEntries(headers)).toMatchObject({
    'content-type': 'application/octet-stream',
    'content-disposition': 'attachment',
    'x-content-type-options': 'nosniff',
    'content-security-policy': expect.stringContaining('sandbox'),
    'cache-control': expect.stringContaining('no-store')
  })
  expect(await send('HEAD', '/keys/page.html')).toMatchObject({ status: 200, text: '' })
})

test('the largest value comes back byte for byte, and a retry with its request id counts once', async () => {
  const { send } = await serve()
  const value = Uint8Array.from({ length: valueBytesMax }, (_, index) => index % 251)
  for (const _attempt of [1, 2])
    await send('PUT', `/keys/large?requestId=${'ab'.repeat(16)}`, value)
  const { status, bytes } = await send('GET', '/keys/large')
  expect([status, Buffer.from(bytes).equals(value)]).toEqual([200, true])
})

describe('a range', () => {
  async function pagesOf({ send }: Served, path: string): Promise<readonly (readonly string[])[]> {
    const { entries, next } = (await send('GET', path)).json as {
      entries: readonly { itemEncoded: string }[]
      next: string | null
    }
    const url = new URL(next ?? '', site + path)
    return [
      entries.map(({ itemEncoded }) => itemEncoded),
      ...(next === null ? [] : await pagesOf({ send } as Served, url.href.slice(site.length)))
    ]
  }

  test('gives each item once, forwards and backwards, below any path', async () => {
    const served = await serve({ path: '/my data/v1/' })
    const items = Array.from({ length: 90 }, (_, index) => `item-${100 + index}`)
    await Promise.all(
      [...items, Uint8Array.of(255)].map(item => served.peer.put(['a/b', item], null, 'x'))
    )
    const path = '/my%20data/v1/lists/a%2Fb/items'
    expect(await pagesOf(served, `${path}?limit=40`)).toEqual([
      items.slice(0, 40),
      items.slice(40, 80),
      [...items.slice(80), '%FF']
    ])
    expect(
      (await pagesOf(served, `${path}?limit=33&reverse=True&from=item-110&to=item-180`)).flat()
    ).toEqual(items.slice(10, 80).toReversed())
    expect(await served.send('GET', '/lists/a%2Fb/items')).toMatchObject({
      status: 404,
      code: 'ERR_USAGE'
    })
  })

  test('of large values ends its page early', async () => {
    const served = await serve()
    for (let item = 10; item < 50; item++)
      await served.peer.put(['large', String(item)], null, 'x'.repeat(140_000))
    const items = Array.from({ length: 40 }, (_, index) => String(10 + index))
    expect(await pagesOf(served, '/lists/large/items?limit=1000')).toEqual([
      items.slice(0, 29),
      items.slice(29)
    ])
    expect(await pagesOf(served, '/lists/large/items?reverse=true')).toEqual([
      items.slice(11).toReversed(),
      items.slice(0, 11).toReversed()
    ])
  })
})

describe('an error', () => {
  test('has our code and the right status, and writes nothing', async () => {
    const { send, peer } = await serve()
    const endless = new ReadableStream({
      pull: controller => controller.enqueue(new Uint8Array(50_000))
    })
    const broken = new ReadableStream({
      pull: controller => controller.error(new Error('the client has left'))
    })
    const cases: readonly [request: Parameters<Served['send']>, status: number, code: string][] = [
      [['PUT', '/keys/100%', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a?expires=1', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a?constructor=1', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a?w=one', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a?w=1&w=2', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a?key=b', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a', 'x', { 'if-none-match': '*' }], 400, 'ERR_USAGE'],
      [['DELETE', '/keys/a?force=true', undefined, { 'if-match': '"1"' }], 400, 'ERR_USAGE'],
      [['PUT', '/keys/a', 'x', { 'content-range': 'bytes 4-4/9' }], 400, 'ERR_USAGE'],
      [['PUT', '/keys/a?expiresAt=9007199254740993', 'x'], 400, 'ERR_OPTIONS'],
      [['PUT', '/keys/a?w=9', 'x'], 400, 'ERR_QUORUM_RANGE'],
      [['PUT', '/keys/-?key=', 'x'], 400, 'ERR_KEY_EMPTY'],
      [['PUT', '/keys/a', 'x', { 'dynamesh-context': 'nonsense' }], 400, 'ERR_CONTEXT_MALFORMED'],
      [['PUT', '/keys/a', 'x', (await send('GET', '/keys/b')).context], 400, 'ERR_CONTEXT_FOREIGN'],
      [['PUT', '/keys/a', 'x', { 'content-length': '2' }], 400, 'ERR_ABORTED'],
      [['PUT', '/keys/a', broken], 400, 'ERR_ABORTED'],
      [['GET', '/lists/a/items?limit=1001'], 400, 'ERR_OPTIONS'],
      [['PUT', '/key/a', 'x'], 404, 'ERR_USAGE'],
      [['POST', '/keys/a', 'x'], 405, 'ERR_USAGE'],
      [['PUT', '/keys/a', new Uint8Array(valueBytesMax + 1)], 413, 'ERR_VALUE_TOO_LARGE'],
      [['PUT', '/keys/a', endless], 413, 'ERR_VALUE_TOO_LARGE'],
      [['PUT', `/keys/${'a'.repeat(keyBytesMax + 1)}`, 'x'], 414, 'ERR_KEY_TOO_LARGE'],
      [['PUT', `/keys/${'a'.repeat(100_000)}`, 'x'], 414, 'ERR_KEY_TOO_LARGE'],
      [['PUT', '/keys/a', 'x', { 'content-encoding': 'gzip' }], 415, 'ERR_USAGE'],
      [['PUT', '/keys/a', 'x', { 'transfer-encoding': 'gzip, chunked' }], 501, 'ERR_USAGE']
    ]
    for (const [request, status, code] of cases)
      expect(await send(...request), request[1].slice(0, 40)).toMatchObject({
        status,
        json: { error: { code, outcome: 'none' } }
      })
    expect(peer.status().keys).toBe(0)
  })

  test('of a body that never comes is 408', async () => {
    const { send } = await serve({ clientTimeoutMs: 5 })
    expect(await send('PUT', '/keys/a', new ReadableStream())).toMatchObject({
      status: 408,
      code: 'ERR_ABORTED'
    })
  })

  test('of too many siblings shows no value to a client that may only write', async () => {
    const { send, peer } = await serve({
      login: () => ({ user: 'form', grants: [{ prefix: 'inbox', write: true }] })
    })
    for (let count = 0; count < siblingsMax; count++)
      await peer.put('inbox', null, `private ${count}`)
    const { status, json } = await send('PUT', '/keys/inbox', 'one more')
    expect([status, json]).toMatchObject([409, { error: { code: 'ERR_TOO_MANY_SIBLINGS' } }])
    expect(Object.keys(json)).toEqual(['error'])
  })

  test('of owners that shed load says to wait for as long as they shed', async () => {
    const { send } = await serve({}, (await startCluster(1))[0])
    const spy = vi.spyOn(LoadShedding.prototype, 'takes').mockReturnValue(false)
    onTestFinished(() => spy.mockRestore())
    const { status, headers } = await send('PUT', '/keys/a', 'x')
    expect([status, headers.get('retry-after')]).toEqual([503, '5'])
  })

  test('of a missed quorum says that the write may have happened, and names it', async () => {
    const [peer, other] = await startCluster(2)
    const { send } = await serve({}, peer)
    await other?.stop()
    const { status, headers, json } = await send('PUT', '/keys/a?w=2&timeoutMs=1000', 'x')
    expect([status, headers.get('retry-after')]).toEqual([503, '1'])
    expect(json['error']).toMatchObject({
      code: 'ERR_WRITE_QUORUM',
      outcome: 'indeterminate',
      requestId: expect.any(String)
    })
    await peer?.stop()
    expect(await send('GET', '/keys/a')).toMatchObject({ status: 503, code: 'ERR_CLOSED' })
  })
})

test('a value comes as JSON only if the client likes JSON at least as much as bytes', async () => {
  const { send } = await serve()
  await send('PUT', '/keys/a', 'bytes')
  for (const [accept, type] of [
    ['application/octet-stream, application/json;q=0.1', 'octet-stream'],
    ['application/json-seq', 'octet-stream'],
    ['application/json; charset=utf-8; q=0', 'octet-stream'],
    ['application/octet-stream;q=0.5, Application/JSON', 'json'],
    ['application/json, text/plain, */*', 'json']
  ] as const) {
    const { headers } = await send('GET', '/keys/a', undefined, { accept })
    expect(headers.get('content-type'), accept).toContain(`application/${type}`)
  }
})
