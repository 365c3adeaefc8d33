/**
 * `dynamesh/unsplit`: the browser's entry that loads nothing later, for an app that must be one
 * file. That file includes the network code (libp2p), so your page can draw only after all of it
 * has loaded.
 *
 * @packageDocumentation
 */
import type { Peer } from '../store/api/peer.ts'
import type { PeerOptions } from '../store/api/options.ts'
import { moveGroupWith } from '../store/peer/move-group.ts'
import { rebuilding } from '../adapters/indexeddb/earlier-releases/rebuilding.ts'
import { rowMigration } from '../store/engine/disk/earlier-releases/row-migration.ts'
import * as firstDatabase from '../adapters/indexeddb/earlier-releases/first-database.ts'
import * as migration from '../store/engine/disk/earlier-releases/migration/migration.ts'
import * as storedOutbox from '../store/sync/outbox/stored-overlay.ts'
import * as engine from '../platforms/browser/browser-engine.ts'
import * as member from '../platforms/browser/browser-member.ts'
import * as mailboxes from '../platforms/mailboxes.ts'
import * as secret from '../platforms/browser/browser-secret.ts'
import { startInBrowser } from '../platforms/browser/browser-start.ts'

export * from './public.ts'
export { indexedDbStorage } from '../adapters/indexeddb/indexeddb-storage.ts'
export { tabStorage } from '../adapters/indexeddb/tab-storage.ts'

rebuilding.provide(async () => firstDatabase)
rowMigration.provide(async () => migration)

/**
 * The same as `createPeer` of `dynamesh`.
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  return startInBrowser(options, {
    engine: async () => engine,
    member: async () => member,
    mailboxes: async () => mailboxes,
    // This entry leaves out the code that shows a first visit's data before the peer starts.
    firstVisit: undefined,
    secret: async () => secret,
    outbox: async () => storedOutbox
  })
}

/**
 * The same as `moveGroup` of `dynamesh`.
 *
 * @example const old = readInvite(localStorage['link']); if (old) await moveGroup({ ...old, storage: old.cluster }, peer)
 */
export function moveGroup(from: PeerOptions, to: Peer): Promise<void> {
  return moveGroupWith(createPeer, from, to)
}
