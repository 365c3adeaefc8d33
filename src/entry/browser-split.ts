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
import type * as Engine from '../platforms/browser/browser-engine.ts'
import type * as Migrations from '../platforms/earlier-releases/browser-migrations.ts'
import { platformBefore } from '../platforms/browser/page-platform.ts'
import {
  releasedPlatform,
  type ReleasedPlatform
} from '../platforms/earlier-releases/released-platform.ts'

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
 * A new peer that the cluster refuses does not start: the call rejects with `ERR_NOT_ADMITTED`. A
 * peer that has data starts, and reports the refusal in `status().refusal` and by the event
 * `join:refused`. A durable peer that has never had a ticket does not start without one.
 *
 * @throws StoreError `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR`
 * for bad options (all problems in one); `ERR_INSECURE_CONTEXT`, `ERR_IDB_UNAVAILABLE`,
 * `ERR_STORE_LOCKED` (32 tabs with `tabs: 'each'`), `ERR_STORE_VERSION`, `ERR_STORE_CLUSTER` when
 * the storage cannot be used, or another tab uses it with a newer version or other options;
 * `ERR_NO_TAB` in a service worker while no tab is open
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  return startInBrowser(options, {
    engine: importEngine,
    member: importMember,
    mailboxes: () => import('../platforms/browser/browser-mailboxes.ts'),
    firstVisit: () => import('../platforms/browser/browser-first-visit.ts'),
    secret: () => import('../platforms/browser/browser-secret.ts'),
    outbox: () => import('../platforms/browser/browser-outbox.ts')
  })
}

/**
 * What a peer in a browser runs on. Its signatures, network and address checks throw `ERR_USAGE`
 * until libp2p has loaded, which this call begins. Importing libp2p here would make some bundlers
 * load it before the first draw of every app.
 *
 * @deprecated `createPeer` makes its own. For a storage, use `tabStorage` or `memoryStorage`.
 */
export function browserPlatform(): ReleasedPlatform {
  // If the engine does not load, the parts that need it say so when they are called.
  importEngine().catch(() => undefined)
  return releasedPlatform(platformBefore(page => loaded?.engineParts(page, importMember)))
}

const importMember: Engine.LoadMember = () => import('../platforms/browser/browser-member.ts')

let loaded: typeof Engine | undefined

async function importEngine(): Promise<typeof Engine> {
  loaded = await import('../platforms/browser/browser-engine.ts')
  return loaded
}

/**
 * Merges this device's copy of a group into the peer of another invite, with its versions, deletes
 * and unsent edits, and then deletes that copy. `from` has the old peer's options. The call works
 * offline, and sends the old group nothing. If it fails or is interrupted, repeat it: the old copy
 * may take no more writes. The old peer stops in all tabs.
 *
 * @throws StoreError `ERR_READ_ONLY` if only `to` is read-only; the errors of `createPeer` and `import`
 *
 * @example const old = readInvite(localStorage['link']); if (old) await moveGroup({ ...old, storage: old.cluster }, peer)
 */
export function moveGroup(from: PeerOptions, to: Peer): Promise<void> {
  return moveGroupWith(createPeer, from, to)
}
