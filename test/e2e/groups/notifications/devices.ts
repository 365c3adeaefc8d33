/**
 * Devices in a whole Chromium, since its headless shell shows no notifications. Chromium can subscribe
 * only at Google. So `PushManager` is replaced by one that subscribes at the test's service, and what
 * that service decrypts is handed to the service worker by the debugging protocol.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { chromium, type Browser, type BrowserContext, type Page, type Worker } from 'playwright'
import { expect, onTestFinished } from 'vitest'
import { findBrowser, thriftyFlags } from '../../../setup/browser.ts'
import type { Endpoint, PushService } from '../../../setup/relay/push-service.ts'
import { bundle, type TabPage } from '../../../setup/tab-page.ts'
import { until } from '../../../setup/until.ts'

export interface Shown {
  readonly title: string
  readonly body: string
}

export interface Device {
  page: Page
  readonly context: BrowserContext
  readonly worker: Worker
  /** The browser's subscription. */
  endpoint: Endpoint | undefined
  /** Hands a push to the service worker, and resolves when that has dealt with it. */
  deliver(text: string): Promise<void>
  /** The notifications on the screen. */
  shown(): Promise<readonly Shown[]>
  reopen(): Promise<void>
}

type Wire = Pick<Endpoint, 'endpoint' | 'p256dh' | 'auth' | 'vapidPublicKey'>

declare const registration: ServiceWorkerRegistration
declare const handled: { pushes: number }
declare function pushService(call: string, key?: string): Promise<Wire | undefined>

export function startWholeChromium(): Promise<Browser> {
  return chromium.launch({
    executablePath: findBrowser({ ...process.env, PATH: '' }) ?? 'chromium',
    args: [...thriftyFlags, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
  })
}

export async function serveApp(
  page: string = join(import.meta.dirname, 'page.ts'),
  serviceWorker: string = join(import.meta.dirname, 'service-worker.ts')
): Promise<TabPage> {
  const scripts = new Map([
    ['/tab.js', await bundle(page)],
    ['/sw.js', await bundle(serviceWorker)]
  ])
  const server = createServer((request, response) => {
    // The same app lies at the root, and in the folder `/trips/`.
    const folder = request.url?.startsWith('/trips/') === true ? '/trips' : ''
    const code = scripts.get(request.url?.slice(folder.length) ?? '')
    response.setHeader('content-type', code === undefined ? 'text/html' : 'text/javascript')
    response.end(
      code ??
        `<!doctype html><link rel="icon" href="data:,"><script type="module" src="${folder}/tab.js"></script>`
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  return { url, close: () => void server.close() }
}

export async function startDevice(
  browser: Browser,
  url: string,
  service: PushService
): Promise<Device> {
  const context = await browser.newContext({ permissions: ['notifications'] })
  const errors: unknown[] = []
  context.on('weberror', error => errors.push(error.error()))
  onTestFinished(async () => {
    await context.close()
    expect([...errors, ...service.faults]).toEqual([])
  })
  await context.exposeFunction('pushService', (call: string, key = '') => {
    if (call === 'unsubscribe') device.endpoint = undefined
    if (call === 'subscribe') device.endpoint = service.subscribe(key)
    return device.endpoint && { ...device.endpoint, pushes: [] }
  })
  await context.addInitScript(replacePushManager)
  const session = await context.newCDPSession(await context.newPage())
  let registrationId: string | undefined
  session.on('ServiceWorker.workerRegistrationUpdated', ({ registrations }) => {
    registrationId = registrations[0]?.registrationId ?? registrationId
  })
  await session.send('ServiceWorker.enable')
  const open = async (): Promise<Page> => {
    const page = await context.newPage()
    await page.goto(url)
    return page
  }
  const page = await open()
  await page.evaluate(async () => {
    await navigator.serviceWorker.register('/sw.js', { type: 'module' })
    await navigator.serviceWorker.ready
  })
  const worker = await until(() => context.serviceWorkers()[0])
  await worker.evaluate(countHandledPushes)
  const count = () => worker.evaluate(() => handled.pushes)
  const device: Device = {
    page,
    context,
    worker,
    endpoint: undefined,
    deliver: async data => {
      const [before, { origin }] = [await count(), new URL(url)]
      const id = await until(() => registrationId)
      await session.send('ServiceWorker.deliverPushMessage', { origin, registrationId: id, data })
      await until(async () => (await count()) > before)
    },
    shown: () =>
      worker.evaluate(async () =>
        (await registration.getNotifications()).map(({ title, body }) => ({ title, body }))
      ),
    reopen: async () => {
      await device.page.close()
      device.page = await open()
    }
  }
  return device
}

function countHandledPushes(): void {
  type Waiting = { waitUntil: (this: Event, work: Promise<unknown>) => void }
  const { prototype } = Reflect.get(globalThis, 'ExtendableEvent') as { prototype: Waiting }
  const { waitUntil } = prototype
  Object.assign(globalThis, { handled: { pushes: 0 } })
  prototype.waitUntil = function (work) {
    waitUntil.call(
      this,
      work.then(() => handled.pushes++)
    )
  }
}

function replacePushManager(): void {
  if (!('PushManager' in globalThis)) return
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
  Object.assign(PushManager.prototype, {
    getSubscription: async () => subscriptionOf(await pushService('get')),
    subscribe: async (options: { applicationServerKey: string }) =>
      subscriptionOf(await pushService('subscribe', options.applicationServerKey))
  })
}
