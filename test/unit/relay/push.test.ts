/** The rules of push under virtual time. `fetch` is replaced by one that sends nothing. */
import { createECDH } from 'node:crypto'
import { afterEach, expect, test, vi } from 'vitest'
import { pushSettings, type PushSettings } from '../../../src/relay/push/options.ts'
import { pushContext, PushServer } from '../../../src/relay/push/push-server.ts'
import { recordIn, unsubscribed } from '../../../src/relay/push/subscribers.ts'
import { VapidTokens } from '../../../src/relay/push/vapid-tokens.ts'
import { postPush } from '../../../src/relay/push/web-push.ts'
import type { Caller } from '../../../src/relay/transport/transfer.ts'
import { encodeRequest, type PushRequest } from '../../../src/relay-formats/push.ts'
import { checkVapid, decryptPush } from '../../setup/relay/push-service.ts'
import { PushGroup, vapidPair } from '../../setup/relay/push-suite.ts'
import { until } from '../../setup/until.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

/** RFC 8291, section 5. */
const rfc = {
  text: 'When I grow up, I want to be a watermelon',
  auth: 'BTBZMqHH6r4Tts7J_aSIgg',
  receiverKey: 'q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94',
  senderKey: 'yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw',
  body:
    'DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6Tlz' +
    'AC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN'
}
const receiver = createECDH('prime256v1')
receiver.setPrivateKey(rfc.receiverKey, 'base64url')
const browserKeys = { p256dh: receiver.getPublicKey('base64url'), auth: rfc.auth }
const google = 'https://fcm.googleapis.com/fcm/send/secret'
const apple = 'https://web.push.apple.com/secret'

afterEach(() => {
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

function replacedFetch() {
  const posts: { url: string; init: RequestInit }[] = []
  const replies: ((ResponseInit & { body?: string }) | 'silence')[] = []
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    posts.push({ url, init })
    const reply = replies.shift() ?? { status: 201 }
    if (reply !== 'silence') return new Response(reply.body ?? null, reply)
    return new Promise((_, reject) => init.signal?.addEventListener('abort', reject))
  })
  return { posts, replies }
}

function relayOf(options: object = {}, records = new Map<string, string>()) {
  const [clock, network, reports] = [virtualClock(), replacedFetch(), [] as unknown[]]
  const server = new PushServer({
    context: pushContext(pushSettings(options) as PushSettings, clock),
    storage: {
      read: async id => records.get(id),
      write: async (id, text) => void records.set(id, text)
    },
    hasMailbox: async () => true,
    clock,
    waitMsMax: 3_600_000,
    report: failure => reports.push(failure)
  })
  const send = async (request: PushRequest, from: Caller = caller, { keys } = group) =>
    (await server.answer(keys.id, request.action, encodeRequest(keys, request), from)).status
  const subscribe = (endpoint: string, name = endpoint) =>
    send(group.subscription(name, { endpoint }).request)
  const notify = async (title: string) => {
    const request = await group.notice('ada', title)
    expect(await send(request)).toBe(200)
    return request.action === 'notify' && request.notice
  }
  const { results } = server.deliveries
  /** WebCrypto answers from another thread, so virtual time does not wait for it. */
  const answered = (count: number) =>
    until(() => [...results.values()].reduce((sum, each) => sum + each, 0) === count)
  const texts = () =>
    network.posts.map(({ init }) =>
      decryptPush(Buffer.from(init.body as Uint8Array), receiver, rfc.auth)
    )
  return { ...network, server, clock, records, reports, send, subscribe, notify, answered, texts }
}

const caller = { address: '192.0.2.1', headers: {} }
const group = new PushGroup(
  { url: '' },
  {
    subscribe: vapidPublicKey => ({
      ...browserKeys,
      vapidPublicKey,
      endpoint: '',
      pushes: [],
      replies: []
    })
  }
)

test("the relay encrypts the example of RFC 8291 to that RFC's bytes, and the tests' service decrypts them", async () => {
  const { posts } = replacedFetch()
  const body = Buffer.from(rfc.body, 'base64url')
  const point = body.subarray(21, 86)
  const curve = { name: 'ECDH', namedCurve: 'P-256' }
  const [x, y] = [point.toString('base64url', 1, 33), point.toString('base64url', 33)]
  const jwk = { kty: 'EC', crv: 'P-256', x, y, d: rfc.senderKey }
  vi.spyOn(crypto.subtle, 'generateKey').mockResolvedValue({
    privateKey: await crypto.subtle.importKey('jwk', jwk, curve, false, ['deriveBits']),
    publicKey: await crypto.subtle.importKey('raw', point, curve, true, [])
  })
  vi.spyOn(crypto, 'getRandomValues').mockReturnValue(new Uint8Array(body.subarray(0, 16)))
  const subscription = { endpoint: google, ...browserKeys, ...vapidPair() }
  const message = { id: '', subscription, contact: 'mailto:ada@example.com', notice: rfc.text }
  await postPush(
    message,
    new VapidTokens(virtualClock()),
    virtualClock(),
    new AbortController().signal
  )
  const { headers, ...init } = posts[0]?.init ?? {}
  expect(Buffer.from(init.body as Uint8Array).toString('base64url')).toBe(rfc.body)
  expect(decryptPush(body, receiver, rfc.auth)).toBe(rfc.text)
  const authorization = new Headers(headers).get('authorization') ?? ''
  expect(checkVapid(authorization, subscription)).toBe(message.contact)
  const { vapidPublicKey } = vapidPair()
  const swapped = authorization.replace(subscription.vapidPublicKey, vapidPublicKey)
  expect(() => checkVapid(swapped, { endpoint: google, vapidPublicKey })).toThrow()
})

