/** What a bucket bills, how it lists, and keys that change. */
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { s3Storage, type S3Credentials } from '../../../../src/entry/files-server.ts'
import { until } from '../../../setup/until.ts'
import { bucketOn, s3Servers, stopBuckets } from './buckets.ts'
import { areEqual, blobOf, code, sent, serve, type Middleware } from './file-server.ts'

afterAll(stopBuckets)

const path = `ada/board/${'a'.repeat(32)}`
const refusing =
  (status: number, s3Code: string): Middleware =>
  (request, response) =>
    request
      .resume()
      .on('end', () => response.writeHead(status).end(`<Error><Code>${s3Code}</Code></Error>`))

describe.each(s3Servers)('with %s', server => {
  test('a look at a photo lists nothing', async () => {
    const { storage, proxy } = await bucketOn(server)
    const { handle, open, url } = await serve({ storage })
    const [ada, blob] = [await open('ada'), blobOf(1000)]
    const photo = await ada.add('board:1', blob)
    await sent(ada)
    const listings: string[] = []
    proxy.before = ({ url = '' }, _response, next) => {
      if (url.includes('list-type')) listings.push(url)
      next()
    }
    const ask = (address: string, method: string, more = {}): Promise<Response> =>
      handle(new Request(address, { method, headers: { 'x-user': 'bob', ...more } }))
    expect(await areEqual(await (await open('bob')).get(photo), blob)).toBe(true)
    expect(await (await ask(`${url}/${photo.path}?state`, 'POST')).json()).toEqual({
      isStored: true
    })
    expect(await areEqual(await (await ask(ada.url(photo), 'GET')).blob(), blob)).toBe(true)
    expect((await ask(ada.url(photo), 'GET', { 'if-none-match': '*' })).status).toBe(304)
    expect(listings).toEqual([])
  })

  test('pages have each file once and in order, whatever the names of users and groups', async () => {
    const { storage } = await bucketOn(server)
    const { handle, open } = await serve({ storage, onError: () => {} })
    const paths: string[] = []
    for (const user of ['ann', 'ann-marie', 'anne']) {
      const files = await open(user)
      for (const group of ['board:1', 'board:1', 'board:1-old'])
        paths.push((await files.add(group, blobOf(1))).path)
      await sent(files)
    }
    const paged = async (group: string, subgroups: boolean, after?: string): Promise<string[]> => {
      const { files, next } = await handle.list(group, { limit: 1, subgroups, after })
      return [...files.map(file => file.path), ...(next ? await paged(group, subgroups, next) : [])]
    }
    expect(await paged('board', true)).toEqual(paths.toSorted())
    expect(await paged('board:1', false)).toEqual(paths.filter(of => !of.includes('-old')).sort())
  })
})

test("a proxy's page of plain bytes does not pass for an upload", async () => {
  const { storage, proxy } = await bucketOn('a small S3')
  const headers = { 'content-type': 'application/octet-stream', 'content-length': 4 }
  proxy.before = (_request, response) => response.writeHead(200, headers).end('Soon')
  await expect(storage.has(path)).rejects.toMatchObject(code('ERR_IO'))
})

test('a bucket that lacks If-None-Match is told by that name', async () => {
  const { storage, proxy } = await bucketOn('a small S3')
  proxy.before = (request, response, next) =>
    request.headers['if-none-match']
      ? refusing(501, 'NotImplemented')(request, response, next)
      : next()
  const ada = await (await serve({ storage, onError: () => {} })).open('ada')
  await ada.add('board', blobOf(1))
  expect((await until(() => ada.uploads().snapshot().error)).message).toContain('If-None-Match')
})

/** A bucket that takes only the token of the role's current key. */
async function bucketOfRole() {
  const { options, proxy } = await bucketOn('a small S3')
  const role = { token: 'first', taken: ['first'], calls: 0, isAway: false, lastsMs: 3_600_000 }
  proxy.before = (request, response, next) => {
    const token =
      request.headers['x-amz-security-token'] ??
      new URL(request.url ?? '', 'http://s3').searchParams.get('X-Amz-Security-Token')
    return role.taken.includes(String(token))
      ? next()
      : refusing(400, 'ExpiredToken')(request, response, next)
  }
  const credentials = async (): Promise<S3Credentials> => {
    role.calls += 1
    if (role.isAway) throw new Error('The provider is away.')
    const expiration = new Date(Date.now() + role.lastsMs)
    return { accessKeyId: 'role', secretAccessKey: 'secret', sessionToken: role.token, expiration }
  }
  return { role, options, storage: s3Storage({ bucketUrl: options.bucketUrl, credentials }) }
}

test('files go on when the key of a role is replaced, also with the longest token', async () => {
  const { role, storage } = await bucketOfRole()
  const { open } = await serve({ storage, onError: () => {} })
  const [ada, blob] = [await open('ada'), blobOf(1000)]
  await ada.add('board:1', blobOf(1))
  await sent(ada)
  role.token = 'a+b/'.padEnd(8192, 'c')
  role.taken = [role.token]
  const photo = await ada.add('board:1', blob)
  await sent(ada)
  expect(await areEqual(await (await open('bob')).get(photo), blob)).toBe(true)
  expect(role.calls).toBe(2)
})

test('a key is renewed while it outlasts a signed URL, and serves while its provider is away', async () => {
  const { role, storage } = await bucketOfRole()
  vi.useFakeTimers({ toFake: ['Date'] })
  onTestFinished(() => void vi.useRealTimers())
  const tokenAfter = async (minutes: number): Promise<string | null> => {
    vi.setSystemTime(Date.now() + minutes * 60_000)
    return ((await storage.read(path)) as URL).searchParams.get('X-Amz-Security-Token')
  }
  expect(await Promise.all([tokenAfter(0), tokenAfter(0)])).toEqual(['first', 'first'])
  role.token = 'second'
  expect([await tokenAfter(40), await tokenAfter(5), role.calls]).toEqual(['first', 'second', 2])
  role.isAway = true
  expect([await tokenAfter(50), await tokenAfter(0), role.calls]).toEqual(['second', 'second', 3])
  await expect(tokenAfter(10)).rejects.toMatchObject(code('ERR_IO'))
  Object.assign(role, { isAway: false, token: 'third' })
  expect(await tokenAfter(0)).toBe('third')
})

test('a fixed temporary key works until its end, and then the error says what to do', async () => {
  const { role, options } = await bucketOfRole()
  const storage = s3Storage({ ...options, sessionToken: 'first' })
  expect(await storage.has(path)).toBe(false)
  role.taken = []
  await expect(storage.has(path)).rejects.toThrow(/ExpiredToken.*credentials/)
})

test('a key of the wrong form is refused, and is not quoted', async () => {
  const { options, role, storage } = await bucketOfRole()
  const credentials = (): S3Credentials => options
  expect(() => s3Storage({ ...options, credentials })).toThrow('in place of accessKeyId')
  role.token = 'hidden\nline'
  const error: unknown = await storage.has(path).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({
    code: 'ERR_OPTIONS',
    message: expect.not.stringContaining('hidden')
  })
  expect(error).not.toHaveProperty('cause')
})
