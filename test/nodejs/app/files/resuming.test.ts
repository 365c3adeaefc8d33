/** Transfers that break off go on where they stopped. */
import { globSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { hashOf } from '../../../../src/files/chunks.ts'
import { folderStorage } from '../../../../src/entry/files-server.ts'
import { droppingLink } from '../../../setup/links/dropping-link.ts'
import { long } from '../../../setup/sample.ts'
import { until } from '../../../setup/until.ts'
import { serveOn, storages, stopBuckets } from './buckets.ts'
import { areEqual, blobOf, code, refusal, sent, serve, type Middleware } from './file-server.ts'

afterAll(stopBuckets)

/** Lets the first requests with a body pass, and breaks the later ones. */
function passing(bodies: number, seen = { bytes: 0, broken: 0 }): Middleware {
  return ({ method, headers }, response, next) => {
    const bytes = method === 'PUT' ? Number(headers['content-length']) : 0
    if (bytes > 0 && bodies-- <= 0) return (seen.broken++, response.destroy())
    seen.bytes += bytes
    return next()
  }
}

async function passesDroppingLink(bytes: number): Promise<void> {
  const { url, open, stored } = await serve()
  const [up, down] = [await droppingLink(url, 2_000_000), await droppingLink(url, 2_000_000)]
  for (const link of [up, down]) onTestFinished(() => link.close())
  const [ada, bob] = [await open('ada', { url: up.url }), await open('bob', { url: down.url })]
  const blob = blobOf(bytes)
  const video = await ada.add('board', blob)
  await sent(ada)
  await bob.keep(video)
  expect(await areEqual(await bob.get(video), blob)).toBe(true)
  expect(Math.min(up.drops, down.drops)).toBeGreaterThanOrEqual(bytes / 2_000_000)
  expect(Math.max(up.bytes, down.bytes)).toBeLessThan(1.5 * bytes)
  expect(stored()).toHaveLength(1)
}

test('10 MB cost little more over a link that drops after each 2 MB', () =>
  passesDroppingLink(10_000_000))
test('50 MB cost little more over a link that drops after each 2 MB', long, () =>
  passesDroppingLink(50_000_000)
)

describe.each(storages)('with %s', kind => {
  test('an upload and a download go on after a restart', async () => {
    const { root, state, front, open, unfinished } = await serveOn(kind)
    const [seen, blob] = [{ bytes: 0, broken: 0 }, blobOf(6_000_000)]
    const breaking = passing(1, seen)
    // The second part hangs. Broken, it would be sent again, and might arrive after the restart.
    front.before = (request, response, next) =>
      request.method === 'PUT' && seen.bytes > 0 ? seen.broken++ : breaking(request, response, next)
    const first = await open('ada')
    const video = await first.add('board', blob)
    await until(() => seen.broken > 0)
    await first.close()
    front.before = passing(Infinity, seen)
    await sent(await open('ada'))
    expect([seen.bytes, await unfinished()]).toEqual([blob.size, 0])

    const ranges: unknown[] = []
    let isCut = true
    // The link to the server is as bad as that to the bucket.
    state.before = ({ url = '' }, response, next) =>
      isCut && url.endsWith('?proxy') ? response.destroy() : next()
    front.before = ({ method, url = '', headers }, response, next) => {
      if (method !== 'GET' || !url.includes(`${video.path}${kind === 'a folder' ? '' : '?'}`))
        return next()
      ranges.push(headers.range)
      if (!isCut) return next()
      if (headers.range !== undefined || ranges.length > 1) return response.destroy()
      response.writeHead(200, { 'content-type': 'application/octet-stream' })
      // Without a stated length, the cut looks like the end.
      return blob.bytes().then(bytes => response.end(bytes.subarray(0, 4_000_000)))
    }
    const before = await open('bob')
    await expect(before.get(video)).rejects.toMatchObject(code('ERR_NETWORK'))
    await before.close()
    isCut = false
    expect(await areEqual(await (await open('bob')).get(video), blob)).toBe(true)
    expect(ranges.at(-1)).toBe('bytes=4000000-')
    expect(globSync(join(root, 'bob/blobs/*'))).toHaveLength(1)
  })

  test('an upload that is given up leaves no parts, and takes no room', async () => {
    const { front, storage, open, unfinished } = await serveOn(kind, { userBytesMax: 10_000_000 })
    const seen = { bytes: 0, broken: 0 }
    front.before = passing(1, seen)
    const ada = await open('ada')
    const wrong = await ada.add('board', blobOf(6_000_000))
    await until(() => seen.broken > 0)
    await ada.discard(wrong)
    front.before = passing(Infinity)
    const right = await ada.add('board', blobOf(6_000_000))
    await sent(ada)
    expect([await storage.has(right.path), await storage.has(wrong.path)]).toEqual([true, false])
    expect(await unfinished()).toBe(0)
    // MinIO lists an upload only by its whole key.
    const { resume } = storage.extended ?? expect.unreachable()
    if ('signParts' in resume)
      expect(await resume.signParts({ ...wrong, bytes: wrong.size })).toMatchObject({ offset: 0 })
  })
})

test('parts that nobody goes on with are dropped when their room is needed, or after a week', async () => {
  const { root, state, open, stored } = await serve()
  const parts = () => stored().filter(path => path.includes('.parts'))
  for (const [user, ageMs] of [['ada', 3_600_000] as const, ['bob', 8 * 86_400_000] as const]) {
    const seen = { bytes: 0, broken: 0 }
    const passOne = passing(1, seen)
    // Ada's last retry may arrive after her phone has closed, and must not use up Bob's one part.
    state.before = (request, ...rest) =>
      (request.url?.includes(`/${user}/`) ? passOne : passing(0))(request, ...rest)
    const lost = await open(user, { storage: join(root, `lost phone of ${user}`) })
    await lost.add('board', blobOf(2_000_000))
    await until(() => seen.broken > 0)
    await lost.close()
    const then = new Date(Date.now() - ageMs)
    for (const path of parts().filter(it => it.includes(`/${user}/`))) utimesSync(path, then, then)
  }
  expect(parts()).toHaveLength(2)
  const later = await serve({
    storage: folderStorage(join(root, 'server')),
    userBytesMax: 2_000_000
  })
  const ada = await later.open('ada')
  await ada.add('board', blobOf(1_500_000))
  await sent(ada)
  await until(() => parts().length === 0)
})

test('damaged parts are sent and fetched again, and make no file corrupt', async () => {
  const { root, state, pass, open, stored } = await serve()
  const [seen, blob] = [{ bytes: 0, broken: 0 }, blobOf(2_000_000)]
  const damage = (path = '') => writeFileSync(path, readFileSync(path).fill(0))
  state.before = passing(1, seen)
  const ada = await open('ada')
  const video = await ada.add('board', blob)
  await until(() => seen.broken > 0)
  damage(stored()[0])
  state.before = pass
  await sent(ada)

  const start = await blob.slice(0, 1_000_000).bytes()
  state.before = ({ headers }, response) =>
    headers.range === undefined
      ? response.writeHead(200, { 'content-type': 'application/octet-stream' }).end(start)
      : response.destroy()
  const bob = await open('bob')
  await expect(bob.get(video)).rejects.toMatchObject(code('ERR_NETWORK'))
  damage(globSync(join(root, 'bob/blobs/*'))[0])
  state.before = pass
  expect(await areEqual(await bob.get(video), blob)).toBe(true)
})

test("parts fit a proxy's limit on bodies, and a limit that none fits is told", async () => {
  const { state, open } = await serve()
  let limit = 600_000
  state.before = (request, response, next) =>
    Number(request.headers['content-length']) > limit
      ? request.resume().on('end', () => response.writeHead(413).end('<h1>Too large</h1>'))
      : next()
  const ada = await open('ada')
  await ada.add('board', blobOf(3_000_000))
  await sent(ada)
  limit = 100_000
  await ada.add('board', blobOf(3_000_000))
  expect((await refusal(ada)).message).toMatch(/proxy.*413.*client_max_body_size/)
})

test('the handler speaks the core protocol of tus, and a new part ends one that hangs', async () => {
  const { url, handle } = await serve()
  const hash = await hashOf(new Blob(['abcdef']))
  const file = `${url}/ada/board/${'a'.repeat(32)}`
  const ask = async (method: string, more = {}, body?: BodyInit) => {
    const headers = { 'x-user': 'ada', 'tus-resumable': '1.0.0', ...more }
    const init = { method, headers, body: body ?? null, duplex: 'half' }
    const answer = await handle(new Request(`${file}?upload&bytes=6&hash=${hash}`, init))
    expect(answer.headers.get('tus-resumable')).toBe('1.0.0')
    return `${answer.status} ${answer.headers.get('upload-offset')}`
  }
  const offered = await handle(new Request(file, { method: 'OPTIONS' }))
  expect(offered.headers.get('tus-version')).toBe('1.0.0')
  const at = (offset: number) => ({
    'content-type': 'application/offset+octet-stream',
    'upload-offset': `${offset}`
  })
  const taken = Promise.withResolvers<void>()
  const hanging = new ReadableStream(
    { start: body => body.enqueue(Buffer.from('ab')), pull: () => taken.resolve() },
    { highWaterMark: 0 }
  )
  const first = ask('PATCH', at(0), hanging)
  await taken.promise
  expect([
    await ask('HEAD'),
    await first,
    await ask('PATCH', at(0), 'ab'),
    await ask('PATCH', { 'upload-offset': '2' }, 'cd'),
    await ask('PATCH', { ...at(2), 'tus-resumable': '0.2.2' }, 'cd'),
    await ask('PATCH', { ...at(2), 'x-user': 'bob' }, 'cd'),
    await ask('PATCH', at(2), 'cdefg'),
    await ask('PATCH', at(2), 'cdef'),
    await ask('HEAD')
  ]).toEqual([
    '204 2',
    '204 2',
    '409 null',
    '415 null',
    '412 null',
    '403 null',
    '422 null',
    '204 6',
    '204 6'
  ])
  const stored = await handle(new Request(file, { headers: { 'x-user': 'bob' } }))
  expect(await stored.text()).toBe('abcdef')
})
