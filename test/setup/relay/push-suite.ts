/** The tests of push that each host of the relay must pass: Node.js, and a Worker in workerd. */
import { createECDH, randomBytes } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { RelayPushOptions } from '../../../src/entry/relay.ts'
import { portableCipher } from '../../../src/store/mailbox/format/cipher.ts'
import { encodeHeader, signedSegment } from '../../../src/relay-formats/envelope.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'
import { listingDigest, segmentName } from '../../../src/relay-formats/listing.ts'
import { noticeKeys, pseudonymOf, type NoticeKeys } from '../../../src/groups/notices/keys.ts'
import { encodeRequest, type PushRequest } from '../../../src/relay-formats/push.ts'
import { openNotice, sealNotice } from '../../../src/groups/notices/sealed-notice.ts'
import { startPushService, type Endpoint, type PushService } from './push-service.ts'
import { until } from '../until.ts'

export interface PushHost {
  readonly url: string
  /** Ends the relay, and starts another on the same storage. */
  readonly restart: () => Promise<PushHost>
}

export interface PushHostOptions {
  readonly push: RelayPushOptions | false
  /** True admits only the actions that a request's cookie names. */
  readonly admitsByCookie?: boolean
}

/** Starts a relay that can reach `service`, and that ends with its test. */
export type StartPushHost = (service: PushService, options: PushHostOptions) => Promise<PushHost>

export function vapidPair() {
  const keys = createECDH('prime256v1')
  const vapidPublicKey = keys.generateKeys('base64url')
  // Node.js leaves out leading zeros.
  const bytes = Buffer.from(keys.getPrivateKey('hex').padStart(64, '0'), 'hex')
  return { vapidPublicKey, vapidPrivateKey: toBase64Url(bytes) }
}

/** The members of one group, who make their requests by hand. */
export class PushGroup {
  readonly keys: NoticeKeys
  relay: { readonly url: string }
  headers: Record<string, string> = {}
  readonly #secret = randomBytes(16).toString('hex')
  readonly #service: Pick<PushService, 'subscribe'>
  #names: readonly string[] = []
  #number = 0

