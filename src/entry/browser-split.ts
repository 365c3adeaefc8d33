/**
 * `dynamesh` in a browser: a tab that is a peer over WebRTC and WebSockets and stores in IndexedDB.
 *
 * @packageDocumentation
 */
import type { Peer } from '../store/api/peer.ts'
import type { PeerOptions } from '../store/api/options.ts'
import { startInBrowser } from '../platforms/browser/browser-start.ts'

export * from './public.ts'
export { indexedDbStorage } from '../adapters/indexeddb/indexeddb-storage.ts'
export { tabStorage } from '../adapters/indexeddb/tab-storage.ts'

/**
 * Starts the peer that all tabs of this origin share, or connects to the tab that runs it. Needs a secure context: https, or localhost.
 *
 * With `join`, a peer that is new to the cluster waits until it can answer a first read, for `timeoutMs` at most; without an answer it
 * starts isolated and joins when it can. Joining continues in the background, and `member:up` signals completion. Data already in `storage`
 * can be read at once.
 *
 * @throws StoreError `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR` for bad options (all problems in one);
 * `ERR_INSECURE_CONTEXT`, `ERR_IDB_UNAVAILABLE`, `ERR_STORE_LOCKED` (32 tabs with `tabs: 'each'`), `ERR_STORE_VERSION`,
 * `ERR_STORE_CLUSTER` when the storage cannot be used, or another tab uses it with a newer version or other options; `ERR_NO_TAB` in a
 * service worker while no tab is open
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  return startInBrowser(options, () => import('../platforms/browser/browser-engine.ts'))
}
