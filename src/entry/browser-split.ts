/**
 * `dynamesh` in a browser: a tab that is a peer over WebRTC and WebSockets and stores in IndexedDB.
 *
 * @packageDocumentation
 */
import { rebuilding } from '../adapters/indexeddb/earlier-releases/rebuilding.ts'
import { rowMigration } from '../store/engine/disk/earlier-releases/row-migration.ts'
import type { Peer } from '../store/api/peer.ts'
import type { PeerOptions } from '../store/api/options.ts'
import { moveGroupWith } from '../store/peer/move-group.ts'
import { startInBrowser } from '../platforms/browser/browser-start.ts'
import type * as Migrations from '../platforms/earlier-releases/browser-migrations.ts'

export * from './public.ts'
export { indexedDbStorage } from '../adapters/indexeddb/indexeddb-storage.ts'
export { tabStorage } from '../adapters/indexeddb/tab-storage.ts'

/** Loaded on demand, because only data of an earlier release needs these migrations. */
const importMigrations = (): Promise<typeof Migrations> =>
  import('../platforms/earlier-releases/browser-migrations.ts')
rebuilding.provide(async () => (await importMigrations()).firstDatabase)
rowMigration.provide(async () => (await importMigrations()).migration)

/**
 * Starts the peer that all tabs of this origin share, or connects to the tab that runs it. Needs a
 * secure context: https, or localhost.
 *
 * With `join`, a peer that is new to the cluster waits until it can answer a first read, for
 * `timeoutMs` at most; without an answer it starts isolated and joins when it can. Joining
 * continues in the background, and `member:up` signals completion. Data already in `storage` can be
 * read at once.
 *
 * A new peer that the cluster refuses does not start: the call rejects with `ERR_NOT_ADMITTED`,
 * `ERR_REVOKED` or `ERR_WIRE_UNSUPPORTED`. A peer that has data starts, and reports the refusal in
 * `status().refusal` and by the event `join:refused`.
 *
 * In a cluster that uses tickets, a durable peer needs a ticket to start. If its `ticket` function
 * gives none, and it has none from an earlier run, the call rejects with `ERR_NOT_ADMITTED`.
 *
 * @throws StoreError `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR`
 * for bad options (all problems in one); `ERR_INSECURE_CONTEXT`, `ERR_IDB_UNAVAILABLE`,
 * `ERR_STORE_LOCKED` (with `tabs: 'each'`, if 32 tabs are open already), `ERR_STORE_VERSION`,
 * `ERR_STORE_CLUSTER` when the storage cannot be used, or another tab uses it with a newer version
 * or other options; `ERR_NO_TAB` in a service worker while no tab is open
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  return startInBrowser(options, {
    engine: () => import('../platforms/browser/browser-engine.ts'),
    member: () => import('../platforms/browser/browser-member.ts'),
    mailboxes: () => import('../platforms/browser/browser-mailboxes.ts'),
    firstVisit: () => import('../platforms/browser/browser-first-visit.ts'),
    secret: () => import('../platforms/browser/browser-secret.ts'),
    outbox: () => import('../platforms/browser/browser-outbox.ts')
  })
}

/**
 * Moves this device's data of a group from an old invite to a new one. Call it when the group has
 * replaced its link, as it does to remove a member. `from` has the options of the old invite's
 * peer, and `to` is the running peer of the new invite. The old peer stops in all tabs.
 *
 * The call merges the old storage into `to`, including its versions, tombstones and unsent edits.
 * Then it deletes the old storage. It works offline, and sends the old group nothing.
 *
 * If the call fails or is interrupted, repeat it, which is safe. Do not go back to the old peer,
 * because its storage may already refuse new writes.
 *
 * @throws StoreError `ERR_READ_ONLY` if `to` is read-only and the old copy is not; the errors of
 * `createPeer` and `import`
 *
 * @example const old = readInvite(localStorage['link']); if (old) await moveGroup({ ...old, storage: old.cluster }, peer)
 */
export function moveGroup(from: PeerOptions, to: Peer): Promise<void> {
  return moveGroupWith(createPeer, from, to)
}
