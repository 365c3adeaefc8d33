/** The deadlines, retries and concurrency of calls to a bucket. */
import { createServer, type RequestListener } from 'node:http'
import { expect, test, vi } from 'vitest'
import { S3Bucket } from '../../../../src/adapters/buckets/s3-bucket.ts'
import { S3Keys } from '../../../../src/adapters/buckets/s3-keys.ts'
import { fetchOnce } from '../../../../src/adapters/buckets/s3-transport.ts'
import { BucketCalls, type Attempt } from '../../../../src/store/support/bucket-calls.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { Semaphore } from '../../../../src/store/support/semaphore.ts'
import { realEnvironment } from '../../../../src/store/support/environment.ts'
import { smallS3 } from '../../../setup/buckets/small-s3.ts'
import { virtualClock } from '../../../setup/virtual-clock.ts'
import { listening } from '../../app/server/app.ts'
import { refusing, unreachable } from './machines.ts'

function callsWith(slots: number) {
  const clock = virtualClock()
  return { clock, calls: new BucketCalls(new Semaphore(slots), { ...realEnvironment, ...clock }) }
}

test('a disk that hangs gets only two calls, all callers get an error, and it works again later', async () => {
  const [{ clock, calls }, back] = [callsWith(2), Promise.withResolvers<string>()]
  const call = vi.fn<() => Promise<string>>(() => back.promise)
  const outcomes = Promise.all(Array.from({ length: 9 }, () => calls.run(call).catch(String)))
  await clock.advance(60_000)
  expect(await outcomes).toEqual(Array(9).fill(expect.stringContaining('has not answered')))
  back.resolve('done')
  expect(await calls.run(call)).toBe('done')
  expect([call.mock.calls.length, clock.pending]).toEqual([3, 0])
})

test('a long queue and a long download are no outage', async () => {
  const { clock, calls } = callsWith(1)
  const download = vi.fn<(attempt: Attempt) => Promise<void>>(async ({ progressed }) => {
    for (let part = 0; part < 5; part++) await pause(clock, 1000).then(progressed)
  })
  await Promise.all([
    ...Array.from({ length: 30 }, () => calls.run(download)),
    clock.advance(200_000)
  ])
  expect(download).toHaveBeenCalledTimes(30)
})

test('a slow bucket gets only its first request twice', async () => {
  const { clock, calls } = callsWith(8)
  const call = vi.fn<() => Promise<void>>(() => pause(clock, 3000))
  for (let count = 0; count < 10; count++)
    await Promise.all([calls.run(call), clock.advance(10_000)])
  expect(call).toHaveBeenCalledTimes(11)
})

test('uploads that fit into the buffers of their sockets may share 64 kbit/s', async () => {
  const { clock, calls } = callsWith(8)
  const upload = vi.fn<() => Promise<void>>(() => pause(clock, 50_000))
  const size = { sentBytes: 50_000, isRemote: true }
  await Promise.all([
    ...Array.from({ length: 8 }, () => calls.run(upload, size)),
    clock.advance(400_000)
  ])
  expect(upload).toHaveBeenCalledTimes(8)
})

test('a large upload reports its progress while the bucket reads it', async () => {
  const [body, progressed] = [new Uint8Array(32e6), vi.fn<() => void>()]
  const reports = new Set<number>()
  const { url } = await listening(
    createServer((request, answer) => {
      request.on('data', () => reports.add(progressed.mock.calls.length))
      request.on('end', () => answer.end(request.headers['content-length']))
    })
  )
  const attempt = { signal: new AbortController().signal, isLast: true, progressed }
  const response = await fetchOnce(url, { method: 'PUT', body }, attempt)
  expect(await response.text()).toBe(String(body.length))
  expect(reports.size).toBeGreaterThan(1)
})

test('a close ends a call, and leaves no timer', async () => {
  const { clock, calls } = callsWith(1)
  const running = calls.run(() => new Promise(() => {}))
  calls.close()
  await expect(running).rejects.toMatchObject({ code: 'ERR_CLOSED' })
  expect(clock.pending).toBe(0)
})

const half = { etag: '"1"', 'content-length': 100 }
test.for<readonly [string, string, RequestListener]>([
  ['PUT', 'no answer', () => {}],
  ['PUT', 'a reset', unreachable],
  ['PUT', 'a conflict', refusing(409, 'ConditionalRequestConflict')],
  ['PUT', 'an error with the status 200', refusing(200, 'InternalError')],
  ['PUT', 'throttling', refusing(429, 'TooManyRequests')],
  ['GET', 'an internal error', refusing(500, 'InternalError')],
  ['GET', 'half a body', (_, answer) => void answer.writeHead(200, half).write('half')]
])('a %s is repeated after %s', async ([method, , fault]) => {
  const [serve, faults] = [smallS3(), [fault]]
  const { url } = await listening(
    createServer((request, answer) =>
      ((request.method === method && faults.pop()) || serve)(request, answer)
    )
  )
  const keys = new S3Keys(() => ({ accessKeyId: 'id', secretAccessKey: 'key' }))
  const bucket = new S3Bucket(`${url}/files`, 'us-east-1', keys)
  await bucket.put('a', Uint8Array.of(7))
  expect([await bucket.whole('a'), faults]).toEqual([Uint8Array.of(7), []])
})

/** Lists the keys of a server that answers each request with this text. */
async function keysListedIn(text: string): Promise<readonly string[]> {
  const { url } = await listening(createServer((_, answer) => void answer.end(text)))
  const keys = new S3Keys(() => ({ accessKeyId: 'id', secretAccessKey: 'key' }))
  const bucket = new S3Bucket(`${url}/files`, 'us-east-1', keys)
  const listed: string[] = []
  for await (const object of bucket.list('', 'Contents')) listed.push(bucket.keyOf(object))
  return listed
}

test('a listing gives its keys in each spelling that XML has', async () => {
  const listing = `  <?xml version="1.0" encoding="UTF-8"?>
    <ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
      <Contents xmlns=""><Key>a&amp;b</Key></Contents>
      <Contents><Key><![CDATA[c&d]]></Key></Contents>
      <Contents><Key>&#128512;&#x1F600;&#32;</Key></Contents>
      <Contents><Key>foreign&#x1;&#27;</Key></Contents>
    </ListBucketResult>`
  expect(await keysListedIn(listing)).toEqual(['a&b', 'c&d', '😀😀 ', 'foreign\uFFFD\uFFFD'])
})

test.for([
  '<ListBucketResult><Contents><Key>a</Key></Contents>',
  '<ListBucketResult><Contents><Key>a</ListBucketResult>',
  '<html><ListBucketResult/></html>'
])('%s is no listing', async text => {
  await expect(keysListedIn(text)).rejects.toThrow('That is no answer of S3')
})
