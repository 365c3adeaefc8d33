/** The guide's ways to mount the routes and to follow many lists, over real sockets. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import {
  connect,
  createSecureServer,
  createServer as createHttp2Server,
  type Http2ServerRequest,
  type IncomingHttpHeaders
} from 'node:http2'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import express from 'express'
import fastify from 'fastify'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { httpHandler, nodejsListener } from '../../../../src/entry/http.ts'
import { json, type Peer } from '../../../../src/entry/nodejs.ts'
import { startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { readText } from '../../../setup/project.ts'
import { readmeBlocks } from '../../../setup/readme-blocks.ts'
import { everything } from './served.ts'

interface Page {
  readonly changes: readonly { readonly item: string }[]
}

/** Imports a block of the manual, or else the file of that name beside this test. */
async function documented<Exports>(file: string): Promise<Exports> {
  const path = join(await temporaryFolder(), 'block.mjs')
  const code =
    readmeBlocks().find(block => block.file === file)?.text ??
    readText(`test/nodejs/app/http/${file}`)
  await writeFile(
    path,
    code.replace('dynamesh/http', new URL('../../../../src/entry/http.ts', import.meta.url).href)
  )
  return (await import(path)) as Exports
}

async function mount(file: string, app: unknown, peer: Peer): Promise<void> {
  const { mountData } = await documented<{
    mountData(app: unknown, peer: Peer, collections: object): void
  }>(file)
  mountData(app, peer, { user: { codec: json(), merge: 'last-write-wins' } })
}

