/** The part of `dynamesh` in a browser that is loaded on demand: the protocol, the storage and libp2p. */
import { clusterKey } from '../../adapters/identity/cluster-key.ts'
import { ed25519Identity, ed25519Verifier } from '../../adapters/identity/ed25519-identity.ts'
import { checkAddress, isLocal, parseAddress } from '../../adapters/libp2p/addresses.ts'
import { libp2pNetwork } from '../../adapters/libp2p/network.ts'
import { browserTransports } from '../../adapters/libp2p/transports.browser.ts'
import { storagesOfTabs } from '../../adapters/indexeddb/storages-of-tabs.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import type { workerClock } from '../../adapters/system/worker-clock.ts'
import { leasedStorage } from '../../adapters/indexeddb/indexeddb-storage.ts'
import type { Storage } from '../../ports/storage.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { sendForClosedTabs } from '../../store/tabs/closed-tabs.ts'
import { PublicPeer } from '../../store/peer.ts'
import { startPeer } from '../../store/service/start.ts'
import type { CheckedPeerOptions } from '../../store/input/options.ts'
import type { Platform } from '../../store/runtime/platform.ts'
import { lead, type Leader, type Term } from '../../store/tabs/leader.ts'
import { pageParts, type EngineParts, type PageParts } from './page-platform.ts'

/** The platform of a browser tab. */
export function browserPlatform(clock?: ReturnType<typeof workerClock>): Platform {
  const page = pageParts(clock)
  return { ...page, ...engineParts(page) }
}

export function engineParts({ clock, random }: PageParts): EngineParts {
  return {
    verifier: ed25519Verifier,
    identity: ed25519Identity,
    network: settings => libp2pNetwork({ ...settings, transports: browserTransports, clock, random }),
    clusterKey,
    isLocal,
    checkAddress: address =>
      checkAddress(address) ?? (isTcp(address) ? 'a page cannot dial TCP; take the address that has /ws in it' : undefined)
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
  return async term => {
    const leader = await lead({ ...platform, storage: (_name, bytesMax) => leasedStorage(location, bytesMax, term) }, options, term)
    // In the first release each further tab had a database of its own, which may still hold writes. The shared one has the number 1.
    sendForOtherTabs(leader.link, options, 2)
    return leader
  }
}

/** Runs a peer for this tab alone. */
export async function ownPeer(options: PeerOptions): Promise<Peer> {
  const peer = new PublicPeer(await startPeer(browserPlatform(), options))
  sendForOtherTabs(peer, options, 1)
  return peer
}

/** Hands off, in the background, the writes that wait in the databases of closed tabs, from the tab with the number `first` on. */
function sendForOtherTabs(peer: Pick<Peer, 'status'>, { storage, storageBytesMax, ...others }: PeerOptions, first: number): void {
  if (typeof storage !== 'string' || storage === 'memory') return
  const find = (): Promise<readonly Storage[]> =>
    storagesOfTabs(storage, storageBytesMax === undefined ? {} : { bytesMax: storageBytesMax }, first)
  const closedTabs = {
    clock: systemClock(),
    async *storages() {
      yield* await find()
    },
    start: (left: Storage) => startPeer(browserPlatform(), { ...others, storage: left, weight: 0 })
  }
  // Where it fails, the next tab tries again.
  find()
    .then(found => (found.length > 0 ? sendForClosedTabs(peer, closedTabs) : undefined))
    .catch(() => undefined)
}
