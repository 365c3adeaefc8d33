/** A device: a profile of Chromium with its tabs, a link that can be cut, and a push subscription. */
import type { Browser, BrowserContext, Page } from 'playwright'
import { DeviceLink } from '../../setup/links/device-link.ts'
import type { Endpoint, PushService } from '../../setup/relay/push-service.ts'
import { takeAllSpace } from './ballast.ts'
import type { PageCalls } from './page.ts'
import type { PageChoice, Site } from './site.ts'
import type { App, DeviceName } from './story.ts'

type Wire = Pick<Endpoint, 'endpoint' | 'p256dh' | 'auth' | 'vapidPublicKey'>

declare const familyPage: Readonly<Record<string, (given: unknown) => unknown>>
declare function pushService(call: string, key?: string): Promise<Wire | undefined>

/** Each profile has this quota, so that a story can fill it quickly. */
const quotaBytes = 20_000_000

export class Tab {
  readonly device: Device
  readonly app: App
  readonly page: Page

  constructor(device: Device, app: App, page: Page) {
    this.device = device
    this.app = app
    this.page = page
  }

  /** Runs a call of `page.ts`. Its error names the device. */
  async call<Name extends keyof PageCalls>(
    name: Name,
    ...[given]: Parameters<PageCalls[Name]>
  ): Promise<Awaited<ReturnType<PageCalls[Name]>>> {
    try {
      const result = this.page.evaluate(call => familyPage[call.name]?.(call.given), {
        name,
        given
      })
      return (await result) as Awaited<ReturnType<PageCalls[Name]>>
    } catch (cause) {
      const [reason] = String(cause).replace('Error: page.evaluate: ', '').split('\n')
      throw new Error(`${this.device.name}: ${name} failed: ${reason}`, { cause })
    }
  }
}

export class Device {
  readonly name: DeviceName
  readonly link: DeviceLink
  readonly context: BrowserContext
  readonly tabs = new Set<Tab>()
  /** The browser's subscription, with the pushes that it has got. */
  endpoint: Endpoint | undefined
  /** The same, but it stays when the page cancels the subscription. */
  lastEndpoint: Endpoint | undefined
  hasRunNewerApp = false
  readonly #site: Site
  readonly #blankPages: Page[] = []

  static async start(
    name: DeviceName,
    { browser, site, service }: { browser: Browser; site: Site; service: PushService }
  ): Promise<Device> {
    const link = new DeviceLink()
    const proxy = { server: await link.open(), bypass: '<-loopback>,localhost' }
    const context = await browser.newContext({ proxy, viewport: { width: 100, height: 100 } })
    const device = new Device(name, link, context, site)
    await context.exposeFunction('pushService', (call: string, key = '') => {
      if (call === 'unsubscribe') device.endpoint = undefined
      if (call === 'subscribe') device.endpoint = device.lastEndpoint = service.subscribe(key)
      return device.endpoint && { ...device.endpoint, pushes: [] }
    })
    await context.addInitScript(replacePush)
    await context.addInitScript(skipTime)
    context.setDefaultTimeout(0)
    // Chromium remembers the free space for 30 seconds, so the quota is set before the first write.
    const page = await context.newPage()
    const session = await context.newCDPSession(page)
    const { origin } = new URL(site.blankUrl)
    await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: quotaBytes })
    device.#blankPages.push(page)
    return device
  }

  private constructor(name: DeviceName, link: DeviceLink, context: BrowserContext, site: Site) {
    this.name = name
    this.link = link
    this.context = context
    this.#site = site
  }

  async openTab(choice: PageChoice, skippedMs: number): Promise<Tab> {
    const { app } = choice
    const page = this.#blankPages.pop() ?? (await this.context.newPage())
    await page.goto(`${this.#site.urlOf(choice)}#${skippedMs}`)
    this.hasRunNewerApp ||= app !== 'released'
    const tab = new Tab(this, app, page)
    this.tabs.add(tab)
    return tab
  }

  async closeTab(tab: Tab): Promise<void> {
    this.tabs.delete(tab)
    await tab.page.goto(this.#site.blankUrl)
    this.#blankPages.push(tab.page)
  }

  /** No app may run meanwhile. It would evict its cache, and the ballast would take that space too. */
  async fill(): Promise<void> {
    const [page] = this.#blankPages
    if (page === undefined || this.tabs.size > 0) throw new Error(`${this.name} has an open tab`)
    await page.evaluate(takeAllSpace)
  }

  async close(): Promise<void> {
    await this.context.close()
    this.link.close()
  }
}

/** Runs in each page, and sets its clock forward by the number in its address. */
function skipTime(): void {
  const [now, skippedMs] = [Date.now, Number(location.hash.slice(1))]
  Date.now = () => now() + skippedMs
}

/**
 * Runs in each page. Chromium can subscribe only at Google, and its headless shell permits no
 * notifications. So this stands in for the browser's end, and subscribes at the test's service.
 */
function replacePush(): void {
  if (!isSecureContext) return
  const bytesOf = (text: string): ArrayBuffer =>
    Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), each =>
      each.charCodeAt(0)
    ).buffer
  const subscriptionOf = (wire: Wire | undefined) =>
    wire === undefined
      ? null
      : {
          endpoint: wire.endpoint,
          options: { applicationServerKey: bytesOf(wire.vapidPublicKey) },
          getKey: (name: 'p256dh' | 'auth') => bytesOf(wire[name]),
          unsubscribe: () => pushService('unsubscribe')
        }
  const pushManager = {
    getSubscription: async () => subscriptionOf(await pushService('get')),
    subscribe: async (options: { applicationServerKey: string }) =>
      subscriptionOf(await pushService('subscribe', options.applicationServerKey))
  }
  const scope = `${location.origin}/`
  const registration = { active: {}, scope, pushManager, getNotifications: async () => [] }
  Object.assign(navigator.serviceWorker, { getRegistration: async () => registration })
  Object.defineProperty(Notification, 'permission', { value: 'granted' })
  Object.assign(Notification, { requestPermission: async () => 'granted' })
}
