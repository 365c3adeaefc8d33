/** The part of `dynamesh` in a browser that is loaded on demand: the protocol, the storage and libp2p. */
import { clusterKey } from '../../adapters/identity/cluster-key.ts'
import { ed25519Identity, ed25519Verifier } from '../../adapters/identity/ed25519-identity.ts'
import { checkAddress, isLocal, parseAddress } from '../../adapters/libp2p/addresses.ts'
import { libp2pNetwork } from '../../adapters/libp2p/network.ts'
import { browserTransports } from '../../adapters/libp2p/transports.browser.ts'
import { memoryStorage } from '../../adapters/memory/memory-storage.ts'
import { systemRandom } from '../../adapters/system/system-random.ts'
import { storagesOfTabs, tabStorage } from '../../adapters/indexeddb/tab-storage.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import { workerClock } from '../../adapters/system/worker-clock.ts'
import { leasedStorage } from '../../adapters/indexeddb/indexeddb-storage.ts'
import type { Storage } from '../../ports/storage.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { sendForClosedTabs } from '../../store/tabs/closed-tabs.ts'
import { createPeerOn } from '../../store/service/start.ts'
import type { CheckedPeerOptions } from '../../store/input/options.ts'
import type { Platform } from '../../store/runtime/platform.ts'
import { lead, type Leader, type Term } from '../../store/tabs/leader.ts'
import { browserDefaults } from './browser-defaults.ts'

/** The platform of a browser tab. */
function browserPlatform(clock = workerClock()): Platform {
  const random = systemRandom()
  return {
    defaults: browserDefaults,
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

/** Gets ready to run the peer that all tabs share, on the database `location`. The slow key derivation is done now, not in a takeover. */
export function prepareToLead(
  location: string,
  clock: ReturnType<typeof workerClock>,
  options: PeerOptions,
  { secrets, cluster }: CheckedPeerOptions
): (term: Term) => Promise<Leader> {
  const keys = new Map(secrets.map(secret => [secret, clusterKey(secret, cluster)]))
  const platform: Platform = { ...browserPlatform(clock), clusterKey: secret => keys.get(secret) ?? clusterKey(secret, cluster) }
  return term => lead({ ...platform, storage: (_name, bytesMax) => leasedStorage(location, bytesMax, term) }, options, term)
}

/** Runs a peer for this tab alone. */
export async function ownPeer(options: PeerOptions): Promise<Peer> {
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
