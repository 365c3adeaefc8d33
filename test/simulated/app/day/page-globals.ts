/** What a browser gives a page: requests over the device's link, storage, locks and channels. */
import type { Page } from './page.ts'
import type { Realm } from './realm.ts'
import { request } from './request.ts'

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
