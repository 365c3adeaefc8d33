/** Both ends of the mailboxes' HTTP, on loopback and a real folder. */
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createServer, request, type RequestListener, type Server } from 'node:http'
import * as http2 from 'node:http2'
import type { AddressInfo } from 'node:net'
import express from 'express'
import fastify from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { markHeader } from '../../../src/relay-formats/mailbox-http.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { mailboxSegmentBytesMax } from '../../../src/dynamo/core/limits.ts'
import type { RelayMailboxOptions, RelayOptions } from '../../../src/entry/relay.ts'
import { listingDigest } from '../../../src/relay-formats/listing.ts'
import { newFolder } from '../../setup/folders.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'
import { barePeer, portOf, sampleOf, testRelay } from '../../setup/relay/relay-fixtures.ts'
import { smallS3 } from '../../setup/buckets/small-s3.ts'
import { pipeBothWays, tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { until } from '../../setup/until.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

const stored = { status: 'stored' }
const anyId = 'ab'.repeat(32)
const failure = (text: string) => ({ code: 'ERR_MAILBOX', message: expect.stringContaining(text) })

async function site(mailboxes: Partial<RelayMailboxOptions> = {}, options: RelayOptions = {}) {
  const storage = newFolder('mail')
  onTestFinished(() => rmSync(storage, { recursive: true, force: true, maxRetries: 3 }))
  const relay = await testRelay({ ...options, mailboxes: { storage, ...mailboxes } })
  const ada = new MailboxWriter()
  // Time stands still, so no hedge adds to the relay's counts.
  const mailbox = httpMailbox(relay.url, ada.id, virtualClock())
  return { storage, relay, ada, mailbox, url: `${relay.url}/mailboxes/${ada.id}` }
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Sends a part of a body, and then nothing. */
function stalledUpload(url: string, bytes: number, headers: Record<string, string | number> = {}) {
  const upload = request(url, { method: 'POST', headers }).on('error', () => {})
  onTestFinished(() => void upload.destroy())
  upload.write(Buffer.alloc(bytes))
  const status = new Promise(resolve => upload.on('response', answer => resolve(answer.statusCode)))
  return { status, end: () => upload.destroy() }
}

describe('a relay with mailboxes', () => {
  test('lists, reads and appends, and names a conflict and a full mailbox', async () => {
    const { ada, mailbox, relay } = await site({ limits: { mailboxBytesMax: 100_000 } })
    const stale = ada.segment()
    await ada.append(mailbox)
    expect(await ada.append(mailbox, { bytes: 99_900, replaces: [1] })).toEqual(stored)
    expect(await mailbox.append(stale)).toEqual({ status: 'conflict' })
    expect(await ada.append(mailbox)).toMatchObject({ status: 'full', freeBytes: 100 })
    expect(await mailbox.list(listingDigest(ada.names))).toBeUndefined()
    await ada.verify(httpMailbox(`${relay.url}/behind/a/proxy/`, ada.id, systemClock()))
    expect(sampleOf(relay, 'mailbox_refusals_total{reason="mailboxBytesMax"}')).toBe(1)
    await until(() => sampleOf(relay, 'mailbox_held_bytes') === 0)
  })

  test('holds a long poll on an HTTP/2 server, and asks proxies not to compress it', async () => {
    const server = http2.createServer().on('request', () => {})
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { url } = await site({}, { port: undefined, server: server as unknown as Server })
    const { origin, pathname } = new URL(url)
    const session = http2.connect(origin)
    onTestFinished(() => {
      session.destroy()
      server.close()
    })
    const poll = session.request({ ':path': `${pathname}?known=${listingDigest([])}&wait` })
    expect((await once(poll, 'response'))[0]).toMatchObject({
      ':status': 200,
      'content-encoding': 'none'
    })
  })

  test('holds a bounded number of long polls, which keep no writer out', async () => {
    const { ada, mailbox, relay } = await site({}, { limits: { addressConnectionsMax: 1 } })
    const wait = (): Promise<void> => mailbox.wait(listingDigest([]), new AbortController().signal)
    const waiting = wait()
    await until(() => sampleOf(relay, 'mailbox_requests_total{call="wait"}') === 1)
    await expect(wait()).rejects.toMatchObject(failure('Too many viewers'))
    expect(await ada.append(mailbox)).toEqual(stored)
    await waiting
    await until(() => sampleOf(relay, 'mailbox_held_bytes') === 0)
    await expect(wait()).resolves.toBeUndefined()
  })

  test('a long poll has heartbeats, and ends soon when they stop', async () => {
    const { ada, relay } = await site()
    const line = await tcpProxy(portOf(relay), pipeBothWays)
    onTestFinished(() => line.close())
    const clock = virtualClock()
    const deadlines = vi.spyOn(clock, 'schedule')
    const waiting = httpMailbox(`http://127.0.0.1:${line.port}`, ada.id, clock).wait(
      listingDigest([]),
      new AbortController().signal
    )
    // The head, and each heartbeat, renew the deadline.
    await until(() => deadlines.mock.calls.filter(([ms]) => ms === 3000).length >= 3)
    line.silence()
    const silentSinceMs = clock.monotonicMs()
    let hasEnded = false
    void waiting.then(() => (hasEnded = true))
    await until(async () => {
      await clock.advance(1000)
      return hasEnded
    })
    expect(clock.monotonicMs() - silentSinceMs).toBeLessThan(20_000)
  })

  test('serves several requests on one connection', async () => {
    const { url } = await site()
    await once(request(url, answer => answer.resume()).end(), 'close')
    const second = request(url, answer => answer.resume()).end()
    await once(second, 'close')
    expect(second.reusedSocket).toBe(true)
  })

  test('keeps them in an S3 bucket across a restart', async () => {
    const storage = `${await listen(createServer(smallS3()))}/files/mail`
    const options = { storage, credentials: { accessKeyId: 'a', secretAccessKey: 'b' } }
    const { ada, mailbox, relay } = await site(options)
    for (const replaces of [[], [], [1]]) await ada.append(mailbox, { replaces })
    await relay.stop()
    await ada.verify(httpMailbox((await site(options)).relay.url, ada.id, systemClock()))
  })

  test('starts on a full bucket, serves it, and is unhealthy until there is room', async () => {
    const s3 = smallS3()
    let isFull = false
    const server = createServer((asked, response) => {
      if (!isFull || asked.method !== 'PUT') return s3(asked, response)
      response.writeHead(403).end('<Error><Code>QuotaExceeded</Code></Error>')
    })
    const errors: Error[] = []
    const options = {
      storage: `${await listen(server)}/files/mail`,
      credentials: { accessKeyId: 'a', secretAccessKey: 'b' },
      onError: (error: Error) => errors.push(error)
    }
    const { ada, ...first } = await site(options)
    await ada.append(first.mailbox)
    await first.relay.stop()
    isFull = true
    const { url } = (await site(options)).relay
    const mailbox = httpMailbox(url, ada.id, systemClock())
    const statusOf = async (path: string) => (await fetch(url + path)).status
    await ada.verify(mailbox)
    expect([await statusOf('/health'), await statusOf('/health/storage')]).toEqual([200, 503])
    await until(() => errors[0]?.message.includes('The bucket is full'))
    isFull = false
    expect(await ada.append(mailbox)).toEqual(stored)
    expect(await statusOf('/health/storage')).toBe(200)
  })

  test('tells its operator once of a quota that is reached', async () => {
    const onWarning = vi.fn<(message: string) => void>()
    const { ada, mailbox } = await site({ limits: { storedBytesMax: 1 } }, { onWarning })
    await ada.append(mailbox)
    await ada.append(mailbox)
    expect(onWarning.mock.calls).toEqual([[expect.stringContaining('storedBytesMax')]])
  })

  test('yields its folder to a second relay, but not to one whose port is taken', async () => {
    const errors: Error[] = []
    const { ada, mailbox, relay, storage } = await site({ onError: error => errors.push(error) })
    await expect(site({ storage }, { port: portOf(relay) })).rejects.toMatchObject({
      code: 'ERR_LISTEN'
    })
    expect(await ada.append(mailbox)).toEqual(stored)
    const second = await site({ storage })
    await expect(ada.append(mailbox)).rejects.toMatchObject(failure('taken over'))
    expect((await fetch(`${relay.url}/health`)).status).toBe(503)
    expect(errors).toMatchObject([failure('taken over')])
    await ada.verify(httpMailbox(second.relay.url, ada.id, systemClock()))
  })

  test.each([
    ['Express', async () => createServer(express().use(express.raw({ type: () => true })))],
    [
      'Fastify',
      async () => {
        const app = fastify()
        await app.ready()
        return app.server
      }
    ]
  ])('takes only its own routes on a server of %s, until it stops', async (_, create) => {
    const server = await create()
    const origin = await listen(server)
    const { ada, mailbox, relay } = await site({}, { port: undefined, server, path: '/a/b' })
    expect(await ada.append(mailbox, { bytes: 1_100_000 })).toEqual(stored)
    await ada.verify(mailbox)
    await (await barePeer(relay)).first('registered')
    expect((await fetch(`${origin}/mailboxes/${ada.id}`)).status).toBe(404)
    await relay.stop()
    await expect(mailbox.list('')).rejects.toMatchObject(failure('keeps no mailboxes'))
  })

  test('asks its hook for each request, and tells only the operator why that failed', async () => {
    const [actions, errors]: [string[], Error[]] = [[], []]
    const { ada, mailbox } = await site({
      admit: async ({ action }) => {
        if (actions.push(action) === 4) throw new Error('private')
        return actions.length < 3
      },
      onError: error => errors.push(error)
    })
    await ada.append(mailbox)
    await mailbox.list('')
    await expect(ada.append(mailbox, { bytes: 2e6 })).rejects.toMatchObject(failure('not admit'))
    await expect(mailbox.list('')).rejects.toMatchObject(failure('check has failed. Try later.'))
    expect(actions).toEqual(['create', 'read', 'append', 'read'])
    expect(errors).toMatchObject([{ message: 'private' }])
  })

  test('refuses a foreign origin, in words that its page can read', async () => {
    const { url } = await site({}, { origins: ['https://a.example'] })
    expect((await fetch(url, { headers: { origin: 'https://a.example' } })).status).toBe(200)
    const { status, headers } = await fetch(url, { headers: { origin: 'https://b.example' } })
    expect([status, headers.get('access-control-allow-origin')]).toEqual([403, '*'])
  })

  test('counts uploads and downloads for the address behind a proxy', async () => {
    const { ada, mailbox, url } = await site({}, { limits: { addressHourlyBytesMax: 280_000 } })
    await ada.append(mailbox, { bytes: 100_000 })
    await ada.verify(mailbox)
    await expect(ada.verify(mailbox)).rejects.toMatchObject(failure('addressHourlyBytesMax'))
    const headers = { 'x-forwarded-for': '192.0.2.1' }
    expect((await fetch(`${url}/${ada.names[0]}`, { headers })).status).toBe(200)
  })

  test('refuses a body that is too long, with or without a stated length', async () => {
    const { url } = await site()
    const bytes = mailboxSegmentBytesMax + 1
    expect(await stalledUpload(url, 1, { 'content-length': bytes }).status).toBe(400)
    expect(await stalledUpload(url, bytes).status).toBe(400)
  })

  test('drops stalled uploads that fill its memory, and serves another address', async () => {
    const { ada, mailbox, url, relay } = await site({}, { limits: { addressConnectionsMax: 4 } })
    const headers = { 'x-forwarded-for': '192.0.2.1' }
    const uploads = [1, 2, 3, 4].map(() => stalledUpload(url, 8.2e6, headers))
    await until(
      () => sampleOf(relay, 'mailbox_traffic_bytes_total{direction="received"}') === 32.8e6
    )
    expect((await fetch(url, { headers })).status).toBe(429)
    expect(await ada.append(mailbox, { bytes: 1e6 })).toEqual(stored)
    expect(await Promise.race(uploads.map(({ status }) => status))).toBe(503)
    for (const upload of uploads) upload.end()
    await until(() => sampleOf(relay, 'mailbox_held_bytes') === 0)
  })

  test.each([
    true,
    '',
    {},
    'ftp://a',
    { storage: 'a', admit: 1 },
    { storage: 'a', limits: { a: 1 } },
    'memory'
  ])('does not start with %j', async mailboxes => {
    await expect(testRelay({ mailboxes } as RelayOptions)).rejects.toMatchObject({
      code: 'ERR_OPTIONS'
    })
  })
})

describe('a member', () => {
  const marked = { [markHeader]: '2' }
  const mailboxAt = async (listener: RequestListener, clock = systemClock()) =>
    httpMailbox(await listen(createServer(listener)), anyId, clock)

  test('tells a relay without mailboxes from one that is away', async () => {
    const relay = await testRelay()
    const mailbox = httpMailbox(relay.url, anyId, systemClock())
    await expect(mailbox.list('')).rejects.toMatchObject(failure('keeps no mailboxes'))
    await relay.stop()
    await expect(mailbox.list('')).rejects.toMatchObject(failure('cannot be reached'))
  })

  test.each([
    [200, {}, '<html>', 'keeps no mailboxes'],
    [307, { location: '/elsewhere' }, '', 'redirects'],
    [413, {}, '', 'client_max_body_size'],
    [429, {}, '', 'rate of requests'],
    [502, {}, '', 'is away'],
    [507, marked, 'null', 'breaks the protocol'],
    [403, marked, `{"message":"no\\u001b ${anyId}"}`, 'refuses: no ID']
  ])('explains an answer with status %i', async (status, headers, body, text) => {
    const mailbox = await mailboxAt((_, response) => response.writeHead(status, headers).end(body))
    await expect(mailbox.append(new Uint8Array(9))).rejects.toMatchObject(failure(text))
  })

  test('asks for an upgrade of a relay with older routes, and takes none of its bytes', async () => {
    const mailbox = await mailboxAt((_, response) =>
      response.writeHead(200, { [markHeader]: '1' }).end(Uint8Array.of(1, 2, 3))
    )
    const received: number[] = []
    const resume = { offset: 2, progressed: (bytes: Uint8Array) => void received.push(...bytes) }
    await expect(mailbox.read('1-a-3', undefined, resume)).rejects.toMatchObject(failure('upgrade'))
    expect(received).toEqual([])
  })

  test('stops reading an answer that is too long', async () => {
    const mailbox = await mailboxAt((_, response) =>
      response.writeHead(200, marked).write(Buffer.alloc(1e6))
    )
    await expect(mailbox.list('')).rejects.toMatchObject(failure('breaks the protocol'))
    await expect(mailbox.read('1-a-5000')).rejects.toMatchObject(failure('breaks the protocol'))
  })

  test('repeats a small upload whose connection has died in silence', async () => {
    const { relay, ada, mailbox } = await site()
    const clock = virtualClock()
    let connections = 0
    const proxy = await tcpProxy(portOf(relay), (client, server) => {
      client.pipe(server)
      if (++connections > 1) server.pipe(client)
    })
    onTestFinished(proxy.close)
    const appended = ada.append(httpMailbox(`http://127.0.0.1:${proxy.port}`, ada.id, clock), {
      bytes: 1000
    })
    await until(async () => (await mailbox.list(''))?.length)
    await clock.advance(2000)
    expect(await appended).toEqual(stored)
    expect(await mailbox.list('')).toHaveLength(1)
    expect(clock.pending).toBe(0)
  })

  test('keeps an upload while it moves, and gives it up a minute after it has stopped', async () => {
    const { relay, ada } = await site()
    const clock = virtualClock()
    let passOn: (() => boolean) | undefined
    const proxy = await tcpProxy(portOf(relay), (client, server) => {
      if (passOn !== undefined) return pipeBothWays(client, server)
      passOn = () => {
        const chunk = client.read(1000) as Buffer | null
        return chunk !== null && server.write(chunk)
      }
    })
    onTestFinished(proxy.close)
    let outcome: unknown
    httpMailbox(`http://127.0.0.1:${proxy.port}`, ada.id, clock)
      .append(new Uint8Array(4e6))
      .catch((error: unknown) => (outcome = error))
    const timersBetweenQuestions = clock.pending
    const waitTenSeconds = async (): Promise<void> => {
      await clock.advance(10_000)
      await until(() => clock.pending === timersBetweenQuestions || outcome)
    }
    for (let round = 0; round < 9; round++) {
      await until(() => passOn?.())
      await waitTenSeconds()
    }
    expect(outcome).toBeUndefined()
    for (let round = 0; round < 9; round++) await waitTenSeconds()
    expect(outcome).toMatchObject(failure('stopped answering'))
  })

  test('gives up on a silent relay, and gives an upload the time of a slow link', async () => {
    const clock = virtualClock()
    const answer = Promise.withResolvers<() => void>()
    const mailbox = await mailboxAt((request, response) => {
      if (request.resume().method === 'POST')
        answer.resolve(() => response.writeHead(201, marked).end())
    }, clock)
    const listed = mailbox.list('').catch((error: unknown) => error)
    const appended = mailbox.append(new Uint8Array(256_000))
    await clock.advance(200_000)
    expect(await listed).toMatchObject(failure('stopped answering'))
    await answer.promise.then(send => send())
    expect(await appended).toEqual(stored)
    expect(clock.pending).toBe(0)
  })
})