test('a push wakes a sleeping phone, and has a topic and a size that all services take', async () => {
  const { posts } = replacedFetch()
  const request = await group.notice('ada', 'Pizza')
  const notice = request.action === 'notify' ? request.notice : ''
  const subscription = { endpoint: apple, ...browserKeys, ...vapidPair() }
  const message = { id: group.keys.id, subscription, contact: 'mailto:ada@example.com', notice }
  await postPush(
    message,
    new VapidTokens(virtualClock()),
    virtualClock(),
    new AbortController().signal
  )
  const headers = new Headers(posts[0]?.init.headers)
  // Apple decodes the topic, Microsoft refuses a TTL of 0, and Firefox on Android takes under 3 kB.
  expect(headers.get('topic')).toMatch(/^([\w-]{4}){1,8}$/)
  expect(Number(headers.get('ttl'))).toBeGreaterThan(0)
  expect(posts[0]?.init.body).toSatisfy(({ length }: Uint8Array) => length < 2048)
  expect(headers.get('urgency')).toBe('high')
})

test('by default a relay posts only to the four known services, by HTTPS and without redirects', async () => {
  const relay = relayOf()
  const known = [
    google,
    'https://updates.push.services.mozilla.com/wpush/v2/secret',
    'https://web.push.apple.com/secret',
    'https://wns2-par02p.notify.windows.com/w/?token=secret'
  ]
  const others = [
    'http://fcm.googleapis.com/a',
    'https://fcm.googleapis.com:8443/a',
    'https://fcm.googleapis.com.other.example/a',
    'https://fcm.googleapis.com@other.example/a',
    'https://user@fcm.googleapis.com/a',
    'https://other.example/.push.apple.com',
    'https://other.example#.push.apple.com',
    'https://notpush.apple.com/a',
    'https://localhost/a',
    'fcm.googleapis.com'
  ]
  for (const endpoint of known) expect(await relay.subscribe(endpoint)).toBe(200)
  for (const endpoint of others) expect(await relay.subscribe(endpoint), endpoint).toBe(422)
  await relay.notify('pizza')
  await relay.clock.advance(3000)
  await relay.answered(4)
  expect(relay.posts.map(({ url }) => url).toSorted()).toEqual(known)
  for (const { init } of relay.posts) expect(init.redirect).toBe('manual')

  const narrowed = relayOf({ services: ['*.push.apple.com'] }, relay.records)
  await narrowed.notify('tea')
  await narrowed.clock.advance(3000)
  await narrowed.answered(4)
  expect(narrowed.posts.map(({ url }) => url)).toEqual([known[2]])
})

test('a burst makes one push with its last notice, and an endless one makes a push in 15 seconds', async () => {
  const relay = relayOf({ limits: { mailboxHourlyPushesMax: 2 } })
  await relay.subscribe(google)
  const burst = async (notices: number, gapMs: number) => {
    let last
    for (let index = 0; index < notices; index++) {
      last = await relay.notify(`item ${index}`)
      await relay.clock.advance(gapMs)
    }
    return last
  }
  const first = await burst(20, 500)
  await relay.clock.advance(2500)
  await relay.answered(1)
  const second = await burst(15, 1000)
  await relay.answered(2)
  expect(relay.texts()).toEqual([first, second])
  expect(relay.clock.pending).toBe(0)
})

test('a replayed notice makes no push, and an unsubscribe ends the push that waits', async () => {
  const relay = relayOf()
  await relay.subscribe(google, 'ben')
  const [earlier, later] = [
    await group.notice('ada', 'earlier'),
    await group.notice('ada', 'later')
  ]
  await relay.send(later)
  await relay.clock.advance(3000)
  await relay.answered(1)
  for (const request of [later, earlier]) await relay.send(request)
  expect(relay.server.deliveries.size).toBe(0)
  await relay.notify('unwanted')
  await relay.send(group.withdrawal('ben'))
  await relay.clock.advance(3000)
  expect([relay.server.deliveries.size, relay.posts.length]).toEqual([0, 1])
})

test.each([429, 406])(
  'after %i the relay waits as long as the service says, and then sends the newest notice',
  async status => {
    const relay = relayOf({ quietMs: 0 })
    await relay.subscribe(google)
    relay.replies.push({ status, headers: { 'retry-after': '600' } })
    const first = await relay.notify('first')
    await relay.clock.advance(0)
    await relay.answered(1)
    await relay.notify('second')
    const third = await relay.notify('third')
    await relay.clock.advance(599_999)
    expect(relay.server.deliveries.needsNewPush(group.keys.id, group.withdrawal(google))).toBe(
      false
    )
    await relay.clock.advance(1)
    await relay.answered(2)
    expect(relay.texts()).toEqual([first, third])
  }
)

