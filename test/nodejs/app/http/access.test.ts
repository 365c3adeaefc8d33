/** Who gets in over HTTP, what they may do, and how much of it. */
import { describe, expect, test } from 'vitest'
import { requestsAtOnceMax } from '../../../../src/app/http/request-limiter.ts'
import type { HttpLogin } from '../../../../src/entry/http.ts'
import {
  authorityOf,
  createKey,
  isStoreError,
  issueTicket,
  text,
  type KeyInput,
  type TicketGrant
} from '../../../../src/entry/nodejs.ts'
import { addressOf, startPeer } from '../../../setup/peers.ts'
import { everything, serve, site } from './served.ts'

const byHeader = (login: Partial<HttpLogin>) => (request: Request) => ({
  ...everything,
  user: request.headers.get('user') ?? 'ada',
  ...login
})

describe('grants', () => {
  test('allow over HTTP exactly what they allow the holder of a ticket', async () => {
    const grants: readonly TicketGrant[] = [
      { prefix: 'user:4', read: true, write: true },
      { prefix: 'news', read: true },
      { prefix: 'inbox/', write: true },
      { prefix: ['cart', '4'], read: true, write: true },
      { prefix: ['user', '4'], exact: true, read: true, write: true },
      { prefix: ':presence:hall', read: true, write: true }
    ]
    const key = createKey()
    const admitted = (terms: object) => ({
      authority: authorityOf(key),
      ticket: ({ peerId }: { readonly peerId: string }) =>
        issueTicket(key, { cluster: 'test', peerId, ...terms })
    })
    const server = await startPeer(admitted({ role: 'operator' }))
    const client = await startPeer({
      ...admitted({ grants }),
      weight: 0,
      durable: false,
      listen: [],
      join: addressOf(server),
      timeoutMs: 30_000
    })
    const collections = { user: { of: text() }, inbox: { of: text() }, news: { of: text() } }
    const { send, follow } = await serve(
      { login: () => ({ user: '4', grants }), collections, onError: () => {} },
      server
    )

    const outcomes = new Set<boolean>()
    const compare = async (
      call: () => Promise<unknown>,
      method: string,
      path: string
    ): Promise<void> => {
      const isRefused = await call().then(
        () => false,
        (error: unknown) => isStoreError(error) && error.code === 'ERR_FORBIDDEN'
      )
      expect(
        (await send(method, path, method === 'PUT' ? '"x"' : undefined)).status === 403,
        `${method} ${path}`
      ).toBe(isRefused)
      outcomes.add(isRefused)
    }
    const names = [
      'user:4',
      'user:42',
      'user:4/x',
      'user',
      'news',
      'newsletter',
      'inbox',
      'cart',
      'user/4',
      ':presence:hall'
    ]
    for (const name of names) {
      const list = encodeURIComponent(name)
      const keys: readonly (readonly [KeyInput, string])[] = [
        [name, `/keys/${list}`],
        ...['4', '42'].map(item => [[name, item], `/lists/${list}/items/${item}`] as const)
      ]
      for (const [each, path] of keys) {
        // A delete that finds nothing writes nothing, and a client is then not refused.
        await server.put(each, null, 'there')
        await compare(() => client.get(each), 'GET', path)
        await compare(() => client.put(each, null, 'x'), 'PUT', path)
        await compare(
          () => client.delete(each, null, { force: true }),
          'DELETE',
          `${path}?force=true`
        )
      }
      await compare(() => client.range(name), 'GET', `/lists/${list}/items`)
      const stream = await follow(`/lists/${list}/changes`)
      expect(stream.status).toBe((await send('GET', `/lists/${list}/items`)).status)
      await stream.cancel()
    }
    for (const [name, group] of [['user', '4'], ['user', '42'], ['inbox'], ['news']] as const) {
      const whole = client.collection(name, collections[name])
      const [collection, query] =
        group === undefined ? [whole, ''] : [whole.in(group), `?group=${group}`]
      const own = server.collection(name, collections[name])
      await (group === undefined ? own : own.in(group)).put('a', 'there')
      await compare(() => collection.put('a', 'x'), 'PUT', `/collections/${name}/entries/a${query}`)
      await compare(() => collection.get('a'), 'GET', `/collections/${name}/entries/a${query}`)
      await compare(() => collection.entries(), 'GET', `/collections/${name}/entries${query}`)
      await compare(
        () => collection.delete('a'),
        'DELETE',
        `/collections/${name}/entries/a${query}`
      )
    }
    expect(outcomes.size).toBe(2)
  })

  test('with itemsMax bound a list, also against writes at the same moment, and its items can still be changed', async () => {
    const grants = [{ prefix: 'todos', read: true, write: true, itemsMax: 40 }]
    const { send, peer } = await serve({
      login: byHeader({ grants }),
      collections: { todos: { of: text() } }
    })
    const put = async (id: number | string): Promise<string> =>
      (await send('PUT', `/collections/todos/entries/${id}`, '"x"')).code ?? 'ok'
    const answers = await Promise.all(Array.from({ length: 45 }, (_, id) => put(id)))
    expect(answers.toSorted()).toEqual([
      ...Array<string>(5).fill('ERR_LIST_FULL'),
      ...Array<string>(40).fill('ok')
    ])
    expect(await send('PUT', '/lists/todos/items/more', 'x')).toMatchObject({
      status: 409,
      code: 'ERR_LIST_FULL'
    })
    const held = String(answers.indexOf('ok'))
    expect(await put(held)).toBe('ok')
    await peer.delete(['todos', held], null, { force: true })
    expect(await put('more')).toBe('ok')
  })
})

