/**
 * `dynamesh` under Node.js: a peer over TCP, WebSockets and WebRTC that stores in a folder.
 *
 * @packageDocumentation
 */
import '../platforms/nodejs/nodejs-version.ts'
import { nodejsClusterKey } from '../adapters/identity/cluster-key.nodejs.ts'
import { nodejsIdentity } from '../adapters/identity/ed25519-identity.nodejs.ts'
import { nodejsVerifier } from '../adapters/identity/ed25519-verifier.nodejs.ts'
import { filesystemStorage } from '../adapters/filesystem/filesystem-storage.ts'
import { checkAddress, isLocal } from '../adapters/libp2p/addresses.ts'
import { neighboursMaxNodejs } from '../core/limits.ts'
import { libp2pNetwork } from '../adapters/libp2p/network.ts'
import { nodejsTransports } from '../adapters/libp2p/transports.nodejs.ts'
import { memoryStorage } from '../adapters/memory/memory-storage.ts'
import { systemClock } from '../adapters/system/system-clock.ts'
import { systemRandom } from '../adapters/system/system-random.ts'
import { Inspector } from '../protocol/inspection/inspector.ts'
import type { Peer, PeerOptions } from '../store/api/peer.ts'
import { createPeerOn } from '../store/service/start.ts'
import type { Platform } from '../store/runtime/platform.ts'

export * from './public.ts'
export { authorityOf, createKey, issueTicket } from '../platforms/nodejs/authority.ts'
export { filesystemStorage } from '../adapters/filesystem/filesystem-storage.ts'

/** The Node.js platform. */
export function nodejsPlatform(): Platform {
  const clock = systemClock()
  const random = systemRandom()
  return {
    defaults: {
      weight: 4,
      durable: true,
      relay: true,
      listen: ['/ip4/0.0.0.0/tcp/0', '/ip4/0.0.0.0/tcp/0/ws'],
      listenLocally: ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws'],
      storageBytesMax: undefined,
      neighboursMax: neighboursMaxNodejs
    },
    clock,
    random,
    verifier: nodejsVerifier,
    identity: nodejsIdentity,
    storage: (name, bytesMax) => {
      const limits = bytesMax === undefined ? {} : { bytesMax }
      return name === 'memory' ? memoryStorage(limits) : filesystemStorage(name, limits)
    },
    network: settings => libp2pNetwork({ ...settings, transports: nodejsTransports, clock, random }),
    clusterKey: nodejsClusterKey,
    inspector: ringPeer => new Inspector(ringPeer),
    isLocal,
    checkAddress,
    onGoodbye: () => () => undefined
  }
}

/**
 * Creates a peer and starts it.
 *
 * With `join`, a peer that is new to the cluster waits until it can answer a first read, for `timeoutMs` at most; without an answer it
 * starts isolated and joins when it can. Joining continues in the background, and `member:up` signals completion. Data already in `storage`
 * can be read at once.
 *
 * @throws StoreError `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR` for bad options (all problems in one);
 * `ERR_STORE_LOCKED`, `ERR_STORE_VERSION`, `ERR_STORE_CLUSTER`, `ERR_IO` when the folder cannot be used; `ERR_LISTEN` when an address is
 * taken
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export function createPeer(options: PeerOptions): Promise<Peer> {
  return createPeerOn(nodejsPlatform(), options)
}
