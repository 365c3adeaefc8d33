/**
 * The *engine* of a browser: the lazily loaded script with the protocol, the storage and libp2p.
 * `browser-start.ts` loads it, and then either starts a peer for this tab alone (`ownPeer`), or
 * gets ready to be the *leader*, the one tab that runs the peer for all tabs (`prepareToLead`).
 *
 * This script is enough for a *client*, which owns no keys. `browser-member.ts` adds what a
 * *member* of the ring needs.
 */
import { outboxPolicy } from '../../app/policy/outbox-policy.ts'
import {
  ed25519Identity,
  ed25519Verifier,
  prepareVerifier
} from '../../adapters/identity/ed25519-identity.ts'
import { checkAddress, isLocal, parseAddress } from '../../adapters/libp2p/addresses.ts'
import { EarlyDial } from '../../adapters/libp2p/early-dial.ts'
import { libp2pNetwork } from '../../adapters/libp2p/network.ts'
import { supplyMissingChannel } from '../../adapters/libp2p/patches/missing-channel.ts'
import { needsMemberTransport } from '../../adapters/libp2p/transport-on-demand.ts'
import { browserTransports } from '../../adapters/libp2p/transports.browser.ts'
import type { LogReader } from '../../adapters/indexeddb/log-reader.ts'
import { storagesOfTabs } from '../../adapters/indexeddb/storages-of-tabs.ts'
import { nextTask } from '../../adapters/system/next-task.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import type { workerClock } from '../../adapters/system/worker-clock.ts'
import { leasedStorage } from '../../adapters/indexeddb/indexeddb-storage.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { loadReunion } from '../../store/peer/collections/reunion.ts'
import { PublicPeer } from '../../store/peer/peer.ts'
import { startPeer } from '../../store/peer/service/start.ts'
import type { CheckedPeerOptions } from '../../store/engine/input/options.ts'
import type { OtherTabs, Platform } from '../../store/engine/runtime/platform.ts'
import { lead, type Leader, type Term } from '../../store/peer/tabs/leader.ts'
import { clearIndexes } from './clear-indexes.ts'
import { pageParts, type EngineParts, type PageParts } from './page-platform.ts'
import type * as MemberTransports from '../../adapters/libp2p/member-transports.browser.ts'
import type { MemberCode, PeerPlatform } from '../../store/peer/service/member-code.ts'

/** Fetches `browser-member.ts`. */
export type LoadMember = () => Promise<
  typeof MemberTransports & {
    readonly memberCode: MemberCode
    readonly clusterKey: Platform['clusterKey']
  }
>

/** The platform of a browser tab. */
function browserPlatform(
  loadMember: LoadMember,
  clock?: ReturnType<typeof workerClock>
): PeerPlatform {
  const page = pageParts(clock)
  return { ...page, ...engineParts(page, loadMember), offeredBytes, clearIndexes, nextTask }
}

/** Some private windows and web views give no estimate. */
async function offeredBytes(): Promise<number | undefined> {
  try {
    return (await navigator.storage.estimate()).quota
  } catch {
    return undefined
  }
}

function engineParts(
  { clock, random }: PageParts,
  loadMember: LoadMember,
  earlyDial?: EarlyDial
): EngineParts {
  return {
    verifier: ed25519Verifier,
    identity: ed25519Identity,
    network: settings =>
      libp2pNetwork({
        ...settings,
        transports: browserTransports(loadMember, earlyDial),
        clock,
        random
      }),
    loadMemberCode: async () => (await loadMember()).memberCode,
    outboxPolicy,
    clusterKey: async (secret, cluster) => (await loadMember()).clusterKey(secret, cluster),
    isLocal,
    checkAddress: address =>
      checkAddress(address) ??
      (isTcp(address) ? 'a page cannot dial TCP; take the address that has /ws in it' : undefined)
  }
}

function isTcp(address: string): boolean {
  const parsed = parseAddress(address)
  return parsed?.transport === 'tcp' && !parsed.relayed
}

/** What a page has made before its engine has loaded. */
interface Prepared {
  /** The name of the database. */
  readonly name: string
  readonly logReader: LogReader
  /**
   * The seed of each secret's key. Deriving a seed is slow, so it is done in advance, and not when
   * this tab takes over from another leader.
   */
  readonly seeds: readonly Uint8Array[]
}

