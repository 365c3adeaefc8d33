/**
 * `dynamesh/unsplit`: the browser's entry without `import()`, for an app that must be one file. It draws only after libp2p has loaded.
 *
 * @packageDocumentation
 */
import type { Peer } from '../store/api/peer.ts'
import type { PeerOptions } from '../store/api/options.ts'
import * as engine from '../platforms/browser/browser-engine.ts'
import { startInBrowser } from '../platforms/browser/browser-start.ts'

export * from './public.ts'
export { indexedDbStorage } from '../adapters/indexeddb/indexeddb-storage.ts'
export { tabStorage } from '../adapters/indexeddb/tab-storage.ts'

/**
 * The same as `createPeer` of `dynamesh`.
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  return startInBrowser(options, async () => engine)
}
