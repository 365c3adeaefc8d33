/** What goes wrong around files: networks, disks, tokens, and users who change their minds. */
import { once } from 'node:events'
import { globSync, mkdirSync, openAsBlob, rmSync, truncateSync, writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import express from 'express'
import { expect, onTestFinished, test, vi } from 'vitest'
import { s3Storage } from '../../../../src/entry/files-server.ts'
import { until } from '../../../setup/until.ts'
import { areEqual, blobOf, code, refusal, sent, serve } from './file-server.ts'

test('discarding a file ends its upload, and the next file is sent', async () => {
  const { state, pass, open, stored } = await serve()
  const hanging = Promise.withResolvers<ServerResponse>()
  state.before = (request, response, next) =>
    request.method === 'PUT' ? hanging.resolve(response) : next()
  const ada = await open('ada')
  const [wrong, right] = [
    await ada.add('board:1', blobOf(10)),
    await ada.add('board:1', blobOf(10))
  ]
  const closed = once(await hanging.promise, 'close')
  state.before = pass
  await ada.discard(wrong)
  await closed
  await sent(ada)
  expect(stored()).toEqual([expect.stringContaining(right.path.slice(-32))])
})

test.each(['the server', 'the token'])('an upload begins again if %s never answers', async what => {
  const { state, open, stored } = await serve()
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  const hanging = Promise.withResolvers<void>()
  let isSilent = true
  const hang = (): Promise<never> => new Promise(() => hanging.resolve())
  state.before = (request, _response, next) =>
    isSilent && request.method === 'PUT' ? request.resume().on('end', () => void hang()) : next()
  let hasBegunAgain = false
  const headers = async () => {
    hasBegunAgain = !isSilent
    return isSilent && what === 'the token' ? hang() : { 'x-user': 'ada' }
  }
  const ada = await open('ada', { headers })
  await ada.add('board:1', blobOf(10))
  await hanging.promise
  isSilent = false
  // Time must not race on during the second attempt, or a slow machine would be taken for silent.
  await until(() => hasBegunAgain || !vi.advanceTimersByTime(10_000))
  await sent(ada)
  expect(stored()).toHaveLength(1)
})

test('a device that has failed many times sends its oldest file first', async () => {
  const { state, open } = await serve()
  const announced = new Set<string | undefined>()
  let failures = 0
  const ada = await open('ada')
  const paths: string[] = []
  state.before = (_request, response) => (failures++, response.destroy())
  for (let at = 0; at < 8; at++) {
    const before = failures
    paths.push((await ada.add('board:1', blobOf(10))).path)
    await until(() => failures > before)
  }
  state.before = ({ url = '' }, response, next) => {
    // The link comes back between two attempts.
    if (announced.size === 0 && !url.includes(paths[0] ?? '')) return response.destroy()
    announced.add(url.slice(1).split('?')[0])
    return next()
  }
  await ada.retry({ path: paths[0] ?? '' })
  await sent(ada)
  expect([...announced]).toEqual(paths)
})

test('a gallery makes four requests at a time, and one for each file', async () => {
  const { state, open } = await serve()
  const [ada, bob] = [await open('ada'), await open('bob')]
  const photos = await Promise.all(Array.from({ length: 8 }, () => ada.add('board:1', blobOf(10))))
  await sent(ada)
  const held: (() => void)[] = []
  state.methods.length = 0
  state.before = (_request, _response, next) => held.push(next)
  const twice = photos.flatMap(photo => [photo, photo])
  const read = Promise.all(twice.map(photo => bob.get(photo)))
  await until(() => held.length >= 4)
  const left = new AbortController()
  const late = bob.get(photos[7] ?? expect.unreachable(), { signal: left.signal })
  left.abort()
  await expect(late).rejects.toMatchObject(code('ERR_ABORTED'))
  const gets = () => state.methods.filter(method => method === 'GET').length
  expect(gets()).toBe(4)
  state.before = (_request, _response, next) => next()
  for (const next of held) next()
  expect([(await read).length, gets()]).toEqual([16, 8])
})

test('a user who may write and not read can upload', async () => {
  const login = () => ({ user: 'ada', grants: [{ prefix: 'board', write: true }] })
  const { open, stored } = await serve({ login })
  const ada = await open('ada')
  await ada.add('board:1', blobOf(10))
  await sent(ada)
  expect(stored()).toHaveLength(1)
})

test('an unsent file whose bytes the disk has lost is told, and holds up no other', async () => {
  const { root, state, open, stored } = await serve()
  state.away.add('ada')
  const ada = await open('ada')
  await ada.add('board:1', blobOf(1000))
  for (const path of globSync(join(root, 'ada/blobs/*'))) truncateSync(path, 500)
  await ada.add('board:1', blobOf(10))
  state.away.clear()
  expect(await refusal(ada)).toMatchObject(code('ERR_IO'))
  await until(() => ada.uploads().snapshot().unsent.length === 1)
  expect(stored()).toHaveLength(1)
})

test('a file outlasts a change of its original', async () => {
  const { root, state, open } = await serve()
  state.away.add('ada')
  const [ada, bob, original] = [await open('ada'), await open('bob'), join(root, 'original')]
  writeFileSync(original, 'first')
  const note = await ada.add('board:1', await openAsBlob(original))
  writeFileSync(original, 'other')
  state.away.clear()
  await sent(ada)
  expect(await areEqual(await bob.get(note), new Blob(['first']))).toBe(true)
})

test("a fault of the server's disk is reported there, and the file arrives by itself later", async () => {
  const errors: unknown[] = []
  const { root, state, open, stored } = await serve({ onError: error => void errors.push(error) })
  const drafts = join(root, 'server', '.drafts')
  state.before = (request, _response, next) => {
    if (request.method === 'PUT' && errors.length === 0) {
      mkdirSync(join(root, 'server'), { recursive: true })
      writeFileSync(drafts, 'no folder')
    } else if (errors.length > 0) rmSync(drafts, { force: true, recursive: true })
    next()
  }
  const ada = await open('ada')
  await ada.add('board:1', blobOf(10))
  await sent(ada)
  expect([errors.length, stored().length]).toEqual([1, 1])
})

test.each(['raw', 'json', 'text', 'urlencoded'] as const)(
  'a file arrives past express.%s before the handler',
  async parser => {
    const errors: unknown[] = []
    const { state, open, stored } = await serve({ onError: error => void errors.push(error) })
    state.before = express[parser]()
    const ada = await open('ada')
    await ada.add('board:1', blobOf(10))
    await until(() => errors.length > 0 || stored().length > 0)
    expect(errors).toEqual([])
    await sent(ada)
  }
)

test('a parser of all bodies before the handler is named, and the file arrives once it is gone', async () => {
  const errors: unknown[] = []
  const { state, open, stored } = await serve({ onError: error => void errors.push(error) })
  state.before = (request, _response, next) => {
    if (request.method === 'PUT' && errors.length === 0) request.resume().once('end', next)
    else next()
  }
  const ada = await open('ada')
  await ada.add('board:1', blobOf(10))
  await sent(ada)
  expect(errors).toMatchObject([{ message: expect.stringContaining('body parser') as unknown }])
  expect(stored()).toHaveLength(1)
})

test('a signed URL that S3 refuses is told with the reason, and a new one is asked for', async () => {
  const bucket = await serve()
  bucket.state.before = (request, response) =>
    request.method === 'GET'
      ? response.end('<ListBucketResult/>')
      : response
          .writeHead(request.method === 'PUT' ? 403 : 404)
          .end('<Code>RequestTimeTooSkewed</Code>')
  const storage = s3Storage({ bucketUrl: bucket.url, accessKeyId: 'a', secretAccessKey: 'b' })
  // A last request may find the bucket closed.
  const { state, open } = await serve({ storage, onError: () => {} })
  const ada = await open('ada')
  await ada.add('board:1', blobOf(10))
  const error = await until(() => ada.uploads().snapshot().error)
  expect(error.message).toContain('403 with RequestTimeTooSkewed')
  await until(() => state.methods.filter(method => method === 'POST').length > 1)
  expect(ada.uploads().snapshot().unsent).toMatchObject([{ refusal: undefined }])
})

test('a recording keeps its type, and travels as plain bytes', async () => {
  const { state, open } = await serve()
  const types: unknown[] = []
  state.before = ({ method, headers }, _response, next) => {
    if (method === 'PUT') types.push(headers['content-type'])
    next()
  }
  const ada = await open('ada')
  const memo = await ada.add('board:1', blobOf(10, 'audio/webm;codecs=opus'))
  await sent(ada)
  expect([(await ada.get(memo)).type, types]).toEqual([
    'audio/webm',
    ['application/offset+octet-stream']
  ])
})
