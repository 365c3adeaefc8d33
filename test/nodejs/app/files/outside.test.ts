/** What proxies, logins and S3 answer, and clients that leave. */
import { createHash } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { afterAll, describe, expect, test } from 'vitest'
import { until } from '../../../setup/until.ts'
import { bucketOn, s3Servers, stopBuckets } from './buckets.ts'
import { areEqual, blobOf, code, sent, serve, type Middleware } from './file-server.ts'

afterAll(stopBuckets)

const answering =
  (status: number, headers: Record<string, string>, body = ''): Middleware =>
  (request, response) =>
    request.url === '/login'
      ? response.writeHead(200, { 'content-type': 'text/html' }).end('<h1>Log in</h1>')
      : request.resume().on('end', () => response.writeHead(status, headers).end(body))

const strangers: Readonly<Record<string, Middleware>> = {
  'a page': answering(200, { 'content-type': 'text/html', etag: '"1"' }, '<h1>Back soon</h1>'),
  'other JSON': answering(200, { 'content-type': 'application/json' }, '{"state":"down"}'),
  'an empty answer': answering(200, {}),
  'a redirect to a login': answering(302, { location: '/login' }),
  'a page with 404': answering(404, { 'content-type': 'text/html' }, '<h1>No such site</h1>'),
  'a page with 403': answering(403, { 'content-type': 'text/html' }, '<h1>Blocked</h1>'),
  'half a listing': answering(200, {}, '<ListBucketResult><IsTruncated>false</IsTruncated>')
}

describe.each(s3Servers)('with %s', server => {
  test.each(Object.entries(strangers))('%s is no answer of the bucket', async (_name, stranger) => {
    const { storage, proxy } = await bucketOn(server)
    const { handle, open } = await serve({ storage, onError: () => {} })
    const [ada, bob, blob] = [await open('ada'), await open('bob'), blobOf(1000)]
    proxy.before = stranger
    const photo = await ada.add('board:1', blob)
    expect(await until(() => ada.uploads().snapshot().error)).toMatchObject(code('ERR_NETWORK'))
    proxy.before = undefined
    await sent(ada)

    proxy.before = stranger
    await expect(bob.get(photo)).rejects.toMatchObject(code('ERR_NETWORK'))
    await expect(handle.deleteGroup('board:1')).rejects.toMatchObject(code('ERR_IO'))
    proxy.before = undefined
    expect(await areEqual(await bob.get(photo), blob)).toBe(true)
    // The mark of a delete is a PUT.
    for (const method of ['PUT', 'DELETE']) {
      proxy.before = (request, response, next) =>
        request.method === method ? stranger(request, response, next) : next()
      await expect(handle.deleteGroup('board:1')).rejects.toMatchObject(code('ERR_IO'))
    }
    proxy.before = undefined
    await handle.deleteGroup('board:1')
    expect(await storage.has(photo.path)).toBe(false)
  })

  test("an error of the bucket is told with S3's code", async () => {
    const { storage, proxy } = await bucketOn(server)
    proxy.before = answering(403, {}, '<Error><Code>RequestTimeTooSkewed</Code></Error>')
    await expect(storage.has(`ada/board/${'a'.repeat(32)}`)).rejects.toThrow(
      /403 RequestTimeTooSkewed.*clock/
    )
  })
})

test.each(Object.entries(strangers))('%s is no answer of the handler', async (name, stranger) => {
  const failure = code(name === 'a redirect to a login' ? 'ERR_NOT_ADMITTED' : 'ERR_NETWORK')
  const { state, pass, open } = await serve()
  const [ada, bob, blob] = [await open('ada'), await open('bob'), blobOf(1000)]
  state.before = stranger
  const photo = await ada.add('board:1', blob)
  expect(await until(() => ada.uploads().snapshot().error)).toMatchObject(failure)
  await expect(bob.get(photo)).rejects.toMatchObject(failure)
  state.before = pass
  await sent(ada)
  expect(await areEqual(await bob.get(photo), blob)).toBe(true)
})

test('a media type may have parameters, and any case', async () => {
  const { storage } = await bucketOn('a small S3')
  const { state, open } = await serve({ storage, onError: () => {} })
  state.before = (_request, response, next) => {
    const writeHead = response.writeHead.bind(response)
    const withCharset = (status: number, headers: Record<string, string>) =>
      writeHead(status, { ...headers, 'content-type': 'Application/JSON; charset=utf-8' })
    Object.assign(response, { writeHead: withCharset })
    next()
  }
  const [ada, blob] = [await open('ada'), blobOf(1000)]
  const photo = await ada.add('board', blob)
  await sent(ada)
  expect(await areEqual(await (await open('bob')).get(photo), blob)).toBe(true)
})

test('a key that may not list multipart uploads sends a large file whole, and says so', async () => {
  const [{ storage, proxy }, errors] = [await bucketOn('a small S3'), [] as unknown[]]
  const denied = answering(403, {}, '<Error><Code>AccessDenied</Code></Error>')
  proxy.before = (request, response, next) =>
    request.url?.includes('uploads') ? denied(request, response, next) : next()
  const { open } = await serve({ storage, onError: error => void errors.push(error) })
  const ada = await open('ada')
  const { path } = await ada.add('board', blobOf(5_500_000))
  await sent(ada)
  expect(await storage.has(path)).toBe(true)
  expect(errors).toMatchObject([{ message: expect.stringContaining('ListBucketMultipartUploads') }])
})

const passingErrors = {
  'a request to slow down': answering(429, {}, '<Error><Code>SlowDown</Code></Error>'),
  'a timeout': answering(400, {}, '<Error><Code>RequestTimeout</Code></Error>'),
  'a wrong clock': answering(403, {}, '<Error><Code>RequestTimeTooSkewed</Code></Error>')
}

test.each(Object.entries({ ...strangers, ...passingErrors }))(
  '%s is no refusal of multipart uploads',
  async (_name, stranger) => {
    const { storage, proxy } = await bucketOn('a small S3')
    proxy.before = (request, response, next) =>
      request.url?.includes('uploads') ? stranger(request, response, next) : next()
    await expect(storage.extended?.abandon('ada/board/photo')).rejects.toMatchObject(code('ERR_IO'))
  }
)

test('an answer that never ends is not read to its end', async () => {
  const { state, open } = await serve()
  const pour = (response: ServerResponse): void =>
    void response.write(Buffer.alloc(65_536, ' '), error => error ?? pour(response))
  state.before = (_request, response) => pour(response)
  const ada = await open('ada')
  await ada.add('board:1', blobOf(10))
  expect((await until(() => ada.uploads().snapshot().error)).message).toContain('Something else')
})

test('a download that is cancelled at any point ends only itself', async () => {
  const { handle, open, url } = await serve()
  const [ada, blob] = [await open('ada'), blobOf(2_000_000)]
  const { path } = await ada.add('board:1', blob)
  await sent(ada)
  const download = async (): Promise<Response> =>
    handle(new Request(`${url}/${path}`, { headers: { 'x-user': 'bob' } }))
  // Vitest fails the run for an exception that nobody has caught.
  for (let parts = 0; parts < 40; parts++) {
    const reader = (await download()).body?.getReader() ?? expect.unreachable()
    for (let part = 0; part < parts % 4; part++) await reader.read()
    const pending = parts % 8 < 4 ? reader.read() : undefined
    await Promise.all([pending, reader.cancel()])
  }
  const digest = async (of: Blob | Response): Promise<string> =>
    createHash('sha256')
      .update(await of.bytes())
      .digest('hex')
  expect(await digest(await download())).toBe(await digest(blob))
})
