/** Notices from a page, through a real relay and a push service, to Chromium's notifications. */
import { globSync, readFileSync, rmSync } from 'node:fs'
import type { Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { readOnlyInvite, inviteLink, type Invite } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { recordIn } from '../../../src/relay/push/subscribers.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'
import { noticeKeys } from '../../../src/groups/notices/keys.ts'
import { sealNotice } from '../../../src/groups/notices/sealed-notice.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { startPushService } from '../../setup/relay/push-service.ts'
import { long } from '../../setup/sample.ts'
import { samplesOf } from '../../setup/scrape.ts'
import { until } from '../../setup/until.ts'
import { serveApp, startDevice, startWholeChromium, type Device } from './notifications/devices.ts'

const [service, site, browser] = await Promise.all([
  startPushService(),
  serveApp(),
  startWholeChromium()
])
afterAll(async () => {
  site.close()
  service.close()
  await browser.close()
})

async function relayOf({ storage = '', port = 0, hasPush = true } = {}) {
  const folder = storage || (await temporaryFolder())
  const push = hasPush && { services: [service.host], quietMs: 0 }
  const relay = await startRelay({ port, host: '127.0.0.1', mailboxes: { storage: folder, push } })
  onTestFinished(relay.stop)
  const count = (sample: string) => samplesOf(relay.metrics())[`relay_${sample}`]
  return {
    ...relay,
    storage: folder,
    port: Number(new URL(relay.url).port),
    requests: (action: string) => count(`push_requests_total{action="${action}"}`),
    /** How many subscriptions the storage has for this browser's endpoint. */
    subscriptionsOf: ({ endpoint }: Pick<Device, 'endpoint'>) =>
      globSync(`${folder}/push/*`)
        .flatMap(file => recordIn(readFileSync(file, 'utf8')).subscribers)
        .filter(({ subscription }) => subscription.endpoint === endpoint?.endpoint).length,
    /** Resolves with the number of pushes, once the relay has none left. */
    pushed: async () => {
      await until(() => count('pushes_waiting') === 0)
      return count('pushes_total{result="sent"}')
    }
  }
}

type Member = Device & { id: string }

const newDevice = () => startDevice(browser, site.url, service)
const visit = ({ page, id }: Member) => page.evaluate(own => noticesTab.visit(own), id)
const sync = ({ page }: Device) => page.evaluate(() => noticesTab.groups.sync())
const subscribe = ({ page, id }: Member) =>
  page.evaluate(own => noticesTab.groups.notifications.subscribe(own), id)
const untilStatus = ({ page, id }: Member, status: string) =>
  page.evaluate(given => noticesTab.untilStatus(given.id, given.status), { id, status })
const switchOn = (member: Member) => subscribe(member).then(() => untilStatus(member, 'on'))
const inviteOf = ({ page }: Device) =>
  page.evaluate(async () => (await noticesTab.groups.list())[0]?.invite as Invite)

/** Opens the group, adds the items with a notice for each, and stops the peer at once. */
const add = ({ page, id }: Member, ...items: string[]) =>
  page.evaluate(
    async given => {
      const peer = await noticesTab.groups.open(given.id)
      if (navigator.onLine) await noticesTab.untilSent(peer)
      for (const item of given.items) await noticesTab.add(peer, item)
      await peer.stop()
    },
    { id, items }
  )

async function found(device: Device, ...relays: string[]): Promise<Member> {
  const { id } = await device.page.evaluate(at => noticesTab.groups.create({ relays: at }), relays)
  const founder = Object.assign(device, { id })
  await visit(founder)
  return founder
}

async function joined(device: Device, invite: Invite): Promise<Member> {
  const link = inviteLink(site.url, invite)
  const group = await device.page.evaluate(url => noticesTab.groups.join(url), link)
  return Object.assign(device, { id: group?.id ?? '' })
}

async function subscriber(invite: Invite): Promise<Member> {
  const member = await joined(await newDevice(), invite)
  await visit(member)
  await switchOn(member)
  return member
}

/** Waits for the next push, and gives it to the service worker. */
async function receive(device: Device): Promise<string> {
  const { text } = await until(() => device.endpoint?.pushes.shift())
  await device.deliver(text)
  return text
}

/** The page that a tap on the notification opens. Only a user can make a real tap. */
const tap = ({ worker }: Device) =>
  worker.evaluate(`(async () => {
    const [notification] = await registration.getNotifications()
    const event = new NotificationEvent('notificationclick', { notification })
    let opened, work
    clients.openWindow = async url => (opened = url)
    event.waitUntil = promise => (work = promise)
    dispatchEvent(event)
    await work
    return opened
  })()`)

const flat = (body: string) => [{ title: 'Flat', body }]

test("an app in another folder does not move a group's subscription to its own endpoint", async () => {
  const relay = await relayOf()
  const ada = await found(await newDevice(), relay.url)
  await switchOn(ada)
  await ada.page.close()
  // The other app has a push subscription of its own, which it has yet to make.
  ada.endpoint = undefined
  ada.page = await ada.context.newPage()
  await ada.page.goto(`${site.url}trips/`)
  await switchOn(await found(ada, relay.url))
  expect(relay.subscriptionsOf(ada)).toBe(1)
})

test('a closed app shows a notice as text, a tap opens its group, and her own devices get none', async () => {
  const relay = await relayOf()
  const ada = await found(await newDevice(), relay.url)
  const ben = await subscriber(await inviteOf(ada))
  const tablet = await newDevice()
  await tablet.page.evaluate(
    link => noticesTab.groups.people.linkDevice(link, { confirm: () => true }),
    await ada.page.evaluate(() => noticesTab.groups.people.deviceLink(location.href))
  )
  const id = await tablet.page.evaluate(async () => (await noticesTab.groups.list())[0]?.id ?? '')
  for (const own of [ada, { ...tablet, id }]) await switchOn(own)
  await ben.page.close()

  const text = '<a href="https://other.example">Pizza</a>, 9.00 €'
  await add(ada, text)
  const pushed = await receive(ben)
  expect(await ben.shown()).toEqual(flat(text))
  expect(ben.context.pages().map(page => page.url())).toEqual(['about:blank'])
  expect(Buffer.from(pushed, 'base64url').includes('Pizza')).toBe(false)
  expect(await relay.pushed()).toBe(1)
  expect(await tap(ben)).toBe(`${site.url}?list=${ben.id}`)

  // The relay and the push service can repeat a push, and a viewer has the mailbox's read key.
  const { secret, cluster } = await inviteOf(ada)
  const forged = { device: 'f'.repeat(32), number: 1, title: 'Forged', body: '' }
  const byViewer = await sealNotice(mailboxKeys(secret, cluster).readKey, forged)
  for (const data of [pushed, byViewer, 'text']) await ben.deliver(data)
  expect(await ben.shown()).toEqual([])

  for (const item of ['tea', 'milk']) {
    await add(ada, item)
    await receive(ben)
  }
  expect(await ben.shown()).toEqual(flat('milk'))
  await ben.worker.evaluate(`void (app.urlOf = () => 'https://other.example/')`)
  expect(await tap(ben)).toBe(site.url)
})

/** Ada has two groups, and Ben is notified of both. `script` makes his browser play another one. */
async function twoGroups(script = '') {
  const relay = await relayOf()
  const [ada, ben] = await Promise.all([newDevice(), newDevice()])
  await ben.context.addInitScript(script)
  await ben.reopen()
  const follow = async () => {
    const sender = { ...(await found(ada, relay.url)) }
    const { id } = await joined(ben, await inviteOf(ada))
    await switchOn({ ...ben, id })
    return { sender, id }
  }
  return { relay, ben, first: await follow(), second: await follow() }
}

test("a browser that does not tell a subscription's key keeps one subscription for all groups", async () => {
  const { relay, ben } = await twoGroups(`{
    const { getSubscription } = PushManager.prototype
    PushManager.prototype.getSubscription = async () => {
      const found = await getSubscription()
      return found && { ...found, options: { applicationServerKey: null } }
    }
  }`)
  const { endpoint } = ben
  expect(relay.subscriptionsOf(ben)).toBe(2)
  await ben.reopen()
  await sync(ben)
  expect(ben.endpoint).toBe(endpoint)
})

test("an app's own push subscription stays, until the app ends it", async () => {
  const relay = await relayOf()
  const ada = await found(await newDevice(), relay.url)
  const own = service.subscribe(Buffer.alloc(65, 4).toString('base64url'))
  ada.endpoint = own
  expect((await subscribe(ada)).status).toBe('waiting')
  await until(async () => (await subscribe(ada)).problem?.includes('subscribed to other pushes'))
  await ada.page.evaluate(id => noticesTab.groups.notifications.unsubscribe(id), ada.id)
  expect(ada.endpoint).toBe(own)
  ada.endpoint = undefined
  await switchOn(ada)
})

test("the permission 'default' ends notifications only if the subscription has gone too", async () => {
  const { relay, ben, first } = await twoGroups()
  const { endpoint } = ben
  await ben.context.addInitScript(
    `Object.defineProperty(Notification, 'permission', { get: () => 'default' })`
  )
  await ben.reopen()
  await sync(ben)
  await untilStatus({ ...ben, id: first.id }, 'on')
  await add(first.sender, 'tea')
  await receive(ben)
  expect([await ben.shown(), relay.subscriptionsOf(ben)]).toEqual([flat('tea'), 2])

  ben.endpoint = undefined
  await ben.reopen()
  await untilStatus({ ...ben, id: first.id }, 'off')
  await until(() => relay.subscriptionsOf({ endpoint }) === 0)
  expect(ben.endpoint).toBeUndefined()
})

test('the service worker withdraws a group that was switched off offline, and closes older notices', async () => {
  const { relay, ben, first, second } = await twoGroups()
  await ben.context.setOffline(true)
  await ben.page.evaluate(id => noticesTab.groups.notifications.unsubscribe(id), second.id)
  await ben.page.close()
  await ben.context.setOffline(false)
  await add(second.sender, 'unwanted')
  await receive(ben)
  expect([await ben.shown(), relay.subscriptionsOf(ben)]).toEqual([[], 1])

  // Safari does not replace a notification that has the same tag.
  await ben.worker.evaluate(`{
    const show = registration.showNotification.bind(registration)
    globalThis.silences = []
    registration.showNotification = (title, options) => {
      silences.push(options.silent === true)
      return show(title, { ...options, tag: crypto.randomUUID() })
    }
    const nowMs = Date.now()
    Date.now = () => nowMs
  }`)
  for (const item of ['tea', 'milk']) {
    await add(first.sender, item)
    await receive(ben)
  }
  await until(async () => (await ben.shown()).length === 1)
  expect(await ben.shown()).toEqual(flat('milk'))
  expect(await ben.worker.evaluate('silences')).toEqual([false, true])
})

test('a tap brings up its group wherever a router has led the page, and reloads no page', async () => {
  const ben = await newDevice()
  const tapWith = async (url: string) => {
    await ben.worker.evaluate(`app.urlOf = () => '${url}'
      registration.showNotification('Flat', { data: { dynameshGroup: 'flat' } })`)
    await until(async () => (await ben.shown()).length === 1)
    return tap(ben)
  }
  // Only a real tap may focus a window. On busy cores, the page's answer may take any time.
  await ben.worker.evaluate(`WindowClient.prototype.focus = async () => {}
    void (globalThis.setTimeout = () => 0)`)
  await ben.page.goto(`${site.url}?list=flat#/flat`)
  await ben.page.evaluate(`window.typed = 'mil'; location.hash = '#/rome'`)
  expect(await tapWith('?list=flat#/flat')).toBeUndefined()
  await ben.page.waitForURL(/#\/flat$/)

  await ben.page.evaluate(`history.pushState(null, '', '?list=flat')`)
  expect(await tapWith('?list=flat')).toBeUndefined()
  await ben.page.evaluate(`history.pushState(null, '', '?list=rome')`)
  for (const url of ['?list=flat', '?list=flat#/flat'])
    expect(await tapWith(url)).toBe(site.url + url)
  // The window was not loaded at these addresses.
  for (const url of ['?list=rome', '?list=rome#/rome']) expect(await tapWith(url)).toBeUndefined()
  await ben.page.waitForURL(/#\/rome$/)
  expect(await ben.page.evaluate('window.typed')).toBe('mil')

  await ben.page.evaluate(`history.pushState(null, '', '?list=flat')`)
  await ben.worker.evaluate(
    `void (WindowClient.prototype.focus = () => Promise.reject(new Error()))`
  )
  expect(await tapWith('?list=flat')).toBe(`${site.url}?list=flat`)
})

test('fifty edits from a tunnel outlast a reload and a removal, and make one push after their upload', async () => {
  const relay = await relayOf()
  const ada = await found(await newDevice(), relay.url)
  const old = await inviteOf(ada)
  const [ben, cy] = await Promise.all([subscriber(old), subscriber(old)])
  await ben.context.setOffline(true)
  await add(ben, ...Array.from({ length: 50 }, (_, index) => `item ${index}`))
  await ben.page.close()
  await ben.context.setOffline(false)

  await switchOn(ada)
  const { self = '' } = await visit(cy)
  await ada.page.evaluate(given => noticesTab.groups.people.remove(given.id, given.self), {
    id: ada.id,
    self
  })
  await untilStatus(ada, 'on')
  await ben.reopen()
  expect(relay.requests('notify')).toBe(0)
  expect(await sync(ben)).toEqual([])
  await untilStatus(ben, 'on')
  await until(() => relay.subscriptionsOf(ada) === 1 && relay.subscriptionsOf(ben) === 1)
  await ben.page.close()
  await receive(ada)
  expect(await ada.shown()).toEqual(flat('item 49'))
  expect((await visit(ada)).items).toHaveLength(50)
  expect([relay.requests('notify'), await relay.pushed()]).toEqual([1, 1])
  expect(cy.endpoint?.pushes).toEqual([])

  // Ben has subscribed under the new link by himself, and Cy's key no longer counts.
  const forged = { device: 'f'.repeat(32), number: 1, title: 'From Cy', body: '' }
  const oldKey = noticeKeys(old.secret, old.cluster)?.noticeKey as Uint8Array
  await ben.deliver(await sealNotice(oldKey, forged))
  expect(await ben.shown()).toEqual([])
  await add(ada, 'secret')
  await receive(ben)
  expect(await ben.shown()).toEqual(flat('secret'))
  expect(await relay.pushed()).toBe(2)
  await sync(cy)
  await untilStatus(cy, 'unsupported')
})

test(
  "a removed person's key stops counting in the move itself, before the subscription is renewed",
  long,
  async () => {
    const ada = await found(await newDevice(), (await relayOf()).url)
    const old = await inviteOf(ada)
    const ben = await subscriber(old)
    const oldKey = noticeKeys(old.secret, old.cluster)?.noticeKey as Uint8Array
    const push = async (number: number, body: string) =>
      ben.deliver(await sealNotice(oldKey, { device: 'cy', number, title: 'Flat', body }))
    await push(1, 'before the move')
    await ada.page.evaluate(id => noticesTab.groups.replaceLink(id), ada.id)
    await ben.reopen()
    expect(await ben.page.evaluate(() => noticesTab.withoutNotices.sync())).toEqual([])
    await push(2, 'after the move')
    expect(await ben.shown()).toEqual(flat('before the move'))
  }
)

test(
  'without people, the founder of a list that is still empty hears of its first item',
  long,
  async () => {
    const relay = await relayOf()
    const [ada, ben] = await Promise.all([newDevice(), newDevice()])
    await ada.page.evaluate(async relays => {
      const groups = noticesTab.withoutPeople
      const { id } = await groups.create({ relays })
      await using peer = await groups.open(id)
      await noticesTab.untilSent(peer)
      await groups.notifications.subscribe(id)
      await noticesTab.untilStatus(id, 'on')
    }, relay.url)
    const link = inviteLink(site.url, await inviteOf(ada))
    await ada.page.close()
    await ben.page.evaluate(async url => {
      const groups = noticesTab.withoutPeople
      const peer = await groups.open((await groups.join(url))?.id ?? '')
      await peer.put('tea', null, 'tea')
      await groups.notifications.notify(peer, { title: 'Flat' })
    }, link)
    await receive(ada)
    expect(await ada.shown()).toEqual(flat(''))
  }
)

test(
  'a notice leaves from a tab that does not run the peer, and outlasts the tab that wrote it',
  long,
  async () => {
    const relay = await relayOf()
    const ada = await found(await newDevice(), relay.url)
    const ben = await subscriber(await inviteOf(ada))
    const second = await ada.context.newPage()
    await second.goto(site.url)
    const open = (page: Page) => page.evaluateHandle(id => noticesTab.groups.open(id), ada.id)
    await open(ada.page)
    const follower = await open(second)
    await follower.evaluate(peer => noticesTab.add(peer, 'tea'))
    await receive(ben)
    expect((await visit(ben)).items).toEqual(['tea'])
    await relay.stop()
    await follower.evaluate(peer => noticesTab.add(peer, 'milk'))
    await second.close()
    const restarted = await relayOf(relay)
    await receive(ben)
    expect(await ben.shown()).toEqual(flat('milk'))
    expect([(await visit(ben)).items, await restarted.pushed()]).toEqual([['milk', 'tea'], 1])
  }
)

test('no notice leaves while the mailbox refuses its edit', long, async () => {
  const storage = await temporaryFolder()
  const mailboxes = { storage, push: { services: [service.host], quietMs: 0 } }
  const limits = { mailboxBytesMax: 4000 }
  const full = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: { ...mailboxes, limits } })
  onTestFinished(full.stop)
  const ada = await found(await newDevice(), full.url)
  const ben = await subscriber(await inviteOf(ada))
  await ada.page.evaluate(async id => {
    await using peer = await noticesTab.groups.open(id)
    const large = crypto.getRandomValues(new Uint8Array(20_000)).join()
    await noticesTab.add(peer, 'large', large)
  }, ada.id)
  expect(await sync(ada)).toHaveLength(1)
  expect(full.metrics()).toContain('push_requests_total{action="notify"} 0')
  await full.stop()
  await relayOf({ storage, port: Number(new URL(full.url).port) })
  expect(await sync(ada)).toEqual([])
  await receive(ben)
  expect(await ben.shown()).toEqual(flat('large'))
})

test(
  'a device subscribes again after an emptied relay, a new endpoint and an ended one',
  long,
  async () => {
    let relay = await relayOf()
    const ada = await found(await newDevice(), relay.url)
    const ben = await subscriber(await inviteOf(ada))
    const hears = async (item: string) => {
      await ben.reopen()
      await sync(ben)
      await until(() => relay.subscriptionsOf(ben) === 1)
      await add(ada, item)
      await receive(ben)
      expect(await ben.shown()).toEqual(flat(item))
    }
    await relay.stop()
    rmSync(relay.storage, { recursive: true })
    relay = await relayOf(relay)
    await hears('emptied')
    ben.endpoint = undefined
    await hears('new endpoint')
    const ended = await until(() => ben.endpoint)
    ended.replies.push([410])
    await add(ada, 'lost')
    await until(() => relay.metrics().includes('pushes_total{result="gone"} 1'))
    await relay.pushed()
    await hears('ended')
    expect(ben.endpoint).not.toBe(ended)
  }
)

test(
  'one subscription serves groups at different relays, until the last one is forgotten',
  long,
  async () => {
    const [one, other] = [await relayOf(), await relayOf()]
    const [ada, ben] = await Promise.all([newDevice(), newDevice()])
    const pairs: (readonly [Member, Member])[] = []
    for (const relays of [[one.url, other.url], [other.url]]) {
      const sender = { ...(await found(ada, ...relays)) }
      const receiver = { ...(await joined(ben, await inviteOf(ada))) }
      await switchOn(receiver)
      pairs.push([sender, receiver])
    }
    await until(() => one.subscriptionsOf(ben) === 1 && other.subscriptionsOf(ben) === 2)
    for (const [index, [sender]] of pairs.entries()) {
      await add(sender, `group ${index}`)
      await receive(ben)
    }
    expect((await ben.shown()).map(({ body }) => body).toSorted()).toEqual(['group 0', 'group 1'])
    expect([await one.pushed(), await other.pushed()]).toEqual([1, 1])

    const [[sender, first], [, second]] = pairs as [[Member, Member], [Member, Member]]
    await one.stop()
    await add(sender, 'one is away')
    await receive(ben)
    await ben.page.evaluate(id => noticesTab.groups.notifications.unsubscribe(id), first.id)
    await untilStatus(first, 'off')
    const { endpoint } = ben
    await until(() => other.subscriptionsOf({ endpoint }) === 1)
    await ben.page.evaluate(id => noticesTab.groups.forget(id), second.id)
    await until(() => other.subscriptionsOf({ endpoint }) === 0 && ben.endpoint === undefined)
  }
)

test(
  'the state of a switch says what is in the way, and follows when that changes',
  long,
  async () => {
    const silent = await relayOf({ hasPush: false })
    const ada = await found(await newDevice(), silent.url)
    await untilStatus(ada, 'off')
    expect((await subscribe(ada)).status).toBe('waiting')
    await until(async () => (await untilStatus(ada, 'waiting'))?.problem?.includes('--push'))
    await add(ada, 'nobody listens')
    expect(await sync(ada)).toEqual([])
    await ada.context.setOffline(true)
    await silent.stop()
    await relayOf({ ...silent, hasPush: true })
    await ada.context.setOffline(false)
    await untilStatus(ada, 'on')
    await ada.context.clearPermissions()
    await ada.context.grantPermissions(['geolocation'])
    expect((await untilStatus(ada, 'denied'))?.problem).toContain('settings')

    const viewer = await joined(await newDevice(), readOnlyInvite(await inviteOf(ada)))
    expect((await subscribe(viewer)).status).toBe('unsupported')
    const codeOf = (notice: object) =>
      viewer.page.evaluate(
        async given => {
          await using peer = await noticesTab.groups.open(given.id)
          return await noticesTab.groups.notifications
            .notify(peer, given.notice as { title: string })
            .catch((error: unknown) => (error as { code: string }).code)
        },
        { id: viewer.id, notice }
      )
    expect(await codeOf({ title: 'Flat' })).toBe('ERR_READ_ONLY')
    expect(await codeOf({ title: 'Flat', url: 'https://other.example' })).toBe('ERR_OPTIONS')
    await expect(subscribe({ ...viewer, id: 'unknown' })).rejects.toThrow('no group')

    // Safari on an iPhone has neither of the two outside an installed app.
    await ada.context.addInitScript('delete window.PushManager; delete window.Notification')
    await ada.reopen()
    expect((await subscribe(ada)).problem).toContain('Home Screen')
    await add(ada, 'she can still send')
    expect(await sync(ada)).toEqual([])
  }
)
