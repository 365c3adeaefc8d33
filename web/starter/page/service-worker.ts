/**
 * Keeps the page's code, so that the app opens offline. dynamesh keeps the data. A new version takes
 * over when the user asks for it (`new-version.tsx`), or when all tabs are closed.
 */

/** TypeScript cannot load the types of a service worker beside those of a page. */
declare const self: {
  /** Set by `vite.config.ts`. */
  build: { id: string; paths: string[] }
  skipWaiting(): Promise<void>
  addEventListener(type: string, listener: (event: WorkerEvent) => void): void
}

interface WorkerEvent {
  request: Request
  waitUntil(work: Promise<unknown>): void
  respondWith(response: Promise<Response>): void
}

const { id, paths } = self.build
const cacheName = `page-${id}`
/** Another tab may still be loading an earlier version, whose files the server no longer has. */
const versionsKept = 4

async function deleteOldVersions() {
  const others = (await caches.keys()).filter(
    name => name.startsWith('page-') && name !== cacheName
  )
  for (const name of others.slice(0, 1 - versionsKept)) await caches.delete(name)
}

/** A page may write one name in several ways, such as `a+b.pdf` and `a%2Bb.pdf`. */
function spelledAsKept(pathname: string) {
  try {
    return encodeURI(decodeURIComponent(pathname)).replace(/[#?]/g, encodeURIComponent)
  } catch {
    return pathname
  }
}

self.addEventListener('install', event => {
  // The browser's own cache may have the files of the last version. And a redirect leads to a
  // login, which must not be kept in place of the page.
  const requests = paths.map(path => new Request(path, { cache: 'no-cache', redirect: 'error' }))
  event.waitUntil(caches.open(cacheName).then(cache => cache.addAll(requests)))
})
self.addEventListener('message', event => event.waitUntil(self.skipWaiting()))
self.addEventListener('activate', event => event.waitUntil(deleteOldVersions()))
self.addEventListener('fetch', event => {
  const { origin, pathname } = new URL(event.request.url)
  // The server's answer to `/` has one user's rows, so only the empty page is kept.
  const path = pathname === '/' ? '/index.html' : spelledAsKept(pathname)
  const isOwn = paths.includes(path)
  if (origin !== location.origin || !(isOwn || path.startsWith('/assets/'))) return
  const kept = caches.match(path, { ...(isOwn && { cacheName }), ignoreVary: true })
  event.respondWith(kept.then(response => response ?? fetch(event.request)))
})
