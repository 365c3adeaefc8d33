/** Sets up Workbox, which keeps the page's files, so that it opens offline. */
import {
  addPlugins,
  getCacheKeyForURL,
  precacheAndRoute,
  type PrecacheEntry
} from 'workbox-precaching'
import { createPartialResponse } from 'workbox-range-requests'

declare const self: { __WB_MANIFEST: PrecacheEntry[]; skipWaiting(): Promise<void> }

addPlugins([
  {
    async requestWillFetch({ request, event }) {
      // This URL names the file's revision, since two versions answer during a deploy.
      const exact = (event as Event).type === 'install' && getCacheKeyForURL(request.url)
      // A redirect leads to a login, which must not be kept in place of the page.
      return new Request(exact || request, { redirect: 'error', cache: request.cache })
    },
    // A sound or a video seeks by asking for a range.
    cachedResponseWillBeUsed: async ({ request, cachedResponse: kept }) =>
      kept && request.headers.has('range') ? createPartialResponse(request, kept) : kept
  }
])

/** A page may write one name in several ways, such as `a+b.pdf` and `a%2Bb.pdf`. */
const escaped = (path: string) => path.replace(/[^\w/.%~-]/gu, encodeURIComponent)

// The server's answer to `/` has one user's rows, so `/` gets the empty `index.html`.
precacheAndRoute(
  self.__WB_MANIFEST.map(file => ({ ...file, url: escaped(file.url.replaceAll('%', '%25')) })),
  {
    cleanURLs: false,
    ignoreURLParametersMatching: [/./],
    urlManipulation: ({ url }) => [new URL(url.origin + escaped(url.pathname))]
  }
)

type Install = Event & { addRoutes?(routes: object[]): Promise<void> }

// Chromium holds a new version back, for minutes, if a request wakes the old worker just as it stops.
// So the requests that the page sends all the time go past the worker.
addEventListener('install', (event: Install) => {
  const past = (urlPattern: string) => ({ condition: { urlPattern }, source: 'network' })
  event.addRoutes?.(['/mesh/*', '/api/*'].map(past)).catch(() => {})
})

// A new version takes over when the user asks for it (`new-version.tsx`), or all tabs are closed.
addEventListener('message', () => void self.skipWaiting())
