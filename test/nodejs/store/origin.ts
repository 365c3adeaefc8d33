/** Tabs that share a peer, in one process: Node.js has Web Locks and BroadcastChannel too. */
import { afterEach } from 'vitest'
import { webOrigin } from '../../../src/adapters/system/web-origin.ts'
import {
  memoryStorage,
  type Peer,
  type PeerOptions,
  type Storage
} from '../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../src/platforms/nodejs/platform.ts'
import { checkPeerOptions } from '../../../src/store/engine/input/options.ts'
import { libraryVersion } from '../../../src/store/peer/tabs/channel.ts'
import { lead, type Term } from '../../../src/store/peer/tabs/leader.ts'
import { loadReunion } from '../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import { TabLink } from '../../../src/store/peer/tabs/tab-link.ts'
import { Tab, type TabPlatform } from '../../../src/store/peer/tabs/tab.ts'
import { startPeer } from '../../setup/peers.ts'

const peers: Peer[] = []
afterEach(async () => {
  for (const peer of peers.splice(0).toReversed()) await peer.stop()
})

/**
 * Each freezes a tab, and returns a function that wakes it so many milliseconds later by its wall
 * clock.
 */
export const freezers = new WeakMap<Peer, () => (afterMs: number) => void>()

/** The listeners that each tab has for the moment when its user begins to leave. */
export const leaving = new WeakMap<Peer, ReadonlySet<() => void>>()

/**
 * Returns a function that opens a tab of a new origin. A tab gets the code of the peer when
 * `loaded` resolves.
 */
export function origin(
  storage: Storage = memoryStorage(),
  loaded?: () => Promise<void>
): (more?: Partial<PeerOptions>, version?: string, parts?: Partial<TabPlatform>) => Promise<Peer> {
  const [name, platform] = [crypto.randomUUID(), nodejsPlatform()]
  return async (more, version = libraryVersion, parts = {}) => {
    const options = {
      cluster: 'tabs',
      storage: 'tabs',
      durable: false,
      listen: [],
      partitions: 64,
      ...more
    }
    const load = async () => {
      await loaded?.()
      return (term: Term) => lead({ ...platform, storage: () => storage }, options, term)
    }
    const page = { sleptMs: 0, away: (): void => undefined, back: (): void => undefined }
    const clock = { ...platform.clock, wallMs: () => platform.clock.wallMs() + page.sleptMs }
    const onLifecycle = (away: () => void, back: () => void): (() => void) => {
      Object.assign(page, { away, back })
      return () => undefined
    }
    const listeners = new Set<() => void>()
    const onLeaving = (listener: () => void): (() => void) => {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    }
    const tab = new Tab(
      {
        ...platform,
        clock,
        name,
        version,
        origin: webOrigin,
        rows: storage,
        load,
        loadOutbox: () => import('../../../src/store/sync/outbox/stored-overlay.ts'),
        loadFirstVisit: more?.mailbox
          ? () => import('../../../src/platforms/first-visit.ts')
          : undefined,
        onLeaving,
        onLifecycle,
        ...parts
      },
      checkPeerOptions(platform, options)
    )
    await tab.start()
    const peer = new PublicPeer(new TabLink(tab), loadReunion)
    peers.push(peer)
    leaving.set(peer, listeners)
    freezers.set(peer, () => {
      page.away()
      return sleptMs => Object.assign(page, { sleptMs }).back()
    })
    return peer
  }
}

export async function twoTabs(): Promise<readonly [leader: Peer, follower: Peer]> {
  const open = origin()
  return [await open(), await open()]
}

/** Each way in which a `Peer` reaches the running peer. */
export const links: readonly { readonly link: string; readonly open: () => Promise<Peer> }[] = [
  { link: 'under Node.js', open: () => startPeer({ durable: false, listen: [], partitions: 64 }) },
  { link: 'in the leading tab', open: () => origin()() },
  { link: 'in a following tab', open: async () => (await twoTabs())[1] }
]
