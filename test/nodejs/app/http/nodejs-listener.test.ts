/** The handler in Express, over real sockets. */
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { responseOf } from '../../../../src/app/http/replies.ts'
import { valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { httpHandler, nodejsListener, type HttpOptions } from '../../../../src/entry/http.ts'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { startPeer } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { everything } from './served.ts'

interface Mounted {
  readonly peer: Peer
  readonly url: string
  readonly port: number
  /** The teams for which `login` was called, as Express has read them from the path. */
  readonly teams: readonly unknown[]
}

async function mounted(
  options: Pick<HttpOptions, 'streamsMax' | 'onError'> = {},
  app = express()
): Promise<Mounted> {
  const [peer, teams] = [await startPeer({ listen: [] }), [] as unknown[]]
  const login = (_request: Request, { params }: express.Request): typeof everything => {
    teams.push(params['team'])
    return everything
  }
  const server = app
    .use('/teams/:team/data', nodejsListener(httpHandler(peer, { login, ...options })))
    .listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return { peer, port, teams, url: `http://127.0.0.1:${port}/teams/7/data` }
}

test('it is mounted below any path, and its login sees what Express knows', async () => {
  const { url, teams } = await mounted()
  const body = Buffer.alloc(valueBytesMax, 'abc')
  expect((await fetch(`${url}/keys/a%2Fb`, { method: 'PUT', body })).status).toBe(200)
  expect(body.equals(Buffer.from(await (await fetch(`${url}/keys/a/b`)).arrayBuffer()))).toBe(true)
  expect((await fetch(`${url}/keys/empty`, { method: 'PUT' })).status).toBe(200)
  expect(teams).toEqual(['7', '7', '7'])
})

test("a browser's sixth feed polls, so that a connection stays free for its other requests", async () => {
  const { peer, url } = await mounted()
  const browser = { 'user-agent': 'Mozilla/5.0', accept: 'text/event-stream' }
  const follow = (headers: Record<string, string>) =>
    new Promise<IncomingMessage>(resolve =>
      request(`${url}/lists/board/changes`, { headers }, resolve).end()
    )
  const textOf = async (feed: IncomingMessage): Promise<string> => (await feed.toArray()).join('')
  /** True if the feed brings an item that is put after it has caught up. */
  const staysOpen = async (feed: IncomingMessage): Promise<boolean> => {
    const item = crypto.randomUUID()
    let text = ''
    let putting: Promise<unknown> | undefined
    for await (const chunk of feed.iterator({ destroyOnReturn: false })) {
      text += String(chunk)
      if (text.includes('"isCurrent":true')) putting ??= peer.put(['board', item], null, 'x')
      if (text.includes(item)) break
    }
    await putting
    return text.includes(item)
  }
  const five = await Promise.all(Array.from({ length: 5 }, () => follow(browser)))
  for (const feed of five) expect(await staysOpen(feed)).toBe(true)

  const [, cursor = ''] =
    [...(await textOf(await follow(browser))).matchAll(/^id: (.*)/gm)].at(-1) ?? []
  await peer.put(['board', 'meanwhile'], null, 'x')
  const resumed = await textOf(await follow({ ...browser, 'last-event-id': cursor }))
  expect(resumed).toContain('meanwhile')
  expect(resumed).not.toContain('"reset":true')

  for (const other of [{ 'x-forwarded-for': '198.51.100.1' }, { 'user-agent': 'node' }])
    expect(await staysOpen(await follow({ ...browser, ...other }))).toBe(true)
  five[0]?.destroy()
  await until(async () => staysOpen(await follow(browser)))
})

test('a path that a URL would turn into another key is refused', async () => {
  const { peer, port } = await mounted()
  const put = async (key: string): Promise<number | undefined> => {
    const sent = request({
      host: '127.0.0.1',
      port,
      method: 'PUT',
      path: `/teams/7/data/keys/${key}`
    }).end()
    return ((await once(sent, 'response')) as [IncomingMessage])[0].resume().statusCode
  }
  for (const key of ['a/../b', 'a/%2E%2e/b', 'a/./b', 'a/.', 'a\\b'])
    expect(await put(key), key).toBe(400)
  expect(peer.status().keys).toBe(0)
  expect(await put('-?key=a/../b')).toBe(200)
  expect((await peer.get('a/../b')).values).toHaveLength(1)
})

test('a client that sends too much gets its answer, and one that leaves midway has written nothing', async () => {
  const { url, peer, teams } = await mounted()
  const tooLarge = new Blob([new Uint8Array(4 * valueBytesMax)])
  for (const body of [tooLarge, tooLarge.stream()])
    expect(
      (await fetch(`${url}/keys/a`, { method: 'PUT', body, duplex: 'half' } as RequestInit)).status
    ).toBe(413)
  const leaving = request(`${url}/keys/a`, { method: 'PUT' }).on('error', () => {})
  leaving.write('the first half')
  await until(() => teams.length === 3)
  leaving.destroy()
  expect((await fetch(`${url}/keys/a`)).status).toBe(404)
  expect(peer.status().keys).toBe(0)
})

test('a body that a parser has taken is not stored as an empty value', async () => {
  const errors: unknown[] = []
  const { url, peer } = await mounted(
    { onError: error => errors.push(error) },
    express().use(express.text())
  )
  expect((await fetch(`${url}/keys/a`, { method: 'PUT', body: 'milk' })).status).toBe(500)
  expect(errors).toMatchObject([{ message: expect.stringContaining('body parser') }])
  expect(peer.status().keys).toBe(0)
})

test('a stream ends when its client leaves, and when the peer stops', async () => {
  const { url, peer } = await mounted({ streamsMax: 1 })
  const follow = (): Promise<Response> => fetch(`${url}/lists/a/changes`)
  const first = await follow()
  expect((await follow()).status).toBe(503)
  await first.body?.cancel()
  const second = await until(() => follow().then(response => response.ok && response))
  await peer.stop()
  expect(await second.text()).toMatch(/^retry: /)
})

test('a body that waits is cancelled when its client leaves, and one that fails ends only its request', async () => {
  const cancelled = Promise.withResolvers<void>()
  const listener = nodejsListener(async ({ url }: Request) => {
    const start = (body: ReadableStreamDefaultController): void => body.enqueue(Uint8Array.of(1))
    const pull = (): void => {
      if (url.endsWith('/failing')) throw new Error('The disk has failed.')
    }
    return new Response(new ReadableStream({ start, pull, cancel: () => cancelled.resolve() }))
  })
  const server = express().use(listener).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await expect(fetch(`${url}/failing`).then(response => response.text())).rejects.toThrow(TypeError)
  await (await fetch(url)).body?.cancel()
  await cancelled.promise
})

test('an answer whose parts have failed throws nothing when its client leaves', async () => {
  const left = new AbortController()
  let ends = 0
  const response = responseOf(
    { status: 200, headers: {}, body: () => ({ next: () => Promise.reject(new Error('Broken')) }) },
    {
      request: new Request('http://host', { signal: left.signal }),
      clientTimeoutMs: 60_000,
      end: () => void ends++
    }
  )
  await expect(response.text()).rejects.toThrow('Broken')
  expect(ends).toBe(1)
  left.abort()
  expect(ends).toBe(1)
})

test('each cookie of an answer arrives', async () => {
  const cookies = ['login=1; Path=/', 'theme=dark; Expires=Wed, 21 Oct 2099 07:28:00 GMT']
  const headers = cookies.map((cookie): [string, string] => ['set-cookie', cookie])
  const server = express()
    .use(nodejsListener(async () => new Response('', { headers })))
    .listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
  expect(response.headers.getSetCookie()).toEqual(cookies)
})
