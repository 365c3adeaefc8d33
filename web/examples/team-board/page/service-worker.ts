/**
 * Keeps the files of the page, so that it opens offline. The data is not its business: dynamesh has
 * that in IndexedDB. A new version takes over when the tabs of the old one are closed, so a tab
 * never loads the code of two versions.
 */

/**
 * The part of a service worker's scope that is used here. TypeScript cannot load its types beside
 * those of a page.
 */
declare const self: {
  /** `build-page.ts` sets this. */
  readonly build: { readonly id: string; readonly files: readonly string[] }
  readonly clients: { claim(): Promise<void> }
  addEventListener(
    type: 'install' | 'activate',
    listener: (event: { waitUntil(work: Promise<unknown>): void }) => void
  ): void
  addEventListener(
    type: 'fetch',
    listener: (event: { request: Request; respondWith(response: Promise<Response>): void }) => void
  ): void
}

const paths = ['/', ...self.build.files.map(name => `/${name}`)]
const cacheName = `team-board ${self.build.id}`

async function keepFiles(): Promise<void> {
  await (await caches.open(cacheName)).addAll(paths)
}

async function takeOver(): Promise<void> {
  for (const name of await caches.keys())
    if (name.startsWith('team-board ') && name !== cacheName) await caches.delete(name)
  await self.clients.claim()
}

self.addEventListener('install', event => event.waitUntil(keepFiles()))
self.addEventListener('activate', event => event.waitUntil(takeOver()))
self.addEventListener('fetch', event => {
  const { origin, pathname } = new URL(event.request.url)
  if (origin !== location.origin || !paths.includes(pathname)) return
  event.respondWith(
    caches.match(pathname, { cacheName }).then(kept => kept ?? fetch(event.request))
  )
})