test('a failing or silent service gets five attempts, and the operator is told no endpoint', async () => {
  const relay = relayOf({ quietMs: 0 })
  await relay.subscribe(google)
  relay.replies.push('silence', ...Array.from({ length: 9 }, () => ({ status: 503 })))
  await relay.notify('pizza')
  await until(async () => {
    await relay.clock.advance(30_000)
    return relay.server.deliveries.size === 0
  })
  expect(relay.posts).toHaveLength(5)
  expect(Object.fromEntries(relay.server.deliveries.results)).toEqual({ failed: 5, dropped: 1 })
  expect(String(relay.reports[0])).toContain('fcm.googleapis.com cannot be reached')
  expect(relay.reports.join()).not.toContain('secret')
})

/** Sends one notice to the only subscriber, and resolves to the headers of its push. */
async function pushOnce(relay: ReturnType<typeof relayOf>): Promise<Headers> {
  const count = relay.posts.length + 1
  await relay.notify('pizza')
  await relay.clock.advance(3000)
  await relay.answered(count)
  return new Headers(relay.posts.at(-1)?.init.headers)
}

test('a push to Google has no topic, since Google throttles those', async () => {
  const relay = relayOf()
  await relay.subscribe(google)
  expect((await pushOnce(relay)).has('topic')).toBe(false)
})

test('a token is reused for over an hour, and replaced long before it expires', async () => {
  const relay = relayOf()
  await relay.subscribe(apple)
  const tokenAfter = async (hours: number) => {
    await relay.clock.advance(hours * 3_600_000)
    return (await pushOnce(relay)).get('authorization')
  }
  const first = await tokenAfter(0)
  expect(await tokenAfter(1)).toBe(first)
  expect(await tokenAfter(5)).not.toBe(first)
})

test('a token serves only its own service, contact and private key', async () => {
  const tokens = new VapidTokens(virtualClock())
  const own = { endpoint: apple, ...browserKeys, ...vapidPair() }
  const contact = 'mailto:ada@example.com'
  await tokens.headerFor(own, contact)
  const elsewhere = { ...own, endpoint: google }
  expect(checkVapid(await tokens.headerFor(elsewhere, contact), elsewhere)).toBe(contact)
  const site = 'https://lists.example'
  expect(checkVapid(await tokens.headerFor(own, site), own)).toBe(site)
  const { vapidPrivateKey } = vapidPair()
  await expect(tokens.headerFor({ ...own, vapidPrivateKey }, contact)).rejects.toThrow()
})

test.each([
  ['http://localhost:4173', 'https://example.com'],
  ['https://laptop.local', 'https://example.com'],
  ['http://127.0.0.1:4173', 'https://example.com'],
  ['http://[::1]:4173', 'https://example.com'],
  ['https://local.lists.example', 'https://local.lists.example']
])('a page at %s has the contact %s', async (origin, contact) => {
  const relay = relayOf()
  const { request, browser } = group.subscription('ben', { endpoint: apple })
  await relay.send(request, { ...caller, headers: { origin } })
  const authorization = (await pushOnce(relay)).get('authorization') ?? ''
  expect(checkVapid(authorization, { ...browser, endpoint: apple })).toBe(contact)
})

test("the operator is told a service's name for a refusal, and no free text", async () => {
  const relay = relayOf()
  await relay.subscribe(apple)
  for (const reason of ['BadJwtToken', apple]) {
    relay.replies.push({ status: 403, body: JSON.stringify({ reason }) })
    await pushOnce(relay)
  }
  expect(relay.reports.map(String)).toEqual([
    expect.stringContaining('status 403 (BadJwtToken).'),
    expect.stringContaining('status 403.')
  ])
})

test('a record stays bounded however many devices come and go, and a damaged one is replaced', async () => {
  const relay = relayOf({}, new Map([[group.keys.id, '{"format":1,"subscr']]))
  expect(await relay.subscribe(google, 'ben')).toBe(200)
  expect(await relay.subscribe(google, 'ben after he has joined again')).toBe(200)
  let record = recordIn(relay.records.get(group.keys.id))
  for (let number = 0; number < 200; number++)
    record = unsubscribed(record, { action: 'unsubscribe', device: `guest ${number}`, number })
  expect([record.subscribers.length, record.ended.length]).toEqual([1, 128])
})

test.each([
  [{ services: ['https://push.example'] }, 'a service is a host'],
  [{ services: ['*'] }, 'a service is a host'],
  [{ contact: 'ada@example.com' }, 'mailto:'],
  [{ limits: { mailboxSubscriptionsMax: 0 } }, 'mailboxSubscriptionsMax'],
  ['yes', 'must be an object']
])('the option push: %j is refused', (given, problem) => {
  expect(() => pushSettings(given)).toThrow(problem)
})
