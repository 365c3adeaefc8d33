/**
 * `dynamesh` in a browser: a tab that is a peer over WebRTC and WebSockets and stores in IndexedDB.
 *
 * @packageDocumentation
 */
import { clusterKey } from '../adapters/identity/cluster-key.ts'
import { ed25519Identity, ed25519Verifier } from '../adapters/identity/ed25519-identity.ts'
import { checkAddress, isLocal, parseAddress } from '../adapters/libp2p/addresses.ts'
import { libp2pNetwork } from '../adapters/libp2p/network.ts'
import { browserTransports } from '../adapters/libp2p/transports.browser.ts'
import { memoryStorage } from '../adapters/memory/memory-storage.ts'
import { systemRandom } from '../adapters/platform/system-random.ts'
import { storagesOfTabs, tabStorage } from '../adapters/indexeddb/tab-storage.ts'
import { systemClock } from '../adapters/platform/system-clock.ts'
import { workerClock } from '../adapters/platform/worker-clock.ts'
import { StoreError } from '../core/errors.ts'
import { browserStorageBytesMaxDefault, neighboursMaxBrowser } from '../core/limits.ts'
import type { Storage } from '../ports/storage.ts'
import type { Peer, PeerOptions } from '../store/api.ts'
import { sendForClosedTabs } from '../store/closed-tabs.ts'
import { createPeerOn } from '../store/create-peer.ts'
import type { Platform } from '../store/platform.ts'

export * from './public.ts'
export { indexedDbStorage } from '../adapters/indexeddb/indexeddb-storage.ts'
export { tabStorage } from '../adapters/indexeddb/tab-storage.ts'

/** The platform of a browser tab. */
export function browserPlatform(): Platform {
  const clock = workerClock()
  const random = systemRandom()
  return {
    defaults: {
      weight: 1,
      durable: false,
      relay: false,
      listen: ['/p2p-circuit', '/webrtc'],
      listenLocally: ['/p2p-circuit', '/webrtc'],
      storageBytesMax: browserStorageBytesMaxDefault,
      neighboursMax: neighboursMaxBrowser
    },
    clock,
    random,
    verifier: ed25519Verifier,
    identity: ed25519Identity,
    storage: (name, bytesMax) => {
      const limits = bytesMax === undefined ? {} : { bytesMax }
      return name === 'memory' ? memoryStorage(limits) : tabStorage(name, limits)
    },
    network: settings => libp2pNetwork({ ...settings, transports: browserTransports, clock, random }),
    clusterKey,
    isLocal,
    checkAddress: address =>
      checkAddress(address) ?? (isTcp(address) ? 'a page cannot dial TCP; take the address that has /ws in it' : undefined),
    onGoodbye: goodbye => {
      globalThis.addEventListener('pagehide', goodbye)
      return () => {
        globalThis.removeEventListener('pagehide', goodbye)
        clock.close()
      }
    }
  }
}

function isTcp(address: string): boolean {
  const parsed = parseAddress(address)
  return parsed?.transport === 'tcp' && !parsed.relayed
}

/**
 * Creates a peer in this tab and starts it. Needs a secure context: https, or localhost.
 *
 * With `join`, a peer that is new to the cluster waits until it can answer a first read, for `timeoutMs` at most; without an answer it
 * starts isolated and joins when it can. Joining continues in the background, and `member:up` signals completion. Data already in `storage`
 * can be read at once.
 *
 * @throws StoreError `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR` for bad options (all problems in one);
 * `ERR_INSECURE_CONTEXT`, `ERR_IDB_UNAVAILABLE`, `ERR_STORE_LOCKED` (32 tabs have this storage open), `ERR_STORE_VERSION`,
 * `ERR_STORE_CLUSTER` when the storage cannot be used
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export async function createPeer(options: PeerOptions): Promise<Peer> {
  if (!globalThis.isSecureContext) {
    throw new StoreError(
      'ERR_INSECURE_CONTEXT',
      'dynamesh needs a secure context for WebRTC, locks and lasting storage: serve this page over https, or from localhost.'
    )
  }
  const peer = await createPeerOn(browserPlatform(), options)
  const { storage, storageBytesMax, ...others } = options
  if (typeof storage !== 'string' || storage === 'memory') return peer
  const closedTabs = {
    clock: systemClock(),
    storages: () => storagesOfTabs(storage, storageBytesMax === undefined ? {} : { bytesMax: storageBytesMax }),
    start: (left: Storage) => createPeerOn(browserPlatform(), { ...others, storage: left, weight: 0 })
  }
  // Where it fails, the next tab tries again.
  void sendForClosedTabs(peer, closedTabs).catch(() => undefined)
  return peer
}