/**
 * Gets ready to run the peer that all tabs share. The returned function starts that peer, each time
 * this tab becomes the leader.
 */
export function prepareToLead(
  loadMember: LoadMember,
  { name, logReader, seeds }: Prepared,
  clock: ReturnType<typeof workerClock>,
  options: PeerOptions,
  checked: CheckedPeerOptions
): (term: Term) => Promise<Leader> {
  const { secrets, cluster } = checked
  const { clusterKey, ...others } = browserPlatform(loadMember, clock)
  const platform: PeerPlatform = {
    ...others,
    clusterKey: async secret => {
      const seed = seeds[secrets.indexOf(secret)]
      // Ed25519 precomputes one table for checks and one for key pairs. Each gets a task of its
      // own, so that the page stays responsive.
      await nextTask()
      prepareVerifier()
      await nextTask()
      return seed === undefined ? clusterKey(secret, cluster) : ed25519Identity(seed)
    },
    // In the preview release each further tab had a database of its own, which may still hold
    // unsent writes. The shared database has the number 1, so those begin at 2.
    otherTabs: otherTabs(loadMember, options, 2)
  }
  return term => {
    // Dialling early saves time, so the dial normally begins while the database opens. There are
    // two exceptions. If this tab takes over from another leader, the app may have cut the peer's
    // network on purpose, and an early dial would connect all the same. And on a *first visit*, a
    // page without a database already shows rows from the group's mailbox, which the peer must
    // store before it meets another peer. `shownNames` is set in that case: it names the parts of
    // the mailbox that the page shows.
    const dialsAtOnce = !term.isTakeover && term.handover?.shownNames === undefined
    const earlyDial = dialsAtOnce && navigator.onLine ? dialEarly(checked, clock) : undefined
    const { network } = engineParts(platform, loadMember, earlyDial)
    return lead(
      {
        ...platform,
        network,
        storage: (_name, bytesMax) => leasedStorage(name, bytesMax, { ...term, logReader, clock })
      },
      options,
      term
    )
  }
}

/**
 * Begins to connect before the peer has started: to the first relay, or else, for a peer that
 * fetches tickets, to the first address of `join`.
 */
function dialEarly(
  { ticket, join: [target], relays: [relay] }: CheckedPeerOptions,
  clock: Platform['clock']
): EarlyDial | undefined {
  if (relay !== undefined) return new EarlyDial({ relay }, clock)
  return typeof ticket === 'function' && target !== undefined
    ? new EarlyDial(target, clock)
    : undefined
}

/**
 * Fetches the member's script now if this tab may need it later: to take over as a member, or to
 * fall back on WebRTC. Later could be too late, because after a deploy the scripts of an open tab
 * are gone from the site.
 */
export async function fetchWhatMayBeNeeded(
  loadMember: LoadMember,
  peer: Peer,
  { join }: CheckedPeerOptions
): Promise<void> {
  try {
    const isMember =
      peer.status().settling || peer.members().some(({ self, weight }) => self && weight > 0)
    if (isMember || join.some(needsMemberTransport)) await loadMember()
  } catch {
    // The peer has stopped, or the page is offline. Whatever needs the script asks for it again.
  }
}

export { loadReunion }
export * from './shared-modules.ts'

/** Runs a peer for this tab alone. */
export async function ownPeer(loadMember: LoadMember, options: PeerOptions): Promise<Peer> {
  supplyMissingChannel()
  return new PublicPeer(
    await startPeer(
      { ...browserPlatform(loadMember), otherTabs: otherTabs(loadMember, options, 1) },
      options
    ),
    loadReunion
  )
}

/**
 * Gives access to the databases of tabs that have had a peer of their own. Those databases are
 * numbered, and only those from `first` on count.
 */
function otherTabs(
  loadMember: LoadMember,
  { storage, storageBytesMax }: PeerOptions,
  first: number
): OtherTabs | undefined {
  if (typeof storage !== 'string' || storage === 'memory') return undefined
  const limits = storageBytesMax === undefined ? {} : { bytesMax: storageBytesMax }
  return {
    clock: systemClock(),
    storages: lockWaitMs => storagesOfTabs(storage, { ...limits, lockWaitMs }, first),
    platform: () => browserPlatform(loadMember)
  }
}
