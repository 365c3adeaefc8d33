/**
 * `dynamesh/unsplit`: the browser's entry that loads nothing later, for an app that must be one file. It draws only after libp2p has loaded.
 *
 * @packageDocumentation
 */
import type { Peer } from '../store/api/peer.ts'
import type { PeerOptions } from '../store/api/options.ts'
import * as rebuilding from '../adapters/indexeddb/first-database.ts'
import * as migration from '../store/disk/migration/migration.ts'
import * as engine from '../platforms/browser/browser-engine.ts'
import { startInBrowser } from '../platforms/browser/browser-start.ts'
import type { Platform } from '../store/runtime/platform.ts'

export * from './public.ts'
export { indexedDbStorage } from '../adapters/indexeddb/indexeddb-storage.ts'
export { tabStorage } from '../adapters/indexeddb/tab-storage.ts'

/**
 * The same as `createPeer` of `dynamesh`.
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  // A bundler makes no chunk for a module that is in use here, although other code asks for it with `import()`.
  return startInBrowser(options, async () => ({ ...engine, rebuilding, migration }))
}

/**
 * What a peer in a browser runs on.
 *
 * @deprecated `createPeer` makes its own. For a storage, use `tabStorage` or `memoryStorage`.
 */
export function browserPlatform(): Platform {
  return engine.browserPlatform()
}
