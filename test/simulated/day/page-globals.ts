/** What a browser gives a page: requests over the device's link, storage, locks and channels. */
import type { Page } from './page.ts'
import type { Realm } from './realm.ts'

const site = 'https://app.example'

export function browserGlobals(page: Page): Realm['globals'] {
  const { device, events } = page
  const origin = device.origin.of(page)
  const store = (key: string, newValue: string | null): void => {
    if (page.isOver || (device.localStorage.get(key) ?? null) === newValue) return
    if (newValue === null) device.localStorage.delete(key)
    else device.localStorage.set(key, newValue)
    for (const other of device.pages)
      if (other !== page) other.dispatch('storage', { key, newValue })
  }
  return {
    fetch: (url: string | URL, init?: RequestInit) => request(page, url, init),
    addEventListener: events.addEventListener.bind(events),
    removeEventListener: events.removeEventListener.bind(events),
    localStorage: {
      getItem: (key: string) => device.localStorage.get(key) ?? null,
      setItem: store,
      removeItem: (key: string) => store(key, null)
    },
    navigator: {
      get onLine() {
        return device.link !== 'offline'
      }
    },
    BroadcastChannel: class extends EventTarget {
      readonly postMessage: (message: unknown) => void
      readonly close: () => void
      onmessage: ((event: MessageEvent) => void) | undefined

      constructor(name: string) {
        super()
        const channel = origin.openChannel(name, data => {
          this.onmessage?.(new MessageEvent('message', { data }))
          this.dispatchEvent(new MessageEvent('message', { data }))
        })
        this.postMessage = channel.post
        this.close = channel.close
      }
    }
  }
}

/** One request to the site. A link that drops on the way takes the request, or its answer. */
export function request(page: Page, url: string | URL, init: RequestInit = {}): Promise<Response> {
  const { device } = page
  const { scene, site: server } = device.world
  const { signal, ...rest } = init
  const asked = new Request(new URL(url, site), rest)
  asked.headers.set('cookie', device.cookie)
  const { linkChanges } = device
  const what = `${asked.method} ${new URL(asked.url).pathname}`
  const { promise, resolve, reject } = Promise.withResolvers<Response>()
  const travel = (delayMs: number, arrive: () => void): void =>
    scene.after(delayMs, () => {
      if (page.isOver || signal?.aborted === true) return
      if (device.link === 'up' && device.linkChanges === linkChanges) arrive()
      else if (device.link === 'silent') travel(1000, arrive)
      else page.input(() => reject(new TypeError('Failed to fetch')))
    })
  const answer = async (): Promise<void> => {
    const response = await server.answer(asked)
    page.note(`${what}: ${response.status}`)
    travel(5 + scene.random.below(60), () => page.input(() => resolve(response)))
  }
  if (signal?.aborted === true) reject(signal.reason)
  signal?.addEventListener('abort', () => reject(signal.reason))
  const uploadMs = init.body instanceof Blob ? scene.pick([20, 300, 2500]) : 0
  travel(5 + scene.random.below(60) + uploadMs, () => scene.watch(answer()))
  return promise
}
