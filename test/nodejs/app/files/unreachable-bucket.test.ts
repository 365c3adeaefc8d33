/** A device that cannot reach the bucket sends and fetches through the app's server. */
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { FilesHandlerOptions } from '../../../../src/entry/files-server.ts'
import { until } from '../../../setup/until.ts'
import { bucketOn, s3Servers, stopBuckets } from './buckets.ts'
import { areEqual, blobOf, sent, serve, type Middleware } from './file-server.ts'

afterAll(stopBuckets)

const answering =
  (status: number): Middleware =>
  (request, response) =>
    request
      .resume()
      .on('end', () => response.writeHead(status, { 'content-type': 'text/html' }).end('No'))
/** To a device, its page's policy and a lack of CORS both look like this. */
const hangingUp: Middleware = (_request, response) => response.destroy()

/** The bucket takes a signed URL only while the handler is passing a request on. */
async function serveBlocked(server: string, block = hangingUp) {
  const { storage, proxy } = await bucketOn(server)
  const site = await serve({ storage, onError: () => {} })
  const counts = { blocked: 0, proxied: 0, open: 0 }
  site.state.before = ({ url = '' }, response, next) => {
    if (/[?&]proxy/.test(url)) {
      counts.proxied++
      counts.open++
      response.on('close', () => counts.open--)
    }
    next()
  }
  proxy.before = (request, response, next) => {
    if (counts.open > 0 || !request.url?.includes('X-Amz-Signature')) return next()
    counts.blocked++
    return block(request, response, next)
  }
  return { ...site, storage, proxy, counts }
}

describe.each(s3Servers)('with %s', server => {
  test.each([
    ['an empty file', 0, hangingUp, 1],
    ["a photo behind a firewall's page", 1000, answering(403), 1],
    ['a video in two parts', 5_500_000, hangingUp, 2]
  ])('%s travels through the server', async (_name, bytes, block, parts) => {
    const { open, counts } = await serveBlocked(server, block)
    const [ada, blob] = [await open('ada'), blobOf(bytes)]
    const file = await ada.add('board', blob)
    await sent(ada)
    expect(counts).toMatchObject({ blocked: 1, proxied: parts })
    expect(await areEqual(await (await open('bob')).get(file), blob)).toBe(true)
  })
})

test('a device goes back to the bucket after a while', async () => {
  const { open, counts, proxy } = await serveBlocked('a small S3')
  const ada = await open('ada')
  const proxiedAfterPhoto = async (): Promise<number> => {
    await ada.add('board', blobOf(10))
    await sent(ada)
    return counts.proxied
  }
  expect(await proxiedAfterPhoto()).toBe(1)
  proxy.before = undefined
  expect(await proxiedAfterPhoto()).toBe(2)
  const now = performance.now.bind(performance)
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + 3_600_000)
  onTestFinished(() => clock.mockRestore())
  expect(await proxiedAfterPhoto()).toBe(2)
})

test("a limit of the server's proxy refuses no file that the bucket takes later", async () => {
  const { open, state, proxy } = await serveBlocked('a small S3')
  state.before = (request, response, next) =>
    request.method === 'PUT' ? answering(413)(request, response, next) : next()
  const ada = await open('ada')
  await ada.add('board', blobOf(10))
  expect((await until(() => ada.uploads().snapshot().error)).message).toMatch(/413.*5 MiB/)
  proxy.before = undefined
  await sent(ada)
})

const path = `ada/board/${'a'.repeat(32)}`

async function handlerOn(options: Partial<FilesHandlerOptions> = {}) {
  const { storage, proxy } = await bucketOn('a small S3')
  const { handle, url, state } = await serve({ storage, onError: () => {}, ...options })
  const ask = (user: string, query: string, init: RequestInit = {}): Promise<Response> =>
    handle(new Request(`${url}/${path}?${query}`, { headers: { 'x-user': user }, ...init }))
  const put = async (user: string, bytes: number, body: BodyInit, offset = 0): Promise<number> => {
    const init = { method: 'PUT', body, duplex: 'half' }
    const query = `bytes=${bytes}&hash=${'0'.repeat(64)}&upload&proxy=${offset}`
    return (await ask(user, query, init)).status
  }
  return { storage, proxy, state, ask, put }
}

test('grants, sizes and quotas hold on the way through the server', async () => {
  const { storage, state, ask, put } = await handlerOn({
    fileBytesMax: 200_000,
    userBytesMax: 100_000
  })
  const oneByteMore = new ReadableStream({
    start: body => {
      for (const text of ['abc', 'd']) body.enqueue(Buffer.from(text))
      body.close()
    }
  })
  expect({
    ofOtherUser: await put('bob', 3, 'abc'),
    tooLarge: await put('ada', 200_001, 'abc'),
    overQuota: await put('ada', 100_001, 'abc'),
    shorter: await put('ada', 3, 'ab'),
    longer: await put('ada', 3, oneByteMore),
    noSuchPart: await put('ada', 3, 'bc', 1)
  }).toEqual({
    ofOtherUser: 403,
    tooLarge: 413,
    overQuota: 507,
    shorter: 400,
    longer: 400,
    noSuchPart: 409
  })
  state.mayWrite = false
  expect([await put('ada', 3, 'abc'), await storage.has(path)]).toEqual([403, false])
  state.mayWrite = true
  expect([await put('ada', 3, 'abc'), await put('ada', 3, 'xyz')]).toEqual([204, 204])
  expect((await ask('', 'proxy', { headers: {} })).status).toBe(401)
  const rest = await ask('bob', 'proxy', { headers: { 'x-user': 'bob', range: 'bytes=1-' } })
  expect([rest.status, await rest.text()]).toEqual([206, 'bc'])
})

test('the bucket gets the first bytes before the last have arrived, and a retry ends a stall', async () => {
  const { proxy, put, storage } = await handlerOn()
  const arrived = Promise.withResolvers<unknown>()
  proxy.before = (request, _response, next) =>
    request.method === 'PUT' ? request.once('data', arrived.resolve) : next()
  const stalling = new ReadableStream({
    start: body => ['ab', 'cd'].forEach(text => body.enqueue(Buffer.from(text)))
  })
  const first = put('ada', 6, stalling)
  await arrived.promise
  proxy.before = undefined
  expect([await put('ada', 6, 'abcdef'), await first]).toEqual([204, 400])
  expect(await storage.extended?.sizeOf(path)).toBe(6)
})
