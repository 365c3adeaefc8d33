/**
 * Keeps the page's code, so that the app opens offline. dynamesh keeps the data. A new version takes
 * over when all tabs of the old one are closed.
 */

/** TypeScript cannot load the types of a service worker beside those of a page. */
declare const self: {
  /** Set by `vite.config.ts`. */
  build: { id: string; paths: string[] }
  addEventListener(type: string, listener: (event: WorkerEvent) => void): void
}

interface WorkerEvent {
  request: Request
  waitUntil(work: Promise<unknown>): void
  respondWith(response: Promise<Response>): void
}

const { id, paths } = self.build
const cacheName = `page-${id}`

async function deleteOldVersions() {
  for (const name of await caches.keys())
    if (name.startsWith('page-') && name !== cacheName) await caches.delete(name)
}

self.addEventListener('install', event => {
  event.waitUntil(caches.open(cacheName).then(cache => cache.addAll(paths)))
})
self.addEventListener('activate', event => event.waitUntil(deleteOldVersions()))
self.addEventListener('fetch', event => {
  const { origin, pathname } = new URL(event.request.url)
  if (origin !== location.origin || !paths.includes(pathname)) return
  const kept = caches.match(pathname, { cacheName, ignoreVary: true })
  event.respondWith(kept.then(response => response ?? fetch(event.request)))
})