async function urlOf(server: Server): Promise<string> {
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const renewedCookies = ['session=4', 'theme=dark']

const userOf = (cookie: string | undefined): object => ({
  user: cookie === 'session=4' && { id: '4' }
})

async function withExpress(peer: Peer): Promise<string> {
  const app = express().use((request, response, next) => {
    response.setHeader('set-cookie', renewedCookies)
    next(void Object.assign(request, userOf(request.headers.cookie)))
  })
  await mount('express-routes.js', app, peer)
  return urlOf(
    createServer(
      app.use(express.json()).post('/echo', ({ body }, response) => void response.json(body))
    )
  )
}

async function withFastify(peer: Peer): Promise<string> {
  const app = fastify().addHook('onRequest', async (request, reply) => {
    for (const cookie of renewedCookies) void reply.header('set-cookie', cookie)
    Object.assign(request, userOf(request.headers.cookie))
  })
  await mount('http-fastify.js', app, peer)
  await app.post('/echo', async ({ body }) => body).ready()
  return urlOf(app.server)
}

test.each([
  ['Express', withExpress],
  ['Fastify', withFastify]
])(
  'in %s the routes get the login and each body as it was sent, and other routes keep their parser',
  async (_name, start) => {
    const url = await start(await startPeer({ listen: [] }))
    const send = (
      method: string,
      path: string,
      body: BodyInit | null = null,
      type?: string
    ): Promise<Response> =>
      fetch(url + path, {
        method,
        body,
        headers: { cookie: 'session=4', ...(type !== undefined && { 'content-type': type }) }
      })
    const body = `{ "no JSON": ${'x'.repeat(200_000)}`
    for (const [index, type] of [
      'application/json',
      'text/plain',
      'application/x-www-form-urlencoded',
      undefined
    ].entries()) {
      expect(
        (await send('PUT', `/data/lists/user:4/items/a%2F${index}`, Buffer.from(body), type))
          .status,
        type
      ).toBe(200)
      expect(await (await send('GET', `/data/lists/user:4/items/a%2F${index}`)).text()).toBe(body)
    }
    expect((await send('PUT', '/data/lists/user:4/items/-?item=%FF')).status).toBe(200)
    expect((await send('DELETE', '/data/lists/user:4/items/-?item=%FF&force=true')).status).toBe(
      200
    )
    expect([
      (await send('GET', '/data/keys/user:5')).status,
      (await fetch(`${url}/data/keys/user:4`)).status
    ]).toEqual([403, 401])
    let events = ''
    for await (const part of (await send('GET', '/data/lists/user:4/changes')).body ?? [])
      if ((events += Buffer.from(part).toString()).includes('"isCurrent":true')) break
    expect(events).toContain('"item":"a/3"')
    expect(await (await send('POST', '/echo', '{ "a": 1 }', 'application/json')).text()).toBe(
      '{"a":1}'
    )
  }
)

test.each([
  ['Express', withExpress],
  ['Fastify', withFastify]
])(
  'in %s a collection is written, and answers keep the cookies that the app has set',
  async (_name, start) => {
    const url = `${await start(await startPeer({ listen: [] }))}/data/collections/user/entries/a?group=4`
    const written = await fetch(url, {
      method: 'PUT',
      body: '{}',
      headers: { cookie: 'session=4' }
    })
    const refused = await fetch(url)
    expect([written.status, written.headers.getSetCookie()]).toEqual([200, renewedCookies])
    expect([refused.status, refused.headers.getSetCookie()]).toEqual([401, renewedCookies])
  }
)

// The type check of the project compiles this test.
test('the listener has a type that the servers of node:http and node:http2 take', async () => {
  const peer = await startPeer({ listen: [] })
  const login = (): typeof everything => everything
  const ofHttp1 = (_request: Request, _incoming: IncomingMessage): typeof everything => everything
  const ofHttp2 = (_request: Request, _incoming: Http2ServerRequest): typeof everything =>
    everything
  const listener = nodejsListener(httpHandler(peer, { login }))
  const servers = [
    createServer(listener),
    createSecureServer({}, listener),
    createSecureServer({}, nodejsListener(httpHandler(peer, { login }))),
    createServer(nodejsListener(httpHandler(peer, { login: ofHttp1 }))),
    createSecureServer({}, nodejsListener(httpHandler(peer, { login: ofHttp2 })))
  ]
  expect(servers.map(server => server.listenerCount('request'))).toEqual([1, 1, 1, 1, 1])
  expectTypeOf(nodejsListener(httpHandler(peer, { login: ofHttp1 })))
    .parameter(0)
    .toEqualTypeOf<IncomingMessage>()
})

test('one round after the other follows eight lists, and gets each change once', async () => {
  const peer = await startPeer({ listen: [] })
  const listener = nodejsListener(httpHandler(peer, { login: () => everything }))
  const url = await urlOf(createServer(listener))
  const { catchUp } = await documented<{
    catchUp(urls: readonly string[], onPage: (url: string, page: Page) => void): Promise<void>
  }>('many-lists.js')
  const lists = 'abcdefgh'.split('')
  const round = async (): Promise<readonly string[]> => {
    const items: string[] = []
    await catchUp(
      lists.map(list => `${url}/lists/${list}/changes`),
      (_url, { changes }) => items.push(...changes.map(({ item }) => item))
    )
    return items
  }
  for (const list of lists) await peer.put([list, list], null, 'ü'.repeat(50_000))
  expect(await round()).toEqual(lists)
  await peer.put(['g', 'later'], null, 'x')
  expect(await round()).toEqual(['later'])
  await peer.stop()
  await expect(round()).rejects.toThrow('stop')
})

test('over HTTP/2, one connection carries eight feeds and a write of the same site', async () => {
  const listener = nodejsListener(
    httpHandler(await startPeer({ listen: [] }), { login: () => everything })
  )
  const server = createHttp2Server(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const session = connect(origin)
  onTestFinished(() => {
    session.destroy()
    server.close()
  })
  const feeds = Array.from({ length: 8 }, () =>
    session.request({ ':path': '/lists/board/changes' }).setEncoding('utf8')
  )
  await Promise.all(feeds.map(feed => once(feed, 'response')))
  const write = session
    .request({ ':method': 'PUT', ':path': '/lists/board/items/title', origin })
    .end('Plans')
  expect(((await once(write, 'response')) as [IncomingHttpHeaders])[0][':status']).toBe(200)
  for (const feed of feeds) {
    let events = ''
    for await (const part of feed) if ((events += String(part)).includes('Plans')) break
    expect(events).toContain('"item":"title"')
  }
})