describe('a login', () => {
  test.each([undefined, null, false, '', 0] as const)(
    'that gives %j knows nobody, and is answered with 401',
    async nobody => {
      const { send } = await serve({ login: async () => nobody })
      const { status, code, headers } = await send('GET', '/keys/a?access_token=wrong')
      expect([status, code, headers.get('www-authenticate')]).toEqual([
        401,
        'ERR_NOT_ADMITTED',
        'Bearer'
      ])
    }
  )

  test.each([
    ['throws', (): HttpLogin => JSON.parse('{the password of the database') as HttpLogin],
    [
      'names a grant for an empty id',
      (): HttpLogin => ({ user: 'ada', grants: [{ prefix: 'user:', write: true }] })
    ],
    ['names no user', (): HttpLogin => ({ ...everything, user: '' })]
  ])('that %s lets nobody in, and only the app is told why', async (_what, login) => {
    const errors: unknown[] = []
    const { send } = await serve({ login, onError: error => errors.push(error) })
    const { status, json } = await send('PUT', '/keys/user:4', 'x')
    expect([status, json['error']]).toMatchObject([
      500,
      { code: 'ERR_INTERNAL', outcome: 'none', message: expect.stringContaining('log') }
    ])
    expect(errors).toMatchObject([{ cause: expect.any(Error) }])
  })
})

describe('a page', () => {
  test('of another site gets nothing, whatever cookies its browser sends', async () => {
    const { send, peer } = await serve({ origins: ['https://app.example'] })
    const foreign = [
      { 'sec-fetch-site': 'cross-site' },
      { 'sec-fetch-site': 'same-site', origin: 'https://blog.shop.example' },
      { origin: 'https://other.example' },
      { origin: `${site}:8443` },
      { origin: 'https://app.example.other.example' },
      { origin: 'null' }
    ]
    for (const headers of foreign)
      for (const [method, path] of [
        ['PUT', '/keys/a'],
        ['GET', '/keys/a'],
        ['OPTIONS', '/keys/a'],
        ['GET', '/lists/a/changes']
      ] as const) {
        const answer = await send(method, path, undefined, headers)
        expect([answer.status, answer.headers.has('access-control-allow-origin')]).toEqual([
          403,
          false
        ])
      }
    expect(peer.status().keys).toBe(0)
    for (const headers of [
      { 'sec-fetch-site': 'same-origin', origin: 'https://before-the-proxy.example' },
      { origin: site }
    ])
      expect((await send('PUT', '/keys/a', 'x', headers)).status).toBe(200)
  })

  test('of a named origin passes its preflight without a login, and can read errors', async () => {
    const { send } = await serve({ origins: ['https://app.example'], login: () => undefined })
    const page = { origin: 'https://app.example', 'sec-fetch-site': 'cross-site' }
    const shared = {
      'access-control-allow-origin': page.origin,
      'access-control-allow-credentials': 'true'
    }
    const preflight = await send('OPTIONS', '/keys/a', undefined, {
      ...page,
      'access-control-request-headers': 'dynamesh-context'
    })
    expect([preflight.status, Object.fromEntries(preflight.headers)]).toMatchObject([
      204,
      {
        ...shared,
        'access-control-allow-methods': expect.stringContaining('PUT'),
        'access-control-allow-headers': 'dynamesh-context'
      }
    ])
    const refused = await send('GET', '/keys/a', undefined, page)
    expect([refused.status, Object.fromEntries(refused.headers)]).toMatchObject([401, shared])
  })
})

describe('a user', () => {
  test('past their rate of requests is told to wait, and others are not', async () => {
    const { send } = await serve({ login: byHeader({ limits: { requestsPerSecond: 1 } }) })
    const answers = await Promise.all(Array.from({ length: 50 }, () => send('GET', '/keys/a')))
    expect(answers.slice(0, 2).map(({ status }) => status)).toEqual([404, 404])
    const refused = answers.find(({ status }) => status === 429)
    expect([refused?.code, Number(refused?.headers.get('retry-after')) > 0]).toEqual([
      'ERR_OVERLOADED',
      true
    ])
    expect((await send('GET', '/keys/a', undefined, { user: 'ben' })).status).toBe(404)
  })

  test('past their rate of written bytes can still read', async () => {
    const { send } = await serve({ login: byHeader({ limits: { writtenBytesPerSecond: 10 } }) })
    expect((await send('PUT', '/keys/a', 'x'.repeat(10_000))).status).toBe(200)
    expect([
      (await send('PUT', '/keys/b', 'x')).status,
      (await send('GET', '/keys/a')).status
    ]).toEqual([429, 200])
  })

  test('who does not read large answers can have only so many, and keeps nobody else out', async () => {
    const { send, handle, peer } = await serve({ login: byHeader({}) })
    await peer.put('large', null, 'x'.repeat(70_000))
    const unread = await Promise.all(
      Array.from({ length: requestsAtOnceMax.ofUser }, () =>
        handle(new Request(`${site}/keys/large`))
      )
    )
    expect([
      (await send('GET', '/keys/a')).status,
      (await send('GET', '/keys/a', undefined, { user: 'ben' })).status
    ]).toEqual([429, 404])
    await Promise.all(unread.map(response => response.text()))
    expect((await send('GET', '/keys/a')).status).toBe(404)
  })
})