  constructor(relay: { readonly url: string }, service: Pick<PushService, 'subscribe'>) {
    this.keys = noticeKeys(this.#secret, 'flat') as NoticeKeys
    this.relay = relay
    this.#service = service
  }

  get url(): string {
    return `${this.relay.url}/mailboxes/${this.keys.id}`
  }

  /** The next append is the first again. */
  emptied(): this {
    this.#names = []
    return this
  }

  async append(): Promise<this> {
    const digest = listingDigest(this.#names)
    const number = this.#names.length + 1
    const digests = { previousDigest: digest, keptDigest: digest }
    const header = encodeHeader({ number, ...digests, replaces: [], usesReserve: false })
    const cipher = portableCipher(mailboxKeys(this.#secret, 'flat'))
    const body = Buffer.from(await signedSegment(cipher, header, randomBytes(100)))
    const { status } = await fetch(this.url, { method: 'POST', body, headers: this.headers })
    expect(status).toBe(201)
    this.#names = [...this.#names, segmentName(number, body)]
    return this
  }

  /** Resolves with `'ok'`, or with the reason of the refusal. */
  async post(action: string, body: Uint8Array): Promise<string> {
    const request = { method: 'POST', body: Buffer.from(body), headers: this.headers }
    const response = await fetch(`${this.url}/push?action=${action}`, request)
    const { reason } = (await response.json()) as { reason: string }
    return response.status === 200 ? 'ok' : reason
  }

  send(request: PushRequest): Promise<string> {
    return this.post(request.action, encodeRequest(this.keys, request))
  }

  /** A device is named like `ada phone`, where the first word is its person. */
  subscription(name: string, changes = {}) {
    const vapid = vapidPair()
    const browser = this.#service.subscribe(vapid.vapidPublicKey)
    const { endpoint, p256dh, auth } = browser
    const subscription = { endpoint, p256dh, auth, ...vapid, ...changes }
    const person = this.#personOf(name)
    return {
      browser,
      request: { ...this.#from(name), action: 'subscribe', person, subscription } as const
    }
  }

  async subscribe(name: string): Promise<Endpoint> {
    const { browser, request } = this.subscription(name)
    expect(await this.send(request)).toBe('ok')
    return browser
  }

  withdrawal(name: string): PushRequest {
    return { ...this.#from(name), action: 'unsubscribe' }
  }

  unsubscribe(name: string): Promise<string> {
    return this.send(this.withdrawal(name))
  }

  async notice(name: string, title: string): Promise<PushRequest> {
    const from = this.#from(name)
    const notice = await sealNotice(this.keys.noticeKey, { ...from, title, body: '' })
    return { ...from, action: 'notify', except: [this.#personOf(name)], notice }
  }

  async notify(name: string, title: string): Promise<string> {
    return this.send(await this.notice(name, title))
  }

  /** The titles of all pushes to this browser, once the last one is `title`. */
  titlesUpTo(browser: Endpoint, title: string): Promise<readonly (string | undefined)[]> {
    return until(async () => {
      const opened = browser.pushes.map(({ text }) => openNotice(this.keys.noticeKey, text))
      const titles = (await Promise.all(opened)).map(notice => notice?.title)
      return titles.at(-1) === title && titles
    })
  }

  #from(name: string) {
    return { device: pseudonymOf(this.keys, name), number: ++this.#number }
  }

  #personOf(name: string): string {
    return pseudonymOf(this.keys, `person ${name.split(' ')[0]}`)
  }
}

export async function testPushService(): Promise<PushService> {
  const service = await startPushService()
  onTestFinished(() => {
    service.close()
    expect(service.faults).toEqual([])
  })
  return service
}

export function pushRules(start: StartPushHost): void {
  async function site(push: RelayPushOptions = {}, admitsByCookie = false) {
    const service = await testPushService()
    const options = { push: { services: [service.host], quietMs: 0, ...push }, admitsByCookie }
    const relay = await start(service, options)
    return { service, relay, group: new PushGroup(relay, service) }
  }

  test("a notice reaches the other people's devices as standard Web Push, and none of the sender's", async () => {
    const { group } = await site()
    group.headers = { origin: 'https://lists.example' }
    await group.append()
    const [phone, laptop, ben] = [
      await group.subscribe('ada phone'),
      await group.subscribe('ada laptop'),
      await group.subscribe('ben')
    ]
    expect(await group.notify('ada phone', 'pizza')).toBe('ok')
    expect(await group.titlesUpTo(ben, 'pizza')).toEqual(['pizza'])
    await group.notify('ben', 'tea')
    for (const own of [phone, laptop]) expect(await group.titlesUpTo(own, 'tea')).toEqual(['tea'])
    expect(ben.pushes).toMatchObject([{ contact: 'https://lists.example' }])
    expect(phone.pushes[0]?.headers['topic']).not.toBe(laptop.pushes[0]?.headers['topic'])
  })

  test('subscriptions outlast a restart, and a replayed request changes nothing after it', async () => {
    const { group, relay } = await site({ contact: 'mailto:ada@example.com' })
    await group.append()
    const [ben, cy] = [await group.subscribe('ben'), group.subscription('cy')]
    await group.send(cy.request)
    await group.unsubscribe('cy')
    const first = await group.notice('ada', 'first')
    await group.send(first)
    await group.titlesUpTo(ben, 'first')
    group.relay = await relay.restart()
    expect([await group.send(cy.request), await group.send(first)]).toEqual(['ok', 'ok'])
    await group.append()
    await group.notify('ada', 'second')
    expect(await group.titlesUpTo(ben, 'second')).toEqual(['first', 'second'])
    expect(ben.pushes[1]?.contact).toBe('mailto:ada@example.com')
    expect(cy.browser.pushes).toEqual([])
  })

  test('only a well-formed request with the signature of an admitted mailbox is served', async () => {
    const { group, service, relay } = await site({}, true)
    const { request } = group.subscription('ben')
    group.headers = { cookie: 'create append' }
    expect(await group.send(request)).toBe('no-mailbox')
    await group.append()
    const signed = encodeRequest(group.keys, request)
    const { signingKey } = new PushGroup(relay, service).keys
    expect([
      await group.post('subscribe', encodeRequest({ ...group.keys, signingKey }, request)),
      await group.post('unsubscribe', signed),
      await group.post('subscribe', signed.subarray(1)),
      await group.post('subscribe', Buffer.of())
    ]).toEqual(['proof', 'proof', 'proof', 'proof'])
    expect([
      await group.post('subscribe', Buffer.alloc(9000)),
      await group.send({ ...request, number: 0.5 }),
      await group.send(group.subscription('ben', { auth: 'AAAA' }).request),
      await group.send({ ...request, action: 'notify', except: [], notice: 'plain text' })
    ]).toEqual(['malformed', 'malformed', 'malformed', 'malformed'])
    const plain = { endpoint: `http://${service.host}/plain` }
    expect(await group.send(group.subscription('ben', plain).request)).toBe('service')
    expect(await group.post('subscribe', signed)).toBe('ok')
    group.headers = { cookie: 'read' }
    expect(await group.post('subscribe', signed)).toBe('admission')
  })

  test('404 and 410 end a subscription, 429 is repeated, and a redirect is not followed', async () => {
    const { group } = await site()
    await group.append()
    const ended = [group.subscription('ben'), group.subscription('cy')]
    for (const [index, { browser, request }] of ended.entries()) {
      await group.send(request)
      browser.replies.push([index === 0 ? 404 : 410])
    }
    const [throttled, moved] = [await group.subscribe('dan'), await group.subscribe('eve')]
    throttled.replies.push([429, { 'retry-after': '1' }])
    moved.replies.push([307, { location: moved.endpoint }])
    await group.notify('ada', 'first')
    for (const { request } of ended) await until(async () => (await group.send(request)) === 'gone')
    await until(() => throttled.pushes.length === 2)
    await group.notify('ada', 'second')
    expect(await group.titlesUpTo(throttled, 'second')).toEqual(['first', 'first', 'second'])
    expect(await group.titlesUpTo(moved, 'second')).toEqual(['first', 'second'])
    expect(ended.map(({ browser }) => browser.pushes.length)).toEqual([1, 1])
  })

  test('a push service that does not answer holds up no append, no request and no other device', async () => {
    const { group } = await site()
    await group.append()
    const [stuck, other] = [await group.subscribe('ben'), await group.subscribe('cy')]
    stuck.replies.push('silence')
    await group.notify('ada', 'first')
    await Promise.all([stuck, other].map(each => group.titlesUpTo(each, 'first')))
    await group.append()
    expect(await group.notify('ada', 'second')).toBe('ok')
    await group.titlesUpTo(other, 'second')
    // The relay would have posted again, had it given up on the first post by now.
    expect(stuck.pushes).toHaveLength(1)
  })

  test('the subscriptions of a group, and the pushes of a group and of an address, are limited', async () => {
    const limits = {
      mailboxSubscriptionsMax: 2,
      mailboxHourlyPushesMax: 2,
      addressHourlyPushesMax: 3
    }
    const { group, service, relay } = await site({ limits })
    const other = await new PushGroup(relay, service).append()
    await group.append()
    const browsers = [await group.subscribe('ben'), await group.subscribe('cy')]
    expect(await group.send(group.subscription('dan').request)).toBe('mailboxSubscriptionsMax')
    expect(await group.notify('ada', 'first')).toBe('ok')
    await Promise.all(browsers.map(each => group.titlesUpTo(each, 'first')))
    expect(await group.notify('ada', 'second')).toBe('mailboxHourlyPushesMax')
    await group.unsubscribe('cy')
    await group.subscribe('dan')

    const eve = await other.subscribe('eve')
    expect(await other.notify('ada', 'first')).toBe('ok')
    await other.titlesUpTo(eve, 'first')
    const refused = await other.notice('ada', 'second')
    expect(await other.send(refused)).toBe('addressHourlyPushesMax')
    other.headers = { 'x-forwarded-for': '192.0.2.1', 'cf-connecting-ip': '192.0.2.1' }
    expect(await other.send(refused)).toBe('ok')
    await other.titlesUpTo(eve, 'second')
  })

  test('a relay sends no push unless its operator turns that on', async () => {
    const service = await testPushService()
    const group = await new PushGroup(await start(service, { push: false }), service).append()
    expect(await group.send(group.subscription('ben').request)).toBe('off')
  })
}
